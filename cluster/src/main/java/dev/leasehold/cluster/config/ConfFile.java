// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import java.util.Optional;

/**
 * A file in libvirt's {@code .conf} syntax, as it is written: keys may be unknown or repeated.
 *
 * @param name what the file is called in messages
 * @param settings in the order of the file
 */
public record ConfFile(String name, List<Setting> settings) {
  /** The size of the largest file that libvirt reads, in bytes. */
  private static final int MAX_BYTES = 10 << 20;

  private static final ParsedFiles<Optional<ConfFile>> LIBVIRT_FILES =
      new ParsedFiles<>(InstantSource.system());
  private static final ParsedFiles<Optional<ConfFile>> OWN_FILES =
      new ParsedFiles<>(InstantSource.system());

  /** Whose file it is, which decides what it may contain. */
  public enum Syntax {
    /** Exactly what libvirt reads. */
    LIBVIRT,
    /** Also a byte order mark, only blank lines, and values such as yes or 5m without quotes. */
    LEASEHOLD
  }

  /**
   * One assignment.
   *
   * @param line the number of the line with the key, counted from 1
   */
  public record Setting(String key, ConfValue value, int line) {}

  /** Copies the list. */
  public ConfFile {
    settings = List.copyOf(settings);
  }

  /** Returns the text of a key's first assignment, which is the one that libvirt uses. */
  public Optional<String> text(String key) {
    return first(key, ConfValue.Text.class).map(ConfValue.Text::value);
  }

  /** Returns the number of a key's first assignment. */
  public Optional<Long> number(String key) {
    return first(key, ConfValue.IntegerValue.class).map(ConfValue.IntegerValue::value);
  }

  private <V extends ConfValue> Optional<V> first(String key, Class<V> kind) {
    return settings.stream()
        .filter(setting -> setting.key().equals(key))
        .map(Setting::value)
        .findFirst()
        .filter(kind::isInstance)
        .map(kind::cast);
  }

  /** A file that sets nothing. */
  public static ConfFile empty(String name) {
    return new ConfFile(name, List.of());
  }

  /** Parses the bytes of a file of libvirt. */
  public static ConfFile parse(String name, byte[] content) throws ConfException {
    return parse(name, content, Syntax.LIBVIRT);
  }

  /**
   * Parses bytes.
   *
   * @throws ConfException with the line and libvirt's words for what is wrong
   */
  public static ConfFile parse(String name, byte[] content, Syntax syntax) throws ConfException {
    List<ConfParser.Assignment> all = new ConfParser(name, content, syntax).parse();
    return new ConfFile(name, all.stream().map(ConfParser.Assignment::setting).toList());
  }

  /** Reads a file of libvirt. */
  public static Optional<ConfFile> read(Path file) throws ConfException {
    return read(file, Syntax.LIBVIRT);
  }

  /**
   * Reads a file.
   *
   * @return empty if there is no such file
   * @throws ConfException if it cannot be read or parsed
   */
  public static Optional<ConfFile> read(Path file, Syntax syntax) throws ConfException {
    return (syntax == Syntax.LIBVIRT ? LIBVIRT_FILES : OWN_FILES)
        .read(file, path -> readAnew(path, syntax));
  }

  private static Optional<ConfFile> readAnew(Path file, Syntax syntax) throws ConfException {
    String name = file.toString();
    try {
      return Optional.of(parse(name, bytesOf(file), syntax));
    } catch (NoSuchFileException e) {
      return Optional.empty();
    } catch (AccessDeniedException e) {
      throw new ConfException(name, "permission denied; this user must be able to read the file");
    } catch (IOException e) {
      throw new ConfException(name, "the file cannot be read: " + Reason.of(e));
    }
  }

  /**
   * Reads any configuration file.
   *
   * @throws IOException also if it is too long, as a device without an end is
   */
  public static byte[] bytesOf(Path file) throws IOException {
    try (InputStream in = Files.newInputStream(file)) {
      byte[] bytes = in.readNBytes(MAX_BYTES + 1);
      if (bytes.length > MAX_BYTES) {
        throw new IOException("it is longer than 10 MiB, which no configuration file is");
      }
      return bytes;
    }
  }

  /** Reads a file of libvirt; a missing file counts as an empty one. */
  public static ConfFile readOrEmpty(Path file) throws ConfException {
    return read(file).orElseGet(() -> empty(file.toString()));
  }

  /** Reads a file of Leasehold; a missing file counts as an empty one. */
  public static ConfFile readOwnOrEmpty(Path file) throws ConfException {
    return read(file, Syntax.LEASEHOLD).orElseGet(() -> empty(file.toString()));
  }
}
