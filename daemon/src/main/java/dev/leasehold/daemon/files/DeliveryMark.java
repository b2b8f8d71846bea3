// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.files;

import dev.leasehold.console.FailureMessages;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * The file that says up to which event {@code notify_command} has delivered, so that the next
 * daemon sends what a reset or a kill has cut off. It has the line of that event. Not thread-safe;
 * may block on the disk.
 */
public final class DeliveryMark {
  private final JournalFile file;
  private final Consumer<String> warning;

  /** Maps the last open alarm to the last old event, so that the first mark covers both. */
  private Map<DaemonEvent, DaemonEvent> skipped = Map.of();

  /**
   * Names the mark that lies beside a file of events.
   *
   * @param warning takes lines for the log
   */
  public DeliveryMark(Path events, Consumer<String> warning) {
    this.file = new JournalFile(Path.of(events + ".delivered"));
    this.warning = warning;
  }

  /**
   * Returns the events after the mark. If there is no mark, as when the command is new, returns the
   * alarms of the open problems, or creates the mark if there are none.
   *
   * @param before the events of earlier daemons, oldest first
   */
  public List<DaemonEvent> resume(List<DaemonEvent> before) {
    Optional<DaemonEvent> mark;
    try {
      mark = EventFile.read(file.path()).stream().findFirst();
    } catch (IOException e) {
      List<DaemonEvent> open = DaemonEvent.unresolved(before);
      List<DaemonEvent> alarms =
          before.stream().filter(it -> it.notifies() && open.contains(it)).toList();
      if (alarms.isEmpty()) {
        write(before.isEmpty() ? "" : EventFile.line(before.getLast()));
      } else {
        skipped = Map.of(alarms.getLast(), before.getLast());
      }
      return alarms;
    }
    // The position is preferred, because events share milliseconds, and clocks are set back.
    int position = mark.map(before::lastIndexOf).orElse(-1);
    Instant time = mark.map(DaemonEvent::at).orElse(Instant.MIN);
    return position >= 0
        ? before.subList(position + 1, before.size())
        : before.stream().filter(it -> !it.at().isBefore(time)).toList();
  }

  /** Notes that neither this event nor an earlier one waits for its delivery. */
  public void advanceTo(DaemonEvent event) {
    write(EventFile.line(skipped.getOrDefault(event, event)));
  }

  private void write(String line) {
    try {
      file.replace(line + "\n");
      file.force();
    } catch (IOException e) {
      warning.accept(
          "the next daemon may repeat notifications, because %s cannot be written: %s"
              .formatted(file.path(), FailureMessages.describe(e)));
    }
  }
}
