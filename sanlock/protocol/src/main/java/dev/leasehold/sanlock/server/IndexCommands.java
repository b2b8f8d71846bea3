// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.engine.AreaCheck;
import dev.leasehold.engine.rindex.IndexEntry;
import dev.leasehold.engine.rindex.IndexLocation;
import dev.leasehold.engine.rindex.ResourceIndexes;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.Header;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireEntry;
import dev.leasehold.sanlock.wire.WireIndex;
import dev.leasehold.sanlock.wire.WireMessage;
import java.util.List;
import java.util.Optional;

/**
 * The commands on a resource index (docs/spec/wire.md 4.26), both for clients of a daemon and for a
 * command line that works without one.
 *
 * @param guard protects areas that must not be overwritten
 */
public record IndexCommands(ResourceIndexes indexes, AreaCheck guard) {

  /**
   * Carries out one of the commands.
   *
   * @throws LeaseException whose code becomes the result
   */
  public WireMessage answer(WireCommand command, WireMessage request) throws LeaseException {
    Header header = request.header();
    WireIndex index = request.first(WireIndex.class);
    String path = LeaseTerms.pathSomewhere(index.disk());
    IndexLocation location = new IndexLocation(index.lockspace(), path, index.disk().offset());
    boolean alone = Flags.has(header.flags(), Flags.INDEX_NO_LOCKSPACE);
    if (command == WireCommand.FORMAT_RINDEX) {
      Optional<Geometry> wanted = LeaseTerms.wantedSizes(index.flags());
      Geometry geometry = wanted.isPresent() ? wanted.get() : indexes.defaultGeometry(path);
      indexes.format(location, geometry, index.maxResources(), guard);
      return WireMessage.result(header, 0);
    }
    if (command == WireCommand.REBUILD_RINDEX) {
      indexes.rebuild(location, alone);
      return WireMessage.result(header, 0);
    }
    WireEntry entry = request.first(WireEntry.class);
    return switch (command) {
      case CREATE_RESOURCE -> {
        long numHosts = Integer.toUnsignedLong(header.data2());
        long offset = indexes.create(location, entry.name(), numHosts, guard);
        yield reply(header, 0, Name.EMPTY, offset);
      }
      case DELETE_RESOURCE -> {
        indexes.delete(location, entry.name(), guard);
        yield reply(header, 0, Name.EMPTY, 0);
      }
      case LOOKUP_RINDEX -> {
        IndexEntry found =
            indexes.lookUp(location, new IndexEntry(entry.name(), entry.offset()), alone);
        boolean differs =
            entry.offset() != 0 && !entry.name().isEmpty() && !entry.name().sameName(found.name());
        yield reply(
            header, differs ? ErrorCode.RINDEX_DIFF.number() : 0, found.name(), found.offset());
      }
      default -> update(location, header, entry, alone);
    };
  }

  private WireMessage update(IndexLocation location, Header header, WireEntry wanted, boolean alone)
      throws LeaseException {
    boolean add = Flags.has(header.flags(), Flags.INDEX_ADD);
    boolean complete = wanted.offset() != 0 && (!add || !wanted.name().isEmpty());
    if ((!add && !Flags.has(header.flags(), Flags.INDEX_REM)) || !complete) {
      // A fault of the index itself is reported first.
      indexes.check(location, alone);
      throw ErrorCode.EINVAL.fault(
          "an update adds a name at an offset, or removes what is at an offset");
    }
    Name name = add ? wanted.name() : Name.EMPTY;
    indexes.put(location, new IndexEntry(name, wanted.offset()), alone);
    return reply(header, 0, name, add ? wanted.offset() : 0);
  }

  private static WireMessage reply(Header request, int result, Name name, long offset) {
    return WireMessage.sized(request.reply(result), List.of(WireEntry.of(name, offset)));
  }
}
