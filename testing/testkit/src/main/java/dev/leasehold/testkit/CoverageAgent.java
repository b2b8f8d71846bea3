// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.testkit;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassTransform;
import java.lang.classfile.instruction.InvokeInstruction;
import java.lang.constant.ClassDesc;
import java.lang.constant.ConstantDescs;
import java.lang.instrument.ClassFileTransformer;
import java.lang.instrument.Instrumentation;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.ProtectionDomain;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import java.util.jar.Attributes;
import java.util.jar.JarOutputStream;
import java.util.jar.Manifest;
import org.jspecify.annotations.Nullable;

/**
 * Saves the coverage of the commands and daemons that tests start, in the profile "coverage".
 * JaCoCo saves its data in a shutdown hook, which those JVMs never run: a command ends with {@link
 * Runtime#halt}, and tests kill their daemons. So this second agent saves the data every second,
 * and before a command halts.
 */
public final class CoverageAgent implements ClassFileTransformer {
  private static final String HALTING_CLASS = "dev/leasehold/console/Program";
  private static final Duration INTERVAL = Duration.ofSeconds(1);

  /** The directory for the data, with one file for each JVM. Only the profile sets it. */
  private static final String DIRECTORY = System.getProperty("leasehold.coverage", "");

  /** Labs have their own pid namespaces, so a pid would not be unique. */
  private static final String NAME = Long.toString(System.nanoTime());

  private CoverageAgent() {}

  /** Whether this build measures coverage. */
  static boolean isEnabled() {
    return !DIRECTORY.isEmpty();
  }

  /** Prepares the directory, and returns the options that give a new JVM both agents. */
  static List<String> prepare() {
    try {
      Path directory = Files.createDirectories(Path.of(DIRECTORY));
      // Some tests run commands as other users.
      Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxrwxrwx"));
      // The jar only names this class, which the new JVM finds on its class path.
      Manifest manifest = new Manifest();
      manifest.getMainAttributes().put(Attributes.Name.MANIFEST_VERSION, "1.0");
      manifest.getMainAttributes().putValue("Premain-Class", CoverageAgent.class.getName());
      Path jar = directory.resolve("agent.jar");
      new JarOutputStream(Files.newOutputStream(jar), manifest).close();
      String jacoco =
          ManagementFactory.getRuntimeMXBean().getInputArguments().stream()
              .filter(option -> option.startsWith("-javaagent:") && option.contains("jacoco"))
              .findFirst()
              .orElseThrow();
      return List.of(
          jacoco + ",output=none", "-javaagent:" + jar, "-Dleasehold.coverage=" + directory);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** The entry point of the agent. */
  public static void premain(@Nullable String arguments, Instrumentation instrumentation) {
    instrumentation.addTransformer(new CoverageAgent());
    Runtime.getRuntime().addShutdownHook(new Thread(CoverageAgent::save));
    Thread.ofPlatform().daemon().start(CoverageAgent::saveForever);
  }

  private static void saveForever() {
    while (true) {
      LockSupport.parkNanos(INTERVAL.toNanos());
      save();
    }
  }

  /** Replaces this JVM's file atomically, because half a file would fail the report. */
  public static synchronized void save() {
    try {
      // JaCoCo's agent is on the class path only in this profile.
      Object agent = Class.forName("org.jacoco.agent.rt.RT").getMethod("getAgent").invoke(null);
      byte[] data =
          (byte[])
              Class.forName("org.jacoco.agent.rt.IAgent")
                  .getMethod("getExecutionData", boolean.class)
                  .invoke(agent, false);
      Path written = Files.write(Path.of(DIRECTORY, NAME + ".new"), data);
      Files.move(written, Path.of(DIRECTORY, NAME + ".exec"), StandardCopyOption.ATOMIC_MOVE);
    } catch (IOException e) {
      // A process that cannot reach the directory is not counted, and its test must not notice.
    } catch (ReflectiveOperationException e) {
      throw new LinkageError("JaCoCo's agent is not loaded", e);
    }
  }

  /** Inserts a call of {@link #save} before the call of {@link Runtime#halt}. */
  @Override
  public byte @Nullable [] transform(
      ClassLoader loader, String name, Class<?> former, ProtectionDomain domain, byte[] bytes) {
    if (!HALTING_CLASS.equals(name)) {
      return null;
    }
    ClassDesc agent = ClassDesc.of(CoverageAgent.class.getName());
    return ClassFile.of()
        .transformClass(
            ClassFile.of().parse(bytes),
            ClassTransform.transformingMethodBodies(
                method -> method.methodName().equalsString("main"),
                (code, element) -> {
                  if (element instanceof InvokeInstruction call
                      && call.name().equalsString("halt")) {
                    code.invokestatic(agent, "save", ConstantDescs.MTD_void);
                  }
                  code.with(element);
                }));
  }
}
