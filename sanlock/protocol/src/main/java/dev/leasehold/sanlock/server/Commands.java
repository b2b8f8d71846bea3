// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import static java.lang.System.Logger.Level.DEBUG;
import static java.lang.System.Logger.Level.ERROR;
import static java.lang.System.Logger.Level.INFO;
import static java.lang.System.Logger.Level.WARNING;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.linux.Account;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.Header;
import dev.leasehold.sanlock.wire.MalformedRequestException;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireEntry;
import dev.leasehold.sanlock.wire.WireHost;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WirePart;
import dev.leasehold.sanlock.wire.WireResource;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;

/**
 * How each command is carried out, and what the server checks first (docs/spec/wire.md 1.6, 3).
 * Root and operators may give every command, and other users only the read-only commands.
 */
final class Commands {
  /** The read-only commands: they change nothing, and open no file that the client names. */
  private static final Set<WireCommand> READ_ONLY =
      EnumSet.of(
          WireCommand.VERSION,
          WireCommand.STATUS,
          WireCommand.HOST_STATUS,
          WireCommand.RENEWAL,
          WireCommand.LOG_DUMP,
          WireCommand.INQUIRE,
          WireCommand.INQ_LOCKSPACE,
          WireCommand.GET_LOCKSPACES,
          WireCommand.GET_HOSTS);

  private final ServerContext context;
  private final Map<WireCommand, Rule> rules = new EnumMap<>(WireCommand.class);

  /** How a command relates to its connection. */
  private enum Kind {
    /** The command concerns the connection itself. */
    SESSION,
    /** The command concerns a registered client: this connection, or one that the request names. */
    TIED,
    /** The command's number becomes the connection's owner name. */
    NUMBERED,
    /** The command's name becomes the connection's owner name. */
    NAMED,
    /**
     * Like {@link #NAMED}, and the connection is closed after the reply unless it is registered.
     */
    LAST
  }

  /** Carries out one command. If it throws, the exception's code becomes the result. */
  @FunctionalInterface
  private interface Handler {
    Answer answer(Call call) throws LeaseException;
  }

  private record Rule(Kind kind, Handler work) {}

  Commands(ServerContext context) {
    this.context = context;
    SessionCommands session = new SessionCommands(context);
    put(Kind.SESSION, WireCommand.REGISTER, session::register);
    put(Kind.SESSION, WireCommand.RESTRICT, session::restrict);
    put(Kind.SESSION, WireCommand.VERSION, session::version);
    LeaseCommands leases = new LeaseCommands(context);
    put(Kind.TIED, WireCommand.ACQUIRE, leases::acquire);
    put(Kind.TIED, WireCommand.ACQUIRE2, leases::acquireOrTellOwner);
    put(Kind.TIED, WireCommand.RELEASE, leases::release);
    put(Kind.TIED, WireCommand.INQUIRE, leases::inquire);
    put(Kind.TIED, WireCommand.CONVERT, leases::convert);
    put(Kind.TIED, WireCommand.KILLPATH, leases::killPath);
    put(Kind.NUMBERED, WireCommand.REQUEST, leases::request);
    put(Kind.NUMBERED, WireCommand.EXAMINE_RESOURCE, leases::examine);
    put(Kind.NUMBERED, WireCommand.SET_LVB, leases::setLvb);
    put(Kind.NUMBERED, WireCommand.GET_LVB, leases::getLvb);
    LockspaceCommands lockspaces = new LockspaceCommands(context);
    put(Kind.NAMED, WireCommand.ADD_LOCKSPACE, lockspaces::add);
    put(Kind.NAMED, WireCommand.REM_LOCKSPACE, lockspaces::remove);
    put(Kind.NAMED, WireCommand.INQ_LOCKSPACE, lockspaces::inquire);
    put(Kind.NUMBERED, WireCommand.EXAMINE_LOCKSPACE, lockspaces::examine);
    put(Kind.NUMBERED, WireCommand.SET_HOST, lockspaces::setHost);
    put(Kind.NUMBERED, WireCommand.SET_EVENT, lockspaces::setEvent);
    put(Kind.LAST, WireCommand.SET_CONFIG, lockspaces::setConfig);
    put(Kind.LAST, WireCommand.GET_LOCKSPACES, lockspaces::list);
    put(Kind.LAST, WireCommand.GET_HOSTS, lockspaces::hosts);
    DiskCommands disks = new DiskCommands(context);
    put(Kind.NUMBERED, WireCommand.ALIGN, disks::align);
    put(Kind.NUMBERED, WireCommand.WRITE_LOCKSPACE, disks::writeLockspace);
    put(Kind.NUMBERED, WireCommand.WRITE_RESOURCE, disks::writeResource);
    put(Kind.NUMBERED, WireCommand.READ_LOCKSPACE, call -> disks.readLockspace(call, false));
    put(Kind.NUMBERED, WireCommand.READ_LOCKSPACE_HOST, call -> disks.readLockspace(call, true));
    put(Kind.NUMBERED, WireCommand.INIT_LOCKSPACE_HOST, disks::initHost);
    put(Kind.NUMBERED, WireCommand.READ_RESOURCE, disks::readResource);
    put(Kind.NUMBERED, WireCommand.READ_RESOURCE_OWNERS, disks::readOwners);
    StatusCommands status = new StatusCommands(context);
    put(Kind.LAST, WireCommand.STATUS, status::status);
    put(Kind.LAST, WireCommand.HOST_STATUS, status::hosts);
    put(Kind.LAST, WireCommand.RENEWAL, status::renewal);
    put(Kind.LAST, WireCommand.LOG_DUMP, status::log);
    put(Kind.LAST, WireCommand.REG_EVENT, context.events()::register);
    put(Kind.LAST, WireCommand.END_EVENT, context.events()::end);
    put(Kind.LAST, WireCommand.SHUTDOWN, session::shutdown);
    put(Kind.NUMBERED, WireCommand.SHUTDOWN_WAIT, session::shutdownAndWait);

    IndexCommands indexes = new IndexCommands(context.indexes(), context.guard());
    for (WireCommand one : EnumSet.range(WireCommand.FORMAT_RINDEX, WireCommand.REBUILD_RINDEX)) {
      put(Kind.NUMBERED, one, call -> new Answer.Reply(indexes.answer(one, call.request())));
    }
  }

