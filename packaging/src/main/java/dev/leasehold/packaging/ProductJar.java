// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import java.io.IOException;
import java.io.OutputStream;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassHierarchyResolver;
import java.lang.classfile.ClassModel;
import java.lang.classfile.ClassTransform;
import java.lang.classfile.CodeTransform;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import java.util.jar.JarOutputStream;
import java.util.regex.Pattern;
import java.util.zip.Deflater;
import java.util.zip.ZipEntry;

/**
 * Merges all classes of the product into one jar. The JVM opens a jar when it first needs it, so
 * with several jars a daemon that was started before an upgrade would load classes of the new
 * version. A single jar stays open from the start.
 */
final class ProductJar {
  private static final String MANIFEST = "Manifest-Version: 1.0\r\nMulti-Release: false\r\n\r\n";

  private static final Pattern LEFT_OUT =
      Pattern.compile(
          "META-INF/(MANIFEST.MF|maven/.*|versions/.*)|.*(module|package)-info\\.class");

  private static final Pattern NOTICE = Pattern.compile("META-INF/[^/]*(LICENSE|NOTICE)[^/]*");

  private static final ClassFile FORMAT =
      ClassFile.of(
          ClassFile.DebugElementsOption.DROP_DEBUG,
          ClassFile.StackMapsOption.GENERATE_STACK_MAPS,
          ClassFile.ClassHierarchyResolverOption.of(
              ClassHierarchyResolver.ofClassLoading(ProductJar.class.getClassLoader())));

  private ProductJar() {}

  /**
   * Merges jars. The licences and notices of each jar go into a directory of their own, and lists
   * of services are joined. Of other resources with the same name the first wins; a duplicate class
   * is an error.
   */
  static void merge(List<Path> jars, Path to, Instant time) throws IOException {
    Map<String, byte[]> entries = new TreeMap<>();
    for (Path jar : jars) {
      add(jar, entries);
    }
    try (OutputStream file = Files.newOutputStream(to);
        JarOutputStream out = new JarOutputStream(file)) {
      out.setLevel(Deflater.BEST_COMPRESSION);
      put(out, JarFile.MANIFEST_NAME, MANIFEST.getBytes(StandardCharsets.UTF_8), time);
      for (Map.Entry<String, byte[]> entry : entries.entrySet()) {
        put(out, entry.getKey(), entry.getValue(), time);
      }
    }
  }

  private static void add(Path jar, Map<String, byte[]> entries) throws IOException {
    try (JarFile file = new JarFile(jar.toFile())) {
      for (JarEntry entry : Collections.list(file.entries())) {
        String name = entry.getName();
        if (entry.isDirectory() || LEFT_OUT.matcher(name).matches()) {
          continue;
        }
        byte[] bytes = file.getInputStream(entry).readAllBytes();
        if (NOTICE.matcher(name).matches()) {
          entries.put(name.replace("/", "/licenses/" + jar.getFileName() + "/"), bytes);
        } else if (name.startsWith("META-INF/services/")) {
          entries.merge(
              name,
              bytes,
              (a, b) ->
                  ByteBuffer.allocate(a.length + 1 + b.length)
                      .put(a)
                      .put((byte) '\n')
                      .put(b)
                      .array());
        } else if (entries.putIfAbsent(name, rewritten(name, bytes)) != null
            && name.endsWith(".class")) {
          throw new IOException("two jars have " + name + ", one is " + jar);
        }
      }
    }
  }

  /**
   * Removes the names of local variables from a class, which only a debugger needs. Line numbers
   * stay. A class in the format of Java 5, as picocli has it, gets the format of Java 7 with its
   * stack maps, because the JVM's start-up cache leaves older classes out.
   */
  private static byte[] rewritten(String name, byte[] bytes) throws IOException {
    if (!name.endsWith(".class")) {
      return bytes;
    }
    ClassModel model = FORMAT.parse(bytes);
    if (model.majorVersion() >= ClassFile.JAVA_7_VERSION) {
      return FORMAT.transformClass(model, ClassTransform.ACCEPT_ALL);
    }
    byte[] converted =
        FORMAT.transformClass(
            model,
            ClassTransform.transformingMethodBodies(CodeTransform.ACCEPT_ALL)
                .andThen(
                    ClassTransform.endHandler(it -> it.withVersion(ClassFile.JAVA_7_VERSION, 0))));
    List<VerifyError> errors = FORMAT.verify(converted);
    if (!errors.isEmpty()) {
      throw new IOException(name + " is invalid in the format of Java 7: " + errors);
    }
    return converted;
  }

  private static void put(JarOutputStream out, String name, byte[] bytes, Instant time)
      throws IOException {
    ZipEntry entry = new ZipEntry(name);
    entry.setTimeLocal(
        LocalDateTime.ofInstant(time, ZoneOffset.UTC)); // the same bytes in every time zone
    out.putNextEntry(entry);
    out.write(bytes);
    out.closeEntry();
  }
}
