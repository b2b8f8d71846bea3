// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.watchdog;

import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.lease.Clock;
import dev.leasehold.linux.Threads;
import java.io.IOException;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/**
 * Drives the watchdog device without wdmd, by wdmd's own rules (docs/spec/algorithms.md 6.2). The
 * device is never pinged at or after the expiry of any test (the timer of a lockspace). So without
 * outage terms the host is reset before {@code renewal + 8 N + W}, where N is the I/O timeout and W
 * the watchdog's fire timeout.
 *
 * <p>The device is opened with the first lockspace and stopped cleanly when the last test was
 * cleared. A device that cannot be stopped (nowayout) is still pinged instead, for as long as this
 * process lives. If this process ends otherwise, the kernel leaves the timer running. The kernel
 * knows nothing of the tests, so the next process that opens the device restarts the timer.
 * Thread-safe.
 */
public final class DirectWatchdog implements Watchdog {
  private static final long MILLIS = 1000;

  private final WatchdogDevice.Opener opener;
  private final Clock clock;
  private volatile int fireTimeout;
  private final Consumer<String> alarm;
  private final BiConsumer<Boolean, String> onProtectionChange;
  private final Set<DirectTest> tests = new HashSet<>();
  private Optional<WatchdogDevice> device = Optional.empty();

  /** A device that guards nothing but cannot be stopped, so it is still pinged. */
  private Optional<WatchdogDevice> idle = Optional.empty();

  private boolean failing;
  private boolean running;

  /**
   * Whether the previous process left the timer running, and this process has not opened the device
   * yet.
   */
  private boolean leftRunning;

  /**
   * Whether there are tests, but the device could not be opened for them. Another program may have
   * opened the device since the previous process exited. That program feeds the device, which then
   * never resets the host.
   */
  private volatile boolean lacksDevice;

  /**
   * @param opener opens the device
   * @param clock CLOCK_MONOTONIC decides, as in wdmd
   * @param fireTimeout the seconds without a ping after which the device resets the host; the
   *     device must accept this value
   * @param alarm receives urgent messages for the administrator
   * @param onProtectionChange receives false and a message when the device cannot be opened for the
   *     tests, and true and a message when it has been opened after all; it must not block
   */
  public DirectWatchdog(
      WatchdogDevice.Opener opener,
      Clock clock,
      int fireTimeout,
      Consumer<String> alarm,
      BiConsumer<Boolean, String> onProtectionChange) {
    this.opener = opener;
    this.clock = clock;
    this.fireTimeout = fireTimeout;
    this.alarm = alarm;
    this.onProtectionChange = onProtectionChange;
  }

  @Override
  public boolean protects() {
    return !lacksDevice;
  }

  @Override
  public String description() {
    return "watchdog device, fires after " + fireTimeout + " s, armed for lockspaces: " + armed();
  }

  @Override
  public synchronized int armed() {
    return (int) tests.stream().filter(test -> test.expire > 0).count();
  }

  @Override
  public synchronized Test open(String name) throws WatchdogException {
    if (failing || expiring().isPresent()) {
      throw new WatchdogException("the watchdog is about to reset this host");
    }
    try {
      if (device.isEmpty()) {
        device = Optional.of(opened());
      }
    } catch (IOException e) {
      throw new WatchdogException("the watchdog is not armed: " + e.getMessage());
    }
    DirectTest test = new DirectTest(name);
    tests.add(test);
    ensureRunning();
    return test;
  }

  /**
   * Resumes a test of the previous process. The device is taken over at the next check of all
   * tests. If a test has expired or is about to, the device is not touched until that test is
   * cleared, so that the host is reset as it must be.
   *
   * @param expireSeconds the last expiry that the previous process set, in CLOCK_MONOTONIC seconds
   */
  public synchronized Test resume(String name, long expireSeconds) {
    DirectTest test = new DirectTest(name);
    test.expire = expireSeconds;
    tests.add(test);
    leftRunning = device.isEmpty();
    ensureRunning();
    return test;
  }

  /**
   * Takes the device over at once if the previous process has left it running, because that process
   * may have armed it with another fire timeout. Call this after all tests are resumed.
   */
  public synchronized void takeOver() {
    if (leftRunning && expiring().isEmpty()) {
      keepAlive();
    }
  }

  /**
   * Changes the fire timeout, also that of a running timer.
   *
   * @return false if the device refuses the new timeout; the former timeout is then in effect again
   * @throws WatchdogException if a test is about to expire, since setting the timeout restarts the
   *     timer; or if it is not known which of the two timeouts the device has
   */
  public synchronized boolean changeFireTimeout(int seconds) throws WatchdogException {
    if (failing || leftRunning || expiring().isPresent()) {
      throw new WatchdogException("the watchdog is not being fed");
    }
    Optional<WatchdogDevice> open = device.or(() -> idle);
    try {
      if (open.isPresent()) {
        set(open.get(), seconds);
      }
      fireTimeout = seconds;
      return true;
    } catch (IOException refusal) {
      try {
        set(open.orElseThrow(), fireTimeout);
        return false;
      } catch (IOException e) {
        throw new WatchdogException("the watchdog has lost its timeout: " + e.getMessage());
      }
    }
  }

  private static void set(WatchdogDevice open, int seconds) throws IOException {
    int inForce = open.fireTimeout(seconds);
    if (inForce != seconds) {
      throw new IOException(
          "the device fires after " + inForce + " s and cannot be set to " + seconds + " s");
    }
  }

  private void ensureRunning() {
    if (!running) {
      running = true;
      Threads.startVital("leasehold-watchdog", this::run);
    }
  }

