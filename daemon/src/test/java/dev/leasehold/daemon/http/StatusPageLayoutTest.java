// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpExchange;
import dev.leasehold.report.json.Json;
import dev.leasehold.testkit.Browser;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.Slow;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.URLConnection;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** The status page of a large cluster in trouble, with a made-up document and a fake Cockpit. */
@Slow
class StatusPageLayoutTest {
  private static final List<String> HOSTS = List.of("kvm1", "ginkgo", "rack-12-kvm-03.example.org");
  private static final String NOTE =
      "no other host could start it: on ginkgo,"
          + " /var/lib/libvirt/images/a-directory-with-a-very-long-name/and_a_file_whose_name_is_longer_than_a_phone_is_wide.qcow2"
          + " is not what the guest had; mount the right storage there, or start the guest by hand"
          + " if this one is meant";

  private static final String STALE =
      "the storage of /srv/leases does not answer; last read at 12:03:00, 65 s ago";

  private static final String FORMER =
      "the disks that it had before it rejoined are free at 12:20:00";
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
        .contains(FORMER, "Not current: " + STALE, "4.0 GiB")
        .contains("2026-11-21 23:00:00 to 03:00:00")
        .doesNotContain("not joined", "host id", "io timeout");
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
    state.withObject("/report/guests/1995").put("state", "paused");
    publish();
    browser.until(names, "web-shop-1995,web-shop-199,");
    assertThat(browser.value("document.activeElement.ariaLabel"))
        .isEqualTo("Migrate web-shop-1995");
  }

  @Test
  void hostileNamesAreNeitherMarkupNorOptionsNorLinks() throws Exception {
    state.withObject("/report/guests/1").put("name", HOSTILE).put("cause", HOSTILE);
    state.withObject("/report/guests/2").put("name", HOSTILE).put("host", "evil.example");
    state.withObject("/report/guests/2").putNull("uuid");
    state.withObject("/hosts/5").put("name", HOSTILE);
    state.withObject("/page/events/0").put("words", HOSTILE);
    state.withObject("/verdict").put("words", HOSTILE);
    state.withObject("/incidents/0").put("summary", HOSTILE);
    state.withObject("/incidents/0/remedy").put("advice", HOSTILE).put("command", HOSTILE);
    state.withObject("/incidents/0/problems/0").put("mute_subject", HOSTILE);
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
    assertThat(browser.value(COMMANDS)).contains("leasehold|mute|--|host_offline|" + HOSTILE);
    click("[data-action=migrate]");
    type("[name=target]", "kvm1");
    confirm();
    assertThat(browser.value(LAST_COMMAND))
        .isEqualTo("leasehold|migrate|--|" + new UUID(0, 1) + "|kvm1");
  }

  @Test
  void offersStartAndStopByTheStateAndStartsOnAnyHost() throws Exception {
    state.withObject("/report/guests/1").put("state", "stopped");
    state.withObject("/report/guests/4").put("state", "waiting_for_fencing");
    state.withObject("/report/guests/2").put("state", "moving_cold");
    open();
    assertThat(actionsOf("web-shop-0")).isEqualTo("migrate,stop");
    assertThat(actionsOf("web-shop-2")).isEqualTo("migrate,stop");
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
  void startsAndStopsALocalGuestByItsNameAndItsHost() throws Exception {
    state.withObject("/report/guests/0").putNull("uuid").put("local_disk", "/var/a.img");
    state.withObject("/report/guests/7").putNull("uuid").put("local_disk", "/var/b.img");
    open();
    assertThat(actionsOf("web-shop-0")).isEqualTo("stop");
    assertThat(actionsOf("web-shop-7")).isEqualTo("start");
    click("[data-guest=web-shop-7] [data-action=start]");
    confirm();
    assertThat(browser.value(LAST_COMMAND))
        .isEqualTo("leasehold|start|--|web-shop-7|" + HOSTS.get(1));
    click("[data-guest=web-shop-0] [data-action=stop]");
    confirm();
    assertThat(browser.value(LAST_COMMAND))
        .isEqualTo("leasehold|stop|--|web-shop-0|" + HOSTS.get(0));
  }

  @Test
  void showsTheRulesOfAGuestAndSavesOnlyThoseThatHaveChanged() throws Exception {
    open();
    assertThat(browser.value(all("[data-guest=web-shop-2] .chip", "textContent")))
        .isEqualTo("only on " + HOSTS.get(2) + ", retired,together: shop,apart: dns");
    click("[data-guest=web-shop-2] [data-action=rules]");
    assertThat(browser.value(one(CONFIRM) + ".disabled")).isEqualTo("true");
    click("[name=only][value=kvm1]");
    type("[name=apart]", "");
    confirm();
    assertThat(browser.value(LAST_COMMAND))
        .isEqualTo(
            "leasehold|ha|--only=kvm1,%s,retired|--apart=none|--|%s"
                .formatted(HOSTS.get(2), new UUID(0, 2)));
  }

  @Test
  void aRefusedRuleStaysInItsDialogUntilItIsChanged() throws Exception {
    open();
    click("[data-guest=web-shop-0] [data-action=rules]");
    type("[name=together]", "shop");
    assertThat(browser.value(all("dialog", "innerText"))).contains("On one host with web-shop-2.");
    browser.value("window.refusal = 'the rules contradict each other'");
    click(CONFIRM);
    String failure = all("dialog[open] .alert", "innerText");
    browser.until(failure, "the rules contradict each other");

    type("[name=together]", "mail");
    assertThat(browser.value(failure)).isEmpty();
  }

  @Test
  void reservesAHostAndEndsAReservation() throws Exception {
    state.withObject("/page/cluster/1").put("reserved", true);
    open();
    assertThat(browser.value(all(".host:has(.tag.info)", "dataset.host"))).isEqualTo("ginkgo");
    for (String host : List.of("kvm1", "ginkgo")) {
      click("[data-host=" + host + "] [data-action=reserve]");
      confirm();
    }
    assertThat(browser.value(COMMANDS))
        .isEqualTo("leasehold|ha|--reserve=kvm1 leasehold|ha|--unreserve=ginkgo");
  }

  @Test
  void aMoveIgnoresTheRulesOnlyOnRequestAndAfterItsOwnDryRun() throws Exception {
    open();
    click("[data-guest=web-shop-0] [data-action=migrate]");
    assertThat(browser.value(one("[name=ignore-rules]"))).isEqualTo("null");
    click("[data-action=close]");
    browser.until(one("dialog"), "null");

    click("[data-guest=web-shop-2] [data-action=migrate]");
    assertThat(browser.value(one(CONFIRM) + ".disabled")).isEqualTo("true");
    type("[name=target]", "kvm1");
    click("[name=ignore-rules]");
    confirm();
    assertThat(
            browser.value(COMMANDS).replace("|--|" + new UUID(0, 2) + "|kvm1", "").split(" ", -1))
        .containsExactly(
            "leasehold|migrate|--dry-run",
            "leasehold|migrate|--dry-run|--ignore-rules",
            "leasehold|migrate|--ignore-rules");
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
  void aJobThatHasSucceededLeavesByItselfAndAFailedOneStays() throws Exception {
    open();
    // The test ends the timer of a card itself, instead of waiting for 10 s.
    browser.value(
        "window.timers = [], (real => window.setTimeout = (work, ms) => ms == 10000 ?"
            + " timers.push(work) : real(work, ms))(setTimeout)");
    String states = all(".job", "dataset.state");
    click("[data-guest=web-shop-2] [data-action=stop]");
    confirm();
    browser.value("followed.reject({exit_status: 1})");
    click("[data-guest=web-shop-0] [data-action=stop]");
    confirm();
    browser.value("followed.resolve()");
    browser.until(states, "failed,done");

    browser.value("timers.forEach(work => work())");
    assertThat(browser.value(states)).isEqualTo("failed");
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
    state.withObject("/page/events/0").put("words", forged);
    state.withObject("/incidents/0/problems/0").put("mute_subject", forged);
    open();
    type("#event-filter", "kvm9");
    click("[data-action=mute]");

    assertThat(browser.value(all("#events, dialog code", "textContent")))
        .containsSubsequence("kvm9??id", "host_offline 'kvm9??id'");
  }

  @Test
  void fenceNeedsWaitingGuestAndTypedNameAndCurrentReport() throws Exception {
    state.withObject("/page/cluster/1").put("alive", false).put("awaits_fencing", true);
    state.withObject("/page/cluster/2").put("alive", false);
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
    browser.until(all("#stale", "innerText"), "out of date: it shows the state of 12:04:05");
    assertThat(browser.value(all("#verdict h2", "innerText"))).startsWith("Last known: ");
    state.put("time", "2026-11-22T11:05:05Z");
    publish();
    browser.until("document.title", "guest web-shop-7 is DOWN");
    assertThat(browser.value("document.body.innerText")).doesNotContain("out of date");
  }

  @Test
  void eachRemedyIsAButtonOrACommandAndNoOtherTextIsOfferedForCopying() throws Exception {
    String forged = "kvm2 is damaged: systemctl enable --now /mnt/share/f.service; it is down";
    state.withObject("/verdict").put("words", forged);
    state.withObject("/incidents/0").put("summary", forged + " again");
    open();
    assertThat(browser.value(all("#summary code, #incidents code", "textContent")))
        .isEqualTo("leasehold retire 'kvm 9'");

    click(".consequences [data-action=start]");
    confirm();
    assertThat(browser.value(LAST_COMMAND)).isEqualTo("leasehold|start|--|" + new UUID(0, 7));
  }

  @Test
  void theHistoryFoldsTheEventsOfAnIncidentAndNoOthers() throws Exception {
    addEvent("incident", "kvm9 has gone", "host kvm9");
    addEvent("problem", "a consequence", "host kvm9");
    addEvent("problem", "something else", "storage");
    open();
    String history = all("#events", "innerText");
    assertThat(browser.value(history))
        .contains("kvm9 has gone", "something else")
        .doesNotContain("a consequence");

    click("[data-action=unfold]");
    assertThat(browser.value(all(".timeline .timeline", "innerText"))).contains("a consequence");
  }

  private void addEvent(String event, String words, String incident) {
    state
        .withArray("/page/events")
        .addObject()
        .put("time", "2026-11-22T11:03:00Z")
        .put("event", event)
        .put("words", words)
        .putObject("facts")
        .put("incident", incident);
  }

  @Test
  void onlyInAnOutageOfAllHostsDoAllHostsWaitForTheStorage() throws Exception {
    state.withObject("/here").put("health", "outage");
    ObjectNode outage = state.withArray("/problems").addObject().put("kind", "storage_outage");
    open();
    String shown = all(".host .tag", "innerText");
    assertThat(browser.value(shown)).isEqualTo("outage,alive,alive,alive");

    outage.put("reachable", "false");
    publish();
    browser.until(shown, String.join(",", Collections.nCopies(4, "waits for storage")));
  }

  @Test
  void aHostIsDrainedOnlyIfNothingRunsThere() throws Exception {
    state.withArray("/problems").addObject().put("kind", "host_drained").put("host", "kvm1");
    open();
    String shown = all("[data-host=kvm1] .tag", "innerText");
    assertThat(browser.value(shown)).isEqualTo("takes no guests");

    for (JsonNode guest : state.at("/report/guests")) {
      ((ObjectNode) guest).put("host", "ginkgo");
    }
    publish();
    browser.until(shown, "drained");
  }

  @Test
  void aHiddenPageAsksForNoLeasesAndKeepsTheSignInCockpitsMenuTrue() throws Exception {
    open();
    assertThat(browser.value("[lastRequest, inMenu.type]")).isEqualTo("page,error");

    state.withObject("/verdict").put("level", "ok");
    browser.value("cockpit.hidden = true");
    publish();
    browser.value("window.ticks = 0, performance.now = () => 1e9 * ++ticks");
    browser.until("[lastRequest, inMenu === null]", "hidden-page,true");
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
    String text =
        """
        {"time": "2026-11-22T11:04:05Z", "utc_offset": 3600, "lease_dir": "/srv/leases",
         "verdict": {"level": "critical", "words": "guest web-shop-7 is DOWN: NOTE"},
         "incidents": [
          {"id": "host kvm 9", "level": "critical", "summary": "kvm 9 is down",
           "remedy": {"advice": "bring it back", "precondition": "it is gone for good", "command": "leasehold retire 'kvm 9'"},
           "since": "2026-11-22T11:00:00Z", "problems": [
            {"kind": "host_offline", "host": "kvm 9", "mute_subject": "kvm 9", "words": "it is offline"},
            {"kind": "guest_down", "guest": "web-shop-7", "words": "NOTE; see \\"leasehold why web-shop-7\\""}]},
          {"id": "storage", "level": "ok", "summary": "the storage answers again", "problems": [],
           "since": "2026-11-21T22:00:00Z", "ended": "2026-11-22T02:00:00Z"}],
         "problems": [], "daemon": {"lockspaces": []},
         "here": {"host_id": 1, "health": "well", "io_timeout": 10, "unrenewed": 3},
         "report": {"host": {"name": "kvm1"}, "hosts": [], "offline_hosts": [], "outages": []},
         "page": {"renewals": [], "events": [
          {"time": "2026-11-22T11:04:00Z", "level": "error", "event": "guest_down", "words": "NOTE"}]}}
        """;
    ObjectNode state = Json.parse(text.replace("NOTE", NOTE), ObjectNode.class);
    state
        .put("not_current", STALE)
        .putArray("hosts")
        .add(host(1, "kvm1", "alive").put("own", true).put("note", FORMER))
        .add(host(2, "ginkgo", "alive"))
        .add(host(3, HOSTS.get(2), "alive"))
        .add(host(4, "kvm1", "down").put("listed", false))
        .add(host(5, "kvm1", "unresponsive").put("listed", false))
        .add(host(6, "ginkgo", "alive"));
    HOSTS.forEach(name -> state.withArray("/page/cluster").add(sealedHost(name)));
    for (int i = 0; i < 2000; i++) {
      state.withArray("/report/guests").add(guest(i));
    }
    ObjectNode rules = state.withObject("/report/guests/2/rules");
    rules
        .put("together", "shop")
        .put("apart", "dns")
        .putArray("only")
        .add(HOSTS.get(2))
        .add("retired");
    return state;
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
        .put("memory_mib", 4096)
        .put("state", isDown ? "failed" : "running")
        .put("ha", isBlocked ? "blocked" : "on")
        .put("cause", isDown || isBlocked ? NOTE : "");
  }

  private static ObjectNode host(int id, String name, String state) {
    return Json.object()
        .put("host_id", id)
        .put("name", name)
        .put("state", state)
        .put("listed", true)
        .put("io_timeout", 10);
  }
}
