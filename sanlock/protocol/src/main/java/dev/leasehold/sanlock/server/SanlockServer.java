// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import static java.lang.System.Logger.Level.DEBUG;
import static java.lang.System.Logger.Level.ERROR;
import static java.lang.System.Logger.Level.WARNING;

import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.resource.GrantedLease;
import dev.leasehold.linux.FileCredentials;
import dev.leasehold.linux.RateLimiter;
import dev.leasehold.linux.socket.AcceptLoop;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.StreamListener;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.Header;
import dev.leasehold.sanlock.wire.WireMessage;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;

/**
 * The sanlock server: accepts connections and serves each on a thread of its own.
 *
 * <p>Registered clients are holders in the engine for as long as their connections last. Closing
 * the server closes its connections but gives up no lease: what becomes of the holders is decided
 * by the owner of the engine ({@link LeaseManager#close}).
 */
public final class SanlockServer implements AutoCloseable {
  private static final Duration PAUSE = Duration.ofMillis(20);
  private static final int LINES_AT_ONCE = 20;

  /**
   * How many long answers to read-only clients may be under way at once; the daemon's heap is
   * small.
   */
  static final int LONG_ANSWERS = 4;

  /**
   * Extra threads for read-only clients whose connections were closed to make room, but have not
   * ended.
   */
  private static final int ENDING_THREADS = 100;

  /** The rate limit that is shared by all clients that are neither root nor operators. */
  private static final int MESSAGES_PER_SECOND = 200;

  private static final int STACK_BYTES = 256 << 10;

  private final StreamListener listener;
  private final ServerContext context;
  private final Commands commands;
  private final RateLimitedLog refused;

  /** Limits the threads of read-only clients. */
  private final Semaphore threads;

  /**
   * Creates a server, which accepts no connections until {@link #start}.
   *
   * @param listener where clients come from; closed with the server
   * @param manager the engine that carries out their commands
   * @param daemon the daemon that this server belongs to
   */
  public SanlockServer(
      StreamListener listener, LeaseManager manager, DaemonSide daemon, ServerLimits limits) {
    this.listener = listener;
    this.context =
        new ServerContext(
            manager,
            manager.resourceIndexes(),
            daemon,
            limits,
            new ClientTable(limits, daemon::isOperator),
            new EventConnections(manager),
            new StatusMemory(),
            new RateLimitedLog(daemon, LINES_AT_ONCE),
            new Semaphore(LONG_ANSWERS, true),
            new RateLimiter(MESSAGES_PER_SECOND));
    this.threads = new Semaphore(limits.others() + ENDING_THREADS);
    this.commands = new Commands(context);
    this.refused = new RateLimitedLog(daemon, 1);
  }

  /** Begins to accept connections; returns at once. */
  public void start() {
    context.manager().addListener(context.memory());
    Consumer<String> problem = message -> context.daemon().logLine(ERROR, message);
    AcceptLoop loop = new AcceptLoop(listener, this::admit, problem);
    ownThread().name("sanlock listener").start(loop); // Closing a refused connection can block.
  }

  /**
   * A platform thread, for work that a client can block in the kernel: see {@link
   * StreamConnection}.
   */
  private static Thread.Builder ownThread() {
    return Thread.ofPlatform().daemon().stackSize(STACK_BYTES);
  }

  private void admit(StreamConnection connection) {
    try {
      serve(context.clients().admit(connection), "");
    } catch (IOException e) {
      refused.log(WARNING, "refused a connection: " + e.getMessage());
      connection.close();
    }
  }

  /**
   * Resumes the connection of a client that was registered with the previous daemon.
   *
   * @param holder the client's registration, which the engine has already resumed
   */
  public void resume(StreamConnection connection, HolderSnapshot holder) {
    try {
      Client client = context.clients().admit(connection);
      client.registered(holder.id());
      client.restrictions(SessionCommands.flags(holder.restrictions()));
      client.ownerName(Name.of(holder.label().name()));
      serve(client, holder.memo());
    } catch (IOException e) {
      refused.log(WARNING, "closed a connection of the former daemon: " + e.getMessage());
      connection.close();
      context.daemon().unregistered(holder.id());
      context.leases().endWithProcess(holder.id());
    }
  }

  /**
   * Starts the thread that serves a client. All work for the client has the client's file rights.
   *
   * @param owed the command that the previous daemon was running for the client, with the leases
   *     that the holder had before it; empty if there is none
   */
  private void serve(Client client, String owed) throws IOException {
    Runnable work =
        () -> {
          if (!owed.isEmpty()) {
            answer(client, owed);
          }
          FileCredentials.with(
              client.peer().fileCredentials(), new Conversation(context, commands, client));
        };
    String name = "sanlock " + client.slot();
    if (context.daemon().isOperator(client.peer())) {
      Thread.ofVirtual().name(name).start(work);
    } else if (threads.tryAcquire()) {
      ownThread().name(name).start(() -> runAndGiveBack(work));
    } else {
      context.clients().remove(client);
      throw new IOException("process " + client.pid() + ": former connections do not end");
    }
  }

  private void runAndGiveBack(Runnable work) {
    try {
      work.run();
    } finally {
      threads.release();
    }
  }

  private void answer(Client client, String owed) {
    HolderId holder = client.holder();
    int end = owed.indexOf(' ');
    int command = Integer.parseInt(owed.substring(0, end));
    ErrorCode result;
    try {
      boolean done = LeaseCommands.tookEffect(command, owed.substring(end + 1), known(holder));
      result = done ? ErrorCode.OK : ErrorCode.EAGAIN;
    } catch (LeaseException e) {
      result = e.code();
    }

    // Clear the memo first, or the next daemon would answer a second time.
    context.leases().remember(holder, "");
    try {
      client.send(WireMessage.result(Header.of(command), result.number()).encode());
    } catch (IOException e) {
      context.log(DEBUG, client, "the connection broke: " + e.getMessage());
    }
  }

  /** The holder's leases. Waits until the engine has finished resuming them. */
  private List<GrantedLease> known(HolderId holder) throws LeaseException {
    while (true) {
      try {
        return context.leases().inquire(holder);
      } catch (LeaseException e) {
        if (e.code() != ErrorCode.EBUSY) {
          throw e;
        }
        LockSupport.parkNanos(PAUSE.toNanos());
      }
    }
  }

  /** How many connections are open. */
  public int connections() {
    return context.clients().size();
  }

  /**
   * Stops accepting connections, and closes the open ones. The holders keep their leases.
   * Idempotent.
   */
  @Override
  public void close() {
    context.clients().close();
    listener.close();
    context.manager().removeListener(context.memory());
    context.clients().all().forEach(Client::disconnectPermanently);
  }
}
