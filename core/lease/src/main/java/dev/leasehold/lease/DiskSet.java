// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.BallotArea;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HostBitmap;
import dev.leasehold.ondisk.HostSector;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BrokenOffException;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * The disks of one Paxos lease: what they agree on, and writes that count only if a majority took
 * them (docs/spec/algorithms.md 3.10). Nearly every lease has one disk; then its fault is the
 * fault.
 */
final class DiskSet {
  private final List<LeaseDisk> disks;
  private final Name resource;
  private final LeaseEnvironment env;
  private final ValidityCheck validity;
  private Geometry geometry;
  private boolean swaps;
  private ErrorCode ifItHangs = ErrorCode.AIO_TIMEOUT;
  private Optional<AcquireHint> hint = Optional.empty();

  DiskSet(List<LeaseDisk> disks, Name resource, Geometry firstGuess, LeaseEnvironment env) {
    this.disks = List.copyOf(disks);
    this.resource = resource;
    this.env = env;
    this.validity = NotValidException.marking(env.validity());
    this.geometry = firstGuess;
  }

  /** Of the lockspace that the lease belongs to. */
  LeaseEnvironment env() {
    return env;
  }

  Geometry geometry() {
    return geometry;
  }

  /** Goes by what a leader record says of the area. */
  void adopt(LeaderRecord leader) throws LeaseException {
    adopt(Geometry.ofLeader(leader.flags(), leader.sectorSize()), leader);
  }

  /** The same, when its sizes are known. */
  void adopt(Geometry found, LeaderRecord leader) {
    geometry = found;
    swaps = leader.hasFlag(LeaderRecord.COMPARE_AND_WRITE);
  }

  /** Goes by what another set of the same lease knows. */
  void adopt(DiskSet same) {
    geometry = same.geometry;
    swaps = same.swaps;
  }

  /** Remembers our own last release, for the next acquisition. */
  void remember(AcquireHint release) {
    hint = Optional.of(release);
  }

  Optional<AcquireHint> hint() {
    return hint;
  }

  /** What is remembered; whatever comes of the acquisition that asks, it is history then. */
  Optional<AcquireHint> takeHint() {
    Optional<AcquireHint> taken = hint;
    hint = Optional.empty();
    return taken;
  }

  /**
   * Whether the leader record alone says who has the lease, because the storage lets nobody write
   * it who has not seen it (docs/spec/sanlock-5.md 4). Then there are no ballots, and dblocks stay
   * empty.
   */
  boolean swaps() {
    return swaps;
  }

  Duration timeout() {
    return env.timing().io();
  }

  List<LeaseArea> areas() {
    return disks.stream()
        .map(disk -> new LeaseArea(disk.store(), disk.offset(), geometry))
        .toList();
  }

  /** The disk that alone has request record and lock value block. */
  LeaseArea firstArea() {
    return areas().getFirst();
  }

  /** More than half. */
  int majority() {
    return disks.size() / 2 + 1;
  }

  /** For messages. */
  String name() {
    return "lease " + resource + " of lockspace " + env.lockspace();
  }

  /** Why it cannot be had, and the leader record that stands in the way. */
  AcquireException refused(ErrorCode code, String why, LeaderRecord leader) {
    return new AcquireException(code, name() + ": " + why, Optional.of(leader));
  }

  // --- many transfers --------------------------------------------------------------------------

  /** Transfers of this lease and what is decided between them. */
  @FunctionalInterface
  interface Steps<T> {
    T take() throws LeaseException;
  }

  private record Ended<T>(Optional<T> result, Optional<LeaseException> fault) {
    static <T> Ended<T> of(Steps<T> steps) {
      try {
        return new Ended<>(Optional.of(steps.take()), Optional.empty());
      } catch (LeaseException e) {
        return new Ended<>(Optional.empty(), Optional.of(e));
      }
    }
  }

  /**
   * Takes steps that belong together as a {@link dev.leasehold.storage.BlockStore#series}, if there
   * is one disk. So a transfer that hangs is the end of them: nothing in them may have to learn of
   * that, by a {@code catch} for instance.
   *
   * @throws LeaseException what the steps throw; AIO_TIMEOUT, or what was said with {@link
   *     #ifItHangs}, of a transfer that missed its deadline
   */
  <T> T series(Steps<T> steps) throws LeaseException {
    if (disks.size() > 1) {
      return steps.take();
    }
    ifItHangs = ErrorCode.AIO_TIMEOUT;
    Ended<T> ended;
    try {
      ended = disks.getFirst().store().series(() -> Ended.of(steps), timeout());
    } catch (BrokenOffException e) {
      String what = disks.getFirst().store().path() + ": " + e.getMessage();
      LeaseException late = ErrorCode.AIO_TIMEOUT.fault(what);
      throw ifItHangs == ErrorCode.AIO_TIMEOUT ? late : as(ifItHangs, late);
    }
    if (ended.fault().isPresent()) {
      throw ended.fault().get();
    }
    return ended.result().orElseThrow();
  }

