// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.command;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.console.Printable;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.linux.Scripts;
import dev.leasehold.linux.Threads;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ShellWord;
import java.io.EOFException;
import java.io.IOException;
import java.io.Reader;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The process that runs a command from the configuration, such as {@code fence_command}. The
 * process is started early and waits for {@link #run}, so that it can first acquire a lease that
 * keeps other hosts from running the command. It holds that lease until it is closed. Not
 * thread-safe.
 */
public final class ConfiguredCommand implements AutoCloseable {
  /**
   * The wrapper script. It reads a line with the seconds that the command may take and a random
   * mark, and then the command up to a line with that mark. It prints the command's output, the
   * mark with the exit code, and the mark alone once the command's processes have ended. systemd
   * reports success for a unit that was stopped, so only the exit code that the command's own shell
   * prints counts. Under systemd the command runs in a unit of its own, since the daemon's unit has
   * few rights. The command is stopped when its time is up.
   *
   * <p>The command and its variables reach their shell through a pipe. The command may contain a
   * secret, and every user can read the arguments of a process and the environment of a unit. The
   * variables may contain forged text, which systemd or the locale could refuse.
   */
  private static final String SCRIPT =
      Scripts.text(ConfiguredCommand.class, "configured-command.sh");

  private static final int STOP_SECONDS = 5;

  /** The most characters of a variable. Linux limits its size, and chat services take 2,000. */
  static final int MAX_VALUE_LENGTH = 1800;

  private static final int MAX_OUTPUT_LENGTH = 300;

  private final Process process;
  private final String input;
  private final Children children;

  /** The mark is random, so that a command which prints forged text cannot seem to succeed. */
  private final String mark = "leasehold-" + Long.toHexString(new Random().nextLong());

  /** What becomes of the processes that a command has started. */
  public enum Children {
    /**
     * They end with the command, and the command ends with the daemon. A fence agent that acted
     * later could switch off a host that has come back.
     */
    KILLED,
    /**
     * They get the command's time limit once more, or any time without systemd, even if the daemon
     * exits. A mailer delivers in the background after {@code mail} has exited.
     */
    MAY_FINISH
  }

  /**
   * The result of the command.
   *
   * @param code its exit code; empty if it took too long, or was cancelled
   * @param output its last line of output
   * @param isCancelled whether it was cancelled
   */
  public record Result(Optional<Integer> code, String output, boolean isCancelled) {
    /** Whether the command ended by itself with exit code 0. */
    public boolean succeeded() {
      return code.equals(Optional.of(0));
    }

    /** Describes the failure, for the log. */
    public String failure() {
      return code.map(number -> "exit code " + number + ", ").orElse("") + output;
    }
  }

  /**
   * Starts the process, which does not run the command yet.
   *
   * @param unit the name of the unit in which systemd runs the command; it must not be in use
   * @param command the command for /bin/sh
   * @param variables the variables to add to its environment; any value is made one printable line
   *     of limited length
   */
  public ConfiguredCommand(String unit, String command, Map<String, String> variables)
      throws IOException {
    this(unit, command, variables, Children.KILLED);
  }

  /** Starts the process for a command whose children need not be {@link Children#KILLED}. */
  public ConfiguredCommand(
      String unit, String command, Map<String, String> variables, Children children)
      throws IOException {
    StringBuilder text = new StringBuilder();
    variables.forEach((name, value) ->
        text.append("export %s=%s\n".formatted(name, ShellWord.quoted(printable(value)))));
    this.input = text + command;
    this.children = children;
    this.process =
        new ProcessBuilder("/bin/sh", "-c", SCRIPT, "leasehold", unit, children.name())
            .redirectError(ProcessBuilder.Redirect.DISCARD)
            .start();
  }

  /** Shortens a long value in its middle, because an alarm ends with its remedy. */
  private static String printable(String value) {
    int[] all = Printable.line(value).codePoints().toArray();
    if (all.length <= MAX_VALUE_LENGTH) {
      return new String(all, 0, all.length);
    }
    String gap = " [...] ";
    int half = (MAX_VALUE_LENGTH - gap.length()) / 2;
    return new String(all, 0, half) + gap + new String(all, all.length - half, half);
  }

  /** Returns the process of the wrapper script. */
  public Process process() {
    return process;
  }

  /**
   * Takes a lease in the lease store for this process, so that only one host at a time runs the
   * command. The lease is released when the process ends.
   *
   * @param label the holder's name, for status and messages
   * @return false if the lease is held by somebody else
   */
  public boolean claims(LeaseManager manager, LeaseholdConfig config, String lease, String label)
      throws LeaseException {
    int pid = Math.toIntExact(process.pid());
    HolderId holder = manager.leases().register(pid, Lifetime.PROCESS, HolderLabel.command(label));
    LeaseRequest request =
        LeaseRequest.of(config.store().lease(lease), HoldMode.EXCLUSIVE)
            .creating(config.creation());
    AcquireRequest alone =
        new AcquireRequest(List.of(request), AcquireOptions.DEFAULT.withoutWaiting());
    if (manager.leases().acquire(holder, alone) instanceof AcquireResult.Refused(Refusal refusal)) {
      if (!refusal.code().isInUse()) {
        throw new LeaseException(refusal.code(), refusal.message());
      }
      return false;
    }
    return true;
  }

  /**
   * Runs the command and waits for it.
   *
   * @param seconds how long it may take
   * @param isCancelled polled every second; true ends the command
   */
  public Result run(long seconds, BooleanSupplier isCancelled) throws IOException {
    String request = seconds + " " + mark + "\n" + input + "\n\n" + mark + "\n";
    process.getOutputStream().write(request.getBytes(StandardCharsets.UTF_8));
    process.getOutputStream().flush();
    CompletableFuture<Result> result = Threads.supply("leasehold-command", this::read);
    for (long second = 0; second < seconds + 2L * STOP_SECONDS; second++) {
      try {
        return result.get(1, TimeUnit.SECONDS);
      } catch (TimeoutException e) {
        if (isCancelled.getAsBoolean()) {
          process.destroy();
          return new Result(Optional.empty(), "it was cancelled", true);
        }
      } catch (ExecutionException | InterruptedException e) {
        throw new IOException("the command was not waited for", e);
      }
    }
    return new Result(Optional.empty(), "it did not end", false);
  }

  /** Reads the output until the command has ended, and its children too if they are killed. */
  private Result read() {
    Optional<Integer> code = Optional.empty();
    String last = "";
    Pattern marked = Pattern.compile("(?s)(.*)" + mark + "(?: ([0-9]{1,3}))?");
    try {
      while (code.isEmpty() || children == Children.KILLED) {
        String line = endOfNextLine();
        Matcher end = marked.matcher(line);
        boolean isMarked = end.matches();
        String output = isMarked ? end.group(1) : line;
        if (code.isEmpty() && !output.isEmpty()) {
          last = output;
        }
        if (isMarked) {
          if (end.group(2) == null) {
            break;
          }
          code = Optional.of(Integer.valueOf(end.group(2)));
        }
      }
    } catch (IOException e) {
      return new Result(Optional.empty(), "it was killed", false);
    }
    String silence = code.isPresent() ? "no output" : "it was stopped";
    return new Result(code, last.isEmpty() ? silence : last, false);
  }

  private String endOfNextLine() throws IOException {
    Reader from = process.inputReader(StandardCharsets.UTF_8);
    StringBuilder line = new StringBuilder();
    for (int c = from.read(); c != '\n'; c = from.read()) {
      if (c < 0) {
        throw new EOFException();
      }
      line.append((char) c).delete(0, Math.max(0, line.length() - MAX_OUTPUT_LENGTH));
    }
    return line.toString();
  }

  /** Ends the process. {@link Children} says whether that also ends the command. */
  @Override
  public void close() {
    process.destroy();
    try {
      if (!process.waitFor(STOP_SECONDS, TimeUnit.SECONDS)) {
        process.descendants().forEach(ProcessHandle::destroyForcibly);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    process.destroyForcibly();
  }
}
