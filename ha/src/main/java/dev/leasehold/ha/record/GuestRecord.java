// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.client.Halt;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.ondisk.ShellWord;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What all hosts know of the last run of a guest, which is the life of one QEMU process. The leases
 * say whether the guest is lost, so a record of an earlier run causes no failover, because its
 * lease versions are old. Leases can be forged, however. That is why the record also says when the
 * run has {@linkplain Run#end ended}.
 *
 * @param leases the exclusive leases of the guest's disks
 * @param restarts the last few failovers of the guest
 * @param hasRestartAttempt whether a host has found the guest lost and has tried to start it,
 *     without success so far
 * @param starter the host that is trying to start the guest, or that has died in that attempt
 * @param firmware the run that has written the guest's UEFI variables and TPM state; empty if the
 *     guest has never had either, or if the record does not name that run
 * @param wish what a person has asked for this run, and has not got yet
 */
public record GuestRecord(
    Traits guest,
    Run run,
    List<RecordedLease> leases,
    List<CountedRestart> restarts,
    boolean hasRestartAttempt,
    Optional<Member> starter,
    Optional<FirmwareVersion> firmware,
    Home home,
    Optional<Wish> wish) {

  /** The most restarts of one guest within an hour. */
  public static final int MAX_RESTARTS = 3;

  private static final int MAX_FORMER = 64;

  /** Copies the lists. */
  public GuestRecord {
    leases = List.copyOf(leases);
    restarts = List.copyOf(restarts);
  }

  /**
   * What the definition of the guest says.
   *
   * @param wantsRestart whether the guest is to be restarted: it has high availability, and no
   *     person has suspended it
   * @param memory the guest's declared memory in MiB; 0 if it has huge pages
   * @param disks the disks that only this guest writes to
   * @param unleasedDisks the writable disks that no lease protects
   * @param backingImages the images that its disks are based on
   * @param formerDisks the disks that it had earlier, the latest first
   * @param identities what its disks, directories and media were on its host
   * @param paths where each path of the definition led when libvirt opened it
   * @param hostBinding what binds the guest to its host, such as a local disk; empty if nothing
   *     does
   * @param unfitReason why the definition might not name the images with the guest's data, as
   *     during a block job; empty if it names them
   * @param digest the digest of the archive that was last packed while the guest ran
   */
  public record Traits(
      UUID uuid,
      String name,
      boolean wantsRestart,
      Definition definition,
      long memory,
      List<String> disks,
      List<String> unleasedDisks,
      List<String> backingImages,
      List<String> formerDisks,
      List<DiskIdentity> identities,
      List<PathLinks> paths,
      String hostBinding,
      Optional<UnfitReason> unfitReason,
      long digest) {
    /** Whether the guest has autostart enabled. */
    public boolean autostart() {
      return definition.autostart();
    }

    /** Returns the {@link #disks} and the {@link #backingImages}. */
    public List<String> images() {
      return Stream.concat(disks.stream(), backingImages.stream()).toList();
    }

    /** Returns these traits with another name and definition. */
    public Traits defined(String newName, Definition next) {
      return with(
          newName, wantsRestart, next, memory, identities, hostBinding, unfitReason, digest);
    }

    /**
     * Returns these traits without the {@link #identities} on the store's storage, because restored
     * disks are other files.
     */
    public Traits withoutIdentities() {
      return examined(
          memory, identities.stream().filter(it -> !it.withLeases()).toList(), hostBinding);
    }

    /** Returns these traits with what a host has found out about a guest that is shut off. */
    public Traits examined(long newMemory, List<DiskIdentity> found, String boundBy) {
      return with(name, wantsRestart, definition, newMemory, found, boundBy, unfitReason, digest);
    }

    /** Returns these traits with another value of {@link #unfitReason}. */
    public Traits withUnfit(Optional<UnfitReason> why) {
      return with(name, wantsRestart, definition, memory, identities, hostBinding, why, digest);
    }

    /**
     * Returns these traits with what is known only once the guest's archive is packed.
     *
     * @param fault why the archive lacks the guest's firmware state, which binds it to its host
     */
    public Traits packed(
        boolean isWanted, Optional<String> fault, Optional<UnfitReason> why, long ofArchive) {
      String boundBy = fault.orElse(hostBinding);
      Optional<UnfitReason> unfit = unfitReason.or(() -> why);
      return with(name, isWanted, definition, memory, identities, boundBy, unfit, ofArchive);
    }

    /** Returns the traits of the same guest with the same disks and paths. */
    private Traits with(
        String name,
        boolean wantsRestart,
        Definition definition,
        long memory,
        List<DiskIdentity> identities,
        String hostBinding,
        Optional<UnfitReason> unfitReason,
        long digest) {
      return new Traits(
          uuid,
          name,
          wantsRestart,
          definition,
          memory,
          disks,
          unleasedDisks,
          backingImages,
          formerDisks,
          identities,
          paths,
          hostBinding,
          unfitReason,
          digest);
    }

    /** Returns the traits of a guest with HA of which only its disks are known. */
    public static Traits of(UUID uuid, String name, long memory, List<String> disks) {
      List<String> none = List.of();
      return new Traits(
          uuid,
          name,
          true,
          Definition.UNKNOWN,
          memory,
          disks,
          none,
          none,
          none,
          List.of(),
          List.of(),
          "",
          Optional.empty(),
          0);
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
   * @param disksSince since when the guest has had these disks in this run
   * @param paused whether the CPUs of the guest are stopped
   * @param end how the process has ended, as far as its host has recorded that
   * @param halt why libvirt has halted the guest, if it has. It is only shown, and decides nothing
   * @param isArrival whether the run is known only from its {@linkplain
   *     GuestRecords#announceArrival announcement}, because it has ended before it was recorded.
   *     Its leases may then still name the source of the migration as their owner
   */
  public record Run(
      String machine,
      String host,
      Member member,
      boolean watchdog,
      int fireTimeout,
      RunId id,
      Instant since,
      Instant disksSince,
      boolean paused,
      End end,
      Optional<Halt> halt,
      boolean isArrival) {

    /** The process id of the guest's QEMU. */
    public int pid() {
      return id.pid();
    }

    /** Returns the run that stands for a stopped guest which has had no process on a host. */
    private static Run none(
        String machine, String host, Member member, Instant since, Instant disksSince) {
      return new Run(
          machine,
          host,
          member,
          false,
          0,
          RunId.ofPid(0),
          since,
          disksSince,
          false,
          End.ON_PURPOSE,
          Optional.empty(),
          false);
    }
  }

  /** How the process of a run has ended. */
  public enum End {
    /** The process runs, or it was lost together with its host or its leases. */
    NONE,
    /**
     * A person has shut the guest down, destroyed or saved it, or has migrated it to a host that
     * keeps no records; or the guest has powered itself off. No host restarts it.
     */
    ON_PURPOSE,
    /** The guest has migrated to an announced destination, which has yet to record it. */
    MIGRATED,
    /** Nothing shows whether a person has stopped the guest. It waits for a person to decide. */
    UNKNOWN,
    /**
     * The host has stopped the guest because it lost the lease store. Only that host's own note of
     * an outage has this end.
     */
    STORE_LOST,
    /** QEMU has crashed, or a signal that libvirt did not send has ended it. */
    CRASHED,
    /** The guest was stopped only because its host was shut down. */
    HOST_SHUTDOWN,
    /** A cold move has shut the guest down, for another host to start it. */
    DRAINED;

    /** Whether the guest has ended and released its leases, although it may be meant to run. */
    public boolean isUnintended() {
      return this == CRASHED || this == UNKNOWN || isMaintenance();
    }

    /** Whether the guest was stopped for work on its host, which is no fault of the guest. */
    public boolean isMaintenance() {
      return this == HOST_SHUTDOWN || this == DRAINED;
    }
  }

  /** The lease of a disk, in the version that the guest had. */
  public record RecordedLease(String name, String disk, long lver) {
    /** This lease in another version. */
    public RecordedLease with(long version) {
      return new RecordedLease(name, disk, version);
    }
  }

  /** Returns the first record of a guest that has no firmware state. */
  public static GuestRecord of(Traits guest, Run run, List<RecordedLease> leases) {
    return ofRun(guest, run, leases, List.of(), Optional.empty(), Home.PRESENT_HOST);
  }

  /**
   * Returns the record of a run that no host has tried to restart, and for which there is no wish.
   */
  private static GuestRecord ofRun(
      Traits guest,
      Run run,
      List<RecordedLease> leases,
      List<CountedRestart> restarts,
      Optional<FirmwareVersion> firmware,
      Home home) {
    return new GuestRecord(
        guest, run, leases, restarts, false, Optional.empty(), firmware, home, Optional.empty());
  }

  /**
   * Returns the record of a guest that is defined on a host and {@linkplain #hasRun has not run},
   * still without its definition.
   */
  public static GuestRecord unrun(UUID guest, String machine, String host, Member member) {

    Run none = Run.none(machine, host, member, Instant.EPOCH, Instant.EPOCH);
    return of(Traits.of(guest, "", 0, List.of()), none, List.of()).withoutHa();
  }

  /**
   * Whether any run of the guest was ever recorded. If not, the record only offers the definition
   * of one host to the others. The guest may have run before HA was set up, and another host may
   * have a newer definition, so a start must treat such a record as if there were none.
   */
  public boolean hasRun() {
    return run.pid() != 0 || !run.disksSince().equals(Instant.EPOCH);
  }

  /** The UUID of the guest. */
  public UUID uuid() {
    return guest.uuid();
  }

  /**
   * Whether the definition and the leases name the same disks. They do not during a snapshot or a
   * block job.
   */
  public boolean isConsistent() {
    return leases.stream()
        .map(RecordedLease::disk)
        .collect(Collectors.toSet())
        .equals(Set.copyOf(guest.disks()));
  }

  /** Whether leases protect all that the guest writes to. */
  public boolean isProtected() {
    return guest.unleasedDisks().isEmpty();
  }

  /** The times of the guest's {@link #restarts}. */
  public List<Instant> restartTimes() {
    return restarts.stream().map(CountedRestart::at).toList();
  }

  /** The guest's restarts in the hour before {@code now}, the oldest first. */
  public List<CountedRestart> recentRestarts(Instant now) {
    return restarts.stream().filter(it -> it.isRecent(now)).toList();
  }

  /**
   * Returns the value of {@code formerDisks} for the guest's next record, which has these disks.
   */
  public List<String> leftFor(List<String> disks) {
    return Stream.concat(guest.disks().stream(), guest.formerDisks().stream())
        .filter(disk -> !disks.contains(disk))
        .distinct()
        .limit(MAX_FORMER)
        .toList();
  }

  /**
   * Returns the name of the lease that lets only one host restart the guest. It is named like the
   * lease of a disk, so that a cleanup removes it when the guest no longer wants a failover.
   */
  public String claimLease() {
    return LeaseName.ofPath("restart of " + uuid());
  }

  /** Whether the guest is to be restarted if its leases say that it is lost. */
  public boolean wantsFailover() {
    return run.end() == End.DRAINED
        || (guest.wantsRestart() && run.end() != End.ON_PURPOSE && !isToStop());
  }

  /** Whether a person has asked for a stop, which is not recorded as done yet. */
  public boolean isToStop() {
    return wish.filter(Wish.Stop.class::isInstance).isPresent();
  }

  /** Returns the host that is to start the guest, because this run is shut down for a cold move. */
  public Optional<String> destination() {
    return wish.orElse(null) instanceof Wish.MoveCold move
        ? Optional.of(move.host())
        : Optional.empty();
  }

  /** Returns this record with another wish, or with none. */
  public GuestRecord with(Optional<Wish> next) {
    return new GuestRecord(
        guest, run, leases, restarts, hasRestartAttempt, starter, firmware, home, next);
  }

  /** Returns this record after the end of its run. Only the wish of a cold move outlasts that. */
  public GuestRecord ended(End end) {
    return withRun(end, Optional.empty()).with(end == End.DRAINED ? wish : Optional.empty());
  }

  /**
   * Returns this record with the cause for which libvirt has paused the guest; empty if it runs.
   */
  public GuestRecord halted(Optional<Halt> cause) {
    return withRun(run.end(), cause);
  }

  private GuestRecord withRun(End end, Optional<Halt> halt) {
    Run next =
        new Run(
            run.machine(),
            run.host(),
            run.member(),
            run.watchdog(),
            run.fireTimeout(),
            run.id(),
            run.since(),
            run.disksSince(),
            run.paused(),
            end,
            halt,
            run.isArrival());
    return new GuestRecord(
        guest, next, leases, restarts, hasRestartAttempt, starter, firmware, home, wish);
  }

  /**
   * Returns the record of the destination of a migration, which has ended before it recorded
   * itself. The archive and the firmware state are still those of the source.
   *
   * @param held the leases in the versions that the destination has got
   * @param local the guest's definition on the destination, if that is known
   */
  public GuestRecord arrivedAt(
      Run arrival, List<RecordedLease> held, Optional<Definition.Local> local, Home next) {
    Definition moved = guest.definition().next(local, arrival.machine(), false, run.since());
    return ofRun(guest.defined(guest.name(), moved), arrival, held, restarts, firmware, next);
  }

  /** Returns this record for a guest that no host is to restart, whether it has ended or not. */
  public GuestRecord withoutHa() {
    return with(guest.packed(false, Optional.empty(), Optional.empty(), guest.digest()));
  }

  /** This record as it counts after {@link GuestRecords#withdraw}: no host restarts the guest. */
  public GuestRecord withdrawn() {
    return with(guest.withUnfit(Optional.of(UnfitReason.WITHDRAWN)));
  }

  /** Returns this record with other traits. */
  public GuestRecord with(Traits traits) {
    return new GuestRecord(
        traits, run, leases, restarts, hasRestartAttempt, starter, firmware, home, wish);
  }

  /** Returns the definitions that Leasehold has left on other hosts. */
  public Leftovers leftovers() {
    return guest.definition().leftovers();
  }

  /** Returns this record with other {@link #leftovers}. */
  public GuestRecord with(Leftovers next) {
    return with(guest.defined(guest.name(), guest.definition().with(next)));
  }

  /**
   * Whether the guest has its persistent definition on another host than this one, and no failover
   * is taking it from there.
   */
  public boolean isDefinedElsewhere(String machine) {
    return isListed()
        && !hasRestartAttempt
        && !run.machine().equals(machine)
        && guest.definition().presence() == Definition.Presence.DEFINED;
  }

  /** Whether the guest {@linkplain #isDefinedElsewhere is defined elsewhere}, and has not ended. */
  public boolean runsElsewhere(String machine) {
    return run.end() == End.NONE && isDefinedElsewhere(machine);
  }

  /**
   * Whether a host may remove its leftover, because the guest has settled or was deleted elsewhere.
   */
  public boolean hasLeft(String machine) {
    return isDefinedElsewhere(machine)
        || (isDeleted() && !hasRestartAttempt && !run.machine().equals(machine));
  }

  /**
   * Returns the record of a stopped guest whose definition another host has fetched. That host
   * counts as the guest's last one. The leases and the firmware state still name the last run.
   */
  public GuestRecord fetchedBy(String machine, String host, Definition.Local local, Home next) {
    Definition moved =
        guest
            .definition()
            .with(leftovers().leaving(run.machine()))
            .next(Optional.of(local), machine, false, local.written());
    Run none = Run.none(machine, host, run.member(), local.written(), run.disksSince());
    Traits fetched = guest.defined(guest.name(), moved);
    return ofRun(fetched, none, leases, restarts, Optional.of(firmwareVersion()), next);
  }

  /** Returns this record with another version of the firmware state. */
  public GuestRecord with(FirmwareVersion version) {
    return new GuestRecord(
        guest, run, leases, restarts, hasRestartAttempt, starter, Optional.of(version), home, wish);
  }

  /**
   * Returns this record during or after an attempt to restart the guest.
   *
   * @param present the leases in the versions that they have now
   * @param by the host whose attempt is under way; empty once it has failed
   */
  public GuestRecord attempted(
      List<RecordedLease> present, List<CountedRestart> counted, Optional<Member> by) {
    return new GuestRecord(guest, run, present, counted, true, by, firmware, home, wish);
  }

  /**
   * Returns {@link #firmware}, or else the version that follows from the run. A record without that
   * field has got its state together with the end of the run, unless a file could not be copied.
   */
  public FirmwareVersion firmwareVersion() {
    return firmware.orElseGet(() ->
        new FirmwareVersion(
            run.machine(),
            run.host(),
            run.member(),
            run.id(),
            run.disksSince(),
            run.disksSince(),
            Map.of(),
            run.end() != End.NONE && guest.hostBinding().isEmpty()));
  }

  /**
   * This record after an administrator has given the guest other disks while it was shut off. It
   * keeps the leases of the disks that the guest still has.
   */
  public GuestRecord withDisksOf(Domain defined) {
    return withDisksOf(defined, disk -> !guest.unleasedDisks().contains(disk), List.of());
  }

  /**
   * Like {@link #withDisksOf(Domain)}, on the guest's own host.
   *
   * @param isDeclaredLocal whether the administrator has declared that no other host reaches a disk
   * @param unlisted the backing files of the disks that the definition leaves to their headers
   */
  public GuestRecord withDisksOf(
      Domain defined, Predicate<String> isDeclaredLocal, List<String> unlisted) {
    List<String> disks = GuestDisks.exclusive(defined);
    Traits edited =
        new Traits(
            guest.uuid(),
            guest.name(),
            guest.wantsRestart(),
            guest.definition().withUnplugged(List.of()),
            guest.memory(),
            disks,
            GuestDisks.unprotected(defined, isDeclaredLocal),
            Stream.concat(GuestDisks.belowExclusive(defined).stream(), unlisted.stream()).toList(),
            hasRun() ? leftFor(disks) : List.of(),
            guest.identities(),
            guest.paths(),
            guest.hostBinding(),
            guest.unfitReason(),
            guest.digest());
    List<RecordedLease> remaining =
        leases.stream().filter(it -> disks.contains(it.disk())).toList();
    return new GuestRecord(
        edited, run, remaining, restarts, hasRestartAttempt, starter, firmware, home, wish);
  }

  /** Returns this record with other leases. */
  public GuestRecord withLeases(List<RecordedLease> next) {
    return new GuestRecord(
        guest, run, next, restarts, hasRestartAttempt, starter, firmware, home, wish);
  }

  /** Returns this record without the leases of the images with these paths. */
  public GuestRecord withoutLeasesOf(List<String> images) {
    return withLeases(leases.stream().filter(it -> !images.contains(it.disk())).toList());
  }

  /**
   * Returns a record that names no host and no disks, so that no host restarts the guest, and none
   * refuses a definition of it. It still names the version of the firmware state.
   */
  public GuestRecord forgotten() {
    Run none = Run.none("", "", run.member(), run.since(), run.disksSince());
    Traits bare = Traits.of(uuid(), guest.name(), 0, List.of());
    return ofRun(bare, none, List.of(), List.of(), Optional.of(firmwareVersion()), home)
        .withoutHa();
  }

  /** Whether the guest is stopped, and its last host has no definition of it. */
  public boolean isDeleted() {
    return run.end() == End.ON_PURPOSE && guest.definition().deleted().isPresent();
  }

  /** Whether lists of the cluster's guests show this guest: it is neither forgotten nor deleted. */
  public boolean isListed() {
    return !isForgotten() && !isDeleted();
  }

  /** Whether the recorded run is that of a process on a machine. */
  public boolean isOf(String machine, RunId process) {
    return run.machine().equals(machine) && run.id().matches(process);
  }

  /** Whether two records are about the same run, with the same disks. */
  public boolean isSameRun(GuestRecord other) {
    return other.isOf(run.machine(), run.id()) && other.run.disksSince().equals(run.disksSince());
  }

  /** Whether an administrator has run {@code leasehold guests --forget} for the guest. */
  public boolean isForgotten() {
    return run.machine().isEmpty();
  }

  /**
   * Whether the guest ran on this machine under this host id. The id counts too, because cloned
   * hosts have the same machine id.
   */
  public boolean isUnderHostId(String machine, Member member) {
    return run.machine().equals(machine) && run.member().hostId() == member.hostId();
  }

  /** Whether {@code name} is the guest's name or its UUID. */
  public boolean matchesName(String name) {
    return guest.name().equals(name) || guest.uuid().toString().equals(name);
  }

  /**
   * Returns the records of the guests with a name or a UUID. A new guest may have got the name of a
   * deleted one, so deleted and forgotten guests count only if no {@linkplain #isListed listed}
   * guest has the name.
   */
  public static List<GuestRecord> called(String name, List<GuestRecord> records) {
    List<GuestRecord> all = records.stream().filter(it -> it.matchesName(name)).toList();
    List<GuestRecord> listed = all.stream().filter(GuestRecord::isListed).toList();
    return listed.isEmpty() ? all : listed;
  }

  /** Says why a definition must not be started, if it lacks a change of the guest's hardware. */
  public Optional<String> olderHardware(Definition.Local local) {
    Definition newest = guest.definition();
    return Optional.of(local)
        .filter(newest::isOlder)
        .flatMap(it -> newest.hardware().differenceFrom(it.hardware()))
        .map(difference ->
            "the definition of guest %s on this host is OLDER than the cluster's: the guest last ran on host %s, and now %s; %s"
                .formatted(local.name(), run.host(), difference, outdatedAdvice("that hardware")));
  }

  /**
   * Returns what to do about a definition that is older than this record. Keeping that definition
   * is offered only if the run has ended.
   *
   * @param lacking names what the guest loses if it starts with that definition
   */
  public String outdatedAdvice(String lacking) {
    String command = "leasehold guests " + ShellWord.of(guest.name());
    String replace =
        "to replace this definition with the newer one: %s --xml | virsh define /dev/stdin"
            .formatted(command);
    return run.end() == End.NONE
        ? "the guest may still run there; " + replace
        : "%s; or, to keep this definition and give up %s: %s --forget"
            .formatted(replace, lacking, command);
  }
}
