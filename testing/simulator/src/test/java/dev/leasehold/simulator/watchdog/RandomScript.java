// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.watchdog;

import dev.leasehold.simulator.kernel.Dice;
import java.util.ArrayList;
import java.util.List;

/** Writes the script of a seed: a random host, and a dozen random events. */
final class RandomScript {
  private static final int EVENTS = 12;

  private final Dice dice;
  private final List<String> lines = new ArrayList<>();

  private RandomScript(long seed) {
    this.dice = Dice.named(seed, "script");
  }

  static List<String> of(long seed) {
    RandomScript script = new RandomScript(seed);
    script.setUp();
    for (int i = 0; i < EVENTS; i++) {
      script.addEvent();
      script.pause();
    }
    script.add("wait 200");
    return script.lines;
  }

  private void add(String commands) {
    lines.addAll(List.of(commands.split("; ")));
  }

  private void maybe(double chance, String commands) {
    if (dice.chance(chance)) {
      add(commands);
    }
  }

  private String pick(String... choices) {
    return dice.pick(List.of(choices));
  }

  private void pause() {
    add("wait " + dice.between(0, dice.pick(List.of(1_000, 10_000, 40_000, 110_000))) / 1000.0);
  }

  private void setUp() {
    add(
        pick(
            "device",
            "device",
            "device no-sysfs",
            "device nowayout",
            "device min-30",
            "device alarm-only; device",
            "device min-120; device",
            "device min-120 nowayout; device",
            "device; device",
            "device; start wdmd",
            "device; start wdmd; device",
            "# no device"));
    maybe(0.3, "configure auto /dev/watchdog 15");
    maybe(0.3, crash());
    add("start daemon; wait 30; A gets a guest");
    maybe(0.6, "B gets an unkillable guest");
  }

  private String crash() {
    return "crash " + pick("daemon", "both") + " at step " + dice.below(40);
  }

  private void addEvent() {
    String store = pick("A ", "B ");
    switch (dice.below(12)) {
      case 0, 1, 2 -> restart();
      case 3 -> add(crash());
      case 4 -> add("kill guard; wait 5");
      case 5 -> {
        String process = pick("daemon", "guard");
        add("freeze " + process);
        pause();
        add("thaw " + process);
      }
      case 6 -> add(store + pick("hangs", "fails"));
      case 7 -> add("A is back; B is back; A is joined; B is joined");
      case 8 -> add(store + pick("gets a guest", "gets an unkillable guest"));
      case 9 ->
          add(
              pick(
                  store + "loses its guests",
                  store + "is left",
                  "A loses its guests; B loses its guests; A is left; B is left"));
      case 10 -> {
        maybe(0.5, "crash " + pick("daemon", "both") + " at step " + dice.below(8));
        add("timeout " + pick("15", "60", "120"));
      }
      default -> add("device");
    }
  }

  private void restart() {
    add("kill daemon");
    maybe(0.3, "kill guard");
    maybe(0.15, "rebuild journal");
    maybe(
        0.25,
        "configure %s %s %s"
            .formatted(
                pick("auto", "device", "wdmd", "none"),
                pick("/dev/watchdog", "/dev/watchdog1"),
                pick("15", "60", "120")));
    pause();
    maybe(0.3, crash());
    add("start daemon");
  }
}
