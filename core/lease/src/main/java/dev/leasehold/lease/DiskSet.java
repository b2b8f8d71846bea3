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
import dev.leasehold.storage.SeriesAbortedException;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * The disks of one Paxos lease, on which a read or a write counts only if it succeeds on a majority
 * (docs/spec/algorithms.md 3.10). Nearly every lease has one disk; then that disk's fault is
 * reported unchanged.
 */
final class DiskSet {
  private final List<LeaseDisk> disks;
  private final Name resource;
  private final LeaseEnvironment env;
  private final ValidityCheck validity;
  private Geometry geometry;
  private boolean swaps;
  private ErrorCode timeoutCode = ErrorCode.AIO_TIMEOUT;
  private Optional<AcquireHint> hint = Optional.empty();

  DiskSet(List<LeaseDisk> disks, Name resource, Geometry firstGuess, LeaseEnvironment env) {
    this.disks = List.copyOf(disks);
    this.resource = resource;
    this.env = env;
    this.validity = HostLeaseInvalidException.marking(env.validity());
    this.geometry = firstGuess;
  }

  /** The environment of the lockspace that the lease belongs to. */
  LeaseEnvironment env() {
    return env;
  }

  Geometry geometry() {
    return geometry;
  }

  /** Takes the area's sizes, and whether it uses compare-and-write, from a leader record. */
  void adopt(LeaderRecord leader) throws LeaseException {
    adopt(Geometry.ofLeader(leader.flags(), leader.sectorSize()), leader);
  }

  /** Like {@link #adopt(LeaderRecord)}, where the sizes are already known. */
  void adopt(Geometry found, LeaderRecord leader) {
    geometry = found;
    swaps = leader.hasFlag(LeaderRecord.COMPARE_AND_WRITE);
  }

  /** Copies the sizes and the write method from another disk set of the same lease. */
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

  /** Returns the hint and forgets it: it is stale after the acquisition, whatever the outcome. */
  Optional<AcquireHint> takeHint() {
    Optional<AcquireHint> taken = hint;
    hint = Optional.empty();
    return taken;
  }

  /**
   * Whether the lease uses compare-and-write (docs/spec/sanlock-5.md 4). The storage then lets only
   * a host that has seen the current leader record replace it, so that record alone decides the
   * owner. There are no ballots, and dblocks stay empty.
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

  /** The area on the first disk, the only one with a request record and a lock value block. */
  LeaseArea firstArea() {
    return areas().getFirst();
  }

  /** The smallest number of disks that is more than half. */
  int majority() {
    return disks.size() / 2 + 1;
  }

  /** The name of the lease, for messages. */
  String name() {
    return "lease " + resource + " of lockspace " + env.lockspace();
  }

  /** Builds a refusal with its reason and the leader record that stands in the way. */
  AcquireException refused(ErrorCode code, String why, LeaderRecord leader) {
    return new AcquireException(code, name() + ": " + why, Optional.of(leader));
  }

  // --- many transfers --------------------------------------------------------------------------

