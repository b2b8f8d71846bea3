// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.check;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.WatchdogChoice;
import dev.leasehold.cluster.fault.Finding;
import dev.leasehold.cluster.fault.Finding.Topic;
import dev.leasehold.linux.watchdog.WatchdogFacts;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;

/**
 * Checks the watchdog, which resets this host when a guest that lost its leases cannot be killed.
 */
public final class WatchdogCheck {
  private static final String WDMD = "/run/wdmd/wdmd.sock";
  private static final int TYPE = 0170000;
  private static final int CHARACTER_DEVICE = 0020000;
  private static final String WITHOUT =
      ": a guest that lost its leases and hangs in the kernel may write later, when another host"
          + " has its disk";

  private WatchdogCheck() {}

  static Finding of(Surroundings host, LeaseholdConfig config) {
    WatchdogChoice choice = config.watchdog();
    if (choice == WatchdogChoice.NONE) {
      return Finding.unsafe(
          Topic.WATCHDOG,
          "watchdog = \"none\"" + WITHOUT,
          "run wdmd and set watchdog = \"auto\"; to accept the risk, add --accept watchdog");
    }
    boolean wdmd = choice != WatchdogChoice.DEVICE && host.listens(WDMD);
    String path = config.watchdogDevice();
    if (wdmd) {
      return isStoppable(host, path)
          ? Finding.ok(Topic.WATCHDOG, "wdmd runs")
          : unstoppable("wdmd runs, but the watchdog " + path, config, "wdmd");
    }
    boolean device = Files.exists(host.file(path));
    if (choice != WatchdogChoice.WDMD && device) {
      return device(host, config, path);
    }
    return Finding.unsafe(
        Topic.WATCHDOG,
        (choice == WatchdogChoice.DEVICE
                ? "there is no device " + path
                : "wdmd does not run" + (device ? "" : ", and there is no watchdog device"))
            + WITHOUT,
        "load a watchdog driver (softdog at least) and start wdmd");
  }

  /** Checks the watchdog device without opening it, which would start the watchdog. */
  private static Finding device(Surroundings host, LeaseholdConfig config, String path) {
    int mode;
    try {
      mode = (int) Files.getAttribute(host.file(path), "unix:mode");
    } catch (IOException | UnsupportedOperationException e) {
      return Finding.warning(
          Topic.WATCHDOG,
          "the watchdog device " + path + " cannot be inspected: " + Reason.of(e),
          "run this as root");
    }
    if ((mode & TYPE) != CHARACTER_DEVICE) {
      return Finding.unsafe(
          Topic.WATCHDOG,
          "watchdog_device " + path + " is not a device" + WITHOUT,
          "set watchdog_device to the watchdog's device, usually /dev/watchdog");
    }
    Optional<String> rival = otherUser(host.root(), path);
    if (rival.isPresent()) {
      return Finding.unsafe(
          Topic.WATCHDOG,
          "%s has the watchdog device %s open, so the daemon cannot use it%s"
              .formatted(rival.get(), path, WITHOUT),
          "make that program close the device (for systemd, set RuntimeWatchdogSec=0), or name"
              + " another device as watchdog_device");
    }
    String found =
        "wdmd does not run, and there is a device %s%s, which the daemon uses directly"
            .formatted(path, identity(host, path));
    return isStoppable(host, path)
        ? Finding.ok(Topic.WATCHDOG, found)
        : unstoppable(found + "; it", config, "the daemon");
  }

  /**
   * Names the process, other than Leasehold's daemon, that has a watchdog device open. The kernel
   * lets only one process open the device. Only root can find that process.
   *
   * @param root the parent of {@code /proc}
   */
  public static Optional<String> otherUser(Path root, String device) {
    List<String> first = List.of("/dev/watchdog", "/dev/watchdog0");
    List<String> names = first.contains(device) ? first : List.of(device);
    Path proc = root.resolve("proc");
    for (Path process : entries(proc, "[0-9]*")) {
      try {
        // /proc belongs to root. Other users can give any file that name in a mount namespace.
        if (Files.getOwner(process).equals(Files.getOwner(proc))) {
          List<String> files = openFiles(process);
          boolean isDaemon = files.stream().anyMatch(file -> file.endsWith("/sanlock.pid"));
          if (!isDaemon && !Collections.disjoint(files, names)) {
            String program = Files.readString(process.resolve("comm")).strip();
            return Optional.of("%s (pid %s)".formatted(program, process.getFileName()));
          }
        }
      } catch (IOException e) {
        // The process has exited.
      }
    }
    return Optional.empty();
  }

  private static List<String> openFiles(Path process) {
    List<String> files = new ArrayList<>();
    for (Path descriptor : entries(process.resolve("fd"), "*")) {
      try {
        files.add(Files.readSymbolicLink(descriptor).toString());
      } catch (IOException e) {
        // The process has closed that descriptor.
      }
    }
    return files;
  }

  private static List<Path> entries(Path directory, String glob) {
    List<Path> found = new ArrayList<>();
    try (DirectoryStream<Path> entries = Files.newDirectoryStream(directory, glob)) {
      entries.forEach(found::add);
    } catch (IOException | DirectoryIteratorException e) {
      // The process has exited, or this user may not inspect it.
    }
    return found;
  }

  private static boolean isStoppable(Surroundings host, String path) {
    return WatchdogFacts.of(host.file(WatchdogFacts.WATCHDOGS.toString()), path).stoppable();
  }

  private static Finding unstoppable(String which, LeaseholdConfig config, String program) {
    return Finding.warning(
        Topic.WATCHDOG,
        ("%s cannot be stopped once it runs (nowayout): this host is reset %s s after %s ends, even"
                + " after a clean exit, unless it is started again by then")
            .formatted(which, config.watchdogFireTimeout(), program),
        "load the watchdog's driver with nowayout=0, or end "
            + program
            + " only to start it again or to reboot");
  }

  private static String identity(Surroundings host, String path) {
    String name = path.substring(path.lastIndexOf('/') + 1);
    String numbered = name.equals("watchdog") ? "watchdog0" : name;
    try {
      String driver =
          Files.readString(host.file("/sys/class/watchdog/" + numbered + "/identity")).strip();
      return driver.isEmpty() ? "" : " (" + driver + ")";
    } catch (IOException e) {
      return "";
    }
  }
}
