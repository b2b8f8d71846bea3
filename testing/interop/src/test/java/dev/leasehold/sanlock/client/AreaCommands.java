// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.client;

import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireHost;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WirePart;
import dev.leasehold.sanlock.wire.WireResource;
import java.io.IOException;
import java.util.List;
import java.util.Optional;

/** Lease areas on storage, made and read by the daemon. Thread-safe. */
public final class AreaCommands {
  private final SanlockClient client;

  AreaCommands(SanlockClient client) {
    this.client = client;
  }

  /**
   * What lockspace is at a place.
   *
   * @param ioTimeout seconds, as recorded
   */
  public record LockspaceFound(WireLockspace lockspace, Optional<Geometry> sizes, int ioTimeout) {}

  /** What resource is at a place. */
  public record ResourceFound(Name lockspace, Name name, long lver, Optional<Geometry> sizes) {}

  /**
   * Who has a lease, according to the disk.
   *
   * @param lver its version
   * @param owners host ids with their generations; the timestamp is 0 for those that share it
   */
  public record Owners(long lver, boolean shared, List<WireHost> owners) {
    /** Copies the list. */
    public Owners {
      owners = List.copyOf(owners);
    }
  }

  /**
   * How lease areas on a device are aligned, in bytes.
   *
   * @throws SanlockException ENODEV it cannot be opened
   */
  public int align(String path) throws IOException, SanlockException {
    List<? extends WirePart> body = List.of(WireDisk.of(path, 0));
    return client.ask(WireCommand.ALIGN, 0, 0, 0, body).header().data();
  }

  /**
   * Writes an empty lockspace over whatever is there.
   *
   * @param sizes empty for those of the device
   * @param ioTimeout seconds to record; 0 for the daemon's default
   * @throws SanlockException ENODEV it cannot be opened; I/O
   */
  public void writeLockspace(Name name, WireDisk location, Optional<Geometry> sizes, int ioTimeout)
      throws IOException, SanlockException {
    List<? extends WirePart> body =
        List.of(new WireLockspace(name, 0, sizes.map(AreaCommands::bits).orElse(0), location));
    client.ask(WireCommand.WRITE_LOCKSPACE, 0, 0, ioTimeout, body);
  }

  /**
   * Writes a resource that was never acquired over whatever is there.
   *
   * @param sizes empty for those of the device
   * @param numHosts room for host ids; 0 for all that fit
   * @param cleared mark it as taken away instead
   * @throws SanlockException ENOENT it cannot be opened; I/O
   */
  public void writeResource(
      WireResource resource, Optional<Geometry> sizes, int numHosts, boolean cleared)
      throws IOException, SanlockException {
    WireResource wire = resource.withFlags(sizes.map(AreaCommands::bits).orElse(0));
    int flags = cleared ? Flags.WRITE_CLEAR : 0;
    client.ask(WireCommand.WRITE_RESOURCE, flags, numHosts, numHosts, List.of(wire));
  }

  private static int bits(Geometry sizes) {
    return Flags.ofSizes(sizes.sectorSize(), sizes.alignSize());
  }

  private static Optional<Geometry> sizes(int flags) {
    return Geometry.of(Flags.sectorSize(flags), Flags.alignSize(flags));
  }

  /**
   * Reads what lockspace is at a place.
   *
   * @throws SanlockException LEADER_MAGIC nothing is there; ENODEV; I/O
   */
  public LockspaceFound readLockspace(WireDisk location) throws IOException, SanlockException {
    WireLockspace any = new WireLockspace(Name.EMPTY, 0, 0, location);
    WireMessage reply = client.ask(WireCommand.READ_LOCKSPACE, 0, 0, 0, List.of(any));
    WireLockspace found = reply.first(WireLockspace.class);
    return new LockspaceFound(found, sizes(found.flags()), reply.header().data2());
  }

  /**
   * Reads what resource is at a place.
   *
   * @throws SanlockException LEADER_MAGIC nothing is there, or it was cleared; ENOENT; I/O
   */
  public ResourceFound readResource(WireDisk location) throws IOException, SanlockException {
    WireResource any = WireResource.of(Name.EMPTY, Name.EMPTY, List.of(location));
    WireMessage reply = client.ask(WireCommand.READ_RESOURCE, 0, 0, 0, List.of(any));
    WireResource found = reply.first(WireResource.class);
    return new ResourceFound(found.lockspace(), found.name(), found.lver(), sizes(found.flags()));
  }

  /**
   * Reads who has a lease. Nobody looks whether they are alive.
   *
   * @throws SanlockException LEADER_LOCKSPACE, LEADER_RESOURCE other names are there
   */
  public Owners readOwners(WireResource resource) throws IOException, SanlockException {
    WireMessage reply = client.ask(WireCommand.READ_RESOURCE_OWNERS, 0, 0, 0, List.of(resource));
    WireResource found = reply.first(WireResource.class);
    return new Owners(
        found.lver(), Flags.has(found.flags(), Flags.RES_SHARED), reply.all(WireHost.class));
  }
}
