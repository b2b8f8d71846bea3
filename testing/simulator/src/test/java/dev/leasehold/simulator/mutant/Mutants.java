// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.mutant;

import static dev.leasehold.simulator.cluster.Fault.CLEANUP;
import static dev.leasehold.simulator.cluster.Fault.COMMON_OUTAGE;
import static dev.leasehold.simulator.cluster.Fault.COMPARE_AND_WRITE;
import static dev.leasehold.simulator.cluster.Fault.CRASH;
import static dev.leasehold.simulator.cluster.Fault.DAEMON_KILL;
import static dev.leasehold.simulator.cluster.Fault.DAEMON_PAUSE;
import static dev.leasehold.simulator.cluster.Fault.DRIFT;
import static dev.leasehold.simulator.cluster.Fault.FAILED_IO;
import static dev.leasehold.simulator.cluster.Fault.FAST_FAILOVER;
import static dev.leasehold.simulator.cluster.Fault.FENCED;
import static dev.leasehold.simulator.cluster.Fault.GUEST_KILL;
import static dev.leasehold.simulator.cluster.Fault.HANDOVER;
import static dev.leasehold.simulator.cluster.Fault.JOURNAL_FULL;
import static dev.leasehold.simulator.cluster.Fault.JOURNAL_LOST;
import static dev.leasehold.simulator.cluster.Fault.LATE_IO;
import static dev.leasehold.simulator.cluster.Fault.LATE_WATCHDOG;
import static dev.leasehold.simulator.cluster.Fault.LEAVE;
import static dev.leasehold.simulator.cluster.Fault.MIXED_TIMEOUTS;
import static dev.leasehold.simulator.cluster.Fault.OUTAGE_TERMS;
import static dev.leasehold.simulator.cluster.Fault.PATH_LOSS;
import static dev.leasehold.simulator.cluster.Fault.REBOOT_IN_OUTAGE;
import static dev.leasehold.simulator.cluster.Fault.SLOW_IO;
import static dev.leasehold.simulator.cluster.Fault.SPLIT_WATCH;
import static dev.leasehold.simulator.cluster.Fault.STORAGE_LOSS;
import static dev.leasehold.simulator.cluster.Fault.STUBBORN_GUEST;
import static dev.leasehold.simulator.cluster.Fault.STUCK_IO;
import static dev.leasehold.simulator.cluster.Fault.SUSPEND;
import static dev.leasehold.simulator.cluster.Fault.TWIN_ID;
import static dev.leasehold.simulator.cluster.Fault.TWIN_NAME;
import static dev.leasehold.simulator.cluster.Fault.UNKILLABLE_GUEST;

import dev.leasehold.simulator.cluster.Scenes;
import dev.leasehold.simulator.cluster.WorstCase.Way;
import java.util.List;
import java.util.stream.Stream;

/** The changes that the simulator must notice. */
final class Mutants {

  private Mutants() {}

  static List<Mutant> all() {
    return Stream.of(
            ofLeases().stream(),
            ofChecks().stream(),
            FailoverMutants.all().stream(),
            ofTheGuard().stream().map(Mutant::inWatchdogSeeds))
        .flatMap(mutants -> mutants)
        .toList();
  }

