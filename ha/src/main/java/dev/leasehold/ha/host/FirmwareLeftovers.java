// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.ha.ports.FirmwareFiles.Copy;
import dev.leasehold.ha.ports.FirmwareNotes;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * The {@link FirmwareNotes} of a real host, in its state directory. A leftover is noted by its
 * path, because UEFI variables outlast their guest and go to the next guest of that name. It is
 * recognised by its exact time of modification, because the daemon cannot read every file.
 * Thread-safe.
 */
final class FirmwareLeftovers implements FirmwareNotes {
  private static final RecordKind IN_USE = new RecordKind("firmware-in-use", 1);
  private static final RecordKind LEFTOVER = new RecordKind("firmware-leftover", 1);
  private static final RecordKind BEGUN = new RecordKind("firmware-notes", 1);
  private static final String USE_PREFIX = "use-";
  private static final String BEGUN_NAME = "begun";

  /** libvirt ends swtpm after QEMU has exited, and swtpm may write its state once more then. */
  private static final Duration TPM_SHUTDOWN = Duration.ofSeconds(2);

  private static final int MAX_FILES = 20_000;

  private final Path state;
  private final Records records;
  private final Executor background;
  private final Consumer<String> log;

  /** The records of {@link #IN_USE}. This object's monitor guards changes of both. */
  private final Map<UUID, Use> uses = new ConcurrentHashMap<>();

  /**
   * The files that a guest has been given.
   *
   * @param isEnding whether a task is about to note them as leftovers. It also makes each use
   *     unequal to every other, so that this task cannot end a later use
   */
  private record Use(String guest, List<FirmwareFile> files, AtomicBoolean isEnding) {
    Use(String guest, List<FirmwareFile> files) {
      this(guest, files, new AtomicBoolean());
    }
  }

  /**
   * Reads nothing yet.
   *
   * @param background runs what examines firmware files, which may lie on storage that hangs
   */
  FirmwareLeftovers(Path state, Executor background, Consumer<String> log) {
    this.state = state;
    this.records = RecordDirectory.readableByAll(state.resolve("guests/firmware-files"));
    this.background = background;
    this.log = log;
  }

  /**
   * Reads which files were in use when the last daemon ended. The first daemon that keeps notes on
   * this host takes all files in libvirt's directories for leftovers. Does not wait for those.
   */
  void open(List<Path> variables, Path tpmStates) {
    try {
      for (String name : records.names(USE_PREFIX)) {
        try {
          Fields fields = records.read(name, IN_USE).orElseGet(Fields::new);
          uses.putIfAbsent(
              fields.get("uuid", UUID::fromString),
              new Use(fields.text("guest"), fields.items("file", FirmwareLeftovers::fileIn)));
        } catch (DamagedRecordException e) {
          report(e);
        }
      }
      if (records.read(BEGUN_NAME).isEmpty()) {
        background.execute(() -> noteAll(variables, tpmStates));
      }
    } catch (IOException e) {
      report(e);
    }
  }

  private void noteAll(List<Path> variables, Path tpmStates) {
    try {
      List<FirmwareFile> files = new ArrayList<>();
      for (Path directory : variables) {
        filesIn(directory).forEach(it -> files.add(fileAt(FirmwareKind.UEFI_VARIABLES, it)));
      }
      for (Path guest : filesIn(tpmStates)) {
        Stream.of(Domain.TPM_1_STATE, Domain.TPM_2_STATE)
            .forEach(it -> files.add(fileAt(FirmwareKind.TPM_STATE, guest.resolve(it))));
      }
      for (FirmwareFile file : files) {
        noteAsItIs(file);
      }
      records.save(BEGUN_NAME, BEGUN, new Fields().put("at", Instant.now()));
    } catch (IOException e) {
      report(e);
    }
  }

  private static List<Path> filesIn(Path directory) throws IOException {
    try (OpenDirectory open = OpenDirectory.open(directory)) {
      return open.names(_ -> true, MAX_FILES).stream().map(directory::resolve).toList();
    } catch (NoSuchFileException e) {
      return List.of();
    }
  }

  @Override
  public void noteUse(Guest process, List<Copy> files) {
    noteUse(
        process.uuid(),
        process.name(),
        files.stream().filter(it -> !it.path().isEmpty()).map(FirmwareLeftovers::fileOf).toList());
  }

  /** Like the other method, for the files of a definition that runs. */
  void noteUse(Domain running) {
    noteUse(running.uuid(), running.name(), FirmwareFile.withoutUser(running));
  }

