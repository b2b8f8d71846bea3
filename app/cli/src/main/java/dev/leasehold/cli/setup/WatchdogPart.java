// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.config.WatchdogChoice;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.guests.check.Surroundings;
import java.nio.file.Files;
import java.util.Optional;

/**
 * Plans the watchdog. A unit loads softdog unless udev has loaded the driver of a hardware
 * watchdog. An entry in modules-load.d could not do that: it would come before the hardware's
 * driver, and it is skipped where the distribution has blacklisted softdog.
 */
final class WatchdogPart {
  private static final String UNIT = "leasehold-watchdog@softdog.service";
  private static final String DEVICE = "/dev/watchdog";

  private WatchdogPart() {}

  static void addTo(Plan plan, Site site, Choices choices) {
    SetupHost machine = site.machine();
    if (choices.watchdog() == Choices.Choice.OFF
        || site.config().watchdog() == WatchdogChoice.NONE
        || !site.config().watchdogDevice().equals(DEVICE)) {
      return;
    }
    boolean isWanted = choices.watchdog().isWanted(site);
    if (Files.exists(machine.file(DEVICE))) {
      // A softdog that somebody has loaded by hand would be missing after the next boot.
      if (isWanted
          && Files.exists(machine.file("/sys/module/softdog/initstate"))
          && !isEnabled(machine)) {
        plan.step(
            "softdog is loaded at boot, unless there is a hardware watchdog (" + UNIT + ")",
            _ -> machine.programs().must("systemctl", "--quiet", "enable", UNIT));
      }
      return;
    }
    if (Surroundings.listens(machine.file("/run/wdmd/wdmd.sock"))) {
      return;
    }
    Optional<String> obstacle = obstacle(machine);
    if (obstacle.isPresent()) {
      plan.note(
          "this host has no watchdog, and softdog cannot be loaded, because "
              + obstacle.get()
              + ". Its guests fail over only after it is fenced.");
    } else if (isWanted) {
      plan.step(
          "softdog is loaded as the watchdog, now and at boot, unless there is a hardware watchdog"
              + " ("
              + UNIT
              + ")",
          terminal -> load(machine, terminal));
    } else {
      plan.note("this host has no watchdog. To load softdog, add --watchdog.");
    }
  }

  private static Optional<String> obstacle(SetupHost machine) {
    if (machine.programs().succeeds("systemd-detect-virt", "--quiet", "--container")) {
      return Optional.of("this host is a container");
    }
    return machine.programs().succeeds("modprobe", "--dry-run", "softdog")
        ? Optional.empty()
        : Optional.of("modprobe does not find that module; install the kernel's further modules");
  }

  /** A failure does not end the setup, because leases protect the disks without a watchdog, too. */
  private static void load(SetupHost machine, Terminal terminal) throws Failure {
    machine.programs().must("systemctl", "--quiet", "enable", UNIT);
    if (!machine.programs().succeeds("systemctl", "restart", UNIT)) {
      terminal.say(
          "softdog was not loaded, so this host has no watchdog; see: journalctl -u " + UNIT);
    }
  }

  /** Adds the step that undoes {@link #addTo}. It must come after the stop of the daemon. */
  static void addRemovalTo(Plan plan, SetupHost machine) {
    if (isEnabled(machine)) {
      plan.step(
          "softdog is unloaded, and not loaded at boot",
          _ -> {
            machine.programs().must("systemctl", "--quiet", "disable", "--now", UNIT);
            // The kernel refuses this while another program uses softdog, and that is no fault.
            boolean _ = machine.programs().succeeds("modprobe", "--remove", "softdog");
          });
    }
  }

  private static boolean isEnabled(SetupHost machine) {
    return machine.programs().succeeds("systemctl", "--quiet", "is-enabled", UNIT);
  }
}
