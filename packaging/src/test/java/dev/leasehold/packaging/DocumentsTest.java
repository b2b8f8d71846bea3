// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cli.Main;
import dev.leasehold.console.args.CommandLines;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.sanlockcommand.Usage;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * The commands in the documents: those that can be run here are run in a private directory, of all
 * others command, options, units and files are checked. A comment above a block says which:
 *
 * <pre>
 * &lt;!-- commands: run -->              each line must succeed
 * &lt;!-- commands: run, not daemon -->  without the lines that have this word
 * &lt;!-- commands: in the background --> started, and left running until the document's end
 * &lt;!-- commands: on another host, exit code 75 --> each line must end with it, where the journal is another
 * &lt;!-- commands: output -->           what the block before printed; numbers and names may differ
 * &lt;!-- commands: not run, WHY -->     checked only
 * &lt;!-- commands: none -->             no commands
 * </pre>
 */
@Slow
class DocumentsTest {
  private static final Path IMAGE = Tool.TARGET.resolve("root");
  private static final String MARK = "<!-- commands: ";

  private static final String ELSEWHERE = "on another host, exit code ";

  /** A fenced block in a language that is not the shell's. */
  private static final String FENCED = "(?ms)^```(java|xml|yaml|json|mermaid)$.*?^```$";

  /** Programs of the system that documents use. */
  private static final Set<String> OTHERS =
      Set.of(
          "apt-get",
          "dnf",
          "cp",
          "gpg",
          "ssh",
          "install",
          "scp",
          "printf",
          "mkdir",
          "mount",
          "ls",
          "modprobe",
          "btrfs",
          "zfs",
          "virsh",
          "virt-xml",
          "touch",
          "sed",
          "systemctl",
          "man",
          "echo",
          "kill");

  private static final Pattern INLINE =
      Pattern.compile("`((?:\\./)?leasehold|sanlock|systemctl|virt-sanlock-cleanup) ([^`]+)`");

  /** Every page of the guide and of the reference, by its path in the sources. */
  static List<String> manual() throws IOException {
    try (Stream<Path> files = Files.walk(Tool.SOURCES.resolve("docs"))) {
      return files
          .map(file -> Tool.SOURCES.relativize(file).toString())
          .filter(name -> name.matches("docs/(guide|reference)/.*\\.md"))
          .sorted()
          .toList();
    }
  }

  static List<String> documents() throws IOException {
    return Stream.concat(Stream.of("README.md", "docs/internals/safety.md"), manual().stream())
        .toList();
  }

  /** A block of commands, or of what they print. */
  record Block(int line, String mark, List<String> lines) {}

  static List<Block> blocks(String document) throws Exception {
    // A fenced block becomes empty lines, so that the numbers of the other lines stay right.
    List<String> lines =
        Pattern.compile(FENCED)
            .matcher(Files.readString(Tool.SOURCES.resolve(document)))
            .replaceAll(fenced -> fenced.group().replaceAll(".", ""))
            .lines()
            .toList();
    List<Block> blocks = new ArrayList<>();
    for (int i = 0; i < lines.size(); i++) {
      if (!isCode(lines, i) || (i > 0 && isCode(lines, i - 1))) {
        continue;
      }
      int end = i;
      while (end < lines.size() && isCode(lines, end)) {
        end++;
      }
      if (lines.get(i).strip().matches("\\{.*|[A-Z]+ += .*")) {
        continue; // the shape of JSON
      }
      String above = i > 1 ? lines.get(i - 2).strip() : "";
      String mark =
          above.startsWith(MARK) ? above.substring(MARK.length(), above.length() - 4) : "";
      blocks.add(
          new Block(i + 1, mark, lines.subList(i, end).stream().map(String::strip).toList()));
    }
    return blocks;
  }

  /** Indented by four; so is what continues an item of a list, below which blocks have more. */
  private static boolean isCode(List<String> lines, int at) {
    String line = lines.get(at);
    return line.startsWith("    ") && !line.isBlank();
  }

  @ParameterizedTest
  @MethodSource("documents")
  void everyCommandExists(String document) throws Exception {
    for (Block block : blocks(document)) {
      String where = document + ":" + block.line();
      if (block.mark().startsWith("none") || block.mark().equals("output")) {
        continue;
      }
      for (String line : block.lines()) {
        check(where, line, true);
      }
    }
    Matcher inline = INLINE.matcher(Files.readString(Tool.SOURCES.resolve(document)));
    while (inline.find()) {
      check(document + ", in the text", inline.group(1) + " " + inline.group(2), false);
    }
  }

  private static void check(String where, String line, boolean whole) throws Exception {
    List<String> tokens = tokens(line);
    if (tokens.isEmpty()) {
      return;
    }
    String program = tokens.getFirst();
    List<String> rest = tokens.subList(1, tokens.size());
    switch (program) {
      case "leasehold" -> leasehold(where, line, rest, whole);
      case "sanlock" -> sanlock(where, rest);
      case "systemctl" -> units(where, rest);
      case "virt-sanlock-cleanup" -> assertThat(rest).as(where).isSubsetOf("-q", "[-q]");
      default -> {
        if (program.matches("(\\.|build|testing)/.*")) {
          assertThat(Tool.SOURCES.resolve(program)).as(where).isExecutable();
        } else {
          assertThat(OTHERS).as(where + ": " + line).contains(program);
        }
      }
    }
  }