  private synchronized void noteUse(UUID guest, String name, List<FirmwareFile> files) {
    Use before = uses.put(guest, new Use(name, files));
    if (before != null && before.guest().equals(name) && before.files().equals(files)) {
      return;
    }
    List<Fields> items =
        files.stream()
            .map(it -> new Fields().put("kind", it.kind()).put("path", it.file()))
            .toList();
    try {
      records.save(
          USE_PREFIX + guest,
          IN_USE,
          new Fields().put("uuid", guest).put("guest", name).putItems("file", items));
    } catch (IOException e) {
      report(e);
    }
  }

  @Override
  public void noteEndOfUse(UUID guest) {
    Use use = uses.get(guest);
    if (use != null && use.isEnding().compareAndSet(false, true)) {
      background.execute(() -> end(guest, use));
    }
  }

  private void end(UUID guest, Use use) {
    if (GuestFiles.of(use.guest()).filter(it -> it.uuid().equals(guest)).isPresent()) {
      use.isEnding().set(false);
      return;
    }
    try {
      for (FirmwareFile file : use.files()) {
        noteAsItIs(file);
      }
      synchronized (this) {
        if (uses.remove(guest, use)) {
          records.remove(USE_PREFIX + guest);
        }
      }
    } catch (IOException e) {
      report(e); // The files count as in use until the guest's next run, or the next daemon.
    }
  }

  private void noteAsItIs(FirmwareFile file) throws IOException {
    // The kernel stamps files by a clock that may be some milliseconds behind.
    Instant seen = Instant.now().minusMillis(20);
    Optional<Instant> written = file.written(_ -> {});
    if (written.isPresent()) {
      note(file.file().toString(), written.get(), seen);
    } else {
      records.remove(nameOf(file.file().toString()));
    }
  }

  private void note(String path, Instant written, Instant seen) throws IOException {
    records.save(
        nameOf(path),
        LEFTOVER,
        new Fields().put("path", path).put("written", written).put("seen", seen));
  }

  @Override
  public void noteLeftovers(List<Copy> files) {
    try {
      for (Copy file : files) {
        if (!file.path().isEmpty() && file.written().isPresent() && !isNoted(file)) {
          note(file.path(), file.written().get(), file.written().get());
        }
      }
    } catch (IOException e) {
      report(e);
    }
  }

  @Override
  public boolean isLeftover(UUID guest, Copy file) {
    Use use = uses.get(guest);
    return (use != null && use.files().contains(fileOf(file))) || isNoted(file);
  }

  private boolean isNoted(Copy file) {
    try {
      Optional<Fields> note = records.read(nameOf(file.path()), LEFTOVER);
      if (note.isEmpty() || file.written().isEmpty()) {
        return false;
      }
      Instant written = file.written().get();
      Instant seen = note.get().get("seen", StoredTime::parse);
      return written.equals(note.get().get("written", StoredTime::parse))
          || (file.kind() == FirmwareKind.TPM_STATE
              && written.isAfter(seen)
              && written.isBefore(seen.plus(TPM_SHUTDOWN)));
    } catch (IOException e) {
      return false; // Without its note, a file is not replaced silently.
    }
  }

  @Override
  public Optional<String> keepCopy(UUID guest, Copy file) {
    long time = file.written().orElse(Instant.EPOCH).toEpochMilli();
    String name = "%s.%s.%d".formatted(guest, file.kind().part(), time);
    try (InputStream in = fileOf(file).open();
        OpenDirectory directory = OldDefinitions.openReplaced(state)) {
      AtomicFile.replace(
          directory,
          name,
          out -> GuestArchive.copy(in, out, GuestArchive.MAX_PART_BYTES, () -> false),
          0600);
      return Optional.of(directory.path().resolve(name).toString());
    } catch (IOException e) {
      return Optional.empty(); // The file may be root's, and is read only with its guest's rights.
    }
  }

  private void report(IOException fault) {
    log.accept(
        "the notes of UEFI variables and TPM states in %s are incomplete: %s; a start may ask about a file that an earlier run has left"
            .formatted(records.describe(""), Reason.of(fault)));
  }

  private static String nameOf(String path) {
    return "file-" + UUID.nameUUIDFromBytes(path.getBytes(StandardCharsets.UTF_8));
  }

  private static FirmwareFile fileIn(Fields item) throws DamagedRecordException {
    return fileAt(item.get("kind", FirmwareKind::valueOf), item.get("path", Path::of));
  }

  private static FirmwareFile fileOf(Copy file) {
    return fileAt(file.kind(), Path.of(file.path()));
  }

  private static FirmwareFile fileAt(FirmwareKind kind, Path path) {
    return new FirmwareFile(kind, path, OptionalInt.empty());
  }
}
