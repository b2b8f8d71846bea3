// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import dev.leasehold.testkit.Browser;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.concurrent.ThreadLocalRandom;

/** A user who may use sudo, at our page in the real Cockpit of a {@link DebianHost}. */
final class CockpitSession implements AutoCloseable {
  private static final Duration TIMEOUT = Duration.ofMinutes(3);
  private static final String PASSWORD = "secret";

  /** The window of our page, which is a frame in the window of Cockpit's shell. */
  private static final String PAGE = "frames['cockpit1:localhost/leasehold']";

  private static final String SHELL = "window";

  private final DebianHost host;
  private final Browser browser;

  CockpitSession(DebianHost host) throws Exception {
    this.host = host;
    this.browser = Browser.start();
  }

  /** Creates the user, and logs in with limited access. */
  void logIn() throws Exception {
    host.ok("useradd -m -G sudo alice && echo alice:" + PASSWORD + " | chpasswd");
    browser.setViewport(1280, 900, /* dark= */ false);
    try {
      reachShell();
    } catch (AssertionError e) {
      // Cockpit ends a session whose browser has not connected within 15 s, which a busy machine
      // can exceed. Our page has no part in that.
      System.err.println("the first login to Cockpit has failed: " + e.getMessage());
      reachShell();
    }
    awaitText("#read-only", "administrative access");
  }

  private void reachShell() throws Exception {
    browser.open("http://" + forwardedAddress() + "/leasehold");
    type("#login-user-input", "alice");
    type("#login-password-input", PASSWORD);
    clickIn(SHELL, "#login-button");
    await(SHELL, "#super-user-indicator .ct-locked", "true");
  }

  /** The address is a random one of the loopback, so that no other test takes its port first. */
  private String forwardedAddress() throws Exception {
    InetAddress own =
        InetAddress.ofLiteral("127.9.0." + ThreadLocalRandom.current().nextInt(1, 255));
    int port;
    try (ServerSocket probe = new ServerSocket(0, 1, own)) {
      port = probe.getLocalPort();
    }
    String address = own.getHostAddress() + ":" + port;
    host.forward(9090, address);
    Waiting.until("a listener at " + address, TIMEOUT, () -> listens(own, port));
    return address;
  }

  private static boolean listens(InetAddress address, int port) {
    try (Socket _ = new Socket(address, port)) {
      return true;
    } catch (IOException e) {
      return false;
    }
  }

  void turnOnAdministrativeAccess() {
    clickIn(SHELL, "#super-user-indicator .ct-locked");
    type("#switch-to-admin-access-password", PASSWORD);
    clickIn(SHELL, "[role=dialog] .pf-m-primary");
  }

  /** Clicks an element of our page, once it is visible and enabled. */
  void click(String selector) {
    clickIn(PAGE, selector);
  }

  /** Waits until a visible element of our page contains a text, and returns all its text. */
  String awaitText(String selector, String text) throws InterruptedException {
    await(PAGE, selector, "(window.found = it.innerText).includes('" + text + "')");
    return browser.value("window.found");
  }

  /**
   * Runs a command from our page, as a user can in the browser's console.
   *
   * @param options those of {@code cockpit.spawn}
   * @return "done", or why the command has failed
   */
  String spawn(String command, String options) throws InterruptedException {
    // Cockpit recognises only an array of its own window.
    String _ =
        browser.value(
            ("(window.outcome = '', %1$s.cockpit.spawn(%1$s.Array.from('%2$s'.split(' ')), {%3$s})"
                    + ".then(() => outcome = 'done', e => outcome = e.problem || e.message))")
                .formatted(PAGE, command, options));
    await(PAGE, "body", "window.outcome");
    return browser.value("window.outcome");
  }

  private void clickIn(String window, String selector) {
    await(window, selector, "(it.click(), true)");
  }

  private void type(String selector, String text) {
    await(
        SHELL, selector, "(it.focus(), document.execCommand('insertText', false, '" + text + "'))");
  }

  /** Waits until an element is visible and enabled, and an expression about {@code it} is true. */
  private void await(String window, String selector, String expression) {
    String test =
        "(it => !!(it?.checkVisibility() && !it.disabled && %s))(%s?.document.querySelector('%s'))"
            .formatted(expression, window, selector);
    Waiting.until(
        selector + ": " + expression,
        TIMEOUT,
        () -> browser.holds(test),
        () -> browser.value("document.body.innerText + " + PAGE + "?.document.body.innerText"));
  }

  @Override
  public void close() {
    browser.close();
  }
}
