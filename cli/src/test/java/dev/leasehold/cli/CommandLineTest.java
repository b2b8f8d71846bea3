// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/** What is refused before anything is done, and the help. */
class CommandLineTest {
  @TempDir private Path directory;
  private final ByteArrayOutputStream out = new ByteArrayOutputStream();
  private final ByteArrayOutputStream err = new ByteArrayOutputStream();

  private int run(List<String> args) {
    Terminal terminal = new Terminal(print(out), print(err), false);
    int code = Main.run(args, terminal);
    terminal.flush();
    return code;
  }

  private static PrintStream print(ByteArrayOutputStream bytes) {
    return new PrintStream(bytes, false, StandardCharsets.UTF_8);
  }

  private String out() {
    return out.toString(StandardCharsets.UTF_8);
  }

  private String err() {
    return err.toString(StandardCharsets.UTF_8);
  }

  @BeforeEach
  void aDisk() throws IOException {
    Files.createFile(directory.resolve("a.img"));
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "run --disk D/a.img|64|Missing required parameter: 'COMMAND'",
        "run -- true|64|no disk is named",
        "run --lease job -- true|64|--lease needs --lease-dir",
        "run --lease-dir /tmp --lease a/b -- true|64|the name of a lease has 1 to 40 characters",
        "run --lease-dir /tmp --lease a --lease a:shared -- true|64|this lease is named twice",
        "run --disk D/a.img sleep 5|64|\"sleep\" must stand after \"--\"",
        "run --dsk D/a.img -- true|64|did you mean --disk?",
        "run --disk D/a.img --disk D/a.img:shared -- true|64|named twice (exclusive and shared)",
        "run --disk D/a.img --host-id 0 -- true|64|expected a host id from 1 to 2000, or auto",
        "run --disk D/a.img --host-id 2001 -- true|64|expected a host id from 1 to 2000, or auto",
        "run --disk D/a.img --host-id x -- true|64|expected a host id from 1 to 2000, or auto",
        "run --disk D/a.img --io-timeout 0 -- true|64|expected seconds from 1 to 255",
        "run --disk D/a.img --io-timeout|64|parameter for option '--io-timeout' (SECONDS)",
        "run --disk D/a.img --quiet=yes -- true|64|Invalid value for option '--quiet'",
        "run --disk D/a.img --grace 1 --grace 2 -- true|64|(SECONDS) should be specified only once",
        "run --disk D/a.img --grace 51 -- true|64|expected seconds from 0 to 50",
        "run --disk D/a.img --identity inode -- true|64|expected one of [PATH, CANONICAL]",
        "run --disk D/a.img --lease-dir D/none -- true|66|none does not exist",
        "run --disk D/a.img --lease-dir D/a.img -- true|66|a.img is not a directory",
        "run --disk D/a.img -- no-such-command|127|\"no-such-command\" was not found on PATH",
        "run --disk D/a.img -- D/none|127|none does not exist",
        "run --disk D/a.img -- D/a.img|126|a.img may not be executed",
        "run --disk D/none -- true|66|none does not exist",
        "run --disk D/none/a.img --create -- true|66|its directory must exist",
        "why|64|Missing required parameter: 'DISK",
        "why a b|64|Unmatched argument at index 1: 'b'",
        "status --wait --no-wait|64|give only one of them",
        "status -- x|64|Unmatched argument at index 1: 'x'",
        "guests --forgett|64|did you mean --forget?",
        "guests -x|64|has no option -x",
        "maintenance storage 999d|64|expected seconds from 0 to",
        "stores add|64|give convert or forget",
        "status --lease-dir D/none|66|none does not exist",
        "dump D/a.img|65|it is empty, was cut off, or is not a lease file",
        "dump D/none|66|none: cannot be opened",
        "dump D|66|is a directory",
        "dump --offset 100 D/a.img|64|a multiple of 512",
        "run --disk D/a.img --wait 5x -- true|64|(or a number with s, m, h or d)",
        "stat|64|did you mean status?",
        "help stat|64|did you mean status?",
        "--frobnicate|64|there is no command",
      })
  void mistakes(String line, int code, String message) {
    List<String> args = Arrays.asList(line.replace("D", directory.toString()).split(" ", -1));
    assertThat(run(args)).as(err()).isEqualTo(code);
    assertThat(err()).startsWith("leasehold: ").contains(message);
    assertThat(err()).doesNotContain("Exception").doesNotContain("\tat ");
    assertThat(out()).isEmpty();
  }

  /** A monitoring system knows four codes, and shows the first line. */
  @ParameterizedTest
  @ValueSource(strings = {"--bogus", "x", "--lease-dir", "--lease-dir\n", "--lease-dir D/none"})
  void aMonitoringSystemIsToldThatNothingIsKnown(String mistake) {
    String line = "status --monitor " + mistake.replace("D", directory.toString());
    assertThat(run(Arrays.asList(line.split(" ", -1)))).isEqualTo(3);
    assertThat(out()).startsWith("LEASEHOLD UNKNOWN - NOT KNOWN: ").hasLineCount(1);
  }

  @Test
  void nothingAtAll() {
    assertThat(run(List.of())).isEqualTo(64);
    assertThat(err()).contains("a command is missing. Give one of status, guests, why, events,");
  }

  @ParameterizedTest
  @MethodSource("badPaths")
  void pathsThatCannotBeOnes(String path, String message) {
    assertThat(run(List.of("run", "--disk", path, "--", "true"))).isEqualTo(64);
    assertThat(err()).contains(message).hasSizeLessThan(300);
  }

  static Stream<org.junit.jupiter.params.provider.Arguments> badPaths() {
    return Stream.of(
        of("/srv/" + "x".repeat(5000), "xxx...: the path is longer than Linux allows"),
        of("/srv/" + "x".repeat(300), "than Linux allows: 4095 bytes, 255 for a name"),
        of("/srv/a\nb", "/srv/a\\nb: the path has a line break or another control character"),
        of("/srv/\u001b[2J", "/srv/\\u001b[2J: the path has a line break or another control"),
        of("/srv/gr\uFFFDn", "is not valid"),
        of("", "the path is empty"));
  }

  private static org.junit.jupiter.params.provider.Arguments of(Object... arguments) {
    return org.junit.jupiter.params.provider.Arguments.of(arguments);
  }

  @Test
  void everyCommandHasHelpWithAnExampleThatFitsATerminal() {
    for (Subcommand command : Main.commands()) {
      out.reset();
      String name = command.commandName();
      assertThat(run(List.of(name, "--help"))).isZero();
      assertThat(out())
          .startsWith("Usage: leasehold " + name)
          .contains("Examples:\n  leasehold " + name)
          .contains("--help");
      assertThat(out().lines().filter(line -> !line.contains("leasehold " + name)))
          .allMatch(line -> line.length() <= 80);
      String help = out();
      out.reset();
      assertThat(run(List.of("help", name))).isZero();
      assertThat(out()).isEqualTo(help);
    }
    out.reset();
    assertThat(run(List.of("--help"))).isZero();
    assertThat(out()).contains("libvirt.\n", "\n\nEvery day:\n  status ", "\n\nSetup:\n  setup ");
    assertThat(out().lines()).allMatch(line -> line.length() <= 80);
    for (Subcommand command : Main.commands()) {
      assertThat(out()).contains("\n  " + command.commandName() + " ");
    }
  }

  @Test
  void theVersionIsTheProjects() throws IOException {
    assertThat(run(List.of("--version"))).isZero();
    String pom = Files.readString(Path.of(System.getProperty("leasehold.root"), "pom.xml"));
    String version = pom.split("</?revision>", -1)[1];
    assertThat(out()).startsWith("leasehold " + version + "\nJava " + Runtime.version() + " (");
  }

  @Test
  void exitCodesAreDifferentAndDocumented() throws IOException {
    String page =
        Files.readString(Path.of(System.getProperty("leasehold.root"), "docs/reference/cli.md"));
    assertThat(Arrays.stream(ExitCode.values()).map(ExitCode::number)).doesNotHaveDuplicates();
    for (ExitCode code : ExitCode.values()) {
      assertThat(page).contains("| " + code.number() + " |");
    }
  }
}
