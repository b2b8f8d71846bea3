// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.SecureDirectoryStream;
import java.nio.file.attribute.BasicFileAttributeView;

/** Directories with all that is in them. */
public final class FileTree {
  private FileTree() {}

  /**
   * Removes a directory or file, if it is there. Where a symbolic link leads is left alone, also if
   * somebody puts one in the place of a directory meanwhile.
   */
  public static void remove(Path tree) throws IOException {
    if (Files.notExists(tree, LinkOption.NOFOLLOW_LINKS)) {
      return;
    }
    try (DirectoryStream<Path> parent =
        Files.newDirectoryStream(tree.toAbsolutePath().resolveSibling("."))) {
      remove((SecureDirectoryStream<Path>) parent, tree.getFileName()); // on Linux all are
    }
  }

  private static void remove(SecureDirectoryStream<Path> parent, Path name) throws IOException {
    try {
      if (!parent
          .getFileAttributeView(name, BasicFileAttributeView.class, LinkOption.NOFOLLOW_LINKS)
          .readAttributes()
          .isDirectory()) {
        parent.deleteFile(name);
        return;
      }
      try (SecureDirectoryStream<Path> entries =
          parent.newDirectoryStream(name, LinkOption.NOFOLLOW_LINKS)) {
        for (Path entry : entries) {
          remove(entries, entry.getFileName());
        }
      }
      parent.deleteDirectory(name);
    } catch (NoSuchFileException e) {
      // Somebody else was faster.
    }
  }
}
