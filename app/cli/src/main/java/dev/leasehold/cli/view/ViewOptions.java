// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.args.Option;

/** Options that the commands share. */
final class ViewOptions {

  static final Option NO_WAIT =
      Option.flag(
          "no-wait",
          "Answer at once, without watching heartbeats. The state of another host is then known"
              + " only if this host's daemon has seen it. Without this option the hosts are watched"
              + " until each has renewed its lease or has had the time for it: up to 46 s with the"
              + " usual io timeout.");

  static final Option ALL =
      Option.flag("all", "Also show what is not in use: free leases, and hosts that have left.");

  private ViewOptions() {}
}
