// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.engine.resource.AcquireProgress;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.OwnerWait;
import dev.leasehold.ondisk.HostNames;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;

/**
 * Says what an acquisition waits for and until when: one message for each wait, and on a terminal a
 * countdown. Thread-safe.
 */
public final class WaitReport implements AcquireProgress {
  /**
   * How many calls of {@link #waitingForDeadHost} are ignored before the wait is shown, since a
   * live owner may renew at any moment.
   */
  private static final int CALLS_BEFORE_REPORT = 3;

  private final Terminal terminal;
  private final Clock clock;
  private final boolean quiet;
  private final Set<String> reported = new HashSet<>();
  private int calls;
  private Optional<Wait> current = Optional.empty();

  private record Wait(String subject, long untilBootNanos) {}

  /**
   * Creates a report that prints to a terminal.
   *
   * @param quiet whether to show only the progress line, and no messages
   */
  public WaitReport(Terminal terminal, Clock clock, boolean quiet) {
    this.terminal = terminal;
    this.clock = clock;
    this.quiet = quiet;
  }

  @Override
  public synchronized void waitingForDeadHost(LeaseRequest lease, OwnerWait wait) {
    calls++;
    if (calls > CALLS_BEFORE_REPORT) {
      String host = Printable.line(HostNames.displayName(wait.ownerName()));
      String then = Clocks.timeOfDay(clock, wait.untilBootNanos());
      String message =
          "%s is held by host %s (host id %s), which is unresponsive; it counts as dead at %s"
              .formatted(lease.described(), host, wait.leader().ownerId(), then);
      show(lease.described(), message, wait.untilBootNanos());
    }
  }

  @Override
  public synchronized void waitingForHolder(Refusal refusal, long untilBootNanos) {
    show(
        refusal.lease().map(LeaseRequest::described).orElse("a lease"),
        "%s; waiting until %s for it"
            .formatted(refusal.message(), Clocks.timeOfDay(clock, untilBootNanos)),
        untilBootNanos);
  }

  private void show(String subject, String message, long until) {
    current = Optional.of(new Wait(subject, until));
    if (!quiet && reported.add(message)) {
      terminal.printError(message);
    }
  }

  /** The progress line as it is now. */
  public synchronized Optional<String> line() {
    return current.map(wait ->
        "at most %s s left: waiting for %s"
            .formatted(Clocks.secondsUntil(clock, wait.untilBootNanos()), wait.subject()));
  }
}
