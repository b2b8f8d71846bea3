// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.host;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.guests.control.GuestNote;
import dev.leasehold.guests.control.GuestNotes;
import dev.leasehold.guests.control.Ports;
import dev.leasehold.guests.record.GuestRecord;
import dev.leasehold.guests.record.GuestRecord.End;
import dev.leasehold.guests.record.GuestRecord.InStore;
import dev.leasehold.guests.record.GuestRecord.RecordedLease;
import dev.leasehold.guests.record.GuestRecord.Run;
import dev.leasehold.guests.record.GuestRecord.Traits;
import dev.leasehold.guests.record.RunId;
import dev.leasehold.lease.Member;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Turns the files that version 0.2.0 kept about guests into {@link GuestNote}s, once after an
 * upgrade. They matter only if the upgrade comes while the storage is away.
 */
public final class EarlierNotes {
  private static final Pattern MARK = Pattern.compile("([0-9a-f-]{36})\\.([0-9]{1,9})(\\.[a-z]+)?");
  private static final RecordKind STOPPED = new RecordKind("stopped-guest", 1);

  private final Map<UUID, GuestNote> found = new HashMap<>();

  private EarlierNotes() {}

  /**
   * Moves the earlier files below a state directory into the notes.
   *
   * @param host names this host in the records of runs that an outage has stopped
   */
  public static void convert(Path state, Ports.Settings host, GuestNotes notes) throws IOException {
    EarlierNotes earlier = new EarlierNotes();
    List<Path> ended = filesIn(state.resolve("guests/ended"));
    List<Path> attempts = filesIn(state.resolve("guests/attempts"));
    List<Path> stopped = filesIn(state.resolve("stopped-guests"));
    for (Path file : ended) {
      earlier.addEnding(file);
    }
    for (Path file : attempts) {
      earlier.change(String.valueOf(file.getFileName()), it -> it.asStarter(true));
    }
    for (Path file : stopped) {
      earlier.addOutage(file, host);
    }
    for (Map.Entry<UUID, GuestNote> note : earlier.found.entrySet()) {
      notes.write(note.getKey(), GuestNote.NONE, note.getValue());
    }
    for (Path file : Stream.of(ended, attempts, stopped).flatMap(List::stream).toList()) {
      Files.delete(file);
    }
  }

  private static List<Path> filesIn(Path directory) throws IOException {
    try (Stream<Path> files = Files.list(directory)) {
      return files.sorted().toList();
    } catch (NoSuchFileException e) {
      return List.of();
    }
  }

  private void change(String guest, UnaryOperator<GuestNote> change) {
    if (guest.matches("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")) {
      found.compute(
          UUID.fromString(guest), (_, note) -> change.apply(note == null ? GuestNote.NONE : note));
    }
  }

  /**
   * Converts one mark, which is a file {@code UUID.PID} that says that a process has ended, and
   * lists its last disks. A second mark with a suffix, such as {@code UUID.PID.crashed}, gives the
   * cause. It sorts after the first one, and so is converted later.
   */
  private void addEnding(Path file) throws IOException {
    Matcher mark = MARK.matcher(String.valueOf(file.getFileName()));
    if (mark.matches()) {
      GuestNote.Cause cause =
          switch (String.valueOf(mark.group(3))) {
            case ".store" -> GuestNote.Cause.STORE_LOST;
            case ".shutdown" -> GuestNote.Cause.HOST_SHUTDOWN;
            case ".crashed" -> GuestNote.Cause.CRASHED;
            default -> GuestNote.Cause.ON_PURPOSE;
          };
      int pid = Integer.parseInt(mark.group(2));
      Optional<List<String>> named = disksIn(file);
      change(
          mark.group(1),
          note -> {
            Optional<List<String>> disks =
                named.or(
                    () ->
                        note.ending()
                            .filter(it -> it.run().pid() == pid)
                            .flatMap(GuestNote.Ending::disks));
            return note.withEnding(
                Optional.of(
                    new GuestNote.Ending("", RunId.ofPid(pid), cause, disks, Optional.empty())));
          });
    }
  }

  /** Returns the disks that a mark lists below its first line; empty if it lists none. */
  private static Optional<List<String>> disksIn(Path mark) throws IOException {
    String text = new String(Files.readAllBytes(mark), StandardCharsets.UTF_8);
    return text.isBlank()
        ? Optional.empty()
        : Optional.of(text.lines().skip(1).filter(line -> !line.isEmpty()).toList());
  }

  private void addOutage(Path file, Ports.Settings host) throws IOException {
    try {
      Fields fields = STOPPED.decode(Files.readAllBytes(file));
      UUID guest = UUID.fromString(String.valueOf(file.getFileName()));
      // The file does not name the host id and generation that held the leases, and a start after
      // an outage does not need them. Generation 0 matches no host.
      Member nobody = new Member(1, 0);
      List<String> disks = fields.all("disk");
      List<RecordedLease> leases = new ArrayList<>();
      for (Fields lease : fields.items("lease")) {
        Optional<InStore> additional =
            lease
                .find("lockspace")
                .filter(StoreAddress::isAdditional)
                .map(it -> new InStore(it, nobody, Optional.empty()));
        leases.add(
            new RecordedLease(
                lease.text("name"),
                disks.get(leases.size()),
                lease.get("lver", Long::parseLong),
                additional));
      }
      Run run =
          new Run(
              host.machine(),
              host.name(),
              nobody,
              false,
              0,
              0,
              Instant.EPOCH,
              Instant.EPOCH,
              false,
              End.STORE_LOST);
      GuestNote.Outage outage =
          new GuestNote.Outage(
              GuestRecord.of(Traits.of(guest, fields.text("name"), 0, disks), run, leases),
              fields.find("chains").orElse(""));
      change(guest.toString(), it -> it.withOutage(Optional.of(outage)));
    } catch (DamagedRecordException | IllegalArgumentException | IndexOutOfBoundsException e) {
      // Version 0.2.0 would not have started that guest either.
    }
  }
}
