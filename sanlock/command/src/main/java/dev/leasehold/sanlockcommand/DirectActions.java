// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlockcommand;

import dev.leasehold.console.HostPorts;
import dev.leasehold.engine.AreaCheck;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceFormat;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.server.IndexCommands;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WirePart;
import dev.leasehold.sanlock.wire.WireResource;
import java.util.List;
import java.util.Optional;

/**
 * {@code sanlock direct ACTION}: works on the storage itself, without a daemon (docs/spec/wire.md
 * 7.5). Errors are shown only as numbers.
 */
record DirectActions(Line line, SafeOutput out) {

  /** Performs the action, and returns its result code. */
  int act() {
    DirectLeases leases = new DirectLeases(line);
    return switch (line.action()) {
      case "init", "write" -> out.done("init", init());
      case "init_host" -> out.done("init", result(this::initHost));
      case "read_leader" -> new DirectLeader(line, out).read();
      case "write_leader" -> new DirectLeader(line, out).write();
      case "dump" -> line.target().map(at -> new DirectScan(line, at, out).dump()).orElse(1);
      case "next_free" ->
          line.target().map(at -> new DirectScan(line, at, out).nextFree()).orElse(1);
      case "acquire_id" -> out.done("acquire_id", ofLockspace(result(leases::changeHostId)));
      // The original sanlock command prints this misspelling.
      case "renew_id" -> out.done("rewew_id", ofLockspace(result(leases::changeHostId)));
      case "release_id" -> out.done("release_id", ofLockspace(result(leases::changeHostId)));
      case "acquire" -> out.done("acquire", result(leases::acquire));
      case "release" -> out.done("release", result(leases::release));
      default -> new IndexActions(line, out, DirectActions::onIndex).act();
    };
  }

  /** An operation on the storage. */
  @FunctionalInterface
  interface Work {
    void run() throws LeaseException;
  }

  /** Runs an operation, and returns 0 or its error code. */
  static int result(Work work) {
    try {
      work.run();
      return 0;
    } catch (LeaseException e) {
      return e.code().number();
    }
  }

  /** Maps ENOENT to ENODEV, which is the result for a lockspace that does not exist. */
  static int ofLockspace(int result) {
    return result == ErrorCode.ENOENT.number() ? ErrorCode.ENODEV.number() : result;
  }

  static LeaseManager engine() {
    return HostPorts.engine(EngineConfig.of(Name.of("direct")));
  }

  static String path(WireDisk disk) {
    return DirectDisk.absolute(disk.path().toString());
  }

  static ResourceLocation location(WireResource wire) {
    return new ResourceLocation(
        new ResourceId(wire.lockspace(), wire.name()),
        wire.disks().stream().map(disk -> new DiskLocation(path(disk), disk.offset())).toList());
  }

  /**
   * Runs a command on a resource index without acquiring the index's lease or joining the
   * lockspace. No other process may use the index meanwhile.
   */
  private static WireMessage onIndex(WireCommand command, int flags, WirePart... parts) {
    WireMessage request =
        WireMessage.request(command, flags | Flags.INDEX_NO_LOCKSPACE, 0, 0, List.of(parts));
    try {
      return new IndexCommands(engine().resourceIndexes(), AreaCheck.NONE).answer(command, request);
    } catch (LeaseException e) {
      return WireMessage.result(request.header(), e.code().number());
    }
  }

  private int init() {
    if (line.location().isEmpty() || line.flag('C')) {
      return ErrorCode.EINVAL.number(); // Leasehold does not create compare-and-write leases
    }
    if (line.sizeBits() != 0 && line.sizes().isEmpty()) {
      return ErrorCode.EPERM.number(); // only one of -Z and -A was given
    }
    int result = result(() -> format(line.location().orElseThrow()));
    return line.hasLockspacePath() ? ofLockspace(result) : result;
  }

  private void format(WireDisk location) throws LeaseException {
    LeaseManager engine = engine();
    String path = path(location);
    Optional<Geometry> given = line.sizes();
    Geometry sizes =
        given.isPresent() ? given.get() : engine.resourceIndexes().defaultGeometry(path);
    if (line.hasLockspacePath()) {
      Name name = line.lockspace().name();
      int ioTimeout = line.number('o', 0);
      LockspaceFormat format =
          new LockspaceFormat(name, path, location.offset(), sizes, ioTimeout, line.flag('N'));
      engine.lockspaces().formatLockspace(format);
    } else {
      ResourceLocation where = location(line.resources().getFirst());
      engine.leases().writeResource(where, sizes, line.number('n', 0), line.has('z'));
    }
  }

  private void initHost() throws LeaseException {
    WireLockspace wire = line.lockspace();
    if (!line.hasLockspacePath() || wire.hostId() == 0 || line.flag('C')) {
      throw ErrorCode.EINVAL.fault("it takes a path and a host id, and no compare-and-write");
    }
    LockspaceSpec where =
        new LockspaceSpec(wire.name(), wire.hostId(), path(wire.disk()), wire.disk().offset());
    Name name = Name.ofOwner(line.text('e').orElse(""));
    engine().lockspaces().initHost(where, line.longNumber('g'), name, line.number('o', 0));
  }
}
