// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.leasehold.linux.Threads;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.Reader;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** One child process that runs {@code virsh}. No method blocks for long. Thread-safe. */
final class VirshProcess {
  /**
   * The prefix of a command that the kernel kills when the thread that has started it ends, as in a
   * crash of this process.
   */
  static final List<String> BOUND_TO_THREAD = List.of("setpriv", "--pdeathsig=KILL");

  /**
   * The prefix of a command that gets a session of its own. A Ctrl-C that reached virsh and its ssh
   * would cut a migration off at any point. As a consequence, ssh cannot ask for a password.
   */
  static final List<String> DETACHED = List.of("setsid");

  /** A longer line is cut, because QEMU's user can influence what libvirt says. */
  private static final int MAX_LINE_LENGTH = 64 << 10;

  private static final int MAX_ERROR_CHARS = 8 << 10;
  private static final int MAX_MESSAGE_LENGTH = 1000;

  /**
   * How long to wait for the rest of virsh's output after virsh has exited. An ssh process that
   * outlives virsh keeps the pipe open.
   */
  private static final Duration LAST_OUTPUT = Duration.ofSeconds(5);

  private static final Pattern PROGRESS = Pattern.compile("Migration: \\[ *([0-9]{1,3})[0-9.]* %]");

  /** The words by which virsh says that it had no connection, or has lost it. */
  private static final List<String> DISCONNECTED =
      List.of(
          "failed to connect to the hypervisor",
          "Disconnected from",
          "End of file while reading data",
          "Cannot recv data",
          "client socket is closed",
          "keepalive timeout");

  private final Process process;
  private final List<Thread> readers;
  private final StringBuilder errors = new StringBuilder();
  private volatile int percent;

  /**
   * Starts virsh.
   *
   * @param command the whole command line
   * @param input what virsh reads from {@code /dev/stdin}
   * @param lines gets each line of the standard output, on another thread
   */
  VirshProcess(List<String> command, String input, Consumer<String> lines) throws LibvirtException {
    ProcessBuilder builder = new ProcessBuilder(command);
    builder.environment().put("LC_ALL", "C.UTF-8");
    builder.environment().remove("LANGUAGE");
    builder.environment().keySet().removeIf(name -> name.startsWith("VIRSH_"));
    try {
      process = builder.start();
    } catch (IOException e) {
      throw LibvirtException.unanswered("virsh cannot be run: " + Reason.of(e));
    }
    readers =
        List.of(
            Threads.start(
                "leasehold-virsh",
                () -> {
                  write(input);
                  read(process.getInputStream(), lines);
                }),
            Threads.start(
                "leasehold-virsh-errors", () -> read(process.getErrorStream(), this::noteError)));
  }

  private void write(String input) {
    try (OutputStream in = process.getOutputStream()) {
      in.write(input.getBytes(UTF_8));
    } catch (IOException e) {
      // virsh has ended before it read its input, and its error says why.
    }
  }

  /** Splits a stream into lines. The progress of a migration ends with a carriage return alone. */
  private static void read(InputStream stream, Consumer<String> lines) {
    StringBuilder line = new StringBuilder();
    char[] buffer = new char[4096];
    try (Reader in = new InputStreamReader(stream, UTF_8)) {
      for (int count = in.read(buffer); count >= 0; count = in.read(buffer)) {
        for (int i = 0; i < count; i++) {
          boolean endsProgress = buffer[i] == '\r' && PROGRESS.matcher(line).matches();
          if (buffer[i] == '\n' || endsProgress) {
            lines.accept(line.toString());
            line.setLength(0);
          } else if (line.length() < MAX_LINE_LENGTH && (buffer[i] != '\r' || !line.isEmpty())) {
            line.append(buffer[i]);
          }
        }
      }
    } catch (IOException e) {
      // The process was killed, which closes its streams.
    }
    if (!line.isEmpty()) {
      lines.accept(line.toString());
    }
  }

  private synchronized void noteError(String line) {
    PROGRESS.matcher(line).results().forEach(it -> percent = Integer.parseInt(it.group(1)));
    String text = PROGRESS.matcher(line).replaceAll("").strip();
    if (!text.isEmpty()) {
      errors.append(text).append('\n');
      errors.delete(0, Math.max(0, errors.length() - MAX_ERROR_CHARS));
    }
  }

  /** Waits for up to this time, and returns whether virsh has ended and all its output is read. */
  boolean awaitEnd(Duration limit) {
    try {
      if (!process.waitFor(limit.toNanos(), TimeUnit.NANOSECONDS)) {
        return false;
      }
      for (Thread reader : readers) {
        boolean _ = reader.join(LAST_OUTPUT);
      }
    } catch (InterruptedException e) {
      kill();
      process.onExit().join();
      Thread.currentThread().interrupt();
    }
    return true;
  }

  /** How many percent of a migration are done. */
  int percent() {
    return percent;
  }

  /** Whether virsh has said that libvirt stopped answering its keepalive messages. */
  synchronized boolean hasTimedOut() {
    return errors.indexOf("keepalive timeout") >= 0;
  }

  /** Throws unless virsh, which must have ended, has succeeded. */
  synchronized void requireSuccess() throws LibvirtException {
    int code = process.exitValue();
    if (code == 0) {
      return;
    }
    String errorOutput = errors.toString();
    String message =
        errorOutput.isEmpty() ? "virsh has ended with the exit code " + code : message(errorOutput);
    throw code == 1 && DISCONNECTED.stream().noneMatch(errorOutput::contains)
        ? LibvirtException.refused(message)
        : LibvirtException.unanswered(message);
  }

  /**
   * Turns virsh's error output into one line. A heading such as "Failed to start domain" is dropped
   * if further lines give the cause.
   */
  private static String message(String errorOutput) {
    List<String> lines =
        errorOutput.lines().map(line -> line.replaceFirst("^error: ", "")).toList();
    boolean hasHeading = lines.size() > 1 && lines.getFirst().matches("[Ff]ailed to .*");
    String message = String.join(": ", lines.subList(hasHeading ? 1 : 0, lines.size()));
    return message.substring(Math.max(0, message.length() - MAX_MESSAGE_LENGTH));
  }

  /** Kills virsh, and the ssh through which it reaches another host. */
  void kill() {
    if (process.isAlive()) {
      Stream.concat(process.descendants().toList().stream(), Stream.of(process.toHandle()))
          .forEach(ProcessHandle::destroyForcibly);
    }
  }
}
