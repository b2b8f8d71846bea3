// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlockcommand;

import dev.leasehold.sanlock.wire.CNumbers;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.LockspaceText;
import dev.leasehold.sanlock.wire.ResourceText;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireHost;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WireResource;
import dev.leasehold.sanlockcommand.Caller.Outcome;

/** {@code sanlock client read} (docs/spec/wire.md 7.4). */
record ReadAction(Line line, SafeOutput out, Caller caller) {
  private static final int EINVAL = -22;

  int read() {
    if (line.hasLockspacePath()) {
      return lockspace();
    }
    return line.resources().isEmpty() ? failed(EINVAL) : resource(line.resources().getFirst());
  }

  private int failed(int number) {
    out.println("read error " + number);
    return number;
  }

  private int lockspace() {
    WireLockspace asked = line.lockspace().withFlags(line.sizeBits());
    Outcome outcome = caller.ask(WireCommand.READ_LOCKSPACE, 0, 0, 0, asked);
    if (outcome.failed()) {
      return failed(outcome.number());
    }
    WireMessage reply = outcome.reply().orElseThrow();
    WireLockspace found = reply.first(WireLockspace.class);
    out.println("s " + LockspaceText.plain(found));
    if (line.debug()) {
      out.println("io_timeout " + reply.header().data2());
      sizes(found.flags());
    }
    return outcome.number();
  }

  private void sizes(int flags) {
    out.println("sector_size " + Flags.sectorSize(flags));
    out.println("align_size " + Flags.alignSize(flags));
  }

  private int resource(WireResource given) {
    WireResource asked = given.withFlags(given.flags() | line.sizeBits());
    WireCommand command =
        line.flag('h') ? WireCommand.READ_RESOURCE_OWNERS : WireCommand.READ_RESOURCE;
    Outcome outcome = caller.ask(command, 0, 0, 0, asked);
    if (outcome.failed()) {
      return failed(outcome.number());
    }
    WireResource found = outcome.all(WireResource.class).getFirst();
    out.println("r " + ResourceText.plain(found, asked.disks()));
    if (line.debug()) {
      sizes(found.flags());
    }
    boolean shared = Flags.has(found.flags(), Flags.RES_SHARED);
    for (WireHost host : outcome.all(WireHost.class)) {
      out.println(
          shared || host.timestamp() == 0
              ? CNumbers.print("h %s gen %s", host.hostId(), host.generation())
              : HostReport.text(host));
    }
    return outcome.number();
  }
}
