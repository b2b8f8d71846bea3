// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.Recovery;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.Mode;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.FileTree;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.ha.host.RestoredGuest;
import dev.leasehold.ha.maintenance.HostRecovery;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.libvirt.RunningGuest;
import dev.leasehold.linux.OwnName;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * The part of the setup that shows a {@link HostRecovery}, has it confirmed, and stops the daemon
 * for it. It runs before the other parts, and has a question of its own.
 */
final class RecoveryPart {

  private final SetupHost machine;
  private final ConfigFiles files;
  private final LeaseStore store;
  private final SetupOptions options;
  private final Terminal terminal;
  private final HostRecovery recovery;

  private Optional<List<String>> stillAwaited = Optional.empty();

  RecoveryPart(
      SetupHost machine,
      ConfigFiles files,
      LeaseStore store,
      SetupOptions options,
      Terminal terminal) {
    this.machine = machine;
    this.files = files;
    this.store = store;
    this.options = options;
    this.terminal = terminal;
    HostRecovery.Host host =
        new HostRecovery.Host(
            machine.system(),
            HostNames.displayName(OwnName.of(files.config().hostName())),
            machine.state(),
            machine.keyFile(),
            machine.settingsCopy());
    this.recovery = new HostRecovery(host, files.config(), store, options.recover);
  }

