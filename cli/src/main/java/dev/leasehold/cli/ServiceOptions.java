// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import dev.leasehold.console.args.UsageException;
import dev.leasehold.daemon.config.BadOptionException;
import dev.leasehold.daemon.config.DaemonOptions;
import dev.leasehold.sanlockcommand.Line;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;

/**
 * The daemon options that sanlock's systemd unit takes from an environment file: {@code
 * sanlock_opts} of {@code /etc/default/sanlock} on Debian, {@code SANLOCKOPTS} of {@code
 * /etc/sysconfig/sanlock} on RPM systems. Our unit reads the same files.
 */
final class ServiceOptions {
  private static final String DEBIAN = "sanlock_opts";
  private static final String RPM = "SANLOCKOPTS";

  private static final String ONLY_FOR_CLIENTS =
      ": -o counts for lockspaces that clients add; for libvirt's disks set io_timeout in"
          + " leasehold.conf";

  /**
   * The options that have no effect on Leasehold's daemon, each with the explanation for the user.
   */
  private static final Map<Character, String> WITHOUT_EFFECT =
      Map.of(
          'D', "it stays in the foreground in any case",
          'L', "see --log-level",
          'S', "see --log-level",
          'U', "set uname in /etc/sanlock/sanlock.conf if it is to act as another user than root");

  private ServiceOptions() {}

  /**
   * Applies the options in the environment to {@code options}.
   *
   * @return a sentence for each option that has no effect, or a limited one
   */
  static List<String> take(Map<String, String> environment, DaemonOptions.Builder options) {
    List<String> remarks = new ArrayList<>();
    for (String variable : List.of(DEBIAN, RPM)) {
      String text = environment.getOrDefault(variable, "").strip();
      if (!text.isEmpty()) {
        take(variable, text, options, remarks);
      }
    }
    return remarks;
  }

  private static void take(
      String variable, String text, DaemonOptions.Builder options, List<String> remarks) {
    List<String> arguments = new ArrayList<>(List.of("daemon"));
    arguments.addAll(Arrays.asList(text.split("\\s+")));
    try {
      Line line = new Line(arguments, remarks::add);
      for (char letter : line.letters()) {
        String why = without(variable, line, letter);
        if (why.isEmpty()) {
          DaemonAction.take(line, letter, options);
          if (letter == 'o') {
            remarks.add(variable + ONLY_FOR_CLIENTS);
          }
        } else {
          remarks.add(variable + ": -" + letter + " does not count: " + why);
        }
      }
    } catch (UsageException e) {
      remarks.add(variable + " does not count: " + e.message().replace('\n', ' '));
    } catch (BadOptionException e) {
      remarks.add(variable + ": " + e.message() + "; it does not count");
    }
  }

  /**
   * Why an option is ignored; empty if it applies. Debian ships {@code -w 0} on every host, whether
   * it has a watchdog or not.
   */
  private static String without(String variable, Line line, char letter) {
    return letter == 'w' && !line.flag('w') && variable.equals(DEBIAN)
        ? "it is Debian's default; set watchdog = \"none\" in leasehold.conf if it is meant"
        : WITHOUT_EFFECT.getOrDefault(letter, "");
  }
}
