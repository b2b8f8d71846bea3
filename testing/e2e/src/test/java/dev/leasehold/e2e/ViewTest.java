// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static dev.leasehold.e2e.Cli.CLOCK;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.console.disk.Disk;
import dev.leasehold.linux.HostName;
import dev.leasehold.linux.OwnName;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.JsonReader;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** {@code status}, {@code why} and {@code dump}: what they say, and that they only look. */
@Execution(ExecutionMode.CONCURRENT)
@Slow
class ViewTest {
  private static final String[] LONG = {"--", "sh", "-c", "echo started; exec sleep 300"};

  /** What a record of a run here has left of this host's name. */
  private static final String HOST = HostNames.displayName(OwnName.ofRun());

  private static String[] command(String... options) {
    String[] all = java.util.Arrays.copyOf(options, options.length + LONG.length);
    System.arraycopy(LONG, 0, all, options.length, LONG.length);
    return all;
  }

  @SuppressWarnings("unchecked")
  private static Map<String, Object> json(Cli cli) throws Exception {
    return (Map<String, Object>) JsonReader.read(cli.expect(0).out());
  }

  @SuppressWarnings("unchecked")
  private static List<Map<String, Object>> list(Object value) {
    return (List<Map<String, Object>>) value;
  }

  /** Asks again until it says "alive" so often: on a busy machine renewals come late. */
  private static Cli alive(int times, Sandbox box, String... line) throws Exception {
    Cli answer = box.start(line).expect(0);
    long end = System.nanoTime() + Cli.TIMEOUT.toNanos();
    while (answer.out().split("\\balive\\b", -1).length <= times && System.nanoTime() < end) {
      answer = box.start(line).expect(0);
    }
    return answer;
  }

  @Test
  void whatIsHeldHereAndElsewhere() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path a = box.disk("a.img");
      Path b = box.disk("b.img");
      Path c = box.disk("c.img");
      box.run("--disk", c.toString(), "--", "true").expect(0);
      Cli here = box.run(command("--disk", a.toString(), "--disk", b + ":shared"));
      here.awaitOut("started");
      Cli there = box.otherMachine("two").run(command("--disk", b + ":shared"));
      there.awaitOut("started");
      String dir = box.leases().toString();

      // Both tables of hosts say so of two hosts.
      Cli status = alive(4, box, "status", "--all", "--lease-dir", dir);
      assertThat(status.out())
          .contains("lease directory  " + dir + "\n")
          .containsPattern(
              "lockspace +cluster of .* since [0-9]+ [A-Z][a-z]+, 512-byte sectors, host ids 1 to"
                  + " 2000")
          .contains("watchdog         none configured")
          .contains("daemon           none answers at " + box.directory() + "/sanlock-one/")
          .containsPattern(
              "1 +alive +[0-9]+ s ago +2 s +" + Pattern.quote(HOST) + " \\(here, pid " + here.pid())
          .containsPattern("2 +alive +[0-9]+ s ago +2 s +" + Pattern.quote(HOST) + "\n")
          .containsPattern("exclusive +1 +[0-9]+ +" + CLOCK + " +" + a + " +sh\\b")
          .containsPattern("shared +1 +[0-9]+ +" + CLOCK + " +" + b + " +sh\\b")
          .containsPattern("shared +2 +[0-9]+ +" + CLOCK + " +" + b + " +sh\\b")
          .containsPattern("free +- +- +- +" + c)
          .contains("leases: 3, of these free: 1");
      assertThat(box.start("status", "--lease-dir", dir).expect(0).out())
          .containsPattern(a + " +sh\\b")
          .containsPattern(b + " \\(shared\\) +sh\\b")
          .doesNotContain("c.img", "sectors", "PID");

