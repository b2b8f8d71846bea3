// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.libvirt.client.Halt;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.leases.OldCopy;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * Shuts down a guest that runs on this host, or destroys it if the request says so. For a guest
 * that runs nowhere, it records that no host is to restart it.
 */
final class Stop extends Operation {
  /** The process that is stopped. A later process of the guest is left alone. */
  private volatile Optional<RunId> run = Optional.empty();

  Stop(Job job) {
    super(job, job.request().subject());
  }

  /** Takes over the result of {@link #fields}. */
  void restore(Fields fields) throws DamagedRecordException {
    run = fields.find("pid").isPresent() ? Optional.of(RunId.in(fields)) : Optional.empty();
  }

  @Override
  Fields fields() {
    return run.map(it -> it.putInto(new Fields())).orElseGet(Fields::new);
  }

  @Override
  Optional<RequestOutcome> carryOut() throws IOException {
    String name = name();
    boolean isForced = job.request().has(Request.Flag.FORCE);
    if (phase() == Phase.PREPARING) {
      if (job.isCancelled()) {
        return Optional.of(Code.NOT_STOPPED.of(name, "the request was cancelled"));
      }
      if (job.desk()
          .before(this)
          .anyMatch(it -> !(it instanceof Stop || (it instanceof Move move && move.isQueued())))) {
        return Optional.of(Code.BUSY.of(name));
      }
      Optional<GuestProcess> process = job.desk().processOf(uuid);
      if (process.isEmpty()) {
        return Optional.of(cancelFailover());
      }
      Optional<String> obstacle = obstacle(process.get(), isForced);
      if (obstacle.isPresent()) {
        return Optional.of(Code.NOT_STOPPED.of(name, obstacle.get()));
      }
      run = process.map(GuestProcess::id);
      job.enter(this, Phase.SHUTTING_DOWN);
    }
    try {
      if (runs() && isForced) {
        moves().destroy(uuid);
      } else if (runs()) {
        moves().shutDown(uuid);
      }
    } catch (LibvirtException e) {
      // A libvirt that has not answered may still stop the guest.
      if (e.isRefusal() && runs()) {
        return Optional.of(Code.NOT_STOPPED.of(name, e.message()));
      }
    }
    boolean _ = await("the shutdown of " + name, SHUTDOWN, () -> !runs() || job.isCancelled());
    if (runs()) {
      return Optional.of(
          isForced || job.isCancelled()
              ? Code.NOT_STOPPED.of(name, "it was told to stop, and may still do so")
              : Code.NOT_SHUT_DOWN.of(
                  name, String.valueOf(SHUTDOWN.toMinutes()), ShellWord.of(name)));
    }
    return Optional.of(awaitRecord(name));
  }

  private Optional<String> obstacle(GuestProcess process, boolean isForced) {
    if (process.migrates() || process.isStarting()) {
      return Optional.of("it is starting or migrating; try again when that has ended");
    }
    // A destroy lets QEMU write to disks that a later process of the guest may have had.
    if (ports.processes().halts().get(process.guest()) == Halt.NOT_RESUMED) {
      return Optional.of("a failed migration has left it paused; see \"leasehold why GUEST\"");
    }
    int pid = process.guest().pid();
    if (!process.isRunning() && ports.leasesOf(pid).isEmpty()) {
      return Optional.of(
          "it is paused without leases, and a destroy would let it write to its disks; resume it first, or run on %s: %s"
              .formatted(here(), OldCopy.command(process.guest().name())));
    }
    return Optional.of("it is paused, and so cannot shut down; resume it, or add --force")
        .filter(_ -> !isForced && !process.isRunning());
  }

  private boolean runs() {
    return job.desk().processOf(uuid).filter(it -> it.id().matches(run.orElseThrow())).isPresent();
  }

  /** A guest is stopped only when its record says so, because a crash would restart it. */
  private RequestOutcome awaitRecord(String name) throws IOException {
    RunId stopped = run.orElseThrow();
    Predicate<GuestRecord> lacksEnd =
        it -> it.isOf(ports.machine(), stopped) && it.run().end() == End.NONE;
    boolean _ =
        await("the record of " + name, RECORDED, () -> readRecord().filter(lacksEnd).isEmpty());
    if (readRecord().filter(it -> it.run().end() != End.ON_PURPOSE).isEmpty()
        || controller().note().isCopy(stopped.pid())) {
      return Code.STOPPED.of(name, here());
    }
    return Code.NOT_STOPPED.of(
        name,
        "its process has ended, but that is not recorded as a stop, so it may be restarted; see"
            + " \"leasehold guests\", and try again");
  }

  /** Records a guest that provably runs nowhere as stopped. */
  private RequestOutcome cancelFailover() throws IOException {
    Optional<GuestRecord> record = readRecord();
    if (record.isEmpty()) {
      return Code.HAS_LEFT.of(name(), here());
    }
    Optional<Ports.Claim> claim = claim(record.get());
    if (claim.isEmpty()) {
      return Code.BUSY.of(name());
    }
    try (Ports.Claim _ = claim.get()) {
      Optional<String> mayRun = OverrideCheck.refusal(this);
      if (mayRun.isPresent()) {
        return Code.NOT_STOPPED.of(name(), mayRun.get());
      }
      GuestRecord lost = record.get();
      proceed("recording the stop of " + name());
      return lost.run().end() == End.ON_PURPOSE
              || controller().ledger().replace(lost, lost.ended(End.ON_PURPOSE))
          ? Code.STAYS_STOPPED.of(name())
          : Code.NOT_STOPPED.of(name(), "its record has just changed; try again");
    }
  }
}
