// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.mutant;

import java.io.IOException;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.tools.JavaCompiler;
import javax.tools.StandardJavaFileManager;
import javax.tools.StandardLocation;
import javax.tools.ToolProvider;

/** Compiles mutants from patched copies of the sources. */
final class Patcher implements AutoCloseable {

  private final Path root = Path.of(System.getProperty("leasehold.root"));
  private final JavaCompiler compiler = ToolProvider.getSystemJavaCompiler();

  /** All mutants share it, so that the jars of the class path are indexed only once. */
  private final StandardJavaFileManager manager = compiler.getStandardFileManager(null, null, null);

  /**
   * Returns the class files of the sources that a mutant changes, by binary name.
   *
   * @param work an empty directory
   */
  Map<String, byte[]> compile(Mutant mutant, Path work) throws IOException {
    Map<Path, String> sources = new LinkedHashMap<>();
    for (Mutant.Patch patch : mutant.patches()) {
      Path file =
          root.resolve(directoryOf(patch.module()))
              .resolve("src/main/java")
              .resolve(patch.type().replace('.', '/') + ".java");
      String source = sources.containsKey(file) ? sources.get(file) : Files.readString(file);
      sources.put(file, apply(mutant, patch, source));
    }
    List<Path> copies = new ArrayList<>();
    for (Map.Entry<Path, String> source : sources.entrySet()) {
      copies.add(Files.writeString(work.resolve(source.getKey().getFileName()), source.getValue()));
    }
    manager.setLocationFromPaths(StandardLocation.CLASS_OUTPUT, List.of(work));
    StringWriter says = new StringWriter();
    List<String> options = List.of("-proc:none", "-nowarn");
    if (!compiler
        .getTask(says, manager, null, options, null, manager.getJavaFileObjectsFromPaths(copies))
        .call()) {
      throw new AssertionError("mutant \"" + mutant + "\" does not compile: " + says);
    }
    return classesIn(work);
  }

  private static String directoryOf(String module) {
    return switch (module) {
      case "cluster", "ha", "report", "daemon" -> module;
      case "simulator" -> "testing/" + module;
      default -> "core/" + module;
    };
  }

  private static String apply(Mutant mutant, Mutant.Patch patch, String source) {
    List<String> tokens = new ArrayList<>();
    for (String word : patch.search().strip().split("\\s+")) {
      tokens.add(Pattern.quote(word));
    }
    Matcher found = Pattern.compile(String.join("\\s+", tokens)).matcher(source);
    if (!found.find()) {
      throw new AssertionError(
          "mutant \"" + mutant + "\" does not apply to " + patch.type() + ": " + patch.search());
    }
    String mutated =
        source.substring(0, found.start()) + patch.replacement() + source.substring(found.end());
    if (found.find()) {
      throw new AssertionError(
          "mutant \"" + mutant + "\" applies more than once to " + patch.type());
    }
    return mutated;
  }

  private static Map<String, byte[]> classesIn(Path directory) throws IOException {
    Map<String, byte[]> classes = new LinkedHashMap<>();
    try (Stream<Path> files = Files.walk(directory)) {
      for (Path file : files.filter(it -> it.toString().endsWith(".class")).toList()) {
        String name = directory.relativize(file).toString().replaceFirst("\\.class$", "");
        classes.put(name.replace('/', '.'), Files.readAllBytes(file));
      }
    }
    return classes;
  }

  @Override
  public void close() throws IOException {
    manager.close();
  }
}
