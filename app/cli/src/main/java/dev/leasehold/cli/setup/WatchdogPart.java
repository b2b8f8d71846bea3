// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.WatchdogChoice;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.guests.check.Surroundings;
import dev.leasehold.guests.check.WatchdogCheck;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.Set;

/**
 * Plans the watchdog. A unit loads softdog unless udev has loaded the driver of a hardware
 * watchdog. An entry in modules-load.d could not do that: it would come before the hardware's
 * driver, and it is skipped where the distribution has blacklisted softdog.
 */
final class WatchdogPart {
  private static final String UNIT = "leasehold-watchdog@softdog.service";
  private static final String DEVICE = LeaseholdConfig.USUAL_WATCHDOG_DEVICE;

  private WatchdogPart() {}

  static void addTo(Plan plan, Site site, Choices choices) throws Failure {
    SetupHost machine = site.machine();
    if (choices.watchdog() == Choices.Choice.OFF
        || site.config().watchdog() == WatchdogChoice.NONE
        || !site.config().watchdogDevice().equals(DEVICE)) {
      return;
    }
    boolean isWanted = choices.watchdog().isWanted(site);
    boolean hasWdmd = Surroundings.listens(machine.file("/run/wdmd/wdmd.sock"));
    if (Files.exists(machine.file(DEVICE))) {
      if (!hasWdmd && !site.isConfigured()) {
        requireFree(machine);
      }
      // A softdog that somebody has loaded by hand would be missing after the next boot.
      if (isWanted
          && Files.exists(machine.file("/sys/module/softdog/initstate"))
          && !isEnabled(machine)
          && !hasOtherDriver(machine)) {
        plan.step(
            "softdog is loaded at boot, unless there is a hardware watchdog (" + UNIT + ")",
            _ -> machine.programs().must("systemctl", "--quiet", "enable", UNIT));
      }
      return;
    }
    if (hasWdmd) {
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

  /**
   * Fails if another program uses the device. Only one program can open it, so the daemon would not
   * join, and libvirt would start no guest after the setup.
   */
  private static void requireFree(SetupHost machine) throws Failure {
    if (systemdUsesDevice(machine)) {
      throw inUse(
          "systemd",
          "Set RuntimeWatchdogSec=0 in systemd's system.conf and run \"systemctl daemon-reexec\","
              + " or name another device as watchdog_device in "
              + machine.conf());
    }
    Optional<String> other = WatchdogCheck.otherUser(machine.root(), DEVICE);
    if (other.isPresent()) {
      throw inUse(
          other.get(),
          "Stop that program, or name another device as watchdog_device in " + machine.conf());
    }
  }

  private static Failure inUse(String program, String remedy) {
    return new Failure(
        ExitCode.BAD_CONFIGURATION,
        "%s uses the watchdog %s, so Leasehold's daemon could not open it, and no guest could start\n%s. Then run this again."
            .formatted(program, DEVICE, remedy));
  }

  /** Whether systemd has the device open, or opens it as soon as it appears. */
  private static boolean systemdUsesDevice(SetupHost machine) {
    return !Set.of("", "0", "infinity").contains(ofSystemd(machine, "RuntimeWatchdogUSec"))
        && Set.of("", DEVICE, DEVICE + "0").contains(ofSystemd(machine, "WatchdogDevice"));
  }

  private static String ofSystemd(SetupHost machine, String property) {
    return machine.programs().run("systemctl", "show", "--value", "-p", property).out().strip();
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
    if (systemdUsesDevice(machine)) {
      return Optional.of("systemd would take it; set RuntimeWatchdogSec=0 in its system.conf");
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
