// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cli.Version;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/** Programs that look at packages, and where the packages are. */
final class Tool {
  static final Path SOURCES = Path.of(System.getProperty("leasehold.root"));
  static final Path TARGET = SOURCES.resolve("packaging/target");

  /** The folder with the packages under test; {@code -Dleasehold.packages=FOLDER} names another. */
  private static final Path PACKAGES =
      SOURCES.resolve(System.getProperty("leasehold.packages", TARGET.toString()));

  /** How {@code leasehold --version} begins. */
  static final String VERSION = "leasehold " + Version.TEXT + "\nJava 25";

  record Result(int code, String out) {}

  private Tool() {}

  /** Runs it without input; output and messages together. */
  static Result run(String... line) throws IOException, InterruptedException {
    return run(Arrays.asList(line));
  }

  static Result run(List<String> line) throws IOException, InterruptedException {
    ProcessBuilder builder =
        new ProcessBuilder(line)
            .redirectErrorStream(true)
            .redirectInput(Path.of("/dev/null").toFile());
    builder.environment().put("LC_ALL", "C.UTF-8");
    builder.environment().put("DEBIAN_FRONTEND", "noninteractive");
    Process process = builder.start();
    String out = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    return new Result(process.waitFor(), out);
  }

  /** The same, which must succeed; what it prints. */
  static String ok(String... line) throws IOException, InterruptedException {
    Result result = run(line);
    assertThat(result.code()).as("%s\n%s", String.join(" ", line), result.out()).isZero();
    return result.out();
  }

  static Path deb(Control control) throws IOException {
    return only(control.packageName + "_*.deb");
  }

  static Path rpm(Control control) throws IOException {
    return only(control.packageName + "-[0-9]*.rpm");
  }

  private static Path only(String pattern) throws IOException {
    List<Path> found = new ArrayList<>();
    try (DirectoryStream<Path> files = Files.newDirectoryStream(PACKAGES, pattern)) {
      files.forEach(found::add);
    }
    assertThat(found).as("%s in %s", pattern, PACKAGES).hasSize(1);
    return found.getFirst();
  }
}
