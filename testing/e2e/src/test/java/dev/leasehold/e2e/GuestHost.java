// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.libvirt.virtlockd.rpc.LockCall;
import dev.leasehold.libvirt.virtlockd.rpc.Message;
import dev.leasehold.libvirt.virtlockd.rpc.MessageReader;
import dev.leasehold.libvirt.virtlockd.rpc.RpcHeader;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.testkit.LockdCall;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * A host with {@code leasehold daemon} and guests whose starts ask it as libvirt does. What libvirt
 * is to this daemon is a process for each guest and some calls at the virtlockd socket.
 */
final class GuestHost {
  /** W, so that a host is dead after 16 + 5 s. */
  private static final List<String> DEFAULT_SETTINGS =
      List.of(
          "io_timeout = " + Sandbox.IO_TIMEOUT,
          "watchdog_fire_timeout = 5",
          "grace_period = 2",
          "lost_lease_action = \"kill\"");

  private final Sandbox machine;
  private final Path configuration;
  private final Path socket;

  private GuestHost(Sandbox machine, Path configuration, Path socket) {
    this.machine = machine;
    this.configuration = configuration;
    this.socket = socket;
  }

  /**
   * A host without a daemon yet.
   *
   * @param lines more of its leasehold.conf, or in the place of the usual ones
   */
  static GuestHost of(Sandbox machine, String... lines) throws IOException {
    Path socket = machine.newFile("v");
    Path configuration = machine.newFile("conf");
    List<String> all = new ArrayList<>(List.of(lines));
    Stream.concat(
            DEFAULT_SETTINGS.stream(), Stream.of("disk_lease_dir = \"" + machine.leases() + "\""))
        .filter(usual -> all.stream().noneMatch(line -> key(line).equals(key(usual))))
        .toList()
        .forEach(all::add);
    all.add("virtlockd_socket = \"" + socket + "\"");
    Files.write(configuration, all);
    Files.createDirectories(Path.of(machine.environment().get("SANLOCK_RUN_DIR")));
    return new GuestHost(machine, configuration, socket);
  }

  private static String key(String line) {
    return line.substring(0, line.indexOf(' '));
  }

  /** Starts the daemon; it joins by itself. */
  Cli daemon(String... options) throws Exception {
    String[] line = new String[options.length + 3];
    System.arraycopy(new String[] {"daemon", "--leases", "" + configuration}, 0, line, 0, 3);
    System.arraycopy(options, 0, line, 3, options.length);
    return machine.start(line).awaitErr("ready");
  }

  /**
   * Starts it by another program.
   *
   * @param by that program and its options
   */
  Cli daemonOf(List<String> by) throws Exception {
    return machine.start(by, List.of("daemon", "--leases", "" + configuration)).awaitErr("ready");
  }

  /** Where libvirt connects. */
  Path socket() {
    return socket;
  }

  Path configuration() {
    return configuration;
  }

  /** The lease directory, as the configuration has it. */
  String leases() throws IOException {
    return Files.readAllLines(configuration).stream()
        .filter(line -> line.startsWith("disk_lease_dir"))
        .map(line -> line.replaceAll(".* = \"|\"", ""))
        .findFirst()
        .orElseThrow();
  }

  /** What QEMU is to libvirt. */
  Process process() throws IOException {
    return process("sleep", "3600");
  }

  /** One that does not end when it is asked to. */
  Process stubborn() throws IOException {
    return process("sh", "-c", "trap '' TERM; exec sleep 3600");
  }

  /** One that this program is. */
  Process process(String... command) throws IOException {
    ProcessBuilder builder = new ProcessBuilder(command);
    builder.environment().putAll(machine.environment());
    return builder.start();
  }

  /**
   * Starts a guest.
   *
   * @return why it is refused; empty if it runs
   */
  String start(String name, Process process, Path disk) throws Exception {
    return start(name, process, disk, 0);
  }

  /** The same of a guest that shares the disk. */
  String startSharing(String name, Process process, Path disk) throws Exception {
    return start(name, process, disk, LockCall.SHARED);
  }

  private String start(String name, Process process, Path disk, int flags) throws Exception {
    return ask(name, process, LockdCall.acquire("", disk.toString(), flags));
  }

  /** Gives a guest that runs, or starts, a lease that its XML names, in the lockspace of disks. */
  String addLease(String name, Process process, Path file, String key) throws Exception {
    String place = file + "/" + LeaseholdConfig.LOCKSPACE;
    return ask(name, process, LockdCall.acquire(place, key, 0));
  }

  /** Pauses a guest: libvirt gives its leases back, and the process lives. */
  String pause(String name, Process process, Path disk) throws Exception {
    return ask(name, process, LockdCall.release("", disk.toString(), 0));
  }

  private String ask(String name, Process process, LockdCall call) throws Exception {
    UUID uuid = UUID.nameUUIDFromBytes(name.getBytes(StandardCharsets.UTF_8));
    try (UnixSockets sockets = new UnixSockets();
        StreamConnection connection = sockets.connect(socket, Cli.TIMEOUT)) {
      String registered =
          call(connection, 0, LockdCall.register(uuid, name, 1, (int) process.pid(), 0));
      return registered + call(connection, 1, call);
    }
  }

  private static String call(StreamConnection connection, int serial, LockdCall call)
      throws Exception {
    byte[] bytes = call.bytes(serial);
    connection.write(bytes, 0, bytes.length, Cli.TIMEOUT);
    MessageReader reader =
        new MessageReader(
            (into, offset, length) -> connection.read(into, offset, length, Cli.TIMEOUT));
    Message reply = reader.next().orElseThrow();
    return reply.header().status() == RpcHeader.OK ? "" : LockdCall.refusal(reply.payload());
  }
}
