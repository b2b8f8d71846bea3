// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.bench;

import dev.leasehold.interop.SanlockDaemon;
import dev.leasehold.libvirt.virtlockd.rpc.Message;
import dev.leasehold.libvirt.virtlockd.rpc.MessageReader;
import dev.leasehold.libvirt.virtlockd.rpc.RpcHeader;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.testkit.LockdCall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/** Measures how long the start of a guest waits at our daemon's virtlockd socket, without QEMU. */
final class GuestBench {
  private static final Duration LIMIT = Duration.ofMinutes(2);

  private final BenchFixture fixture;
  private final List<String> leasehold;
  private final Report report;

  GuestBench(BenchFixture fixture, List<String> leasehold, Report report) {
    this.fixture = fixture;
    this.leasehold = leasehold;
    this.report = report;
  }

  void run(int rounds) throws Exception {
    Path leases = Files.createDirectories(fixture.path("leases"));
    Path sockets = Files.createTempDirectory("lhb"); // a socket's path must be short
    fixture.keep(() -> BenchFixture.delete(sockets));
    Path socket = sockets.resolve("v");
    Path configuration = fixture.path("leasehold.conf");
    Files.writeString(
        configuration,
        "disk_lease_dir = \"%s\"\nvirtlockd_socket = \"%s\"\nio_timeout = 3\nwatchdog = \"none\"\n"
            .formatted(leases, socket));
    List<String> command = new ArrayList<>(leasehold);
    command.addAll(List.of("daemon", "--leases", configuration.toString()));
    SanlockDaemon daemon = fixture.daemon(command);
    Process guest = new ProcessBuilder("sleep", "3600").start();
    fixture.keep(() -> guest.destroyForcibly().onExit().join());
    int pid = (int) guest.pid();
    while (Files.notExists(socket)) { // the sanlock socket is opened before this one
      Thread.sleep(1);
    }
    start(socket, pid, fixture.images("first", 1)); // waits until the host has joined
    report.line("");
    report.line("Start of a guest at the virtlockd socket, milliseconds: p50, p99");
    for (int disks : List.of(1, 8)) {
      Samples made = new Samples();
      Samples taken = new Samples();
      for (int round = 0; round < rounds; round++) {
        List<Path> images = fixture.images("g" + disks + "-" + round + "-", disks);
        made.add(start(socket, pid, images));
        taken.add(start(socket, pid, images));
      }
      report.line("%d disks, leases are made %9.2f %9.2f", disks, made.median(), made.p99());
      report.line("%d disks, leases exist    %9.2f %9.2f", disks, taken.median(), taken.p99());
    }
    daemon.crash();
  }

  /**
   * Acquires the disks as libvirt does at a start, releases them, and returns the nanoseconds until
   * the last was acquired.
   */
  private static long start(Path socket, int pid, List<Path> disks) throws Exception {
    long begin = System.nanoTime();
    try (UnixSockets sockets = new UnixSockets();
        StreamConnection connection = sockets.connect(socket, LIMIT)) {
      UUID uuid = UUID.randomUUID();
      call(connection, 0, LockdCall.register(uuid, "bench", 1, pid, 0));
      int serial = 1;
      for (Path disk : disks) {
        call(connection, serial++, LockdCall.acquire("", disk.toString(), 0));
      }
      long took = System.nanoTime() - begin;
      for (Path disk : disks) {
        call(connection, serial++, LockdCall.release("", disk.toString(), 0));
      }
      return took;
    }
  }

  private static void call(StreamConnection connection, int serial, LockdCall call)
      throws Exception {
    byte[] bytes = call.bytes(serial);
    connection.write(bytes, 0, bytes.length, LIMIT);
    MessageReader reader =
        new MessageReader((into, offset, length) -> connection.read(into, offset, length, LIMIT));
    Message reply = reader.next().orElseThrow();
    if (reply.header().status() != RpcHeader.OK) {
      throw new IOException(LockdCall.refusal(reply.payload()));
    }
  }
}
