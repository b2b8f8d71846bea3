// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.hostdaemon.DaemonReader;
import dev.leasehold.sanlock.client.SanlockException;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Optional;

/** Polls a lease directory and this host's daemon. Not thread-safe. */
final class TopSampler {
  private static final int FILES_PER_POLL = 64;
  private static final int REMEMBERED = 240;
  private static final Duration LIMIT = Duration.ofSeconds(2);
  private static final Duration NOTE_FOLLOWS = Duration.ofMillis(300);

  private final LeaseDirectory directory;
  private final Terminal terminal;
  private final HostWatch hosts = new HostWatch(HostPorts.clock());
  private final LeaseWatch leases =
      new LeaseWatch(FILES_PER_POLL, () -> HostPorts.pause().sleep(NOTE_FOLLOWS));
  private final Deque<Duration> reads = new ArrayDeque<>();
  private Optional<TopSnapshot> last = Optional.empty();

  TopSampler(LeaseDirectory directory, Terminal terminal) {
    this.directory = directory;
    this.terminal = terminal;
  }

  /**
   * Polls once.
   *
   * @throws Failure if the directory or its lockspace cannot be read
   */
  TopSnapshot poll() throws Failure {
    LocalHost host = LocalHost.ask(directory);
    try (View view = View.open(host, terminal, hosts)) {
      if (last.isPresent()) { // the first read also loads classes, so it is not timed
        view.readTime().ifPresent(reads::add);
      }
      if (reads.size() > REMEMBERED) {
        reads.removeFirst();
      }
      Instant now = HostPorts.clock().wallTime();
      List<TopSnapshot.Change> changes = leases.poll(view.files(), view::read, view::holding, now);
      TopSnapshot snapshot =
          new TopSnapshot(
              now,
              directory.shown(),
              view.hosts(false),
              view.runs(),
              leases.held(view::holding),
              leases.counts(view::holding),
              changes,
              host.daemon()
                  .here()
                  .map(space -> new TopSnapshot.Daemon(space.hostId(), renewals(host))),
              List.copyOf(reads),
              Optional.empty());
      last = Optional.of(snapshot);
      return snapshot;
    }
  }

  /** Like {@link #poll}, but a failure becomes part of the result. Requires an earlier poll. */
  TopSnapshot pollAgain() {
    try {
      return poll();
    } catch (Failure e) {
      return last.orElseThrow().failed(HostPorts.clock().wallTime(), e.words());
    }
  }

  private static List<TopSnapshot.Renewal> renewals(LocalHost host) {
    try {
      DaemonReader reader = new DaemonReader(host.daemon().socket(), LIMIT);
      return reader.renewals().stream().map(TopSnapshot.Renewal::of).toList();
    } catch (IOException | SanlockException e) {
      return List.of();
    }
  }
}
