// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import dev.leasehold.interop.Programs;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.stream.StreamSupport;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.MissingNode;

/**
 * A {@link LibvirtLab} with high availability (HA), watchdogs, and storage that can be made to
 * fail. It tells a test which QEMU processes exist, and what the hosts report as JSON and events.
 */
record HaCluster(LibvirtLab lab, List<String> hosts) implements AutoCloseable {
  /** This is less than the five minutes after which a hanging start is given up. */
  private static final Duration TIMEOUT = Duration.ofMinutes(4);

  private static final JsonMapper JSON = new JsonMapper();

  private static final String CONF =
      """
      restart_guests = "all"
      restart_reserve = 0
      io_timeout = 5
      watchdog_fire_timeout = 10
      grace_period = 2
      """;

  /** The disk is on IDE, so that {@link #writeSector} can write to it through I/O ports. */
  private static final String DEFINITION =
      """
      <domain type='qemu'><name>%s</name><memory unit='MiB'>16</memory>
        <os><type arch='x86_64' machine='pc'>hvm</type></os><features><acpi/></features>
        <on_crash>preserve</on_crash>
        <devices><emulator>/var/lib/libvirt/qemu-lab</emulator>
          <disk type='file'><driver type='raw' cache='none' error_policy='stop'/>
            <source file='%s'/><target dev='hda' bus='ide'/></disk>
          <panic model='isa'/><watchdog model='ib700' action='pause'/>
          <controller type='usb' model='none'/><memballoon model='none'/>
        </devices>
      </domain>
      """;

  /** The byte with which {@link #writeSector} fills the second sector of a disk. */
  static final byte PATTERN = 0x5a;

  /** Boots the hosts, which are "a", "b" and perhaps "c", and gives them one cluster key. */
  static HaCluster up(String... hosts) throws IOException {
    LibvirtLab.require();
    Programs.needFuse();
    LibvirtLab lab =
        LibvirtLab.up(
            Map.of(
                "LAB_HOSTS",
                String.join(" ", hosts),
                "CONF_LINES",
                CONF,
                "WDMD_FIRE",
                "10",
                "LEASES_FS",
                LibvirtLab.faultFs()));
    HaCluster cluster = new HaCluster(lab, List.of(hosts));
    try {
      lab.allowDrains();
      lab.leasehold("a", "key", "new").succeeded();
      String key = lab.leasehold("a", "key", "export").succeeded().output();
      cluster.hosts.stream().skip(1).forEach(host -> lab.importKey(host, key));
      cluster.hosts.forEach(host -> lab.awaitEvent(host, "lockspace_joined"));
      return cluster;
    } catch (IOException | AssertionError e) {
      cluster.close();
      throw e;
    }
  }

  // ---- what is done to guests ----

  /** Defines new guests on host a, starts them, and waits until they have booted. */
  void startOnA(String... guests) {
    for (String guest : guests) {
      String xml = DEFINITION.formatted(guest, lab.disk(guest + ".raw"));
      lab.sh("a", "virsh define /dev/stdin <<END\n" + xml + "END");
      lab.start("a", guest).succeeded();
    }
    for (String guest : guests) {
      lab.run("wait-boot", "a", guest).succeeded();
    }
  }

  /** Sends a signal, such as TERM, to the QEMU of a guest on host a. */
  void kill(String signal, String guest) {
    lab.sh("a", "kill -%s %s".formatted(signal, qemuOn("a", guest).getFirst()));
  }

  /**
   * Gives the IDE disk of a guest on host a the command WRITE SECTORS for its second sector, as a
   * driver would. A write by {@code qemu-io} would not pause the guest when it fails.
   */
  void writeSector(String guest) {
    String out = "qemu-monitor-command " + guest + " --hmp 'o /%s 0x%x 0x%x';";
    lab.virsh(
            "a",
            out.formatted("b", 0x1f6, 0xe0)
                + out.formatted("b", 0x1f2, 1)
                + out.formatted("b", 0x1f3, 1)
                + out.formatted("b", 0x1f4, 0)
                + out.formatted("b", 0x1f5, 0)
                + out.formatted("b", 0x1f7, 0x30)
                + out.formatted("w", 0x1f0, PATTERN * 0x01010101).repeat(128))
        .succeeded();
  }

  // ---- what is true ----