  private void put(Kind kind, WireCommand command, Handler work) {
    rules.put(command, new Rule(kind, work));
  }

  private Rule rule(WireCommand command) {
    return Objects.requireNonNull(rules.get(command));
  }

  /** Whether the connection is closed after the reply, unless it is registered. */
  boolean isLast(WireCommand command) {
    return rule(command).kind() == Kind.LAST;
  }

  /** The owner name that the connection gets with this command; empty if it keeps its name. */
  Optional<String> ownerName(WireCommand command) {
    return switch (rule(command).kind()) {
      case SESSION, TIED -> Optional.empty();
      case NUMBERED -> Optional.of("cmd" + command.number());
      case NAMED, LAST -> Optional.of(command.name().toLowerCase(Locale.ROOT));
    };
  }

  /** Carries out a request. */
  Answer answer(WireCommand command, Client client, WireMessage request) {
    try {
      requirePermission(client, command);
      LeaseTerms.requireKnown(command.unknownFlags(request.header().flags()), "command", command);
      Call call = new Call(client, target(command, client, request.header()), request);
      // Anybody may send INQUIRE, so it must not block the holder's own commands.
      return rule(command).kind() == Kind.TIED && command != WireCommand.INQUIRE
          ? claimed(command, call)
          : rule(command).work().answer(call);
    } catch (LeaseException e) {
      return failed(command, client, request, e);
    } catch (RuntimeException e) {
      context.log(ERROR, client, command + " failed by a fault in the daemon: " + e);
      return errorReply(command, request, ErrorCode.EINVAL);
    }
  }

  private void requirePermission(Client client, WireCommand command) throws LeaseException {
    if (!READ_ONLY.contains(command) && !context.daemon().isOperator(client.peer())) {
      String user = Account.name(client.peer().uid());
      throw ErrorCode.EPERM.fault(
          ("user %s has read-only access; to let that user change everything and hold leases, add"
               + " the line \"operator = %s\" to /etc/sanlock/sanlock.conf and restart the daemon")
              .formatted(user, user));
    }
  }

  private Answer failed(WireCommand command, Client client, WireMessage request, LeaseException e) {
    boolean denied = e.code() == ErrorCode.EPERM;
    boolean usual =
        switch (command) {
          case READ_LOCKSPACE -> denied; // "leasehold status" tries this for every user
          case READ_RESOURCE -> e.code() == ErrorCode.LEADER_MAGIC; // lvmlockd seeks a free area
          case REGISTER -> denied; // The next command is refused and logged, too.
          default -> false;
        };
    // A lookup that finds nothing is not worth logging.
    usual |= e.code() == ErrorCode.ENOENT || e.code() == ErrorCode.EINPROGRESS;
    String message = command + ": " + e.getMessage();
    System.Logger.Level level = denied ? WARNING : INFO;
    context.log(usual || !client.noteRefusal(message) ? DEBUG : level, client, message);
    return switch (command) {
      case REGISTER, SHUTDOWN -> Answer.Reply.NO_REPLY; // Clients read no reply to these commands.
      default -> errorReply(command, request, e.code());
    };
  }

