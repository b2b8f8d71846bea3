// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.watchdog;

import dev.leasehold.cluster.config.WatchdogChoice;
import dev.leasehold.daemon.watchdog.HostWatchdog;
import dev.leasehold.daemon.watchdog.WatchdogSettings;
import dev.leasehold.linux.watchdog.KernelWatchdogs;
import dev.leasehold.simulator.disk.DiskFaults;
import dev.leasehold.simulator.host.SimProcess;
import dev.leasehold.simulator.kernel.Invariant;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * Plays the commands of a scenario file or of a seed on a {@link Host}. The README in {@code
 * watchdog-scenarios} explains them.
 */
public final class WatchdogScript {
  /** The directory of the scenario files. */
  public static final Path DIRECTORY =
      Path.of(System.getProperty("leasehold.root"), "testing/simulator/watchdog-scenarios");

  private final Host host;

  /**
   * What has become of a script.
   *
   * @param violation the rule that did not hold, a colon, and the details
   * @param timeline what has happened, if it was recorded
   */
  public record Result(Optional<String> violation, Map<String, Integer> counts, String timeline) {}

  private WatchdogScript(Host host) {
    this.host = host;
  }

  /** Plays the random script of a seed. */
  public static Result playSeed(long seed, boolean isRecorded) {
    return play(seed, RandomScript.of(seed), isRecorded);
  }

