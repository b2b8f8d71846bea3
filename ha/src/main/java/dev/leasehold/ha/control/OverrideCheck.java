// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestRecord.Run;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.ShellWord;
import java.util.List;
import java.util.Optional;

/**
 * Decides whether an administrator may override what protects a guest, as {@code leasehold guests
 * --forget} and {@code --firmware} do, or may fetch a guest to start it here. <b>No override acts
 * on a guest that runs or may run.</b> The record is all that keeps a second copy of a running
 * guest from starting on a disk whose lease file is missing, or that has another path, and a
 * running guest has newer firmware state than anything that could be chosen. Does no I/O.
 */
public record OverrideCheck(GuestRecord record, Evidence evidence) {

  /** What is known of the hosts and the leases. It must not be older than the record. */
  public interface Evidence {
    /** Returns the liveness of one generation of a host. */
    Liveness liveness(Member host);

    /**
     * Returns the holders of a lease that may be the guest, whether their hosts are alive or not. A
     * holder counts unless its note names another guest or a command.
     *
     * @return empty if the lease is missing or damaged, which says nothing about its holder
     */
    Optional<List<Holder>> holders(RecordedLease lease);

    /**
     * Whether the machine of a run is known to have outlived that run: it has joined anew, or it is
     * this machine, and the process has exited.
     */
    boolean hasOutlived(Run run);
  }

  /**
   * A host that holds a lease of the guest.
   *
   * @param hasWatchdog whether that host is known to have a watchdog
   */
  public record Holder(Member member, String host, boolean hasWatchdog) {}

  /** Says where the guest runs or may run, and what to do; empty if it provably runs nowhere. */
  public Optional<String> refusal() {
    List<Optional<List<Holder>>> leases = record.leases().stream().map(evidence::holders).toList();
    Run run = record.run();
    Optional<String> byLeases =
        leases.stream()
            .flatMap(Optional::stream)
            .flatMap(List::stream)
            .filter(holder -> !isLeftOver(holder))
            .flatMap(holder -> mayRunOn(holder).stream())
            .findFirst();
    // Free leases prove that the guest has ended, even if its host has not recorded that yet.
    boolean hasReleasedAll =
        !leases.isEmpty() && leases.stream().allMatch(it -> it.equals(Optional.of(List.of())));
    return byLeases.isPresent()
            || hasReleasedAll
            || run.end() == End.ON_PURPOSE
            || isKnownToHaveEnded()
        ? byLeases
        : mayRunOn(new Holder(run.member(), run.host(), run.watchdog()));
  }

  /**
   * Whether a holder is only the trace of a run that has ended. A host that lives may hold the
   * lease for a later run, of which there is no record yet. An end on purpose does not count,
   * because the retirement of a host in version 0.5.0 has recorded that without any proof.
   */
  private boolean isLeftOver(Holder holder) {
    Liveness liveness = evidence.liveness(holder.member());
    // The shares of hosts that have died stay in a lease, even after those hosts are back.
    return holder.member().equals(record.run().member())
        ? liveness.isGone() && isKnownToHaveEnded()
        : liveness == Liveness.REPLACED;
  }

  /**
   * Whether the recorded run provably has ended. A host that has tried to restart the guest has
   * made sure of that.
   */
  private boolean isKnownToHaveEnded() {
    return record.tried()
        || record.run().end().isUnintended()
        || record.run().end() == End.MIGRATED
        || evidence.hasOutlived(record.run());
  }

  private Optional<String> mayRunOn(Holder holder) {
    String host = holder.host();
    String fence =
        "Once its power is off, run: leasehold fenced "
            + ShellWord.ofHost(host, holder.member().hostId());
    boolean isReset =
        holder.member().equals(record.run().member())
            ? record.run().watchdog()
            : holder.hasWatchdog();
    return switch (evidence.liveness(holder.member())) {
      case ALIVE, UNKNOWN, LATE ->
          Optional.of("it runs on host %s; shut it down there first".formatted(host));
      case UNRESPONSIVE ->
          Optional.of(
              "it may still run on host %s, which is unresponsive. %s".formatted(host, fence));
      case DEAD ->
          Optional.of(
                  "it may still run on host %s, which has no watchdog. %s".formatted(host, fence))
              .filter(_ -> !isReset);
      case REPLACED ->
          Optional.of(
                  "it may still run on host %s, which has no watchdog, and whose host id has a new owner; reboot that host, and try again when it has joined"
                      .formatted(host))
              .filter(_ -> !isReset);
      case FENCED, LEFT -> Optional.empty();
    };
  }
}
