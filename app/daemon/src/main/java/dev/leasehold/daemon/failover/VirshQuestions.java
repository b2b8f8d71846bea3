// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.guests.failover.Hypervisor;
import dev.leasehold.guests.failover.Hypervisor.Answer;
import dev.leasehold.linux.SystemProgram;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * Asks libvirt with {@code virsh}. libvirt refuses these questions on a read-only connection.
 * libvirt may be waiting for this daemon, so no thread that answers libvirt may use this class.
 *
 * @param uri the URI of this host's libvirt
 */
record VirshQuestions(String uri) implements Hypervisor.Libvirt {
  /** libvirt takes some seconds to probe an emulator that it does not know yet. */
  private static final int MOST_SECONDS = 30;

  @Override
  public Optional<Answer> ask(List<String> command, String input) {
    ProcessBuilder builder =
        new ProcessBuilder(
                Stream.concat(Stream.of("virsh", "-q", "-c", uri), command.stream()).toList())
            .redirectErrorStream(true);
    builder.environment().put("LC_ALL", "C.UTF-8");
    builder.environment().remove("LANGUAGE");
    try {
      Process virsh = builder.start();
      // Killing virsh also ends the read of its output.
      CompletableFuture.delayedExecutor(MOST_SECONDS, TimeUnit.SECONDS)
          .execute(virsh::destroyForcibly);
      try (OutputStream in = virsh.getOutputStream()) {
        in.write(input.getBytes(StandardCharsets.UTF_8));
      }
      String text =
          new String(
              virsh.getInputStream().readNBytes(SystemProgram.MOST_OUTPUT), StandardCharsets.UTF_8);
      int code = virsh.waitFor();
      boolean isAnswer = code == 0 || (code == 1 && !isAboutTheConnection(text));
      return isAnswer ? Optional.of(new Answer(code == 0, text)) : Optional.empty();
    } catch (IOException e) {
      return Optional.empty(); // virsh is not installed, or has ended before it read its input.
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return Optional.empty();
    }
  }

  private static boolean isAboutTheConnection(String text) {
    return Stream.of("failed to connect", "Disconnected from", "End of file while reading data")
        .anyMatch(text::contains);
  }
}