  /** Plays a scenario file, and returns the rule or the expectation that did not hold. */
  public static Optional<String> violationIn(String file) {
    try {
      return play(1, Files.readAllLines(DIRECTORY.resolve(file)), false).violation();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  static Result play(long seed, List<String> lines, boolean isRecorded) {
    try (Host host = new Host(seed, isRecorded)) {
      lines.stream()
          .filter(line -> !line.isBlank() && !line.startsWith("#"))
          .forEach(new WatchdogScript(host)::execute);
      return new Result(
          host.scheduler.violation().map(it -> it.invariant() + ": " + it.message()),
          host.counts,
          host.scheduler.trace().lines().stream()
              .filter(it -> !it.text().matches("(read|write|open)\\b.*"))
              .map(it -> "%8.3f %s%n".formatted(it.nanos() / 1e9, it.text()))
              .collect(Collectors.joining()));
    }
  }

  private void execute(String line) {
    List<String> tokens = List.of(line.split(" "));
    if (host.isReset() && !tokens.getFirst().equals("expect")) {
      return;
    }
    host.log("> " + line);
    String last = tokens.getLast();
    switch (tokens.getFirst()) {
      case "wait" -> host.pass((long) (Double.parseDouble(last) * Host.SECOND));
      case "device" -> addDevice(tokens);
      case "configure" ->
          host.settings =
              new WatchdogSettings(
                  WatchdogChoice.valueOf(tokens.get(1).toUpperCase(Locale.ROOT)),
                  tokens.get(2),
                  Integer.parseInt(last),
                  60);
      case "timeout" -> host.daemon.ifPresent(it -> it.changeTimeout(Integer.parseInt(last)));
      case "crash" -> host.killAtStep(Long.parseLong(last), tokens.contains("both"));
      case "A", "B" -> inStore(host.stores.get(line.charAt(0) - 'A'), line.substring(2));
      case "expect" -> {
        if (!holds(line.substring("expect ".length()))) {
          host.scheduler.fail(Invariant.EXPECTATION, line);
        }
      }
      default -> onHost(line);
    }
  }

  private void addDevice(List<String> traits) {
    Chip chip =
        new Chip(
            KernelWatchdogs.FIRST + (host.chips.isEmpty() ? "" : host.chips.size()),
            host.scheduler);
    chip.hasSysfs = !traits.contains("no-sysfs");
    chip.isStoppable = !traits.contains("nowayout");
    chip.countsTwice = traits.contains("counts-twice");
    chip.minTimeout = traits.contains("min-120") ? 120 : traits.contains("min-30") ? 30 : 1;
    chip.defect = Optional.of("only raises an alarm").filter(_ -> traits.contains("alarm-only"));
    host.chips.add(chip);
  }

  private void onHost(String command) {
    switch (command) {
      case "start daemon" -> host.startDaemon();
      case "kill daemon" -> host.killDaemon();
      case "freeze daemon" -> host.daemon.ifPresent(it -> it.context.group().pause());
      case "thaw daemon" -> host.daemon.ifPresent(it -> it.context.group().resume());
      case "kill guard" -> host.killGuard();
      case "freeze guard" -> host.guard.ifPresent(it -> it.isFrozen = true);
      case "thaw guard" -> host.guard.ifPresent(it -> it.isFrozen = false);
      case "start wdmd" -> host.wdmd.start(host.chips.getFirst());
      case "start wdmd.service" -> {
        if (!host.runDirectory.containsKey(conditionOfWdmd())) {
          host.wdmd.start(host.chips.getFirst());
        }
      }
      case "lose connections" -> {
        host.wdmd.closeRest();
        host.resetJustifiedUntil = Long.MAX_VALUE;
      }
      case "kill a client of wdmd" -> {
        host.wdmd.addDeadClient();
        host.resetJustifiedUntil = Long.MAX_VALUE;
      }
      case "set RuntimeWatchdogSec" -> host.chips.getFirst().isWantedBySystemd = true;
      case "unset RuntimeWatchdogSec" -> host.chips.getFirst().isWantedBySystemd = false;
      case "fill journal" -> host.isJournalFull = true;
      case "disturb device" -> host.chips.getFirst().failures = 3;
      case "give up a shutdown" -> {
        host.daemon.orElseThrow().letFire();
        host.resetJustifiedUntil = Long.MAX_VALUE;
      }
      case "lose note" -> host.runDirectory.clear();
      case "lose journal" -> host.journal.setLength(0);
      // A journal that is rebuilt from the leases names no watchdog.
      case "rebuild journal" ->
          host.journal.replace(
              0,
              host.journal.length(),
              host.journal.toString().replaceAll(" (DEVICE|WDMD)\n", " NONE\n"));
      default -> throw new IllegalArgumentException(command);
    }
  }

  /** Returns the file in the run directory for which the package's drop-in skips wdmd. */
  private static String conditionOfWdmd() {
    String prefix = "ConditionPathExists=!/run/sanlock/";
    Path dropIn =
        Path.of(
            System.getProperty("leasehold.root"),
            "packaging/src/main/files/systemd/50-leasehold-wdmd.conf");
    try {
      return Files.readAllLines(dropIn).stream()
          .filter(line -> line.startsWith(prefix))
          .map(line -> line.substring(prefix.length()))
          .findAny()
          .orElseThrow();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private void inStore(Store store, String command) {
    switch (command) {
      case "gets a guest" ->
          host.daemon.ifPresent(it -> it.startGuest(store, SimProcess.SignalBehavior.COOPERATIVE));
      case "gets an unkillable guest" ->
          host.daemon.ifPresent(
              it -> it.startGuest(store, new SimProcess.SignalBehavior(true, true, 0)));
      case "loses its guests" -> {
        store.guests.forEach(SimProcess::end);
        store.guests.clear();
      }
      case "hangs" -> host.disk.takeDown(store.lane(), DiskFaults.Outage.HANGS);
      case "fails" -> host.disk.takeDown(store.lane(), DiskFaults.Outage.FAILS);
      case "is back" -> host.disk.bringUp(store.lane());
      case "is left" -> store.isWanted = false;
      case "is joined" -> store.isWanted = true;
      default -> throw new IllegalArgumentException(command);
    }
  }

  private boolean holds(String fact) {
    if (fact.startsWith("no ")) {
      return !holds(fact.substring("no ".length()));
    }
    Optional<HostWatchdog> watchdog = host.daemon.flatMap(SimDaemon::watchdog);
    return switch (fact) {
      case "reset" -> host.isReset();
      case "guest" -> !host.isReset() && host.stores.stream().anyMatch(Store::hasWriter);
      case "daemon" -> watchdog.isPresent();
      case "timer" -> host.chips.stream().anyMatch(Chip::runs);
      case "claim" -> watchdog.filter(HostWatchdog::protects).isPresent();
      case "warning of a reset" -> watchdog.filter(it -> it.resetComing().isPresent()).isPresent();
      default -> watchdog.filter(it -> it.description().equals(fact)).isPresent();
    };
  }
}
