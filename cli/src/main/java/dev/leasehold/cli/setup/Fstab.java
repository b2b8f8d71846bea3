// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.linux.Mounts;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The options of mounts in fstab(5). As in {@link ConfLine}, a line that is changed stays as a
 * comment above the new one, so that it can be restored.
 */
record Fstab(Path file) {
  private static final String BEFORE = "# Before \"leasehold setup\" this was: ";

  /**
   * Matches an entry of a type that is known to take {@code nosymfollow}. The mount helpers of
   * other types may reject it, and the share would then be missing after the next boot.
   */
  private static final Pattern ENTRY =
      Pattern.compile("\\s*[^#\\s]\\S*\\s+(?<point>/\\S*)\\s+(?:nfs4?|gfs2)\\s+(?<options>\\S+)");

  /** Returns the options of a mount point; empty if it has no entry that may be changed. */
  Optional<List<String>> options(String point) throws IOException {
    return read().stream()
        .flatMap(line -> entry(line, point).stream())
        .findFirst()
        .map(entry -> List.of(entry.group("options").split(",", -1)));
  }

  /** Appends options to the entry of a mount point. */
  void add(String point, List<String> options) throws IOException {
    List<String> lines = new ArrayList<>();
    for (String line : read()) {
      Optional<Matcher> entry = entry(line, point);
      if (entry.isEmpty()) {
        lines.add(line);
        continue;
      }
      if (lines.isEmpty() || !lines.getLast().startsWith(BEFORE)) {
        lines.add(BEFORE + line);
      }
      int end = entry.get().end();
      lines.add(line.substring(0, end) + "," + String.join(",", options) + line.substring(end));
    }
    write(lines);
  }

  /** Whether {@link #restore} would change the file. */
  boolean isOurs() throws IOException {
    return !restored().equals(read());
  }

  /** Restores the entries that {@link #add} has changed, unless a person has edited them since. */
  void restore() throws IOException {
    write(restored());
  }

  private List<String> restored() throws IOException {
    List<String> lines = new ArrayList<>();
    for (String line : read()) {
      if (!lines.isEmpty() && lines.getLast().startsWith(BEFORE)) {
        String old = lines.getLast().substring(BEFORE.length());
        if (withoutOurOptions(old).equals(withoutOurOptions(line))) {
          lines.set(lines.size() - 1, old);
          continue;
        }
      }
      lines.add(line);
    }
    return lines;
  }

  private static String withoutOurOptions(String line) {
    return line.replaceAll(",(nosymfollow|nodev)\\b", "");
  }

  private static Optional<Matcher> entry(String line, String point) {
    Matcher entry = ENTRY.matcher(line);
    if (!entry.lookingAt()) {
      return Optional.empty();
    }
    byte[] bytes = Mounts.plain(entry.group("point")).getBytes(StandardCharsets.ISO_8859_1);
    String written = new String(bytes, StandardCharsets.UTF_8).replaceFirst("/+$", "");
    return written.equals(point) ? Optional.of(entry) : Optional.empty();
  }

  /** This charset keeps every byte. */
  private List<String> read() throws IOException {
    return Files.exists(file) ? Files.readAllLines(file, StandardCharsets.ISO_8859_1) : List.of();
  }

  private void write(List<String> lines) throws IOException {
    String text = String.join("\n", lines) + "\n";
    AtomicFile.replaceKeepingAttributes(file, text.getBytes(StandardCharsets.ISO_8859_1));
  }
}
