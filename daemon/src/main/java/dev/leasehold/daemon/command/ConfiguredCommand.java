// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.command;

import dev.leasehold.cluster.config.LeaseholdConfig;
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
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;

/**
 * The process that runs a command from the configuration, such as {@code fence_command}. The
 * process is started early and waits for {@link #run}, so that it can first acquire a lease that
 * keeps other hosts from running the command. It holds that lease until it is closed. Not
 * thread-safe.
 */
public record ConfiguredCommand(Process process) implements AutoCloseable {
  /**
   * The wrapper script. It reads how many seconds the command may take, and prints the command's
   * exit code and its last line of output. systemd reports success for a unit that was stopped, so
   * only the exit code that the command's own shell prints counts. Under systemd the command runs
   * in a unit of its own, since the daemon's unit has few rights. The command is stopped when its
   * time is up.
   *
   * <p>The command may contain a secret, so it reaches its shell in a private file. Every user can
   * read the arguments of a process, and the environment of a unit.
   */
  private static final String SCRIPT =
      Scripts.text(ConfiguredCommand.class, "configured-command.sh");

  private static final int STOP_SECONDS = 5;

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
   * @param variables the variables to add to its environment
   */
  public ConfiguredCommand(String unit, String command, Map<String, String> variables)
      throws IOException {
    this(unit, command, variables, Children.KILLED);
  }

  /** Starts the process for a command whose children need not be {@link Children#KILLED}. */
  public ConfiguredCommand(
      String unit, String command, Map<String, String> variables, Children children)
      throws IOException {
    this(start(unit, command, variables, children));
  }

  private static Process start(
      String unit, String command, Map<String, String> variables, Children children)
      throws IOException {
    List<String> line = new ArrayList<>(List.of("/bin/sh", "-c", SCRIPT, "leasehold", unit));
    line.add(children.name());
    new TreeMap<>(variables).forEach((name, value) -> line.add("--setenv=" + name + "=" + value));
    ProcessBuilder builder =
        new ProcessBuilder(line).redirectError(ProcessBuilder.Redirect.DISCARD);
    builder.environment().putAll(variables);
    builder.environment().put("LEASEHOLD_COMMAND", command);
    return builder.start();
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
    process.getOutputStream().write((seconds + "\n").getBytes(StandardCharsets.US_ASCII));
    process.getOutputStream().flush();
    CompletableFuture<Result> result =
        Threads.supply("leasehold-command", () -> read(process.inputReader()));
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

  private static Result read(BufferedReader from) {
    try {
      Optional<String> code = Optional.ofNullable(from.readLine()).filter(it -> !it.isEmpty());
      Optional<String> output = Optional.ofNullable(from.readLine());
      return new Result(
          code.map(Integer::valueOf),
          output
              .filter(message -> !message.isEmpty())
              .orElse(code.isPresent() ? "no output" : "it was stopped"),
          false);
    } catch (IOException | NumberFormatException e) {
      return new Result(Optional.empty(), "it was killed", false);
    }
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
