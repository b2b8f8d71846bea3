// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.files;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.lease.Member;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.LossReport.Stopped;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** The file beside the journal that lists this host's losses of leases since its boot. */
public final class LossFile {
  /** The file's name in the directory of the daemon's run-time files. */
  public static final String FILE = "leasehold.losses";

  private static final RecordKind KIND = new RecordKind("losses", 1);

  private LossFile() {}

  /** Replaces the file in the daemon's run directory. */
  public static void write(Records directory, List<LossReport> losses) throws IOException {
    Fields fields = new Fields().putItems("loss", losses.stream().map(LossFile::fields).toList());
    directory.replace(FILE, KIND.encode(fields));
  }

  /** Returns the losses in the daemon's run directory; none if the file cannot be read. */
  public static List<LossReport> of(Records directory) {
    List<LossReport> losses = new ArrayList<>();
    try {
      for (Fields loss : directory.read(FILE, KIND).orElseGet(Fields::new).items("loss")) {
        losses.add(loss(loss));
      }
      return List.copyOf(losses);
    } catch (IOException | IllegalArgumentException e) {
      return List.of(); // the record is damaged, or this user may not read it
    }
  }

  private static LossReport loss(Fields loss) throws DamagedRecordException {
    List<Stopped> holders = new ArrayList<>();
    for (Fields holder : loss.items("holder")) {
      holders.add(
          new Stopped(
              new ProcessId(
                  holder.get("pid", Integer::parseInt), holder.get("start_ticks", Long::parseLong)),
              holder.find("ended", LossFile::time),
              new HolderLabel(
                  holder.text("name"),
                  holder.get("guest", Boolean::parseBoolean),
                  Optional.empty())));
    }
    long generation = loss.find("generation", Long::parseLong).orElse(0L);
    return new LossReport(
        loss.text("lockspace"),
        loss.text("path"),
        loss.find("host_id", hostId -> new Member(Long.parseLong(hostId), generation)),
        loss.get("at", LossFile::time),
        loss.find("over", LossFile::time),
        loss.text("why"),
        holders);
  }

  private static Instant time(String millis) {
    return Instant.ofEpochMilli(Long.parseLong(millis));
  }

  private static Fields fields(LossReport loss) {
    Fields fields =
        new Fields()
            .put("lockspace", loss.lockspace())
            .put("path", loss.path())
            .put("at", loss.at().toEpochMilli())
            .put("why", loss.why());
    loss.member()
        .ifPresent(member ->
            fields.put("host_id", member.hostId()).put("generation", member.generation()));
    loss.over().ifPresent(over -> fields.put("over", over.toEpochMilli()));
    return fields.putItems("holder", loss.holders().stream().map(LossFile::fields).toList());
  }

  private static Fields fields(Stopped holder) {
    Fields fields =
        new Fields()
            .put("pid", holder.process().pid())
            .put("start_ticks", holder.process().startTicks())
            .put("name", holder.label().name())
            .put("guest", holder.label().guest());
    holder.ended().ifPresent(ended -> fields.put("ended", ended.toEpochMilli()));
    return fields;
  }
}
