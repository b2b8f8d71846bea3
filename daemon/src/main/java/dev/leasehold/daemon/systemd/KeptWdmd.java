// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.systemd;

import dev.leasehold.daemon.watchdog.WdmdLink;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.engine.port.Watchdog.WatchdogException;
import dev.leasehold.linux.watchdog.KernelWatchdogs;
import dev.leasehold.linux.watchdog.Wdmd;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;

/** The real wdmd, reached over connections that systemd keeps between two daemons. */
public final class KeptWdmd implements WdmdLink {
  private final KeptSockets kept;

  /** Remembered, because finding it may take a search of all processes. */
  private volatile Optional<String> lateDevice = Optional.empty();

  /** Creates the link, which connects to wdmd only when it is used. */
  public KeptWdmd(KeptSockets kept) {
    this.kept = kept;
  }

  @Override
  public boolean runs() {
    try {
      kept.sockets().connect(Wdmd.SOCKET, Duration.ZERO).close();
      return true;
    } catch (SocketTimeoutException e) {
      return true; // wdmd is overloaded.
    } catch (IOException e) {
      return false;
    }
  }

  @Override
  public OptionalInt fireTimeout() {
    try {
      return Wdmd.fireTimeout(kept.sockets(), Wdmd.SOCKET);
    } catch (IOException e) {
      return OptionalInt.empty();
    }
  }

  @Override
  public OptionalLong deadTestExpiry() {
    try {
      return Wdmd.armedClients(kept.sockets(), Wdmd.SOCKET).stream()
          .filter(Wdmd.ArmedClient::isDead)
          .mapToLong(Wdmd.ArmedClient::expiry)
          .min();
    } catch (IOException e) {
      return OptionalLong.empty();
    }
  }

  @Override
  public Optional<String> lateDevice(int fireTimeout) {
    return lateDevice.filter(path -> KernelWatchdogs.HOST.needsHalvedTimeout(path, fireTimeout));
  }

  @Override
  public Optional<Watchdog.Test> inherit(String test, int fireTimeout) {
    lateDevice = KernelWatchdogs.HOST.lateDeviceOfWdmd(fireTimeout);
    return kept.takeTest(test)
        .map(found ->
            client(fireTimeout).inherited(found.connection(), test, /* kept= */ found.name()));
  }

  @Override
  public Watchdog.Test open(String test, int fireTimeout) throws WatchdogException {
    Watchdog.Test opened = client(fireTimeout).open(test);
    lateDevice = KernelWatchdogs.HOST.lateDeviceOfWdmd(fireTimeout);
    return opened;
  }

  private Wdmd client(int fireTimeout) {
    return new Wdmd(kept.sockets(), Wdmd.SOCKET, fireTimeout, Wdmd.TIMEOUT, kept);
  }
}
