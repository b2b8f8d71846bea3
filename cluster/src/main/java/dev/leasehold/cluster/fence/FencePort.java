// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.fence;

import dev.leasehold.engine.HostView;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.util.Optional;
import java.util.function.BooleanSupplier;

/** What the {@link Fencer} needs of its host, beside the engine and the storage. Thread-safe. */
public interface FencePort {
  /** Returns the name of this host. */
  String hostName();

  /**
   * Says why the configuration forbids fencing a host, and what to do; empty if it allows that.
   *
   * @param signed the owner name in that host's delta lease
   */
  Optional<String> refusal(Name signed);

  /**
   * Prepares the command for a host, and acquires the lease {@link Fencer#CLAIM} for it.
   *
   * @return empty if that lease is held already
   */
  Optional<Command> claim(long hostId, String host) throws IOException, LeaseException;

  /** Reports that a host could not be fenced. Everybody may read the message. */
  void failed(HostView host, String message);

  /** Writes to the daemon's log. */
  void log(System.Logger.Level level, String line);

  /** A command that holds the claim until it is closed. Not thread-safe. */
  interface Command extends AutoCloseable {
    /**
     * Runs the command once, and waits for it.
     *
     * @param seconds how long it may take
     * @param isCancelled is polled every second; true ends the command
     */
    Outcome run(long seconds, BooleanSupplier isCancelled) throws IOException;

    @Override
    void close();
  }

  /** How a {@link Command} has ended. */
  sealed interface Outcome {
    /** The command says that the host's power is off. */
    record PoweredOff() implements Outcome {}

    /** The command was ended early. It may have cut the power all the same. */
    record Cancelled() implements Outcome {}

    /**
     * The command has failed, or has taken too long.
     *
     * @param output its exit code and its last line, which may quote a secret
     */
    record Failed(String output) implements Outcome {}
  }
}
