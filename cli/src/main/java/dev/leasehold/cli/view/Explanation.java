// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.area.LeaseLine;
import java.util.List;
import java.util.Optional;

/**
 * What {@code why} has found out about a guest or a disk. The text, the JSON and the exit code all
 * come from this record.
 *
 * @param leases the leases on which the verdict rests
 * @param isInUse whether the disk has a holder, or the guest holds a disk
 * @param doubt why the subject must not be called free even if it has no holder
 */
record Explanation(
    WhyAnswer verdict, List<WhyJson.Lease> leases, boolean isInUse, Optional<Failure> doubt) {

  /** Adds to a verdict what the subject's leases say of its use. */
  static Explanation of(WhyAnswer verdict, WhySubject subject, View view) {
    List<LeaseLine> leases = subject.leases(view);
    return new Explanation(
        verdict,
        leases.stream().map(lease -> WhyJson.lease(lease, view)).toList(),
        leases.stream().anyMatch(lease -> !subject.users(lease, view).isEmpty()),
        view.fault()
            .or(() -> doubtOfLeases(subject, leases, view))
            .or(() -> doubtOfHost(verdict, subject, view)));
  }

  /** Explains a local guest or disk, which has no leases. */
  static Explanation ofLocal(WhyAnswer verdict, boolean isInUse) {
    return new Explanation(verdict, List.of(), isInUse, doubtOfVerdict(verdict));
  }

  /** Returns this explanation with that doubt, unless it has a doubt already. */
  Explanation orDoubt(Optional<Failure> other) {
    return new Explanation(verdict, leases, isInUse, doubt.or(() -> other));
  }

  /** Whether the subject is in use; empty if it has no holder, but is not certain to be free. */
  Optional<Boolean> certainUse() {
    return isInUse || doubt.isEmpty() ? Optional.of(isInUse) : Optional.empty();
  }

  private static Optional<Failure> doubtOfLeases(
      WhySubject subject, List<LeaseLine> leases, View view) {
    List<LeaseState> states = leases.stream().map(view::state).toList();
    if (states.contains(LeaseState.DAMAGED)) {
      return because(ExitCode.BAD_DATA, "a lease file cannot be used");
    }
    if (states.contains(LeaseState.KEPT)) {
      return because(ExitCode.LEASE_BUSY, "a lease was not released\nTry again later.");
    }
    if (!view.directory().isDefault() && view.store().lockspace().isEmpty()) {
      return because(
          ExitCode.NO_INPUT,
          view.directory().displayPath() + " has no lockspace\nCheck that it is mounted.");
    }
    if (leases.isEmpty() && !subject.isGuest(view) && subject.isMissing()) {
      return because(ExitCode.NO_INPUT, "it does not exist on this host\nCheck its name.");
    }
    return Optional.empty();
  }

  /** A guest may write without a lease, which only the daemon knows. */
  private static Optional<Failure> doubtOfHost(WhyAnswer verdict, WhySubject subject, View view) {
    if (view.report().daemon().whyMute().isPresent()) {
      return because(
          ExitCode.LEASE_BUSY,
          "the daemon of this host cannot be queried\nRun \"leasehold status\" as root.");
    }

    if (view.report().guests().stream()
        .anyMatch(it -> it.name().equals(subject.operand()) && it.hasProcess())) {
      return because(
          ExitCode.LEASE_BUSY, "the daemon reports that it runs\nSee \"leasehold guests\".");
    }
    return doubtOfVerdict(verdict);
  }

  private static Optional<Failure> doubtOfVerdict(WhyAnswer verdict) {
    return verdict.isOk() ? Optional.empty() : because(ExitCode.LEASE_BUSY, verdict.line());
  }

  private static Optional<Failure> because(ExitCode code, String cause) {
    return Optional.of(new Failure(code, cause));
  }
}
