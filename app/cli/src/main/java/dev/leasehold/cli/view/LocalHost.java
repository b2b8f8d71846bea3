// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.hostdaemon.DaemonAnswer;
import dev.leasehold.console.hostdaemon.DaemonInquiry;
import dev.leasehold.console.hostdaemon.DaemonInquiry.Answering;
import dev.leasehold.console.hostdaemon.DaemonReport;
import dev.leasehold.console.hostdaemon.DaemonSocket;
import dev.leasehold.console.hostdaemon.DaemonSpace;
import dev.leasehold.console.hostdaemon.ReportSocket;
import dev.leasehold.daemon.journal.LossBook;
import dev.leasehold.daemon.journal.LossReport;
import dev.leasehold.daemon.journal.NotedHolders;
import dev.leasehold.daemon.status.Detail;
import dev.leasehold.daemon.status.FullReport;
import dev.leasehold.daemon.status.LeaseQuery;
import dev.leasehold.daemon.status.StatusSocket;
import dev.leasehold.daemon.status.StoreReport;
import dev.leasehold.daemon.verdict.DaemonStanding;
import dev.leasehold.daemon.verdict.HostStanding;
import dev.leasehold.daemon.verdict.RecordedGuests;
import dev.leasehold.daemon.verdict.StatusVerdict;
import dev.leasehold.daemon.verdict.StopOutcome;
import dev.leasehold.daemon.verdict.StopOutcomes;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.guests.RunningGuest;
import dev.leasehold.lease.Member;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.BiPredicate;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * What is known of this host without reading the storage: from its daemon, and from the daemon's
 * journal, even if the daemon does not run.
 *
 * @param directory the lease directory that the command is about
 * @param journal gives the holders in the daemon's journal, and the same holders each time
 * @param storage how the directory's storage answers the daemon; a process that reads hanging
 *     storage hangs too
 * @param losses the losses of leases in this boot of the host, in any lockspace, oldest first
 * @param status the daemon's report in full, from which a command draws the directory; empty if the
 *     command has to read the storage itself
 */
