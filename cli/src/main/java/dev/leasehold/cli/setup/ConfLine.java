// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * A key in a configuration file that {@code leasehold setup} changes. The old line stays as a
 * comment above the new one, so that it can be restored. All other lines keep their bytes.
 *
 * @param file a file in libvirt's syntax; may be missing
 * @param subject the word by which the comment refers to the key. Two keys that are changed in one
 *     file need different words
 */
record ConfLine(Path file, String key, String subject) {
  /** UTF-8's byte order mark, with one character for each byte. */
  private static final String BOM = "\u00ef\u00bb\u00bf";

  private static final Pattern AFTER_LINE = Pattern.compile("(?<=\n|\r(?!\n)|\\A" + BOM + ")");

  /** The first key that is changed in a file. */
  ConfLine(Path file, String key) {
    this(file, key, "this");
  }

  /** The beginning of the comment that keeps the old line. */
  private String before() {
    return "# Before \"leasehold setup\" " + subject + " was: ";
  }

  private String notSet() {
    return before() + "not set";
  }

  /** The value of the key; empty if it is not set. */
  Optional<String> value() throws Failure {
    try {
      return ConfFile.read(file, syntax()).flatMap(found -> found.text(key));
    } catch (ConfException e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, e.message());
    }
  }

  private ConfFile.Syntax syntax() {
    return file.startsWith(ConfigFiles.LIBVIRT) && !file.equals(ConfigFiles.LEASEHOLD)
        ? ConfFile.Syntax.LIBVIRT
        : ConfFile.Syntax.LEASEHOLD;
  }

  /** Whether the key has this value. */
  boolean is(String value) throws Failure {
    return value().equals(Optional.of(value));
  }

  /**
   * Sets the key. The comment keeps the line from before the first change.
   *
   * @throws Failure if the file cannot be changed, or would not have that value afterwards; it is
   *     then unchanged
   */
  void set(String value) throws Failure {
    byte[] bytes = (key + " = \"" + value + "\"").getBytes(StandardCharsets.UTF_8);
    List<String> old = restored();
    String end = old.stream().anyMatch(line -> line.endsWith("\r\n")) ? "\r\n" : "\n";
    List<String> lines = new ArrayList<>();
    boolean isInList = false;
    for (String line : old) {
      boolean isOfKey = isInList || isSetting(line);
      lines.add(isOfKey ? before() + line : line);
      isInList =
          (isInList || (isOfKey && line.matches("(?s)[^=]*=\\s*\\[.*"))) && !line.contains("]");
    }
    if (!old.isEmpty() && !old.getLast().endsWith("\n")) {
      lines.add(end);
    }
    if (lines.stream().noneMatch(line -> line.startsWith(before()))) {
      lines.add(notSet() + end);
    }
    // read() decodes the other lines in this charset, which keeps every byte.
    lines.add(new String(bytes, StandardCharsets.ISO_8859_1) + end);
    requireSet(lines, value);
    write(lines);
  }

  /**
   * Checks that the new lines really set the value. The syntax has no escapes, and a line may have
   * several settings, of which the first counts.
   */
  private void requireSet(List<String> lines, String value) throws Failure {
    byte[] content = String.join("", lines).getBytes(StandardCharsets.ISO_8859_1);
    String why = "another line sets it, or the value has a character that is not allowed";
    try {
      if (ConfFile.parse(file.toString(), content, syntax()).text(key).equals(Optional.of(value))) {
        return;
      }
    } catch (ConfException e) {
      why = e.message();
    }
    throw new Failure(
        ExitCode.BAD_CONFIGURATION,
        file + " was not changed, since " + key + " cannot be set to " + value + ": " + why);
  }

  /** Whether {@link #set} has changed the file. */
  boolean isOurs() throws Failure {
    return read().stream().anyMatch(line -> line.startsWith(before()));
  }

  /** Restores the line from before the first {@link #set}. */
  void restore() throws Failure {
    write(restored());
  }

  private List<String> restored() throws Failure {
    return isOurs()
        ? read().stream()
            .filter(line -> !isSetting(line) && !line.stripTrailing().equals(notSet()))
            .map(line -> line.startsWith(before()) ? line.substring(before().length()) : line)
            .toList()
        : read();
  }

  private boolean isSetting(String line) {
    return Pattern.compile("\\s*" + key + "\\s*=").matcher(line).lookingAt();
  }

  /** Returns the lines with their line ends. A byte order mark is an element of its own. */
  private List<String> read() throws Failure {
    try {
      byte[] bytes = Files.exists(file) ? ConfFile.bytesOf(file) : new byte[0];
      String text = new String(bytes, StandardCharsets.ISO_8859_1);
      return AFTER_LINE.splitAsStream(text).filter(line -> !line.isEmpty()).toList();
    } catch (IOException e) {
      throw failure(e);
    }
  }

  /** Replaces the file as a whole, so that a power cut leaves the old lines or the new ones. */
  private void write(List<String> lines) throws Failure {
    try {
      String text = String.join("", lines);
      AtomicFile.replaceKeepingAttributes(file, text.getBytes(StandardCharsets.ISO_8859_1));
    } catch (IOException e) {
      throw failure(e);
    }
  }

  private Failure failure(IOException e) {
    return new Failure(ExitCode.BAD_CONFIGURATION, file + " cannot be changed: " + Reason.of(e), e);
  }
}
