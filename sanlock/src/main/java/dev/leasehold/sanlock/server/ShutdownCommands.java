// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import static java.lang.System.Logger.Level.INFO;

import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.sanlock.wire.Header;
import dev.leasehold.sanlock.wire.WireMessage;
import java.util.List;
import java.util.Optional;

/** SHUTDOWN and SHUTDOWN_WAIT (docs/spec/wire.md 4.25). */
record ShutdownCommands(ServerContext context) {
  /** Ends the daemon if it may; nothing is answered, and the client does not wait for it. */
  Answer shutdown(Call call) {
    Runnable work =
        () -> {
          try {
            end(call, "");
            context.daemon().engineEnded();
          } catch (LeaseException e) {
            context.say(INFO, call.client(), "no shutdown: " + e.getMessage());
          }
        };
    return new Answer.Last(Optional.empty(), () -> Thread.ofVirtual().name("shutdown").start(work));
  }

  /**
   * Ends the daemon and answers when every lockspace is gone.
   *
   * @throws LeaseException EBUSY if there is one and it is not forced
   */
  Answer andWait(Call call) throws LeaseException {
    end(call, ", and waits");
    WireMessage late = WireMessage.of(Header.of(0), List.of());
    return new Answer.Last(Optional.of(late), context.daemon()::engineEnded);
  }

  private void end(Call call, String how) throws LeaseException {
    boolean force = call.header().data() != 0;
    context.say(INFO, call.client(), "asks for a shutdown" + (force ? " by force" : "") + how);
    context.manager().shutdown(force);
  }
}
