// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import static java.lang.System.Logger.Level.INFO;
import static java.lang.System.Logger.Level.WARNING;

import dev.leasehold.engine.HostView;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.KillPath;
import dev.leasehold.engine.resource.AcquireOptions.Choice;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.ForceMode;
import dev.leasehold.engine.resource.GrantedLease;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.LeaseOwners;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.Octets;
import dev.leasehold.sanlock.wire.RequestReader;
import dev.leasehold.sanlock.wire.ResourceText;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireHost;
import dev.leasehold.sanlock.wire.WireOptions;
import dev.leasehold.sanlock.wire.WirePart;
import dev.leasehold.sanlock.wire.WireProgram;
import dev.leasehold.sanlock.wire.WireResource;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;

/** Leases of registered clients, requests for them, lock values (docs/spec/wire.md 4.3 – 4.8). */
record LeaseCommands(ServerContext context) {

  private static final String NOT_HELD = "-";

  /**
   * The modes that a {@link #memo} can name. A command whose memo has another word counts as not
   * done.
   */
  private static final Set<String> MODES =
      Set.of(HoldMode.EXCLUSIVE.name(), HoldMode.SHARED.name());

  Answer acquire(Call call) throws LeaseException {
    Optional<Refusal> refusal = acquired(call);
    if (refusal.isPresent()) {
      throw new LeaseException(refusal.get().code(), refusal.get().message());
    }
    return call.done();
  }

  /**
   * ACQUIRE2: acquires one lease, and names its owner if it is refused (docs/spec/sanlock-5.md
   * 5.2).
   */
  Answer acquireOrTellOwner(Call call) throws LeaseException {
    if (call.header().data() != 1) {
      throw ErrorCode.EINVAL.fault(call.header().data() + " resources, this command acquires one");
    }
    Optional<Refusal> refusal = acquired(call);
    if (refusal.isEmpty()) {
      return call.done();
    }
    context.log(INFO, call.client(), "ACQUIRE2: " + refusal.get().message());
    List<? extends WirePart> owner = otherHost(refusal.get());
    int data2 = owner.isEmpty() ? 0 : call.header().data2();
    return call.reply(refusal.get().code().number(), data2, owner);
  }

  /**
   * Returns the first other host that the lease's records now name as an owner, and its name; empty
   * if none is known.
   */
  private List<? extends WirePart> otherHost(Refusal refusal) {
    boolean heldHere = refusal.code() == ErrorCode.EEXIST || refusal.code() == ErrorCode.EBUSY;
    if (!refusal.code().isInUse() || heldHere || refusal.lease().isEmpty()) {
      return List.of();
    }
    ResourceLocation where = refusal.lease().get().where();
    Name lockspace = where.id().lockspace();
    try {
      long own = context.lockspaces().find(lockspace).map(ls -> ls.spec().hostId()).orElse(0L);
      for (LeaseOwners.Owner owner : context.leases().readOwners(where).owners()) {
        if (owner.hostId() != own) {
          return described(lockspace, owner);
        }
      }
    } catch (LeaseException e) {
      // The owner is only extra information; the refusal is sent without it.
    }
    return List.of();
  }

  private List<? extends WirePart> described(Name lockspace, LeaseOwners.Owner owner)
      throws LeaseException {
    Optional<HostView> host =
        context.lockspaces().hosts(lockspace, OptionalLong.of(owner.hostId())).stream().findFirst();
    int state = host.map(seen -> seen.state().number()).orElse(0);
    return List.of(
        new WireHost(owner.hostId(), owner.generation(), owner.timestamp(), 0, state),
        Octets.of(host.map(HostView::ownerName).orElse(Name.EMPTY).bytes()));
  }

  /** Acquires the leases for the call's target, and returns the refusal if that fails. */
  private Optional<Refusal> acquired(Call call) throws LeaseException {
    Client target = call.target();
    Name name = call.request().first(WireOptions.class).ownerName();
    target.ownerName(name);
    List<WireResource> resources = call.request().all(WireResource.class);
    AcquireRequest request =
        LeaseTerms.request(resources, call.header().flags(), HolderLabel.command(name.toString()));
    request =
        new AcquireRequest(
            request.leases().stream().map(this::withCreation).toList(), request.options());
    List<ResourceId> ids = resources.stream().map(LeaseTerms::id).toList();
    if (Flags.has(target.restrictions(), Flags.RESTRICT_ALL)
        && context.daemon().mayRepeat(target.pid(), ids)) {
      request = new AcquireRequest(request.leases(), request.options().with(Choice.REENTRANT));
    }
    return switch (context.leases().acquire(target.holder(), request)) {
      case AcquireResult.Granted(List<GrantedLease> leases) -> {
        context.memory().granted(leases, target.pid());
        yield Optional.empty();
      }
      case AcquireResult.Refused(Refusal refusal) -> Optional.of(refusal);
    };
  }