  /** What a client is told should a transfer of a series hang from now on. */
  void ifItHangs(ErrorCode code) {
    ifItHangs = code;
  }

  // --- reading ---------------------------------------------------------------------------------

  /** Something read from one disk. */
  @FunctionalInterface
  interface DiskRead<T> {
    T from(LeaseArea area) throws LeaseException;
  }

  /** What the disks gave, and the faults of those that gave nothing. */
  record Results<T>(List<T> results, List<LeaseException> faults) {}

  <T> Results<T> each(List<LeaseArea> areas, DiskRead<T> read) {
    List<T> results = new ArrayList<>();
    List<LeaseException> faults = new ArrayList<>();
    for (LeaseArea area : areas) {
      try {
        results.add(read.from(area));
      } catch (LeaseException e) {
        faults.add(e);
      }
    }
    return new Results<>(results, faults);
  }

  /** One sector as each disk has it; for a majority of disks at least. */
  private <T> List<T> readCopies(long at, LeaseArea.Decoder<T> decoder, ErrorCode general)
      throws LeaseException {
    Results<T> read = each(areas(), area -> area.readRecord(at, timeout(), decoder));
    if (read.results().size() < majority()) {
      throw fault(read.faults(), general);
    }
    return read.results();
  }

  /** Reads and verifies the leader record. */
  LeaderRecord readLeader() throws LeaseException {
    return agreed(readCopies(0, (bytes, _) -> verified(bytes), ErrorCode.LEADER_READ));
  }

  /** The verified leader record at the start of {@code bytes}. */
  LeaderRecord verified(MemorySegment bytes) throws LeaseException {
    LeaderRecord leader = LeaderRecord.decode(bytes, 0);
    try {
      leader.verifyPaxos(env.lockspace(), resource, env.member().hostId());
    } catch (LeaseException e) {
      throw e.code() == ErrorCode.LEADER_NUMHOSTS ? withRemedy(e, leader) : e;
    }
    return leader;
  }

  private LeaseException withRemedy(LeaseException e, LeaderRecord leader) {
    String most = Long.toUnsignedString(leader.maxHosts());
    return ErrorCode.LEADER_NUMHOSTS.fault(
        ("%s: %s; our host id is %s. Let a host whose id the lease has room for acquire it with a"
                + " higher num_hosts (at most %s), create the lease anew for more hosts (min_hosts"
                + " in leasehold.conf, where leasehold creates it), or give this host a lower id")
            .formatted(name(), e.detail(), env.member().hostId(), most),
        e);
  }

  /**
   * The leader that a majority agrees on. Copies agree if they differ in timestamp and writer at
   * most; among those the one that most disks have in full, and where that is not clear, one that
   * is owned: in doubt the lease is taken.
   */
  LeaderRecord agreed(List<LeaderRecord> copies) throws LeaseException {
    for (LeaderRecord copy : copies) {
      List<LeaderRecord> same = copies.stream().filter(copy::sameCopy).toList();
      if (same.size() >= majority()) {
        return same.stream()
            .filter(c -> same.stream().filter(c::equals).count() >= majority())
            .findFirst()
            .or(() -> same.stream().filter(c -> !c.isFree()).findFirst())
            .orElse(copy);
      }
    }
    throw ErrorCode.LEADER_DIFF.fault(
        name() + ": no leader record is the same on a majority of disks");
  }

  /** The fault of the only disk; the fault they all have in common; else {@code general}. */
  LeaseException fault(List<LeaseException> faults, ErrorCode general) {
    LeaseException first = faults.getFirst();
    boolean common =
        faults.size() == disks.size() && faults.stream().allMatch(f -> f.code() == first.code());
    return disks.size() == 1 || common ? first : as(general, first);
  }

  /** What the fault of a disk means for the lease. */
  LeaseException as(ErrorCode code, LeaseException fault) {
    return code.fault(name() + ": " + fault.detail(), fault);
  }

