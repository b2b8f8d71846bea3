// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.WatchdogChoice;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.libvirt.check.HostEnvironment;
import dev.leasehold.linux.watchdog.KernelWatchdogs;
import dev.leasehold.linux.watchdog.WatchdogDevice;
import dev.leasehold.linux.watchdog.WatchdogFacts;
import dev.leasehold.linux.watchdog.WatchdogUsers;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Plans the watchdog. Unless a device passes a trial, a unit loads softdog. An entry in
 * modules-load.d could not do that: it would come before the hardware's driver, and it is skipped
 * where the distribution has blacklisted softdog.
 */
final class WatchdogPart {
  private static final String UNIT = "leasehold-watchdog@softdog.service";
  private static final String DEVICE = LeaseholdConfig.DEFAULT_WATCHDOG_DEVICE;

  private WatchdogPart() {}

  static void addTo(Plan plan, SiteSurvey site, Choices choices) throws Failure {
    SetupHost machine = site.machine();
    if (choices.options().noWatchdog || site.config().watchdog() == WatchdogChoice.NONE) {
      return;
    }
    String configured = site.config().watchdogDevice();
    if (HostEnvironment.listens(machine.file("/run/wdmd/wdmd.sock"))
        || hasUsableDevice(plan, site)) {
      // A softdog that somebody has loaded by hand would be missing after the next boot.
      if (configured.equals(DEVICE)
          && isSoftdogLoaded(machine)
          && !isEnabled(machine)
          && !hasOtherDriver(machine)) {
        plan.step(
            "softdog is loaded at boot (" + UNIT + ")",
            _ -> machine.programs().runOrFail("systemctl", "--quiet", "enable", UNIT));
      }
      return;
    }
    Optional<String> obstacle =
        configured.equals(DEVICE)
            ? obstacle(machine)
            : Optional.of("watchdog_device in " + machine.conf() + " names " + configured);
    if (obstacle.isPresent()
        && site.config().watchdog() == WatchdogChoice.DEVICE
        && !site.isConfigured()) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          "no guest could start: %s has watchdog = \"device\", no device can be used, and softdog cannot help, because %s\nMend that, or set watchdog = \"auto\". Then run this again."
              .formatted(machine.conf(), obstacle.get()));
    }
    if (obstacle.isPresent()) {
      plan.note(
          "this host has no watchdog, and softdog cannot be loaded, because "
              + obstacle.get()
              + ". Its guests fail over only after it is fenced.");
    } else {
      plan.step(
          "softdog is loaded as the watchdog, now and at boot (" + UNIT + ")",
          terminal -> load(machine, terminal));
    }
  }

  /**
   * Returns whether the guard could use one of the host's devices. If it could not, the plan says
   * why.
   */
  private static boolean hasUsableDevice(Plan plan, SiteSurvey site) {
    KernelWatchdogs devices = new KernelWatchdogs(site.machine().root());
    WatchdogUsers users = WatchdogUsers.of(site.machine().root());
    List<String> faults = new ArrayList<>();
    for (String path : devices.candidates(site.config().watchdogDevice())) {
      WatchdogFacts facts = devices.facts(path);
      // A trial would call off a reset that is due, or start a timer that nobody can stop.
      boolean mayTry =
          devices.isDevice(path)
              && facts.stoppable()
              && !users.guardRuns()
              && (facts.timer() == WatchdogFacts.Timer.STOPPED
                  || (facts.timer() == WatchdogFacts.Timer.UNKNOWN && !site.isConfigured()));
      Optional<String> fault =
          users
              .unusableReason(devices.realPath(path), facts)
              .or(() -> mayTry ? trial(devices, path, site) : Optional.empty());
      if (fault.isEmpty()) {
        return true;
      }
      faults.add(fault.get());
    }
    faults.forEach(fault -> plan.note("a watchdog is passed over: " + fault + "."));
    return false;
  }

  /**
   * Starts a device with the timeout of the host's files, stops it again, and returns what has
   * failed.
   */
  private static Optional<String> trial(KernelWatchdogs devices, String path, SiteSurvey site) {
    try {
      WatchdogDevice device = devices.open(path);
      try {
        device.setFireTimeout(site.files().withoutClusterSettings().config().watchdogFireTimeout());
      } finally {
        device.disarm();
      }
      return Optional.empty();
    } catch (IOException e) {
      return Optional.of(String.valueOf(e.getMessage()));
    }
  }

  private static boolean isSoftdogLoaded(SetupHost machine) {
    return Files.exists(machine.file("/sys/module/softdog/initstate"));
  }

  /** Whether systemd has the device open, or opens it as soon as it appears. */
  private static boolean systemdUsesDevice(SetupHost machine) {
    return WatchdogUsers.deviceOfSystemd(
            argv -> Optional.of(machine.programs().run(argv).out().lines().toList()))
        .equals(Optional.of(DEVICE));
  }

  /** Whether the administrator has enabled the unit for a driver that softdog would race with. */
  private static boolean hasOtherDriver(SetupHost machine) {
    try (DirectoryStream<Path> units =
        Files.newDirectoryStream(
            machine.file("/etc/systemd/system/multi-user.target.wants"), "leasehold-watchdog@*")) {
      return units.iterator().hasNext();
    } catch (IOException e) {
      return false;
    }
  }

  private static Optional<String> obstacle(SetupHost machine) {
    if (machine.programs().succeeds("systemd-detect-virt", "--quiet", "--container")) {
      return Optional.of("this host is a container");
    }
    if (systemdUsesDevice(machine)
        && (isSoftdogLoaded(machine) || !Files.exists(machine.file(DEVICE)))) {
      return Optional.of("systemd would take it; set RuntimeWatchdogSec=0 in its system.conf");
    }
    if (isSoftdogLoaded(machine)) {
      return Optional.of("it is loaded already");
    }
    return machine.programs().succeeds("modprobe", "--dry-run", "softdog")
        ? Optional.empty()
        : Optional.of("modprobe does not find that module; install the kernel's extra modules");
  }

  /**
   * If softdog fails to load, the setup continues, because leases protect the disks without it,
   * too.
   */
  private static void load(SetupHost machine, Terminal terminal) throws Failure {
    machine.programs().runOrFail("systemctl", "--quiet", "enable", UNIT);
    if (!machine.programs().succeeds("systemctl", "restart", UNIT)) {
      terminal.printError(
          "softdog was not loaded, so this host has no watchdog; see: journalctl -u " + UNIT);
    }
  }

  /** Adds the step that undoes {@link #addTo}. It must come after the stop of the daemon. */
  static void addRemovalTo(Plan plan, SetupHost machine) {
    if (isEnabled(machine)) {
      plan.step(
          "softdog is unloaded, and not loaded at boot",
          _ -> {
            machine.programs().runOrFail("systemctl", "--quiet", "disable", "--now", UNIT);
            // The kernel refuses this while another program uses softdog, and that is no fault.
            boolean _ = machine.programs().succeeds("modprobe", "--remove", "softdog");
          });
    }
  }

  private static boolean isEnabled(SetupHost machine) {
    return machine.programs().succeeds("systemctl", "--quiet", "is-enabled", UNIT);
  }
}
