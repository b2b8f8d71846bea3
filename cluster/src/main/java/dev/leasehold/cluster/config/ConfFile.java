// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import dev.leasehold.storage.Reason;
import java.io.IOException;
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
  private static final long MAX_BYTES = 10L << 20;

  private static final ParsedFiles<Optional<ConfFile>> FILES =
      new ParsedFiles<>(InstantSource.system());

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

  /**
   * Parses bytes.
   *
   * @throws ConfException with the line and libvirt's words for what is wrong
   */
  public static ConfFile parse(String name, byte[] content) throws ConfException {
    return new ConfFile(name, new ConfParser(name, content).parse());
  }

  /**
   * Reads a file.
   *
   * @return empty if there is no such file
   * @throws ConfException if it cannot be read or parsed
   */
  public static Optional<ConfFile> read(Path file) throws ConfException {
    return FILES.read(file, ConfFile::readAnew);
  }

  private static Optional<ConfFile> readAnew(Path file) throws ConfException {
    String name = file.toString();
    try {
      if (Files.exists(file) && Files.size(file) > MAX_BYTES) {
        throw new ConfException(name, "the file is longer than 10 MiB");
      }
      return Optional.of(parse(name, Files.readAllBytes(file)));
    } catch (NoSuchFileException e) {
      return Optional.empty();
    } catch (AccessDeniedException e) {
      throw new ConfException(name, "permission denied; this user must be able to read the file");
    } catch (IOException e) {
      throw new ConfException(name, "the file cannot be read: " + Reason.of(e));
    }
  }

  /** Like {@link #read}, but a missing file counts as an empty one. */
  public static ConfFile readOrEmpty(Path file) throws ConfException {
    return read(file).orElseGet(() -> empty(file.toString()));
  }
}