  private static void leasehold(String where, String line, List<String> tokens, boolean whole)
      throws Exception {
    String name = tokens.isEmpty() ? "" : tokens.getFirst();
    if (Set.of("--help", "help", "--version", "COMMAND").contains(name)) {
      return;
    }
    if (name.equals("sanlock")) {
      sanlock(where, tokens.subList(1, tokens.size()));
      return;
    }
    Subcommand command =
        Main.commands().stream()
            .filter(one -> one.commandName().equals(name))
            .findFirst()
            .orElseThrow(() -> new AssertionError(where + ": no such command: " + line));
    try {
      CommandLines.parse(command, tokens.subList(1, tokens.size()));
    } catch (UsageException e) {
      // In a sentence a command may be named without what it needs.
      boolean incomplete = e.message().startsWith("Missing required parameter");
      if (whole || !incomplete) {
        throw new AssertionError(where + ": " + line + ": " + e.message(), e);
      }
    }
  }

  private static void sanlock(String where, List<String> tokens) {
    String command = tokens.isEmpty() ? "" : tokens.getFirst();
    assertThat(List.of("client", "direct", "daemon", "shutdown", "")).as(where).contains(command);
    if ((command.equals("client") || command.equals("direct"))
        && tokens.size() > 1
        && tokens.get(1).matches("[a-z_]+")) {
      String usage = Usage.TEXT.split("\ndirect:")[command.equals("direct") ? 1 : 0];
      assertThat(usage.split("[^a-z_]+")).as(where).contains(tokens.get(1));
    }
  }

  /** Ours must be in the package. */
  private static void units(String where, List<String> tokens) {
    for (String word : tokens) {
      if (word.startsWith("leasehold")) {
        String unit = word.contains(".") ? word : word + ".service";
        assertThat(IMAGE.resolve("usr/lib/systemd/system/" + unit)).as(where).exists();
      }
    }
  }

  /** Words of a line of shell, without comment and variables; quotes are taken away. */
  private static List<String> tokens(String line) {
    String command = line.startsWith("#") ? "" : line.replaceFirst("\\s+#.*$", "");
    List<String> tokens = new ArrayList<>();
    Matcher matcher = Pattern.compile("'[^']*'|\"[^\"]*\"|[^\\s'\"]+").matcher(command);
    while (matcher.find()) {
      String word = matcher.group().replaceAll("^['\"]|['\"]$", "");
      if (word.startsWith(">") || word.equals("|")) {
        break;
      }
      if (!tokens.isEmpty() || !word.matches("[A-Z_]+=.*")) {
        tokens.add(word.equals("./leasehold") ? "leasehold" : word);
      }
    }
    return tokens;
  }

  @ParameterizedTest
  @MethodSource("documents")
  void whatCanBeRunHereWorks(String document) throws Exception {
    List<Block> blocks = blocks(document);
    if (blocks.stream().noneMatch(DocumentsTest::isRun)) {
      return;
    }
    try (DocumentShell shell = DocumentShell.open(IMAGE)) {
      for (Block block : blocks) {
        String where = document + ":" + block.line();
        if (block.mark().equals("output")) {
          shell.assertPrinted(where, String.join("\n", block.lines()));
        } else if (isRun(block)) {
          for (String line : block.lines()) {
            run(shell, where, block.mark(), line);
          }
        }
      }
    }
  }

  private static boolean isRun(Block block) {
    return block.mark().startsWith("run")
        || block.mark().equals("in the background")
        || block.mark().startsWith(ELSEWHERE);
  }

  private static void run(DocumentShell shell, String where, String mark, String line)
      throws Exception {
    String command = line.replaceFirst("\\s+#.*$", "");
    if (mark.startsWith("run, not ")) {
      for (String word : mark.substring("run, not ".length()).split(", ")) {
        if (tokens(line).contains(word)) {
          return;
        }
      }
    }
    if (mark.equals("in the background") && tokens(line).contains("run")) {
      shell.begin(where, command);
    } else {
      int code =
          mark.startsWith(ELSEWHERE) ? Integer.parseInt(mark.substring(ELSEWHERE.length())) : 0;
      shell.run(where, command, code, code == 0 ? "" : "-elsewhere");
    }
  }

  /** The README's way to protected hosts is the one that {@link TutorialRuns} goes. */
  @Test
  void theReadmeSetsHostsUpAsTheTutorialDoes() throws Exception {
    List<String> readme =
        blocks("README.md").stream()
            .filter(block -> block.mark().equals("not run, it changes the host"))
            .flatMap(DocumentsTest::commands)
            .toList();
    assertThat(readme).hasSize(2);
    assertThat(blocks("docs/guide/tutorial.md").stream().flatMap(DocumentsTest::commands))
        .containsAll(readme);
  }

  private static Stream<String> commands(Block block) {
    return block.lines().stream().map(line -> line.replaceFirst("\\s+#.*$", ""));
  }

  /** A mark that is misspelt would make its block one that is never run. */
  @Test
  void marksAreKnown() throws Exception {
    for (String document : documents()) {
      assertThat(Files.readString(Tool.SOURCES.resolve(document)).replaceAll(FENCED, ""))
          .as("%s: commands must be indented, because fenced blocks are not checked", document)
          .doesNotContain("\n```");
      for (Block block : blocks(document)) {
        assertThat(block.mark())
            .as(document + ":" + block.line())
            .matches(
                "|run|run, not .+|in the background|on another host, exit code \\d+|output|not run,"
                    + " .+|none.*");
      }
    }
  }
}