  private LeaseRequest withCreation(LeaseRequest lease) {
    return context.daemon().createsLease(lease.where())
        ? lease.creating(CreatePolicy.DEFAULT)
        : lease;
  }

  Answer release(Call call) throws LeaseException {
    HolderId holder = call.target().holder();
    List<WireResource> resources = call.request().all(WireResource.class);
    List<ResourceId> ids = resources.stream().map(LeaseTerms::id).toList();
    if (call.has(Flags.RELEASE_NO_DISK)) {
      forget(call, holder, ids);
    } else if (call.has(Flags.RELEASE_ALL)) {
      context.leases().releaseAll(holder);
    } else if (call.has(Flags.RELEASE_ORPHAN)) {
      WireResource which = resources.getFirst();
      Optional<Name> name = which.name().isEmpty() ? Optional.empty() : Optional.of(which.name());
      return call.result(context.leases().releaseOrphans(which.lockspace(), name));
    } else if (call.has(Flags.RELEASE_RENAME)) {
      context.leases().releaseRenamed(holder, ids.getFirst(), resources.get(1).name());
    } else {
      context.leases().release(holder, ids);
    }
    return call.done();
  }

  private void forget(Call call, HolderId holder, List<ResourceId> ids) throws LeaseException {
    if (call.has(Flags.RELEASE_ORPHAN) || call.has(Flags.RELEASE_RENAME)) {
      throw ErrorCode.EINVAL.fault(
          "a lease is given another name, or an orphan released, on its disk");
    }
    List<ResourceId> all =
        context.leases().inquire(holder).stream().map(lease -> lease.where().id()).toList();
    context.leases().forget(holder, call.has(Flags.RELEASE_ALL) ? all : ids);
  }

  Answer inquire(Call call) throws LeaseException {
    List<GrantedLease> leases = context.leases().inquire(call.target().holder());
    if (leases.isEmpty()) {
      return call.done();
    }
    if (leases.stream().anyMatch(LeaseCommands::hasSpace)) {
      // A state string with spaces in names or paths could not be parsed. As in sanlock, the reply
      // has one meaningless byte instead (docs/spec/wire.md 4.7).
      return call.reply(ErrorCode.ELIBSCN.number(), leases.size(), List.of(Octets.of(new byte[1])));
    }
    return call.with(leases.size(), List.of(Octets.of(state(leases) + "\0")));
  }

  /** The leases of a holder in slot order; empty for no leases (docs/spec/wire.md 6.2 to 6.4). */
  static String state(List<GrantedLease> leases) {
    return leases.stream()
        .map(lease -> LeaseTerms.wire(lease.where(), lease.mode(), 0).withLver(lease.lver()))
        .map(ResourceText::print)
        .collect(Collectors.joining(" "));
  }

  /**
   * Describes the modes in which a holder has the leases that a command names, before the command
   * runs. This is journalled with every command, so it leaves out the holder's other leases, which
   * may be thousands.
   */
  static String memo(List<ResourceId> named, Function<ResourceId, Optional<HoldMode>> mode) {
    return named.stream()
        .map(id -> key(id) + ":" + mode.apply(id).map(HoldMode::name).orElse(NOT_HELD))
        .collect(Collectors.joining(" "));
  }

  private static String key(ResourceId id) {
    return URLEncoder.encode(id.toString(), StandardCharsets.UTF_8);
  }

  /**
   * Whether a holder's command took effect, judged by the leases that the holder had before it and
   * has now. A lease that was lost meanwhile must not make the command look successful.
   *
   * @param before the earlier leases, as {@link #memo} described them
   */
  static boolean tookEffect(int command, String before, List<GrantedLease> now) {
    Map<String, String> has = new HashMap<>();
    now.forEach(lease -> has.put(key(lease.where().id()), lease.mode().name()));
    WireCommand asked = WireCommand.ofNumber(command).orElseThrow();
    boolean acquire = asked == WireCommand.ACQUIRE || asked == WireCommand.ACQUIRE2;
    boolean changed = false;
    for (String lease : before.split(" ", -1)) {
      int end = lease.lastIndexOf(':');
      String was = lease.substring(end + 1);
      String is = has.getOrDefault(lease.substring(0, Math.max(0, end)), NOT_HELD);
      if (acquire && is.equals(NOT_HELD)) {
        return false; // The holder would write without this lease.
      }
      changed |=
          switch (asked) {
            case ACQUIRE, ACQUIRE2 -> was.equals(NOT_HELD);
            case RELEASE -> MODES.contains(was) && is.equals(NOT_HELD);
            case CONVERT -> MODES.contains(was) && MODES.contains(is) && !is.equals(was);
            default -> false;
          };
    }
    return changed;
  }

