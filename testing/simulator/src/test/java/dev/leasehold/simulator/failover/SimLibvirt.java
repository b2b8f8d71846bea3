// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestRecord.End;
import dev.leasehold.guests.failover.Restarter;
import dev.leasehold.guests.failover.StoreLives;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.simulator.host.SimProcess;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** A model of libvirt on one host, whose guests get real leases from the engine. */
final class SimLibvirt {
  static final CreatePolicy CREATION = CreatePolicy.DEFAULT;

  /** For how long the destination of a migration waits for the leases of its source. */
  private static final Duration HANDOVER = Duration.ofSeconds(30);

  private final FailoverRun run;
  private final SimDaemon daemon;
  private final FailoverHost host;
  private final List<Qemu> processes = new ArrayList<>();

  SimLibvirt(FailoverRun run, SimDaemon daemon) {
    this.run = run;
    this.daemon = daemon;
    this.host = daemon.host();
  }

  List<Qemu> running() {
    return processes.stream().filter(Qemu::runs).toList();
  }

  Optional<Qemu> processOf(HolderId holder) {
    return processes.stream().filter(qemu -> qemu.holder().equals(holder)).findFirst();
  }

  long usedMemory() {
    return running().stream().mapToLong(qemu -> qemu.guest().memory()).sum();
  }

  /** The administrator starts a guest here, wherever else it may run. */
  void startByHand(Vm guest) {
    command(guest, "virsh start", () -> start(guest, AcquireOptions.DEFAULT, Optional.empty()));
  }

  /** The administrator migrates a guest to this host. */
  void receive(Qemu source) {
    if (source.host().equals(host)) {
      return;
    }
    command(
        source.guest(),
        "virsh migrate",
        () -> {
          if (source.runs() && daemon.lives().primary().member().isPresent()) {
            migrate(source);
          }
        });
  }

  private void migrate(Qemu source) throws IOException, LeaseException {
    SimDaemon from = source.host().daemon().orElseThrow();
    source.stopCpus();
    source.got(List.of());
    from.spawn("hand-over", () -> from.manager().leases().releaseAll(source.holder()));
    run.ambush(source.host(), source.guest());
    try {
      start(source.guest(), AcquireOptions.DEFAULT.waitingUpTo(HANDOVER), Optional.empty());
      run.count("migration");
    } finally {
      source.end(End.ON_PURPOSE);
    }
  }

  private void command(Vm guest, String name, SimDaemon.Work work) {
    if (host.room() < guest.memory()) {
      return;
    }
    daemon.spawn(
        name + " " + guest,
        () -> {
          host.say(name + " " + guest);
          guest.commandBegins();
          try {
            work.run();
          } finally {
            guest.commandEnds();
          }
        });
  }

  /**
   * Starts a guest as libvirt and the daemon do it together, and throws if that fails.
   *
   * @param failover the record by which the restarter starts the guest; empty for a person's start
   */
  void start(Vm guest, AcquireOptions options, Optional<GuestRecord> failover)
      throws IOException, LeaseException {
    if (processes.stream().anyMatch(it -> it.guest().equals(guest))) {
      throw new IOException("the guest has a process here");
    }
    SimProcess process = daemon.processes().start(guest.toString(), SimProcess.Temper.MEEK);
    HolderLabel label = HolderLabel.guest(guest.toString(), Optional.of(guest.uuid()));
    HolderId holder =
        daemon.manager().leases().register(process.id().pid(), Lifetime.PROCESS, label);
    Qemu qemu = new Qemu(host, guest, process, holder);
    processes.add(qemu);
    process.whenItEnds(() -> processes.remove(qemu));
    run.ambush(host, guest);
    try {
      acquire(qemu, options);
      if (failover.filter(begun -> !Restarter.follows(begun, qemu.leases())).isPresent()) {
        throw new IOException("somebody else has had a disk since the guest was lost");
      }
      daemon.keeper().got(qemu);
      daemon.tasks().sleep(Duration.ofMillis(300));
      for (Vm.Disk disk : guest.disks()) {
        daemon.manager().lockspaces().ensureValid(Name.of(disk.store().lockspace()));
      }
      if (!process.alive() || daemon.isShuttingDown() || run.failsToStart()) {
        throw new IOException("QEMU has failed");
      }
      // Without a watchdog, a lease does not prove that its holder has ended. A person knows that.
      if (failover.isEmpty()
          && guest.running().filter(it -> !it.host().hasWatchdog()).isPresent()) {
        guest.isTakenInHand();
        throw new IOException("the administrator has seen the guest run");
      }
      qemu.startCpus(failover.isPresent());
    } finally {
      if (!qemu.runs()) {
        qemu.end(End.ON_PURPOSE);
      }
    }
  }

  private void acquire(Qemu qemu, AcquireOptions options) throws IOException {
    List<LeaseRequest> requests =
        qemu.guest().disks().stream()
            .map(
                disk ->
                    LeaseRequest.of(disk.lease(), HoldMode.EXCLUSIVE)
                        .forDisk(disk.name())
                        .creating(CREATION))
            .toList();
    switch (daemon
        .manager()
        .leases()
        .acquire(qemu.holder(), new AcquireRequest(requests, options))) {
      case AcquireResult.Granted _ ->
          qemu.got(
              StoreLives.held(
                  daemon.manager().leases().snapshot().leases(), qemu.process().id().pid()));
      case AcquireResult.Refused refused -> throw new IOException(refused.refusal().message());
    }
  }
}
