// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.testkit;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.junit.jupiter.api.Assumptions;

/**
 * A tmpfs of 32 MiB that a test can fill. As on ext4 and XFS, its files can then be overwritten,
 * but get no new block. The test is skipped where this user may not mount it.
 */
public final class SmallShare implements AutoCloseable {
  private final Path root;

  /** Mounts the file system on an empty directory. */
  public SmallShare(Path root) throws IOException {
    this.root = root;
    Assumptions.assumeTrue(
        run("mount", "-t", "tmpfs", "-o", "size=32m,mode=755,huge=never", "none", root.toString()),
        "needs to mount a tmpfs");
  }

  private static boolean run(String... command) throws IOException {
    return new ProcessBuilder(command).start().onExit().join().exitValue() == 0;
  }

  /** Lets an image grow until it has taken every free block. */
  public void fill() throws IOException {
    byte[] block = new byte[4096];
    try (OutputStream image =
        Files.newOutputStream(image(), StandardOpenOption.CREATE, StandardOpenOption.APPEND)) {
      for (long free = Files.getFileStore(root).getUsableSpace(); free > 0; free -= block.length) {
        image.write(block);
      }
    }
  }

  /** Removes the image that has filled the file system. */
  public void free() throws IOException {
    Files.delete(image());
  }

  private Path image() {
    return root.resolve("growing.qcow2");
  }

  @Override
  public void close() throws IOException {
    if (!run("umount", root.toString())) {
      throw new IOException(root + " cannot be unmounted");
    }
  }
}
