// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The mounts of a process, as /proc/PID/mountinfo has them (proc_pid_mountinfo(5)). Reading that
 * touches no storage.
 */
public record Mounts(Map<Integer, Mount> byId) {
  private static final Pattern ESCAPED = Pattern.compile("\\\\([0-7]{3})");

  /** The maximum size of a field, in bytes. It fits a path in which each byte is escaped. */
  private static final int MAX_FIELD_BYTES = 4 * 4096;

  /** The maximum length of a field of a FUSE mount that a user other than root has made. */
  private static final int MAX_USER_FIELD_LENGTH = 255;

  /**
   * One mount.
   *
   * @param parent id of the mount that its point is on
   * @param device of its file system, {@code major:minor}; the same in every mount namespace
   * @param root the directory of that file system which is mounted, as in a bind mount
   * @param options of the file system, e.g. {@code rw,vers=4.2,addr=192.0.2.7}
   * @param flags the options of this mount alone, e.g. {@code nodev} and {@code nosymfollow}
   */
  public record Mount(
      int parent,
      String device,
      String root,
      String point,
      String type,
      String source,
      String options,
      List<String> flags) {

    /** An option's value. */
    public Optional<String> option(String name) {
      for (String one : options.split(",", -1)) {
        if (one.startsWith(name + "=")) {
          return Optional.of(one.substring(name.length() + 1));
        }
      }
      return Optional.empty();
    }

    /** Whether the file locks on this NFS mount are kept by the server, and not by this host. */
    public boolean locksAtServer() {
      return Stream.of(options.split(",", -1))
          .noneMatch(Set.of("nolock", "local_lock=all", "local_lock=posix")::contains);
    }

    /** Whether this is an NFS mount. */
    public boolean isNfs() {
      return type.equals("nfs") || type.equals("nfs4");
    }
  }

  /** The mounts that this process sees; none if its mount table cannot be read. */
  public static Mounts own() {
    return below(Path.of("/"));
  }

  /**
   * Reads the mount table {@code proc/self/mountinfo} below a root directory. The result has no
   * mounts if the table cannot be read.
   */
  public static Mounts below(Path root) {
    try {
      return parse(lines(root.resolve("proc/self/mountinfo")));
    } catch (IOException e) {
      return new Mounts(Map.of());
    }
  }

  /** The type of the file system that a file is on. Blocks while that file system hangs. */
  public static String typeOf(Path file) throws IOException {
    // Files.getFileStore would load the whole mount table, however long its lines are.
    return own().typeAt(file);
  }

  /** Like {@link #typeOf}, by this table. */
  public String typeAt(Path file) throws IOException {
    return above(file.toRealPath().toString())
        .orElseThrow(() -> new IOException("the mount table does not have " + file))
        .type();
  }

  /** Like {@link #lines(Path, long)}, but reads all lines. */
  public static List<String> lines(Path table) throws IOException {
    return lines(table, Long.MAX_VALUE);
  }

  /**
   * Reads a mountinfo or mountstats file, and cuts overlong fields. With fusermount any user can
   * add 1,000 mounts, and can then move their mount points to paths of any length.
   *
   * @param max no further line is read once the lines have so many characters
   */
  public static List<String> lines(Path table, long max) throws IOException {
    if (!Thread.currentThread().isVirtual()) {
      return read(table, max);
    }
    // The kernel may need minutes to produce such a table. That must not block the carrier of this
    // virtual thread, because all requests share the carriers.
    FutureTask<List<String>> reading = new FutureTask<>(() -> read(table, max));
    CompletableFuture.runAsync(reading, task -> Threads.start("leasehold-mounts", task)).join();
    return Threads.resultOf(reading);
  }

