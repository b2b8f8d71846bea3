// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.EngineConfig;
import dev.leasehold.ondisk.Name;
import dev.leasehold.testkit.Browser;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.Slow;
import java.io.InputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** The status page of one host of three in a browser: what it makes of it, and how it looks. */
@Execution(ExecutionMode.CONCURRENT) // mostly waits
@Slow
class StatusPageTest {
  private static final String TEXT = "document.body.innerText";
  private static final String FIRST = text("summary");
  private static final String GUESTS = text("guests");
  private static final String HOSTS = text("hosts");

  /** With the date around midnight. */
  private static final String CLOCK = "([0-9-]{10} )?[0-9]{2}:[0-9]{2}:[0-9]{2}";

  /** How far something reaches beyond the screen's width. */
  private static final String TOO_WIDE = "document.documentElement.scrollWidth - innerWidth";

  /** What is read there, in one line. */
  private static String text(String id) {
    return "document.getElementById('" + id + "').innerText.split(/[^!-~]+/).join(' ').trim()";
  }

  /** Replaces the test's directory in the page's text, because the manual shows these pictures. */
  private static final String AS_IN_THE_MANUAL =
      "(w => { while (w.nextNode()) w.currentNode.data = w.currentNode.data.replaceAll('%s',"
          + " '/mnt/share/leases'); return 'done'; })(document.createTreeWalker(document.body,"
          + " NodeFilter.SHOW_TEXT))";

  @TempDir Path dir;
  private final List<TestHost> hosts = new ArrayList<>();
  private Path shots;
  private HttpService service;
  private Browser browser;

  @BeforeEach
  void threeHosts() throws Exception {
    Needs.programs("chromium");
    shots = Files.createDirectories(Path.of("target/screenshots").toAbsolutePath());
    for (int id = 1; id <= 3; id++) {
      // With less a busy machine loses hosts, and what is looked at may be over by then.
      EngineConfig config = EngineConfig.of(Name.of("kvm" + id + ".example")).withIoTimeout(5);
      hosts.add(new TestHost(dir, id, config, true));
    }
    List<Callable<Void>> joins = new ArrayList<>();
    hosts.forEach(host -> joins.add(host::join));
    try (ExecutorService all = Executors.newVirtualThreadPerTaskExecutor()) {
      for (Future<Void> joined : all.invokeAll(joins)) {
        joined.get();
      }
    }
    host(1).guest("web1", "/srv/images/web1.qcow2", "/srv/iso/debian.iso:shared");
    host(1).guest("db2", "/srv/images/db2.qcow2", "/srv/images/db2-data.qcow2");
    host(2).guest("web3", "/srv/images/web3.qcow2", "/srv/iso/debian.iso:shared");
    host(2).guest("mail", "/srv/images/mail.qcow2");
    host(3).guest("app", "/srv/images/app.qcow2");
    service = host(1).service(ListenAddress.parse("127.0.0.1:0"));
    service.start();
    browser = Browser.start();
    browser.setViewport(1100, 900, false);
    browser.open("http://127.0.0.1:" + service.listening().getPort() + "/");
    browser.value("window.loadedOnce = 'still here'");
    browser.value("window.onerror = message => window.loadedOnce = message");
  }

  private TestHost host(int id) {
    return hosts.get(id - 1);
  }

  @AfterEach
  void end() throws Exception {
    if (browser != null) {
      browser.close();
    }
    if (service != null) {
      service.close();
    }
    for (TestHost host : hosts) {
      host.close();
    }
  }

