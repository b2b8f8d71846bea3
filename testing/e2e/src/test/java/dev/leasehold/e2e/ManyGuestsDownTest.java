// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.socket.SocketFile;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.StreamListener;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.json.Json;
import dev.leasehold.report.json.ReportJson;
import dev.leasehold.report.status.StatusSocket;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

/**
 * Runs {@code status} and {@code why} beside a real daemon, whose status socket the test has
 * replaced by a socket that reports 500 guests as down.
 */
@Slow
class ManyGuestsDownTest {
  private static final int GUESTS = 500;

  private static String sentence(int guest) {
    return "guest web" + guest + ", lost with host kvm2, is DOWN: it needs " + guest + " MiB";
  }

  private static Report report() {
    Report.Builder report = new Report.Builder("kvm1");
    for (int i = 0; i < GUESTS; i++) {
      report.addProblem(
          ProblemKind.GUEST_DOWN
              .problem()
              .with(Field.GUEST, "web" + i)
              .with(Field.HOST, "kvm2")
              .because("it needs " + i + " MiB"));
    }
    return report.build();
  }

  private static void serve(StreamListener listener, DaemonReport state) {
    byte[] bytes = Json.line(state).getBytes(StandardCharsets.UTF_8);
    while (true) {
      try (StreamConnection client = listener.accept()) {
        byte[] request = new byte[4096];
        int length = Math.max(0, client.read(request, 0, request.length, Cli.TIMEOUT));
        if (new String(request, 0, length, StandardCharsets.UTF_8).startsWith(StatusSocket.STATE)) {
          client.write(bytes, 0, bytes.length);
        }
      } catch (ClosedChannelException e) {
        return;
      } catch (IOException e) {
        // The daemon connects without reading, to see whether somebody listens.
      }
    }
  }

  @Test
  void statusAndWhyTellOfEachGuest() throws Exception {
    try (Sandbox box = Sandbox.create();
        UnixSockets sockets = new UnixSockets()) {
      box.run("--disk", box.disk("a.img").toString(), "--", "true").expect(0);
      box.daemon(List.of(), 5, 2, "-w", "0");
      String dir = box.leases().toString();
      String[] json = {"status", "--no-wait", "--json", "--lease-dir", dir};
      JsonNode real =
          Json.parse(
              box.pollUntil(out -> out.contains("\"deleted_guests\""), json), JsonNode.class);
      assertThat(ReportJson.parse(Json.line(real.get("report"))).problems()).isEmpty();

      Path replacement = box.directory().resolve("sanlock-one/test.sock");
      StreamListener listener = sockets.listen(SocketFile.ownedByUs(replacement));
      DaemonReport state =
          StatusSocket.state(replacement, box.lockspace().toString()).orElseThrow();
      DaemonReport down =
          state.with(report().problems(), state.hosts(), state.held(), state.askedNanos());
      Threads.start("report", () -> serve(listener, down));
      Files.move(
          replacement, replacement.resolveSibling("status.sock"), StandardCopyOption.ATOMIC_MOVE);

      String status =
          box.pollUntil(
              out -> out.contains("DOWN"), "status", "--all", "--no-wait", "--lease-dir", dir);
      assertThat(status).startsWith("GUESTS DOWN: " + sentence(0) + " (and ");
      for (int i = 1; i < GUESTS; i++) {
        assertThat(status).contains(sentence(i) + "\n");
      }
      JsonNode all = Json.parse(box.pollUntil(out -> out.contains("DOWN"), json), JsonNode.class);
      assertThat(ReportJson.parse(Json.line(all.get("report"))).problems())
          .isEqualTo(report().problems());
      // RecordedGuestsTest asks for all guests, without a process for each.
      for (int i : List.of(0, GUESTS - 1)) {
        assertThat(
                box.pollUntil(
                    out -> out.contains("DOWN"), "why", "--no-wait", "--lease-dir", dir, "web" + i))
            .startsWith(sentence(i) + "\n");
      }
    }
  }
}
