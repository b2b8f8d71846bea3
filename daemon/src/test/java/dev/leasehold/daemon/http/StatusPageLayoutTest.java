// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.node.ObjectNode;
import com.sun.net.httpserver.HttpExchange;
import dev.leasehold.report.json.Json;
import dev.leasehold.report.status.Headline;
import dev.leasehold.testkit.Browser;
import dev.leasehold.testkit.Needs;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.URLConnection;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The status page of a large cluster in trouble, with a made-up report and a fake Cockpit. */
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

  private static final String HOSTILE = "--cold <img src=x> $(id) %n&x=#";
  private static final String COMMANDS = "commands.join(' ')";
  private static final String LAST_COMMAND = "commands.at(-1)";
  private static final String CONFIRM = "dialog[open] [data-action=confirm]";

  /** How far the page or one of its parts reaches beyond its width, in pixels. */
  private static final String TOO_WIDE =
      "Math.max(...[...document.querySelectorAll('html, .card, #guests')].map(e => e.scrollWidth -"
          + " e.clientWidth))";

  private static Browser browser;

  private ObjectNode state;
  private volatile String served = "";
  private HttpListener server;

  @BeforeAll
  static void startBrowser() throws Exception {
    Needs.programs("chromium");
    browser = Browser.start();
  }

  @AfterAll
  static void closeBrowser() {
    if (browser != null) {
      browser.close();
    }
  }

  @BeforeEach
  void startServer() throws IOException {
    state = state();
    // A plain HttpServer that came first would leave all listeners of this JVM without limits.
    server = HttpListener.start(ListenAddress.parse("127.0.0.1:0"), this::answer);
  }

  @AfterEach
  void stopServer() throws InterruptedException {
    server.close();
    browser.open("about:blank");
  }

  @Test
  void fitsEachScreenAndHasOneCardForEachHost() throws Exception {
    open();
    Path shots = Files.createDirectories(Path.of("target/screenshots").toAbsolutePath());
    for (int width : List.of(1280, 820, 390)) {
      browser.setViewport(width, 1500, false);
      browser.shoot(shots.resolve("layout-" + width + ".png"));
      assertThat(browser.value(TOO_WIDE)).as("at %d px", width).isEqualTo("0");
    }
    assertThat(browser.value(all(".host header :is(.name, .tag)", "innerText")))
        .isEqualTo("ginkgo,alive,ginkgo,alive,kvm1,alive,rack-12-kvm-03.example.org,alive");
    assertThat(browser.value("document.body.innerText"))
        .contains("its former host id 5 is unresponsive; its disks are free at 12:20:00")
        .contains("Not current: " + STALE, "/recorded/1.qcow2")
        .doesNotContain("not joined", SPACE, "/recorded/2.qcow2");
  }

  @Test
  void pagesAndFiltersGuestsAndKeepsTheFocusOnItsGuest() throws Exception {
    open();
    String names = all("[data-guest]", "dataset.guest");
    assertThat(browser.value(names)).startsWith("web-shop-7,web-shop-2,");
    click("#guests [data-action=next]");
    assertThat(browser.value(all("#guests nav span", "innerText"))).endsWith("50 of 2000 guests");
    type("#guest-filter", "SHOP-199");
    assertThat(browser.value(names).split(",", -1)).hasSize(11).startsWith("web-shop-199");

    browser.value(one("[data-guest=web-shop-1995] [data-action=migrate]") + ".focus()");
    state.withObject("/guests/1995").put("state", "paused");
    publish();
    browser.until(names, "web-shop-1995,web-shop-199,");
    assertThat(browser.value("document.activeElement.ariaLabel"))
        .isEqualTo("Migrate web-shop-1995");
  }

  @Test
  void hostileNamesAreNeitherMarkupNorOptionsNorLinks() throws Exception {
    state.withObject("/guests/1").put("name", HOSTILE).put("cause", HOSTILE);
    state.withObject("/leases_of_others/0").put("name", HOSTILE).put("host", "evil.example");
    state.withObject("/lockspaces/0/hosts/5").put("name", HOSTILE);
    state.withObject("/events/0").put("words", HOSTILE);
    state.withObject("/verdict").put("words", HOSTILE);
    state.withObject("/problem_lines/0").putArray("mute").add("guest_down").add(HOSTILE);
    open();
    type("#guest-filter", "<img");
    assertThat(browser.value(all("tbody th", "textContent"))).isEqualTo(HOSTILE + "," + HOSTILE);
    assertThat(browser.value("document.images.length")).isEqualTo("0");
    assertThat(browser.value(all("a", "href")))
        .isEqualTo(
            "https://ginkgo:9090/machines#/vm?name=--cold%20%3Cimg%20src%3Dx%3E%20%24(id)%20%25n%26x%3D%23&connection=system");
    assertThat(browser.value(all(".host:has([data-action=drain])", "dataset.host")))
        .isEqualTo("ginkgo,kvm1,rack-12-kvm-03.example.org");

    click("[data-action=mute]");
    confirm();
    assertThat(browser.value(COMMANDS)).contains("leasehold|mute|--|guest_down|" + HOSTILE);
    click("[data-action=migrate]");
    confirm();
    assertThat(browser.value(LAST_COMMAND))
        .isEqualTo("leasehold|migrate|--|" + new UUID(0, 1) + "|kvm1");
  }

  @Test
  void offersStartAndStopByTheStateAndStartsOnAnyHost() throws Exception {
    state.withObject("/guests/1").put("state", "stopped").put("state_words", "stopped");
    state.withObject("/guests/4").put("state", "waiting_for_fencing");
    open();
    assertThat(actionsOf("web-shop-0")).isEqualTo("migrate,stop");
    assertThat(actionsOf("web-shop-4")).isEmpty();
    assertThat(actionsOf("web-shop-7")).isEqualTo("start,stop");
    click("[data-guest=web-shop-7] [data-action=start]");
    confirm();
    assertThat(browser.value(LAST_COMMAND)).isEqualTo("leasehold|start|--|" + new UUID(0, 7));

    type("#guest-group", "Stopped");
    assertThat(actionsOf("web-shop-1")).isEqualTo("migrate,start");
    click("[data-guest=web-shop-1] [data-action=start]");
    type("[name=target]", "kvm1");
    confirm();
    assertThat(browser.value(LAST_COMMAND))
        .isEqualTo("leasehold|start|--|" + new UUID(0, 1) + "|kvm1");
  }

  @Test
  void destroysOnlyAfterAStopAndASecondConfirmation() throws Exception {
    open();
    click("[data-guest=web-shop-2] [data-action=stop]");
    assertThat(browser.value(COMMANDS)).isEmpty();
    confirm();
    String stop = "leasehold|stop|--|" + new UUID(0, 2);
    assertThat(browser.value(all(".job button", "dataset.action"))).isEqualTo("destroy");
    browser.value("followed.print('has not shut down'), followed.reject({exit_status: 1})");
    browser.until(all(".job[data-state=failed]", "innerText"), "has not shut down");

    click(".job [data-action=destroy]");
    assertThat(browser.value(COMMANDS)).isEqualTo(stop);
    confirm();
    assertThat(browser.value(LAST_COMMAND)).isEqualTo(stop.replace("|--|", "|--force|--|"));
  }

  @Test
  void cancelsTheDrainOfAnotherHostWithOneCtrlC() throws Exception {
    open();
    click("[data-host=ginkgo] [data-action=drain]");
    type("[name=method]", "--restart");
    confirm();
    assertThat(browser.value(LAST_COMMAND)).isEqualTo("leasehold|drain|--yes|--restart|--|ginkgo");

    click(".job [data-action=cancel]");
    assertThat(browser.value("encodeURI(followed.typed)")).isEqualTo("%04%03");
    assertThat(browser.value(all(".job button", "dataset.action"))).isEmpty();
    browser.value("followed.reject({exit_status: 130})");
    browser.until(all(".job", "dataset.state"), "cancelled");
    click(".job [data-action=dismiss]");
    assertThat(browser.value(one(".job"))).isEqualTo("null");
  }

  @Test
  void controlCharactersReachNeitherSentencesNorCommandsToCopy() throws Exception {
    String forged = "kvm9%c%cid".formatted(0x202e, 3); // A right-to-left override, and Ctrl-C.
    state.withObject("/events/0").put("words", forged);
    state.withObject("/problem_lines/0").putArray("mute").add("host_without_ha").add(forged);
    open();
    type("#event-filter", "kvm9");
    click("[data-action=mute]");

    assertThat(browser.value(all("#events, dialog code", "textContent")))
        .containsSubsequence("kvm9??id", "host_without_ha 'kvm9??id'");
  }

  @Test
  void fenceNeedsWaitingGuestAndTypedNameAndCurrentReport() throws Exception {
    state.withObject("/cluster/hosts/1").put("alive", false).put("awaits_fencing", true);
    state.withObject("/cluster/hosts/2").put("alive", false);
    open();
    String offered = all(".host:has([data-action=fence])", "dataset.host");
    assertThat(browser.value(offered)).isEqualTo("ginkgo");
    click("[data-action=fence]");
    type("[name=confirm]", "kvm1");
    assertThat(browser.value(one(CONFIRM) + ".disabled")).isEqualTo("true");
    type("[name=confirm]", "ginkgo");
    confirm();
    assertThat(browser.value(COMMANDS))
        .isEqualTo("setsid|--fork|--wait|leasehold|fenced|--yes|--|ginkgo");

    served = "";
    browser.until(all("#stale", "innerText"), "of 12:04:05. The daemon does not answer");
    assertThat(browser.value(offered)).isEmpty();
  }

  @Test
  void saysThatTheReportIsOldUntilNewerOneArrives() throws Exception {
    open();
    browser.value("window.now += 60000");
    browser.until(all("#stale", "innerText"), "out of date: it shows the report of 12:04:05");
    assertThat(browser.value(all("#verdict h2", "innerText"))).startsWith("Last known: ");
    state.put("time", "2026-11-22T12:05:05Z");
    publish();
    browser.until("document.title", "guest web-shop-7 is DOWN");
    assertThat(browser.value("document.body.innerText")).doesNotContain("out of date");
  }

  private void publish() {
    served = Json.line(state);
  }

  private void open() throws InterruptedException {
    publish();
    browser.open("http://127.0.0.1:" + server.address().getPort() + "/index.html");
    browser.until(all("#guests", "innerText"), "web-shop-7");
  }

  private void answer(HttpExchange exchange) throws IOException {
    String path = exchange.getRequestURI().getPath();
    String resource =
        path.equals("/base1/cockpit.js") ? "fake-cockpit.js" : "/dev/leasehold/daemon/page" + path;
    try (exchange;
        InputStream body =
            path.equals("/status.json")
                ? new ByteArrayInputStream(served.getBytes(StandardCharsets.UTF_8))
                : StatusPageLayoutTest.class.getResourceAsStream(resource)) {
      if (body == null) {
        exchange.sendResponseHeaders(404, -1);
        return;
      }
      String type = URLConnection.guessContentTypeFromName(path);
      exchange.getResponseHeaders().set("Content-Type", type);
      exchange.sendResponseHeaders(200, 0);
      body.transferTo(exchange.getResponseBody());
    }
  }

  private static String one(String selector) {
    return "document.querySelector('" + selector + "')";
  }

  /** Returns an expression that lists a property of all matching elements. */
  private static String all(String selector, String property) {
    return "[...document.querySelectorAll('%s')].map(e => e.%s)".formatted(selector, property);
  }

  private static String actionsOf(String guest) throws InterruptedException {
    return browser.value(all("[data-guest=" + guest + "] .actions button", "dataset.action"));
  }

  private static void click(String selector) throws InterruptedException {
    browser.value(one(selector) + ".click()");
  }

  private static void type(String selector, String text) throws InterruptedException {
    browser.value(one(selector) + ".value = '" + text + "'");
    browser.value(one(selector) + ".dispatchEvent(new Event('input', {bubbles: true}))");
  }

  /** Confirms the open dialog as soon as it allows that, and waits until it has closed. */
  private static void confirm() throws InterruptedException {
    browser.until(one(CONFIRM) + ".disabled", "false");
    click(CONFIRM);
    browser.until(one("dialog[open]"), "null");
  }

  /** This host is back from two power cuts, and ginkgo has been cloned. */
  private static ObjectNode state() throws IOException {
    List<ObjectNode> guests = new ArrayList<>();
    List<ObjectNode> leases = new ArrayList<>();
    for (int i = 0; i < 2000; i++) {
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
            .put("time", "2026-11-22T12:04:00Z")
            .put("level", "error")
            .put("event", "guest_down")
            .put("words", NOTE);
    ObjectNode problem = Json.object().put("level", "critical").put("words", NOTE);
    List<ObjectNode> sealed = HOSTS.stream().map(StatusPageLayoutTest::sealedHost).toList();
    ObjectNode report =
        Json.object()
            .put("time", "2026-11-22T12:04:05Z")
            .putPOJO("problems", List.of())
            .putPOJO("problem_lines", List.of(problem))
            .putPOJO("cluster", Json.object().putPOJO("hosts", sealed))
            .put("host", "kvm1")
            .put("version", "1.2.3")
            .put("clock", "12:04:05")
            .putPOJO(
                "verdict",
                new Headline(Headline.Level.CRITICAL, "guest web-shop-7 is DOWN: " + NOTE, false)
                    .json())
            .putPOJO("lockspaces", List.of(lockspace))
            .putPOJO("offline_hosts", List.of())
            .putPOJO("drained_hosts", List.of())
            .putPOJO("not_current", List.of(STALE))
            .putPOJO("guests", guests)
            .putPOJO("leases", List.of())
            .putPOJO("leases_of_others", leases)
            .putPOJO("stopped", List.of())
            .putPOJO("events", List.of(event));
    // The tests can change only a tree that consists of plain nodes.
    return Json.parse(Json.line(report), ObjectNode.class);
  }

  private static ObjectNode sealedHost(String name) {
    String other = name.equals("kvm1") ? HOSTS.get(2) : "kvm1";
    return Json.object()
        .put("name", name)
        .put("alive", true)
        .put("memory_mib", 1_048_576)
        .put("used_mib", 600_000)
        .putPOJO("worst_loss", Json.object().put("host", other).put("used_mib", 900_000));
  }

  private static ObjectNode guest(int number) {
    boolean isDown = number == 7;
    boolean isBlocked = number % 400 == 2;
    return Json.object()
        .put("name", "web-shop-" + number)
        .put("host", HOSTS.get(number % 3))
        .put("uuid", new UUID(0, number).toString())
        .put("home", HOSTS.get(number == 3 ? 2 : number % 3))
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
