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
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * Reads the stores as far as a question needs it, and makes the report. The daemon has one maker
 * for the status page and for all commands. A command that gets no report from the daemon has a
 * maker of its own. Thread-safe.
 */
public final class ReportMaker {
  /** How many leases are read for each refresh of the status page. */
  private static final int LEASES_PER_REFRESH = 64;

  /** How often the stores are read for the status page, however many people watch it. */
  private static final Duration PAGE_REFRESH = Duration.ofSeconds(3);

  /** How long an answer of the status page waits for leases that were not read yet. */
  private static final Duration PAGE_TIMEOUT = Duration.ofSeconds(1);

  /** How often a waiting command gets a keep-alive byte. */
  private static final Duration KEEP_ALIVE = Duration.ofMillis(500);

  /** The longest time that a command waits for a scan while the storage keeps answering. */
  private static final Duration MAX_WAIT = Duration.ofMinutes(5);

  /** After a scan of the leases that has taken this long, the hosts are read again. */
  private static final Duration LONG_SCAN = Duration.ofSeconds(5);

  private static final Duration POLL_INTERVAL = Duration.ofMillis(10);

  private final ScanMode mode;
  private final Storage storage;
  private final Clock clock;

  // This object's monitor guards the following fields.
  private final Map<LeaseDirectory, StoreScanner> scanners = new HashMap<>();
  private long pageRefreshedAt;

  /** The command that waits for an answer. */
  @FunctionalInterface
  public interface Client {
    /**
     * Tells the command that the daemon does not hang.
     *
     * @throws IOException if the command has gone
     */
    void keepWaiting() throws IOException;
  }

  /** Creates a maker, which reads nothing until it is asked. */
  public ReportMaker(ScanMode mode, Storage storage, Clock clock) {
    this.mode = mode;
    this.storage = storage;
    this.clock = clock;
  }

  /**
   * Returns the present status for the page, and starts the reads for the page's next refresh.
   *
   * @param bearsReads whether the storage of a store is fast enough to have its leases read
   */
  public HostStatus current(HostKnowledge host, Predicate<LeaseDirectory> bearsReads) {
    Map<LeaseDirectory, StoreScanner> stores = scannersOf(host);
    long now = clock.bootNanos();
    if (!isPageDue(now)) {
      return new HostStatus(host, stores, mode, clock);
    }
    List<StoreScanner> reading =
        readHosts(stores, host, now).entrySet().stream()
            .filter(store -> bearsReads.test(store.getKey()))
            .map(Map.Entry::getValue)
            .toList();
    reading.forEach(scanner -> scanner.wantLeases(LEASES_PER_REFRESH));
    HostStatus known = new HostStatus(host, stores, mode, clock);
    if (known.isComplete() || reading.isEmpty()) {
      return known;
    }
    // Without the leases, the first answer would call a host healthy whose status says GUESTS DOWN.
    if (known.mayGuestsBeDown()) {
      reading.forEach(scanner -> scanner.wantAllLeases(now));
    }
    awaitBriefly(reading, now);
    return new HostStatus(host, stores, mode, clock);
  }

