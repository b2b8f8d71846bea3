// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.GrantedLease;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ShellWord;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Decides whether the memory of a paused process still matches its disks
 * (docs/decisions/0081-leases-belong-to-the-process.md).
 *
 * <p>In a migration, each process has a {@link Gap} for each lease: a time in which it has the
 * guest's memory, but does not keep other processes off the disk. The gap is closed if the process
 * has the lease again, and the lease shows that no other process can have run meanwhile. With a gap
 * that stays open the memory <i>may be stale</i>, and the CPUs start only by a {@link
 * ResumeOverride}. If the lease names another last writer, the memory <i>is stale</i>, and no
 * override helps. If that writer is the same guest, the daemon ends this process.
 *
 * <p>Gaps are kept in the guest's memo. Only {@link #hasGaps} is thread-safe. The checks block on
 * storage.
 */
final class StaleMemory {
  /** A line of {@link #memo}. */
  private static final Pattern LINE =
      Pattern.compile(
          "(?m)^gap (\\S+) (OFFERED|YIELDED|ARRIVING|UNPROVABLE) (\\d{1,18}) (\\d{1,18}) (\\S+)$");

  /** The {@link Gap#peer} if the other host is not known. No host has this id. */
  private static final long ANY_HOST = 0;

  /** The {@link Gap#writer} if the lease names this process, or nobody. */
  private static final String NO_OTHER_WRITER = "-";

  /** How a gap began, which decides what can close it. */
  enum Kind {
    /**
     * The source of a migration shares the lease with the destination. The daemon's journal stores
     * the name of this constant, so do not rename it.
     */
    OFFERED,
    /** The source of a migration has released the lease. */
    YIELDED,
    /** The destination of a migration has not had the lease yet. */
    ARRIVING,
    /** Another process may have run, so nothing in the lease can close the gap. */
    UNPROVABLE
  }

  /**
   * The state of a lease when a gap began.
   *
   * @param peer the host id of the other end of the migration
   * @param writer identifies the lease's last writer
   */
  private record Gap(Kind kind, long version, long peer, String writer) {
    Gap unprovable() {
      return new Gap(Kind.UNPROVABLE, version, peer, writer);
    }

    /** Returns this gap, extended by a later gap that begins while this one is open. */
    Gap followedBy(Gap later) {
      return kind == later.kind
          ? new Gap(kind, version, peer == later.peer ? peer : ANY_HOST, writer)
          : unprovable();
    }
  }

  private final GuestServices services;
  private final HeldLeases held;
  private final DiskHistory history;
  private final ProcessId process;
  private final Map<String, Gap> gaps = new ConcurrentHashMap<>();

  /** The host id of the destination, as the guest's migration lease has last shown it. */
  private long destination = ANY_HOST;

  StaleMemory(
      GuestServices services,
      HeldLeases held,
      DiskHistory history,
      ProcessId process,
      String memo) {
    this.services = services;
    this.held = held;
    this.history = history;
    this.process = process;
    for (Matcher line = LINE.matcher(memo); line.find(); ) {
      long version = Long.parseLong(line.group(3));
      long peer = Long.parseLong(line.group(4));
      gaps.put(line.group(1), new Gap(Kind.valueOf(line.group(2)), version, peer, line.group(5)));
    }
  }

  /** Returns the lines that the next daemon must find in the guest's memo. */
  String memo() {
    return gaps.entrySet().stream()
        .map(it -> line(it.getKey(), it.getValue()))
        .collect(Collectors.joining());
  }

  private static String line(String key, Gap gap) {
    return String.join(
            " ", "gap", key, gap.kind().name(), "" + gap.version(), "" + gap.peer(), gap.writer())
        + "\n";
  }

  private static String keyOf(ResourceId lease) {
    return URLEncoder.encode(lease.toString(), StandardCharsets.UTF_8);
  }

  boolean hasGaps() {
    return !gaps.isEmpty();
  }

  // ---- the beginning of a gap ----

  /** Notes which host holds the guest's migration lease, if any is known to. */
  void noteDestination(Optional<Long> hostId) {
    destination = hostId.orElse(ANY_HOST);
  }

