// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging.walk;

import dev.leasehold.packaging.walk.Session.Result;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/** One step of the walk: what its operation works with, and the start that races with it. */
final class Step {
  /** The longest delay of a racing start or of a fault; most operations take about so long. */
  static final int MAX_DELAY_MILLIS = 300;

  private record Race(Host host, String command, boolean mayWin, CompletableFuture<Result> start) {}

  final Guest guest;
  final Cluster cluster;
  final Checks checks;
  final Rivals rivals;

  /** The host that the operation moves the guest to, if it moves the guest. */
  final Host otherHost;

  /** Whether other hosts try to start the guest during and after this step. */
  final boolean hasRivals;

  private final List<String> remarks = new ArrayList<>();
  private Optional<Race> race = Optional.empty();
  private boolean guestMayBeGone;
  private boolean hasRivalWon;

  Step(Guest guest, Checks checks) {
    this.guest = guest;
    this.cluster = guest.cluster;
    this.checks = checks;
    rivals = new Rivals(cluster, checks);
    otherHost = guest.anyOf(guest.otherHosts());
    hasRivals = oneIn(cluster.settings().rivalEvery());
  }

  /** True in one of so many calls, and never for 0. It always draws one random number. */
  boolean oneIn(int every) {
    return guest.random.nextDouble() * every < 1 && every > 0;
  }

  /** Adds a detail to the line that is printed for this step. */
  void remark(String text) {
    if (!text.isBlank()) {
      remarks.add(text.strip());
    }
  }

  String remarks() {
    return String.join(", ", remarks);
  }

  /** Chooses one of some options of virsh, and remarks on it. */
  String anyOption(String... options) {
    String option = guest.anyOf(List.of(options));
    remark(option);
    return option;
  }

  /** In every other step, begins a start on another host that must be refused whenever it comes. */
  void race() {
    race(guest.otherHosts(), false);
  }

  /** The same for a migration: the start is on a host that takes no part in the migration. */
  void raceOnThirdHost() {
    race(guest.otherHosts().stream().filter(host -> host != otherHost).toList(), false);
  }

  /** The same for an operation that frees images, after which the start may rightly succeed. */
  void raceForFreedImages() {
    race(guest.otherHosts(), true);
  }

  private void race(List<Host> hosts, boolean mayWin) {
    if (!hasRivals || hosts.isEmpty() || guest.random.nextBoolean()) {
      return;
    }
    Host host = guest.anyOf(hosts);
    // A guest that has run would rightly make a saved memory state stale.
    String command =
        mayWin
            ? "create " + guest.definition() + " --paused"
            : Rivals.startCommand(guest, guest.definition());
    int delay = guest.random.nextInt(MAX_DELAY_MILLIS);
    if (cluster.settings().withLeasehold()) {
      remark("racing start on " + host);
      CompletableFuture<Result> start =
          Cluster.inBackground(() -> {
            Cluster.pause(delay);
            return host.tryVirsh(command);
          });
      race = Optional.of(new Race(host, command, mayWin, start));
    }
  }

  /** Says whether a fault of this step may end the guest, and so free its disks for others. */
  void expectLossOfGuest(boolean expected) {
    guestMayBeGone = expected;
  }

  /** Whether a racing start has rightly succeeded, after which the walk has ended the guest. */
  boolean hasRivalWon() {
    return hasRivalWon;
  }

  /** Waits for the racing start, and ends its QEMU if it has rightly succeeded. */
  void finishRace() {
    Optional<Race> finished = race;
    race = Optional.empty();
    if (finished.isEmpty() || !Cluster.resultOf(finished.get().start()).ok()) {
      return;
    }
    Race won = finished.get();
    if (!won.mayWin() && !guestMayBeGone) {
      throw rivals.notRefused(guest, won.host(), won.command());
    }
    remark("which won");
    hasRivalWon = true;
    won.host().tryVirsh("destroy " + guest.name);
  }
}
