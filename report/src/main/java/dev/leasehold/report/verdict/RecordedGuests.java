// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.verdict;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.HolderNames;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.report.GuestText;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Guest;
import dev.leasehold.report.Report.Guest.State;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Derives problems and advice from the states that a cluster with high availability keeps of its
 * guests. A lease says only that a disk is free. It does not say that the guest has a local disk,
 * was lost in a block job, or is being restarted. So advice must come from the leases only for a
 * guest whose state is not {@linkplain #isKnown known}.
 *
 * @param report the report of this host's daemon; empty if there is none
 */
public record RecordedGuests(Optional<Report> report) {

  private Stream<Guest> guests() {
    return report.stream()
        .flatMap(it -> it.guests().stream())
        .filter(guest -> guest.uuid().isPresent());
  }

  private Stream<Guest> named(String name) {
    return guests().filter(guest -> guest.name().equals(name));
  }

  private Stream<Problem> problems(ProblemKind kind) {
    return report.stream().flatMap(it -> it.problemsOf(kind).stream());
  }

  /** Whether the cluster has the state of the guest with this name. */
  public boolean isKnown(String guest) {
    return named(guest).findAny().isPresent();
  }

  /**
   * Whether an administrator has forgotten or undefined the guest, which ends each alarm about it.
   */
  public boolean isDeleted(String guest) {
    return !isKnown(guest) && report.filter(it -> it.deletedGuests().contains(guest)).isPresent();
  }

  /** Returns the host that has the guest with this name, or that had it last. */
  public Optional<String> lastHost(String guest) {
    return named(guest).map(Guest::host).findFirst();
  }

  /** Whether the guest is known to be paused, for example by {@code virsh suspend}. */
  public boolean isPaused(String guest) {
    return named(guest).anyMatch(it -> it.state() == State.PAUSED);
  }

  /** Whether the guest has high availability, so that nobody is advised to start it by hand. */
  public boolean hasHa(String guest) {
    return named(guest).anyMatch(it -> it.ha() != Guest.Ha.OFF);
  }

  /**
   * Returns the problems of the recorded guests of all unresponsive hosts, as far as they are known
   * without a read of the leases.
   *
   * @param hosts gives all hosts of the lease store; it is not called while all guests are well
   */
  public List<Problem> ofGoneHosts(Supplier<List<SeenHost>> hosts) {
    Set<State> well = Set.of(State.PAUSED, State.DISK_UNAVAILABLE, State.STOPPED);
    if (guests().allMatch(guest -> guest.state().runs() || well.contains(guest.state()))) {
      return List.of();
    }
    List<SeenHost> all = hosts.get();
    // Only the leases tell whether a guest was lost with the former host id of a live host.
    return SeenHost.byHost(all).keySet().stream()
        .filter(host -> host.isUnresponsive() && !HostNames.isRun(host.signed()))
        .filter(host -> host.successor(all).isEmpty())
        .flatMap(host -> ofHost(host, /* isBack= */ false, _ -> true).stream())
        .toList();
  }

  /**
   * Returns the problems of the recorded guests of a host that is unresponsive or dead. They are
   * critical once that host has lost its leases, because its guests are then down. They do not
   * repeat what a guest's own {@link ProblemKind#GUEST_DOWN} says.
   *
   * @param isBack whether the host is alive under another host id
   * @param isHeld whether the host keeps a lease of the guest with this name
   */
  List<Problem> ofHost(SeenHost host, boolean isBack, Predicate<String> isHeld) {
    List<Guest> all =
        guests()
            .filter(guest -> HostNames.mayBeOf(host.signed(), guest.host()))
            .filter(guest -> isHeld.test(guest.name()))
            .toList();
    Set<String> down =
        problems(ProblemKind.GUEST_DOWN).map(Problem::subject).collect(Collectors.toSet());
    List<Guest> unreported = all.stream().filter(guest -> !down.contains(guest.name())).toList();
    String former = isBack ? "back, but its former host id " + host.hostId() + " is " : "";
    String state = "is " + former + host.stateText();
    List<Problem> found = new ArrayList<>();
    HolderNames failingOver = names(unreported, State.FAILING_OVER);
    if (host.age().isLost() && !failingOver.isEmpty()) {
      String cause = state + "; " + failingOver.describe("is", "are") + " failing over";
      Problem coming =
          problems(ProblemKind.FAILOVER_COMING)
              .filter(problem -> HostNames.mayBeOf(host.signed(), problem.get(Field.HOST)))
              .map(problem -> problem.withSeverity(Severity.CRITICAL))
              .findFirst()
              .orElseGet(() -> host.problem(ProblemKind.FAILOVER_COMING, cause));
      found.add(host.age().isDead() || isBack ? coming : coming.with(Field.HOST_ID, host.hostId()));
    }
    HolderNames unfenced = names(all, State.WAITING_FOR_FENCING);
    if (!unfenced.isEmpty()) {
      String cause =
          state + " and has no watchdog; " + unfenced.describe("waits", "wait") + " for fencing";
      String remedy =
          isBack
              ? "if no other machine of that name runs: leasehold fenced " + host.hostId()
              : host.fenced();
      found.add(host.problem(ProblemKind.FENCING_NEEDED, cause).with(Field.REMEDY, remedy));
    }
    HolderNames left = names(unreported, State.FAILED, State.UNKNOWN);
    if (!left.isEmpty()) {
      String cause = state + "; " + left.describe("is", "are") + " not failing over";
      found.add(host.problem(ProblemKind.NO_FAILOVER, cause));
    }
    return found;
  }

  private static HolderNames names(List<Guest> guests, State... states) {
    return GuestText.names(
        guests.stream().filter(it -> List.of(states).contains(it.state())).toList());
  }
}