  private static List<String> read(Path table, long max) throws IOException {
    List<String> lines = new ArrayList<>();
    ByteArrayOutputStream line = new ByteArrayOutputStream();
    byte[] buffer = new byte[8192];
    long characters = 0;
    int fieldBytes = 0;
    try (InputStream in = Files.newInputStream(table)) {
      for (int got = in.read(buffer); got > 0 && characters < max; got = in.read(buffer)) {
        for (int i = 0; i < got; i++) {
          fieldBytes = buffer[i] == ' ' || buffer[i] == '\n' ? 0 : fieldBytes + 1;
          if (buffer[i] == '\n') {
            lines.add(shortIfOfUser(line.toString(StandardCharsets.UTF_8)));
            characters += lines.getLast().length();
            line.reset();
          } else if (fieldBytes <= MAX_FIELD_BYTES) {
            line.write(buffer[i]);
          }
        }
      }
    }
    lines.add(line.toString(StandardCharsets.UTF_8));
    return lines;
  }

  private static String shortIfOfUser(String line) {
    boolean isFuse = line.contains(" - fuse") || line.contains(" fstype fuse");
    if (!isFuse || line.indexOf(",user_id=0,", line.lastIndexOf(' ')) >= 0) {
      return line;
    }
    return Stream.of(line.split(" ", -1))
        .map(field -> field.substring(0, Math.min(field.length(), MAX_USER_FIELD_LENGTH)))
        .collect(Collectors.joining(" "));
  }

  /** Parses the lines of a mountinfo file. */
  public static Mounts parse(List<String> lines) {
    Map<Integer, Mount> byId = new HashMap<>();
    for (String line : lines) {
      // 36 35 98:0 /root /point rw,noatime master:1 - ext3 /dev/root rw,errors=continue
      String[] left = line.split(" ", -1);
      int dash = line.indexOf(" - ");
      String[] right = dash < 0 ? new String[0] : line.substring(dash + 3).split(" ", 3);
      if (left.length > 5 && right.length == 3) {
        byId.put(
            Integer.parseInt(left[0]),
            new Mount(
                Integer.parseInt(left[1]),
                left[2],
                plain(left[3]),
                plain(left[4]),
                right[0],
                plain(right[1]),
                right[2],
                List.of(left[5].split(",", -1))));
      }
    }
    return new Mounts(byId);
  }

  /** Decodes a field in which blanks and backslashes are escaped as three octal digits. */
  public static String plain(String escaped) {
    return ESCAPED
        .matcher(escaped)
        .replaceAll(one -> Matcher.quoteReplacement("" + (char) Integer.parseInt(one.group(1), 8)));
  }

  /** The mount with this id. */
  public Optional<Mount> get(int id) {
    return Optional.ofNullable(byId.get(id));
  }

  /** The device numbers of all mounted file systems, as {@code major:minor}. */
  public Set<String> devices() {
    return byId.values().stream().map(Mount::device).collect(Collectors.toSet());
  }

  /** The mount that is visible at a mount point, because no other mount covers it. */
  public Optional<Mount> at(String point) {
    Set<Integer> covered =
        byId.values().stream()
            .filter(mount -> mount.point().equals(point))
            .map(Mount::parent)
            .collect(Collectors.toSet());
    return byId.entrySet().stream()
        .filter(entry -> entry.getValue().point().equals(point))
        .filter(entry -> !covered.contains(entry.getKey()))
        .map(Map.Entry::getValue)
        .findFirst();
  }

  /** The mount that contains a path. Symbolic links are not resolved. */
  public Optional<Mount> above(String path) {
    for (Path point = Path.of(path); point != null; point = point.getParent()) {
      Optional<Mount> mount = at(point.toString());
      if (mount.isPresent()) {
        return mount;
      }
    }
    return Optional.empty();
  }

  /** The mounts that contain any of these paths, each once. Names that are no paths are skipped. */
  public Stream<Mount> aboveAny(List<String> paths) {
    return paths.stream()
        .filter(it -> it.startsWith("/"))
        .flatMap(it -> above(it).stream())
        .distinct();
  }

  /** Any mount of the file system with this device number. */
  public Optional<Mount> ofDevice(String device) {
    return byId.values().stream().filter(mount -> mount.device().equals(device)).findFirst();
  }
}
