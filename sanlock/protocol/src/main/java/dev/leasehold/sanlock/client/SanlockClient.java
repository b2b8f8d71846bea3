// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.client;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.Header;
import dev.leasehold.sanlock.wire.ReplyReader;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireHost;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WirePart;
import dev.leasehold.sanlock.wire.WireState;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * A client of the sanlock socket, for sanlock's daemon or Leasehold's. It keeps nothing open: every
 * call makes a new connection. Only a {@link RegisteredProcess} keeps its connection, and must be
 * closed. Thread-safe.
 */
public final class SanlockClient {
  private static final String DEFAULT_RUN_DIR = "/run/sanlock";
  private static final String SOCKET = "sanlock.sock";

  private final Path socket;
  private final ClientTimeouts timeouts;

  private SanlockClient(Path socket, ClientTimeouts timeouts) {
    this.socket = socket;
    this.timeouts = timeouts;
  }

  /** Returns a client of the daemon that listens on {@code socket}, with the default timeouts. */
  public static SanlockClient at(Path socket) {
    return new SanlockClient(socket, ClientTimeouts.DEFAULT);
  }

  /** Returns a client of this host's daemon, whose socket is in SANLOCK_RUN_DIR or /run/sanlock. */
  public static SanlockClient of(Map<String, String> environment) {
    return at(Path.of(environment.getOrDefault("SANLOCK_RUN_DIR", DEFAULT_RUN_DIR), SOCKET));
  }

  /** Returns a copy of this client with other timeouts. */
  public SanlockClient with(ClientTimeouts other) {
    return new SanlockClient(socket, other);
  }

  Connection connect() throws IOException {
    Connection connection = new Connection(socket, timeouts.connect());
    connection.allow(timeouts.answer());
    return connection;
  }

  /**
   * Whether the daemon answers a command at all. sanlock's daemon never answers a command that it
   * does not have, and takes the body for further commands (docs/spec/wire.md 1.5); commands 35 to
   * 40 and 41 to 44 are not in all of its versions. Our own daemon has all of them.
   *
   * @throws IOException if the daemon does not answer at all
   */
  public boolean has(WireCommand command) throws IOException {
    if (command.number() <= WireCommand.RENEWAL.number()) {
      return true;
    }
    try (Connection connection = connect()) {
      // Send a command that does not exist, followed in the same write by one that
      // every daemon answers.
      Header version = Header.of(WireCommand.VERSION.number());
      connection.send(new WireMessage(Header.of(Header.NO_COMMAND), List.of(version)).encode());
      Header first = Header.read(connection);
      boolean isFive = first.data2() >>> 24 >= 5;
      boolean isIndex = command.number() <= WireCommand.REBUILD_RINDEX.number();
      return first.command() == Header.NO_COMMAND || isFive != isIndex;
    }
  }

  /** Sends a request on a new connection, and reads the reply whatever its result. */
  public WireMessage exchange(
      WireCommand command, int flags, int data, int data2, List<? extends WirePart> parts)
      throws IOException {
    try (Connection connection = connect()) {
      connection.allow(timeouts.of(command));
      connection.send(WireMessage.request(command, flags, data, data2, parts).encode());
      return ReplyReader.read(command, connection);
    }
  }

  /**
   * Sends a request on a new connection, and returns its successful reply.
   *
   * @throws SanlockException if the daemon refuses the request, or does not have the command
   */
  public WireMessage ask(
      WireCommand command, int flags, int data, int data2, List<? extends WirePart> parts)
      throws IOException, SanlockException {
    if (!has(command)) {
      throw new SanlockException(command, ErrorCode.EOPNOTSUPP.number());
    }
    return SanlockException.check(command, exchange(command, flags, data, data2, parts));
  }

  /** Sends a request about a lockspace, and returns the reply's parts of one kind. */
  private <T extends WirePart> List<T> list(WireCommand command, Name lockspace, Class<T> kind)
      throws IOException, SanlockException {
    return ask(command, 0, 0, 0, List.of(WireLockspace.named(lockspace))).all(kind);
  }

  /** Returns the lockspaces that the daemon has joined, is joining or is leaving. */
  public List<WireLockspace> lockspaces() throws IOException, SanlockException {
    return ask(WireCommand.GET_LOCKSPACES, 0, 0, 0, List.of()).all(WireLockspace.class);
  }

  /**
   * Returns the hosts of a joined lockspace that have a host lease.
   *
   * @throws SanlockException with ENOENT if the lockspace is not joined, or EAGAIN if the daemon
   *     has not read its hosts yet
   */
  public List<WireHost> hosts(Name lockspace) throws IOException, SanlockException {
    return list(WireCommand.GET_HOSTS, lockspace, WireHost.class);
  }

  /**
   * Returns the daemon's state records: of itself, its connections, its lockspaces and its
   * resources, in that order.
   *
   * @param last the {@link WireState} type of the last records that are wanted; 0 for all
   */
  public List<WireState> status(int last) throws IOException, SanlockException {
    return ask(WireCommand.STATUS, 0, last, 0, List.of()).all(WireState.class);
  }

  /**
   * Returns a state record for each host that the daemon has ever seen in a lockspace, by host id.
   *
   * @throws SanlockException with ENOSPC if the lockspace is unknown
   */
  public Map<Integer, WireState> hostStatus(Name lockspace) throws IOException, SanlockException {
    Map<Integer, WireState> hosts = new TreeMap<>();
    list(WireCommand.HOST_STATUS, lockspace, WireState.class)
        .forEach(host -> hosts.put(host.data32(), host));
    return hosts;
  }

  /**
   * Returns a state record for each recent renewal in a lockspace, oldest first.
   *
   * @throws SanlockException with ENOSPC if the lockspace is unknown
   */
  public List<WireState> renewals(Name lockspace) throws IOException, SanlockException {
    return list(WireCommand.RENEWAL, lockspace, WireState.class);
  }

  /**
   * Registers this process as a holder of leases. The daemon sends no reply, so a failure shows
   * only with the first command.
   */
  public RegisteredProcess register() throws IOException {
    Connection connection = connect();
    try {
      connection.send(WireMessage.request(WireCommand.REGISTER, 0, 0, 0, List.of()).encode());
      return new RegisteredProcess(connection, timeouts);
    } catch (IOException | RuntimeException e) {
      connection.close();
      throw e;
    }
  }

  /**
   * Returns a client that acts for another registered process.
   *
   * @param pid the id of that process
   * @throws IllegalArgumentException if it is not positive
   */
  public HolderClient process(int pid) {
    if (pid <= 0) {
      throw new IllegalArgumentException("a process id is positive, not " + pid);
    }
    return (command, flags, data, parts) -> exchange(command, flags, data, pid, parts);
  }
}