  /** A host's sector as each disk has it; for a majority of disks at least. */
  List<HostSector> readHostSectors(long hostId) throws LeaseException {
    return readCopies(geometry.hostSectorOffset(hostId), HostSector::decode, ErrorCode.DBLOCK_READ);
  }

  /**
   * The hosts that say they hold it shared; only for a lease on one disk.
   *
   * @param numHosts how many are looked at
   */
  HostBitmap sharers(long numHosts) throws LeaseException {
    LeaseArea area = firstArea();
    int length = LeaseStart.lengthFor(area, geometry, numHosts);
    try (Block block = area.read(0, length, timeout())) {
      return new BallotArea(block.bytes(), geometry, numHosts).sharedHosts();
    }
  }

  // --- writing ---------------------------------------------------------------------------------

  /**
   * Writes a host's sector everywhere.
   *
   * @return where it was written, and the faults of the other disks
   * @throws NotValidException our host lease is not good; nothing more was written
   */
  Results<LeaseArea> writeHostSector(long hostId, HostSector content) throws NotValidException {
    return writeEach(
        geometry.hostSectorOffset(hostId),
        sector -> content.encode(sector, 0, geometry.sectorSize()));
  }

  /**
   * Waits until no write is in flight.
   *
   * @throws LeaseException AIO_TIMEOUT unless that is so on a majority of disks
   */
  void awaitSettled() throws LeaseException {
    Results<LeaseArea> settled =
        each(
            areas(),
            area -> {
              area.awaitSettled(timeout(), 0);
              return area;
            });
    if (settled.results().size() < majority()) {
      throw settled.faults().getFirst();
    }
  }

  /**
   * Writes the leader record in the place of the one found.
   *
   * @throws LeaseException CAW_MISCOMPARE it is another by now, where {@link #swaps}; else as
   *     {@link #writeLeader}
   */
  void replaceLeader(LeaderRecord found, LeaderRecord leader) throws LeaseException {
    if (!swaps) {
      writeLeader(leader);
      return;
    }
    if (disks.size() > 1) {
      throw ErrorCode.EINVAL.fault(
          name() + " has several disks, which compare-and-write leases cannot");
    }
    firstArea().replaceSector(0, found, encoded(leader), timeout(), timeout(), validity);
  }

  private Consumer<MemorySegment> encoded(LeaderRecord leader) {
    return sector -> leader.encodeSector(sector, 0, geometry.sectorSize());
  }

  /**
   * Writes the leader record.
   *
   * @throws LeaseException if no majority took it: AIO_TIMEOUT if any write timed out, else the
   *     first I/O error; what is on the disks is then not known
   */
  void writeLeader(LeaderRecord leader) throws LeaseException {
    Results<LeaseArea> written = writeEach(0, encoded(leader));
    if (written.results().size() < majority()) {
      throw written.faults().stream()
          .filter(fault -> fault.code() == ErrorCode.AIO_TIMEOUT)
          .findFirst()
          .orElse(written.faults().getFirst());
    }
  }

  private Results<LeaseArea> writeEach(long at, Consumer<MemorySegment> content)
      throws NotValidException {
    List<LeaseArea> written = new ArrayList<>();
    List<LeaseException> faults = new ArrayList<>();
    for (LeaseArea area : areas()) {
      try {
        area.writeSector(at, content, timeout(), timeout(), validity);
        written.add(area);
      } catch (NotValidException e) {
        throw e;
      } catch (LeaseException e) {
        faults.add(e);
      }
    }
    return new Results<>(written, faults);
  }

  /** Writes one sector of the first disk. */
  void writeFirst(long at, Consumer<MemorySegment> content) throws LeaseException {
    firstArea().writeSector(at, content, timeout(), timeout(), validity);
  }

  // --- the lock value block: one sector of the first disk (5.7) --------------------------------

  byte[] readLvb() throws LeaseException {
    return firstArea()
        .readRecord(lvbOffset(), timeout(), (bytes, _) -> bytes.toArray(ValueLayout.JAVA_BYTE));
  }

  void writeLvb(byte[] value) throws LeaseException {
    int sector = geometry.sectorSize();
    if (value.length > sector) {
      throw ErrorCode.E2BIG.fault("a lock value block has at most " + sector + " bytes");
    }
    writeFirst(lvbOffset(), bytes -> bytes.copyFrom(MemorySegment.ofArray(value)));
  }

  private long lvbOffset() throws LeaseException {
    if (!geometry.lvbFits()) {
      throw ErrorCode.EINVAL.fault(name() + " has no room for a lock value block");
    }
    return geometry.lvbOffset();
  }
}
