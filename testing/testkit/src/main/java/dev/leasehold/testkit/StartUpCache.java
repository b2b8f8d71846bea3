// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.testkit;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassHierarchyResolver;
import java.lang.classfile.ClassModel;
import java.lang.classfile.ClassTransform;
import java.lang.classfile.CodeTransform;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.spi.ToolProvider;
import java.util.stream.Stream;

/**
 * The JVM's start-up cache, as the product has one (docs/decisions/0004-launcher.md). It halves the
 * processor time of a start, and the tests start thousands of JVMs. The cache is created at its
 * first use, and removed when this JVM exits.
 */
final class StartUpCache {
  private static final int TIMEOUT_MINUTES = 3;

  /** The JVM options that name the class path and, if it could be created, the cache. */
  static final List<String> OPTIONS = make();

  private StartUpCache() {}

  private static List<String> make() {
    if (CoverageAgent.isEnabled()) {
      // The JVM refuses the cache if an agent is loaded.
      List<String> options = new ArrayList<>(CoverageAgent.prepare());
      options.addAll(List.of("-cp", System.getProperty("java.class.path")));
      return List.copyOf(options);
    }
    if (!Needs.areSlowTestsWanted()) {
      // The other tests start so few JVMs that the cache would cost more time than it saves.
      return List.of("-cp", System.getProperty("java.class.path"));
    }
    try {
      Path directory = Files.createTempDirectory(Path.of("target").toAbsolutePath(), "jvm-");
      Runtime.getRuntime().addShutdownHook(new Thread(() -> delete(directory)));
      String classPath = jars(directory);
      Path cache = directory.resolve("leasehold.aot");
      return train(cache, classPath)
          ? List.of("-XX:AOTCache=" + cache, "-cp", classPath)
          : List.of("-cp", classPath);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }

  /** Returns this class path with each directory packed into a jar, since the cache needs jars. */
  private static String jars(Path directory) throws IOException {
    List<String> jars = new ArrayList<>();
    for (String entry : System.getProperty("java.class.path").split(File.pathSeparator, -1)) {
      if (entry.matches(".*/picocli-[^/]*[.]jar")) {
        jars.add(inFormatOfJava7(Path.of(entry), directory).toString());
      } else if (Files.isRegularFile(Path.of(entry))) {
        jars.add(entry);
      } else if (!entry.isEmpty() && Files.isDirectory(Path.of(entry))) {
        String jar = directory.resolve(jars.size() + ".jar").toString();
        ToolProvider tool = ToolProvider.findFirst("jar").orElseThrow();
        if (tool.run(System.out, System.err, "cf0M", jar, "-C", entry, ".") != 0) {
          throw new IOException(jar + " cannot be created of " + entry);
        }
        jars.add(jar);
      }
    }
    return String.join(File.pathSeparator, jars);
  }

  /**
   * Copies a jar into the directory, and converts its classes as the build of the packages does.
   * The cache leaves out classes in the format of Java 5, and a command would spend a fifth of its
   * time on loading those of picocli.
   */
  private static Path inFormatOfJava7(Path jar, Path directory) throws IOException {
    Path copy = Files.copy(jar, directory.resolve(jar.getFileName()));
    ClassFile format =
        ClassFile.of(
            ClassFile.StackMapsOption.GENERATE_STACK_MAPS,
            ClassFile.ClassHierarchyResolverOption.of(
                ClassHierarchyResolver.ofResourceParsing(StartUpCache.class.getClassLoader())
                    .cached()));
    ClassTransform conversion =
        ClassTransform.transformingMethodBodies(CodeTransform.ACCEPT_ALL)
            .andThen(ClassTransform.endHandler(it -> it.withVersion(ClassFile.JAVA_7_VERSION, 0)));
    try (FileSystem entries = FileSystems.newFileSystem(copy);
        Stream<Path> files = Files.walk(entries.getPath("/"))) {
      for (Path file : files.filter(it -> it.toString().endsWith(".class")).toList()) {
        ClassModel model = format.parse(file);
        if (model.majorVersion() < ClassFile.JAVA_7_VERSION) {
          Files.write(file, format.transformClass(model, conversion));
        }
      }
    }
    return copy;
  }

  private static boolean train(Path cache, String classPath)
      throws IOException, InterruptedException {
    Path disk = Files.createFile(cache.resolveSibling("disk"));
    Path state = Files.createTempDirectory("lhw"); // short, because it contains a socket
    List<String> line = JvmCommand.java();
    line.addAll(List.of("-XX:AOTCacheOutput=" + cache, "-cp", classPath));
    line.addAll(List.of(JvmCommand.MAIN, "warm-up", disk.toString()));
    ProcessBuilder builder =
        new ProcessBuilder(line)
            .redirectErrorStream(true)
            .redirectOutput(cache.resolveSibling("log").toFile());
    builder
        .environment()
        .putAll(
            Map.of(
                "LEASEHOLD_STATE_DIR", state.resolve("state").toString(),
                "LEASEHOLD_RUNTIME_DIR", state.resolve("run").toString(),
                "LEASEHOLD_LOCK_DIR", state.toString(),
                "SANLOCK_RUN_DIR", state.resolve("sanlock").toString(),
                "SANLOCK_PRIVILEGED", "0"));
    Process training = builder.start();
    try {
      return training.waitFor(TIMEOUT_MINUTES, TimeUnit.MINUTES)
          && training.exitValue() == 0
          && Files.exists(cache);
    } finally {
      JvmCommand.kill(training);
      delete(state);
    }
  }

  private static void delete(Path directory) {
    try (Stream<Path> files = Files.walk(directory)) {
      files.sorted(Comparator.reverseOrder()).forEach(file -> file.toFile().delete());
    } catch (IOException | UncheckedIOException e) {
      // A leftover temporary directory does no harm.
    }
  }
}