  @Override
  public synchronized Optional<String> end() {
    // A lockspace that is still being joined has an open test, but no armed one. The device is
    // stopped then too, because the next process would not know that it has to feed the device.
    if (armed() == 0) {
      tests.clear();
      stopped();
    }
    return idle.map(
        ignored ->
            "the watchdog cannot be stopped (nowayout): THIS HOST IS RESET in "
                + fireTimeout
                + " s, unless leasehold, or another program that pings it, is started by then");
  }

  private WatchdogDevice opened() throws IOException {
    WatchdogDevice made = idle.isPresent() ? idle.get() : opener.open();
    idle = Optional.empty();
    leftRunning = false;
    try {
      set(made, fireTimeout);
      made.ping();
      if (lacksDevice) {
        lacksDevice = false;
        onProtectionChange.accept(true, "this host has a watchdog: " + description());
      }
      return made;
    } catch (IOException | RuntimeException e) {
      letGo(made);
      throw e;
    }
  }

  private void letGo(WatchdogDevice unused) {
    if (unused.stoppable()) {
      unused.disarm();
      return;
    }
    idle = Optional.of(unused);
    ensureRunning();
    alarm.accept(
        "the watchdog cannot be stopped (nowayout): it is still pinged for as long as this program"
            + " runs, and "
            + fireTimeout
            + " s after its end this host is reset unless the program is restarted by then");
  }

  /** The seconds between two checks of the tests, derived from the fire timeout as wdmd does. */
  static int interval(int fireTimeout) {
    return fireTimeout >= 60 ? 10 : fireTimeout >= 30 ? 5 : fireTimeout >= 10 ? 2 : 1;
  }

  private void run() {
    while (true) {
      Threads.sleep((isFailing() ? 1 : interval(fireTimeout)) * MILLIS);
      if (!step()) {
        return;
      }
    }
  }

  private synchronized boolean isFailing() {
    return failing;
  }

  /**
   * Checks all tests once, and pings the device if none is expiring.
   *
   * @return false if nothing is left to check
   */
  synchronized boolean step() {
    if (tests.isEmpty()) {
      running = !stopped() || idle.isPresent();
      idle.ifPresent(this::ping);
      return running;
    }
    Optional<DirectTest> expiring = expiring();
    if (expiring.isPresent()) {
      fail(expiring.get());
    } else {
      keepAlive();
    }
    return true;
  }

  /** Stops the timer, reopening the device if it was left running. Returns false if that fails. */
  private boolean stopped() {
    try {
      if ((failing || leftRunning) && device.isEmpty()) {
        device = Optional.of(opener.open());
      }
    } catch (IOException e) {
      alarm.accept(
          "all holders have ended, but the watchdog cannot be stopped, this host may be reset: "
              + e.getMessage());
      return false;
    }
    Optional<WatchdogDevice> unused = device;
    device = Optional.empty();
    failing = false;
    leftRunning = false;
    unused.ifPresent(this::letGo);
    return true;
  }

  private void ping(WatchdogDevice unused) {
    try {
      unused.ping();
    } catch (IOException e) {
      notPinged(e);
    }
  }

  private void notPinged(IOException e) {
    alarm.accept("the watchdog was not pinged, this host may be reset: " + e.getMessage());
  }

  private Optional<DirectTest> expiring() {
    long now = clock.monotonicSeconds();
    return tests.stream().filter(test -> test.isExpiring(now)).findFirst();
  }

  private void fail(DirectTest test) {
    if (!failing) {
      alarm.accept(
          "no renewal for "
              + test.name
              + ": the watchdog is pinged no more, this host is reset in "
              + fireTimeout
              + " s unless its holders end");
    }
    failing = true;
    // The kernel pings at an unclean close. Before the expiry that is the last ping, as with wdmd.
    // But if this process was paused until after the expiry, that ping would delay the reset until
    // other hosts may have the leases. In that case the device stays open and untouched.
    if (tests.stream().noneMatch(DirectTest::hasExpired)) {
      device.ifPresent(WatchdogDevice::abandon);
      device = Optional.empty();
    }
  }

  private void keepAlive() {
    try {
      if (device.isEmpty()) {
        device = Optional.of(opened());
      }
      if (failing) {
        alarm.accept("all lockspaces are healthy again: the watchdog is pinged, no reset");
      }
      if (expiring().isEmpty()) { // Check again, because this process may have been paused since.
        device.get().ping();
        failing = false;
      }
    } catch (IOException e) {
      if (!lacksDevice && device.isEmpty() && !tests.isEmpty()) {
        lacksDevice = true;
        onProtectionChange.accept(
            false,
            "NO WATCHDOG, since its device cannot be used: "
                + e.getMessage()
                + ". If another program such as wdmd has opened the device, stop that program");
      }
      notPinged(e);
    }
  }

  private synchronized void closed(DirectTest test) {
    if (test.expire == 0) {
      tests.remove(test);
      lacksDevice = lacksDevice && !tests.isEmpty();
    }
    // An armed test stays, and fails at its expiry, like a test of wdmd whose client has died.
  }

  private final class DirectTest implements Test {
    private final String name;
    private long expire;

    DirectTest(String name) {
      this.name = name;
    }

    boolean isExpiring(long now) {
      return expire > 0 && now >= expire - interval(fireTimeout);
    }

    boolean hasExpired() {
      return expire > 0 && clock.monotonicSeconds() >= expire;
    }

    @Override
    public void live(long renewalSeconds, long expireSeconds) throws WatchdogException {
      synchronized (DirectWatchdog.this) {
        if (!tests.contains(this)) {
          throw new WatchdogException("the watchdog test of " + name + " is closed");
        }
        expire = expireSeconds;
      }
    }

    @Override
    public void clear() {
      synchronized (DirectWatchdog.this) {
        expire = 0;
      }
    }

    @Override
    public void close() {
      closed(this);
    }
  }
}
