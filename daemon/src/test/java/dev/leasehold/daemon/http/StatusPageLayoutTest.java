// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.leasehold.report.json.Json;
import dev.leasehold.report.status.Headline;
import dev.leasehold.testkit.Needs;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The status page of a large cluster in trouble, from a made-up state, in a browser. */
class StatusPageLayoutTest {
  private static final String SPACE = "__LIBVIRT__DISKS__";
  private static final List<String> HOSTS = List.of("kvm1", "ginkgo", "rack-12-kvm-03.example.org");
  private static final String NOTE =
      "no other host could start it: on ginkgo,"
          + " /var/lib/libvirt/images/a-directory-with-a-very-long-name/and_a_file_whose_name_is_longer_than_a_phone_is_wide.qcow2"
          + " is not what the guest had; mount the right storage there, or start the guest by hand"
          + " if this one is meant";

  private static final String STALE =
      "the storage of /srv/leases does not answer; last read at 12:03:00, 65 s ago";

  /** The names that take more than one line. */
  private static final String BROKEN =
      "[...document.querySelectorAll('main *')].flatMap(e => [...e.childNodes]).filter(n =>"
          + " n.nodeType === 3 &&"
          + " /^(kvm1|ginkgo|rack-12-kvm-03.example.org|web-shop-[0-9]+)$/.test(n.data)).map(n => {"
          + " const r = document.createRange(); r.selectNode(n); return r.getClientRects().length >"
          + " 1 ? n.data : 'whole'; }).filter((it, i, all) => all.indexOf(it) === i)";

  /** How far the page or one of its tables reaches beyond its width, in pixels. */
  private static final String TOO_WIDE =
      "Math.max(...[document.documentElement, ...document.querySelectorAll('section > div')].map(e"
          + " => e.scrollWidth - e.clientWidth))";

  @TempDir Path dir;

  @Test
  void namesNeverBreakAndEachHostHasOneRow() throws Exception {
    Needs.programs("chromium");
    Path page = dir.resolve("status.html");
    try (InputStream in = HttpService.class.getResourceAsStream("status.html")) {
      String html = new String(in.readAllBytes(), StandardCharsets.UTF_8);
      Files.writeString(page, html.replace("/*STATE*/null/*STATE*/", Json.line(state())));
    }
    Path shots = Files.createDirectories(Path.of("target/screenshots").toAbsolutePath());
    try (Browser browser = Browser.start()) {
      browser.open(page.toUri().toString());
      for (int width : List.of(1280, 820, 390)) {
        browser.setViewport(width, 900, false);
        browser.shoot(shots.resolve("layout-" + width + ".png"));
        assertThat(browser.value(BROKEN)).as("at %d px", width).isEqualTo("whole");
        assertThat(browser.value(TOO_WIDE)).as("at %d px", width).isEqualTo("0");
      }
      assertThat(browser.value("document.querySelectorAll('#guests .name').length"))
          .isEqualTo("200");
      assertThat(
              browser.value(
                  "[...document.querySelectorAll('#hosts .name, #hosts .tag')].map(e =>"
                      + " e.innerText)"))
          .isEqualTo("ginkgo,alive,ginkgo,alive,kvm1,alive,rack-12-kvm-03.example.org,alive");
      assertThat(browser.value("document.body.innerText"))
          .contains("its former host id 5 is unresponsive; its disks are free at 12:20:00")
          .contains("Not current: " + STALE, "/recorded/1.qcow2")
          .doesNotContain("not joined", SPACE, "/recorded/2.qcow2");
    }
  }

  /** This host is back from two power cuts, and ginkgo has been cloned. */
  private static ObjectNode state() {
    List<ObjectNode> guests = new ArrayList<>();
    List<ObjectNode> leases = new ArrayList<>();
    for (int i = 0; i < 200; i++) {
      guests.add(guest(i));
      if (i == 1) {
        continue; // Its lease was not read before the outage.
      }
      leases.add(
          Json.object()
              .put("lockspace", SPACE)
              .put("lease", "l" + i)
              .put("disk", "/var/lib/libvirt/images/web-shop-" + i + ".qcow2")
              .put("mode", "exclusive")
              .put("host_id", 1 + i % 3)
              .put("host", HOSTS.get(i % 3))
              .put("state", "alive")
              .put("pid", 1000 + i)
              .put("name", "guest web-shop-" + i));
    }
    List<ObjectNode> hosts =
        List.of(
            host(1, "kvm1", "alive")
                .put("own", true)
                .putPOJO(
                    "former",
                    List.of(
                        "its former host id 5 is unresponsive; its disks are free at 12:20:00")),
            host(2, "ginkgo", "alive"),
            host(3, HOSTS.get(2), "alive"),
            host(4, "kvm1", "dead").put("listed", false),
            host(5, "kvm1", "silent").put("listed", false),
            host(6, "ginkgo", "alive"));
    ObjectNode lockspace =
        Json.object()
            .put("name", SPACE)
            .put("path", "/srv/leases/" + SPACE)
            .put("store", "/srv/leases")
            .put("host_id", 1)
            .put("health", "well")
            .put("io_timeout", 10)
            .put("renewed_seconds_ago", 3)
            .putPOJO("hosts", hosts)
            .putPOJO("renewals", List.of());
    ObjectNode event =
        Json.object()
            .put("clock", "12:04:00")
            .put("level", "error")
            .put("event", "guest_down")
            .put("words", NOTE);
    return Json.object()
        .put("host", "kvm1")
        .put("version", "1.2.3")
        .put("clock", "12:04:05")
        .putPOJO(
            "verdict",
            new Headline(Headline.Level.CRITICAL, "guest web-shop-7 is DOWN: " + NOTE, false, false)
                .json(List.of()))
        .putPOJO("lockspaces", List.of(lockspace))
        .putPOJO("offline_hosts", List.of())
        .putPOJO("drained_hosts", List.of())
        .putPOJO("not_current", List.of(STALE))
        .putPOJO("guests", guests)
        .putPOJO("leases", List.of())
        .putPOJO("leases_of_others", leases)
        .putPOJO("stopped", List.of())
        .putPOJO("events", List.of(event));
  }

  private static ObjectNode guest(int number) {
    boolean isDown = number == 7;
    boolean isBlocked = number % 40 == 2;
    return Json.object()
        .put("name", "web-shop-" + number)
        .put("host", HOSTS.get(number % 3))
        .put("protected", true)
        .putPOJO("recorded_disks", List.of("/recorded/" + number + ".qcow2"))
        .put("state", isDown ? "failed" : "running")
        .put("state_words", isDown ? "failed" : "running")
        .put("ha", isBlocked ? "blocked" : "on")
        .put("ha_words", isBlocked ? "cannot fail over" : "on")
        .put("cause", isDown || isBlocked ? NOTE : "");
  }

  private static ObjectNode host(int id, String name, String state) {
    return Json.object()
        .put("host_id", id)
        .put("name", name)
        .put("state", state)
        .put("own", false)
        .put("listed", true)
        .putPOJO("silence", Optional.empty())
        .put("version", "1.2.3")
        .put("watchdog_protects", true)
        .put("room_mib", 20_480)
        .put("io_timeout", 10);
  }
}
