// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import dev.leasehold.cluster.cleanup.CleanupOptions;
import dev.leasehold.cluster.cleanup.CleanupReport;
import dev.leasehold.cluster.cleanup.Item;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.LeaseDirectory;
import java.util.List;

/**
 * {@code virt-sanlock-cleanup}, with the option and the output of libvirt's script of that name
 * (docs/spec/libvirt-sanlock.md 7). {@code PASS} here means that the file is gone.
 */
public final class VirtSanlockCleanup {
  /** The name of the command. */
  public static final String NAME = "virt-sanlock-cleanup";

  private VirtSanlockCleanup() {}

  /**
   * Runs the command.
   *
   * @param args only {@code -q} counts, as with libvirt's script
   * @return 0, or 1 if something failed; a lease that is in use is not a failure
   */
  public static int run(List<String> args, Terminal terminal) throws Failure {
    return run(Configuration.readUsual(), args, terminal);
  }

  static int run(ConfigFiles files, List<String> args, Terminal terminal) throws Failure {
    LeaseholdConfig config = files.config();
    LeaseDirectory store = new LeaseDirectory(config.store().path(), LeaseDirectory.Origin.NAMED);
    CleanupReport report =
        new CleanupRun(files, store, config.ioTimeout(), terminal).run(CleanupOptions.ALL);
    if (!args.contains("-q")) {
      // Leftovers of interrupted creations are not listed, because libvirt's script
      // sees only leases.
      report.items().stream()
          .filter(item -> LeaseName.is(item.name()))
          .forEach(item -> terminal.print(line(config, item)));
    }
    boolean failed = false;
    for (Item item : report.items()) {
      if (item.outcome() == Item.Outcome.FAILED) {
        failed = true;
        terminal.printError(Printable.line(config.leasePath(item.name()) + ": " + item.message()));
      }
    }
    return failed ? 1 : 0;
  }

  private static String line(LeaseholdConfig config, Item item) {
    boolean isGone =
        item.outcome() == Item.Outcome.REMOVED || item.outcome() == Item.Outcome.LEFTOVER_REMOVED;
    String path = config.leasePath(item.name());
    return "Cleanup: %s:%s:%s:0 %s\n"
        .formatted(LeaseholdConfig.LOCKSPACE, item.name(), path, isGone ? "PASS" : "FAIL");
  }
}
