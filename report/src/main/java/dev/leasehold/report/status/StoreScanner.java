// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.area.LeaseReader;
import dev.leasehold.console.area.LockspaceAreaReader;
import dev.leasehold.console.area.LockspaceImage;
import dev.leasehold.console.area.LockspaceImage.Slot;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.lease.Clock;
import dev.leasehold.linux.Threads;
import dev.leasehold.report.status.StoreReport.Fault;
import dev.leasehold.report.verdict.HostWatch;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.Storage;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Reads the hosts and the leases of one store while a command or the status page asks for them. The
 * storage may block a read forever, so all reads run on a separate thread, one at a time. Times are
 * nanoseconds of the boot-time clock. Thread-safe.
 */
final class StoreScanner {
  /** The results are forgotten after this long without a request, because they become stale. */
  private static final Duration IDLE = Duration.ofSeconds(10);

  /** A read that is stuck for this long is given up, because its mount may have been replaced. */
  private static final Duration GIVEN_UP = Duration.ofSeconds(30);

  private static final int MAX_THREADS = 8;

  /**
   * How many commands {@code ReportServer} answers at once. Each search may keep that fraction of
   * {@link Limits#records}, so that all searches together need no more memory than one scan.
   */
  private static final int SEARCHES = 8;

  private final LeaseDirectory directory;
  private final ScanMode mode;
  private final Storage storage;
  private final Clock clock;

  // This object's monitor guards all other fields.

  /** The leases that need a read, the least recently read first. */
  private final SequencedMap<String, Lease> leases = new LinkedHashMap<>();

  /** The searches of the store for which commands wait. They take turns, one read at a time. */
  private final Deque<LeaseSearch> jobs = new ArrayDeque<>();

  private boolean isJobsTurn;
  private Optional<Head> head = Optional.empty();
  private Optional<Fault> fault = Optional.empty();
  private Optional<Long> lastSuccess = Optional.empty();
  private Set<Long> retired = Set.of();
  private HostWatch watch;
  private Judge judge = (_, _) -> List.of();
  private List<SeenHost> judged = List.of();
  private Limits limits = new Limits(0, Set::of);
  private int kept;

  private Optional<Thread> reader = Optional.empty();
  private int threads;
  private long readBegan;
  private long lastUse;

  private long headReadAt;
  private long headWantedAt;
  private long leasesWantedAt;

  /**
   * The limits of a scan. Whoever can write to the storage can forge thousands of holders in each
   * lease.
   *
   * @param records the most leases, holders and notes that are kept, all counted together
   * @param own gives the leases of this host that need no read
   */
  record Limits(int records, Supplier<Set<String>> own) {}

  /** Judges the records of hosts at the present time, with a watch that remembers earlier reads. */
  @FunctionalInterface
  interface Judge {
    List<SeenHost> of(List<Slot> slots, HostWatch watch);
  }

  /**
   * One read of the store's listing and of its lockspace.
   *
   * @param hasAllNames false if the listing has ended at {@link ScanMode#maxRecords}
   * @param lockspace describes the lockspace; empty if it was not created yet
   */
  record Head(
      List<String> names,
      boolean hasAllNames,
      Optional<String> lockspace,
      List<Slot> slots,
      Set<Long> retired) {}

  /**
   * A lease as it was read last.
   *
   * @param line empty if the lease was not read lately, or if there is no room to keep it
   * @param readAt when that read began; 0 if it was not read lately
   */
  private record Lease(Optional<LeaseLine> line, long readAt) {
    static final Lease UNREAD = new Lease(Optional.empty(), 0);

    int size() {
      return line.map(it -> 1 + it.holders().size() + it.guests().size()).orElse(0);
    }
  }

  /**
   * What is known of the store.
   *
   * @param head empty if the store was not read lately
   * @param hosts the hosts of {@code head}
   * @param lastSuccess when the hosts were read last, however long ago that was
   * @param isComplete whether every lease was read lately. Until then, a guest that was not found
   *     may still run
   */
  record Scan(
      Optional<Head> head,
      List<SeenHost> hosts,
      Set<Long> retired,
      Optional<Long> lastSuccess,
      List<LeaseLine> leases,
      boolean isComplete,
      Optional<Fault> fault) {}

  StoreScanner(LeaseDirectory directory, ScanMode mode, Storage storage, Clock clock) {
    this.directory = directory;
    this.mode = mode;
    this.storage = storage;
    this.clock = clock;
    this.watch = new HostWatch(clock);
  }

  // ---- requests ----

  /**
   * Requests a read of the listing and the hosts, unless such a read has begun at {@code since} or
   * later.
   */
  synchronized void wantHosts(long since, Limits bounds, Judge newJudge) {
    forgetIfIdle();
    limits = bounds;
    judge = newJudge;
    headWantedAt = Math.max(headWantedAt, since);
    start();
  }

