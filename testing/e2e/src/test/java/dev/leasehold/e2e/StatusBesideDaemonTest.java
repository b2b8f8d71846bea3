// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static dev.leasehold.e2e.Cli.CLOCK;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.testkit.JsonReader;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** What {@code status} and its like say beside a daemon of this host. */
@Slow
@Execution(ExecutionMode.CONCURRENT)
class StatusBesideDaemonTest {
  private static final Pattern ALIVE = Pattern.compile("\n5 +alive ");

  @SuppressWarnings("unchecked")
  private static Map<String, Object> object(Object value) {
    return (Map<String, Object>) value;
  }

  @SuppressWarnings("unchecked")
  private static List<Object> list(Object value) {
    return (List<Object>) value;
  }

  private static Map<String, Object> json(Cli cli) throws IOException {
    return object(JsonReader.read(cli.out()));
  }

  /** On a machine that is busy the daemon may be heard at the second look only. */
  private static boolean isJoined(Map<String, Object> status) {
    return "joined".equals(object(status.get("daemon")).get("state"));
  }

  private static Map<String, Object> here(Map<String, Object> status) {
    return object(status.get("here"));
  }

  /** The JSON of the first look that finds what is waited for. */
  private static Map<String, Object> until(
      Sandbox box, Predicate<Map<String, Object>> condition, String... command) throws Exception {
    String text =
        box.pollUntil(
            out -> !out.isEmpty() && condition.test(object(JsonReader.read(out))), command);
    return object(JsonReader.read(text));
  }

  private static Map<String, Object> host(Map<String, Object> answer, long id) {
    return list(answer.get("hosts")).stream()
        .map(StatusBesideDaemonTest::object)
        .filter(host -> host.get("host_id").equals(id))
        .findFirst()
        .orElse(Map.of());
  }

  @Test
  void aRunBesideTheDaemonMakesItsLeaseForAllHostsThatTheDaemonHasSeen() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      box.run("--lease", "first", "--", "true").expect(0);
      box.daemon(List.of(), 5, 2, "-w", "0");
      box.otherMachine("two")
          .run(
              "--host-id",
              "200",
              "--lease",
              "first",
              "--",
              "sh",
              "-c",
              "echo started; exec sleep 300")
          .awaitOut("started");
      until(
          box,
          all -> "alive".equals(host(all, 200).get("state")),
          "status",
          "--no-wait",
          "--json",
          "--lease-dir",
          box.leases().toString());

