// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.ondisk.LastWriter;

/**
 * Names one QEMU process of a host. The pid alone does not, because pids repeat after a boot.
 *
 * @param startTicks the start time of the process in clock ticks since the boot; 0 if it is not
 *     known
 */
public record RunId(int pid, long startTicks) {

  /** Names a process whose start time is not known. */
  public static RunId ofPid(int pid) {
    return new RunId(pid, 0);
  }

  /** Names the process that has last run on a disk. */
  public static RunId of(LastWriter writer) {
    return new RunId((int) writer.pid(), writer.pidStart());
  }

  /** Whether both ids name the same process. If a start time is not known, the pid decides. */
  public boolean matches(RunId other) {
    return pid == other.pid
        && (startTicks == other.startTicks || startTicks == 0 || other.startTicks == 0);
  }

  /** Whether this process, which has run on the given host, is the last writer of a disk. */
  public boolean isWriter(String host, LastWriter writer) {
    return writer.hostName().equals(host) && matches(of(writer));
  }

  /** Reads the fields {@code pid} and {@code pid_start} of a record. */
  public static RunId in(Fields fields) throws DamagedRecordException {
    return new RunId(
        fields.get("pid", Integer::parseInt), fields.find("pid_start", Long::parseLong).orElse(0L));
  }

  /** Adds the fields that {@link #in} reads, and returns the given fields. */
  public Fields putInto(Fields fields) {
    return fields.put("pid", pid).put("pid_start", startTicks);
  }
}
