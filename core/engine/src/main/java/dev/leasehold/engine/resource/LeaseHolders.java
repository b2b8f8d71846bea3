// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.spi.MemberLockspace;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.HostSighting;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.LeaseDisk;
import dev.leasehold.lease.LeaseOwners;
import dev.leasehold.lease.LeaseOwners.Owner;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.HostSector;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.Block;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Finds out who holds a lease, for messages and status: from the leader record, from the holder's
 * note (docs/internals/holder-note.md) and from the owner's delta record. What cannot be read is
 * left out.
 *
 * @param unreadNote is told why a holder's note could not be read
 */
record LeaseHolders(EngineContext context, Consumer<LeaseException> unreadNote) {

  /** A holder on this host. */
  LeaseHolder local(Token token) {
    Resource resource = token.resource;
    Optional<HolderSnapshot> holder = context.holders().get(token.holder);
    return new LeaseHolder(
        resource.member().hostId(),
        resource.member().member().generation(),
        Optional.of(context.config().shownHostName()),
        Optional.of(true),
        true,
        resource.mode(),
        OptionalInt.of(token.pid),
        holder.map(HolderSnapshot::label).map(HolderLabel::describe).filter(w -> !w.isEmpty()),
        holder.map(HolderSnapshot::label).flatMap(HolderLabel::guestUuid),
        resource.diskPath(),
        resource.since(),
        true);
  }

  /** Returns the exclusive owner that the leader record of an open lease names. */
  Optional<LeaseHolder> owner(Resource resource, LeaderRecord leader) {
    MemberLockspace member = resource.member();
    return resource
        .open()
        .flatMap(open -> owner(open.disks().getFirst(), leader, member, member.timing().io()));
  }

  /**
   * The first shared holder of an open lease, preferring one that is known to be alive. A host that
   * has just converted to shared mode writes its new note a moment later, and nothing on the disk
   * shows that. So the lease is read a second time if the holder has no note.
   */
  Optional<LeaseHolder> sharer(Resource resource) {
    Optional<LeaseHolder> seen = readSharer(resource);
    if (seen.isEmpty() || seen.get().sinceExact()) {
      return seen;
    }
    context.tasks().sleep(HolderNotes.FOLLOWS);
    return readSharer(resource).or(() -> seen);
  }

  private Optional<LeaseHolder> readSharer(Resource resource) {
    Optional<OpenLease> open = resource.open();
    if (open.isEmpty()) {
      return Optional.empty();
    }
    MemberLockspace member = resource.member();
    Duration timeout = member.timing().io();
    ResourceId id = resource.id();
    try {
      LeaseDisk disk = open.get().disks().getFirst();
      LeaseOwners owners =
          LeaseOwners.read(disk, id.lockspace(), id.resource(), Optional.empty(), timeout);
      List<LeaseHolder> sharers =
          all(disk, owners, member, timeout).stream().filter(holding -> !holding.local()).toList();
      return sharers.stream()
          .filter(holding -> holding.alive().orElse(false))
          .findFirst()
          .or(() -> sharers.stream().findFirst());
    } catch (LeaseException e) {
      return Optional.empty();
    }
  }

  /** The exclusive owner that a leader record names; empty if it names none. */
  private Optional<LeaseHolder> owner(
      LeaseDisk disk, LeaderRecord leader, @Nullable MemberLockspace member, Duration timeout) {
    if (leader.isFree()) {
      return Optional.empty();
    }
    Optional<HolderNote> note = ownersNote(disk, leader, timeout);
    Optional<LeaderRecord> delta = delta(member, leader.ownerId(), leader.ownerGeneration());
    if (note.isEmpty() && delta.isPresent() && leader.timestamp() >= delta.get().timestamp()) {
      // The lease was acquired after the owner's last renewal, perhaps just now, so its note may
      // still follow.
      context.tasks().sleep(HolderNotes.FOLLOWS);
      note = ownersNote(disk, leader, timeout);
    }
    Optional<HostSighting> seen = sighting(member, leader.ownerId());
    Optional<Instant> reckoned =
        delta.flatMap(record -> estimateSince(leader.timestamp(), record, seen));
    Owner owner = new Owner(leader.ownerId(), leader.ownerGeneration(), leader.timestamp());
    return Optional.of(holding(owner, HoldMode.EXCLUSIVE, member, delta, note, reckoned));
  }

