// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.files;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;

/** The port to the file that has the journal's lines. Not thread-safe. */
public interface JournalStore {

  /** Returns the path of the file, for messages. */
  Path path();

  /** Reads all lines; empty if there is no file. */
  Optional<String> lines() throws IOException;

  /**
   * Replaces the whole file atomically, so that readers find either the old lines or the new lines.
   */
  void replace(String lines) throws IOException;

  /** Adds lines, all or none: half a line would make the next one useless. */
  void add(String lines) throws IOException;
}
