// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.hostdaemon.DaemonReport;
import dev.leasehold.console.hostdaemon.DaemonSpace;
import dev.leasehold.console.report.Report;
import dev.leasehold.engine.EngineSnapshot;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.Name;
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
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Makes the daemon's {@link HostStatus} for the status page and for commands, and starts the scans
 * of the stores that this needs. Only the stores of the cluster are read: a client of the sanlock
 * socket may join other lockspaces, but root does not list a directory that a client names.
 * Thread-safe.
 */
public final class StatusMaker {
  /** How many leases are read for each refresh of a live screen. */
  private static final int LEASES_PER_REFRESH = 64;

  /** How often the stores are read for the status page, however many people watch it. */
  private static final Duration PAGE_REFRESH = Duration.ofSeconds(3);

  /** How long an answer of the status page waits for leases that were not read yet. */
  private static final Duration PAGE_PATIENCE = Duration.ofSeconds(1);

  /** The most leases, holders and notes that are kept, of all stores together. */
  private static final int MOST_RECORDS = 20_000;

  /** How often a waiting command gets a keep-alive byte. */
  private static final Duration KEEP_ALIVE = Duration.ofMillis(500);

  /** The longest time that a command waits for a scan while the storage keeps answering. */
  private static final Duration LONGEST_WAIT = Duration.ofMinutes(5);

  /** After a scan of the leases that has taken this long, the hosts are read again. */
  private static final Duration LONG_SCAN = Duration.ofSeconds(5);

  private static final Duration POLL_INTERVAL = Duration.ofMillis(10);

  private final DaemonView daemon;
  private final Supplier<Optional<GuestSource>> guests;
  private final StoreAddress primary;

  // This object's monitor guards the following fields.
  private final Map<StoreAddress, StoreScanner> scanners = new HashMap<>();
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

  /**
   * Creates the maker, which reads nothing until it is asked.
   *
   * @param guests gives the service that keeps the states of guests, once it runs
   */
  public StatusMaker(DaemonView daemon, Supplier<Optional<GuestSource>> guests) {
    this.daemon = daemon;
    this.guests = guests;
    this.primary = StoreAddress.primary(String.valueOf(daemon.lockspace().getParent()));
  }

  /** Returns the daemon that this maker reports on. */
  public DaemonView daemon() {
    return daemon;
  }

  /** Returns the service that keeps the states of guests; empty until it runs. */
  public Optional<GuestSource> guests() {
    return guests.get();
  }

  /** Returns the present status for the page, and starts the reads for the page's next refresh. */
  public HostStatus current() {
    Report report = daemon.context().report().get();
    Map<StoreAddress, StoreScanner> stores = scannersOf(report);
    long now = daemon.clock().bootNanos();
    if (!isPageDue(now)) {
      return new HostStatus(daemon, report, stores);
    }
    List<StoreScanner> reading =
        readHosts(stores, report, now).entrySet().stream()
            .filter(store -> renewsInTime(store.getKey()))
            .map(Map.Entry::getValue)
            .toList();
    reading.forEach(scanner -> scanner.wantLeases(LEASES_PER_REFRESH));
    HostStatus known = new HostStatus(daemon, report, stores);
    if (known.isComplete() || reading.isEmpty()) {
      return known;
    }
    // Without the leases, the first answer would call a host healthy whose status says GUESTS DOWN.
    if (known.mayGuestsBeDown()) {
      reading.forEach(scanner -> scanner.wantAllLeases(now));
    }
    awaitBriefly(reading, now);
    return new HostStatus(daemon, report, stores);
  }

