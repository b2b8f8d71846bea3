// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import static java.lang.System.Logger.Level.DEBUG;
import static java.lang.System.Logger.Level.ERROR;
import static java.lang.System.Logger.Level.INFO;
import static java.lang.System.Logger.Level.WARNING;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.Header;
import dev.leasehold.sanlock.wire.MalformedRequestException;
import dev.leasehold.sanlock.wire.RequestReader;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WirePart;
import java.io.EOFException;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.util.Optional;

/**
 * What happens on one connection, from its first header to its end: requests are read, carried out
 * and answered strictly one after the other (docs/spec/wire.md 1.3 to 1.6).
 */
final class Conversation implements Runnable {
  private final ServerContext context;
  private final Commands commands;
  private final Client client;
  private int badHeaders;

  Conversation(ServerContext context, Commands commands, Client client) {
    this.context = context;
    this.commands = commands;
    this.client = client;
  }

  /** Whether to read another request from the connection. */
  private enum Next {
    LISTEN,
    END
  }

  @Override
  public void run() {
    try {
      Next next = Next.LISTEN;
      while (next == Next.LISTEN) {
        next = serveOne();
      }
      client.dropInput();
    } catch (SocketTimeoutException e) {
      context.log(WARNING, client, "closed: a message or a reply did not get through in time");
    } catch (IOException e) {
      context.log(DEBUG, client, "the connection broke: " + e.getMessage());
    } catch (RuntimeException | Error e) {
      // A fault while one client is served ends its connection, not the daemon.
      context.log(ERROR, client, "closed because of a fault in the daemon: " + e);
    } finally {
      end();
    }
  }

  private Next serveOne() throws IOException {
    if (!context.daemon().isOperator(client.peer())) {
      context.messagesOfOthers().await();
    }
    MessageSource source = client.nextMessage();
    Optional<byte[]> bytes = source.first(Header.SIZE);
    if (bytes.isEmpty()) {
      return Next.END;
    }
    if (Flags.has(client.restrictions(), Flags.RESTRICT_ALL)) {
      // A restricted connection's messages are dropped without a reply (docs/spec/wire.md 4.2).
      return Next.LISTEN;
    }
    Header header = Header.decode(bytes.get(), 0);
    Optional<WireCommand> command = WireCommand.ofNumber(header.command());
    boolean tooNew = header.isTooNew() && command.filter(WireCommand.VERSION::equals).isEmpty();
    if (!header.hasMagic() || tooNew) {
      return badHeader(header, source);
    }
    badHeaders = 0;
    client.begins(header.command());
    try {
      return command.isPresent()
          ? answered(command.get(), header, source)
          : unknownCommand(header, source);
    } finally {
      client.ends();
    }
  }

  /**
   * Answers an unknown command with an error. sanlock sends no answer, so a newer client would wait
   * for ever (docs/spec/wire.md 1.5).
   */
  private Next unknownCommand(Header header, MessageSource source) throws IOException {
    drain(source, header.statedBody());
    boolean asksWhatThereIs = header.command() == Header.NO_COMMAND;
    String message = "command " + Integer.toUnsignedString(header.command()) + " is not known here";
    context.log(asksWhatThereIs ? DEBUG : INFO, client, message + "; a newer client?");
    client.send(WireMessage.result(header, ErrorCode.EOPNOTSUPP.number()).encode());
    return Next.LISTEN;
  }

  /**
   * Drops an invalid header and its body without a reply, and closes the connection after too many.
   */
  private Next badHeader(Header header, MessageSource source) throws IOException {
    badHeaders++;
    if (badHeaders > context.limits().badHeaders() && !client.registered()) {
      String last =
          "magic %x, version %x, command %s"
              .formatted(
                  header.magic(), header.version(), Integer.toUnsignedString(header.command()));
      String message =
          "closed: what it sends is not the sanlock protocol (last header: " + last + ")";
      context.log(WARNING, client, message);
      return Next.END;
    }
    if (header.hasMagic()) {
      drain(source, header.statedBody());
    }
    return Next.LISTEN;
  }

  private void drain(MessageSource source, long count) throws IOException {
    source.drain(Math.min(count, context.limits().drain()));
  }

  private Next answered(WireCommand command, Header header, MessageSource source)
      throws IOException {
    commands.ownerName(command).map(Name::of).ifPresent(client::ownerName);
    WireMessage request;
    try {
      request = RequestReader.read(command, header, source);
    } catch (MalformedRequestException e) {
      drain(source, e.unread());
      return sent(commands.refusal(command, client, header, e), command);
    } catch (EOFException e) {
      // The client has shut down its sending side, but may still read (docs/spec/wire.md 1.5).
      client.send(WireMessage.result(header, ErrorCode.ENOTCONN.number()).encode());
      return Next.END;
    }
    // Only commands that close the connection have long answers.
    if (!commands.isLast(command) || context.daemon().isOperator(client.peer())) {
      return sent(commands.answer(command, client, request), command);
    }
    context.longAnswers().acquireUninterruptibly();
    try {
      return sent(commands.answer(command, client, request), command);
    } finally {
      context.longAnswers().release();
    }
  }

  private Next sent(Answer answer, WireCommand command) throws IOException {
    return switch (answer) {
      case Answer.Reply reply -> {
        send(reply);
        yield commands.isLast(command) ? farewell() : Next.LISTEN;
      }
      case Answer.Last(Answer.Reply reply, Runnable then) -> {
        try {
          send(reply);
        } finally {
          then.run();
        }
        yield farewell();
      }
      case Answer.Subscribed(Answer.Reply reply, EventConnections.Subscriber subscriber) -> {
        try {
          send(reply);
        } catch (IOException e) {
          context.events().abandon(subscriber);
          throw e;
        }
        yield context.events().serve(client, subscriber) ? Next.LISTEN : Next.END;
      }
    };
  }

  private void send(Answer.Reply reply) throws IOException {
    for (WirePart piece : reply.pieces()) {
      client.send(piece.encode());
    }
  }

  /**
   * Closes the connection after a command of the kind {@code LAST}, unless it is registered,
   * because its leases would end with it (docs/spec/wire.md 1.3).
   */
  private Next farewell() {
    return client.registered() ? Next.LISTEN : Next.END;
  }

  /**
   * Cleans up after the connection. If it was registered, its holder ends too
   * (docs/spec/algorithms.md 5.3).
   */
  private void end() {
    client.connection().close();
    boolean running = client.registered() && client.endRegistration();
    if (client.registered() && !client.stopping()) {
      context.daemon().unregistered(client.holder());
      context.leases().unregister(client.holder());
    }
    if (!running) {
      context.clients().remove(client);
    }
  }
}
