// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.DiskMode;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.run.local.RunRecord.Peer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * A {@link RunRecord} as lines {@code key value}, the last of them {@code end}. The format must
 * stay compatible with other versions in both directions: a run that cannot read the record of
 * another run would write to that run's disks.
 */
final class RunRecordText {
  private static final String FORMAT = "leasehold-run 1";
  private static final String END = "end";
  private static final String FIRST_LINE = "\n" + FORMAT + "\n";
  private static final String LAST_LINE = "\n" + END + "\n";
  private static final String NO_FILE = "none";

  /**
   * The last second of the year 9999. Any user may write a record, and later times cannot be shown.
   */
  private static final long LAST_SECOND = 253_402_300_799L;

  private RunRecordText() {}

  static String encode(RunRecord run) {
    StringBuilder text = new StringBuilder(FORMAT).append('\n');
    line(text, "boot", run.origin().bootId());
    line(text, "suspended", run.origin().suspendedSeconds());
    line(text, "pidns", run.origin().pidNamespace());
    line(text, "supervisor", process(run.supervisor()));
    line(text, "owner", run.owner());
    line(text, "lease-dir", run.leaseDirectory());
    line(text, "host-id", run.hostId());
    line(text, "io-timeout", run.ioTimeout());
    line(text, "since", run.since());
    line(text, "phase", run.phase().name());
    run.command().ifPresent(command -> line(text, "command", process(command)));
    line(text, "command-line", run.commandLine());
    for (Disk disk : run.disks()) {
      line(text, "disk", disk.mode() + " " + disk.path());
      line(text, "file", disk.file().orElse(NO_FILE));
    }
    if (run.watchdog()) {
      line(text, "watchdog", "wdmd");
    }
    if (run.peer() == Peer.DAEMON) {
      line(text, "leases-by", "daemon");
    }
    return text.append(END).append('\n').toString();
  }

  private static String process(ProcessId id) {
    return id.pid() + " " + id.startTicks();
  }

  private static void line(StringBuilder text, String key, Object value) {
    String escaped =
        value.toString().replace("\\", "\\\\").replace("\n", "\\n").replace("\r", "\\r");
    text.append(key).append(' ').append(escaped).append('\n');
  }

  /**
   * Decodes the last complete record of a file, to which each change was appended. The result is
   * empty if there is none, or if it is of a later version. This takes linear time, because any
   * user may have written the text.
   */
  static Optional<RunRecord> decode(String text) {
    int last = text.lastIndexOf(LAST_LINE);
    if (last < 0) {
      return Optional.empty();
    }
    int start = text.lastIndexOf(FIRST_LINE, last) + 1;
    List<String> lines = text.substring(start, last + 1).lines().toList();
    if (!lines.getFirst().equals(FORMAT)) {
      return Optional.empty();
    }
    Map<String, String> values = new HashMap<>();
    List<Disk> disks = new ArrayList<>();
    try {
      for (String line : lines.subList(1, lines.size())) {
        String plain = line.translateEscapes();
        String[] pair = plain.split(" ", 2);
        if (plain.indexOf('\0') >= 0) {
          return Optional.empty(); // no path and no command line can contain a NUL
        } else if (pair[0].equals("disk")) {
          String[] modeAndPath = pair[1].split(" ", 2);
          disks.add(new Disk(modeAndPath[1], DiskMode.valueOf(modeAndPath[0]), Optional.empty()));
        } else if (pair[0].equals("file")) {
          Disk disk = disks.remove(disks.size() - 1);
          Optional<String> file = Optional.of(pair[1]).filter(known -> !known.equals(NO_FILE));
          disks.add(new Disk(disk.path(), disk.mode(), file));
        } else if (pair.length < 2 || values.put(pair[0], pair[1]) != null) {
          return Optional.empty();
        }
      }
      // The lines after the record identify the files of disks that the command created (disks.sh).
      Map<String, String[]> made = new HashMap<>();
      text.substring(last + LAST_LINE.length())
          .lines()
          .map(line -> line.split(" ", 4))
          .filter(tokens -> tokens.length == 4)
          .forEach(tokens -> made.put(tokens[3], tokens));
      disks.replaceAll(disk -> seen(disk, made));
      return Optional.of(record(values, disks));
    } catch (IllegalArgumentException | IndexOutOfBoundsException e) {
      return Optional.empty();
    }
  }

  private static RunRecord record(Map<String, String> values, List<Disk> disks) {
    Peer itself = values.containsKey("watchdog") ? Peer.WDMD : Peer.NOTHING;
    return new RunRecord(
        new Origin(
            requiredValue(values, "boot"), number(values, "suspended"), number(values, "pidns")),
        process(requiredValue(values, "supervisor")),
        requiredValue(values, "owner"),
        requiredValue(values, "lease-dir"),
        number(values, "host-id"),
        Integer.parseInt(requiredValue(values, "io-timeout")),
        time(requiredValue(values, "since")),
        RunRecord.Phase.valueOf(requiredValue(values, "phase")),
        Optional.ofNullable(values.get("command")).map(RunRecordText::process),
        requiredValue(values, "command-line"),
        disks,
        values.containsKey("leases-by") ? Peer.DAEMON : itself);
  }

  private static String requiredValue(Map<String, String> values, String key) {
    return Optional.ofNullable(values.get(key))
        .orElseThrow(() -> new IllegalArgumentException(key + " is missing"));
  }

  private static long number(Map<String, String> values, String key) {
    return Long.parseLong(requiredValue(values, key));
  }

  private static long time(String text) {
    long seconds = Long.parseLong(text);
    if (seconds < 0 || seconds > LAST_SECOND) {
      throw new IllegalArgumentException(text + " is no time");
    }
    return seconds;
  }

  private static ProcessId process(String text) {
    int space = text.indexOf(' ');
    int pid = space < 0 ? 0 : Integer.parseInt(text.substring(0, space));
    if (pid <= 0) {
      throw new IllegalArgumentException("\"" + text + "\" is no process");
    }
    return new ProcessId(pid, Long.parseLong(text.substring(space + 1)));
  }

  /**
   * Returns the disk with the device and inode from its line "made DEVICE INODE PATH", or unchanged
   * if there is no such line.
   */
  private static Disk seen(Disk disk, Map<String, String[]> made) {
    String[] tokens = made.get(disk.path());
    return tokens == null
        ? disk
        : disk.withInode(Long.parseLong(tokens[1]), Long.parseLong(tokens[2]));
  }
}
