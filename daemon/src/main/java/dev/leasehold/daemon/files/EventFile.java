// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.files;

import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.console.FailureMessages;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.DateTimeException;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;

/**
 * The file of events, one on each line. It serves {@code leasehold events}, even when no daemon
 * runs, and the next daemon; nothing else depends on it. When it is full, the older half is
 * dropped. One thread uses this class, and may block on the disk.
 */
public final class EventFile {
  /** The most characters of the file. */
  public static final int MAX_CHARS = 1 << 19;

  private final Path path;
  private final JournalFile file;
  private final Consumer<String> warning;
  private final Deque<String> lines = new ArrayDeque<>();
  private int size;
  private boolean failing;

  /** Whether the file has all earlier lines. False at first, because it may be damaged. */
  private boolean complete;

  /**
   * Opens the file, and loads the events of the previous daemon.
   *
   * @param warning takes lines for the log
   */
  public EventFile(Path path, Consumer<String> warning) {
    this.path = path;
    this.file = new JournalFile(path);
    this.warning = warning;
    try {
      read(path).forEach(this::add);
    } catch (IOException e) {
      // The file is missing or unreadable, and will be created anew.
    }
  }

  private void add(DaemonEvent event) {
    String line = line(event) + "\n";
    lines.addLast(line);
    size += line.length();
  }

  /** Returns the events that are kept, oldest first. */
  public List<DaemonEvent> events() {
    return lines.stream().flatMap(line -> event(line.stripTrailing()).stream()).toList();
  }

  /**
   * Appends an event.
   *
   * @param leftOut how many earlier events the queue has dropped
   */
  public void keep(DaemonEvent event, int leftOut) {
    if (leftOut > 0) {
      warning.accept(leftOut + " events are missing in " + path + ": its disk is too slow");
    }
    add(event);
    if (size > MAX_CHARS) {
      dropOlderHalf();
      complete = false;
    }
    try {
      if (complete && Files.exists(path)) {
        file.add(lines.getLast());
      } else {
        file.replace(String.join("", lines));
      }
      if (event.isUrgent()) {
        file.force(); // this host may be reset soon
      }
      complete = true;
      failing = false;
    } catch (IOException e) {
      complete = false;
      if (!failing) {
        warning.accept(
            "events are not kept for \"leasehold events\" in "
                + path
                + ": "
                + FailureMessages.describe(e));
      }
      failing = true;
    }
  }

  /** Spares the beginnings of notified problems, so that a later daemon can record their ends. */
  private void dropOlderHalf() {
    Set<DaemonEvent> open = Set.copyOf(DaemonEvent.unresolved(events()));
    Deque<String> spared = new ArrayDeque<>();
    int room = MAX_CHARS / 4;
    while (size > MAX_CHARS / 2 && lines.size() > 1) {
      String line = lines.removeFirst();
      boolean isOpen =
          event(line.stripTrailing())
              .filter(it -> (it.isUrgent() || it.isOfIncident()) && open.contains(it))
              .isPresent();
      if (isOpen && line.length() <= room) {
        room -= line.length();
        spared.addFirst(line);
      } else {
        size -= line.length();
      }
    }
    spared.forEach(lines::addFirst);
  }

  /**
   * Reads the events of a file, oldest first. Malformed lines are skipped.
   *
   * @throws IOException if the file is missing, or this user may not read it
   */
  public static List<DaemonEvent> read(Path path) throws IOException {
    return readLines(path).stream().flatMap(line -> event(line).stream()).toList();
  }

  /** Like {@link #read}, but returns the lines unparsed. An unfinished line is left out. */
  public static List<String> readLines(Path path) throws IOException {
    if (Files.exists(path) && !Files.isRegularFile(path)) {
      throw new IOException(path + " is not a file");
    }
    try (InputStream in = Files.newInputStream(path)) {
      in.skipNBytes(
          Math.max(0, Files.size(path) - 4L * MAX_CHARS)); // only the end of an oversized file
      String text = new String(in.readNBytes(4 * MAX_CHARS), StandardCharsets.UTF_8);
      return Arrays.stream(text.split("\n", -1)).filter(line -> line.endsWith("\"")).toList();
    }
  }

  /** Returns the line of an event, with its time and without a line break. */
  public static String line(DaemonEvent event) {
    return event.at() + " " + event.line();
  }

  static Optional<DaemonEvent> event(String line) {
    int space = line.indexOf(' ');
    try {
      return space < 0
          ? Optional.empty()
          : DaemonEvent.parse(
              StoredTime.parse(line.substring(0, space)), line.substring(space + 1));
    } catch (DateTimeException e) {
      return Optional.empty();
    }
  }

  /**
   * Returns the path of the events file. The host's daemon keeps that file in the state directory,
   * across reboots. A daemon with another run directory keeps it in that run directory, so that the
   * events of the two do not mix.
   */
  public static Path path(Path runDirectory, Path stateDirectory) {
    return runDirectory.equals(Path.of("/run/sanlock"))
        ? stateDirectory.resolve("daemon").resolve("events")
        : runDirectory.resolve("leasehold.events");
  }
}
