// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.WatchdogChoice;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.linux.SystemProgram;
import dev.leasehold.linux.watchdog.KernelWatchdogs;
import dev.leasehold.linux.watchdog.WatchdogFacts;
import dev.leasehold.linux.watchdog.WatchdogUsers;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Checks the watchdog, which resets this host when a guest that lost its leases cannot be killed.
 */
final class WatchdogCheck {
  private static final String WDMD = "/run/wdmd/wdmd.sock";

  private static final String WITHOUT =
      ": a guest that lost its leases and hangs in the kernel may write later, when another host"
          + " has its disk";

  private static final String LOAD_SOFTDOG =
      "load the driver of a hardware watchdog, or softdog with: leasehold setup DIRECTORY";

  private WatchdogCheck() {}

  static CheckResult of(HostEnvironment host, LeaseholdConfig config) {
    WatchdogChoice choice = config.watchdog();
    if (choice == WatchdogChoice.NONE) {
      return Topic.WATCHDOG.unsafe(
          ProblemKind.NO_WATCHDOG,
          "watchdog = \"none\"" + WITHOUT,
          "run wdmd and set watchdog = \"auto\"; to accept the risk, add --accept watchdog");
    }
    boolean wdmd = choice != WatchdogChoice.DEVICE && host.listens(WDMD);
    String path = config.watchdogDevice();
    KernelWatchdogs devices = new KernelWatchdogs(host.root());
    if (wdmd) {
      return ofWdmd(devices, config);
    }
    List<String> candidates = devices.candidates(path);
    boolean device = !candidates.isEmpty();
    if (choice != WatchdogChoice.WDMD && device) {
      return ofDevices(host, devices, candidates);
    }
    return Topic.WATCHDOG.unsafe(
        ProblemKind.NO_WATCHDOG,
        (choice == WatchdogChoice.DEVICE
                ? "there is no device " + path
                : "wdmd does not run" + (device ? "" : ", and there is no watchdog device"))
            + WITHOUT,
        choice == WatchdogChoice.WDMD
            ? "load a watchdog driver (softdog at least) and start wdmd"
            : LOAD_SOFTDOG);
  }

  /** Checks the devices without opening one, which would start its timer. */
  private static CheckResult ofDevices(
      HostEnvironment host, KernelWatchdogs devices, List<String> candidates) {
    WatchdogUsers users = WatchdogUsers.of(host.root());
    Optional<CheckResult> rivalry =
        Files.isDirectory(host.file("/run/systemd/system"))
            ? rivalryWithSystemd(users, SystemProgram.within(10))
            : Optional.empty();
    if (rivalry.isPresent()) {
      return rivalry.get();
    }
    List<String> faults = new ArrayList<>();
    for (String path : candidates) {
      WatchdogFacts facts = devices.facts(path);
      Optional<String> fault =
          devices.isDevice(path)
              ? users.unusableReason(devices.realPath(path), facts)
              : Optional.of(path + " is not a device");
      if (fault.isEmpty()) {
        return Topic.WATCHDOG.ok(
            "wdmd does not run, and there is a device %s%s, which the daemon's guard feeds"
                .formatted(path, facts.identity().isEmpty() ? "" : " (" + facts.identity() + ")"));
      }
      faults.add(fault.get());
    }
    return Topic.WATCHDOG.unsafe(
        ProblemKind.NO_WATCHDOG, String.join("; ", faults) + WITHOUT, LOAD_SOFTDOG);
  }

  private static CheckResult ofWdmd(KernelWatchdogs devices, LeaseholdConfig config) {
    Optional<String> late = devices.lateDeviceOfWdmd(config.watchdogFireTimeout());
    if (late.isPresent()) {
      return Topic.WATCHDOG.unsafe(
          ProblemKind.NO_WATCHDOG,
          "wdmd runs, but the watchdog %s (%s) may reset this host only after twice its timeout"
                  .formatted(late.get(), devices.facts(late.get()).identity())
              + WITHOUT,
          "give wdmd another device with its option -w, or do without wdmd: set watchdog ="
              + " \"auto\", run \"systemctl mask wdmd\", and drain and reboot this host");
    }
    String path = WatchdogUsers.of(devices.root()).deviceOfWdmd().orElse(config.watchdogDevice());
    return devices.facts(path).stoppable()
        ? Topic.WATCHDOG.ok("wdmd runs")
        : unstoppable(path, config);
  }

  private static CheckResult unstoppable(String path, LeaseholdConfig config) {
    return Topic.WATCHDOG.warning(
        "wdmd runs, but the watchdog %s cannot be stopped once it runs (nowayout): this host is reset %s s after wdmd ends, even after a clean exit, unless it is started again by then"
            .formatted(path, config.watchdogFireTimeout()),
        "load the watchdog's driver with nowayout=0, or end wdmd only to start it again or to"
            + " reboot");
  }

  /**
   * Finds a systemd that waits for the guard's device. It would get the device when the guard
   * closes it for a reset.
   */
  static Optional<CheckResult> rivalryWithSystemd(WatchdogUsers users, SystemProgram programs) {
    return WatchdogUsers.deviceOfSystemd(programs)
        .filter(users.ofGuard()::contains)
        .map(path ->
            Topic.WATCHDOG.unsafe(
                "systemd waits for the watchdog device "
                    + path
                    + ", and would feed it when a reset is due"
                    + WITHOUT,
                "set RuntimeWatchdogSec=0 in systemd's system.conf, and run: systemctl"
                    + " daemon-reload"));
  }
}
