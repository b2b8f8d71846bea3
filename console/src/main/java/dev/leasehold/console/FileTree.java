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

/** Removes directories with all their contents. */
public final class FileTree {
  private FileTree() {}

  /**
   * Removes a directory tree or a file, if it exists. Symbolic links are never followed, even if a
   * directory is replaced by a link meanwhile.
   */
  public static void remove(Path tree) throws IOException {
    if (Files.notExists(tree, LinkOption.NOFOLLOW_LINKS)) {
      return;
    }
    try (DirectoryStream<Path> parent =
        Files.newDirectoryStream(tree.toAbsolutePath().resolveSibling("."))) {
      remove(
          (SecureDirectoryStream<Path>) parent,
          tree.getFileName()); // on Linux every DirectoryStream is secure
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
      // Another process has removed the entry.
    }
  }
}
