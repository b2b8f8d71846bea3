// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.ha.record.Request;
import java.util.EnumSet;
import java.util.Set;
import picocli.CommandLine.Option;

/** The options of all commands that move guests. */
final class MoveOptions {
  @Option(names = "--dry-run", description = "Show what would happen, and change nothing.")
  boolean dryRun;

  @Option(
      names = "--cold",
      description = "Shut down a guest that cannot migrate, and start it on the other host.")
  boolean cold;

  @Option(
      names = "--restart",
      description = "Move cold in any case. This needs only the storage, and no network.")
  boolean restart;

  @Option(
      names = "--ignore-rules",
      description = "Allow a guest to break a rule to stay together or apart.")
  boolean ignoresRules;

  Set<Request.Flag> flags() {
    Set<Request.Flag> flags = EnumSet.noneOf(Request.Flag.class);
    if (dryRun) {
      flags.add(Request.Flag.DRY_RUN);
    }
    if (cold) {
      flags.add(Request.Flag.COLD);
    }
    if (restart) {
      flags.add(Request.Flag.RESTART);
    }
    if (ignoresRules) {
      flags.add(Request.Flag.IGNORE_RULES);
    }
    return flags;
  }
}
