// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.fence;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fence.FencePort;
import dev.leasehold.cluster.fence.Fencer;
import dev.leasehold.console.command.ConfiguredCommand;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.service.Service;
import dev.leasehold.engine.HostView;
import dev.leasehold.lease.Member;
import dev.leasehold.linux.HostName;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BooleanSupplier;

/**
 * Runs the {@link Fencer} of a daemon that has a {@code fence_command}. This service has no socket,
 * but lives as long as the other services do. Thread-safe.
 */
public final class FencingService extends Service {
  private static final String UNIT = "leasehold-fence-";

  private final LeaseholdConfig config;
  private final String command;
  private final Fencer fencer;

  /**
   * Creates the service.
   *
   * @param command the command for /bin/sh; exit code 0 means that the host's power is off
   */
  public FencingService(DaemonContext context, LeaseholdConfig config, String command) {
    super(context, "fencing");
    this.config = config;
    this.command = command;
    this.fencer =
        new Fencer(
            context.manager(),
            context.ports().storage(),
            context.clock(),
            context.tasks(),
            config.store(),
            config.ioTimeout(),
            new ThisHost());
  }

  @Override
  public void start() {
    fencer.start();
  }

  /** See {@link Fencer#wanted}. */
  public void wanted(Member host, long until) {
    fencer.wanted(host, until);
  }

  /** Closes the service, because the lease {@code fencing} would keep the lockspace in use. */
  @Override
  public void retire() {
    close();
  }

  @Override
  public void close() {
    super.close();
    fencer.close();
  }

  private final class ThisHost implements FencePort {
    @Override
    public String hostName() {
      return HostName.current();
    }

    @Override
    public Optional<String> refusal(Name signed) {
      return config.unfenced(List.of(signed), hostName());
    }

    @Override
    public Optional<Command> claim(long hostId, String host) throws IOException, LeaseException {
      ConfiguredCommand process =
          new ConfiguredCommand(UNIT + hostId, command, Map.of("LEASEHOLD_HOST", host));
      boolean isClaimed = false;
      try {
        isClaimed = process.claims(context.manager(), config, Fencer.CLAIM, "fence_command");
        return isClaimed ? Optional.of(new ShellCommand(process)) : Optional.empty();
      } finally {
        if (!isClaimed) {
          process.close();
        }
      }
    }

    @Override
    public void failed(HostView host, String message) {
      context.events().hosts().fenceFailed(DaemonContext.STORE, host, message);
    }

    @Override
    public void log(System.Logger.Level level, String line) {
      if (level == System.Logger.Level.INFO) {
        context.log().info(line);
      } else {
        context.log().warn(line);
      }
    }
  }

  private record ShellCommand(ConfiguredCommand process) implements FencePort.Command {
    @Override
    public FencePort.Outcome run(long seconds, BooleanSupplier isCancelled) throws IOException {
      ConfiguredCommand.Result result = process.run(seconds, isCancelled);
      if (result.isCancelled()) {
        return new FencePort.Outcome.Cancelled();
      }
      return result.succeeded()
          ? new FencePort.Outcome.PoweredOff()
          : new FencePort.Outcome.Failed(result.failure());
    }

    @Override
    public void close() {
      process.close();
    }
  }
}
