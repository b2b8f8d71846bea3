// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt;

import dev.leasehold.linux.PathWalk;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.OptionalInt;

/** Finds the user as whom QEMU runs, by the directories that libvirt gives to that user. */
public final class QemuUid {
  private QemuUid() {}

  /**
   * Returns the owner of such a directory; empty if it is missing, or belongs to root or to this
   * process's user.
   */
  public static OptionalInt owning(Path directory) throws IOException {
    try {
      int owner = (int) Files.getAttribute(directory, "unix:uid");
      return PathWalk.isRootOrSelf(owner) ? OptionalInt.empty() : OptionalInt.of(owner);
    } catch (NoSuchFileException e) {
      return OptionalInt.empty();
    }
  }

  /** Like {@link #owning}, for the directory that every version of libvirt gives away. */
  public static OptionalInt ofThisHost() throws IOException {
    return owning(Path.of("/var/lib/libvirt/qemu"));
  }
}