  /**
   * All holders of a lease according to its disk: the exclusive owner, then the sharers.
   *
   * @param member its lockspace, if it is joined
   */
  List<LeaseHolder> all(
      LeaseDisk disk, LeaseOwners owners, @Nullable MemberLockspace member, Duration timeout) {
    List<LeaseHolder> found = new ArrayList<>();
    if (!owners.givenBack()) {
      owner(disk, owners.leader(), member, timeout).ifPresent(found::add);
    }
    for (Owner sharer : owners.sharers()) {
      Optional<LeaderRecord> delta = delta(member, sharer.hostId(), sharer.generation());
      Optional<HolderNote> note = sharedNote(disk, owners.geometry(), sharer.hostId(), timeout);
      found.add(holding(sharer, HoldMode.SHARED, member, delta, note, Optional.empty()));
    }
    return found;
  }

  private LeaseHolder holding(
      Owner owner,
      HoldMode mode,
      @Nullable MemberLockspace member,
      Optional<LeaderRecord> delta,
      Optional<HolderNote> note,
      Optional<Instant> estimatedSince) {
    boolean local =
        member != null
            && member.hostId() == owner.hostId()
            && member.member().generation() == owner.generation();
    Optional<String> hostName =
        HostNames.best(
            delta.map(record -> record.resourceName().toString()), note.map(HolderNote::hostName));
    return new LeaseHolder(
        owner.hostId(),
        owner.generation(),
        hostName,
        member == null ? Optional.empty() : alive(member, owner),
        local,
        mode,
        note.filter(n -> n.pid() > 0 && n.pid() <= Integer.MAX_VALUE)
            .map(n -> OptionalInt.of((int) n.pid()))
            .orElse(OptionalInt.empty()),
        note.map(n -> new HolderLabel(n.holderName(), n.guest(), n.guestUuid()).describe())
            .filter(message -> !message.isEmpty()),
        note.flatMap(HolderNote::guestUuid),
        note.map(HolderNote::diskPath).filter(path -> !path.isEmpty()),
        note.map(n -> Instant.ofEpochSecond(n.acquiredAt())).or(() -> estimatedSince),
        note.isPresent());
  }

  private Optional<HolderNote> ownersNote(LeaseDisk disk, LeaderRecord leader, Duration timeout) {
    return leader
        .geometry()
        .flatMap(sizes -> note(disk, sizes, sizes.noteOffset(), timeout))
        .filter(found -> found.describes(leader));
  }

  private Optional<HolderNote> note(LeaseDisk disk, Geometry sizes, long at, Duration timeout) {
    LeaseArea area = new LeaseArea(disk.store(), disk.offset(), sizes);
    try {
      return area.readRecord(at, timeout, HolderNote::decode);
    } catch (LeaseException e) {
      unreadNote.accept(e);
      return Optional.empty();
    }
  }

  /** All notes of a lease, whether they describe a current holder or not. */
  static List<HolderNote> notes(LeaseDisk disk, Geometry sizes, Duration timeout)
      throws LeaseException {
    LeaseArea area = new LeaseArea(disk.store(), disk.offset(), sizes);
    try (Block block = area.read(sizes.noteOffset(), sizes.noteAreaLength(), timeout)) {
      return IntStream.range(0, sizes.noteSlots())
          .mapToObj(slot -> HolderNote.decode(block.bytes(), (long) slot * sizes.sectorSize()))
          .flatMap(Optional::stream)
          .toList();
    }
  }

