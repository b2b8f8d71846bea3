// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.client;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireEntry;
import dev.leasehold.sanlock.wire.WireIndex;
import java.io.IOException;
import java.util.List;
import java.util.OptionalLong;

/**
 * Resource indexes. Sanlock has none since version 5: its daemon is told by EOPNOTSUPP.
 * Thread-safe.
 */
public final class IndexClient {
  private final SanlockClient client;

  IndexClient(SanlockClient client) {
    this.client = client;
  }

  /** An index: its lockspace must be joined for everything but {@link #format}. */
  public record Index(Name lockspace, WireDisk place) {}

  /**
   * An entry.
   *
   * @param name empty if it is free
   * @param offset of the resource's lease, in bytes
   */
  public record Entry(Name name, long offset) {}

  /**
   * Writes an empty index over whatever is there.
   *
   * @param maxResources 0 for the default
   */
  public void format(Index index, Geometry sizes, int maxResources)
      throws IOException, SanlockException {
    int bits = Flags.ofSizes(sizes.sectorSize(), sizes.alignSize());
    WireIndex wire = new WireIndex(bits, maxResources, 0, index.lockspace, index.place);
    client.ask(WireCommand.FORMAT_RINDEX, 0, 0, 0, List.of(wire));
  }

  /** Makes the index anew from the leases that are found. */
  public void rebuild(Index index) throws IOException, SanlockException {
    client.ask(WireCommand.REBUILD_RINDEX, 0, 0, 0, List.of(wire(index)));
  }

  /**
   * Makes a lease in the first free place.
   *
   * @param numHosts room for host ids; 0 for all that fit
   * @return its offset
   * @throws SanlockException ENOENT the index is full; ACQUIRE_… another host works on it
   */
  public long create(Index index, Name resource, int numHosts)
      throws IOException, SanlockException {
    return ask(WireCommand.CREATE_RESOURCE, 0, numHosts, index, WireEntry.of(resource, 0)).offset();
  }

  /** Frees the first entry of that name and marks its lease as cleared. */
  public void delete(Index index, Name resource) throws IOException, SanlockException {
    ask(WireCommand.DELETE_RESOURCE, 0, 0, index, WireEntry.of(resource, 0));
  }

  /** Where a resource's lease is, if the index has it. */
  public OptionalLong find(Index index, Name resource) throws IOException, SanlockException {
    try {
      return OptionalLong.of(
          ask(WireCommand.LOOKUP_RINDEX, 0, 0, index, WireEntry.of(resource, 0)).offset());
    } catch (SanlockException e) {
      if (e.is(ErrorCode.ENOENT)) {
        return OptionalLong.empty();
      }
      throw e;
    }
  }

  /** What the index has for a place. */
  public Entry at(Index index, long offset) throws IOException, SanlockException {
    return ask(WireCommand.LOOKUP_RINDEX, 0, 0, index, WireEntry.of(Name.EMPTY, offset));
  }

  /** The first free place. */
  public long firstFree(Index index) throws IOException, SanlockException {
    return ask(WireCommand.LOOKUP_RINDEX, 0, 0, index, WireEntry.NONE).offset();
  }

  /** Records a name for a place. */
  public void add(Index index, Entry entry) throws IOException, SanlockException {
    WireEntry wire = WireEntry.of(entry.name, entry.offset);
    ask(WireCommand.UPDATE_RINDEX, Flags.INDEX_ADD, 0, index, wire);
  }

  /** Records that a place is free. */
  public void remove(Index index, long offset) throws IOException, SanlockException {
    WireEntry wire = WireEntry.of(Name.EMPTY, offset);
    ask(WireCommand.UPDATE_RINDEX, Flags.INDEX_REM, 0, index, wire);
  }

  private Entry ask(WireCommand command, int flags, int data2, Index index, WireEntry entry)
      throws IOException, SanlockException {
    WireEntry found =
        client.ask(command, flags, 0, data2, List.of(wire(index), entry)).first(WireEntry.class);
    return new Entry(found.name(), found.offset());
  }

  private static WireIndex wire(Index index) {
    return WireIndex.of(index.lockspace, index.place);
  }
}
