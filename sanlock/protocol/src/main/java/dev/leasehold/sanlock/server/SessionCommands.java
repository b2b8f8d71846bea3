// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import static java.lang.System.Logger.Level.INFO;
import static java.lang.System.Logger.Level.WARNING;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.holder.Restrictions;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.Header;
import dev.leasehold.sanlock.wire.WireCommand;

/** REGISTER, RESTRICT, VERSION and the two SHUTDOWNs (docs/spec/wire.md 4.1, 4.2, 4.25). */
record SessionCommands(ServerContext context) {
  /** The version of sanlock that we are compatible with: 3.8.5. */
  static final int VERSION = 0x03080500;

  /**
   * Makes the connection a registered client. No reply is sent, since the client does not wait for
   * one.
   */
  Answer register(Call call) {
    Client client = call.client();
    if (client.registered()) {
      // sanlock forgets the leases in this case; we keep them.
      context.log(WARNING, client, "registers again; nothing changes");
      return Answer.Reply.NO_REPLY;
    }
    int pid = client.peer().pid();
    try {
      HolderId holder = context.leases().register(pid, Lifetime.CONNECTION, HolderLabel.NONE);
      // If the process that connected is still alive, its pid had not been reused when the engine
      // looked it up.
      if (client.peerEnded()) {
        context.leases().unregister(holder);
        return refused(client, "process " + pid + " has ended");
      }
      client.registered(holder);
      client.ownerName(Name.of(Integer.toString(pid)));
      context.daemon().registered(holder, client.connection());
      context.leases().restrict(holder, restrictions(client.restrictions()));
      return Answer.Reply.NO_REPLY;
    } catch (LeaseException e) {
      return refused(client, e.detail());
    }
  }

  private Answer refused(Client client, String why) {
    return new Answer.Last(
        Answer.Reply.NO_REPLY,
        () -> context.log(WARNING, client, "not registered, closed: " + why));
  }

  /** Replaces the restrictions of this connection; it need not be registered. */
  Answer restrict(Call call) throws LeaseException {
    int flags = call.header().flags();
    call.client().restrictions(flags);
    if (call.client().registered()) {
      context.leases().restrict(call.client().holder(), restrictions(flags));
      if (call.has(Flags.RESTRICT_ALL)) {
        beforeExec(call.client());
      }
    }
    return call.done();
  }

  /**
   * Calls {@link DaemonSide#beforeExec}, which may take minutes. If the daemon is killed meanwhile,
   * the next daemon answers EAGAIN.
   */
  private void beforeExec(Client client) throws LeaseException {
    context.leases().remember(client.holder(), WireCommand.RESTRICT.number() + " ");
    try {
      context.daemon().beforeExec(client.holder(), client.pid());
    } finally {
      context.leases().remember(client.holder(), "");
    }
  }

  /** The flags of a RESTRICT that results in these restrictions. */
  static int flags(Restrictions restrictions) {
    return (restrictions.all() ? Flags.RESTRICT_ALL : 0)
        | (restrictions.sigkill() ? Flags.RESTRICT_SIGKILL : 0)
        | (restrictions.sigterm() ? Flags.RESTRICT_SIGTERM : 0);
  }

  private static Restrictions restrictions(int flags) {
    return new Restrictions(
        Flags.has(flags, Flags.RESTRICT_ALL),
        Flags.has(flags, Flags.RESTRICT_SIGKILL),
        Flags.has(flags, Flags.RESTRICT_SIGTERM));
  }

  /** Answers VERSION, whatever protocol version the client has. */
  Answer version(Call call) {
    return new Answer.Reply(Header.request(WireCommand.VERSION, 0, 0, 0, VERSION));
  }

  /**
   * Shuts the daemon down, unless it has a lockspace and the shutdown is not forced. No reply is
   * sent, and the client does not wait.
   */
  Answer shutdown(Call call) {
    Runnable work =
        () -> {
          try {
            end(call, "");
            context.daemon().engineEnded();
          } catch (LeaseException e) {
            context.log(INFO, call.client(), "no shutdown: " + e.getMessage());
          }
        };
    return new Answer.Last(
        Answer.Reply.NO_REPLY, () -> Thread.ofVirtual().name("shutdown").start(work));
  }

  /**
   * Shuts the daemon down, and replies when every lockspace is gone.
   *
   * @throws LeaseException with EBUSY if there is a lockspace and the shutdown is not forced
   */
  Answer shutdownAndWait(Call call) throws LeaseException {
    end(call, ", and waits");
    return new Answer.Last(
        new Answer.Reply(Header.of(Header.NO_COMMAND)), context.daemon()::engineEnded);
  }

  private void end(Call call, String how) throws LeaseException {
    boolean force = call.header().data() != 0;
    context.log(INFO, call.client(), "asks for a shutdown" + (force ? " by force" : "") + how);
    context.manager().shutdown(force);
  }
}
