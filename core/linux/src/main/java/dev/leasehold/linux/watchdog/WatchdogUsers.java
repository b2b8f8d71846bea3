// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.watchdog;

import dev.leasehold.linux.ProcFile;
import dev.leasehold.linux.SystemProgram;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * The processes that have watchdog devices open. The kernel lets only one process open a device,
 * and only root can find that process.
 *
 * @param others the name and the pid of each other program, by the path of its device
 * @param ofGuard the devices that the daemon's guard has open
 * @param guardRuns whether the daemon's guard runs
 */
public record WatchdogUsers(Map<String, String> others, Set<String> ofGuard, boolean guardRuns) {
  /** The argument by which the process of the daemon's guard is recognised. */
  public static final String GUARD = "leasehold-daemon-guard";

  /**
   * Inspects root's processes.
   *
   * @param root the parent of {@code /proc}
   */
  public static WatchdogUsers of(Path root) {
    Map<String, String> others = new HashMap<>();
    Set<String> ofGuard = new HashSet<>();
    boolean guardRuns = false;
    Path proc = root.resolve("proc");
    for (Path process : ProcFile.entries(proc, "[0-9]*")) {
      try {
        // Only processes of root, the owner of /proc, count. Other users can give any file
        // the name of a device in a mount namespace of their own.
        List<String> files =
            Files.getOwner(process).equals(Files.getOwner(proc)) ? openFiles(process) : List.of();
        if (files.isEmpty()) {
          continue;
        }
        List<String> devices =
            files.stream()
                .filter(it -> it.startsWith("/dev/"))
                .map(WatchdogUsers::canonicalName)
                .toList();
        String program = Files.readString(process.resolve("comm")).strip();
        if (program.equals("java")
            && Files.readString(process.resolve("cmdline")).contains('\0' + GUARD + '\0')) {
          guardRuns = true;
          ofGuard.addAll(devices);
        } else {
          devices.forEach(
              it -> others.put(it, "%s (pid %s)".formatted(program, process.getFileName())));
        }
      } catch (IOException e) {
        // The process has exited.
      }
    }
    return new WatchdogUsers(Map.copyOf(others), Set.copyOf(ofGuard), guardRuns);
  }

  /**
   * Says why Leasehold cannot use a device, as far as that shows without opening it. A guard that
   * runs has tried each device by itself.
   */
  public Optional<String> unusableReason(String path, WatchdogFacts facts) {
    String other = others.get(canonicalName(path));
    if (other != null) {
      return Optional.of("%s has the watchdog device %s open".formatted(other, path));
    }
    if (facts.defect().isPresent()) {
      return Optional.of(path + " " + facts.defect().get());
    }
    return Optional.of("the daemon does not use " + path + ", and \"leasehold events\" says why")
        .filter(_ -> guardRuns && !ofGuard.contains(canonicalName(path)));
  }

  /**
   * Returns the device that systemd has open, or opens as soon as it is free ({@code
   * RuntimeWatchdogSec}).
   *
   * @param programs runs systemctl; a systemd that does not answer counts as having no device
   */
  public static Optional<String> deviceOfSystemd(SystemProgram programs) {
    if (Set.of("", "0", "infinity").contains(systemdProperty(programs, "RuntimeWatchdogUSec"))) {
      return Optional.empty();
    }
    String path = systemdProperty(programs, "WatchdogDevice");
    return Optional.of(path.isEmpty() ? KernelWatchdogs.FIRST : canonicalName(path));
  }

  private static String systemdProperty(SystemProgram programs, String name) {
    return String.join(
        "", programs.run("systemctl", "show", "--value", "-p", name).orElse(List.of()));
  }

  /** Returns the watchdog device that wdmd has open; empty if this user sees no such device. */
  public Optional<String> deviceOfWdmd() {
    return others.entrySet().stream()
        .filter(it ->
            it.getKey().startsWith(KernelWatchdogs.FIRST) && it.getValue().startsWith("wdmd "))
        .map(Map.Entry::getKey)
        .findAny();
  }

  private static String canonicalName(String path) {
    return path.equals(KernelWatchdogs.FIRST + "0") ? KernelWatchdogs.FIRST : path;
  }

  private static List<String> openFiles(Path process) {
    List<String> files = new ArrayList<>();
    for (Path descriptor : ProcFile.entries(process.resolve("fd"), "*")) {
      try {
        files.add(Files.readSymbolicLink(descriptor).toString());
      } catch (IOException e) {
        // The process has closed that descriptor.
      }
    }
    return files;
  }
}