  /**
   * Builds the reply for an error. Some commands reply with a body even then, which echoes the
   * request (docs/spec/wire.md 4.17, 4.26).
   */
  private static Answer errorReply(WireCommand command, WireMessage request, ErrorCode code) {
    List<WireResource> resources = request.all(WireResource.class);
    WireResource resource =
        resources.isEmpty()
            ? WireResource.of(Name.EMPTY, Name.EMPTY, List.of())
            : resources.getFirst();
    List<? extends WirePart> echo =
        switch (command) {
          case READ_LOCKSPACE -> request.parts();
          case READ_LOCKSPACE_HOST -> List.of(request.first(WireLockspace.class), WireHost.NONE);
          case READ_RESOURCE, READ_RESOURCE_OWNERS -> List.of(resource.withoutDisks());
          case CREATE_RESOURCE, DELETE_RESOURCE, LOOKUP_RINDEX, UPDATE_RINDEX ->
              List.of(WireEntry.NONE);
          default -> List.of();
        };
    return new Answer.Reply(WireMessage.sized(request.header().reply(code.number()), echo));
  }

  /** Runs a command while no other command may run for its target. */
  private Answer claimed(WireCommand command, Call call) throws LeaseException {
    Client target = call.target();
    if (!target.claim(command.number())) {
      throw busy(target);
    }
    try {
      return target.equals(call.client()) ? owed(command, call) : rule(command).work().answer(call);
    } finally {
      if (target.release()) {
        context.clients().remove(target);
      }
    }
  }

  /**
   * Runs a command whose reply the holder itself waits for. If this daemon is killed, the next one
   * must answer it, so the holder's earlier leases are recorded: they show whether the command took
   * effect.
   */
  private Answer owed(WireCommand command, Call call) throws LeaseException {
    HolderId holder = call.target().holder();
    context.leases().remember(holder, command.number() + " " + memo(command, call));
    try {
      return rule(command).work().answer(call);
    } finally {
      context.leases().remember(holder, "");
    }
  }

  /**
   * Describes the modes in which the holder has the leases that the command names. The result is
   * empty if the holder is ending, and then the command fails.
   */
  private String memo(WireCommand command, Call call) {
    HolderId holder = call.target().holder();
    try {
      List<ResourceId> named =
          command == WireCommand.RELEASE && call.has(Flags.RELEASE_ALL)
              ? context.leases().inquire(holder).stream().map(one -> one.where().id()).toList()
              : call.request().all(WireResource.class).stream().map(LeaseTerms::id).toList();
      return LeaseCommands.memo(named, id -> context.leases().modeOf(holder, id));
    } catch (LeaseException e) {
      return "";
    }
  }

  /**
   * The client that a command is for. Throws EBUSY if another command is running for that client.
   */
  private Client target(WireCommand command, Client client, Header header) throws LeaseException {
    if (rule(command).kind() != Kind.TIED) {
      return client;
    }
    Client target = named(client, header);
    if (!target.idle()) {
      throw busy(target);
    }
    return target;
  }

  private Client named(Client client, Header header) throws LeaseException {
    int named = header.data2();
    boolean own = named == Header.OWN_REGISTRATION;
    if (!own && !Flags.has(header.flags(), Flags.FOR_CLIENT_ID)) {
      Optional<Client> process = context.clients().registered(named);
      return process.orElseThrow(
          () -> ErrorCode.ESRCH.fault("process " + named + " is not registered"));
    }
    Optional<Client> connection = own ? Optional.of(client) : context.clients().inSlot(named);
    if (connection.isEmpty() || !connection.get().registered()) {
      throw ErrorCode.EBUSY.fault(
          (own ? "this connection" : "connection " + named) + " is not registered");
    }
    return connection.get();
  }

  private static LeaseException busy(Client target) {
    return ErrorCode.EBUSY.fault(
        "another command is running for process " + target.pid() + ", or it is being forgotten");
  }

  /**
   * Answers a request with a malformed body. The server's own checks of rights and target come
   * first (docs/spec/wire.md 1.6).
   */
  Answer refusal(
      WireCommand command, Client client, Header header, MalformedRequestException malformed) {
    WireMessage request = new WireMessage(header, malformed.resource().stream().toList());
    try {
      requirePermission(client, command);
      Client _ = target(command, client, header);
    } catch (LeaseException e) {
      return failed(command, client, new WireMessage(header, List.of()), e);
    }
    context.log(INFO, client, command + ": " + malformed.detail());
    return errorReply(command, request, malformed.code());
  }
}