      Pattern alive = Pattern.compile("\"state\": \"alive\"");
      String document =
          box.pollUntil(
              out -> alive.matcher(out).results().count() == 2,
              "status",
              "--json",
              "--lease-dir",
              dir);
      DocumentedJson.check("status", document);
      Map<?, ?> seen = (Map<?, ?>) JsonReader.read(document);
      List<Map<String, Object>> hosts =
          list(seen.get("hosts")).stream().filter(it -> it.get("listed").equals(true)).toList();
      assertThat(hosts)
          .extracting(host -> host.get("host_id"), host -> host.get("state"))
          .containsExactly(
              org.assertj.core.groups.Tuple.tuple(1L, "alive"),
              org.assertj.core.groups.Tuple.tuple(2L, "alive"));
      assertThat(hosts)
          .allMatch(host -> host.get("name").equals(HOST))
          .extracting(host -> host.get("raw_name").toString())
          .doesNotHaveDuplicates()
          .allMatch(name -> name.startsWith(HOST + "."));
      assertThat(list(seen.get("leases")))
          .extracting(
              lease -> lease.get("disk"),
              lease -> list(lease.get("holders")).getFirst().get("mode"))
          .containsExactly(
              org.assertj.core.groups.Tuple.tuple(a.toString(), "exclusive"),
              org.assertj.core.groups.Tuple.tuple(b.toString(), "shared"));

