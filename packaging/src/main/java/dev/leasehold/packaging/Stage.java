// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import dev.leasehold.console.FileTree;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import java.util.zip.GZIPOutputStream;

/**
 * The installed files as a tree: the packages of both formats are made from it, so they cannot
 * differ. Owner and group are root for all of them.
 *
 * @param root the root of the tree in the build directory
 * @param time the modification time of all files
 */
public record Stage(Path root, Instant time) {
  /**
   * A file, directory or link in the tree.
   *
   * @param path as installed, e.g. {@code /usr/bin/leasehold}
   * @param file its path in the build directory
   * @param link the target of a symbolic link
   */
  public record Entry(String path, Path file, Optional<String> link) {
    /** Whether the entry is a directory, and not a link to one. */
    public boolean isDirectory() {
      return link.isEmpty() && Files.isDirectory(file);
    }

    /** Permission bits, whatever the umask of the build was. */
    public int mode() {
      return link.isPresent() ? 0777 : Files.isExecutable(file) ? 0755 : 0644;
    }
  }

  /** Creates an empty tree, and removes whatever was in {@code root}. */
  static Stage empty(Path root, Instant time) throws IOException {
    FileTree.remove(root);
    return new Stage(Files.createDirectories(root), time);
  }

  /** Returns the path in the build directory for an installed path. */
  public Path at(String path) {
    return root.resolve(path.substring(1));
  }

  /** Like {@link #at}, and creates the parent directory. */
  private Path place(String path) throws IOException {
    Path file = at(path);
    Files.createDirectories(Objects.requireNonNull(file.getParent()));
    return file;
  }

  /** Adds a text file. */
  public void text(String path, String text) throws IOException {
    Files.writeString(place(path), text);
  }

  /** Adds a text file, compressed; {@code path} ends in .gz. */
  public void compressed(String path, String text) throws IOException {
    ByteArrayOutputStream packed = new ByteArrayOutputStream();
    try (GZIPOutputStream gzip =
        new GZIPOutputStream(packed) {
          {
            def.setLevel(9);
          }
        }) {
      gzip.write(text.getBytes(StandardCharsets.UTF_8));
    }
    byte[] bytes = packed.toByteArray();
    bytes[8] = 2; // "best compression", which is what level 9 is called in the header
    Files.write(place(path), bytes);
  }

  /** Adds a copy of a file, with its permissions. */
  public void copy(Path from, String path) throws IOException {
    Files.copy(from, place(path), StandardCopyOption.COPY_ATTRIBUTES);
  }

  /** Adds a symbolic link. */
  public void link(String path, String target) throws IOException {
    Files.createSymbolicLink(place(path), Path.of(target));
  }

  /** Sets the modification times of all files. Call this last. */
  public void finish() throws IOException {
    for (Entry entry : entries()) {
      if (entry.link().isEmpty()) {
        Files.setLastModifiedTime(entry.file(), FileTime.from(time));
      }
    }
  }

  /** Returns all entries except the root, parents first. */
  public List<Entry> entries() throws IOException {
    List<Entry> entries = new ArrayList<>();
    try (Stream<Path> paths = Files.walk(root)) {
      for (Path file : paths.skip(1).sorted().toList()) {
        Optional<String> link =
            Files.isSymbolicLink(file)
                ? Optional.of(Files.readSymbolicLink(file).toString())
                : Optional.empty();
        entries.add(new Entry("/" + root.relativize(file), file, link));
      }
    }
    return entries;
  }

  /** The entries of one package, with their parent directories. */
  List<Entry> entries(Control control) throws IOException {
    List<Entry> all = entries();
    List<Path> own =
        all.stream().filter(one -> Control.of(one.path()) == control).map(Entry::file).toList();
    return all.stream()
        .filter(one -> own.stream().anyMatch(file -> file.startsWith(one.file())))
        .toList();
  }
}
