// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import java.io.File;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** Runs a program of the system that takes no time, and waits for what it says. */
@FunctionalInterface
public interface SystemProgram {
  /** A program that prints more bytes is ended, and counts as failed. */
  int MOST_OUTPUT = 1 << 20;

  /** What it printed; empty if it could not be run, failed, or took too long. */
  Optional<List<String>> run(String... argv);

  /** The real ones. */
  SystemProgram REAL = within(2);

  /** The same with another patience. */
  static SystemProgram within(int seconds) {
    return argv -> {
      try {
        Process process = silent(List.of(argv)).redirectOutput(Redirect.PIPE).start();
        // It may hang like everything else here, and then ends what is read from it.
        CompletableFuture.delayedExecutor(seconds, TimeUnit.SECONDS)
            .execute(process::destroyForcibly);
        byte[] said = process.getInputStream().readNBytes(MOST_OUTPUT + 1);
        if (said.length > MOST_OUTPUT) {
          process.destroyForcibly();
          return Optional.empty();
        }
        List<String> lines = new String(said, StandardCharsets.UTF_8).lines().toList();
        return process.waitFor() == 0 ? Optional.of(lines) : Optional.empty();
      } catch (IOException e) {
        return Optional.empty();
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        return Optional.empty();
      }
    };
  }

  /** How a program is started that reads nothing, and to which nobody listens. */
  static ProcessBuilder silent(List<String> argv) {
    return new ProcessBuilder(argv)
        .redirectInput(new File("/dev/null"))
        .redirectOutput(Redirect.DISCARD)
        .redirectError(Redirect.DISCARD);
  }
}
