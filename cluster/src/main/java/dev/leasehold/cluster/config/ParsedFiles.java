// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.InstantSource;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Keeps what was parsed from a few local files, so that polling an unchanged file costs one system
 * call. A change shows at once, because each write, chmod or chown gives a file a new ctime.
 * Thread-safe.
 *
 * @param <T> the content of a file; immutable
 */
public final class ParsedFiles<T> {
  /** A younger file is always read, because a second change could get the same coarse ctime. */
  private static final Duration MIN_AGE = Duration.ofSeconds(2);

  /** Reads and parses a file. */
  @FunctionalInterface
  public interface FileParser<T, E extends Exception> {
    /** Returns the content of the file, which may be missing. */
    T parse(Path file) throws E;
  }

  private record Parsed<T>(Map<String, Object> attributes, T content) {}

  private final Map<Path, Parsed<T>> parsed = new ConcurrentHashMap<>();
  private final InstantSource wallClock;

  /** Creates a cache that knows no file yet. */
  public ParsedFiles(InstantSource wallClock) {
    this.wallClock = wallClock;
  }

  /** Returns the content of a file, and calls the parser unless the file is surely unchanged. */
  public <E extends Exception> T read(Path file, FileParser<T, E> parser) throws E {
    Map<String, Object> attributes;
    try {
      attributes = Files.readAttributes(file, "unix:dev,ino,size,mode,uid,ctime");
    } catch (IOException e) {
      return parser.parse(file); // The parser says what is wrong.
    }
    Parsed<T> last = parsed.get(file);
    if (last != null && last.attributes().equals(attributes)) {
      return last.content();
    }
    boolean isSettled =
        attributes.get("ctime") instanceof FileTime changed
            && changed.toInstant().plus(MIN_AGE).isBefore(wallClock.instant());
    T content = parser.parse(file);
    if (isSettled) {
      parsed.put(file, new Parsed<>(attributes, content));
    }
    return content;
  }
}