      why(box, a, b, c, dir);
      dump(box, a, dir);
    }
  }

  private static void why(Sandbox box, Path a, Path b, Path c, String dir) throws Exception {
    assertThat(alive(1, box, "why", "--in-use", "--lease-dir", dir, "a.img").out())
        .startsWith("disk " + a + " " + InUse.byProcess("sh"))
        .contains(") on host " + HostName.current() + " (host id 1) since ")
        .contains("; the host is alive (last renewal ")
        .hasLineCount(1);
    assertThat(box.start("why", "--in-use", "--lease-dir", dir, b.toString()).expect(0).out())
        .contains("disk " + b + " " + InUse.sharedByProcess("sh"))
        .hasLineCount(2);
    assertThat(box.start("why", "--in-use", "--lease-dir", dir, c.toString()).expect(1).out())
        .isEqualTo("disk " + c + " is free\n");
    assertThat(box.start("why", "--in-use", "--lease-dir", dir, "./never.img").expect(66).out())
        .contains("never.img does not exist here");
    assertThat(
            box.start("why", "--in-use", "--lease-dir", dir, box.disk("unused").toString())
                .expect(1)
                .out())
        .contains("unused is free: nobody ever took a lease on it in " + dir);
    String file = dir + "/" + Disk.leaseName(a.toString());
    assertThat(box.start("why", "--in-use", "--no-wait", file).expect(0).out())
        .startsWith("disk " + a + " " + InUse.byProcess("sh"));
    Map<String, Object> answer =
        json(box.start("why", "--in-use", "--json", "--lease-dir", dir, b.toString()));
    assertThat(answer.get("in_use")).isEqualTo(true);
    Map<String, Object> lease = list(answer.get("leases")).getFirst();
    assertThat(lease.get("state")).isEqualTo("shared");
    assertThat(list(lease.get("holders")))
        .allMatch(holder -> holder.get("holds").equals(true))
        .allMatch(holder -> holder.get("holder").equals("sh"))
        .allMatch(holder -> holder.get("host_name").equals(HostName.current()))
        .extracting(holder -> holder.get("host_id"))
        .containsExactly(1L, 2L);
    assertThat(list(lease.get("holders")).getFirst().keySet())
        .containsExactly(
            "mode",
            "holds",
            "host_id",
            "generation",
            "host_name",
            "host_state",
            "holder",
            "guest",
            "pid",
            "since",
            "since_exact");
  }

  private static void dump(Sandbox box, Path a, String dir) throws Exception {
    Map<String, Object> lockspace = json(box.start("dump", "--json", dir + "/__LIBVIRT__DISKS__"));
    assertThat(lockspace.get("kind")).isEqualTo("lockspace");
    assertThat(list(lockspace.get("hosts")))
        .extracting(host -> host.get("generation"), host -> host.get("free"))
        .containsExactly(
            org.assertj.core.groups.Tuple.tuple(2L, false),
            org.assertj.core.groups.Tuple.tuple(1L, false));
    Cli lease = box.start("dump", dir + "/" + Disk.leaseName(a.toString())).expect(0);
    assertThat(lease.out())
        .contains("kind: lease\n")
        .contains("resource: " + Disk.leaseName(a.toString()) + "\n")
        .contains("  owner_id: 1\n")
        .contains("  num_hosts: 254\n")
        .contains("- slot: 0\n  current: yes\n  shared: no\n  host_id: 1\n")
        .contains("  disk: " + a + "\n");
  }

  @Test
  void aHostThatBecameUnresponsive() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path a = box.disk("a.img");
      Cli run = box.run(command("--disk", a.toString())).awaitOut("started");
      run.signal("STOP");
      String dir = box.leases().toString();
      Sandbox other = box.otherMachine("two");
      assertThat(other.start("status", "--all", "--no-wait", "--lease-dir", dir).expect(0).out())
          .containsPattern("1 +unknown +not known +2 s ");
      assertThat(other.start("why", "--in-use", "--lease-dir", dir, a.toString()).expect(0).out())
          .containsPattern(
              "the host has been unresponsive for at least [0-9]+ s; its disks are free by "
                  + CLOCK
                  + "; if you know that it is off: leasehold fenced ");
      Cli watched = statusInAlarm(other);
      assertThat(list(((Map<?, ?>) JsonReader.read(watched.out())).get("hosts")).getFirst())
          .containsEntry("state", "unresponsive")
          .containsEntry("renewed_seconds_ago", null);
    }
  }

  /**
   * Runs {@code status --wait} beside a daemon that hangs up on every client, which is an alarm.
   */
  private static Cli statusInAlarm(Sandbox machine) throws Exception {
    Path run = Files.createDirectories(Path.of(machine.environment().get("SANLOCK_RUN_DIR")));
    String dir = machine.leases().toString();
    try (ServerSocketChannel daemon = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
      daemon.bind(UnixDomainSocketAddress.of(run.resolve("sanlock.sock")));
      Thread.ofPlatform().daemon().start(() -> hangUpOnClients(daemon));
      assertThat(machine.start("status", "--all", "--lease-dir", dir).expect(1).out())
          .containsPattern("1 +unknown ")
          .contains("--wait finds out their states");
      return machine.start("status", "--wait", "--json", "--lease-dir", dir).expect(1);
    }
  }

  private static void hangUpOnClients(ServerSocketChannel daemon) {
    try {
      while (daemon.isOpen()) {
        daemon.accept().close();
      }
    } catch (IOException _) {
      // The test has closed the socket.
    }
  }

  @Test
  void viewingChangesNothing() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path a = box.disk("a.img");
      box.run("--disk", a.toString(), "--", "true").expect(0);
      Path lease = box.leases().resolve(Disk.leaseName(a.toString()));
      byte[] lockspaceBefore = Files.readAllBytes(box.lockspace());
      byte[] leaseBefore = Files.readAllBytes(lease);
      Sandbox other = box.otherMachine("two");
      String dir = box.leases().toString();
      other.start("status", "--all", "--lease-dir", dir).expect(0);
      other.start("why", "--in-use", "--lease-dir", dir, a.toString()).expect(1);
      other.start("dump", lease.toString()).expect(0);
      assertThat(Files.readAllBytes(box.lockspace())).isEqualTo(lockspaceBefore);
      assertThat(Files.readAllBytes(lease)).isEqualTo(leaseBefore);
      assertThat(other.locks()).isEmptyDirectory();
      try (var files = Files.walk(box.leases())) {
        assertThat(files.filter(Files::isRegularFile)).as("with the record of the run").hasSize(3);
      }
    }
  }

  @Test
  void nothingThereYet() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      assertThat(box.start("status", "--lease-dir", "leases").expect(0).out())
          .contains("not created yet: the first \"leasehold run\" creates it")
          .contains("no hosts");
      // An empty directory may be the mount point of a share that is not mounted.
      String disk = box.disk("a.img").toString();
      assertThat(box.start("why", "--in-use", "--lease-dir", "leases", disk).expect(66).err())
          .contains("has no lockspace");
      assertThat(box.start("status").expect(0).out()).contains("uses a disk of this machine now");
    }
  }
}
