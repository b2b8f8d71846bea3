// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import dev.leasehold.daemon.DaemonProcess;
import dev.leasehold.daemon.config.BadOptionException;
import dev.leasehold.daemon.config.DaemonOption;
import dev.leasehold.daemon.config.DaemonOptions;
import dev.leasehold.daemon.config.Environment;
import dev.leasehold.daemon.config.SanlockConf;
import dev.leasehold.daemon.startup.Settings;
import dev.leasehold.sanlockcommand.Line;
import java.io.PrintStream;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * {@code sanlock daemon} (docs/spec/algorithms.md 7.1): serves the sanlock socket and nothing else.
 */
final class DaemonAction {
  private static final String OTHER_FILE = "LEASEHOLD_SANLOCK_CONF";
  private static final int EVERYTHING = 7;

  private DaemonAction() {}

  static int run(Line line, Map<String, String> environment, PrintStream out) {
    Path file = Path.of(environment.getOrDefault(OTHER_FILE, SanlockConf.DEFAULT.toString()));
    try {
      return DaemonProcess.run(
          place -> {
            DaemonOptions.Builder options = new DaemonOptions.Builder();
            SanlockConf.read(place.apply(file), options);
            options.put(DaemonOption.FOREGROUND, line.debug() ? 1 : 0);
            for (char letter : line.letters()) {
              take(line, letter, options);
            }
            return new Settings(
                options.build(), Environment.of(environment), EVERYTHING, Optional.empty());
          },
          List.of(file));
    } catch (BadOptionException e) {
      out.println(e.message());
      return 1;
    }
  }

  /**
   * Applies a command-line option to {@code options}. An option that the daemon does not have is
   * ignored.
   */
  static void take(Line line, char letter, DaemonOptions.Builder options)
      throws BadOptionException {
    Optional<DaemonOption> option = DaemonOption.ofLetter(letter);
    if (option.isPresent()) {
      options.set(option.get(), "-" + letter, line.text(letter).orElse(""));
    }
  }
}