  /** A sequence of transfers on this lease, with the decisions between them. */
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
   * Runs steps that belong together as a {@link dev.leasehold.storage.BlockStore#series}, if there
   * is only one disk. If a transfer in a series misses its deadline, the steps are abandoned and
   * see no exception. So they must not rely on catching a timeout.
   *
   * @throws LeaseException what the steps throw; for a transfer that missed its deadline,
   *     AIO_TIMEOUT or the code that was set with {@link #setTimeoutCode}
   */
  <T> T series(Steps<T> steps) throws LeaseException {
    if (disks.size() > 1) {
      return steps.take();
    }
    timeoutCode = ErrorCode.AIO_TIMEOUT;
    Ended<T> ended;
    try {
      ended = disks.getFirst().store().series(() -> Ended.of(steps), timeout());
    } catch (SeriesAbortedException e) {
      String what = disks.getFirst().store().path() + ": " + e.getMessage();
      LeaseException late = ErrorCode.AIO_TIMEOUT.fault(what);
      throw timeoutCode == ErrorCode.AIO_TIMEOUT ? late : as(timeoutCode, late);
    }
    if (ended.fault().isPresent()) {
      throw ended.fault().get();
    }
    return ended.result().orElseThrow();
  }

  /** Sets the error code to report if a later transfer of the current series hangs. */
  void setTimeoutCode(ErrorCode code) {
    timeoutCode = code;
  }

  // --- reading ---------------------------------------------------------------------------------

  /** A read from one disk. */
  @FunctionalInterface
  interface DiskRead<T> {
    T from(LeaseArea area) throws LeaseException;
  }

  /** The results of the disks that succeeded, and the faults of the others. */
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

  /** Reads one sector from each disk. Fails unless a majority of the disks can be read. */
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
    String max = Long.toUnsignedString(leader.maxHosts());
    return ErrorCode.LEADER_NUMHOSTS.fault(
        ("%s: %s; our host id is %s. Let a host whose id the lease has room for acquire it with a"
                + " higher num_hosts (at most %s), create the lease anew for more hosts (min_hosts"
                + " in leasehold.conf, where leasehold creates it), or give this host a lower id")
            .formatted(name(), e.detail(), env.member().hostId(), max),
        e);
  }

  /**
   * Returns the leader record that a majority of disks agree on. Copies agree if they differ at
   * most in timestamp and writer. Among those, a copy that is identical on a majority of the disks
   * is chosen. If there is none, an owned copy is preferred, so that in doubt the lease counts as
   * taken.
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

  /**
   * Picks the fault to report: that of the only disk, or one whose code all disks have in common,
   * or else {@code general}.
   */
  LeaseException fault(List<LeaseException> faults, ErrorCode general) {
    LeaseException first = faults.getFirst();
    boolean common =
        faults.size() == disks.size() && faults.stream().allMatch(f -> f.code() == first.code());
    return disks.size() == 1 || common ? first : as(general, first);
  }

  /** Wraps the fault of one disk as a fault of the lease, with another code. */
  LeaseException as(ErrorCode code, LeaseException fault) {
    return code.fault(name() + ": " + fault.detail(), fault);
  }

  /** Reads a host's sector from each disk. Fails unless a majority of the disks can be read. */
  List<HostSector> readHostSectors(long hostId) throws LeaseException {
    return readCopies(geometry.hostSectorOffset(hostId), HostSector::decode, ErrorCode.DBLOCK_READ);
  }

  /**
   * Reads which hosts have marked the lease as shared. Fails unless a majority of the disks can be
   * read.
   *
   * @param numHosts how many host sectors to read
   */
  HostBitmap sharers(long numHosts) throws LeaseException {
    Results<HostBitmap> read = each(areas(), area -> sharers(area, numHosts));
    if (read.results().size() < majority()) {
      throw fault(read.faults(), ErrorCode.DBLOCK_READ);
    }
    return read.results().stream().reduce(HostBitmap.EMPTY, HostBitmap::union);
  }

  private HostBitmap sharers(LeaseArea area, long numHosts) throws LeaseException {
    int length = LeaseStart.lengthFor(area, geometry, numHosts);
    try (Block block = area.read(0, length, timeout())) {
      return new BallotArea(block.bytes(), geometry, numHosts).sharedHosts();
    }
  }

  // --- writing ---------------------------------------------------------------------------------

  /**
   * Writes a host's sector on every disk.
   *
   * @return where it was written, and the faults of the other disks
   * @throws HostLeaseInvalidException if our host lease is no longer valid; nothing more was
   *     written
   */
  Results<LeaseArea> writeHostSector(long hostId, HostSector content)
      throws HostLeaseInvalidException {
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
   * Replaces the leader record {@code found} with {@code leader}.
   *
   * @throws LeaseException CAW_MISCOMPARE if the lease {@link #swaps} and the record has changed;
   *     otherwise as {@link #writeLeader}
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
      throws HostLeaseInvalidException {
    List<LeaseArea> written = new ArrayList<>();
    List<LeaseException> faults = new ArrayList<>();
    for (LeaseArea area : areas()) {
      try {
        area.writeSector(at, content, timeout(), timeout(), validity);
        written.add(area);
      } catch (HostLeaseInvalidException e) {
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

  // --- the lock value block: one sector of the first disk (docs/spec/algorithms.md 5.7) ---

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
