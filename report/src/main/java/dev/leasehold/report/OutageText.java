// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report;

import dev.leasehold.console.ClockTime;
import dev.leasehold.console.Printable;
import java.time.Duration;
import java.util.List;

/** Says in words what an outage of a store's storage would do to the guests of a host. */
public final class OutageText {
  /** The command that gives the lease store Leasehold's format. */
  public static final String CONVERT = "leasehold stores convert --to leasehold";

  private OutageText() {}

  /**
   * Returns the end of a sentence that begins with "an outage of the storage". Control characters
   * are escaped.
   */
  public static String outlook(Report.Outage outage) {
    if (outage.obstacle().isPresent()) {
      return "stops the guests after %s s: %s"
          .formatted(outage.failoverTime().toSeconds(), Printable.line(outage.obstacle().get()));
    }
    String failover =
        outage
            .leasesFreeAfter()
            .map(it -> ", so a failover takes " + it.toSeconds() + " s")
            .orElse("");
    String unpromised =
        "; without a promise for " + outage.failoverTime().toSeconds() + " s" + failover;
    return "is survived for %s, because %s%s"
        .formatted(
            length(outage.tolerance()),
            Printable.line(reason(outage)),
            outage.witnesses().isEmpty() ? "" : unpromised);
  }

  /** Like {@link #outlook}, but does not say how an outage is survived. */
  public static String briefOutlook(Report.Outage outage) {
    return outage.obstacle().isPresent()
        ? outlook(outage)
        : "is survived for %s: until then the guests wait for the storage, and are not stopped"
            .formatted(length(outage.tolerance()));
  }

  /** Why the guests survive an outage, as a clause. */
  public static String reason(Report.Outage outage) {
    List<String> hosts =
        outage.witnesses().stream().map(Report.Outage.WitnessStatus::host).toList();
    if (!hosts.isEmpty()) {
      return String.join(", ", hosts) + (hosts.size() == 1 ? " promises" : " promise") + " to wait";
    }
    return outage
        .announcedUntil()
        .map(end ->
            "an outage is announced until " + ClockTime.of(end, end) + ", and failover waits")
        .orElse("no other host needs to be asked");
  }

  /**
   * Formats a duration, for example as {@code 15 min}, rounded down. Less than two minutes are
   * given in seconds.
   */
  public static String length(Duration time) {
    return time.toMinutes() < 2 ? time.toSeconds() + " s" : time.toMinutes() + " min";
  }
}
