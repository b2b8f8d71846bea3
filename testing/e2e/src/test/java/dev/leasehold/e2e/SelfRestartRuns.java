// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.ondisk.OutageTerms;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;

/**
 * Switches HA and fast failover on two hosts with guests, with one command each. The test plays
 * systemd: it starts the next daemon when one has exited.
 */
class SelfRestartRuns {
  private static final int IO_TIMEOUT = 5;

  private static final class Host {
    private final Sandbox machine;
    private final int hostId;
    private final Path file;
    private final Process guest;
    private Cli daemon;

    Host(Sandbox machine, int hostId, Optional<ClusterKey> key) throws Exception {
      this.machine = machine;
      this.hostId = hostId;
      String name = "kvm" + hostId;
      GuestHost host =
          GuestHost.of(
              machine,
              "host_name = \"" + name + "\"",
              "host_id = " + hostId,
              "io_timeout = " + IO_TIMEOUT,
              "watchdog_fire_timeout = 60",
              "witness_listen = \"127.0.0.1:0\"");
      Path directory = Files.createDirectory(machine.directory().resolve(name));
      this.file = Files.copy(host.configuration(), directory.resolve("leasehold.conf"));
      if (key.isPresent()) {
        receive(key.get());
      }
      this.daemon = startDaemon(machine, file);
      this.guest = host.process();
      assertThat(host.start("guest" + hostId, guest, machine.disk(name + ".raw"))).isEmpty();
    }

    void receive(ClusterKey key) throws IOException {
      key.write(file.resolveSibling("cluster.key"));
    }

    private static Cli startDaemon(Sandbox machine, Path file) throws Exception {
      List<String> bySystemd =
          List.of("env", "LEASEHOLD_CONF=" + file, "NOTIFY_SOCKET=" + machine.newFile("notify"));
      return machine.start(bySystemd, List.of("daemon")).awaitErr("ready");
    }

    /** The seconds for which the host's delta lease is good without a promise; 0 without terms. */
    int shortTime() {
      return Lockspace.record(machine.lockspace(), hostId)
          .outageTerms()
          .map(OutageTerms::shortTime)
          .orElse(0);
    }

    String status() throws Exception {
      Cli status =
          machine.startWith(file, "status", "--all", "--lease-dir", machine.leases().toString());
      int _ = status.code();
      return status.out();
    }

    /** Waits until the daemon has exited for a restart, and returns its successor. */
    Cli restartsItself() throws Exception {
      daemon.expect(0);
      assertThat(shortTime()).as("the time for the restart").isEqualTo(8 * IO_TIMEOUT);
      daemon = startDaemon(machine, file);
      return daemon;
    }
  }

  @Test
  void haAndFastFailoverAreOneCommandEach() throws Exception {
    try (Sandbox box = Sandbox.create(IO_TIMEOUT)) {
      Optional<ClusterKey> key = Optional.of(ClusterKey.generate());
      List<Host> hosts = List.of(new Host(box, 1, key), new Host(box.otherMachine("two"), 2, key));
      box.startWith(hosts.getFirst().file, "stores", "convert", "--to", "leasehold").expect(0);
      awaitShortTime(hosts, 8 * IO_TIMEOUT);

      change(hosts, "ha", "on");

      change(hosts, "settings", "isolation_tolerance", "5");
      assertThat(fireTimeouts(box)).containsExactly(15, 15);
      awaitShortTime(hosts, 16);

      change(hosts, "settings", "isolation_tolerance", "0");
      assertThat(fireTimeouts(box)).containsExactly(60, 60);
      assertThat(hosts).allMatch(host -> host.guest.isAlive());
    }
  }

  @Test
  void aKeyThatArrivesInItsFileSwitchesHaOn() throws Exception {
    try (Sandbox box = Sandbox.create(IO_TIMEOUT)) {
      ClusterKey key = ClusterKey.generate();
      Host first = new Host(box, 1, Optional.of(key));
      Host second = new Host(box.otherMachine("two"), 2, Optional.empty());
      box.startWith(first.file, "stores", "convert", "--to", "leasehold").expect(0);
      awaitShortTime(List.of(first, second), 8 * IO_TIMEOUT);
      Cli command = box.startWith(first.file, "ha", "on");
      first.restartsItself();
      second.daemon.await(
          "the refusal of HA",
          () -> second.status().contains("ignores the cluster's restart_guests"));
      assertThat(second.daemon.err()).doesNotContain("exiting for a restart");

      second.receive(key);

      second.restartsItself();
      Waiting.until(
          "HA on both hosts",
          Cli.TIMEOUT,
          () -> records(box).stream().filter(HostRecord::hasFailover).count() == 2);
      Waiting.until(
          "the promise of kvm1",
          Cli.TIMEOUT,
          () -> second.status().contains("kvm1 promises to wait"));
      assertThat(second.guest.isAlive()).isTrue();
      command.expect(0);
    }
  }

  private static void change(List<Host> hosts, String... command) throws Exception {
    Cli run = hosts.getFirst().machine.startWith(hosts.getFirst().file, command);
    // Each host has its own systemd, so no daemon waits for the start of another.
    try (ExecutorService systemd = Executors.newCachedThreadPool()) {
      for (Future<Cli> restart :
          hosts.stream().map(host -> systemd.submit(host::restartsItself)).toList()) {
        restart.get();
      }
    }
    assertThat(run.expect(0).out())
        .contains("It is in effect on kvm1, kvm2.")
        .doesNotContain("not in effect");
  }

  private static void awaitShortTime(List<Host> hosts, int seconds) {
    Waiting.until(
        "a short time of " + seconds + " s",
        Cli.TIMEOUT,
        () -> hosts.stream().allMatch(host -> host.shortTime() == seconds));
  }

  private static List<Integer> fireTimeouts(Sandbox box) throws IOException {
    return records(box).stream().map(HostRecord::fireTimeout).toList();
  }

  private static List<HostRecord> records(Sandbox box) throws IOException {
    return HostRecord.readAll(RecordDirectory.onStorage(box.leases().resolve(".leasehold"), 4096));
  }
}
