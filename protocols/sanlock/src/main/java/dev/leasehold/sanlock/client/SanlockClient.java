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
 * A client of a sanlock daemon, the C one or ours. Holds no resources of its own: every call makes
 * a connection, except those of a {@link RegisteredProcess}, which is to be closed. Thread-safe.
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

  /** A client of the daemon that listens there, with the default timeouts. */
  public static SanlockClient at(Path socket) {
    return new SanlockClient(socket, ClientTimeouts.DEFAULT);
  }

  /** A client of the daemon of this host, or of the one that SANLOCK_RUN_DIR leads to. */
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
      // Send a command that does not exist, followed in the same write by one that every daemon
      // answers.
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

  /** The lockspaces that the daemon has joined, joins or leaves. */
  public List<WireLockspace> lockspaces() throws IOException, SanlockException {
    return ask(WireCommand.GET_LOCKSPACES, 0, 0, 0, List.of()).all(WireLockspace.class);
  }

  /**
   * The hosts of a joined lockspace that have a lease.
   *
   * @throws SanlockException ENOENT not joined; EAGAIN not read yet
   */
  public List<WireHost> hosts(Name lockspace) throws IOException, SanlockException {
    return list(WireCommand.GET_HOSTS, lockspace, WireHost.class);
  }

  /**
   * What the daemon says of itself, its connections, lockspaces and resources at one moment.
   *
   * @param last type of the last records that are wanted; 0 for all
   */
  public List<WireState> status(int last) throws IOException, SanlockException {
    return ask(WireCommand.STATUS, 0, last, 0, List.of()).all(WireState.class);
  }

  /**
   * A record for each host of a lockspace that was ever seen, by its host id.
   *
   * @throws SanlockException ENOSPC unknown lockspace
   */
  public Map<Integer, WireState> hostStatus(Name lockspace) throws IOException, SanlockException {
    Map<Integer, WireState> hosts = new TreeMap<>();
    list(WireCommand.HOST_STATUS, lockspace, WireState.class)
        .forEach(host -> hosts.put(host.data32(), host));
    return hosts;
  }

  /**
   * A record for each of the last renewals of a lockspace, oldest first.
   *
   * @throws SanlockException ENOSPC unknown lockspace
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
