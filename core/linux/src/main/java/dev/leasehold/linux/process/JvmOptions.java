// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.process;

import dev.leasehold.linux.Scripts;
import java.util.ArrayList;
import java.util.List;

/**
 * The JVM options of each kind of process. They are in the argument files {@code *.options} of this
 * package, which the launchers and the tests use, too.
 *
 * <p>All files are read when this class is first used. A long-lived process must do that at its
 * start, because a resource is read by the jar's path, where an upgrade puts another jar.
 */
public enum JvmOptions {
  COMMAND("command.options"),
  DAEMON("daemon.options"),
  GUARD("guard.options");

  @SuppressWarnings("ImmutableEnumChecker") // the list is unmodifiable
  private final List<String> options;

  JvmOptions(String file) {
    List<String> all = new ArrayList<>();
    for (String name : List.of("common.options", file)) {
      for (String line : Scripts.text(JvmOptions.class, name).split("\n", -1)) {
        String option = line.split("#", -1)[0].strip();
        if (!option.isEmpty()) {
          all.add(option);
        }
      }
    }
    this.options = List.copyOf(all);
  }

  /** Returns the common options, followed by those of this kind of process. */
  public List<String> list() {
    return options;
  }
}
