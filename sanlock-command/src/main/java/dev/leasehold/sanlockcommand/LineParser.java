// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlockcommand;

import dev.leasehold.console.args.UsageException;
import dev.leasehold.sanlock.wire.CNumbers;
import dev.leasehold.sanlock.wire.IndexText;
import dev.leasehold.sanlock.wire.ResourceText;
import dev.leasehold.sanlock.wire.TextFault;
import dev.leasehold.sanlock.wire.WireResource;
import dev.leasehold.sanlockcommand.Line.Kind;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Reads a command line of the original: a dash and one letter, and the value as the next word
 * (docs/spec/wire.md 7.1).
 */
final class LineParser {
  private static final Set<String> CLIENT_ACTIONS =
      words(
          """
          status host_status renewal gets log_dump version shutdown
          init write read align add_lockspace inq_lockspace rem_lockspace
          command spawn acquire convert release inquire request examine
          set_event set_config set_host init_host
          format rebuild create delete lookup update\
          """);
  private static final Set<String> DIRECT_ACTIONS =
      words(
          """
          init init_host write read_leader write_leader dump next_free
          acquire_id release_id renew_id acquire release
          format lookup update rebuild\
          """);
  private static final Set<String> WITH_TARGET = Set.of("dump", "next_free");
  private static final String LETTERS = "QRHLSmMnsrpegiftdozZAwhulbaUGPOxeFcDiCN";
  private static final int MAX_RESOURCES = 8;
  private static final Pattern MEBIBYTES = Pattern.compile("((?:[^:]*:){3})([0-9]+M)");

  private final Kind kind;
  private final String action;
  private final Consumer<String> out;
  private final Map<Character, String> options = new HashMap<>();
  private final List<WireResource> resources = new ArrayList<>();
  private int resourceArguments;
  private Optional<String> target = Optional.empty();
  private final List<List<String>> programs = new ArrayList<>();

  private static Set<String> words(String text) {
    return Set.of(text.split("\\s"));
  }

  private LineParser(Kind kind, String action, Consumer<String> out) {
    this.kind = kind;
    this.action = action;
    this.out = out;
  }

  /**
   * Reads the words behind {@code sanlock}.
   *
   * @param words at least one
   * @param out takes lines about what is skipped
   * @return empty if usage is to be shown, with status 1
   */
  static Optional<Line> parse(List<String> words, Consumer<String> out) throws UsageException {
    String first = words.getFirst();
    if (first.equals("daemon")) {
      return Optional.of(new LineParser(Kind.DAEMON, "", out).rest(words, 1));
    }
    boolean direct = first.equals("direct");
    int at = direct || first.equals("client") ? 1 : 0;
    if (at == words.size()) {
      return Optional.empty();
    }
    String action = words.get(at);
    Set<String> known = direct ? DIRECT_ACTIONS : CLIENT_ACTIONS;
    if (!known.contains(action)) {
      throw new UsageException(
          (direct ? "direct" : "client") + " action \"" + action + "\" is unknown");
    }
    Kind kind = direct ? Kind.DIRECT : Kind.CLIENT;
    return Optional.of(new LineParser(kind, action, out).rest(words, at + 1));
  }

  private Line rest(List<String> words, int from) throws UsageException {
    int at = from;
    if (kind == Kind.DIRECT && WITH_TARGET.contains(action) && at < words.size()) {
      target = Optional.of(words.get(at++));
    }
    while (at < words.size()) {
      at = option(words, at);
    }
    Line line = new Line(kind, action, target, options, resources, programs);
    checkSizes(line);
    return line;
  }

  /** Takes one option; returns where the next one is. */
  private int option(List<String> words, int at) throws UsageException {
    String word = words.get(at);
    if (word.length() != 2 || word.charAt(0) != '-') {
      throw new UsageException("unknown option " + word + "\nspace required before option value");
    }
    char letter = word.charAt(1);
    if (letter == 'D') {
      options.put(letter, "1");
      return at + 1;
    }
    if (at + 1 >= words.size()) {
      throw new UsageException("option '" + letter + "' requires arg");
    }
    if (letter == 'c') {
      return program(words, at + 1);
    }
    if (LETTERS.indexOf(letter) < 0) {
      throw new UsageException("unknown option: " + letter);
    }
    String value = words.get(at + 1);
    if (letter == 'r') {
      resource(value);
    }
    options.put(letter, value);
    return at + 2;
  }

  /** The rest of the line is the program; {@code spawn} has several, and says how long each is. */
  private int program(List<String> words, int at) throws UsageException {
    if (!action.equals("spawn")) {
      programs.add(words.subList(at, words.size()));
      return words.size();
    }
    long count = CNumbers.atoll(words.get(at));
    if (count < 1) {
      throw new UsageException(
          "spawn -c needs the number of words of the command, then the command");
    }
    if (count > words.size() - at - 1) {
      throw new UsageException("spawn -c COUNT past the end of arguments");
    }
    int end = at + 1 + (int) count;
    programs.add(words.subList(at + 1, end));
    return end;
  }

  private void resource(String text) {
    resourceArguments++;
    if (resourceArguments > MAX_RESOURCES) {
      out.accept("resource args over max " + MAX_RESOURCES);
      return;
    }
    try {
      resources.add(ResourceText.parse(inBytes(text)));
    } catch (TextFault e) {
      out.accept("resource arg parse error " + e.code() + "\n");
    }
  }

  /**
   * A lockspace or resource whose offset may carry an {@code M}: that is found behind the third
   * colon, escaped or not, as the original finds it (docs/spec/wire.md 7.1).
   */
  static String inBytes(String text) {
    Matcher found = MEBIBYTES.matcher(text);
    return found.lookingAt()
        ? found.group(1)
            + Long.toUnsignedString(IndexText.offset(found.group(2)))
            + text.substring(found.end())
        : text;
  }

  private static void checkSizes(Line line) throws UsageException {
    if (line.alignSize() != 0 && line.sizes().isEmpty()) {
      throw new UsageException(
          ("Invalid sector_size/align_size combination (%s/%s)\nUse one of: 512/1M, 4096/1M,"
                  + " 4096/2M, 4096/4M, 4096/8M.")
              .formatted(line.sectorSize(), line.alignSize()));
    }
  }
}