  /** Like {@link #wantHosts}, unless a read has just failed: that fault is to be reported. */
  synchronized void wantHostsAgain(long since) {
    if (fault.isEmpty() && !isStuck(mode.timeout)) {
      wantHosts(since, limits, judge);
    }
  }

  /** Requests a read of each lease whose last read began before {@code since}. */
  synchronized void wantAllLeases(long since) {
    leasesWantedAt = Math.max(leasesWantedAt, since);
    start();
  }

  /**
   * Starts the search for the leases that a command seeks.
   *
   * @return empty if the store cannot be read, or if the listing is missing or cut off, so that a
   *     lease could wrongly seem absent
   */
  synchronized Optional<LeaseSearch> search(LeaseQuery query) {

    if (head.filter(Head::hasAllNames).isEmpty() || fault.isPresent() || isStuck(mode.timeout)) {
      return Optional.empty();
    }
    LeaseSearch job = new LeaseSearch(query, head.get().names(), limits.records() / SEARCHES);
    jobs.removeIf(LeaseSearch::isOver);
    jobs.add(job);
    start();
    return Optional.of(job);
  }

  /**
   * Waits at most for {@code limit} until some reads have ended or hang.
   *
   * @return false if the storage answers, and reads are left to be made
   */
  synchronized boolean await(BooleanSupplier haveEnded, Duration limit)
      throws InterruptedException {
    BooleanSupplier isDone =
        () -> reader.isEmpty() || isStuck(mode.timeout) || haveEnded.getAsBoolean();
    long end = clock.bootNanos() + limit.toNanos();
    while (!isDone.getAsBoolean() && clock.bootNanos() < end) {
      wait(limit.toMillis());
    }
    return isDone.getAsBoolean();
  }

  /** Keeps the results from being forgotten, while a command waits for this store or another. */
  synchronized void keepResults() {
    lastUse = clock.bootNanos();
  }

  /** Whether the reads of the hosts, or all reads, that were requested up to a time have ended. */
  synchronized boolean hasRead(long askedAt, boolean withLeases) {
    boolean hasLeases = !hasLeaseOlderThan(Math.min(askedAt, leasesWantedAt));
    return headReadAt >= askedAt && (hasLeases || !withLeases);
  }

  private boolean hasLeaseOlderThan(long time) {
    return !leases.isEmpty() && leases.firstEntry().getValue().readAt() < time;
  }

  private boolean isStuck(Duration time) {
    return reader.isPresent() && clock.bootNanos() - readBegan > time.toNanos();
  }

  private void forgetIfIdle() {
    long now = clock.bootNanos();
    if (mode == ScanMode.DAEMON && now - lastUse > IDLE.toNanos()) {
      head = Optional.empty();
      fault = Optional.empty();
      watch = new HostWatch(clock);
      // The order stays, so that a screen which is seldom refreshed still gets to each lease.
      leases.replaceAll((_, _) -> Lease.UNREAD);
      kept = 0;
      leasesWantedAt = 0;
    }
    lastUse = now;
  }

  private void start() {
    if ((reader.isEmpty() || isStuck(GIVEN_UP)) && threads < MAX_THREADS) {
      threads++;
      readBegan = clock.bootNanos();
      reader = Optional.of(Threads.start("leasehold-store-scan", this::readWhileWanted));
    }
  }

  /** Returns what is known now. */
  synchronized Scan scan() {
    forgetIfIdle();
    if (mode == ScanMode.DAEMON) {
      // The engine watches the hosts, too, so only a recent read can add anything.
      boolean isRecent = clock.bootNanos() - lastSuccess.orElse(0L) <= IDLE.toNanos();
      judged = judge.of(head.filter(_ -> isRecent).map(Head::slots).orElse(List.of()), watch);
    }
    return new Scan(
        head,
        judged,
        retired,
        lastSuccess,
        leases.values().stream().flatMap(it -> it.line().stream()).toList(),
        head.isPresent() && !hasLeaseOlderThan(1),
        isStuck(mode.timeout) || (reader.isEmpty() && threads == MAX_THREADS)
            ? Optional.of(unanswered())
            : fault);
  }

  /**
   * The fault of a read without an answer. For a command it is an error, because nothing else is
   * known.
   */
  private Fault unanswered() {
    return Fault.unanswered(directory.path(), /* hangs= */ mode == ScanMode.DAEMON);
  }

  // ---- the reading thread ----

  private void readWhileWanted() {
    try {
      for (Optional<Runnable> read = next(); read.isPresent(); read = next()) {
        read.get().run();
      }
    } catch (RuntimeException | Error e) {
      // Without a fault, the store would seem to be empty.
      failed(
          new Failure(
              ExitCode.INTERNAL, directory.displayPath() + " cannot be read: " + Reason.of(e), e),
          clock.bootNanos());
      throw e;
    } finally {
      threadEnds();
    }
  }

  private synchronized void threadEnds() {
    threads--;
    if (isReader()) {
      reader = Optional.empty();
    }
    notifyAll();
  }

