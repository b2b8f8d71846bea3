// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.PendingWrites;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.spi.MemberLockspace;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.PaxosHold;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * One resource that this engine holds, is acquiring or is giving up, and the only owner of the
 * state of its lease. It stays in the table until no write of this engine can reach its lease.
 *
 * <pre>
 * from        what happens                                             to
 *             a process requests a lease that this host lacks          ACQUIRING
 * ACQUIRING   {@link #granted}: acquired on disk, the holder lives         HELD
 * ACQUIRING   {@link #resumed}: the previous process had the lease         HELD or ORPHAN
 * ACQUIRING   {@link #resumedAsLostOrphan}: its lockspace is lost          ORPHAN
 * ACQUIRING   {@link #abandon}: the acquisition failed                     RELEASING
 * ACQUIRING   {@link #leave}: another lease of the command was refused     RELEASING
 * HELD        {@link #beginConversion}                                     CONVERTING
 * CONVERTING  {@link #endConversion}, whatever its result                  HELD
 * HELD        {@link #leave}: the last holder released it                  RELEASING
 * HELD        {@link #leave}: the last holder ended, it is persistent      ORPHAN
 * ORPHAN      {@link #adopt}                                               HELD
 * HELD        {@link #unadopt}: the adoption failed                        ORPHAN
 * ORPHAN      {@link #releaseOrphan}                                       RELEASING
 * RELEASING   no write of this engine is in flight any more            forgotten
 * </pre>
 *
 * <p>Any other transition throws {@link IllegalStateException} and changes nothing. Holders are
 * added ({@link #join}) only in the states ACQUIRING and HELD; RELEASING and ORPHAN have no
 * holders. A failed conversion is recorded apart from the state ({@link #conversionFailed}): until
 * it is resolved, no holder can join the lease.
 *
 * <p>Thread-safe: changed only under the lock of the table. The {@link #open} lease is used only by
 * the task that has called {@link #takeDisk}, or by the command that is acquiring the lease.
 */
final class Resource {
  private static final Duration LONG = Duration.ofHours(1);

  /** What the last conversion has left on the disk. */
  private enum ConversionFault {
    /** No conversion has failed. */
    NONE,
    /** A conversion failed and is being undone; the lease keeps its old mode. */
    BEING_UNDONE,
    /**
     * The lease is between the two modes on the disk; a release repairs that, and so does a
     * conversion to exclusive mode, which is a new ballot.
     */
    TWO_MODES
  }

  /** What the task does that has taken the lease's disks. */
  enum DiskUse {
    /** No task has taken the disks. */
    NONE,
    /** It writes a holder note, on which no lease depends, or only checks the file's name. */
    HOLDER_NOTE,
    /** It does any other work, and may write a leader record. */
    LEASE
  }

  private final ResourceLocation where;
  private final MemberLockspace member;
  private final Optional<String> diskPath;
  private final Object lock;
  private final Set<ResourceId> changed;
  private final Tasks.Signal diskGiven;

  private final List<Token> tokens = new ArrayList<>();
  private final List<PendingWrites> pendingWrites = new ArrayList<>();
  private volatile ResourceState state = ResourceState.ACQUIRING;
  private volatile HoldMode mode;
  private volatile ConversionFault conversionFault = ConversionFault.NONE;
  private volatile @Nullable OpenLease open;
  private volatile @Nullable PaxosHold hold;
  private Instant since = Instant.EPOCH;

  /** The lock value block, which is written by a release or a conversion to shared. */
  private @Nullable LockValue lvb;

  private volatile LeaseFiles.@Nullable Expected latePublication;
  private boolean lostOnDisk;
  private boolean toExamine;
  private volatile DiskUse diskUse = DiskUse.NONE;

  /** Whether this is an orphan that is being adopted, but is not yet granted to its new holder. */
  private boolean beingAdopted;

  /**
   * Whether this orphan is kept only until its holder's successor adopts it. The journal records it
   * as RELEASING, so that a restarted daemon releases it.
   */
  private boolean awaitsSuccessor;

  /**
   * Creates a resource in the state ACQUIRING.
   *
   * @param lock the lock of the table
   * @param changed receives the resource's id at every change that the journal must record
   * @param diskGiven raised whenever a task has finished its work on the disks of any lease
   */
  Resource(
      LeaseRequest request,
      MemberLockspace member,
      Object lock,
      Set<ResourceId> changed,
      Tasks.Signal diskGiven) {
    this.where = request.where();
    this.member = member;
    this.diskPath = request.diskPath();
    this.mode = request.mode();
    this.lock = lock;
    this.changed = changed;
    this.diskGiven = diskGiven;
  }

  // ---- what never changes ----

  ResourceId id() {
    return where.id();
  }

  ResourceLocation where() {
    return where;
  }

  /**
   * The first disk, which alone has the request record, the holder notes and the lock value block.
   */
  DiskLocation firstDisk() {
    return where.disks().getFirst();
  }

  MemberLockspace member() {
    return member;
  }

  /** The path of the disk that the lease protects; empty if the lease is not for a disk. */
  Optional<String> diskPath() {
    return diskPath;
  }

  // ---- the current state ----

  ResourceState state() {
    return state;
  }

  HoldMode mode() {
    return mode;
  }

  /** Whether a failed conversion keeps other holders from joining the lease. */
  boolean hasFailedConversion() {
    return conversionFault != ConversionFault.NONE;
  }

  /** The tokens of the holders that have or are acquiring the lease, oldest first. */
  List<Token> tokens() {
    synchronized (lock) {
      return List.copyOf(tokens);
    }
  }

  /** The lease on its open disks. */
  Optional<OpenLease> open() {
    return Optional.ofNullable(open);
  }

  /** What is held on the disk. */
  Optional<PaxosHold> hold() {
    return Optional.ofNullable(hold);
  }

  /** When the lease was acquired or converted, if it is held on the disk. */
  Optional<Instant> since() {
    synchronized (lock) {
      return hold().map(_ -> since);
    }
  }

  /**
   * A lease in use.
   *
   * @param token the first of its holders
   */
  record InUse(HoldMode mode, OpenLease open, PaxosHold hold, Instant since, Token token) {}

  /** The lease with its first holder; empty unless the state is HELD. */
  Optional<InUse> inUse() {
    synchronized (lock) {
      return state != ResourceState.HELD || open == null || hold == null || tokens.isEmpty()
          ? Optional.empty()
          : Optional.of(new InUse(mode, open, hold, since, tokens.getFirst()));
    }
  }

  /** The lease as one of its holders has it. */
  GrantedLease heldBy(Token token) {
    synchronized (lock) {
      return new GrantedLease(token.slot, where, mode, hold == null ? 0 : hold.lver());
    }
  }

  LeaseSnapshot snapshot() {
    synchronized (lock) {
      return new LeaseSnapshot(
          where,
          awaitsSuccessor ? ResourceState.RELEASING : beingAdopted ? ResourceState.ORPHAN : state,
          mode,
          member.member(),
          Optional.ofNullable(hold),
          since(),
          diskPath,
          Optional.ofNullable(lvb),
          tokens.stream()
              .filter(_ -> !beingAdopted)
              .map(t -> new LeaseSnapshot.Share(t.holder, t.pid, t.slot, t.persistent))
              .toList());
    }
  }

  // ---- holders come and go ----

  /** Adds a holder. {@link ResourceTable#place} has already decided that this is allowed. */
  Token join(LeaseRequest request, HolderSnapshot holder) {
    synchronized (lock) {
      require("joined", ResourceState.ACQUIRING, ResourceState.HELD);
      Token token = new Token(this, holder, request.persistent());
      tokens.add(token);
      changed.add(id());
      return token;
    }
  }

  /** Gives an orphan a new holder. */
  Token adopt(LeaseRequest request, HolderSnapshot holder) {
    synchronized (lock) {
      require("adopted", ResourceState.ORPHAN);
      state = ResourceState.HELD;
      beingAdopted = true;
      return join(request, holder);
    }
  }

  /** Undoes an adoption. The lease is an orphan again, unless other holders have joined. */
  void unadopt(Token token) {
    synchronized (lock) {
      if (tokens.remove(token) && tokens.isEmpty()) {
        require("an orphan again", ResourceState.HELD);
        state = ResourceState.ORPHAN;
        beingAdopted = false;
      }
      changed.add(id());
    }
  }

  /**
   * Guards against granting a lease that is not known to be held on the disk.
   *
   * @throws IllegalStateException if it is not held
   */
  void requireHeld() {
    synchronized (lock) {
      if (hold == null || state == ResourceState.RELEASING || state == ResourceState.ORPHAN) {
        throw new IllegalStateException(
            "internal error: resource " + id() + " is not held, and not granted");
      }
    }
  }

  /** Records that the lease was granted to a holder. */
  void granted() {
    synchronized (lock) {
      requireHeld();
      beingAdopted = false;
      awaitsSuccessor = false;
      if (state == ResourceState.ACQUIRING) {
        state = ResourceState.HELD;
        changed.add(id());
      }
    }
  }

  /** Makes {@link #leave} turn the lease into an orphan if this holder is the last one. */
  void keepForSuccessor(Token token) {
    synchronized (lock) {
      token.hasSuccessor = true;
    }
  }

  /** What becomes of a lease when a holder leaves it. */
  enum Outcome {
    /** Other holders remain, or this holder had already left. */
    KEPT,
    /** The lease became an orphan. */
    ORPHANED,
    /** No holder remains: the lease is RELEASING now, and the caller must release it. */
    TO_RELEASE
  }

  /**
   * Removes a holder (docs/spec/algorithms.md 5.3, 5.5).
   *
   * @param orphaning whether the lease may become an orphan, if this holder was the last and is
   *     persistent or has a successor
   * @param left the holder's pending writes, for which the lease has to wait
   */
  Outcome leave(Token token, boolean orphaning, Optional<PendingWrites> left) {
    synchronized (lock) {
      changed.add(id());
      if (left.isPresent() && !pendingWrites.contains(left.get())) {
        left.get().await();
        pendingWrites.add(left.get());
      }
      if (!tokens.contains(token) || tokens.size() > 1) {
        tokens.remove(token);
        return Outcome.KEPT;
      }
      require("left by its last holder", ResourceState.ACQUIRING, ResourceState.HELD);
      tokens.clear();
      if (orphaning
          && (token.persistent || token.hasSuccessor)
          && hold != null
          && conversionFault != ConversionFault.TWO_MODES) {
        state = ResourceState.ORPHAN;
        awaitsSuccessor = !token.persistent;
        return Outcome.ORPHANED;
      }
      state = ResourceState.RELEASING;
      return Outcome.TO_RELEASE;
    }
  }

  /** Gives up an orphan; the caller must then release it. */
  void releaseOrphan() {
    synchronized (lock) {
      require("released as an orphan", ResourceState.ORPHAN);
      state = ResourceState.RELEASING;
      changed.add(id());
    }
  }

  // ---- acquisition ----

  /** Closes the lease's disks, so that they can be opened again. */
  void closeDisks() {
    Optional<OpenLease> before = open();
    opened(null);
    before.ifPresent(OpenLease::close);
  }

  /** Records that the disks are open, or closed if null. Nothing is held on them. */
  void opened(@Nullable OpenLease lease) {
    synchronized (lock) {
      require("opened", ResourceState.ACQUIRING);
      open = lease;
      hold = null;
    }
  }

  /** Records that the lease on the open disks is ours. */
  void acquired(PaxosHold taken, Instant now) {
    synchronized (lock) {
      require("acquired", ResourceState.ACQUIRING);
      hold = taken;
      since = now;
    }
  }

  /**
   * Records that the lease of the previous process is still ours on the open disks.
   *
   * @return {@link Outcome#TO_RELEASE} if it has no holder and was not an orphan
   */
  Outcome resumed(PaxosHold found, LeaseSnapshot before) {
    synchronized (lock) {
      require("resumed", ResourceState.ACQUIRING);
      hold = found;
      mode = found.mode();
      since = before.since().orElse(Instant.EPOCH);
      // Decode the value now, so that a damaged one fails here and not during a release.
      lvb = before.lvb().map(noted -> LockValue.of(noted.bytes(), noted.changed())).orElse(null);
      changed.add(id());
      boolean unused = tokens.isEmpty() && !before.granted();
      state =
          unused
              ? ResourceState.RELEASING
              : tokens.isEmpty() ? ResourceState.ORPHAN : ResourceState.HELD;
      if (mode == HoldMode.SHARED && !found.leader().isFree()) {
        // The lease was being converted, or another host holds it exclusively.
        conversionFault = ConversionFault.TWO_MODES;
      }
      return unused ? Outcome.TO_RELEASE : Outcome.KEPT;
    }
  }

  /** Resumes an orphan of the previous process in a lost lockspace, without reading the disk. */
  void resumedAsLostOrphan() {
    synchronized (lock) {
      require("resumed as an orphan", ResourceState.ACQUIRING);
      state = ResourceState.ORPHAN;
      changed.add(id());
    }
  }

  /** Records a new lease file that may still appear and name us as its owner; null for none. */
  void expectLateFile(LeaseFiles.@Nullable Expected file) {
    synchronized (lock) {
      require("made", ResourceState.ACQUIRING);
      latePublication = file;
    }
  }

  /** The lease file that may still appear; see {@link #expectLateFile}. */
  Optional<LeaseFiles.Expected> latePublication() {
    return Optional.ofNullable(latePublication);
  }

  /** Gives up an acquisition: removes all holders, and makes the resource RELEASING. */
  void abandon() {
    synchronized (lock) {
      require("abandoned", ResourceState.ACQUIRING);
      tokens.clear();
      state = ResourceState.RELEASING;
      changed.add(id());
    }
  }

  /**
   * Records that the lease is now held in another file. The caller has taken the disks, so a
   * release or a conversion that has begun meanwhile finds the new file.
   */
  void restored(OpenLease file, PaxosHold held) {
    synchronized (lock) {
      open = file;
      hold = held;
      changed.add(id());
    }
  }

  // ---- conversion (docs/spec/algorithms.md 3.8) ----

  /**
   * Begins a conversion.
   *
   * @throws LeaseException EALREADY if the lease has that mode; EAGAIN if another conversion is
   *     under way, or others on this host share the lease
   */
  void beginConversion(HoldMode wanted) throws LeaseException {
    synchronized (lock) {
      String name = "resource " + id();
      if (mode == wanted) {
        throw ErrorCode.EALREADY.fault(name + " is held in that mode already");
      }
      if (state != ResourceState.HELD
          || conversionFault == ConversionFault.BEING_UNDONE
          || lostOnDisk) {
        throw ErrorCode.EAGAIN.fault(name + ": another conversion is under way");
      }
      // Unlike sanlock, which forgets the sharers on its own host
      // (docs/spec/algorithms.md 8, item 4).
      if (wanted == HoldMode.EXCLUSIVE && tokens.size() > 1) {
        throw ErrorCode.EAGAIN.fault(name + " is shared by others on this host");
      }
      state = ResourceState.CONVERTING;
    }
  }

  /** Records that the lease has its new mode. */
  void converted(PaxosHold now, Instant when) {
    synchronized (lock) {
      require("converted", ResourceState.CONVERTING);
      hold = now;
      mode = now.mode();
      conversionFault = ConversionFault.NONE;
      since = when;
      changed.add(id());
      if (mode == HoldMode.SHARED && lvb != null) {
        lvb = new LockValue(lvb.hex(), false);
      }
    }
  }

  /**
   * Records a failed conversion. A shared lease stays shared. An exclusive lease may be shared with
   * other hosts by now, so it counts as shared, and no local holder may join it.
   *
   * @param beingUndone whether something must still be retracted on the disk; see {@link #undone}
   */
  void conversionFailed(HoldMode wanted, boolean beingUndone) {
    synchronized (lock) {
      require("left half converted", ResourceState.CONVERTING);
      if (open != null) {
        hold = open.lease().hold().orElse(hold);
      }
      if (beingUndone) {
        conversionFault = ConversionFault.BEING_UNDONE;
      }
      if (wanted == HoldMode.SHARED) {
        mode = HoldMode.SHARED;
        conversionFault = ConversionFault.TWO_MODES;
        changed.add(id());
      }
    }
  }

  /** Ends the conversion, whether it succeeded or not. */
  void endConversion() {
    synchronized (lock) {
      require("done with its conversion", ResourceState.CONVERTING);
      state = ResourceState.HELD;
    }
  }

  /** Whether a failed conversion is still to be undone; a release does that too. */
  boolean toBeUndone() {
    synchronized (lock) {
      // The state may also be CONVERTING: the failed conversion itself may not have ended yet, and
      // no other conversion begins while it is being undone.
      return conversionFault == ConversionFault.BEING_UNDONE && state != ResourceState.RELEASING;
    }
  }

  /**
   * Records that a failed conversion has been undone, or that the attempts to undo it have ended.
   */
  void undone() {
    synchronized (lock) {
      conversionFault =
          conversionFault == ConversionFault.BEING_UNDONE ? ConversionFault.NONE : conversionFault;
    }
  }

  // ---- release ----

  /** The lease that is to be released on the disk; empty if none is held there. */
  Optional<OpenLease> toRelease() {
    synchronized (lock) {
      require("released", ResourceState.RELEASING);
      return hold == null ? Optional.empty() : Optional.ofNullable(open);
    }
  }

  /**
   * Records that, after a restart, the lease on the disk is no longer ours. Whatever the previous
   * process wrote there must still be retracted.
   */
  void lostOnDisk() {
    synchronized (lock) {
      lostOnDisk = true;
    }
  }

  /** The lease on which our writes must be retracted; empty if there are none. */
  Optional<OpenLease> toTakeBack() {
    synchronized (lock) {
      return lostOnDisk && hold == null ? Optional.ofNullable(open) : Optional.empty();
    }
  }

  /** Records that the release continues on reopened disks. */
  void reopened(OpenLease fresh) {
    synchronized (lock) {
      require("opened afresh", ResourceState.RELEASING);
      open = fresh;
    }
  }

  /** Records that the expected lease file has appeared. Its lease is ours, and must be released. */
  void appeared(OpenLease file, PaxosHold born) {
    synchronized (lock) {
      require("found", ResourceState.RELEASING);
      open = file;
      hold = born;
    }
  }

  /** Adds pending writes for which the lease must wait. */
  void waitFor(PendingWrites left) {
    synchronized (lock) {
      pendingWrites.add(left);
    }
  }

  /** The writes of former holders that may still land, and for which the lease is kept. */
  List<PendingWrites> pendingWrites() {
    synchronized (lock) {
      return List.copyOf(pendingWrites);
    }
  }

  /** Removes pending writes that have settled. */
  void landed(PendingWrites settled) {
    synchronized (lock) {
      pendingWrites.remove(settled);
    }
  }

  // ---- checks for requests (docs/spec/algorithms.md 3.9) ----

  /**
   * Queues a check for requests. Returns false if a check is already queued, which will find the
   * same requests.
   */
  boolean queueRequestCheck() {
    synchronized (lock) {
      boolean waits = toExamine;
      toExamine = true;
      return !waits;
    }
  }

  /** Records that the queued check has begun, so that another may be queued. */
  void requestCheckBegins() {
    synchronized (lock) {
      toExamine = false;
    }
  }

  // ---- the lock value block (docs/spec/algorithms.md 5.7) ----

  /** Stores the lock value block that was read with the lease. */
  void lvbRead(byte[] value) {
    synchronized (lock) {
      lvb = LockValue.of(value, false);
    }
  }

  /**
   * Overwrites the beginning of the lock value block; the rest is kept (docs/spec/ondisk.md 6.8).
   */
  void setLvb(byte[] value) throws LeaseException {
    synchronized (lock) {
      byte[] bytes = lvb(value.length);
      System.arraycopy(value, 0, bytes, 0, value.length);
      lvb = LockValue.of(bytes, true);
      changed.add(id());
    }
  }

  /** Returns the first {@code length} bytes of the lock value block; 0 stands for all of it. */
  byte[] getLvb(int length) throws LeaseException {
    synchronized (lock) {
      return length == 0 ? lvb(0) : Arrays.copyOf(lvb(length), length);
    }
  }

  /** The value that is to be written before an exclusive lease is given up, if it was changed. */
  Optional<byte[]> changedLvb() {
    synchronized (lock) {
      return lvb != null && lvb.changed() && mode == HoldMode.EXCLUSIVE
          ? Optional.of(lvb.bytes())
          : Optional.empty();
    }
  }

  private byte[] lvb(int length) throws LeaseException {
    if (state != ResourceState.HELD && state != ResourceState.CONVERTING) {
      throw notHeldHere(id());
    }
    if (lvb == null) {
      throw ErrorCode.EINVAL.fault(
          "resource " + id() + " was acquired without its lock value block");
    }
    byte[] bytes = lvb.bytes();
    if (length < 0 || length > bytes.length) {
      throw ErrorCode.E2BIG.fault(
          "a lock value block has " + bytes.length + " bytes, not " + length);
    }
    return bytes;
  }

  static LeaseException notHeldHere(ResourceId id) {
    return ErrorCode.ENOENT.fault("resource " + id + " is not held here");
  }

  // ---- exclusive use of the disks ----

  /**
   * Takes exclusive use of this lease's disks, waiting until no other task works on them: a lease
   * allows only one call, and one write, at a time. No task keeps the disks beyond its I/O
   * deadlines.
   */
  void takeDisk() {
    boolean _ = takeDiskUnless(() -> false, DiskUse.LEASE);
  }

  /**
   * Like {@link #takeDisk}, for work that matters only while the lease is kept. Such work must not
   * delay a new acquisition after the release.
   *
   * @return false if the lease is being given up; the disks are not taken then
   */
  boolean takeDiskIfKept() {
    return takeDiskUnless(() -> state == ResourceState.RELEASING, DiskUse.LEASE);
  }

  /** Like {@link #takeDiskIfKept}, for the write of a holder note. */
  boolean takeDiskForNote() {
    return takeDiskUnless(() -> state == ResourceState.RELEASING, DiskUse.HOLDER_NOTE);
  }

  private boolean takeDiskUnless(BooleanSupplier pointless, DiskUse use) {
    while (true) {
      long seen = diskGiven.version();
      synchronized (lock) {
        if (pointless.getAsBoolean()) {
          return false;
        }
        if (!diskTaken()) {
          diskUse = use;
          return true;
        }
      }
      diskGiven.await(seen, LONG);
    }
  }

  /** Ends the exclusive use of the disks that {@link #takeDisk} began. */
  void giveDisk() {
    synchronized (lock) {
      diskUse = DiskUse.NONE;
    }
    diskGiven.raise();
  }

  boolean diskTaken() {
    return diskUse != DiskUse.NONE;
  }

  DiskUse diskUse() {
    return diskUse;
  }

  private void require(String what, ResourceState... allowed) {
    if (!List.of(allowed).contains(state)) {
      throw new IllegalStateException(
          "internal error: resource " + id() + " cannot be " + what + ", it is " + state);
    }
  }
}