      Path disk = box.disk("a.img");
      box.run("--disk", disk.toString(), "--", "true").expect(0);
      byte[] lease = Files.readAllBytes(box.leases().resolve(LeaseName.ofPath(disk.toString())));
      assertThat(LeaderRecord.decode(MemorySegment.ofArray(lease), 0).numHosts())
          .isGreaterThanOrEqualTo(200);
    }
  }

  /** Nothing is watched, so what is known is what the daemon has seen. */
  @Test
  void whatTheDaemonHasSeenIsNotWatchedForAgain() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      box.run("--disk", disk.toString(), "--", "true").expect(0);
      Files.writeString(box.sanlockConf(), "watchdog_fire_timeout = 30\n");
      box.daemon(List.of(), 5, 2, "-w", "0");
      String script = "echo started; exec sleep 300"; // it has the lease when it says that
      Cli there =
          box.otherMachine("two")
              .run("--host-id", "9", "--disk", disk.toString(), "--", "sh", "-c", script)
              .awaitOut("started");
      String dir = box.leases().toString();
      String[] hosts = {"status", "--no-wait", "--json", "--lease-dir", dir};
      Map<String, Object> seen =
          until(
              box,
              all -> // a renewal may be late
              "alive".equals(host(all, 9).get("state"))
                      && "alive".equals(host(all, 5).get("state")),
              hosts);
      assertThat(host(seen, 9)).containsEntry("renewed_seconds_ago", null);
      assertThat(host(seen, 9).get("seen_seconds_ago")).isNotNull();
      assertThat(host(seen, 5).get("renewed_seconds_ago")).isNotNull();

      // Between two looks of the daemon a host may have renewed twice: then it is watched.
      assertThat(
              box.pollUntil(
                  out -> ALIVE.matcher(out).find(), "status", "--all", "--lease-dir", dir))
          .containsPattern("this host        host id 5, renewed [0-9]+ s ago, its leases are good")
          .contains("watchdog         NONE (-w 0): nothing resets this host\n")
          .containsPattern("\n5 +alive +[0-9]+ s ago +2 s +\\S+ \\(here\\)\n")
          .containsPattern("\n9 +alive +[0-9]+ s ago +2 s +\\S+\n");

      there.signal("STOP");
      until(box, all -> "unresponsive".equals(host(all, 9).get("state")), hosts);
      String[] why = {"why", "--no-wait", "--lease-dir", dir, "a.img"};
      assertThat(box.pollUntil(out -> out.contains("the host is unresponsive"), why))
          .containsPattern(
              "the host is unresponsive since "
                  + CLOCK
                  + "; its disks are free at "
                  + CLOCK
                  + "; ");
      Instant asked = Instant.now();
      Map<String, Object> run = host(until(box, StatusBesideDaemonTest::isJoined, hosts), 9);
      // The run obeys 60 s, whatever the daemon's own file says, so it is dead after 77 s.
      long left = 77 - (Long) run.get("silent_seconds");
      assertThat(Instant.parse((String) run.get("free_at")).minusSeconds(left))
          .isBetween(asked.minusSeconds(2), Instant.now().plusSeconds(2));
    }
  }

  /** With its file cut off, the lockspace can be neither renewed nor read. */
  @Test
  void whatIsAtRiskIsSaidAlthoughTheDirectoryCannotBeRead() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      box.run("--disk", disk.toString(), "--", "true").expect(0);
      GuestHost.of(box, "watchdog = \"none\"", "host_id = 5", "io_timeout = 8")
          .daemon()
          .awaitErr("event=lockspace_joined");
      String dir = box.leases().toString();
      Cli holder = box.holder(disk);
      String[] status = {"status", "--no-wait", "--json", "--lease-dir", dir};
      Map<String, Object> well =
          until(box, all -> isJoined(all) && list(all.get("leases")).size() == 1, status);
      assertThat(here(well))
          .containsEntry("health", "well")
          .containsEntry("host_id", 5L)
          .containsEntry("io_timeout", 8L);
      assertThat(well).containsEntry("fault", null);
      String[] text = {"status", "--all", "--no-wait", "--lease-dir", dir};
      String held = "exclusive +5 here +" + holder.pid() + " ";
      box.pollUntil(out -> Pattern.compile(held).matcher(out).find(), text);

      try (FileChannel file = FileChannel.open(box.lockspace(), StandardOpenOption.WRITE)) {
        file.truncate(0);
      }
      // The leases are at risk for only 32 s, so the text and the JSON are polled at the same time.
      FutureTask<String> riskText =
          new FutureTask<>(() -> box.pollUntil(out -> out.contains("AT RISK: host id"), text));
      Thread.ofPlatform().start(riskText);
      Map<String, Object> risk =
          until(box, all -> isJoined(all) && "at_risk".equals(here(all).get("health")), status);
      assertThat((Long) here(risk).get("unrenewed")).isBetween(32L, 64L);
      assertThat((String) object(risk.get("fault")).get("message")).contains("was cut off");
      Map<String, Object> lease = object(list(risk.get("leases")).getFirst());
      Map<String, Object> holding = object(list(lease.get("holders")).getFirst());
      assertThat(holding).containsEntry("host_id", 5L);
      assertThat(object(holding.get("note"))).containsEntry("pid", holder.pid());
      assertThat(riskText.get())
          .containsPattern(
              "^AT RISK: no renewal has succeeded for [0-9]+ s; process "
                  + holder.pid()
                  + " \\(sleep\\) is stopped at "
                  + CLOCK
                  + " unless one does")
          .containsPattern("this host        AT RISK: host id 5, not renewed for [0-9]+ s")
          .containsPattern(held);
      box.query(text).expect(65);
    }
  }

  @Test
  void aDaemonThatDoesNotAnswerIsSaidAndNotWaitedFor() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      box.run("--disk", box.disk("a.img").toString(), "--", "true").expect(0);
      Cli daemon = box.daemon(List.of(), 5, 2, "-w", "0");
      daemon.signal("STOP");
      String dir = box.leases().toString();
      String socket = box.directory().resolve("sanlock-one/sanlock.sock").toString();
      assertThat(box.start("status", "--all", "--no-wait", "--lease-dir", dir).expect(1).out())
          .contains("daemon           no answer within 3 s at " + socket + "\n")
          .contains("watchdog         not known, since the daemon did not answer\n")
          .containsPattern("\n5 +(alive|unresponsive) +[0-9]+ s ago ");
      Cli mute = box.start("status", "--no-wait", "--json", "--lease-dir", dir).expect(1);
      assertThat(object(json(mute).get("daemon"))).containsEntry("state", "mute");

      daemon.signal("KILL");
      daemon.code();
      Cli absent = box.start("status", "--no-wait", "--json", "--lease-dir", dir).expect(0);
      assertThat(object(json(absent).get("daemon")))
          .containsEntry("state", "absent")
          .containsEntry("watchdog", null);
    }
  }
}
