// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.watchdog;

import dev.leasehold.lease.Timing;
import dev.leasehold.linux.ProcFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The watchdog devices of the kernel (Documentation/ABI/testing/sysfs-class-watchdog).
 *
 * @param root the parent of {@code /dev} and {@code /sys}
 */
public record KernelWatchdogs(Path root) implements WatchdogDevices {
  /** The devices of this host. */
  public static final KernelWatchdogs HOST = new KernelWatchdogs(Path.of("/"));

  /** The first device, whose other name is {@code /dev/watchdog0}. */
  public static final String FIRST = "/dev/watchdog";

  private static final int FILE_TYPE = 0170000;
  private static final int CHARACTER_DEVICE = 0020000;
  private static final int MAX_DEVICES = 32;
  private static final int WDIOF_MAGICCLOSE = 0x100;
  private static final int WDIOF_ALARMONLY = 0x400;

  /**
   * Linux shows the options of a device only since version 6.4, so Intel AMT is also known by its
   * name.
   */
  private static final String INTEL_AMT = "iamt_wdt";

  /**
   * A device that runs comes first, because a killed process may have left it running. Softdog
   * comes after the hardware.
   */
  @Override
  public List<String> candidates(String configured) {
    Stream<String> others =
        configured.equals(FIRST)
            ? IntStream.range(1, MAX_DEVICES).mapToObj(number -> FIRST + number)
            : Stream.empty();
    return Stream.concat(Stream.of(configured), others)
        .filter(path -> Files.exists(file(path)))
        .sorted(
            Comparator.comparing(
                    (String path) -> facts(path).timer() != WatchdogFacts.Timer.RUNNING)
                .thenComparing(path -> facts(path).isSoftware()))
        .toList();
  }

  @Override
  public WatchdogFacts facts(String path) {
    Path directory = sysfs(path);
    String identity = text(directory, "identity");
    boolean isStoppable = !text(directory, "nowayout").equals("1");
    WatchdogFacts.Timer timer =
        switch (text(directory, "state")) {
          case "active" -> WatchdogFacts.Timer.RUNNING;
          case "inactive" -> WatchdogFacts.Timer.STOPPED;
          default -> WatchdogFacts.Timer.UNKNOWN;
        };
    int options = number(directory, "options").orElse(WDIOF_MAGICCLOSE);
    return new WatchdogFacts(
        identity,
        timer,
        isStoppable,
        // Not every owner halves the timeout of such a chip, so its number is ambiguous.
        countsTwice(identity) ? OptionalInt.empty() : number(directory, "timeout"),
        defect(identity, options, isStoppable)
            .or(() ->
                timeoutRangeDefect(directory)
                    .filter(_ -> !isStoppable && timer != WatchdogFacts.Timer.RUNNING)));
  }

  /**
   * Whether a chip may reset the host only after twice its timeout, as Intel's TCO timer does
   * (docs/spec/watchdogs.md).
   */
  static boolean countsTwice(String identity) {
    return identity.equals("iTCO_wdt");
  }

  /**
   * Whether a device may fire late, because its chip counts twice and its owner has given it more
   * than half of the fire timeout.
   *
   * @param fireTimeout the seconds after the last ping within which the host must be reset
   */
  public boolean needsHalvedTimeout(String path, int fireTimeout) {
    Path directory = sysfs(path);
    return countsTwice(text(directory, "identity"))
        && number(directory, "timeout").orElse(fireTimeout) > fireTimeout / 2;
  }

  /**
   * Returns wdmd's device if it {@linkplain #needsHalvedTimeout may fire late}. Only root sees
   * which device wdmd has, and wdmd closes it when a reset is due. While it is not seen, every chip
   * that runs counts as wdmd's.
   *
   * @param fireTimeout the seconds after the last ping within which the host must be reset
   */
  public Optional<String> lateDeviceOfWdmd(int fireTimeout) {
    List<String> late =
        IntStream.range(0, MAX_DEVICES)
            .mapToObj(number -> number == 0 ? FIRST : FIRST + number)
            .filter(path -> needsHalvedTimeout(path, fireTimeout))
            .toList();
    if (late.isEmpty()) {
      return Optional.empty(); // This spares the search of all processes.
    }
    Optional<String> seen = WatchdogUsers.of(root).deviceOfWdmd();
    if (seen.isPresent()) {
      return seen.filter(late::contains);
    }
    return late.stream()
        .filter(path -> facts(path).timer() != WatchdogFacts.Timer.STOPPED)
        .findFirst();
  }

  /**
   * Judges a device by its range of timeouts. A device with {@code nowayout} cannot be tried
   * instead, because nobody could stop it again.
   */
  private static Optional<String> timeoutRangeDefect(Path directory) {
    int usual = Timing.DEFAULT.watchdogFire();
    int max = number(directory, "max_timeout").orElse(0);
    boolean fits =
        number(directory, "min_timeout").orElse(0) <= usual && (max == 0 || max >= usual);
    return fits
        ? Optional.empty()
        : Optional.of("can neither be set to " + usual + " s nor be stopped");
  }

  private static Optional<String> defect(String identity, int options, boolean isStoppable) {
    if (identity.equals(INTEL_AMT) || (options & WDIOF_ALARMONLY) != 0) {
      return Optional.of("only raises an alarm, and does not reset the host");
    }
    if (isStoppable && (options & WDIOF_MAGICCLOSE) == 0) {
      return Optional.of("stops when the process that feeds it is killed");
    }
    return Optional.empty();
  }

  @Override
  public WatchdogDevice open(String path) throws IOException {
    return KernelWatchdog.open(file(path).toString(), facts(path));
  }

  /**
   * Resolves the symbolic links in a device's path, because sysfs and /proc know only the kernel's
   * name of a device.
   */
  public String realPath(String path) {
    try {
      Path real = root.toRealPath().relativize(file(path).toRealPath());
      return real.startsWith("..") ? path : "/" + real;
    } catch (IOException e) {
      return path;
    }
  }

  /** Whether two paths name one watchdog. */
  public boolean isSameDevice(String one, String other) {
    return sysfs(one).equals(sysfs(other));
  }

  /** Whether a path leads to a character device. */
  public boolean isDevice(String path) {
    try {
      return ((int) Files.getAttribute(file(path), "unix:mode") & FILE_TYPE) == CHARACTER_DEVICE;
    } catch (IOException e) {
      return false;
    }
  }

  private Path sysfs(String path) {
    String real = realPath(path);
    String name = real.equals(FIRST) ? "watchdog0" : real.substring(real.lastIndexOf('/') + 1);
    return file("/sys/class/watchdog/" + name);
  }

  private Path file(String path) {
    return Path.of(root.toString(), path);
  }

  private static OptionalInt number(Path directory, String name) {
    try {
      return OptionalInt.of(Integer.decode(text(directory, name)));
    } catch (NumberFormatException e) {
      return OptionalInt.empty();
    }
  }

  private static String text(Path directory, String name) {
    return ProcFile.textOrEmpty(directory.resolve(name));
  }
}
