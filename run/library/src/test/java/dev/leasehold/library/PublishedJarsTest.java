// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.library;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.lang.module.ModuleDescriptor;
import java.lang.module.ModuleFinder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.spi.ToolProvider;
import java.util.stream.Stream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The library as its users get it. What it does is tested by {@code LibraryTest} in cli. */
@Slow
class PublishedJarsTest {
  private static final Path ROOT = Path.of(System.getProperty("leasehold.root"));
  private static final Path EXAMPLE = ROOT.resolve("run/library/example");
  private static final Path TARGET = ROOT.resolve("run/library/target");
  private static final String VERSION = System.getProperty("leasehold.version", "");
  private static final String JDK = System.getProperty("java.home");
  private static final String MODULE = "dev.leasehold.library";

  @BeforeEach
  void requireTheJars() {
    assumeTrue(!VERSION.isEmpty(), "needs the jars, which a quick build does not make");
  }

  private static Path jar(String suffix) {
    return TARGET.resolve("leasehold-library-" + VERSION + suffix + ".jar");
  }

  private static List<String> entries(Path jar) throws IOException {
    try (ZipFile zip = new ZipFile(jar.toFile())) {
      return zip.stream().map(ZipEntry::getName).toList();
    }
  }

  @Test
  void theModuleExportsOnlyTheApi() {
    ModuleDescriptor module = ModuleFinder.of(jar("")).find(MODULE).orElseThrow().descriptor();
    assertThat(module.isAutomatic()).isFalse();
    assertThat(module.exports()).map(ModuleDescriptor.Exports::source).containsExactly(MODULE);
    assertThat(module.packages()).contains("dev.leasehold.engine");
  }

  /** A missing class or module would show only when a rare path is taken, such as a loss. */
  @Test
  void theJarNeedsNothingButTheBaseOfTheJdk() {
    StringWriter text = new StringWriter();
    PrintWriter out = new PrintWriter(text);
    ToolProvider.findFirst("jdeps").orElseThrow().run(out, out, "-verbose:class", "" + jar(""));
    List<String> uses = text.toString().lines().filter(line -> line.contains(" -> ")).toList();
    assertThat(uses).hasSizeGreaterThan(1000);
    assertThat(uses)
        .filteredOn(line -> !line.contains("org.jspecify.annotations."))
        .filteredOn(line -> !line.strip().equals(MODULE + " -> not found")) // the annotations
        .filteredOn(line -> !line.endsWith(" java.base") && !line.endsWith(" " + MODULE))
        .isEmpty();
  }

  @Test
  void sourcesAndJavadocComeWithIt() throws IOException {
    assertThat(entries(jar("-sources"))).contains("dev/leasehold/library/Leasehold.java");
    assertThat(entries(jar("-javadoc"))).contains("dev/leasehold/library/HeldLease.html");
  }

  @Test
  void theManualShowsTheExampleAndItsDependency() throws IOException {
    String page = Files.readString(ROOT.resolve("docs/guide/library.md"));
    String java =
        Files.readString(EXAMPLE.resolve("src/main/java/com/example/billing/Billing.java"));
    assertThat(page).contains("```java\n" + java.substring(java.indexOf("package ")) + "```");
    String pom = Files.readString(EXAMPLE.resolve("pom.xml"));
    String dependency =
        pom.substring(pom.indexOf("    <dependency>"), pom.indexOf("  </dependencies>"));
    assertThat(page).contains("```xml\n" + dependency.stripTrailing().stripIndent() + "\n```");
  }

  @Test
  void theExampleBuildsFromALocalRepositoryAndRuns(@TempDir Path temporary) throws Exception {
    // The files that "mvn install" puts there for the library, and no other module of ours.
    Path repository = temporary.resolve("repository");
    install(ROOT.resolve("target/flattened.pom"), repository, "leasehold-parent", "pom");
    install(TARGET.resolve("published.pom"), repository, "leasehold-library", "pom");
    Path jar = install(jar(""), repository, "leasehold-library", "jar");
    assertThat(TARGET.resolve("published.pom")).content().doesNotContain("leasehold-run");

    Path project = temporary.resolve("example");
    try (Stream<Path> files = Files.walk(EXAMPLE)) {
      for (Path file : files.filter(it -> !it.startsWith(EXAMPLE.resolve("target"))).toList()) {
        Files.copy(file, project.resolve(EXAMPLE.relativize(file).toString()));
      }
    }
    // The plugins are read from the repositories of this build, to which nothing is written.
    String plugins =
        System.getProperty("leasehold.mavenRepository")
            + ","
            + System.getProperty("maven.repo.local.tail", "");
    run(
        project,
        Map.of("JAVA_HOME", JDK, "MAVEN_OPTS", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"),
        System.getProperty("leasehold.maven") + "/bin/mvn",
        "--batch-mode",
        "--offline",
        "-Dmaven.repo.local=" + repository,
        "-Dmaven.repo.local.tail=" + plugins,
        "compile");

    // Below the build directory, because /tmp may not support direct I/O.
    Path leases = Files.createTempDirectory(TARGET, "leases-");
    String said =
        run(
            project,
            Map.of(
                "LEASEHOLD_STATE_DIR", temporary.resolve("state").toString(),
                "LEASEHOLD_LOCK_DIR", temporary.toString(),
                "SANLOCK_RUN_DIR", temporary.toString()),
            JDK + "/bin/java",
            "--enable-native-access=" + MODULE,
            "--module-path=target/classes:" + jar,
            "--module=com.example.billing/com.example.billing.Billing",
            leases.toString());
    assertThat(said).isEqualTo("billing Ada with token 1\nbilling Grace with token 1\n");
  }

  private static Path install(Path file, Path repository, String artifact, String extension)
      throws IOException {
    Path directory = repository.resolve("dev/leasehold/" + artifact + "/" + VERSION);
    Files.createDirectories(directory);
    return Files.copy(file, directory.resolve(artifact + "-" + VERSION + "." + extension));
  }

  /** Runs a program that must succeed, and returns its output and its errors. */
  private static String run(Path directory, Map<String, String> environment, String... command)
      throws IOException, InterruptedException {
    Path output = Files.createTempFile(directory, "output", "");
    ProcessBuilder builder =
        new ProcessBuilder(command)
            .directory(directory.toFile())
            .redirectErrorStream(true)
            .redirectOutput(output.toFile());
    builder.environment().remove("MAVEN_ARGS");
    builder.environment().putAll(environment);
    Process process = builder.start();
    try {
      boolean ended = process.waitFor(5, TimeUnit.MINUTES);
      String said = Files.readString(output);
      assertThat(ended && process.exitValue() == 0).as(said).isTrue();
      return said;
    } finally {
      process.destroyForcibly();
    }
  }
}
