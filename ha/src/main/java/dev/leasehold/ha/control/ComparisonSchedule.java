// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.MembershipView;
import dev.leasehold.ha.ports.GuestNote;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.LocalDefinitions;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.recorder.ClusterReader;
import dev.leasehold.ha.rules.Departure;
import dev.leasehold.ha.rules.GuestView;
import dev.leasehold.libvirt.client.Halt;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * Says when a guest is next compared with its record. Any task may call {@link #dueAt}, and only
 * the scheduler's task calls the other methods.
 */
final class ComparisonSchedule {
  /**
   * How often a running guest with UEFI variables or a TPM is compared with its record. The guest
   * changes those files without any event of libvirt.
   */
  private static final Duration WITH_FIRMWARE = Duration.ofMillis(400);

  /** How often a guest of this host is compared with its record in any case. */
  private static final Duration ROUTINE = Duration.ofSeconds(10);

  private Optional<Inputs> lastCompared = Optional.empty();
  private volatile long dueAt;

  /**
   * The inputs of a guest's record that are known without I/O. If they have changed since the last
   * comparison, the guest is compared with its record at once.
   *
   * @param definitions see {@link LocalDefinitions#version}
   */
  record Inputs(
      LocalState local,
      Optional<GuestRecord> record,
      long definitions,
      Optional<ClusterReader.RecordSettings> settings) {}

  /** The inputs that depend on whether the guest has a process on this host. */
  sealed interface LocalState {}

  record WithProcess(
      GuestProcess process,
      List<RecordedLease> leases,
      boolean hasWatchdog,
      Optional<Halt> halt,
      Optional<Departure> departure)
      implements LocalState {}

  record WithoutProcess(
      Optional<GuestNote.Ending> ending,
      Optional<MembershipView> hosts,
      Optional<Departure> departure)
      implements LocalState {}

  ComparisonSchedule(long now) {
    this.dueAt = now;
  }

  /** Sets the time, in nanoseconds, of the next comparison if no input changes. */
  void dueAt(long nanos) {
    dueAt = nanos;
  }

  boolean isDue(long now) {
    return now - dueAt >= 0;
  }

  GuestView.Comparison urgency(Inputs inputs, long now) {
    if (!lastCompared.equals(Optional.of(inputs))) {
      return GuestView.Comparison.URGENT;
    }
    return isDue(now) ? GuestView.Comparison.ROUTINE : GuestView.Comparison.NOT_DUE;
  }

  /** Notes that a comparison begins with these inputs. */
  void begin(Inputs inputs, long now) {
    lastCompared = Optional.of(inputs);
    boolean changesByItself =
        inputs.local() instanceof WithProcess it && it.process().hasFirmware();
    dueAt = now + (changesByItself ? WITH_FIRMWARE : ROUTINE).toNanos();
  }
}