  private List<String> qemuOn(String host, String guest) {
    LibvirtLab.Result found =
        lab.on(host, "pgrep", "-f", "^[^ ]*qemu-system.*guest=" + guest + ",");
    return found.code() == 0 ? found.output().lines().toList() : List.of();
  }

  /** Returns the host of each QEMU process that a guest has in the cluster. */
  List<String> processes(String guest) {
    List<String> found = new ArrayList<>();
    hosts.forEach(host -> qemuOn(host, guest).forEach(_ -> found.add(host)));
    return found;
  }

  // ---- what the hosts say ----

  /** Returns the lines that the daemon of a host has logged for the events of a guest. */
  List<String> eventLines(String host, String guest) {
    return lab.log(host)
        .lines()
        .filter(line -> line.contains("event=") && line.contains(" guest=\"" + guest + "\""))
        .toList();
  }

  /** Returns the names of the events that a host has logged for a guest, oldest first. */
  List<String> events(String host, String guest) {
    return eventLines(host, guest).stream()
        .map(line -> line.replaceFirst(".*?event=(\\w+).*", "$1"))
        .toList();
  }

  /** Waits for an event of a guest, and returns its line of the log. */
  String awaitEvent(String host, String event, String guest) {
    await(
        host,
        "the event %s of guest %s".formatted(event, guest),
        () -> events(host, guest).contains(event));
    return eventLines(host, guest).get(events(host, guest).indexOf(event));
  }

  /** Waits until a host has logged an event more often than it had before. */
  void awaitAnother(String host, String event, long timesBefore) {
    await(host, "the event " + event, () -> lab.timesOfEvent(host, event) > timesBefore);
  }

  /** Waits until a host has logged the beginning of a problem, given by its kind and subject. */
  void awaitBeginning(String host, String kind, String subject) {
    awaitLastEvent(host, kind + " " + subject, kind);
  }

  /** Waits until a host has logged the end of a problem, given by its kind and subject. */
  void awaitEnd(String host, String kind, String subject) {
    awaitLastEvent(host, kind + " " + subject, "resolved");
  }

  private void awaitLastEvent(String host, String about, String event) {
    await(
        host,
        "the event %s about %s".formatted(event, about),
        () ->
            lab.log(host)
                .lines()
                .filter(line -> line.contains(" about=\"" + about + "\""))
                .reduce("", (_, later) -> later)
                .contains("event=" + event + " "));
  }

  void await(String host, String what, Waiting.Condition condition) {
    Waiting.whileRunning(
        lab.file(host, "/virtlockd.out"), what + " on host " + host, TIMEOUT, condition);
  }

  /** Reads the report from the daemon's socket, which costs far less than a command does. */
  JsonNode report(String host) {
    Path socket = lab.file(host, "/run/sanlock/status.sock");
    try (SocketChannel daemon = SocketChannel.open(UnixDomainSocketAddress.of(socket))) {
      daemon.write(StandardCharsets.UTF_8.encode("report\n"));
      return JSON.readTree(Channels.newInputStream(daemon));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Waits until the report of a host fulfils a condition. */
  void awaitReport(String host, String what, Predicate<JsonNode> condition) {
    Waiting.until(
        what + " in the report of host " + host,
        TIMEOUT,
        () -> {
          LibvirtLab.pause(250); // The daemon computes each report anew.
          return condition.test(report(host));
        },
        () -> report(host).toPrettyString());
  }

  /** Waits until every host reports a guest in a state. */
  void awaitState(String guest, String state) {
    for (String host : hosts) {
      awaitReport(
          host,
          "the state %s of guest %s".formatted(state, guest),
          report -> guest(report, guest).path("state").asString().equals(state));
    }
  }

  /** Returns a guest's entry in a report, or a missing node. */
  static JsonNode guest(JsonNode report, String name) {
    return StreamSupport.stream(report.path("guests").spliterator(), false)
        .filter(guest -> guest.path("name").asString().equals(name))
        .findFirst()
        .orElse(MissingNode.getInstance());
  }

  /** Returns one field of all problems of a kind in a report. */
  static List<String> problems(JsonNode report, String kind, String field) {
    return StreamSupport.stream(report.path("problems").spliterator(), false)
        .filter(problem -> problem.path("kind").asString().equals(kind))
        .map(problem -> problem.path(field).asString())
        .toList();
  }

  @Override
  public void close() {
    lab.close();
  }
}