  @Test
  void saysFirstThatAnotherHostIsUnresponsiveOrDead() throws Exception {
    // All is well: guests, hosts, what happened, and the storage at the end.
    browser.until(HOSTS, "kvm1.example this host alive 2 guests db2 web1 kvm2.example alive");
    browser.until(HOSTS, "kvm3.example alive");
    assertThat(browser.value(FIRST)).isEqualTo("Protected guests db2 and web1");
    assertThat(browser.value("[...document.querySelectorAll('h2')].map(e => e.innerText)"))
        .endsWith(",Hosts,Guests,History");
    assertThat(browser.value("document.querySelectorAll('a, .actions, [role=switch]').length"))
        .isEqualTo("0");
    assertThat(browser.value(text("details"))).doesNotContain("io timeout");
    browser.value("document.querySelector('summary').click()");
    browser.until(TEXT, "kvm3.example: host id 3");
    assertThat(browser.value(TEXT)).containsPattern("At most [0-9.]+ m?s in the last hour, of 5 s");
    assertThat(brightness()).isGreaterThan(200);
    host(1).guest("new", "/srv/images/new.qcow2");
    browser.until(GUESTS, "new active kvm1.example");

    // One host has lost its storage.
    host(3).freeze(true);
    browser.until(FIRST, "host kvm3.example is unresponsive");
    assertThat(browser.value(FIRST))
        .containsPattern("^Protected, but host kvm3.example is unresponsive since " + CLOCK)
        .containsPattern("the disks of guest app are free at " + CLOCK);
    browser.until(FIRST, "host kvm3.example is down");
    assertThat(browser.value("document.querySelector('#incidents .remedy').innerText"))
        .endsWith(
            "start it on another host. If it has no watchdog, its disks stay taken until: leasehold"
                + " fenced kvm3.example");
    assertThat(browser.value(HOSTS)).startsWith("kvm3.example down");
    assertThat(metrics())
        .contains("leasehold_host_missing{host=\"kvm3.example\",lockspace=", "\"dead\"} 1.0\n")
        .contains("leasehold_protected 1.0\n");
    shoot("status-dark.png", 1100, true);
    assertThat(brightness()).isLessThan(60);
    assertThat(browser.value("window.loadedOnce")).isEqualTo("still here");
  }

  @Test
  void saysFirstThatThisHostHasLostItsStorage() throws Exception {
    browser.until(FIRST, "Protected");
    host(1).freeze(true);
    browser.until(FIRST, "AT RISK");
    assertThat(browser.value(FIRST))
        .containsPattern(
            "(the storage has not answered|no renewal has succeeded) for [0-9]+ s; guests db2 and"
                + " web1 are")
        .contains("check the storage now");
    browser.until("document.getElementById('summary').className", "bad"); // half of the time
    shoot("status-light.png", 1100, false);
    browser.until(FIRST, "LOST since");
    browser.until(FIRST, "guests db2 and web1 were stopped");
    assertThat(metrics())
        .contains("leasehold_protected 0.0\n")
        .contains("leasehold_problem{kind=\"lease_lost\",muted=\"false\",severity=\"critical\",");
    shoot("status-phone.png", 390, false);
    assertThat(browser.value(TOO_WIDE)).isEqualTo("0");

    host(1).freeze(false);
    browser.until(HOSTS, "this host not joined");
    var _ = host(1).join();
    browser.until(FIRST, "start them again");
    host(1).guest("web1", "/srv/images/web1.qcow2");
    browser.until(FIRST, "guest db2 was stopped");
    assertThat(browser.value("window.loadedOnce")).isEqualTo("still here");
  }

  private String metrics() throws Exception {
    int port = service.listening().getPort();
    URI address = URI.create("http://127.0.0.1:" + port + "/metrics");
    try (InputStream in = address.toURL().openStream()) {
      return new String(in.readAllBytes(), StandardCharsets.UTF_8);
    }
  }

  /** The whole page. */
  private void shoot(String name, int width, boolean dark) throws Exception {
    browser.setViewport(width, 600, dark);
    int height = Integer.parseInt(browser.value("document.documentElement.scrollHeight"));
    browser.setViewport(width, Math.min(height, 1500), dark);
    browser.value(AS_IN_THE_MANUAL.formatted(dir));
    browser.shoot(shots.resolve(name));
  }

  /** Of the page's ground, 0 to 255. */
  private int brightness() throws InterruptedException {
    String colour = browser.value("getComputedStyle(document.body).backgroundColor");
    return Integer.parseInt(colour.replaceAll("rgb\\((\\d+),.*", "$1"));
  }
}
