// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.lease.Member;
import java.time.Instant;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;

/**
 * Says which run of a guest has written the UEFI variables and the TPM state in the guest's
 * archive. A run is one QEMU process on one host. That is usually the run that the record
 * describes. It is an earlier run while the guest is arriving by a migration, and after {@code
 * leasehold guests --forget}.
 *
 * @param machine the id of the run's host, which has its own copy of the state
 * @param host the name of that host
 * @param member its host id and generation in the lease store, during the run
 * @param since no process that began up to this time has newer state. That is when the run was
 *     first recorded, or when a restart began that has failed
 * @param until up to this time, the files on that host are known to have been the guest's own
 * @param written when each file that is in the archive had been written last on that host
 * @param isFinal whether the run has ended, and the archive has the last state of that run. Until
 *     then, the run's host may have newer state than the archive
 */
public record FirmwareVersion(
    String machine,
    String host,
    Member member,
    RunId run,
    Instant since,
    Instant until,
    Map<FirmwareKind, Instant> written,
    boolean isFinal) {

  /** Copies the map. */
  public FirmwareVersion {
    written = Map.copyOf(written);
  }

  /** Returns this version for a guest whose disks were restored, and may be of another time. */
  public FirmwareVersion inDoubt() {
    return new FirmwareVersion("", host, member, run, since, until, written, true);
  }

  /** Whether only a person can say if this state belongs to the guest's disks. */
  public boolean isInDoubt() {
    return machine.isEmpty() && !host.isEmpty();
  }

  /** Whether a process on a machine is the run of this version. */
  public boolean isOf(String otherMachine, RunId process) {
    return machine.equals(otherMachine) && run.matches(process);
  }

  /** Returns this version, with its files known to be the guest's own at least up to a time. */
  public FirmwareVersion lastingUntil(Instant time) {
    return time.isAfter(until)
        ? new FirmwareVersion(machine, host, member, run, since, time, written, isFinal)
        : this;
  }

  /** Returns this version, known to be newer than the state of a process that began at a time. */
  public FirmwareVersion newestAt(Instant time) {
    return new FirmwareVersion(machine, host, member, run, time, until, written, isFinal);
  }

  /** Returns this version after the files that were written at these times have been saved. */
  public FirmwareVersion savedAfterEnd(Map<FirmwareKind, Instant> files) {
    Map<FirmwareKind, Instant> all = new HashMap<>(written);
    all.putAll(files);
    return new FirmwareVersion(machine, host, member, run, since, until, all, true)
        .lastingUntil(files.values().stream().max(Comparator.naturalOrder()).orElse(until));
  }

  Fields fields() {
    Fields fields =
        new Fields()
            .put("machine", machine)
            .put("host", host)
            .put("member", RecordFormat.text(member))
            .put("pid", run.pid())
            .put("pid_start", run.startTicks())
            .put("since", since)
            .put("until", until)
            .put("final", isFinal);
    new TreeMap<>(written).forEach((kind, time) -> fields.put(kind.part(), time));
    return fields;
  }

  static FirmwareVersion of(Fields fields) throws DamagedRecordException {
    Map<FirmwareKind, Instant> written = new EnumMap<>(FirmwareKind.class);
    for (FirmwareKind kind : FirmwareKind.values()) {
      fields.find(kind.part(), StoredTime::parse).ifPresent(time -> written.put(kind, time));
    }
    return new FirmwareVersion(
        fields.text("machine"),
        fields.text("host"),
        fields.get("member", RecordFormat::member),
        RunId.in(fields),
        fields.get("since", StoredTime::parse),
        fields.get("until", StoredTime::parse),
        written,
        fields.get("final", Boolean::parseBoolean));
  }
}
