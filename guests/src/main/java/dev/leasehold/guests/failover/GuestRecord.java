// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.naming.GuestLease;
import dev.leasehold.guests.domain.Domain;
import dev.leasehold.guests.libvirt.Halt;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.ShellWord;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What all hosts know of the last run of a guest, which is the life of one QEMU process. The leases
 * say whether the guest is lost, so a record of an earlier run causes no failover, because its
 * lease versions are old. Leases can be forged, however. That is why the record also says when the
 * run has {@linkplain Run#end ended}.
 *
 * @param leases the exclusive leases of the guest's disks
 * @param restarts the times of the last few failovers of the guest
 * @param tried whether a host has found the guest lost and has tried to start it, without success
 *     so far
 * @param starter the host that is trying to start the guest, or that has died in that attempt
 */
public record GuestRecord(
    Traits guest,
    Run run,
    List<RecordedLease> leases,
    List<Instant> restarts,
    boolean tried,
    Optional<Member> starter) {

  private static final int MOST_FORMER = 64;

  /** Copies the lists. */
  public GuestRecord {
    leases = List.copyOf(leases);
    restarts = List.copyOf(restarts);
  }

  /**
   * What the definition of the guest says.
   *
   * @param wanted whether the guest is to be restarted: it has high availability, and no person has
   *     suspended it
   * @param memory the MiB that the guest takes of a host's free memory
   * @param disks the disks that only this guest writes to
   * @param network the writable network disks, which have no leases
   * @param below the images that its disks are based on
   * @param former the disks that it had earlier, the latest first
   * @param identities what its disks, directories and media were on its host
   * @param paths where each path of the definition led when libvirt opened it
   * @param bound what binds the guest to its host, such as a local disk; empty if nothing does
   * @param unfit why the definition might not name the images with the guest's data, as during a
   *     block job; empty if it names them
   * @param digest the digest of the archive that was last packed while the guest ran
   */
  public record Traits(
      UUID uuid,
      String name,
      boolean wanted,
      Definition definition,
      long memory,
      List<String> disks,
      List<String> network,
      List<String> below,
      List<String> former,
      List<DiskIdentity> identities,
      List<PathLinks> paths,
      String bound,
      String unfit,
      long digest) {
    /** Whether the guest has autostart enabled. */
    public boolean autostart() {
      return definition.autostart();
    }
  }

  /**
   * Where the guest ran.
   *
   * @param machine an id of the host that stays the same at every boot
   * @param host the name of the host, for people
   * @param watchdog whether a watchdog resets that host before its leases are free
   * @param fireTimeout the {@code watchdog_fire_timeout} of that host, in seconds
   * @param since when the guest came to that host
   * @param noted since when the guest has had these disks in this run
   * @param paused whether the CPUs of the guest are stopped
   * @param end how the process has ended, as far as its host has recorded that
   * @param halt why libvirt has halted the guest, if it has. It is only shown, and decides nothing
   */
  public record Run(
      String machine,
      String host,
      Member member,
      boolean watchdog,
      int fireTimeout,
      int pid,
      Instant since,
      Instant noted,
      boolean paused,
      End end,
      Optional<Halt> halt) {
    /** A run that is not halted. */
    public Run(
        String machine,
        String host,
        Member member,
        boolean watchdog,
        int fireTimeout,
        int pid,
        Instant since,
        Instant noted,
        boolean paused,
        End end) {
      this(
          machine,
          host,
          member,
          watchdog,
          fireTimeout,
          pid,
          since,
          noted,
          paused,
          end,
          Optional.empty());
    }
  }

  /** How the process of a run has ended. */
  public enum End {
    /** The process runs, or it was lost together with its host or its leases. */
    NONE,
    /** The guest was shut down, destroyed or saved, or it has migrated. No host restarts it. */
    ON_PURPOSE,
    /**
     * The host has stopped the guest because it lost an additional store, and has released the
     * guest's leases in the other stores. The guest is lost once the host is dead in that store.
     */
    STORE_LOST,
    /** QEMU has crashed, or a signal that libvirt did not send has ended it. */
    CRASHED,
    /** The guest was stopped only because its host was shut down. */
    HOST_SHUTDOWN,
    /** {@code leasehold drain --cold} has shut the guest down, for another host to start it. */
    DRAINED;

    /** Whether the guest releases its leases in the usual way, although it should be running. */
    public boolean isUnintended() {
      return this == CRASHED || isMaintenance();
    }

    /** Whether the guest was stopped for work on its host, which is no fault of the guest. */
    public boolean isMaintenance() {
      return this == HOST_SHUTDOWN || this == DRAINED;
    }
  }

  /**
   * The lease of a disk, in the version that the guest had. Versions are comparable only within one
   * store, because a lease that moves to another store starts to count anew.
   *
   * @param additional its additional store; empty if the lease lies in the primary store
   */
  public record RecordedLease(String name, String disk, long lver, Optional<InStore> additional) {
    /** A lease in the primary store. */
    public RecordedLease(String name, String disk, long lver) {
      this(name, disk, lver, Optional.empty());
    }

    /** The lockspace of the store in which the lease lies. */
    public String lockspace() {
      return additional.map(InStore::lockspace).orElse(LeaseholdConfig.LOCKSPACE);
    }

    /**
     * This lease in another version, with the host that is about to acquire the next version, if
     * any.
     */
    RecordedLease with(long version, Optional<Member> starter) {
      return new RecordedLease(
          name,
          disk,
          version,
          additional.map(it -> new InStore(it.lockspace(), it.owner(), starter)));
    }
  }

  /**
   * The additional store of a lease. A host has another host id and generation in each store, and
   * {@link Run#member} and {@link GuestRecord#starter} are those of the primary store.
   *
   * @param owner the guest's host, as a member of this store
   * @param starter the record's starter, as a member of this store
   */
  public record InStore(String lockspace, Member owner, Optional<Member> starter) {}

  /** The guest's host, as a member of the store in which a lease lies. */
  public Member ownerOf(RecordedLease lease) {
    return lease.additional().map(InStore::owner).orElse(run.member());
  }

  /** The {@link #starter}, as a member of the store in which a lease lies. */
  Optional<Member> starterOf(RecordedLease lease) {
    return lease.additional().map(InStore::starter).orElse(starter);
  }

  /** The UUID of the guest. */
  public UUID uuid() {
    return guest.uuid();
  }

  /**
   * Whether the definition and the leases name the same disks. They do not during a snapshot or a
   * block job.
   */
  public boolean isWhole() {
    return leases.stream()
        .map(RecordedLease::disk)
        .collect(Collectors.toSet())
        .equals(Set.copyOf(guest.disks()));
  }

  /** Whether leases protect all that the guest writes to. Network disks need a lease element. */
  public boolean isProtected() {
    return guest.network().isEmpty() || leases.stream().anyMatch(it -> GuestLease.is(it.disk()));
  }

  /** The guest's restarts in the hour before {@code now}, the oldest first. */
  List<Instant> recentRestarts(Instant now) {
    return restarts.stream().filter(now.minusSeconds(3600)::isBefore).toList();
  }

  /** Returns the value of {@code former} for the guest's next record, which has these disks. */
  public List<String> leftFor(List<String> disks) {
    return Stream.concat(guest.disks().stream(), guest.former().stream())
        .filter(disk -> !disks.contains(disk))
        .distinct()
        .limit(MOST_FORMER)
        .toList();
  }

  /** Whether the guest is to be restarted if its leases say that it is lost. */
  public boolean wantsFailover() {
    return run.end() == End.DRAINED || (guest.wanted() && run.end() != End.ON_PURPOSE);
  }

  /** This record after the guest's process has ended in the given way. */
  public GuestRecord ended(End end) {
    Run over =
        new Run(
            run.machine(),
            run.host(),
            run.member(),
            run.watchdog(),
            run.fireTimeout(),
            run.pid(),
            run.since(),
            run.noted(),
            run.paused(),
            end);
    return new GuestRecord(guest, over, leases, restarts, tried, starter);
  }

  /** This record as it counts after {@link GuestStore#withdraw}: no host restarts the guest. */
  public GuestRecord withdrawn() {
    return withUnfit("it has run on a host that could not update its record");
  }

  /**
   * Returns this record without its block job, if the job had pivoted just before the guest ended.
   * The persistent definition shows that, because libvirt writes the job's target into it at the
   * pivot.
   *
   * @param defined the definition on the guest's host, which nobody has edited since the end
   */
  public GuestRecord afterPivotTo(Domain defined) {
    List<String> coming = comingDisks();
    boolean hasPivoted =
        guest.unfit().equals(GuestFiles.IN_BLOCK_JOB)
            && !coming.isEmpty()
            && GuestFiles.disksIn(defined).containsAll(coming);
    return hasPivoted ? withUnfit("") : this;
  }

  /** The images for which the guest has got a lease, but which are not its disks yet. */
  private List<String> comingDisks() {
    List<String> leased = leases.stream().map(RecordedLease::disk).toList();
    return leased.stream()
        .filter(disk -> leased.containsAll(guest.disks()) && !guest.disks().contains(disk))
        .filter(GuestRecord::mayExist)
        .toList();
  }

  private GuestRecord withUnfit(String why) {
    Traits unfit =
        new Traits(
            guest.uuid(),
            guest.name(),
            guest.wanted(),
            guest.definition(),
            guest.memory(),
            guest.disks(),
            guest.network(),
            guest.below(),
            guest.former(),
            guest.identities(),
            guest.paths(),
            guest.bound(),
            why,
            guest.digest());
    return new GuestRecord(unfit, run, leases, restarts, tried, starter);
  }

  /**
   * This record after an administrator has changed the definition of the guest while it was shut
   * off. It keeps the leases of the disks that the guest still has.
   *
   * @param withOtherDisks the new definition, if the change concerns its disks
   */
  GuestRecord edited(Definition definition, Optional<Domain> withOtherDisks) {
    List<String> disks = withOtherDisks.map(GuestFiles::disksIn).orElse(guest.disks());
    Traits edited =
        new Traits(
            guest.uuid(),
            guest.name(),
            guest.wanted(),
            withOtherDisks.isEmpty() ? definition : definition.withUnplugged(List.of()),
            guest.memory(),
            disks,
            withOtherDisks.map(Domain::networkDisks).orElse(guest.network()),
            withOtherDisks.map(GuestFiles::belowIn).orElse(guest.below()),
            leftFor(disks),
            guest.identities(),
            guest.paths(),
            guest.bound(),
            guest.unfit(),
            guest.digest());
    List<RecordedLease> remaining =
        leases.stream()
            .filter(it -> withOtherDisks.isEmpty() || disks.contains(it.disk()))
            .toList();
    return new GuestRecord(edited, run, remaining, restarts, tried, starter);
  }

  /**
   * Returns a record that names no host and no disks, so that no host restarts the guest, and none
   * refuses a definition of it.
   */
  public GuestRecord forgotten() {
    List<String> none = List.of();
    return new GuestRecord(
        new Traits(
            uuid(),
            guest.name(),
            false,
            Definition.UNKNOWN,
            0,
            none,
            none,
            none,
            none,
            List.of(),
            List.of(),
            "",
            "",
            0),
        new Run("", "", run.member(), false, 0, 0, run.since(), run.noted(), false, End.ON_PURPOSE),
        List.of(),
        List.of(),
        false,
        Optional.empty());
  }

  /** Whether an administrator has run {@code leasehold guests --forget} for the guest. */
  public boolean isForgotten() {
    return run.machine().isEmpty();
  }

  /**
   * Whether the guest ran on this machine under this host id. The id counts too, because cloned
   * hosts have the same machine id.
   */
  public boolean isAtHome(String machine, Member member) {
    return run.machine().equals(machine) && run.member().hostId() == member.hostId();
  }

  /**
   * Whether the guest was stopped for a shutdown of this very host. Starting it here is then no
   * failover, but only what libvirt-guests would do.
   */
  public boolean isAfterRebootOf(String machine, Member member) {
    return run.end() == End.HOST_SHUTDOWN && isAtHome(machine, member);
  }

  /** Whether {@code name} is the guest's name or its UUID. */
  public boolean isCalled(String name) {
    return guest.name().equals(name) || guest.uuid().toString().equals(name);
  }

  /**
   * Says why this host's definition of the guest must not be started, if it names older data than
   * the recorded run had. Blocks for as long as the disks' storage does.
   *
   * @param name the guest's name on this host
   * @param domain the definition on this host
   */
  public Optional<String> refusal(String name, Domain domain) {
    return refusal(
        name, domain, GuestFiles.changed(GuestFiles.defined(name)).filter(_ -> isCalled(name)));
  }

  /** Like {@link #refusal(String, Domain)}, for a definition that was written at the given time. */
  Optional<String> refusal(String name, Domain domain, Optional<Instant> written) {
    List<String> disks = GuestFiles.disksIn(domain);
    List<String> coming = comingDisks();
    // A definition that names a snapshot's new overlay is current, unless a block job
    // may be unfinished.
    if (!coming.isEmpty()
        && (!guest.unfit().isEmpty() || disks.stream().noneMatch(coming::contains))) {
      return Optional.of(changeOfDisks(name, coming));
    }
    List<String> newer =
        newerThan(
                Stream.concat(disks.stream(), domain.networkDisks().stream())
                    .filter(disk -> !coming.contains(disk))
                    .toList(),
                GuestFiles.belowIn(domain),
                written)
            .stream()
            .filter(disk -> guest.network().contains(disk) || mayExist(disk))
            .toList();
    return newer.isEmpty()
        ? Optional.empty()
        : Optional.of(
            ("the definition of guest %s on this host is OLDER than its data: on host %s the guest"
                    + " last used %s, which this definition lacks; to get the newer definition:"
                    + " leasehold guests %4$s --xml | virsh define /dev/stdin; or, to keep this"
                    + " definition: leasehold guests %4$s --forget")
                .formatted(name, run.host(), String.join(", ", newer), ShellWord.of(guest.name())));
  }

  private String changeOfDisks(String name, List<String> coming) {
    String ifItRuns =
        run.end() == End.NONE
            ? "If the guest still runs there, leave it alone. Otherwise"
            : "To start it,";
    return ("the last thing known of guest %s is an unfinished snapshot, block job or attach on"
            + " host %s: it had %s, and was given %s. The new image has the guest's data only"
            + " if that operation was completed. %s put the right images into its definition"
            + " (virsh edit), and run: leasehold guests %s --forget")
        .formatted(
            name,
            run.host(),
            String.join(", ", guest.disks()),
            String.join(", ", coming),
            ifItRuns,
            ShellWord.of(guest.name()));
  }

  /**
   * Says why this host's definition of the guest must not be started, if it lacks a change of the
   * hardware that was made on another host.
   *
   * @param name the guest's name on this host
   */
  public Optional<String> olderHardware(String name) {
    Definition newest = guest.definition();
    return Definition.Local.of(name)
        .filter(newest::isOlder)
        .flatMap(local -> newest.hardware().differenceFrom(local.hardware()))
        .map(
            difference ->
                ("the definition of guest %s on this host is OLDER than the cluster's: the guest"
                     + " last ran on host %s, and now %s; to get the newer definition: leasehold"
                     + " guests %4$s --xml | virsh define /dev/stdin; or, to keep this definition:"
                     + " leasehold guests %4$s --forget")
                    .formatted(name, run.host(), difference, ShellWord.of(guest.name())));
  }

  /**
   * The disks of the recorded run that a definition lacks because it is older. A definition that
   * merely has more or fewer disks is not older.
   *
   * @param edited when the definition was last changed, if that is known. A disk that the guest
   *     never had counts as intended if it was added after the run began
   */
  List<String> newerThan(List<String> disks, List<String> below, Optional<Instant> edited) {
    List<String> had = Stream.concat(guest.disks().stream(), guest.network().stream()).toList();
    List<String> unplugged = guest.definition().unplugged();
    List<String> others =
        disks.stream()
            .filter(disk -> !had.contains(disk))
            .filter(disk -> !unplugged.contains(disk) || guest.below().contains(disk))
            .toList();
    boolean hasAll =
        Stream.concat(disks.stream(), below.stream()).toList().containsAll(guest.disks());
    // An older definition stays older even if a snapshot was made of it.
    boolean isOnOlder =
        below.stream()
            .filter(guest.former()::contains)
            .anyMatch(image -> !hasAll || !guest.below().contains(image));
    boolean isOlder =
        !others.isEmpty()
            && (isOnOlder
                || others.stream()
                    .anyMatch(disk -> guest.below().contains(disk) || guest.former().contains(disk))
                || edited.filter(this::predatesHistory).isPresent());
    return had.stream().filter(disk -> isOlder && !disks.contains(disk)).toList();
  }

  /**
   * Whether a definition may be older than what this record remembers of the guest's disks. A
   * definition that has the last change of the hardware is not older, as after {@code attach-disk
   * --config}.
   */
  private boolean predatesHistory(Instant written) {
    Instant lastEdit = guest.definition().edited();
    return written.isBefore(run.noted())
        && (lastEdit.equals(Instant.EPOCH) || written.isBefore(lastEdit));
  }

  private static boolean mayExist(String disk) {
    try {
      return !Files.notExists(Path.of(disk));
    } catch (InvalidPathException e) {
      return true; // this locale cannot encode the path
    }
  }
}
