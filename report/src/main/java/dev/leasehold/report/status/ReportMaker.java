// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.area.LockspaceImage.Slot;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Member;
import dev.leasehold.linux.Threads;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import dev.leasehold.storage.Storage;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * Reads the lease store as far as a question needs it, and makes the report. The daemon has one
 * maker for the status page and for all commands. A command that must read a store itself has a
 * maker of its own. Thread-safe.
 */
public final class ReportMaker {
  /** How many leases are read for each refresh of the status page, on average. */
  private static final int LEASES_PER_REFRESH = 64;

  /** How often the store is read for the status page, however many people watch it. */
  private static final Duration PAGE_REFRESH = Duration.ofSeconds(3);

  /**
   * If a command has waited this long for reads, this host's state is collected again for its
   * answer.
   */
  private static final Duration LONG_WAIT = Duration.ofMillis(500);

  /**
   * How often a thread that waits for a read checks whether that read hangs, and whether the
   * command has disconnected.
   */
  private static final Duration CHECK_INTERVAL = Duration.ofMillis(125);

  /** The longest time that a command waits for a scan while the storage keeps answering. */
  private static final Duration MAX_WAIT = Duration.ofMinutes(5);

  /** After a scan of the leases that has taken this long, the hosts are read again. */
  private static final Duration LONG_SCAN = Duration.ofSeconds(5);

  private static final Duration POLL_INTERVAL = Duration.ofMillis(10);

  private final ScanMode mode;
  private final StoreScanner scanner;
  private final Clock clock;

  /** This object's monitor guards this field. */
  private long pageRefreshedAt;

  /** The command that waits for an answer. */
  @FunctionalInterface
  public interface Client {
    /**
     * Reports progress on the answer, so that the daemon keeps the command from timing out.
     *
     * @throws IOException if the command has gone
     */
    void keepWaiting() throws IOException;
  }

  /** Creates a maker, which reads nothing until it is asked. */
  public ReportMaker(LeaseDirectory store, ScanMode mode, Storage storage, Clock clock) {
    this.mode = mode;
    this.scanner = new StoreScanner(store, mode, storage, clock);
    this.clock = clock;
  }

  /** Returns a document from what is known already, and starts no read of the store. */
  public StatusDocument withoutReading(HostKnowledge host) {
    return known(host).answer(Detail.HOSTS, Optional.empty(), Optional.empty()).orElseThrow();
  }

  private HostStatus known(HostKnowledge host) {
    return new HostStatus(host, scanner, mode, clock);
  }

  /**
   * Returns the present status for the page, and starts the reads for the page's next refresh.
   *
   * @param readsLeases whether leases may be read
   */
  public HostStatus current(HostKnowledge host, boolean readsLeases) {
    long now = clock.bootNanos();
    if (!claimPageRefresh(now) || !host.mayRead()) {
      return known(host);
    }
    readHosts(host, now);
    HostStatus known = known(host);
    // The page shows no leases, but its verdict depends on them if guests may be down.
    if (readsLeases && known.mayGuestsBeDown()) {
      long refreshes = known.isComplete() ? known.leaseNames().size() / LEASES_PER_REFRESH : 0;
      scanner.wantAllLeases(now - refreshes * PAGE_REFRESH.toNanos());
    }
    return known;
  }

  private synchronized boolean claimPageRefresh(long now) {
    boolean isDue = now - pageRefreshedAt >= PAGE_REFRESH.toNanos();
    if (isDue) {
      pageRefreshedAt = now;
    }
    return isDue;
  }