  /** Each of these shows that one check can fail which no other mutant reaches. */
  private static List<Mutant> ofChecks() {
    return List.of(
        Mutant.of("a lease that this host has already throws an exception")
            .patch(
                "engine",
                "resource.AcquireCommand",
                "part.fresh().ifPresent(mine::add);",
                "mine.add(part.fresh().orElseThrow());")
            .causing("uncaught"),
        Mutant.of("a task catches the end of its process")
            .patch(
                "engine",
                "lockspace.SplitWatch",
                "boolean _ = changed.await(seen, ROUND);",
                "while (true) { try { changed.await(seen, ROUND); break; } catch (Throwable e) {}"
                    + " }")
            .inScene(Scenes.SPLIT_AFTER_A_POWER_CUT)
            .causing("unwinding"),
        Mutant.of("simulator: a check reads beyond the end of a sector")
            .patch(
                "simulator",
                "cluster.Checker",
                "(in.getInt(128) & 1)",
                "(in.getInt(after.length) & 1)")
            .causing("machinery"),
        Mutant.of("a buffer is wiped although its write is in flight")
            .patch(
                "lease",
                "LeaseArea",
                "content.accept(block.bytes());",
                "MemorySegment bytes = block.bytes(); content.accept(bytes);")
            .patch(
                "lease",
                "LeaseArea",
                "succeed(store.write(offset + at, block, timeout), \"write\", at, length);",
                "Outcome outcome = store.write(offset + at, block, timeout); bytes.fill((byte) 0);"
                    + " succeed(outcome, \"write\", at, length);")
            .with(LATE_IO)
            .causing("memory"),
        Mutant.of("a lease without ballots keeps its version")
            .patch("lease", "PaxosAcquire", "found.lver() + 1,", "Math.max(1, found.lver()),")
            .with(COMPARE_AND_WRITE)
            .from(4)
            .causing("lver"),
        Mutant.of("an acquisition that was not noted keeps its leases")
            .patch(
                "engine",
                "resource.AcquireCommand",
                "if (!granted) {",
                "if (!granted && firstRefusal().isPresent()) {")
            .with(JOURNAL_FULL)
            .from(2)
            .causing("refused-but-granted"),
        Mutant.of("a cleanup removes the file of another lease too")
            .patch(
                "lease",
                "LeaseRemoval",
                "LeaderRecord leader = ours(store, name, hostId);",
                "LeaderRecord leader = ours(store, name, hostId); String next ="
                    + " path.replace(\"disk1\", \"disk2\"); if (!next.equals(path)) {"
                    + " storage.unlink(next, storage.open(next, timeout), timeout); }")
            .with(CLEANUP)
            .causing("removed-in-use"),
        Mutant.of("a restarted daemon forgets its holders")
            .patch(
                "engine",
                "resource.ResumeCommand",
                "holders.forEach(holder -> context.holders().resume(holder, find(before, holder),"
                    + " ended));",
                "")
            .with(DAEMON_KILL)
            .from(2)
            .causing("lost-by-restart"),
        Mutant.of("a lease file that appears after a restart is not released")
            .patch(
                "engine",
                "resource.LateLeaseFile",
                "context.start(\"late file of\", missing, this::poll);",
                "")
            .inScene(Scenes.LATE_LEASE_FILE)
            .from(3)
            .causing("liveness"),
        Mutant.of("split: a host does not note a split")
            .patch("engine", "lockspace.SplitWatch", "save(notes, stale);", "")
            .inScene(Scenes.SPLIT_AFTER_A_POWER_CUT)
            .causing("missed-split"),
        Mutant.of("split: the first host still grants leases")
            .patch(
                "engine",
                "lockspace.SplitWatch",
                "if (renewals.isSplit()) {",
                "if (renewals.isSplit() && lockspace.spec().hostId() != 1) {")
            .inScene(Scenes.SPLIT_UNTIL_FENCED)
            .causing("granted-on-split"),
        Mutant.of("guard: the device is fed ten seconds too long")
            .patch(
                "daemon",
                "guard.Orders",
                "monotonicSeconds >= deadline",
                "monotonicSeconds >= deadline + 10")
            .inWatchdogScenario("a-shutdown-cannot-end-a-guest.txt")
            .causing("expectation"),
        Mutant.of("outage: a host that leaves does not wait for the slowest asker")
            .patch(
                "engine",
                "lockspace.OutageKeeper",
                ".reduce(idleRoundInterval(), OutageKeeper::longer);",
                ".limit(0).reduce(idleRoundInterval(), OutageKeeper::longer);")
            .with(DRIFT, OUTAGE_TERMS, COMMON_OUTAGE, REBOOT_IN_OUTAGE, FAST_FAILOVER)
            .ioTimeout(10)
            .lasting(1200)
            .from(722)
            .causing("stopped"));
  }

  private static List<Mutant> ofTheGuard() {
    return List.of(
        Mutant.of("guard: the device is fed beyond a deadline")
            .patch(
                "daemon",
                "guard.Orders",
                "monotonicSeconds >= deadline",
                "monotonicSeconds >= deadline + 10")
            .causing("late"),
        Mutant.of("guard: a device that is left to fire stays open")
            .patch(
                "daemon",
                "guard.DeviceFeeder",
                "if (open.isPresent()) { open.get().abandon();",
                "if (false) { open.get().abandon();")
            .from(33)
            .causing("late"),
        Mutant.of("guard: a new guard opens a device whose reset is due")
            .patch(
                "daemon",
                "guard.DeviceFeeder",
                "&& orders.devices().stream().allMatch(this::isStopped)",
                "")
            .from(33)
            .causing("late"),
        Mutant.of("guard: a new daemon forgets an expired deadline")
            .patch(
                "daemon",
                "watchdog.RecoveryPlan",
                "space.isUsed() || deadline > now",
                "deadline > now")
            .from(33)
            .causing("late"),
        Mutant.of("guard: a new daemon takes the configured timeout")
            .patch(
                "daemon",
                "watchdog.RecoveryPlan",
                "resumes ? formerTimeout",
                "false ? formerTimeout")
            .from(58)
            .causing("late"),
        Mutant.of("guard: a guard that hangs is never replaced")
            .patch(
                "daemon", "watchdog.HostWatchdog", ".replace(!orders", ".replace(false && !orders")
            .from(28)
            .causing("needless"),
        Mutant.of("guard: a cleared deadline stays")
            .patch("daemon", "watchdog.HostWatchdog", "deadline.set(0, 0);", "")
            .causing("needless"),
        Mutant.of("guard: the guard does not hear of renewals")
            .patch(
                "daemon",
                "guard.HolderReporter",
                "long timestamp) { changed.raise();",
                "long timestamp) {")
            .causing("stopped"));
  }

