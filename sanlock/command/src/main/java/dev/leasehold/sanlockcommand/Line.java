// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlockcommand;

import dev.leasehold.console.args.UsageException;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.sanlock.wire.CNumbers;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.ResourceText;
import dev.leasehold.sanlock.wire.TextFormatException;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireEntry;
import dev.leasehold.sanlock.wire.WireIndex;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireResource;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A parsed command line in the syntax of the original {@code sanlock} command: each option is a
 * dash and one letter, and its value is the next word (docs/spec/wire.md 7.1). It does not change
 * after it is parsed.
 */
public final class Line {

  private static final Set<String> CLIENT_ACTIONS =
      tokens(
          """
          status host_status renewal gets log_dump version shutdown
          init write read align add_lockspace inq_lockspace rem_lockspace
          command spawn acquire convert release inquire request examine
          set_event set_config set_host init_host
          format rebuild create delete lookup update\
          """);
  private static final Set<String> DIRECT_ACTIONS =
      tokens(
          """
          init init_host write read_leader write_leader dump next_free
          acquire_id release_id renew_id acquire release
          format lookup update rebuild\
          """);
  private static final Set<String> WITH_TARGET = Set.of("dump", "next_free");
  private static final String LETTERS = "QRHLSmMnsrpegiftdozZAwhulbaUGPOxeFcDiCN";
  private static final int MAX_RESOURCES = 8;
  private static final Pattern MEBIBYTES = Pattern.compile("((?:[^:]*:){3})([0-9]+M)");

  /** What a command line is for. */
  enum Kind {
    DAEMON,
    CLIENT,
    DIRECT
  }

  private final Kind kind;
  private final String action;
  private final SortedMap<Character, String> options = new TreeMap<>();
  private final List<WireResource> resources = new ArrayList<>();
  private final List<List<String>> programs = new ArrayList<>();
  private Optional<String> target = Optional.empty();
  private int resourceArguments;

  private static Set<String> tokens(String text) {
    return Set.of(text.split("\\s"));
  }

  /**
   * Parses the arguments after {@code sanlock}.
   *
   * @param tokens at least one, and more than only {@code client} or {@code direct}
   * @param out receives a message for each argument that is skipped
   */
  public Line(List<String> tokens, Consumer<String> out) throws UsageException {
    String first = tokens.getFirst();
    kind =
        first.equals("daemon") ? Kind.DAEMON : first.equals("direct") ? Kind.DIRECT : Kind.CLIENT;
    boolean direct = kind == Kind.DIRECT;
    int at = direct || first.equals("client") ? 1 : 0;
    action = tokens.get(at++);
    if (kind != Kind.DAEMON && !(direct ? DIRECT_ACTIONS : CLIENT_ACTIONS).contains(action)) {
      throw new UsageException(
          (direct ? "direct" : "client") + " action \"" + action + "\" is unknown");
    }
    if (WITH_TARGET.contains(action) && at < tokens.size()) {
      target = Optional.of(tokens.get(at++));
    }
    while (at < tokens.size()) {
      at = takeOption(tokens, at, out);
    }
    if (alignSize() != 0 && sizes().isEmpty()) {
      throw new UsageException(
          ("Invalid sector_size/align_size combination (%s/%s)\nUse one of: 512/1M, 4096/1M,"
                  + " 4096/2M, 4096/4M, 4096/8M.")
              .formatted(sectorSize(), alignSize()));
    }
  }

  /** Parses the option at index {@code at}, and returns the index of the next option. */
  private int takeOption(List<String> tokens, int at, Consumer<String> out) throws UsageException {
    String word = tokens.get(at);
    if (word.length() != 2 || word.charAt(0) != '-') {
      throw new UsageException("unknown option " + word + "\nspace required before option value");
    }
    char letter = word.charAt(1);
    if (letter == 'D') {
      options.put(letter, "1");
      return at + 1;
    }
    if (at + 1 >= tokens.size()) {
      throw new UsageException("option '" + letter + "' requires arg");
    }
    if (letter == 'c') {
      return takeProgram(tokens, at + 1);
    }
    if (LETTERS.indexOf(letter) < 0) {
      throw new UsageException("unknown option: " + letter);
    }
    String value = tokens.get(at + 1);
    if (letter == 'r') {
      takeResource(value, out);
    }
    options.put(letter, value);
    return at + 2;
  }

