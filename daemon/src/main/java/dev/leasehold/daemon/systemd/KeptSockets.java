// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.systemd;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.linux.ServiceManager;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.SocketCalls;
import dev.leasehold.linux.socket.InheritedDescriptors;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.linux.watchdog.Wdmd;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * Connections that outlive this process: systemd keeps copies of them, and hands them to the next
 * daemon. Without systemd they end with the process. Thread-safe.
 */
public record KeptSockets(
    ServiceManager service,
    InheritedDescriptors inheritedDescriptors,
    UnixSockets sockets,
    Consumer<String> warning)
    implements Wdmd.Keeper {
  private static final String TEST = "wdmd-";
  private static final String CLIENT = "client-";
  private static final String PORT = "port-";

  /**
   * Returns the prefix of the name under which systemd keeps the connection of a watchdog test. The
   * test's name is hex-encoded, because a lockspace's name may have any characters, and systemd's
   * names may not.
   */
  private static String nameOf(String test) {
    return TEST + HexFormat.of().formatHex(test.getBytes(StandardCharsets.UTF_8)) + "-";
  }

  /**
   * Keeps the connection of a watchdog test under a unique name, because the test may be reopened
   * while its old connection is being closed.
   */
  @Override
  public String keep(String test, int descriptor) {
    String name = nameOf(test) + System.nanoTime();
    service.keep(name, descriptor);
    return name;
  }

  @Override
  public void stopKeeping(String kept) {
    service.stopKeeping(kept);
  }

  /** A connection that systemd has kept, with the name under which it was kept. */
  record Kept(String name, StreamConnection connection) {}

  /**
   * Takes the previous daemon's connection to wdmd for a watchdog test. If there are several, it
   * takes the newest and closes the others.
   */
  Optional<Kept> takeTest(String test) {
    String name = nameOf(test);
    return inheritedDescriptors.takeAll(name).stream()
        .sorted(
            Comparator.comparingLong(one -> Long.parseLong(one.name().substring(name.length()))))
        .flatMap(one -> connection(one.number()).map(c -> new Kept(one.name(), c)).stream())
        .reduce((earlier, later) -> {
          earlier.connection().close();
          stopKeeping(earlier.name());
          return later;
        });
  }

  /** Closes the descriptors that nobody has taken, and has systemd drop those of watchdog tests. */
  public void closeRest() {
    inheritedDescriptors.closeRest().stream()
        .map(InheritedDescriptors.Descriptor::name)
        .filter(name -> name.startsWith(TEST))
        .forEach(this::stopKeeping);
  }

  /**
   * Has systemd hold a UDP port for this daemon and the next ones, so that no other user can take
   * the port during a restart. Does nothing if the port is reserved already, or is in use.
   *
   * @param listen the setting that names the address
   */
  public void reservePort(String listen, InetSocketAddress address) {
    int socket = service.exists() ? SocketCalls.reserveUdp(address) : -1;
    if (socket >= 0) {
      service.keep(portName(listen), socket);
      FileSystemCalls.close(socket);
    }
  }

  /** Has systemd drop the UDP ports that were reserved for another setting than this one. */
  public void dropOtherPorts(Optional<String> listen) {
    for (InheritedDescriptors.Descriptor port : inheritedDescriptors.takeAll(PORT)) {
      FileSystemCalls.close(port.number());
      if (listen.map(KeptSockets::portName).filter(port.name()::equals).isEmpty()) {
        service.stopKeeping(port.name());
      }
    }
  }

  private static String portName(String listen) {
    return PORT + HexFormat.of().formatHex(listen.getBytes(StandardCharsets.UTF_8));
  }

  /** Keeps the connection of a registered client of the sanlock socket. */
  public void keep(HolderId holder, StreamConnection client) {
    service.keep(CLIENT + holder.number(), client.descriptor());
  }

  /** Has systemd drop the connection of a client that has ended. */
  public void stopKeeping(HolderId holder) {
    service.stopKeeping(CLIENT + holder.number());
  }

  /**
   * Takes the connections of the former daemon's registered clients, and closes any others.
   *
   * @param holders the holders that this daemon has resumed
   */
  public Map<HolderId, StreamConnection> takeClients(List<HolderSnapshot> holders) {
    Map<HolderId, StreamConnection> clients = new LinkedHashMap<>();
    for (InheritedDescriptors.Descriptor one : inheritedDescriptors.takeAll(CLIENT)) {
      HolderId id = new HolderId(Long.parseLong(one.name().substring(CLIENT.length())));
      Optional<StreamConnection> connection = connection(one.number());
      boolean its =
          connection.isPresent()
              && !clients.containsKey(id)
              && holders.stream().anyMatch(h -> h.id().equals(id) && isOf(connection.get(), h));
      if (its) {
        clients.put(id, connection.get());
      } else {
        connection.ifPresent(StreamConnection::close);
        // This drops all connections with that name, so the right one is stored again.
        stopKeeping(id);
        Optional.ofNullable(clients.get(id)).ifPresent(right -> keep(id, right));
      }
    }
    return clients;
  }

  /**
   * Whether a connection is from the holder's process. A holder's number may have been used before.
   */
  private static boolean isOf(StreamConnection connection, HolderSnapshot holder) {
    try {
      return connection.peer().pid() == holder.process().pid();
    } catch (IOException e) {
      return false;
    }
  }

  private Optional<StreamConnection> connection(int descriptor) {
    try {
      return Optional.of(sockets.inheritedConnection(descriptor));
    } catch (IOException e) {
      warning.accept("a connection of the former daemon cannot be used: " + e.getMessage());
      return Optional.empty();
    }
  }
}