  private static boolean hasSpace(GrantedLease lease) {
    ResourceId id = lease.where().id();
    return id.lockspace().toString().contains(" ")
        || id.resource().toString().contains(" ")
        || lease.where().disks().stream().anyMatch(disk -> disk.path().contains(" "));
  }

  Answer convert(Call call) throws LeaseException {
    ResourceId id = LeaseTerms.id(call.resource());
    HoldMode mode = LeaseTerms.mode(call.resource());
    context.leases().convert(call.target().holder(), id, mode, call.has(Flags.OWNER_NOWAIT));
    return call.done();
  }

  Answer killPath(Call call) throws LeaseException {
    Client target = call.target();
    if (!target.equals(call.client())) {
      // sanlock hangs on this request, so no client can rely on it.
      throw ErrorCode.EINVAL.fault("a kill program can only be set for oneself");
    }
    WireProgram wanted = call.request().first(WireProgram.class);
    if (wanted.path().text().isEmpty()) {
      throw ErrorCode.EINVAL.fault("the program's path is not in UTF-8");
    }
    String program = wanted.path().toString();
    // Bytes beyond ASCII end the arguments, so ISO 8859-1 is enough to preserve them
    // (docs/spec/wire.md 4.3).
    String text = new String(wanted.arguments().bytes(), StandardCharsets.ISO_8859_1);
    boolean appendPid = target.appendPid(call.has(Flags.KILLPATH_PID));
    List<String> runner = context.daemon().runner(call.client().peer(), program);
    context.leases().setKillPath(target.holder(), new KillPath(program, text, appendPid, runner));
    if (!program.isEmpty()) {
      Thread.startVirtualThread(() -> probeKillProgram(call.client(), runner, program));
    }
    return call.done();
  }

  /**
   * Warns now if the kill program cannot be run, because nobody would notice when the leases are
   * lost. It is not an error: a client of sanlock may name a program that is installed later.
   */
  private void probeKillProgram(Client client, List<String> runner, String program) {
    if (!context.daemon().canRun(runner, program)) {
      String fault = "its kill program " + program + " cannot be run as the user who set it";
      String outcome = "when its leases are lost it will be killed without being asked to stop";
      context.log(WARNING, client, fault + ": " + outcome);
    }
  }

  Answer request(Call call) throws LeaseException {
    WireResource resource = call.resource();
    ForceMode mode =
        switch (call.header().data()) {
          case 0 -> ForceMode.NONE;
          case 1 -> ForceMode.FORCE;
          case 2 -> ForceMode.GRACEFUL;
          default ->
              throw ErrorCode.EINVAL.fault(
                  "force mode " + call.header().data() + ", expected 0, 1 or 2");
        };
    boolean next = resource.lver() == 0 && call.has(Flags.REQUEST_NEXT_LVER);
    OptionalLong lver = next ? OptionalLong.empty() : OptionalLong.of(resource.lver());
    context.leases().request(LeaseTerms.location(resource), lver, mode);
    return call.done();
  }

  Answer examine(Call call) throws LeaseException {
    context.leases().examine(LeaseTerms.id(call.resource()));
    return call.done();
  }

  Answer setLvb(Call call) throws LeaseException {
    byte[] value = call.request().first(Octets.class).bytes();
    context.leases().setLvb(LeaseTerms.id(call.resource()), value);
    return call.done();
  }

  Answer getLvb(Call call) throws LeaseException {
    int wanted = call.header().data2();
    boolean whole = wanted == 0 || Integer.compareUnsigned(wanted, RequestReader.MAX_VALUE) > 0;
    byte[] sector = context.leases().getLvb(LeaseTerms.id(call.resource()), 0);
    // sanlock reads beyond the value if more than a sector is requested; we do not.
    int length = whole ? sector.length : Math.min(wanted, sector.length);
    return call.with(0, List.of(Octets.of(sector, 0, length)));
  }
}
