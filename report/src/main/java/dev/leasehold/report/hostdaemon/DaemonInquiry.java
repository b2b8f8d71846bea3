// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.hostdaemon;

import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.client.ClientTimeouts;
import dev.leasehold.sanlock.client.SanlockClient;
import dev.leasehold.sanlock.client.SanlockException;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireMessage;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/** Queries the daemon of this host, with a short timeout in case that daemon hangs. */
public final class DaemonInquiry {

  private static final int DEFAULT_IO_TIMEOUT = 10;

  private DaemonInquiry() {}

  /** Like {@link DaemonReader#ask}, and adds the report if the daemon is Leasehold's. */
  public static DaemonAnswer ask(LeaseDirectory directory, Map<String, String> environment) {
    DaemonAnswer answer = DaemonReader.ask(directory, environment);
    return answer instanceof DaemonAnswer.Answered(Path socket, DaemonReport facts)
            && facts.isLeasehold()
        ? new DaemonAnswer.Answered(
            socket, facts.with(ReportSocket.read(ReportSocket.beside(socket), DaemonReader.LIMIT)))
        : answer;
  }

  /**
   * Whether this host's daemon keeps its leases in this directory; also true if the daemon does not
   * answer. The storage is not accessed.
   */
  public static boolean uses(LeaseDirectory directory) {
    return switch (ask(directory, System.getenv())) {
      case DaemonAnswer.Absent _ -> false;
      case DaemonAnswer.NoAnswer _ -> true;
      case DaemonAnswer.Answered(Path _, DaemonReport facts) ->
          facts.here().isPresent() || facts.obstacle().isPresent() || facts.joinedBy().isPresent();
    };
  }

  /** How the storage of a directory answers the daemon. */
  public enum Responsiveness {
    /** The storage answered at once, or the daemon could not find out. */
    SOON,
    /** The storage did not answer within some seconds, but the io timeout has not passed yet. */
    LATE,
    /** The storage did not answer within the io timeout. */
    NEVER
  }

  /**
   * Has the daemon probe the storage of a directory. A process that reads from hanging storage
   * cannot exit, even if it is killed, so the daemon, which keeps running anyway, reads first.
   */
  public static Responsiveness storage(LeaseDirectory directory, DaemonAnswer daemon) {
    return storage(directory, daemon, DaemonReader.LIMIT);
  }

  /**
   * Like {@link #storage}, but waits for a whole io timeout, and returns whether the storage
   * answered.
   */
  public static boolean answersEventually(LeaseDirectory directory, DaemonAnswer daemon) {
    int ioTimeout = daemon.here().map(DaemonSpace::ioTimeout).orElse(DEFAULT_IO_TIMEOUT);
    return storage(directory, daemon, DaemonReader.LIMIT.plusSeconds(ioTimeout))
        == Responsiveness.SOON;
  }

  private static Responsiveness storage(
      LeaseDirectory directory, DaemonAnswer daemon, Duration limit) {
    if (daemon.reportIfAnswered().isEmpty()) {
      return Responsiveness.SOON;
    }
    try {
      WireLockspace place =
          new WireLockspace(Name.EMPTY, 0, 0, WireDisk.of(directory.lockspacePath(), 0));
      SanlockClient client = SanlockClient.at(daemon.socket()).with(ClientTimeouts.all(limit));
      WireMessage _ = client.ask(WireCommand.READ_LOCKSPACE, 0, 0, 0, List.of(place));
      return Responsiveness.SOON;
    } catch (SocketTimeoutException e) {
      return Responsiveness.LATE;
    } catch (SanlockException e) {
      boolean late = e.code().filter(code -> code == ErrorCode.AIO_TIMEOUT).isPresent();
      return late ? Responsiveness.NEVER : Responsiveness.SOON;
    } catch (IOException e) {
      return Responsiveness.SOON; // the caller's own read will find out
    }
  }
}
