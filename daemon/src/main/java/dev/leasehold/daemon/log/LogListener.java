// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.log;

import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.ondisk.Name;

/**
 * Logs those notifications of the engine that are not events of the {@link
 * dev.leasehold.daemon.events.EventLog}.
 */
public record LogListener(DaemonLog log) implements LeaseListener {
  @Override
  public void gone(Name lockspace) {
    log.info("left lockspace " + lockspace);
  }

  @Override
  public void hostChanged(Name lockspace, HostView host) {
    log.debug("lockspace " + lockspace + " host " + host.hostId() + " is " + host.state());
  }

  @Override
  public void note(String message) {
    log.info(message);
  }
}