  private void awaitBriefly(List<StoreScanner> reading, long askedAt) {
    try {
      for (StoreScanner scanner : reading) {
        Duration left = PAGE_PATIENCE.minusNanos(daemon.clock().bootNanos() - askedAt);
        if (left.toMillis() > 0) {
          boolean _ = scanner.await(askedAt, /* withLeases= */ true, left);
        }
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Whether no renewal of this host is overdue, so that the storage can bear reads for a page. */
  private boolean renewsInTime(StoreAddress store) {
    return daemon
        .manager()
        .outages()
        .view(Name.of(store.lockspace()))
        .filter(view -> !view.isOverdue())
        .isPresent();
  }

  private synchronized boolean isPageDue(long now) {
    boolean isDue = now - pageRefreshedAt >= PAGE_REFRESH.toNanos();
    if (isDue) {
      pageRefreshedAt = now;
    }
    return isDue;
  }

  /**
   * Answers a command from reads that begin after its request, and waits for them while the storage
   * answers. For a store whose storage does not answer, the result has the last known state.
   *
   * @return empty if the daemon does not use the store, or cannot keep all leases that the query
   *     finds
   * @throws IOException if the command has gone
   */
  public Optional<FullReport> answer(StatusSocket.Question question, Client client)
      throws IOException {
    String store = question.store();
    Detail detail = question.detail();
    long askedAt = daemon.clock().bootNanos();
    Report report = daemon.context().report().get();
    Map<StoreAddress, StoreScanner> stores = scannersOf(report);
    EngineSnapshot state = daemon.manager().state();
    if (stores.keySet().stream().noneMatch(it -> it.path().equals(store))
        || (stores.size() == 1 && daemon.standing(state, report).disks().isElsewhere())) {
      return Optional.empty();
    }
    Optional<GuestSource> source = guests.get();
    Map<StoreAddress, StoreScanner> read = readHosts(stores, report, askedAt);
    if (detail == Detail.GUESTS || question.query().guest().isPresent()) {
      source.ifPresent(GuestSource::readGuestsSoon);
    }
    Wait wait = new Wait(client, askedAt, stores.values());
    wait.awaitReads(read.values(), /* withLeases= */ false);
    HostStatus status = new HostStatus(daemon, report, stores);

    Predicate<StoreReport> isListed = listing(detail, report);
    boolean isVerdictOpen =
        (detail == Detail.VERDICT || detail == Detail.STATUS) && status.mayGuestsBeDown();
    List<StoreScanner> withLeases =
        status.stores().stream()
            .filter(it -> it.fault().isEmpty() && (isVerdictOpen || isListed.test(it)))
            .flatMap(it -> Stream.ofNullable(read.get(it.address())))
            .toList();
    for (StoreScanner scanner : withLeases) {
      if (detail == Detail.LIVE) {
        scanner.wantLeases(LEASES_PER_REFRESH);
      } else {
        scanner.wantAllLeases(askedAt);
      }
    }
    wait.awaitReads(withLeases, /* withLeases= */ true);
    LeaseQuery query =
        question
            .query()
            .given(
                status.stores().stream()
                    .filter(it -> it.address().path().equals(store))
                    .findFirst()
                    .orElseThrow()
                    .names());
    Map<StoreAddress, List<LeaseLine>> found =
        detail == Detail.QUERY ? wait.search(query, status, read) : Map.of();
    Optional<ClusterRecords> records =
        detail == Detail.RECORDS ? wait.readRecords(status, read) : Optional.empty();
    boolean hasRead = !withLeases.isEmpty() || detail == Detail.QUERY || detail == Detail.RECORDS;
    if (hasRead && hasPassed(LONG_SCAN, askedAt)) {
      // Hosts that were read long ago are not listed, and their leases would then seem free.
      long now = daemon.clock().bootNanos();
      read.values().forEach(scanner -> scanner.wantHostsAgain(now));
      new Wait(client, now, stores.values()).awaitReads(read.values(), /* withLeases= */ false);
    }
    boolean readsGuests =
        (detail == Detail.GUESTS || query.guest().isPresent())
            && source.isPresent()
            && status.stores().getFirst().fault().isEmpty();
    if (readsGuests) {
      wait.awaitGuests(source.get());
    }
    // In a large cluster a report is costly, so it is made again only if it may have changed.
    if (readsGuests || hasPassed(KEEP_ALIVE, askedAt)) {
      status = new HostStatus(daemon, daemon.context().report().get(), stores);
    } else if (hasRead) {
      status = new HostStatus(daemon, report, stores);
    }
    FullReport answer = status.answer(detail, isListed, source);
    return switch (detail) {
      case QUERY -> withFound(answer, found, historiesOf(query, answer.report(), source));
      case RECORDS -> Optional.of(answer.with(answer.stores(), List.of(), records));
      default -> Optional.of(answer);
    };
  }

  /**
   * Adds the leases that a search has found. The result is empty if a store has neither a fault nor
   * the result of a search, because the command would take the missing leases for free ones.
   */
  private static Optional<FullReport> withFound(
      FullReport answer, Map<StoreAddress, List<LeaseLine>> found, List<GuestHistory> histories) {
    List<StoreReport> stores = new ArrayList<>();
    for (StoreReport store : answer.stores()) {
      List<LeaseLine> leases = store.fault().isPresent() ? List.of() : found.get(store.address());
      if (leases == null) {
        return Optional.empty();
      }
      stores.add(store.with(leases));
    }
    return Optional.of(answer.with(stores, histories, Optional.empty()));
  }

  private static List<GuestHistory> historiesOf(
      LeaseQuery query, Report report, Optional<GuestSource> source) {
    List<UUID> named =
        report.guests().stream()
            .filter(guest -> query.guest().filter(guest.name()::equals).isPresent())
            .flatMap(guest -> guest.uuid().stream())
            .toList();
    return named.isEmpty() || source.isEmpty()
        ? List.of()
        : source.get().histories().stream().filter(it -> named.contains(it.uuid())).toList();
  }

  /** Selects the stores for which a command lists the leases of all hosts. */
  private static Predicate<StoreReport> listing(Detail detail, Report report) {
    return switch (detail) {
      case HOSTS, GUESTS, VERDICT, QUERY, RECORDS -> _ -> false;
      case LIVE, ALL_LEASES -> _ -> true;
      case STATUS ->
          store ->
              !report.isPrimary(store.address().lockspacePath())
                  || !StoreReport.isShortened(store.leaseCount(), report.guests());
    };
  }

  /** Returns the scanner of each store of the cluster, the primary store first. */
  private synchronized Map<StoreAddress, StoreScanner> scannersOf(Report report) {
    Map<StoreAddress, StoreScanner> current = new LinkedHashMap<>();
    for (StoreAddress store :
        Stream.concat(Stream.of(primary), report.stores().stream().skip(1)).toList()) {
      current.put(
          store,
          scanners.computeIfAbsent(
              store,
              _ -> new StoreScanner(store, daemon.context().ports().storage(), daemon.clock())));
    }
    scanners.keySet().retainAll(current.keySet());
    return current;
  }

  /**
   * Starts a read of the hosts in each store that is not known to hang, and returns those stores.
   */
  private Map<StoreAddress, StoreScanner> readHosts(
      Map<StoreAddress, StoreScanner> stores, Report report, long since) {
    DaemonReport facts = daemon.facts(daemon.manager().state(), report);
    Map<StoreAddress, StoreScanner> read = new HashMap<>(stores);
    read.keySet().removeIf(store -> facts.about(store.lockspacePath()).storageHangs());
    read.forEach(
        (store, scanner) ->
            scanner.wantHosts(
                since,
                new StoreScanner.Limits(
                    store.equals(primary)
                        ? Integer.MAX_VALUE
                        : DaemonView.MOST_NAMED / (stores.size() - 1),
                    MOST_RECORDS / stores.size(),
                    () -> knownInFullIn(store))));
    return read;
  }

  /** The leases that this host holds exclusively, and whose disks the engine knows. */
  private Set<String> knownInFullIn(StoreAddress store) {
    return daemon.manager().leases().snapshot().leases().stream()
        .filter(lease -> lease.granted() && lease.mode() == HoldMode.EXCLUSIVE)
        .filter(lease -> lease.diskPath().isPresent())
        .filter(lease -> lease.where().id().lockspace().sameName(Name.of(store.lockspace())))
        .map(lease -> lease.where().id().resource().toString())
        .collect(Collectors.toSet());
  }

  /** The wait of one command for the reads that it needs. */
  private final class Wait {
    private final Client client;
    private final long askedAt;
    private final Collection<StoreScanner> all;
    private long toldAt;

    Wait(Client client, long askedAt, Collection<StoreScanner> all) {
      this.client = client;
      this.askedAt = askedAt;
      this.all = all;
      this.toldAt = askedAt;
    }

    void awaitReads(Collection<StoreScanner> reading, boolean withLeases) throws IOException {
      try {
        for (StoreScanner scanner : reading) {
          while (!scanner.await(askedAt, withLeases, KEEP_ALIVE.dividedBy(4))
              && !hasPassed(LONGEST_WAIT, askedAt)) {
            continueWaiting();
          }
        }
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new InterruptedIOException("interrupted while a store was read");
      }
      continueWaiting();
    }

    /**
     * Returns the leases that the query has found, for each store in which the search has come to
     * its end.
     */
    Map<StoreAddress, List<LeaseLine>> search(
        LeaseQuery query, HostStatus status, Map<StoreAddress, StoreScanner> reading)
        throws IOException {
      Map<StoreAddress, List<LeaseLine>> found = new HashMap<>();
      for (StoreReport store : status.stores()) {
        StoreScanner scanner = reading.get(store.address());
        if (scanner != null && store.fault().isEmpty()) {
          Optional<ReadJob<List<LeaseLine>>> search = scanner.search(query);
          if (search.isPresent()) {
            resultOf(search.get(), scanner).ifPresent(leases -> found.put(store.address(), leases));
          }
        }
      }
      return found;
    }

    /**
     * Reads the cluster's records. The result is empty unless this host renews its lease in the
     * primary store, because the mount point may show the records of another cluster otherwise.
     */
    Optional<ClusterRecords> readRecords(HostStatus status, Map<StoreAddress, StoreScanner> reading)
        throws IOException {
      StoreReport store = status.stores().getFirst();
      StoreScanner scanner = reading.get(store.address());
      boolean isMember =
          status
              .standing()
              .disks()
              .here()
              .filter(it -> it.health() == DaemonSpace.Health.WELL)
              .isPresent();
      List<StoreAddress> inUse =
          status.stores().stream().skip(1).map(StoreReport::address).toList();
      return scanner != null && isMember && store.fault().isEmpty() && store.lockspace().isPresent()
          ? resultOf(scanner.readRecords(store.hosts(), inUse), scanner)
          : Optional.empty();
    }

    private <T> Optional<T> resultOf(ReadJob<T> job, StoreScanner scanner) throws IOException {
      try {
        while (!scanner.await(job, KEEP_ALIVE.dividedBy(4)) && !hasPassed(LONGEST_WAIT, askedAt)) {
          continueWaiting();
        }
        continueWaiting();
        return job.result();
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new InterruptedIOException("interrupted while a store was read");
      } finally {
        job.giveUp();
      }
    }

    /** Waits briefly until the guests' states are derived from records read after the request. */
    void awaitGuests(GuestSource source) throws IOException {
      long began = daemon.clock().bootNanos();
      while (source.guestsReadAt().filter(at -> at < askedAt).isPresent()
          && !hasPassed(StoreScanner.PATIENCE, began)) {
        daemon.context().tasks().sleep(POLL_INTERVAL);
        continueWaiting();
      }
    }

    private void continueWaiting() throws IOException {
      all.forEach(StoreScanner::keepResults);
      if (hasPassed(KEEP_ALIVE, toldAt)) {
        client.keepWaiting();
        toldAt = daemon.clock().bootNanos();
      }
    }
  }

  private boolean hasPassed(Duration time, long since) {
    return daemon.clock().bootNanos() - since >= time.toNanos();
  }
}
