// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.mutant;

import java.io.IOException;
import java.lang.instrument.ClassDefinition;
import java.lang.instrument.Instrumentation;
import java.lang.instrument.UnmodifiableClassException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.jar.Attributes;
import java.util.jar.JarOutputStream;
import java.util.jar.Manifest;
import javax.management.JMException;
import javax.management.ObjectName;
import org.jspecify.annotations.Nullable;

/** Replaces the method bodies of loaded classes, as a debugger does. It is a Java agent. */
public final class HotSwap {
  private static volatile @Nullable Instrumentation instrumentation;

  private HotSwap() {}

  /** The JVM calls this method when it loads the agent. */
  public static void agentmain(String options, Instrumentation given) {
    instrumentation = given;
  }

  /**
   * Replaces all these classes, or none of them. They are initialized first, so that their
   * constants come from the code that they had before.
   *
   * @param classes the class files, by binary name
   * @return false if the JVM refuses, because a method, a lambda or a field was added or removed
   */
  static boolean replace(Map<String, byte[]> classes) throws IOException {
    try {
      List<ClassDefinition> definitions = new ArrayList<>();
      for (Map.Entry<String, byte[]> type : classes.entrySet()) {
        definitions.add(new ClassDefinition(Class.forName(type.getKey()), type.getValue()));
      }
      if (instrumentation == null) {
        loadAgent();
      }
      instrumentation.redefineClasses(definitions.toArray(ClassDefinition[]::new));
      return true;
    } catch (UnsupportedOperationException e) {
      return false;
    } catch (ClassNotFoundException | UnmodifiableClassException | JMException e) {
      throw new IllegalStateException("cannot replace " + classes.keySet(), e);
    }
  }

  /** An agent must be a jar. This one only names its class, which is on the class path. */
  private static void loadAgent() throws IOException, JMException {
    Manifest manifest = new Manifest();
    manifest.getMainAttributes().put(Attributes.Name.MANIFEST_VERSION, "1.0");
    manifest.getMainAttributes().putValue("Agent-Class", HotSwap.class.getName());
    manifest.getMainAttributes().putValue("Can-Redefine-Classes", "true");
    Path jar = Files.createTempFile("hot-swap", ".jar");
    jar.toFile().deleteOnExit();
    new JarOutputStream(Files.newOutputStream(jar), manifest).close();
    ManagementFactory.getPlatformMBeanServer()
        .invoke(
            new ObjectName("com.sun.management:type=DiagnosticCommand"),
            "jvmtiAgentLoad",
            new Object[] {new String[] {jar.toString()}},
            new String[] {String[].class.getName()});
  }
}
