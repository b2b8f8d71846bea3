// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

/** The help texts of options that several commands have. */
final class ViewOptions {

  static final String NO_WAIT =
      "Answer at once, without watching heartbeats. The state of another host is then known"
          + " only if this host's daemon has seen it. Without this option the hosts are watched"
          + " until each has renewed its lease or has had the time for it: up to 46 s with the"
          + " usual io timeout.";

  private ViewOptions() {}
}