  /**
   * Opens the gaps of a source, before it shares or yields its leases. Reads nothing if the process
   * has recorded itself as the last writer, because the guest may be waiting for the switch-over.
   */
  void beforeHandover(Kind kind, List<Need> own) throws LeaseFailure {
    Map<ResourceId, Long> versions = heldVersions();
    for (Need lease : own) {
      Long version = versions.get(lease.id());
      if (version != null) {
        // The destination may have another host id in the lockspace of a lease element.
        boolean isInStore = StoreAddress.isStore(lease.id().lockspace().toString());
        Gap open = gaps.get(keyOf(lease.id()));
        String writer = open == null ? writerOf(lease) : open.writer();
        Gap gap = new Gap(kind, version, isInStore ? destination : ANY_HOST, writer);
        gaps.merge(keyOf(lease.id()), gap, Gap::followedBy);
      }
    }
  }

  /** Opens the gaps of a destination, for leases that the source of the migration holds. */
  void beforeArrival(List<Need> leases) throws LeaseFailure {
    for (Need lease : leases) {
      try {
        LeaderRecord leader = services.manager().leases().readResource(lease.where());
        gaps.put(
            keyOf(lease.id()),
            new Gap(Kind.ARRIVING, leader.lver(), leader.ownerId(), writerOf(lease)));
      } catch (LeaseException e) {
        Refusals.requireAnswer(lease.described(), e);
      }
    }
  }

  private String writerOf(Need lease) throws LeaseFailure {
    return lease.disk().isEmpty() || history.hasRecordedItself(lease)
        ? NO_OTHER_WRITER
        : history.read(lease).map(StaleMemory::identify).orElse(NO_OTHER_WRITER);
  }

  private static String identify(LastWriter writer) {
    return writer.pid() + "/" + writer.pidStart() + "/" + writer.since().toEpochMilli();
  }

  /** Notes that the destination of the migration has got far enough to run the guest. */
  void destinationMayRun() {
    gaps.replaceAll((_, gap) -> gap.unprovable());
  }

  // ---- the end of a gap ----

  /** Forgets all gaps, because the guest's CPUs run in this process or are about to. */
  void cpusRun() {
    gaps.clear();
  }

  /**
   * Closes each gap whose lease the process has again, or marks it as unprovable. A destination
   * must call this before it converts its share, which erases the evidence. After an ordinary
   * migration nothing is read.
   */
  void closeGaps(List<Need> own) throws LeaseFailure {
    Map<ResourceId, Long> versions = heldVersions();
    for (Need lease : own) {
      String key = keyOf(lease.id());
      Gap gap = gaps.get(key);
      Long version = versions.get(lease.id());
      if (gap == null
          || version == null
          || (gap.kind() != Kind.ARRIVING && !held.holds(lease.id(), HoldMode.EXCLUSIVE))) {
        continue;
      }
      try {
        if (isUnused(lease, gap, version)) {
          gaps.remove(key);
        } else {
          gaps.put(key, gap.unprovable());
        }
      } catch (LeaseException e) {
        throw Refusals.of(lease.described(), e);
      }
    }
  }

  private Map<ResourceId, Long> heldVersions() throws LeaseFailure {
    Map<ResourceId, Long> versions = new HashMap<>();
    for (GrantedLease lease : held.all()) {
      versions.put(lease.where().id(), lease.lver());
    }
    return versions;
  }

  /**
   * Whether a lease shows that no other process can have run during a gap. Every acquisition uses
   * up a version, except that a handover share only leaves a later version in its host's dblock. A
   * failed acquisition may use up a version, too, so the dblocks decide where they can.
   *
   * @param version the version in which the process holds the lease now
   */
  private boolean isUnused(Need lease, Gap gap, long version) throws LeaseException {
    boolean missedNoVersion = version == gap.version() || version == gap.version() + 1;
    return switch (gap.kind()) {
      case UNPROVABLE -> false;
      case YIELDED -> version == gap.version() + 1;
      // The source's share has kept everybody out but the destination. A compare-and-write lease
      // has no dblocks.
      case OFFERED -> {
        Map<Long, Long> ballots = new HashMap<>(ballotsOf(lease));
        Long own = ballots.remove(ownHostId(lease));
        ballots.keySet().removeIf(host -> gap.peer() != ANY_HOST && host != gap.peer());
        yield (missedNoVersion || (own != null && own > gap.version()))
            && ballots.values().stream().allMatch(ballot -> ballot <= gap.version());
      }
      // The source must not have taken the lease back, and nobody else must have been granted it.
      case ARRIVING ->
          missedNoVersion
              || (ballotsOf(lease).getOrDefault(gap.peer(), -1L) == gap.version()
                  && services.manager().leases().notes(lease.where()).stream()
                      .noneMatch(
                          it -> !it.shared() && it.lver() > gap.version() && it.lver() < version));
    };
  }

