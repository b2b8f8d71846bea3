// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.storage.wallsample;

import dev.leasehold.cli.Main;
import java.io.IOException;
import java.lang.foreign.Linker;
import java.nio.file.Files;
import java.nio.file.Path;

/** Code that the module storage must never hold; see {@code WallsTest}. */
public final class StorageSamples {
  private StorageSamples() {}

  public static final class MakesANativeCall {
    final Linker linker = Linker.nativeLinker();
  }

  public static final class RenamesAFile {
    void rename(Path from, Path to) throws IOException {
      Files.move(from, to);
    }
  }

  /** {@code Walls} counts this sample among the classes that work in foreign directories. */
  public static final class OpensByPath {
    byte[] read(Path file) throws IOException {
      return Files.readAllBytes(file);
    }
  }

  public static final class UsesTheCommand {
    final Class<?> command = Main.class;
  }
}
