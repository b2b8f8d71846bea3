// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Processes.ProcessId;
import java.io.IOException;
import java.nio.file.Path;

/**
 * An administrator's permission to resume a guest whose memory may be stale ({@link StaleMemory}).
 * {@code leasehold guests --force-resume} grants it, resumes the guest, and withdraws it. It names
 * the guest's process, and counts only while the command's process lives, so a command that was
 * killed leaves no permission for a later pause. Thread-safe.
 */
public final class ResumeOverride {
  private static final RecordKind KIND = new RecordKind("resume-override", 1);

  private final Records records;
  private final Processes processes;

  /** Uses the permissions below this host's state directory. */
  public ResumeOverride(Path state, Processes processes) {
    this.records = RecordDirectory.readableByAll(state.resolve("guests").resolve("resume"));
    this.processes = processes;
  }

  /** Permits the resume of a guest's process for as long as the process {@code command} lives. */
  public void grant(Guest guest, ProcessId command) throws IOException {
    Fields fields = new Fields().put("boot", processes.bootId()).put("pid", guest.pid());
    fields.put("command", command.pid()).put("command_start", command.startTicks());
    records.replace(guest.uuid().toString(), KIND.encode(fields));
  }

  /** Removes the permission for a guest, if there is one. */
  public void withdraw(Guest guest) throws IOException {
    records.remove(guest.uuid().toString());
  }

  /** Whether a live command permits the resume of this very process. */
  public boolean isGranted(Guest guest) {
    try {
      return records.read(guest.uuid().toString(), KIND, it -> permits(it, guest)).orElse(false);
    } catch (IOException e) {
      return false; // Without a permission, the resume is refused and says what to do.
    }
  }

  private boolean permits(Fields fields, Guest guest) throws DamagedRecordException {
    return fields.text("boot").equals(processes.bootId())
        && fields.get("pid", Integer::valueOf) == guest.pid()
        && processes.isAlive(
            new ProcessId(
                fields.get("command", Integer::valueOf),
                fields.get("command_start", Long::valueOf)));
  }
}