  private void awaitBriefly(List<StoreScanner> reading, long askedAt) {
    try {
      for (StoreScanner scanner : reading) {
        Duration left = PAGE_TIMEOUT.minusNanos(clock.bootNanos() - askedAt);
        if (left.toMillis() > 0) {
          boolean _ = scanner.await(askedAt, /* withLeases= */ true, left);
        }
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private synchronized boolean isPageDue(long now) {
    boolean isDue = now - pageRefreshedAt >= PAGE_REFRESH.toNanos();
    if (isDue) {
      pageRefreshedAt = now;
    }
    return isDue;
  }

  /**
   * Answers a question from reads that begin now, and waits for them while the storage answers. For
   * a store whose storage does not answer, the result has the last known state.
   *
   * @param host must have the store of the question
   * @param later gives what this host knows after reads that have taken long
   * @param guests the service that keeps the states of guests, if this process has one
   * @return empty if a search of the leases has not come to its end
   * @throws IOException if the command has gone
   */
  public Optional<FullReport> answer(
      StatusSocket.Question question,
      HostKnowledge host,
      Supplier<HostKnowledge> later,
      Optional<GuestSource> guests,
      Client client)
      throws IOException {
    Detail detail = question.detail();
    long askedAt = clock.bootNanos();
    Map<LeaseDirectory, StoreScanner> stores = scannersOf(host);
    Map<LeaseDirectory, StoreScanner> reading = readHosts(stores, host, askedAt);
    if (detail == Detail.GUESTS || question.query().guest().isPresent()) {
      guests.ifPresent(GuestSource::readGuestsSoon);
    }
    Wait wait = new Wait(client, askedAt, stores.values());
    wait.awaitReads(reading.values(), /* withLeases= */ false);
    HostStatus first = new HostStatus(host, stores, mode, clock);

    LeaseQuery query = question.query().given(first.leaseNames(question.store()));
    List<StoreScanner> withLeases = readLeases(reading, first, detail, askedAt);
    wait.awaitReads(withLeases, /* withLeases= */ true);
    Map<LeaseDirectory, List<LeaseLine>> found =
        detail == Detail.QUERY ? wait.search(query, reading) : Map.of();
    boolean hasRead = !withLeases.isEmpty() || detail == Detail.QUERY;
    if (hasRead && hasPassed(LONG_SCAN, askedAt)) {
      // Hosts that were read long ago are not listed, and their leases would then seem free.
      long now = clock.bootNanos();
      reading.values().forEach(scanner -> scanner.wantHostsAgain(now));
      new Wait(client, now, stores.values()).awaitReads(reading.values(), /* withLeases= */ false);
    }
    boolean readsGuests =
        (detail == Detail.GUESTS || query.guest().isPresent())
            && guests.isPresent()
            && first.stores().getFirst().fault().isEmpty();
    if (readsGuests) {
      wait.awaitGuests(guests.get());
    }
    // In a large cluster a snapshot is costly, so it is made again only if it may have changed.
    boolean isOld = readsGuests || hasPassed(KEEP_ALIVE, askedAt);
    HostStatus status =
        isOld || hasRead ? new HostStatus(isOld ? later.get() : host, stores, mode, clock) : first;
    return status.answer(detail, found, guests);
  }

  private static StoreReport storeAt(String path, HostStatus status) {
    return status.stores().stream()
        .filter(it -> it.address().path().equals(path))
        .findFirst()
        .orElseThrow();
  }

  /** Returns the scanner of each store, the primary store first. */
  private synchronized Map<LeaseDirectory, StoreScanner> scannersOf(HostKnowledge host) {
    Map<LeaseDirectory, StoreScanner> current = new LinkedHashMap<>();
    for (LeaseDirectory store : host.stores()) {
      current.put(
          store,
          scanners.computeIfAbsent(store, _ -> new StoreScanner(store, mode, storage, clock)));
    }
    scanners.keySet().retainAll(current.keySet());
    return current;
  }

  /** Starts a read of the hosts in each store that may be read, and returns those stores. */
  private Map<LeaseDirectory, StoreScanner> readHosts(
      Map<LeaseDirectory, StoreScanner> stores, HostKnowledge host, long since) {
    Map<LeaseDirectory, StoreScanner> reading = new LinkedHashMap<>(stores);
    reading.keySet().removeIf(store -> !host.mayRead(store));
    reading.forEach(
        (store, scanner) -> {
          boolean isPrimary = store.equals(host.stores().getFirst());
          StoreScanner.Limits limits =
              new StoreScanner.Limits(
                  isPrimary ? Integer.MAX_VALUE : mode.maxHosts / (stores.size() - 1),
                  mode.maxRecords / stores.size(),
                  () -> host.knownInFull(store));
          scanner.wantHosts(since, limits, judgeOf(store, host));
        });
    return reading;
  }

  private static StoreScanner.Judge judgeOf(LeaseDirectory store, HostKnowledge host) {
    Optional<DaemonReport> facts = host.facts(store);
    int fireTimeout =
        facts.map(it -> it.watchdog().fireTimeout()).orElse(DaemonWatchdog.DEFAULT_FIRE_TIMEOUT);
    Predicate<Slot> isOwn =
        slot ->
            host.hasWritten(
                store,
                new Member(slot.hostId(), slot.record().ownerGeneration()),
                slot.record().resourceName().toString());
    return (slots, watch) ->
        slots.stream()
            .map(slot -> watch.evaluate(slot, isOwn.test(slot), facts, fireTimeout))
            .toList();
  }

  /**
   * Starts the reads of the leases that a table or the verdict needs, and returns their scanners.
   */
  private static List<StoreScanner> readLeases(
      Map<LeaseDirectory, StoreScanner> reading, HostStatus status, Detail detail, long since) {
    boolean isVerdictOpen =
        (detail == Detail.VERDICT || detail == Detail.STATUS) && status.mayGuestsBeDown();
    List<StoreScanner> started = new ArrayList<>();
    reading.forEach(
        (directory, scanner) -> {
          StoreReport store = storeAt(directory.path(), status);
          if (store.fault().isEmpty() && (isVerdictOpen || status.listsAllLeases(detail, store))) {
            scanner.wantAllLeases(since);
            started.add(scanner);
          }
        });
    return started;
  }

  /** A wait for a condition, which returns false if its limit has passed. */
  @FunctionalInterface
  private interface TimedWait {
    boolean await(Duration limit) throws InterruptedException;
  }

  /** The wait of one command for the reads that it needs. */
  private final class Wait {
    private final Client client;
    private final long askedAt;
    private final Collection<StoreScanner> all;
    private long reportedAt;

    Wait(Client client, long askedAt, Collection<StoreScanner> all) {
      this.client = client;
      this.askedAt = askedAt;
      this.all = all;
      this.reportedAt = askedAt;
    }

    void awaitReads(Collection<StoreScanner> reading, boolean withLeases) throws IOException {
      for (StoreScanner scanner : reading) {
        await(limit -> scanner.await(askedAt, withLeases, limit));
      }
    }

    /**
     * Returns the leases that the query has found, for each store in which the search has come to
     * its end.
     */
    Map<LeaseDirectory, List<LeaseLine>> search(
        LeaseQuery query, Map<LeaseDirectory, StoreScanner> reading) throws IOException {
      Map<LeaseDirectory, List<LeaseLine>> found = new HashMap<>();
      for (Map.Entry<LeaseDirectory, StoreScanner> store : reading.entrySet()) {
        Optional<LeaseSearch> search = store.getValue().search(query);
        if (search.isPresent()) {
          try {
            await(limit -> store.getValue().await(search.get(), limit));
            search.get().result().ifPresent(leases -> found.put(store.getKey(), leases));
          } finally {
            search.get().giveUp();
          }
        }
      }
      return found;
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

    private void await(TimedWait reads) throws IOException {
      try {
        while (!reads.await(KEEP_ALIVE.dividedBy(4)) && !hasPassed(MAX_WAIT, askedAt)) {
          continueWaiting();
        }
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new InterruptedIOException("interrupted while a store was read");
      }
      continueWaiting();
    }

    private void continueWaiting() throws IOException {
      all.forEach(StoreScanner::keepResults);
      if (hasPassed(KEEP_ALIVE, reportedAt)) {
        client.keepWaiting();
        reportedAt = clock.bootNanos();
      }
    }
  }

  private boolean hasPassed(Duration time, long since) {
    return clock.bootNanos() - since >= time.toNanos();
  }
}