  private static List<Mutant> ofLeases() {
    return List.of(
        Mutant.of("the second phase of a ballot is not looked at")
            .from(2)
            .patch("lease", "Ballot", "if (accept.aborts())", "if (false)")
            .with(SLOW_IO)
            .causing("two-holders"),
        Mutant.of("a value that others accepted is not adopted")
            .from(5)
            .patch(
                "lease", "Ballot", "prepare.best().map(Proposal::of).orElse(proposal)", "proposal")
            .with(SLOW_IO)
            .causing("two-holders"),
        Mutant.of("the watchdog's time is not waited for")
            .from(15)
            .patch(
                "lease",
                "Timing",
                "> hostDead(ownerIoTimeout).toSeconds()",
                "> 8L * orOwn(ownerIoTimeout)")
            .with(PATH_LOSS, STUBBORN_GUEST, UNKILLABLE_GUEST, LATE_WATCHDOG)
            .causing("two-holders"),
        Mutant.of("a host is taken over three seconds early")
            .from(2)
            .patch(
                "lease",
                "Timing",
                "> hostDead(ownerIoTimeout).toSeconds()",
                "> hostDead(ownerIoTimeout).toSeconds() - 3")
            .with(DAEMON_KILL, JOURNAL_LOST, DAEMON_PAUSE, UNKILLABLE_GUEST, LATE_WATCHDOG)
            .within(150)
            .causing("two-holders"),
        Mutant.of("a silent owner is taken over one second early")
            .patch(
                "lease",
                "OwnerLiveness",
                "isDead(since, before, ioTimeout(delta))",
                "isDead(since - 1_000_000_000L, before, ioTimeout(delta))")
            .inTheWorstCase(Way.OWNER, 10, 500)
            .causing("two-holders"),
        Mutant.of("a silent owner is taken over two seconds early, and all clocks agree")
            .patch(
                "lease",
                "OwnerLiveness",
                "isDead(since, before, ioTimeout(delta))",
                "isDead(since - 2_000_000_000L, before, ioTimeout(delta))")
            .inTheWorstCase(Way.OWNER, 10, 0)
            .causing("two-holders"),
        Mutant.of("a silent sharer counts as dead one second early")
            .patch(
                "lease",
                "SharedHolders",
                "isDead(since, before, ioTimeout)",
                "isDead(since - 1_000_000_000L, before, ioTimeout)")
            .inTheWorstCase(Way.SHARED, 10, 500)
            .causing("two-holders"),
        Mutant.of("a silent host's id is taken one second early")
            .patch(
                "lease",
                "DeltaAcquire",
                "ofOwner.isDead(since, before, recorded)",
                "ofOwner.isDead(since - 1_000_000_000L, before, recorded)")
            // A join looks every 3 s: now that 8N + W is a multiple of it.
            .inTheWorstCase(Way.HOST_ID, 9, 500)
            .causing("two-holders"),
        Mutant.of("the owner's io timeout is taken to be our own")
            .from(2)
            .patch(
                "lease",
                "Timing",
                "8L * orOwn(ownerIoTimeout) + watchdogFire",
                "8L * ioTimeout + watchdogFire")
            .with(PATH_LOSS, DAEMON_PAUSE, UNKILLABLE_GUEST, LATE_WATCHDOG, MIXED_TIMEOUTS)
            .ioTimeout(0)
            .within(150)
            .causing("two-holders"),
        Mutant.of("an owner of the same generation counts as replaced")
            .patch(
                "lease",
                "OwnerLiveness",
                "delta.ownerId() == owner && age > 0",
                "delta.ownerId() == owner && age >= 0")
            .causing("two-holders"),
        Mutant.of("a dblock write drops the mode block")
            .patch(
                "lease",
                "Ballot",
                "new HostSector(mine, ownMode)",
                "new HostSector(mine, ModeBlock.NONE)")
            .with(SLOW_IO, FAILED_IO)
            .causing("two-holders"),
        Mutant.of("a release does not set RELEASED")
            .from(51)
            .patch(
                "lease",
                "PaxosRelease",
                "Dblock.EMPTY : dblock.released()",
                "Dblock.EMPTY : dblock")
            .with(SLOW_IO)
            .within(150)
            .causing("liveness"),
        Mutant.of("whoever was written by another host counts as having released")
            .from(18)
            .patch(
                "ondisk",
                "Dblock",
                "return isValid() && (age > 0 || (isReleased() && (age == 0 || isBlank)));",
                "return true;")
            .with(SLOW_IO)
            .within(150)
            .causing("two-holders"),
        Mutant.of("a failed acquisition is not retracted")
            .from(91)
            .patch(
                "lease",
                "Footprint",
                "return wroteOwn && (proposesUs || namedByLeader);",
                "return false;")
            .with(FAILED_IO, LATE_IO)
            .within(300)
            .causing("liveness"),
        Mutant.of("a lease is trusted after a pause")
            .from(1137)
            .patch(
                "engine",
                "lockspace.Membership",
                "() -> lease.ensureValid(spec.name().toString())",
                "() -> {}")
            .with(SUSPEND, SLOW_IO)
            .within(400)
            .causing("two-holders"),
        Mutant.of("a write is sent after one that is still in flight")
            .from(33)
            .patch(
                "lease",
                "LeaseArea",
                "if (store.unsettledWrites() > 0 && !store.awaitWritesSettled(settle))",
                "if (false)")
            .with(LATE_IO, STUCK_IO, PATH_LOSS, GUEST_KILL)
            .within(200),
        Mutant.of("a new delta record is not read back")
            .from(17)
            .patch(
                "lease",
                "DeltaAcquire",
                "if (!found.record().equals(written.record()))",
                "if (false)")
            .with(TWIN_ID, DAEMON_KILL, JOURNAL_LOST, CRASH, LEAVE, SLOW_IO)
            .within(200)
            .causing("host-id"),
        Mutant.of("shared holders do not stand in the way")
            .patch(
                "lease",
                "SharedHolders",
                "return (seenLeft || unresponsive || age < 0) && provenOnDisk(hostId, generation,"
                    + " last, unresponsive);",
                "return true;")
            .causing("two-holders"),
        Mutant.of("a handover share is not checked after its mark")
            .patch(
                "lease",
                "HandoverShare",
                "!disks.series(() -> markAndCheck(version))",
                "!disks.series(() -> markAndCheck(version) || true)")
            .with(HANDOVER, SLOW_IO)
            .from(11)
            .causing("two-holders"),
        Mutant.of("our own name is always taken over at once, as sanlock does")
            .from(13)
            .patch(
                "lease",
                "DeltaAcquire",
                "record.resourceName().sameName(own.name()) && policy == ReacquirePolicy.VOUCHED",
                "record.resourceName().sameName(own.name())")
            .with(DAEMON_KILL, JOURNAL_LOST)
            .causing("two-holders"),
        Mutant.of("holders of a lost lockspace are not killed")
            .from(44)
            .patch("engine", "lockspace.LockspaceMonitor", "kill(loss);", "")
            .with(PATH_LOSS, STORAGE_LOSS)
            .within(150)
            .causing("two-holders"),
        Mutant.of("the watchdog is disarmed although a holder lives")
            .from(4)
            .patch("engine", "lockspace.LockspaceMonitor", "if (inUse()) {", "if (false) {")
            .with(PATH_LOSS, LEAVE)
            .causing("two-holders"),
        Mutant.of("the watchdog expires too late")
            .from(2)
            .patch(
                "engine",
                "lockspace.RenewalLoop",
                "lockspace.term().expirySeconds()",
                "hold.timestamp() + 3 * lockspace.timing().renewalFail().toSeconds()")
            .with(DAEMON_PAUSE, DAEMON_KILL, JOURNAL_LOST, UNKILLABLE_GUEST, PATH_LOSS)
            .ioTimeout(5)
            .within(100)
            .causing("two-holders"),
        Mutant.of("a lockspace is joined again while a write to our record hangs (bug 1)")
            .from(122)
            .patch("engine", "lockspace.LockspaceLifecycle", "settle(store, failure);", "")
            .patch(
                "lease",
                "SharedHolders",
                "return (seenLeft || unresponsive || age < 0) && provenOnDisk(hostId, generation,"
                    + " last, unresponsive);",
                "return seenLeft || ((unresponsive || age < 0) && provenOnDisk(hostId, generation,"
                    + " last, unresponsive));")
            .with(LATE_IO, STUCK_IO, STORAGE_LOSS, PATH_LOSS, FAILED_IO)
            .within(300),
        Mutant.of("a host name counts as unique to its machine (bug 2)")
            .from(54)
            .patch(
                "lease",
                "DeltaAcquire",
                "boolean rebooted = wroteBeforeReboot(first.record());",
                "boolean rebooted = first.record().resourceName().sameName(own.name())"
                    + " && first.record().timestamp() > clock.monotonicSeconds();")
            .with(TWIN_NAME, CRASH, DAEMON_KILL, JOURNAL_LOST, PATH_LOSS)
            .within(150),
        Mutant.of("a join does not wait for the host id's owner")
            .patch("lease", "DeltaAcquire", ": ofOwner.isDead(since, before, recorded)", ": true")
            .with(DAEMON_KILL, JOURNAL_LOST, TWIN_ID)
            .within(100),
        Mutant.of("a leader record that was set back is believed")
            .from(74)
            .patch("lease", "PaxosAcquire", "raiseTo(highestLver);", "")
            .patch(
                "lease",
                "PaxosAcquire",
                "raiseTo(from.own().isValid() ? from.own().lver() : 0);",
                "")
            .with(LATE_IO, STUCK_IO, PATH_LOSS, DAEMON_KILL, JOURNAL_LOST, CRASH)
            .within(300),
        Mutant.of("a lease is given back when its holder has ended, whatever it left in flight")
            .patch(
                "engine",
                "holder.PendingWrites",
                "if (!process.settled()) {",
                "if (process.alive()) {")
            .inScene(Scenes.LATE_WRITE)
            .causing("late-write"),
        Mutant.of("the time that no clock of ours has counted is not looked for")
            .patch("engine", "lockspace.RenewalLoop", "lease().missed(scan.missed());", "")
            .inScene(Scenes.SAVED_HOST)
            .causing("late-write"),
        Mutant.of("nobody looks where the lockspace's name leads")
            .patch(
                "engine",
                "lockspace.LockspaceLifecycle",
                ".startVital(\"name of \" + spec.name(), () ->"
                    + " membership.file().watch(lockspace.stop()));",
                ";")
            .inScene(Scenes.REPLACED_LOCKSPACE)
            .causing("two-holders"),
        Mutant.of("a join whose write was slow counts all the same")
            .patch(
                "lease",
                "DeltaAcquire",
                "return took >= timing.minReadBack(found.record().ioTimeout()).toNanos();",
                "return false;")
            .inScene(Scenes.SLOW_JOIN)
            .causing("liveness"),
        Mutant.of("nobody ends the guests of a daemon that is gone, and there is no watchdog")
            .patch("simulator", "cluster.Machine", "noted.ifPresent(this::guard);", "")
            .inScene(Scenes.STOPPED_DAEMON)
            .causing("two-holders"),
        Mutant.of("a restart waits for its first renewal, and nobody looks at the time")
            .patch(
                "engine",
                "lockspace.LockspaceLifecycle",
                "return withRetries(timeout -> delta.resume(before.noted().renewed(), timeout));",
                "DeltaHold found = withRetries(timeout -> delta.resume(before.noted().renewed(),"
                    + " timeout)); return delta.renew(dev.leasehold.ondisk.HostEvent.NONE,"
                    + " dev.leasehold.ondisk.HostBitmap.EMPTY, (bytes, started, ended) -> {})"
                    + " instanceof dev.leasehold.lease.RenewalResult.Renewed renewed ?"
                    + " renewed.hold() : found;")
            .inScene(Scenes.RESTART_WHILE_WRITES_HANG)
            .causing("two-holders"),
        Mutant.of("after a restart the note decides whether there is time, not the disk")
            .patch(
                "engine",
                "lockspace.LockspaceLifecycle",
                "Math.max(lockspace.term().runsOut(), firstTryEnds)",
                "lockspace.term().runsOut()")
            .inScene(Scenes.OLD_JOURNAL)
            .causing("stopped"),
        Mutant.of("after a restart a host is silent since the last note, though it has renewed")
            .patch(
                "engine",
                "lockspace.HostEntry",
                "if (before.matches(last.ownerId(), last.ownerGeneration(), last.timestamp())) {",
                "if (true) {")
            .inScene(Scenes.OLD_NOTE_OF_A_LIVING_HOST)
            .causing("two-holders"),
        Mutant.of("a shared lease is gone on with, though somebody else has it alone")
            .patch(
                "engine",
                "resource.ResumeCommand",
                "&& owner != resource.member().hostId()) {",
                "&& owner == 0) {")
            .inScene(Scenes.SAVED_SHARER)
            .causing("late-write"),
        Mutant.of("whoever gave a lease back is killed at a restart, if that was not noted")
            .patch(
                "engine",
                "resource.ResumeCommand",
                "lease.granted() && !open.lease().isGivenBack(lease.mode())",
                "lease.granted()")
            .inScene(Scenes.RELEASE_THAT_WAS_NOT_NOTED)
            .causing("stopped"),
        Mutant.of("what was written for a lease is left there, if the next daemon does not find it")
            .patch(
                "engine",
                "resource.Releaser",
                ".or(() -> resource.toTakeBack().flatMap(open -> takeBack(resource, open)))",
                "")
            .inScene(Scenes.LEADER_SET_BACK)
            .causing("liveness"),
        Mutant.of("lease files are made where the lockspace's file is gone")
            .patch("engine", "resource.LeaseFiles", "resource.member().ensureNamed();", "")
            .patch("engine", "resource.LeaseFiles", ".path(); member.checkPath();", ".path();")
            .patch(
                "engine",
                "resource.LeaseAcquirer",
                "resource.member().checkPath(); if (born.isEmpty())",
                "if (born.isEmpty())")
            .inScene(Scenes.LOST_MOUNT)
            .causing("not-on-disk"),
        Mutant.of("a lease file is removed unmarked, and nobody looks at its name again")
            .from(7)
            .patch(
                "lease",
                "LeaseRemoval",
                "clear(area, leader, validity); unlink(path, store, validity);",
                "unlink(path, store, validity);")
            .patch(
                "lease",
                "LeaseRemoval",
                "if (!LeaderRecord.decode(head.bytes(), 0).isCleared()) {",
                "if (false) {")
            .patch(
                "engine",
                "resource.LeaseAcquirer",
                "if (files.namesLeadTo(open, resource)) {",
                "if (true) {")
            .with(CLEANUP, SLOW_IO)
            .causing("not-on-disk"),
        Mutant.of("a host that is said to be off is not looked at")
            .from(163)
            .patch(
                "lease",
                "FencedHost",
                "if (!found.sameCopy(expected) || found.timestamp() != expected.timestamp()) {",
                "if (false) {")
            .with(FENCED, UNKILLABLE_GUEST, LATE_WATCHDOG)
            .within(150)
            .causing("two-holders"),
        Mutant.of("a leader record that is to be compared is just written")
            .from(4)
            .patch(
                "lease",
                "LeaseArea",
                "if (!found.hasFlag(LeaderRecord.COMPARE_AND_WRITE)) {",
                "if (true) {")
            .with(COMPARE_AND_WRITE, SLOW_IO)
            .causing("two-holders"),
        Mutant.of("sharers are not looked for where there are no ballots")
            .from(4)
            .patch(
                "lease",
                "PaxosAcquire",
                "HostBitmap sharers = disks.sharers(Math.max(found.numHosts(), ours.numHosts()));",
                "HostBitmap sharers = HostBitmap.EMPTY;")
            .with(COMPARE_AND_WRITE)
            .causing("two-holders"),
        Mutant.of("the loss of one lockspace stops the guests of all")
            .from(65)
            .patch(
                "engine",
                "resource.ResourceTable",
                "new TreeSet<>(); for (Resource resource : in(lockspace)) {",
                "new TreeSet<>(); for (Resource resource : resources(_ -> true)) {")
            .inScene(Scenes.SITE)
            .causing("stopped"),
        Mutant.of("a lease is guarded by another lockspace")
            .from(2)
            .patch(
                "engine",
                "lockspace.LockspaceTable",
                "Optional<MemberLockspace> member = joined(name);",
                "Optional<MemberLockspace> member = list().stream().flatMap(any ->"
                    + " joined(any.spec().name()).stream()).findFirst();")
            .inScene(Scenes.SITE)
            .causing("liveness"),
        Mutant.of("the engine waits by the fire timeout of its own host")
            .patch(
                "cluster",
                "HostRegistry",
                "return Math.max(ofMember, clusterFireTimeout.get().orElse(0));",
                "return 0;")
            .inScene(Scenes.SITE)
            .from(41)
            .causing("two-holders"),
        Mutant.of("split: leases are granted on split storage")
            .patch("engine", "lockspace.SplitWatch", "if (renewals.isSplit()) {", "if (false) {")
            .inScene(Scenes.SPLIT_UNTIL_FENCED)
            .causing("two-holders"),
        Mutant.of("split: a restarted daemon forgets the split")
            .patch(
                "engine",
                "lockspace.SplitWatch",
                "renewals.recall(saved);",
                "renewals.recall(Set.of());")
            .inScene(Scenes.SPLIT_UNTIL_FENCED)
            .causing("two-holders"),
        Mutant.of("split: a read counts that began before the confirmation")
            .patch(
                "engine",
                "lockspace.ConfirmedRenewals",
                " && renewals.getFirst().at() < started",
                "")
            .from(4)
            .with(SPLIT_WATCH, SLOW_IO)
            .causing("false-alarm"),
        Mutant.of("outage: a lease is prolonged without promises")
            .from(28)
            .patch(
                "engine",
                "lockspace.LeaseTerm",
                "credits.values().stream().reduce(Math.min(step, limit()), Math::min)",
                "Math.min(step, limit())")
            .with(OUTAGE_TERMS, PATH_LOSS)
            .causing("two-holders"),
        Mutant.of("outage: a witness forgets its promise")
            .patch("engine", "lockspace.Witness", "promised.merge(hostId, until, Math::max);", "")
            .inScene(Scenes.PROMISES)
            .causing("two-holders"),
        Mutant.of("outage: a lease is prolonged beyond the long time")
            .patch("engine", "lockspace.LeaseTerm", "Math.min(step, limit())", "step")
            .inScene(Scenes.ANNOUNCED_OUTAGE)
            .causing("two-holders"),
        Mutant.of("outage: a host that is no witness uses the short time")
            .patch("engine", "lockspace.Witness", "terms.witnesses().contains(ownHostId) && ", "")
            .inScene(Scenes.ANNOUNCED_OUTAGE)
            .causing("two-holders"),
        Mutant.of("outage: the successor of a farewell uses the short time")
            .patch("engine", "lockspace.Witness", " && !doubted().contains(hostId)", "")
            .inScene(Scenes.FAREWELL)
            .causing("two-holders"),
        Mutant.of("outage: a restarted witness assumes no promise")
            .patch("engine", "lockspace.Witness", "Math.max(assumed, ", "Math.max(Long.MIN_VALUE, ")
            .inScene(Scenes.RESTARTED_WITNESS)
            .causing("two-holders"),
        Mutant.of("outage: the record of a join is no claim")
            .patch("ondisk", "LeaderRecord", "hasFlag(COMPARE_AND_WRITE) ? 0 : CLAIM", "0")
            .inScene(Scenes.LATE_CLAIM)
            .causing("two-holders"),
        Mutant.of("outage: a host that leaves waits only for hosts that are overdue")
            .patch(
                "engine",
                "lockspace.OutageKeeper",
                "slowest.multipliedBy(5).dividedBy(2)",
                "round().multipliedBy(2)")
            .inScene(Scenes.EARLY_FAREWELL)
            .causing("stopped"),
        Mutant.of("outage: a host that has never answered is a witness")
            .patch(
                "engine",
                "lockspace.OutageKeeper",
                "proven.isEmpty() ? candidates : proven",
                "candidates")
            .inScene(Scenes.HOST_WITHOUT_KEY)
            .causing("stopped"),
        Mutant.of("outage: an empty directory before the outage loses the lockspace")
            .patch(
                "engine",
                "lockspace.NamedFile",
                "isPromised = lockspace.outages().isPromised();",
                "isPromised = false;")
            .inScene(Scenes.BOOTING_FILE_SERVER)
            .causing("stopped"),
        Mutant.of("isolation: the back-off of TCP is forgotten")
            .patch("engine", "outage.OutagePolicy", ".plus(backOff)", "")
            .inScene(Scenes.LONGEST_ISOLATION)
            .causing("stopped"),
        Mutant.of("isolation: the age of the last renewal is forgotten")
            .patch("engine", "outage.OutagePolicy", ".plus(timing.io().multipliedBy(4))", "")
            .inScene(Scenes.LONGEST_ISOLATION)
            .causing("stopped"),
        Mutant.of("isolation: renewals slow down with the short time")
            .patch(
                "engine",
                "lockspace.LeaseTerm",
                "Collections.min(List.of(validFor(counted), timing.renewalFail()))",
                "validFor(counted)")
            .inScene(Scenes.LONGEST_ISOLATION)
            .causing("stopped"),
        Mutant.of("isolation: the terms end at once")
            .patch(
                "engine",
                "lockspace.LeaseTerm",
                "granted > timing.renewalFail().toSeconds()",
                "false")
            .inScene(Scenes.LOWERED_TOLERANCE)
            .causing("two-holders"),
        Mutant.of("isolation: the short time is lowered at once")
            .patch(
                "engine",
                "lockspace.LeaseTerm",
                "Math.max(it.shortTime(), granted)",
                "it.shortTime()")
            .inScene(Scenes.LOWERED_TOLERANCE)
            .causing("two-holders"),
        Mutant.of("isolation: a join waits only 8N for the guests of its predecessor")
            .patch("lease", "DeltaAcquire", "seen + extra.toNanos()", "seen")
            .inScene(Scenes.JOIN_BESIDE_A_KEPT_GUEST)
            .causing("two-holders"),
        Mutant.of("isolation: a host relies on its whole short time, whatever the drift")
            .patch("lease", "Timing", " - Math.ceilDiv(beyond, DRIFT_DIVISOR))", ")")
            .inTheWorstCase(Way.ISOLATED_OWNER, 10, 3000)
            .causing("two-holders"),
        Mutant.of("isolation: a restarted witness assumes a promise of the whole short time")
            .patch(
                "engine",
                "lockspace.Witness",
                "limited(Duration.ofSeconds(terms.shortTime()), record)",
                "Duration.ofSeconds(terms.shortTime()).toNanos()")
            .inScene(Scenes.WITNESS_RESTARTED_IN_ISOLATION)
            .causing("liveness"),
        Mutant.of("fence: a host that has lost the network does not hurry")
            .patch(
                "engine",
                "lockspace.RenewalLoop",
                "detector()::isHurried",
                "() -> lockspace.spec().hostId() == 1 && detector().isHurried()")
            .inFencingSeeds()
            .causing("early-fence"),
        Mutant.of("fence: a ping does not end a suspicion")
            .patch(
                "engine",
                "lockspace.FailureDetector",
                "peer.answersPings = true; peer.acquit();",
                "peer.answersPings = true; peer.lostPings += 4;")
            .inFencingSeeds()
            .causing("early-fence"),
        Mutant.of("fence: a host that has never answered a ping is suspected")
            .patch(
                "engine",
                "lockspace.FailureDetector",
                "peer.answersPings ? State.SUSPECTED : State.UNPREPARED",
                "State.SUSPECTED")
            .inScenario("fencing/a-host-that-drops-pings-is-not-fenced-at-once.txt")
            .causing("early-fence"),
        Mutant.of("fence: a question does not end a suspicion")
            .patch("engine", "lockspace.SplitWatch", "detector.heard(question.asker());", "")
            .inFencingSeeds()
            .from(3)
            .causing("early-fence"),
        Mutant.of("fence: a renewal does not end a suspicion")
            .patch("engine", "lockspace.FailureDetector", "|| hasRenewed(peer, record.get())", "")
            .inFencingSeeds()
            .causing("early-fence"),
        Mutant.of("fence: a host whose storage hangs counts as prepared")
            .patch(
                "engine",
                "lockspace.FailureDetector",
                "answer.isPrepared() ? State.PREPARED : State.UNPREPARED",
                "State.PREPARED")
            .inFencingSeeds()
            .from(5)
            .causing("early-fence"),
        Mutant.of("fence: slow renewals count as prompt")
            .patch(
                "engine",
                "lockspace.FailureDetector",
                "!hasSucceeded || isOver(begun, PROMPT)",
                "!hasSucceeded")
            .inScenario("fencing/the-ports-of-a-switch-come-back-one-by-one.txt")
            .causing("early-fence"),
        Mutant.of("fence: the last of several missing hosts counts as silent")
            .patch(
                "engine",
                "lockspace.FailureDetector",
                "peer.state == State.SUSPECTED && isAnotherMissing(peer)",
                "false")
            .inScenario("fencing/a-switch-of-two-hosts-comes-back.txt")
            .causing("early-fence"),
        Mutant.of("fence: a silent host waits like any other")
            .patch(
                "cluster",
                "fence.Fencer",
                "isSilent() && attempts.mayTryAtOnce(seen.timestamp())",
                "false")
            .inFencingSeeds()
            .causing("slow-failover"),
        Mutant.of("outage: the watchdog is not told of a promise")
            .patch(
                "engine",
                "lockspace.LeaseTerm",
                "expirySeconds = Math.max(expirySeconds, seconds + (end - now) / SECOND);",
                "")
            .with(COMMON_OUTAGE)
            .causing("stopped"));
  }
}