  /** Whether the calling thread is still the reader, and was not replaced while its read hung. */
  private boolean isReader() {
    return reader.equals(Optional.of(Thread.currentThread()));
  }

  /** Returns the next read that is wanted. If there is none, the calling thread is to end. */
  private synchronized Optional<Runnable> next() {
    if (!isReader()) {
      return Optional.empty();
    }
    notifyAll();
    long now = clock.bootNanos();
    readBegan = now;
    if (headReadAt < headWantedAt) {
      Limits bounds = limits;
      return Optional.of(() -> readHead(now, bounds));
    }
    boolean isLeaseWanted = hasLeaseOlderThan(leasesWantedAt);
    jobs.removeIf(LeaseSearch::isOver);
    isJobsTurn = !isJobsTurn || !isLeaseWanted;
    if (fault.isEmpty() && isJobsTurn && !jobs.isEmpty()) {
      LeaseSearch job = jobs.remove();
      jobs.add(job);
      return Optional.of(
          () -> job.next().map(new LeaseReader(directory, storage)::read).ifPresent(job::add));
    }
    if (fault.isEmpty() && isLeaseWanted) {
      String name = leases.firstEntry().getKey();
      return Optional.of(() -> keep(new LeaseReader(directory, storage).read(name), now));
    }
    leasesWantedAt = 0;
    reader = Optional.empty();
    return Optional.empty();
  }

  private void readHead(long began, Limits bounds) {
    try {
      keep(readHead(), bounds.own().get(), began);
    } catch (Failure e) {
      failed(e, began);
    }
  }

  private Head readHead() throws Failure {
    List<String> files = list();
    List<String> names =
        files.stream().filter(LeaseName::is).limit(mode.maxRecords).sorted().toList();
    boolean isWhole = files.size() < mode.maxRecords;
    if (!files.contains(LeaseDirectory.LOCKSPACE) && isWhole) {
      return new Head(names, isWhole, Optional.empty(), List.of(), Set.of());
    }
    try (LockspaceAreaReader area = LockspaceAreaReader.open(directory, storage)) {
      return area.inspect(image -> headOf(image, names, isWhole));
    }
  }

  private Head headOf(LockspaceImage image, List<String> names, boolean hasAllNames) {
    List<Slot> used = image.used();
    List<Slot> shown = image.notRetired(directory.store().records());
    Set<Long> gone = used.stream().map(Slot::hostId).collect(Collectors.toCollection(HashSet::new));
    shown.forEach(slot -> gone.remove(slot.hostId()));
    return new Head(
        names,
        hasAllNames,
        Optional.of(image.describe(shown, clock.wallTime())),
        used,
        Set.copyOf(gone));
  }

  /** Lists the store. Blocks on its storage. */
  List<String> list() throws Failure {
    if (mode == ScanMode.COMMAND) {
      return directory.isDefault() ? List.of() : LeaseDirectories.list(directory, storage);
    }
    try (Stream<Path> files = Files.list(Path.of(directory.path()))) {
      return files.limit(mode.maxRecords).map(file -> String.valueOf(file.getFileName())).toList();
    } catch (IOException | UncheckedIOException e) {
      return LeaseDirectories.list(directory, storage); // Lists a device, or explains the error.
    }
  }

  private synchronized void keep(Head read, Set<String> own, long began) {
    if (!isReader()) {
      return;
    }
    head = Optional.of(read);
    // The time that a command then spends on other reads must make no host unresponsive.
    judged = judge.of(read.slots(), watch);
    fault = Optional.empty();
    retired = read.retired();
    lastSuccess = Optional.of(began);
    headReadAt = began;
    Set<String> others = new HashSet<>(read.names());
    others.removeAll(own);
    leases.keySet().retainAll(others);
    for (String name : read.names().reversed()) {
      if (others.contains(name) && !leases.containsKey(name)) {
        leases.putFirst(name, Lease.UNREAD);
      }
    }
    kept = leases.values().stream().mapToInt(Lease::size).sum();
  }

  private synchronized void failed(Failure why, long began) {
    if (isReader()) {
      headReadAt = began;
      fault =
          Optional.of(
              isStuck(mode.timeout) ? unanswered() : new Fault(why.code(), why.message(), false));
    }
  }

  private synchronized void keep(LeaseLine line, long began) {
    if (!isReader()) {
      return;
    }
    if (line.fault().isPresent() && isStuck(mode.timeout)) {
      fault = Optional.of(unanswered()); // The lease is not damaged.
      return;
    }
    kept -= leases.getOrDefault(line.name(), Lease.UNREAD).size();
    Lease lease = new Lease(Optional.of(line), began);
    if (kept + lease.size() > limits.records()) {
      lease = new Lease(Optional.empty(), began);
    }
    kept += lease.size();
    leases.putLast(line.name(), lease);
  }
}
