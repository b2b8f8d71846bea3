// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.mutant;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.util.Map;
import java.util.Optional;
import java.util.ServiceLoader;
import java.util.function.UnaryOperator;

/** Loads this project anew, with some of its classes replaced; everything else from its parent. */
final class MutantLoader extends ClassLoader {

  private final Map<String, byte[]> patched;

  /**
   * @param patched class files, by binary name
   */
  MutantLoader(Map<String, byte[]> patched) {
    super(MutantLoader.class.getClassLoader());
    this.patched = patched;
  }

  /** Returns this loader's copy of a service through which a test enters the simulator. */
  UnaryOperator<String> entry(Class<? extends UnaryOperator<String>> entry) {
    for (UnaryOperator<?> found : ServiceLoader.load(UnaryOperator.class, this)) {
      if (found.getClass().getName().equals(entry.getName())) {
        @SuppressWarnings("unchecked")
        UnaryOperator<String> run = (UnaryOperator<String>) found;
        return run;
      }
    }
    throw new IllegalStateException(entry + " is not among the services");
  }

  @Override
  protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
    if (!name.startsWith("dev.leasehold.")) {
      return super.loadClass(name, resolve);
    }
    synchronized (getClassLoadingLock(name)) {
      Class<?> loaded = findLoadedClass(name);
      if (loaded == null) {
        byte[] bytes =
            Optional.ofNullable(patched.get(name))
                .or(() -> original(name))
                .orElseThrow(() -> new ClassNotFoundException(name));
        loaded = defineClass(name, bytes, 0, bytes.length);
      }
      return loaded;
    }
  }

  /** Returns the class file that the build has made; empty if there is no such class. */
  static Optional<byte[]> original(String name) {
    String file = "/" + name.replace('.', '/') + ".class";
    try (InputStream in = MutantLoader.class.getResourceAsStream(file)) {
      return in == null ? Optional.empty() : Optional.of(in.readAllBytes());
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