  /**
   * Answers a question from reads that begin now, and waits for them while the storage answers. If
   * the storage does not answer, the result has the last known state.
   *
   * @param host must have the store of the question
   * @param later gives what this host knows after reads that have taken long
   * @param guests the service that keeps the states of guests, if this process has one
   * @return empty if a search of the leases has not come to its end
   * @throws IOException if the command has gone
   */
  public Optional<StatusDocument> answer(
      StatusSocket.Question question,
      HostKnowledge host,
      Supplier<HostKnowledge> later,
      Optional<GuestSource> guests,
      Client client)
      throws IOException {
    Detail detail = question.detail();
    long askedAt = clock.bootNanos();
    boolean mayRead = host.mayRead();
    if (mayRead) {
      readHosts(host, askedAt);
    }
    if (detail == Detail.GUESTS || question.query().guest().isPresent()) {
      guests.ifPresent(GuestSource::readGuestsSoon);
    }
    Wait wait = new Wait(client, askedAt);
    if (mayRead) {
      wait.awaitReads(/* withLeases= */ false);
    }
    HostStatus first = known(host);

    LeaseQuery query = question.query().given(first.leaseNames());
    boolean readsLeases = readLeases(first, detail, askedAt);
    if (readsLeases) {
      wait.awaitReads(/* withLeases= */ true);
    }
    boolean searches = mayRead && detail == Detail.QUERY;
    Optional<List<LeaseLine>> found = searches ? wait.search(query) : Optional.empty();
    boolean hasRead = readsLeases || searches;
    if (hasRead && hasPassed(LONG_SCAN, askedAt)) {
      // Hosts that were read long ago are not listed, and their leases would then seem free.
      long now = clock.bootNanos();
      scanner.wantHostsAgain(now);
      new Wait(client, now).awaitReads(/* withLeases= */ false);
    }
    boolean readsGuests =
        (detail == Detail.GUESTS || query.guest().isPresent())
            && guests.isPresent()
            && first.store().fault().isEmpty();
    if (readsGuests) {
      wait.awaitGuests(guests.get());
    }
    // A HostStatus is costly in a large cluster, so the first one is reused unless it may be stale.
    boolean isOld = readsGuests || hasPassed(LONG_WAIT, askedAt);
    HostStatus status = isOld || hasRead ? known(isOld ? later.get() : host) : first;
    return status.answer(detail, found, guests);
  }

  /** Starts a read of the hosts. */
  private void readHosts(HostKnowledge host, long since) {
    scanner.wantHosts(
        since, new StoreScanner.Limits(mode.maxRecords, host::knownInFull), judgeOf(host));
  }

  private static StoreScanner.Judge judgeOf(HostKnowledge host) {
    Optional<DaemonReport> facts = host.facts();
    int fireTimeout =
        facts.map(it -> it.watchdog().fireTimeout()).orElse(DaemonWatchdog.DEFAULT_FIRE_TIMEOUT);
    Predicate<Slot> isOwn =
        slot ->
            host.hasWritten(
                new Member(slot.hostId(), slot.record().ownerGeneration()),
                slot.record().resourceName().toString());
    return (slots, watch) ->
        slots.stream()
            .map(slot -> watch.evaluate(slot, isOwn.test(slot), facts, fireTimeout))
            .toList();
  }

  /**
   * Starts the reads of the leases that a table or the verdict needs, and returns whether any is
   * needed.
   */
  private boolean readLeases(HostStatus status, Detail detail, long since) {
    boolean isVerdictOpen =
        (detail == Detail.VERDICT || detail == Detail.STATUS) && status.mayGuestsBeDown();
    if (status.store().fault().isPresent() || !(isVerdictOpen || status.listsAllLeases(detail))) {
      return false;
    }
    scanner.wantAllLeases(since);
    return true;
  }

  /** The wait of one command for the reads that it needs. */
  private final class Wait {
    private final Client client;
    private final long askedAt;

    Wait(Client client, long askedAt) {
      this.client = client;
      this.askedAt = askedAt;
    }

    void awaitReads(boolean withLeases) throws IOException {
      await(() -> scanner.hasRead(askedAt, withLeases));
    }

    /** Returns the leases that the query has found; empty unless the search has come to its end. */
    Optional<List<LeaseLine>> search(LeaseQuery query) throws IOException {
      Optional<LeaseSearch> search = scanner.search(query);
      if (search.isEmpty()) {
        return Optional.empty();
      }
      try {
        await(search.get()::isOver);
        return search.get().result();
      } finally {
        search.get().giveUp();
      }
    }

    /** Waits briefly until the guests' states are derived from records read after the request. */
    void awaitGuests(GuestSource source) throws IOException {
      long began = clock.bootNanos();
      while (source.guestsReadAt().filter(at -> at < askedAt).isPresent()
          && !hasPassed(mode.timeout, began)) {
        Threads.sleep(POLL_INTERVAL.toMillis());
        continueWaiting();
      }
    }

    private void await(BooleanSupplier haveEnded) throws IOException {
      try {
        while (!scanner.await(haveEnded, CHECK_INTERVAL) && !hasPassed(MAX_WAIT, askedAt)) {
          continueWaiting();
        }
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new InterruptedIOException("interrupted while a store was read");
      }
      continueWaiting();
    }

    private void continueWaiting() throws IOException {
      scanner.keepResults();
      client.keepWaiting();
    }
  }

  private boolean hasPassed(Duration time, long since) {
    return clock.bootNanos() - since >= time.toNanos();
  }
}