  /**
   * Recovers this host if that is due.
   *
   * @param isDaemonHealthy whether this host's daemon runs, and nothing keeps it from the store
   * @return false if the setup is to end here, after a dry run or a no
   */
  boolean run(boolean isDaemonHealthy) throws Failure {
    try {
      Optional<HostRecovery.Damage> damage = recovery.diagnose(isDaemonHealthy);
      if (damage.isEmpty()) {
        return true;
      }
      checkNewPath(damage.get().lockspace().isPresent());
      terminal.print("The lease store %s %s.\n".formatted(store.path(), damage.get().cause()));
      Path scratch = Files.createTempDirectory("leasehold-recovery");
      try {
        return recover(damage.get(), scratch);
      } finally {
        FileTree.remove(scratch);
      }
    } catch (LeaseFailure e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, e.message(), e);
    } catch (IOException | LeaseException | StorageException e) {
      throw new Failure(
          ExitCode.IO_ERROR,
          "the cluster in %s is not recovered: %s\nFix that, and run this command again."
              .formatted(store.path(), Reason.of(e)),
          e);
    }
  }

  /** The hosts that have yet to rejoin; empty unless {@link #run} has recovered this host. */
  Optional<List<String>> stillAwaited() {
    return stillAwaited;
  }

  /**
   * Warns if the store's path differs from the path that this host has used, and refuses a path
   * that looks mistyped.
   */
  private void checkNewPath(boolean hasLockspace) throws Failure {
    LeaseStore former = recovery.known().store();
    if (former.path().equals(store.path())) {
      return;
    }
    if (showsLockspace(former) && !hasLockspace) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          "%s has no lockspace, but this host's lease store %s has one\nCheck the path. If that storage is given up, unmount it first."
              .formatted(store.path(), former.path()));
    }
    terminal.print(
        "This host has had its leases in ANOTHER PLACE so far: %s.\n".formatted(former.path()));
  }

  /**
   * Whether the former store still has a lockspace. Storage that does not answer gives only a
   * warning, because its loss is the usual reason for a recovery.
   */
  private boolean showsLockspace(LeaseStore former) {
    try {
      return former.lockspace().isPresent();
    } catch (LeaseException e) {
      if (!Reason.isNoAnswer(e)) {
        return former.hasLockspace();
      }
      terminal.printError(
          "%s does not answer, so it is not known whether a host still uses it; make sure that its storage is switched off"
              .formatted(former.path()));
      return false;
    }
  }

  private boolean recover(HostRecovery.Damage damage, Path scratch)
      throws Failure, IOException, LeaseException, LeaseFailure, StorageException {
    requireNoGuest();
    HostRecovery.Steps steps = recovery.plan(damage, options.off, scratch);
    warnOfUnknownHosts(steps.hosts());
    terminal.print(planText(steps));
    if (options.dryRun || !askForConfirmation()) {
      return false;
    }
    requireNoGuest(); // A guest may have started while the question was open.
    machine.programs().runOrFail("systemctl", "--quiet", "stop", "leasehold.service");
    try {
      if (damage.begun().isEmpty()) {
        requireNoLiveHost();
        if (!store.hasLockspace()) {
          createLockspace(steps.cluster());
        }
      }
      stillAwaited = Optional.of(recovery.carryOut(steps, terminal::printError));
    } finally {
      terminal.endProgress();
      boolean _ = machine.programs().succeeds("systemctl", "restart", "leasehold.service");
    }
    terminal.print("This host is recovered.\n");
    return true;
  }

  private void requireNoGuest() throws Failure {
    HolderNames running = new HolderNames();
    RunningGuest.allWriters(ConfigFiles.RUNNING_GUESTS).stream()
        .filter(it -> !it.hasOnlyLocalImages(files.config().localDisks()))
        .forEach(it -> running.addGuest(it.name()));
    if (!running.isEmpty()) {
      throw new Failure(
          ExitCode.LEASE_BUSY,
          "%s here, perhaps on the former storage\nEnd %s first, with \"virsh destroy\" if the disks were replaced."
              .formatted(running.describe("runs", "run"), running.pronoun()));
    }
  }

  private void warnOfUnknownHosts(List<String> hosts) {
    for (String host : options.off) {
      if (!hosts.contains(host)) {
        terminal.printError(
            "--off %s: the recovery does not wait for such a host; it waits for: %s"
                .formatted(Printable.line(host), Printable.line(String.join(", ", hosts))));
      }
    }
  }

  // ---- the question ----

  private String planText(HostRecovery.Steps steps) {
    Plan plan = new Plan();
    String id = steps.guests().machine();
    if (steps.damage().lockspace().isPresent()
        && steps.examined().stream()
            .anyMatch(it -> it.treatment(id) == RestoredGuest.Treatment.HOLD)) {
      plan.note(
          "a guest that stays down may have files of two times. NEVER start it on an overlay that"
              + " is newer than the restored image below it. If you have copied the backup over"
              + " existing files, restore it again into empty directories, and repeat this"
              + " command. Otherwise check the guest's disks as recovery.md explains.");
    }
    plan.announce("this host rejoins the cluster, which keeps its key and its settings");
    for (RestoredGuest guest : steps.examined()) {
      plan.announce("guest " + guest.name() + " " + outcome(guest, id));
    }
    if (!steps.examined().isEmpty()) {
      plan.announce("saved memory of these guests is put aside, and all that is replaced is kept");
    }
    options.off.forEach(host -> plan.announce("host " + host + " counts as powered off"));
    if (!steps.awaited().isEmpty()) {
      plan.announce(
          "no guest with a shared disk starts until this command has also run on "
              + String.join(", ", steps.awaited()));
    }
    return plan.text();
  }

  private static String outcome(RestoredGuest guest, String id) {
    String host = guest.record().map(it -> it.run().host()).orElse("");
    String start =
        guest.record().filter(GuestRecord::wantsFailover).map(_ -> "; HA starts it").orElse("");
    return switch (guest.treatment(id)) {
      case KEEP -> "was last on host " + host + ", and needs no change here" + start;
      case RESTORE -> "gets the definition and the firmware state of its restored record" + start;
      case GIVE_BACK -> "is undefined here, because its record has it on host " + host + start;
      case LOCAL -> "is a local guest by now, and stays as it is";
      case HOLD -> "STAYS DOWN until you start it by hand, because " + guest.doubt().orElseThrow();
    };
  }

  private boolean askForConfirmation() throws Failure {
    if (options.yes && options.recover) {
      return true;
    }
    terminal.print(
        "Only you can know that this is the right storage, that its images and its leases are"
            + " completely restored from the same backup, and that no host uses the former storage"
            + " any more.\n");
    Optional<String> answer =
        options.yes ? Optional.empty() : terminal.ask("Type \"recover\" to confirm that: ");
    if (answer.isEmpty()) {
      throw new UsageException(
          "the recovery is not confirmed, so nothing was changed\n"
              + "Run this in a terminal without --yes, or give both --recover and --yes.");
    }
    boolean isYes = answer.get().strip().equals("recover");
    terminal.print(isYes ? "" : "Nothing was changed.\n");
    return isYes;
  }

  // ---- the store ----

  private void requireNoLiveHost() throws Failure, LeaseException {
    for (LeaseStore used : recovery.stores()) {
      terminal.progress("making sure that no host uses " + used.path());
      Optional<String> live =
          (used.equals(store) ? store.hasLockspace() : showsLockspace(used))
              ? Recovery.liveHost(
                  machine.system(), used, files.config().timing(), HostPorts.pause())
              : Optional.empty();
      if (live.isPresent()) {
        throw new Failure(
            ExitCode.LEASE_BUSY,
            "host %s still uses %s, so nothing was changed\nEnd its guests, run \"systemctl stop leasehold\" there, and then run this again."
                .formatted(Printable.line(live.get()), used.path()));
      }
    }
  }

  private void createLockspace(UUID cluster)
      throws IOException, LeaseException, LeaseFailure, StorageException {
    LeaseholdConfig config = files.config();
    boolean isCluster = Mode.of(config, machine.keyFile()) == Mode.CLUSTER;
    boolean survivesOutages =
        recovery.known().hadLeaseholdFormat().orElse(isCluster && !machine.usesPlugin());
    Recovery.createLockspace(
        store,
        new LeaseStore.FirstLockspace(
            cluster, config.ioTimeout(), survivesOutages, machine.daemonUser()),
        config);
  }
}
