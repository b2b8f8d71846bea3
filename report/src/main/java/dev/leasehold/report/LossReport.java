// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report;

import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.lease.Member;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * A loss of all leases of a lockspace on this host, and what became of their holders.
 *
 * @param path the path of the lockspace
 * @param member this host's id and generation in it, if known
 * @param over when this host joined the lockspace again
 * @param why the cause, in words
 */
public record LossReport(
    String lockspace,
    String path,
    Optional<Member> member,
    Instant at,
    Optional<Instant> over,
    String why,
    List<Stopped> holders) {
  /** Copies the list. */
  public LossReport {
    holders = List.copyOf(holders);
  }

  /**
   * A process that was told to stop.
   *
   * @param ended when the process ended; empty if that was not seen
   */
  public record Stopped(ProcessId process, Optional<Instant> ended, HolderLabel label) {}

  /** Returns the losses of the lockspace at a path. */
  public static List<LossReport> in(String path, List<LossReport> losses) {
    return losses.stream().filter(loss -> loss.path().equals(path)).toList();
  }

  /** Returns a copy of this loss that is over since {@code now}. */
  public LossReport over(Instant now) {
    return new LossReport(lockspace, path, member, at, Optional.of(now), why, holders);
  }

  /** Returns a copy with this holder, which replaces an entry of the same process. */
  public LossReport with(Stopped holder) {
    Stream<Stopped> others =
        holders.stream().filter(one -> !one.process().equals(holder.process()));
    return new LossReport(
        lockspace, path, member, at, over, why, Stream.concat(others, Stream.of(holder)).toList());
  }

  /** Whether this process was told to stop. */
  public boolean has(ProcessId process) {
    return holders.stream().anyMatch(one -> one.process().equals(process));
  }

  /** Whether this host was that member of the lockspace at a path before one of these losses. */
  public static boolean wasMember(Member member, String path, List<LossReport> losses) {
    return in(path, losses).stream().anyMatch(loss -> loss.member().equals(Optional.of(member)));
  }
}