public record LocalHost(
    LeaseDirectory directory,
    DaemonAnswer daemon,
    Supplier<Optional<NotedHolders>> journal,
    Answering storage,
    List<LossReport> losses,
    Optional<FullReport> status) {

  /**
   * Asks the daemon for its full report, and reads the daemon's files. If the daemon gives no such
   * report, this method falls back to {@link #ask(LeaseDirectory)}.
   */
  public static LocalHost ask(LeaseDirectory directory, Detail detail) {
    return ask(directory, detail, LeaseQuery.NOTHING);
  }

  /** Like {@link #ask(LeaseDirectory, Detail)}, about the configured primary store. */
  public static LocalHost ask(LeaseholdConfig config, Detail detail) {
    return ask(new LeaseDirectory(config.diskLeaseDir(), LeaseDirectory.Origin.DAEMON), detail);
  }

  /** Like {@link #ask(LeaseDirectory, Detail)}, with the leases that the query asks for. */
  static LocalHost ask(LeaseDirectory directory, LeaseQuery query) {
    return ask(directory, Detail.QUERY, query);
  }

  private static LocalHost ask(LeaseDirectory directory, Detail detail, LeaseQuery query) {
    if (directory.isDefault()) {
      return ask(directory);
    }
    Path socket = DaemonSocket.of(System.getenv());
    long began = System.nanoTime();
    String path = directory.path();
    Optional<FullReport> status = fullReport(socket, path, detail, query);
    Optional<StoreReport> store = status.flatMap(it -> it.store(path));
    boolean hasDeclined =
        status.isEmpty()
            && System.nanoTime() - began < DaemonInquiry.LIMIT.toNanos()
            && Files.isWritable(StatusSocket.beside(socket));
    if (hasDeclined && directory.origin() == LeaseDirectory.Origin.NAMED) {
      List<String> stores =
          ReportSocket.read(ReportSocket.beside(socket), DaemonInquiry.LIMIT).stores().stream()
              .map(StoreAddress::path)
              .toList();
      Optional<String> other = StoreLinks.storeAt(path, stores);
      status =
          other
              .or(() -> stores.stream().findFirst())
              .filter(it -> !it.equals(path))
              .flatMap(it -> fullReport(socket, it, detail, query));
      // If the links lead onto storage that hangs, the user is told about the store that hangs.
      store =
          status.flatMap(
              it ->
                  other.isPresent()
                      ? it.store(other.get())
                      : it.stores().stream().filter(StoreReport::hangs).findFirst());
    }
    return store.isEmpty()
        ? ask(directory)
        : of(directory.at(store.get().address()), socket, status.orElseThrow());
  }

  /** Describes this host from a full report, and from the daemon's files beside its socket. */
  static LocalHost of(LeaseDirectory directory, Path socket, FullReport status) {
    return of(directory, socket, status, new JournalOnDemand(socket), LossBook.read(socket));
  }

  private static Optional<FullReport> fullReport(
      Path socket, String store, Detail detail, LeaseQuery query) {
    return StatusSocket.ask(
        socket, new StatusSocket.Question(store, detail, query), DaemonInquiry.LIMIT);
  }

  /**
   * Queries the daemon by the sanlock protocol and reads its files, for a command that then reads
   * the storage itself. A daemon that hangs delays this by some seconds.
   */
  public static LocalHost ask(LeaseDirectory directory) {
    DaemonAnswer daemon = DaemonInquiry.ask(directory, System.getenv());
    Optional<NotedHolders> noted = NotedHolders.read(daemon.socket(), HostPorts.processes());
    return new LocalHost(
        directory,
        daemon,
        () -> noted,
        daemon.said().filter(DaemonReport::storageHangs).isPresent()
            ? Answering.NEVER
            : directory.isDefault() ? Answering.SOON : DaemonInquiry.storage(directory, daemon),
        LossBook.read(daemon.socket()),
        Optional.empty());
  }

  /** Reads the journal at its first use, because the daemon's report answers most questions. */
  private static final class JournalOnDemand implements Supplier<Optional<NotedHolders>> {
    private final Path socket;
    private boolean isRead;
    private Optional<NotedHolders> noted = Optional.empty();

    JournalOnDemand(Path socket) {
      this.socket = socket;
    }

    @Override
    public synchronized Optional<NotedHolders> get() {
      if (!isRead) {
        noted = NotedHolders.read(socket, HostPorts.processes());
        isRead = true;
      }
      return noted;
    }
  }

  /** Describes this host from a full report, which must have the directory among its stores. */
  private static LocalHost of(
      LeaseDirectory directory,
      Path socket,
      FullReport status,
      Supplier<Optional<NotedHolders>> journal,
      List<LossReport> losses) {
    StoreReport store = status.store(directory.path()).orElseThrow();
    return new LocalHost(
        directory.at(store.address()),
        new DaemonAnswer.Told(socket, status.facts().about(store.address().lockspacePath())),
        journal,
        store.hangs() ? Answering.NEVER : Answering.SOON,
        losses,
        Optional.of(status));
  }

  /** Returns what is known of this host in another store of the cluster. */
  LocalHost in(LeaseDirectory store) {
    return status
        .filter(it -> it.store(store.path()).isPresent())
        .map(it -> of(store, daemon.socket(), it, journal, losses))
        .orElseGet(() -> ask(store));
  }

  /** What the daemon has reported of the directory; empty if the storage has to be read. */
  public Optional<StoreReport> reported() {
    return status.flatMap(it -> it.store(directory.path()));
  }

  /**
   * Says why the daemon cannot read the directory, and how old the last known state is; empty if
   * the daemon can read it.
   */
  public Optional<String> staleness() {
    return reported()
        .flatMap(store -> store.staleness(store.readAt(), HostPorts.clock().wallTime()));
  }

  /**
   * Says that the directory's storage does not answer the daemon, and since when; empty if the
   * storage answers, or if no daemon knows.
   */
  Optional<String> outage() {
    return storageHangs()
        ? staleness().or(() -> Optional.of(StoreReport.Fault.hanging(directory.path()).words()))
        : Optional.empty();
  }

  /** The additional stores of the cluster, if the directory is its primary store. */
  public List<LeaseDirectory> additional() {
    if (status.isEmpty() || status.get().report().stores().isEmpty()) {
      return LeaseDirectories.additional(directory, storage == Answering.SOON);
    }
    return status.get().report().isPrimary(directory.lockspacePath())
        ? status.get().stores().stream().skip(1).map(it -> directory.at(it.address())).toList()
        : List.of();
  }

  /** Whether the directory's storage is known to hang, so that it must not be read. */
  public boolean storageHangs() {
    return storage == Answering.NEVER;
  }

  /** Whether the directory's storage can be read. This may wait for a whole io timeout. */
  boolean storageAnswers() {
    return storage == Answering.SOON
        || (storage == Answering.LATE && DaemonInquiry.answersInTheEnd(directory, daemon));
  }

  /** The holders in the daemon's journal; empty if there is no journal of this boot. */
  private Optional<NotedHolders> noted() {
    return journal.get();
  }

  /** The path of the directory's lockspace, as the daemon names it. */
  private String lockspacePath() {
    return daemon.here().map(DaemonSpace::path).orElse(directory.lockspacePath());
  }

  /** The states of the cluster's guests, as this host's daemon reports them. */
  RecordedGuests recordedGuests() {
    return new RecordedGuests(daemon.said().flatMap(DaemonReport::report));
  }

  /** The losses of leases in the directory's lockspace. */
  List<LossReport> lossesHere() {
    return LossReport.in(lockspacePath(), losses);
  }

  /** The live holders with leases in the lockspace at {@code path}. */
  private HolderNames holders(String path) {
    if (noted().isPresent()) {
      return HolderNames.of(living(path));
    }
    Optional<DaemonReport> facts = daemon.joined().filter(_ -> path.equals(lockspacePath()));
    return HolderNames.ofDaemon(facts.map(DaemonReport::held).orElse(List.of()));
  }

  private List<HolderSnapshot> living(String path) {
    return noted().map(known -> known.living(path, HostPorts.processes())).orElse(List.of());
  }

  private Stream<HolderSnapshot> living() {
    return notedPaths().flatMap(path -> living(path).stream());
  }

  /** The paths of the lockspaces in the daemon's journal. */
  private Stream<String> notedPaths() {
    return noted().stream().flatMap(known -> known.lockspacePaths().stream());
  }

  /** Returns all live holders with leases of this host's daemon, in any lockspace. */
  public HolderNames everybody() {
    return HolderNames.of(living().toList());
  }

  /**
   * Returns the live holders with leases in another lease directory, which the hosts that use this
   * directory cannot see.
   */
  public HolderNames elsewhere() {
    List<String> additionalPaths =
        additional().stream().map(LeaseDirectory::lockspacePath).toList();
    return HolderNames.of(
        notedPaths()
            .filter(path -> path.endsWith("/" + LeaseDirectory.LOCKSPACE))
            .filter(path -> !path.equals(lockspacePath()) && !additionalPaths.contains(path))
            .flatMap(path -> living(path).stream())
            .toList());
  }

  /** Whether a guest of that name has leases of this host's daemon. */
  boolean runs(String guest) {
    return living()
        .anyMatch(holder -> holder.label().guest() && holder.label().name().equals(guest));
  }

  /** Whether this host's daemon holds all leases of a guest. */
  public boolean hasLeases(RunningGuest guest) {
    RunningGuest shared = guest.withoutLocalDisks(LastStart.localDisks());
    return (shared.disks().isEmpty() && !guest.disks().isEmpty())
        || (living().anyMatch(holder -> holder.process().pid() == guest.pid())
            && noted()
                .filter(known -> shared.hasLeases(known.left().resources().leases()))
                .isPresent());
  }

  /** A lease of this host, according to the daemon's journal. */
  Optional<LeaseSnapshot> lease(String name) {
    return noted().stream()
        .flatMap(known -> known.leases(lockspacePath()).stream())
        .filter(one -> one.where().id().resource().toString().equals(name))
        .findFirst();
  }

  /** The label of a process that has leases of the daemon. */
  Optional<HolderLabel> label(int pid) {
    return noted().stream()
        .flatMap(known -> known.left().resources().holders().stream())
        .filter(holder -> holder.process().pid() == pid && !holder.label().name().isEmpty())
        .map(HolderSnapshot::label)
        .findFirst();
  }

  /**
   * Whether a record in the lockspace is, or was in this boot, that of this host's daemon. Another
   * host may have the same name, and a copy of its configuration.
   */
  boolean isOwn(Member member) {
    return hasWritten(member)
        || lossesHere().stream().anyMatch(loss -> loss.member().equals(Optional.of(member)));
  }

  /**
   * Whether this host's daemon has written a record in this boot, so that its timestamps are of our
   * clock.
   */
  boolean hasWritten(Member member) {
    return isDaemons(member)
        || noted().stream()
            .flatMap(known -> known.left().lockspaces().stream())
            .filter(space -> space.spec().path().equals(lockspacePath()))
            .anyMatch(space -> space.renewed().member().equals(member));
  }

  /** Whether {@code member} is the host id and generation that the daemon renews now. */
  public boolean isDaemons(Member member) {
    return daemon.said().filter(facts -> facts.isOwn(member)).isPresent();
  }

  /**
   * Whether the holder was a process of this host that has ended without its lease being released.
   * This is false for the daemon's current leases, since a child may have taken one over.
   */
  boolean hasEnded(HolderLine holder, Member host) {
    return daemon.said().isPresent() && !isDaemons(host) && isOwn(host) && ended(holder);
  }

  private static boolean ended(HolderLine holder) {
    return holder
        .note()
        .filter(note -> note.pid() != 0 && note.pidStart() != 0)
        .map(note -> new ProcessId((int) note.pid(), note.pidStart()))
        .filter(process -> !lives(process))
        .isPresent();
  }

  static boolean lives(ProcessId id) {
    return HostPorts.processes().lives(id);
  }

  /** Finds out what became of the holders that were told to stop. */
  private StopOutcomes outcomes() {
    return new StopOutcomes(
        LocalHost::lives,
        id -> noted().isEmpty() || living().anyMatch(one -> one.process().equals(id)));
  }

  /**
   * What became of a holder that was told to stop. The outcome is ENDED only if that is certain.
   */
  StopOutcome outcome(LossReport.Stopped holder) {
    return outcomes().of(holder);
  }

  /** The state of this host, from the daemon's report and from its files. */
  DaemonStanding standing(DaemonReport facts) {
    boolean slow = storage != Answering.SOON;
    return DaemonStanding.of(facts, slow, lockspacePath(), this::holders, losses, outcomes());
  }

  /** The advice for guests that this host has stopped and that were not started since. */
  List<StatusVerdict> stopped(BiPredicate<String, Instant> isBack, Instant now) {
    List<LossReport> missing = HostStanding.missing(lossesHere(), outcomes(), isBack, now);
    return HostStanding.stopped(missing, outcomes(), now);
  }

  /**
   * The last loss that is not over: this host has not rejoined since, and either the lockspace is
   * that of the directory, or one of its former holders still runs.
   */
  Optional<LossReport> openLoss() {
    return losses.stream()
        .filter(loss -> loss.over().isEmpty())
        .filter(loss -> loss.path().equals(lockspacePath()) || outcomes().stillRuns(loss))
        .reduce((_, last) -> last);
  }

  /**
   * Leases that are still in use although the daemon no longer renews them.
   *
   * @param hangs true if the daemon hangs, false if it does not run
   * @param holders the holders that still run
   * @param lost when the leases expire
   * @param taken when other hosts can take them
   * @param reset whether a watchdog resets this host by then
   */
  public record Abandoned(
      boolean hangs, HolderNames holders, Instant lost, Instant taken, boolean reset) {
    /** Describes the danger at the time {@code now}. */
    public String words(Instant now) {
      String first =
          hangs
              ? "the daemon hangs, but " + holders.words("runs", "run")
              : "the daemon does not run, but " + holders.words("does", "do");
      String then = ClockTime.of(taken, now);
      if (now.isBefore(lost)) {
        return first + ": nobody renews their leases, which are lost at " + ClockTime.of(lost, now);
      }
      if (reset) {
        return first + ": their leases are lost, and this host is reset at " + then;
      }
      return first
          + (now.isBefore(taken)
              ? ": their leases are lost, and other hosts can take the disks at " + then
              : ": other hosts can take the disks since " + then + ", which risks split brain");
    }

    /** Says what the administrator should do. */
    public String remedy(Instant now) {
      String start = hangs ? "restart" : "start";
      return start
          + (now.isBefore(lost) ? " it before that" : " it now, and it stops them")
          + ": systemctl "
          + start
          + " leasehold";
    }
  }

  /** Returns the holders whose leases nobody renews, for the lockspace that expires first. */
  public Optional<Abandoned> abandoned() {
    if (daemon.said().isPresent() || noted().isEmpty()) {
      return Optional.empty();
    }
    return notedPaths()
        .flatMap(path -> abandoned(path, noted().get()).stream())
        .min(Comparator.comparing(Abandoned::lost));
  }

  private Optional<Abandoned> abandoned(String path, NotedHolders known) {
    long boot = HostPorts.clock().bootNanos();
    HolderNames holders = holders(path);
    // A daemon that runs but does not answer may just be slow, if its last renewal is recent.
    if (holders.isEmpty() || (known.running() && !known.isOverdue(path, boot))) {
      return Optional.empty();
    }
    Instant lost = HostPorts.clock().wallTime().plus(known.good(path, boot).orElse(Duration.ZERO));
    Instant taken = lost.plusSeconds(daemon.fireTimeout());
    return Optional.of(new Abandoned(known.running(), holders, lost, taken, known.guarded()));
  }
}
