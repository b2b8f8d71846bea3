// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlockcommand;

import dev.leasehold.engine.HostState;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.CNumbers;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireHost;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WireState;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** {@code host_status}, {@code renewal} and {@code gets} (docs/spec/wire.md 7.4). */
record HostReport(Line line, SafeOutput out, Caller caller) {
  private static final int STATE_BITS = 0xF;

  int hostStatus() {
    if (line.has('s')) {
      return hosts(line.lockspace().name());
    }
    WireMessage all = caller.ask(WireCommand.STATUS, 0, WireState.LOCKSPACE, 0);
    for (WireState state : all.all(WireState.class)) {
      if (state.type() == WireState.LOCKSPACE) {
        out.println("lockspace " + state.name());
        int _ = hosts(state.name());
      }
    }
    return all.result();
  }

  private WireMessage ask(WireCommand command, Name lockspace) {
    return caller.ask(command, 0, WireLockspace.named(lockspace));
  }

  private int hosts(Name lockspace) {
    WireMessage reply = ask(WireCommand.HOST_STATUS, lockspace);
    for (WireState state : reply.all(WireState.class)) {
      out.println(state.data32() + " timestamp " + Long.toUnsignedString(state.data64()));
      if (line.debug()) {
        StatusReport.printProperties(state, out);
      }
    }
    return reply.result();
  }

  int renewals() {
    WireMessage reply = ask(WireCommand.RENEWAL, line.lockspace().name());
    reply.all(WireState.class).forEach(state -> out.println(state.text()));
    return reply.result();
  }

  int gets() {
    WireMessage reply = caller.ask(WireCommand.GET_LOCKSPACES, 0);
    if (reply.result() < 0) {
      out.println("gets error " + reply.result());
    } else {
      reply.all(WireLockspace.class).forEach(this::lockspace);
    }
    return reply.result();
  }

  private void lockspace(WireLockspace lockspace) {
    String change =
        Flags.has(lockspace.flags(), Flags.LS_ADD)
            ? "ADD "
            : Flags.has(lockspace.flags(), Flags.LS_REM) ? "REM " : "";
    String expiry = Flags.has(lockspace.flags(), Flags.LS_NO_TIMEOUT) ? "NO_TIMEOUT " : "";
    out.println("s " + lockspace.text(false) + " " + change + expiry);
    if (line.flag('h')) {
      hostLines(lockspace.name());
    }
  }

  private void hostLines(Name lockspace) {
    WireMessage reply = ask(WireCommand.GET_HOSTS, lockspace);
    if (reply.result() == ErrorCode.EAGAIN.number()) {
      out.println("hosts not ready");
    } else if (reply.result() < 0) {
      out.println("hosts error " + reply.result());
    } else {
      reply.all(WireHost.class).forEach(host -> out.println(text(host) + " " + state(host)));
    }
  }

  /** A host with its generation and timestamp. */
  static String text(WireHost host) {
    return CNumbers.print(
        "h %s gen %s timestamp %s", host.hostId(), host.generation(), host.timestamp());
  }

  /** Describes the owner of a lease that was refused. */
  static String ownerText(WireHost host, Name hostName) {
    String numbers = "host_id %s generation %s timestamp %s state ";
    return CNumbers.print(numbers, host.hostId(), host.generation(), host.timestamp())
        + (state(host) + " name " + hostName);
  }

  private static String state(WireHost host) {
    return Stream.of(HostState.values())
        .filter(state -> state.number() == (host.flags() & STATE_BITS))
        .map(HostState::name)
        .collect(Collectors.joining());
  }
}
