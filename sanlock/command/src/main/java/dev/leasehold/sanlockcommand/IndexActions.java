// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlockcommand;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireEntry;
import dev.leasehold.sanlock.wire.WireIndex;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WirePart;

/** The actions on resource indexes (docs/spec/wire.md 7.2). */
record IndexActions(Line line, SafeOutput out, Worker worker) {

  /** Carries out the index commands: either a daemon, or this process. */
  @FunctionalInterface
  interface Worker {
    WireMessage ask(WireCommand command, int flags, WirePart... parts);
  }

  int act() {
    String action = line.action();
    String what =
        action.equals("create") || action.equals("delete") ? action + "_resource" : action;
    WireIndex index = line.index();
    if (index.disk().path().isEmpty() && line.kind() == Line.Kind.CLIENT) {
      return out.done(what, ErrorCode.EINVAL.number());
    }
    WireMessage reply = ask(index);
    if (out.done(what, reply.result()) == 0
        && (action.equals("create") || action.equals("lookup"))) {
      WireEntry entry = reply.first(WireEntry.class);
      String name = entry.name().equals(Name.EMPTY) ? "-" : entry.name().toString();
      String offset = "offset " + Long.toUnsignedString(entry.offset());
      out.println(action.equals("lookup") ? "name " + name + " " + offset : offset);
    }
    return reply.result();
  }

  private WireMessage ask(WireIndex index) {
    WireIndex sized = new WireIndex(line.sizeBits(), 0, 0, index.lockspace(), index.disk());
    int change = line.has('z') ? Flags.INDEX_REM : Flags.INDEX_ADD;
    return switch (line.action()) {
      case "format" -> worker.ask(WireCommand.FORMAT_RINDEX, 0, sized);
      case "rebuild" -> worker.ask(WireCommand.REBUILD_RINDEX, 0, index);
      case "create" -> worker.ask(WireCommand.CREATE_RESOURCE, 0, index, line.entry());
      case "delete" -> worker.ask(WireCommand.DELETE_RESOURCE, 0, index, line.entry());
      case "lookup" -> worker.ask(WireCommand.LOOKUP_RINDEX, 0, index, line.entry());
      default -> worker.ask(WireCommand.UPDATE_RINDEX, change, index, line.entry());
    };
  }
}
