// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.server;

import static java.lang.System.Logger.Level.DEBUG;
import static java.lang.System.Logger.Level.ERROR;
import static java.lang.System.Logger.Level.WARNING;

import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.libvirt.leases.Log;
import dev.leasehold.libvirt.virtlockd.rpc.LockCall;
import dev.leasehold.libvirt.virtlockd.rpc.Message;
import dev.leasehold.libvirt.virtlockd.rpc.MessageReader;
import dev.leasehold.libvirt.virtlockd.rpc.RpcError;
import dev.leasehold.libvirt.virtlockd.rpc.RpcHeader;
import dev.leasehold.libvirt.virtlockd.rpc.XdrException;
import dev.leasehold.linux.socket.PeerProcess;
import dev.leasehold.linux.socket.StreamConnection;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;

/**
 * What happens on one connection until its end: messages are read, carried out and answered one
 * after the other (docs/spec/libvirt-lockd.md 2). The end of a connection releases nothing: a
 * guest's leases end with its process.
 */
record RpcConversation(StreamConnection connection, PeerProcess peer, Calls calls, Log log) {
  private static final Duration REPLY_LIMIT = Duration.ofSeconds(30);

  /** Carries out the calls of one connection. Used by one thread. */
  @FunctionalInterface
  interface Calls {
    /** Carries out a call. Returns its error, or empty for success. */
    Optional<RpcError> execute(LockCall call);

    /** The guest that the calls are for, according to the last registration. */
    default Optional<Guest> guest() {
      return Optional.empty();
    }
  }

  /** Serves the connection until it ends. */
  void run() {
    MessageReader reader = new MessageReader(connection::read);
    try {
      for (Optional<Message> next = reader.next(); next.isPresent(); next = reader.next()) {
        Optional<Message> reply = answer(next.get());
        if (reply.isPresent()) {
          byte[] bytes = reply.get().encode();
          connection.write(bytes, 0, bytes.length, REPLY_LIMIT);
        }
      }
    } catch (XdrException e) {
      log.log(WARNING, name() + " closed: " + e.getMessage() + " is not libvirt's protocol");
    } catch (IOException e) {
      log.log(DEBUG, name() + " broke: " + e.getMessage());
    } catch (RuntimeException | Error e) {
      // A fault while one client is served ends its connection, not the daemon.
      log.log(ERROR, name() + " closed because of a fault in the daemon: " + e);
    }
  }

  private String name() {
    return "virtlockd: the connection of process " + peer.pid();
  }

  private Optional<Message> answer(Message message) {
    RpcHeader header = message.header();
    if (header.isPing()) {
      return Optional.of(Message.of(RpcHeader.pong()));
    }
    if (header.program() == RpcHeader.KEEPALIVE_PROGRAM
        || (header.isLockProtocol() && header.type() != RpcHeader.CALL)) {
      return Optional.empty();
    }
    return Optional.of(
        refusal(message)
            .map(error -> Message.failure(header, error))
            .orElseGet(() -> Message.of(header.reply(RpcHeader.OK))));
  }

  private Optional<RpcError> refusal(Message message) {
    RpcHeader header = message.header();
    if (!header.isLockProtocol()) {
      return Optional.of(
          RpcError.rpc(
              "Cannot find program %d version %d".formatted(header.program(), header.version())));
    }
    if (header.status() != RpcHeader.OK) {
      return Optional.of(RpcError.rpc("Unexpected message status " + header.status()));
    }
    try {
      Optional<LockCall> call = LockCall.decode(header.procedure(), message.payload());
      if (call.isEmpty()) {
        return Optional.of(RpcError.rpc("unknown procedure: " + header.procedure()));
      }
      Optional<RpcError> error = calls.execute(call.get());
      if (error.isPresent()) {
        String who = calls.guest().map(Object::toString).orElse("process " + peer.pid());
        String what = call.get().getClass().getSimpleName();
        log.info(who + ": " + what + " refused: " + error.get().message());
      }
      return error;
    } catch (XdrException e) {
      return Optional.of(RpcError.rpc("Unable to decode message payload"));
    }
  }
}