  /**
   * Parses the program after {@code -c}, and returns the index after it. The program is the rest of
   * the line, except for {@code spawn}, where each program is preceded by its number of words.
   */
  private int takeProgram(List<String> tokens, int at) throws UsageException {
    if (!action.equals("spawn")) {
      programs.add(tokens.subList(at, tokens.size()));
      return tokens.size();
    }
    long count = CNumbers.atoll(tokens.get(at));
    if (count < 1) {
      throw new UsageException(
          "spawn -c needs the number of words of the command, then the command");
    }
    if (count > tokens.size() - at - 1) {
      throw new UsageException("spawn -c COUNT past the end of arguments");
    }
    int end = at + 1 + (int) count;
    programs.add(tokens.subList(at + 1, end));
    return end;
  }

  private void takeResource(String text, Consumer<String> out) {
    resourceArguments++;
    if (resourceArguments > MAX_RESOURCES) {
      out.accept("resource args over max " + MAX_RESOURCES);
      return;
    }
    try {
      resources.add(ResourceText.parse(inBytes(text)));
    } catch (TextFormatException e) {
      out.accept("resource arg parse error " + e.code() + "\n");
    }
  }

  /**
   * Converts the offset of a lockspace or resource to bytes if it has the suffix {@code M}. As in
   * the original, the offset is what follows the third colon, escaped or not (docs/spec/wire.md
   * 7.1).
   */
  private static String inBytes(String text) {
    Matcher found = MEBIBYTES.matcher(text);
    return found.lookingAt()
        ? found.group(1)
            + Long.toUnsignedString(CNumbers.bytes(found.group(2)))
            + text.substring(found.end())
        : text;
  }

  Kind kind() {
    return kind;
  }

  String action() {
    return action;
  }

  /** The argument {@code PATH[:OFFSET[:SIZE]]} of {@code dump} and {@code next_free}. */
  Optional<String> target() {
    return target;
  }

  /** The letters of the given options, sorted. */
  public Set<Character> letters() {
    return options.keySet();
  }

  /** The resources of {@code -r} that could be parsed. */
  List<WireResource> resources() {
    return resources;
  }

  /**
   * The program and arguments after each {@code -c}. {@code command} has one program, and {@code
   * spawn} may have several.
   */
  List<List<String>> programs() {
    return programs;
  }

  /** The program of {@code command}; empty if there is none. */
  List<String> program() {
    return programs.isEmpty() ? List.of() : programs.getFirst();
  }

  boolean has(char letter) {
    return options.containsKey(letter);
  }

  /** Whether {@code -D} was given. */
  public boolean debug() {
    return has('D');
  }

  /** The value of an option; the last value if the option was repeated. */
  public Optional<String> text(char letter) {
    return Optional.ofNullable(options.get(letter));
  }

  /** The value of an option, parsed as by atoi: text that is not a number gives 0. */
  int number(char letter, int otherwise) {
    return has(letter) ? (int) longNumber(letter) : otherwise;
  }

  long longNumber(char letter) {
    return text(letter).map(CNumbers::atoll).orElse(0L);
  }

  /** The value of an option in any base, parsed as by strtoull; 0 if it was not given. */
  long anyBase(char letter) {
    return text(letter).map(CNumbers::strtoull).orElse(0L);
  }

  public boolean flag(char letter) {
    return number(letter, 0) != 0;
  }

  /** The number of {@code -Z}, 0 if it was not given. */
  int sectorSize() {
    return number('Z', 0);
  }

  /** The bytes of {@code -A}, 0 if it was not given or is not 1M, 2M, 4M or 8M. */
  int alignSize() {
    return text('A')
        .filter(size -> size.matches("[1248]M"))
        .map(CNumbers::bytes)
        .orElse(0L)
        .intValue();
  }

  /** The geometry of {@code -Z} and {@code -A}, if both were given and fit together. */
  Optional<Geometry> sizes() {
    return Geometry.of(sectorSize(), alignSize());
  }

  /** The lockspace of {@code -s}, empty if there is none. */
  WireLockspace lockspace() {
    return WireLockspace.parse(text('s').map(Line::inBytes).orElse(""));
  }

  boolean hasLockspacePath() {
    return !lockspace().disk().path().isEmpty();
  }

  Optional<WireResource> resource() {
    return resources().stream().findFirst();
  }

  /**
   * The path and offset of the lockspace of {@code -s}, or else of the first disk of {@code -r}.
   */
  Optional<WireDisk> location() {
    return hasLockspacePath()
        ? Optional.of(lockspace().disk())
        : resource().stream().flatMap(resource -> resource.disks().stream()).findFirst();
  }

  /** The index of {@code -x}. */
  WireIndex index() {
    return WireIndex.parse(text('x').orElse(""));
  }

  /** The entry of {@code -e}. */
  WireEntry entry() {
    return text('e').map(WireEntry::parse).orElse(WireEntry.NONE);
  }

  /** The flag bits for the sector size of {@code -Z} and the align size of {@code -A}. */
  int sizeBits() {
    return Flags.ofSizes(sectorSize(), alignSize());
  }
}
