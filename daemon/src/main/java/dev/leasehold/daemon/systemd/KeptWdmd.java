// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.systemd;

import dev.leasehold.daemon.watchdog.WdmdLink;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.engine.port.Watchdog.WatchdogException;
import dev.leasehold.linux.watchdog.Wdmd;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;

/** The real wdmd, reached over connections that systemd keeps between two daemons. */
public record KeptWdmd(KeptSockets kept) implements WdmdLink {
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
  public Optional<Watchdog.Test> inherit(String test, int fireTimeout) {
    return kept.takeTest(test)
        .map(found ->
            client(fireTimeout).inherited(found.connection(), test, /* kept= */ found.name()));
  }

  @Override
  public Watchdog.Test open(String test, int fireTimeout) throws WatchdogException {
    return client(fireTimeout).open(test);
  }

  private Wdmd client(int fireTimeout) {
    return new Wdmd(kept.sockets(), Wdmd.SOCKET, fireTimeout, Wdmd.TIMEOUT, kept);
  }
}