  private Map<Long, Long> ballotsOf(Need lease) throws LeaseException {
    return services.manager().leases().readOwners(lease.where()).newestBallots();
  }

  private long ownHostId(Need lease) {
    return services
        .manager()
        .lockspaces()
        .find(lease.id().lockspace())
        .map(joined -> joined.spec().hostId())
        .orElse(ANY_HOST);
  }

  // ---- the decision ----

  /**
   * Fails unless the guest's CPUs may start. Call this when the process has taken its leases.
   *
   * @param own all leases that the guest needs exclusively
   * @param isOverridden whether an administrator accepts memory that may be stale
   */
  void requireCurrent(List<Need> own, boolean isOverridden) throws LeaseFailure {
    closeGaps(own);
    List<Need> open = own.stream().filter(it -> gaps.containsKey(keyOf(it.id()))).toList();
    for (Need lease : open) {
      requireNotProvenStale(lease);
    }
    if (open.isEmpty()) {
      return;
    }
    String doubt =
        "another process may have had " + open.getFirst().described() + " during a migration";
    if (!isOverridden) {
      throw mayBeStale(doubt);
    }
    services.log().warn(held.guest() + " is resumed by --force-resume, although " + doubt);
  }

  /**
   * Fails if a lease records that another process has run on its disk while this process was
   * paused. Without a gap, the process is a guest from before the setup, or one whose leases follow
   * libvirt's calls.
   */
  void requireNotProvenStale(Need lease) throws LeaseFailure {
    Optional<LastWriter> other = history.read(lease).filter(it -> !history.isOwn(it));
    if (other.isPresent() && isLater(other.get(), lease)) {
      throw new LeaseFailure(
          LeaseFailure.Kind.BUSY,
          ("%s was in use by %s, while guest %s was paused here without its lease: the memory state"
                  + " of this copy is stale, and would damage the disk. Neither destroy nor kill"
                  + " it, but run on the host of this copy: %s")
              .formatted(
                  lease.described(),
                  DiskHistory.describe(other.get()),
                  held.guest().name(),
                  OldCopy.command(held.guest().name())));
    }
  }

  /**
   * Returns the process in which the guest has run since this process had its lease in a migration,
   * if the lease names one. The proof compares no clocks.
   */
  Optional<LastWriter> successorIn(Need lease) throws LeaseFailure {
    if (!gaps.containsKey(keyOf(lease.id()))) {
      return Optional.empty();
    }
    return history
        .read(lease)
        .filter(it -> it.guest().equals(held.guest().uuid()))
        .filter(it -> !history.isOwn(it) && isLater(it, lease));
  }

  private boolean isLater(LastWriter writer, Need lease) {
    Gap gap = gaps.get(keyOf(lease.id()));
    if (gap != null) {
      return !identify(writer).equals(gap.writer());
    }
    Instant started =
        ProcessHandle.of(process.pid()).flatMap(it -> it.info().startInstant()).orElse(Instant.MAX);
    return history.hasRecordedItself(lease) || writer.since().isAfter(started);
  }

  /** Returns the failure for a paused guest whose memory may be stale, with the safe way first. */
  LeaseFailure mayBeStale(String cause) {
    return LeaseFailure.unavailable(
        ("%s, so the guest's memory state may be stale, and would then damage its disks. To discard"
                + " that memory, as a power cut would, run on its host: kill -9 %s. HA then"
                + " restarts the guest; without HA, start it again unless it runs elsewhere. Only"
                + " if you know that it has run nowhere else, run instead: leasehold guests %s"
                + " --force-resume")
            .formatted(cause, process.pid(), ShellWord.of(held.guest().name())));
  }
}
