// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.journal;

import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.daemon.WhyNot;
import dev.leasehold.daemon.events.DaemonEvent;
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
import java.util.function.Consumer;

/**
 * Keeps events, one a line: for {@code leasehold events}, also when no daemon runs, and for the
 * next daemon. When it is full, the older half goes. Nothing else depends on it. Used by one
 * thread, which waits for the disk.
 */
public final class EventBook {
  /** Characters. */
  static final int MOST = 1 << 19;

  private final Path path;
  private final JournalFile file;
  private final Consumer<String> warning;
  private final Deque<String> lines = new ArrayDeque<>();
  private int size;
  private boolean failing;

  /** Whether the file has the lines before; what is there at first may be broken. */
  private boolean complete;

  /**
   * Goes on with that of the daemon before this one.
   *
   * @param warning takes lines for the log
   */
  public EventBook(Path path, Consumer<String> warning) {
    this.path = path;
    this.file = new JournalFile(path);
    this.warning = warning;
    try {
      read(path).forEach(this::add);
    } catch (IOException e) {
      // There is none yet, or none that can be read: it is made anew.
    }
  }

  private void add(DaemonEvent event) {
    String line = event.at() + " " + event.line() + "\n";
    lines.addLast(line);
    size += line.length();
  }

  /** Those of before, oldest first. */
  public List<DaemonEvent> events() {
    return lines.stream().flatMap(line -> event(line.stripTrailing()).stream()).toList();
  }

  /**
   * Keeps one more.
   *
   * @param leftOut how many before it were not handed on to here
   */
  public void keep(DaemonEvent event, int leftOut) {
    if (leftOut > 0) {
      warning.accept(leftOut + " events are missing in " + path + ": its disk is too slow");
    }
    add(event);
    if (size > MOST) {
      while (size > MOST / 2 && lines.size() > 1) {
        size -= lines.removeFirst().length();
      }
      complete = false;
    }
    try {
      if (complete && Files.exists(path)) {
        file.add(lines.getLast());
      } else {
        file.replace(String.join("", lines));
      }
      if (event.name().wakes()) {
        file.force(); // Perhaps this host is reset soon.
      }
      complete = true;
      failing = false;
    } catch (IOException e) {
      complete = false;
      if (!failing) {
        warning.accept(
            "events are not kept for \"leasehold events\" in " + path + ": " + WhyNot.words(e));
      }
      failing = true;
    }
  }

  /**
   * What is kept there, oldest first. Lines that make no sense are skipped.
   *
   * @throws IOException if there is nothing, or this user may not read it
   */
  public static List<DaemonEvent> read(Path path) throws IOException {
    if (Files.exists(path) && !Files.isRegularFile(path)) {
      throw new IOException(path + " is no file");
    }
    try (InputStream in = Files.newInputStream(path)) {
      in.skipNBytes(Math.max(0, Files.size(path) - 4L * MOST)); // nobody knows who wrote more
      String text = new String(in.readNBytes(4 * MOST), StandardCharsets.UTF_8);
      return Arrays.stream(text.split("\n", -1)).flatMap(line -> event(line).stream()).toList();
    }
  }

  private static Optional<DaemonEvent> event(String line) {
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
}
