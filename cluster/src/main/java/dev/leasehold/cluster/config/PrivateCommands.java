// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import dev.leasehold.cluster.state.AtomicFile;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * Moves a command that may contain a secret from {@code leasehold.conf}, which all users can read,
 * into the private file (docs/decisions/0131-secrets-lie-in-a-private-directory.md).
 *
 * <p>The private file is written first. So the command is in one of the files at every moment, and
 * a move that was interrupted can be repeated.
 */
public final class PrivateCommands {
  /** What {@link #move} has done with a key. */
  public enum Outcome {
    /** {@code leasehold.conf} has no such command. */
    NOTHING,
    /** The command is in effect from the private file. */
    MOVED,
    /** The private file has a command of its own, so the other one became a comment there. */
    OVERRIDDEN
  }

  private PrivateCommands() {}

  /**
   * Moves the command of one key. It replaces a command that was moved earlier, because whoever
   * maintains {@code leasehold.conf} expects a change there to take effect.
   *
   * @param ours the path of {@code leasehold.conf}, whose private file must exist
   * @throws ConfException if a file has a mistake; both are then unchanged
   */
  public static Outcome move(Path ours, Key key) throws ConfException, IOException {
    Path privateFile = ConfigFiles.privateFileOf(ours);
    Source open = Source.read(ours);
    Source hidden = Source.read(privateFile);
    Optional<ConfParser.Assignment> found = open.find(key);
    if (found.isEmpty()) {
      return Outcome.NOTHING;
    }
    String mark = "# Moved from leasehold.conf, where a new " + key.text() + " replaces it:\n";
    boolean wasMoved = hidden.text().contains(mark);
    ConfValue value = found.get().setting().value();
    if (value.equals(new ConfValue.Text("")) && !wasMoved) {
      return Outcome.NOTHING;
    }
    String assignment = open.of(found.get());
    Optional<ConfParser.Assignment> former = hidden.find(key);
    Outcome outcome = Outcome.MOVED;
    if (former.isEmpty()) {
      write(privateFile, hidden.plus(mark + assignment + "\n"));
    } else if (!former.get().setting().value().equals(value)) {
      if (wasMoved) {
        String kept = comment("Replaced", hidden.of(former.get()));
        write(privateFile, hidden.replace(former.get(), assignment + "\n" + kept));
      } else {
        outcome = Outcome.OVERRIDDEN;
        write(privateFile, hidden.plus(comment("Ignored in leasehold.conf", assignment) + "\n"));
      }
    }
    String note = "# " + key.text() + " is in " + key.file() + ", which only root can read.";
    write(ours, open.replace(found.get(), note));
    return outcome;
  }

  private static String comment(String label, String text) {
    return text.lines().map(line -> "# " + label + ": " + line).collect(Collectors.joining("\n"));
  }

  private static void write(Path file, String text) throws IOException {
    AtomicFile.replaceKeepingAttributes(file, text.getBytes(StandardCharsets.ISO_8859_1));
  }

  /**
   * A parsed file.
   *
   * @param text one character for each byte
   */
  private record Source(Path file, String text, List<ConfParser.Assignment> assignments) {
    static Source read(Path file) throws ConfException, IOException {
      byte[] bytes = ConfFile.bytesOf(file);
      return new Source(
          file,
          new String(bytes, StandardCharsets.ISO_8859_1),
          new ConfParser(file.toString(), bytes, ConfFile.Syntax.LEASEHOLD).parse());
    }

    Optional<ConfParser.Assignment> find(Key key) throws ConfException {
      List<ConfParser.Assignment> all =
          assignments.stream().filter(it -> it.setting().key().equals(key.text())).toList();
      if (all.size() > 1) {
        throw new ConfException(
            file + ":" + all.get(1).setting().line(),
            key.text() + " is set twice; remove one of the two");
      }
      return all.stream().findFirst();
    }

    String of(ConfParser.Assignment assignment) {
      return text.substring(assignment.start(), assignment.end());
    }

    /** Replaces an assignment by a text that may end in a comment. */
    String replace(ConfParser.Assignment assignment, String replacement) {
      String rest = text.substring(assignment.end()).replaceFirst("^;[ \t]*", "\n");
      return text.substring(0, assignment.start()) + replacement + rest;
    }

    String plus(String lines) {
      return text + (text.isEmpty() || text.endsWith("\n") ? "" : "\n") + lines;
    }
  }
}
