// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import java.util.regex.Pattern;

/**
 * Names lease stores as an administrator knows them, by their paths. The names of their lockspaces
 * belong in details, the log and JSON, and not in a headline or the sentence of an event.
 */
public final class StoreText {
  private static final Pattern FILE =
      Pattern.compile(
          "(?:(?:the )?lockspace (?:file )?)?(?<![^\\s(])(/\\S*)/" + LeaseholdConfig.LOCKSPACE);

  private static final Pattern NAME =
      Pattern.compile("(?:the )?lockspace " + LeaseholdConfig.LOCKSPACE);

  private StoreText() {}

  /**
   * Returns the path of a lease store, or the given path for a lockspace of a client of sanlock.
   */
  public static String path(String lockspace, String lockspacePath) {
    return StoreAddress.isStore(lockspace)
            && lockspacePath.endsWith("/" + LeaseholdConfig.LOCKSPACE)
        ? StoreAddress.ofLockspace(lockspacePath).path()
        : lockspacePath;
  }

  /** Rewords a message of the engine, which knows lockspaces and their files, but no stores. */
  public static String reworded(String message) {
    String withoutFiles = FILE.matcher(message).replaceAll("the lockspace of $1");
    return NAME.matcher(withoutFiles).replaceAll("the lease store");
  }
}