  private Optional<HolderNote> sharedNote(
      LeaseDisk disk, Geometry sizes, long hostId, Duration timeout) {
    LeaseArea area = new LeaseArea(disk.store(), disk.offset(), sizes);
    try {
      HostSector sector =
          area.readRecord(sizes.hostSectorOffset(hostId), timeout, HostSector::decode);
      return note(disk, sizes, sizes.sharedNoteOffset(hostId), timeout)
          .filter(found -> found.describes(hostId, sector));
    } catch (LeaseException e) {
      unreadNote.accept(e);
      return Optional.empty();
    }
  }

  /** The owner's delta record, if it is still that owner's. */
  private static Optional<LeaderRecord> delta(
      @Nullable MemberLockspace member, long hostId, long generation) {
    if (member == null || hostId < 1 || hostId > member.maxHosts()) {
      return Optional.empty();
    }
    try {
      LeaderRecord record = member.readDelta(hostId);
      return Optional.of(record)
          .filter(r -> r.ownerId() == hostId && r.ownerGeneration() == generation);
    } catch (LeaseException e) {
      return Optional.empty();
    }
  }

  private static Optional<HostSighting> sighting(@Nullable MemberLockspace member, long hostId) {
    return member == null || hostId < 1 || hostId > member.maxHosts()
        ? Optional.empty()
        : member.sighting(hostId);
  }

  /**
   * Estimates when the lease was acquired. The owner's delta record gives the owner's clock at its
   * last renewal, and we know roughly when that was.
   */
  private Optional<Instant> estimateSince(
      long acquired, LeaderRecord delta, Optional<HostSighting> seen) {
    if (delta.timestamp() < acquired) {
      return Optional.empty();
    }
    long renewedNanosAgo =
        seen.filter(s -> s.record().timestamp() == delta.timestamp())
            .filter(s -> s.lastLive().isPresent())
            .map(s -> Math.max(0, context.clock().bootNanos() - s.lastLive().getAsLong()))
            .orElse(0L);
    long renewed = context.clock().wallTime().minusNanos(renewedNanosAgo).getEpochSecond();
    long heldFor = delta.timestamp() - acquired;
    // The values on the disk are not trusted: ignore a result before 1970.
    return heldFor >= 0 && heldFor <= renewed
        ? Optional.of(Instant.ofEpochSecond(renewed - heldFor))
        : Optional.empty();
  }

  /**
   * Whether the owner's host is alive; empty if that is not certain (docs/spec/algorithms.md 4.4).
   */
  private Optional<Boolean> alive(MemberLockspace member, Owner owner) {
    Optional<HostSighting> sighting = sighting(member, owner.hostId());
    if (sighting.isEmpty() || sighting.get().record().ownerGeneration() != owner.generation()) {
      return Optional.empty();
    }
    HostSighting seen = sighting.get();
    if (seen.record().isFree() || seen.record().hasFlag(LeaderRecord.DECLARED_DEAD)) {
      return Optional.of(false);
    }
    long now = context.clock().bootNanos();
    long last = seen.lastLive().orElse(seen.firstCheck());
    int ioTimeout = seen.record().ioTimeout();
    long since =
        member.timing().unresponsiveSince(owner.hostId(), owner.generation(), seen.record(), last);
    if (!seen.neverExpires()
        && member
            .timing()
            .provenOf(owner.hostId(), since, ioTimeout)
            .isDead(since, now, ioTimeout)) {
      return Optional.of(false);
    }
    boolean changed = seen.lastLive().isPresent() && last != seen.firstCheck();
    Duration fail = Duration.ofSeconds(8L * member.timing().orOwn(seen.record().ioTimeout()));
    return changed && now - last <= fail.toNanos() ? Optional.of(true) : Optional.empty();
  }

  /** A sentence that says who holds the requested lease. */
  String sentence(LeaseRequest request, LeaseHolder culprit) {
    return culprit.sentence(
        request.described(), context.clock().wallTime(), context.config().zone());
  }
}
