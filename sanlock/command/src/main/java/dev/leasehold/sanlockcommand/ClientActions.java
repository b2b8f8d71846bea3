// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlockcommand;

import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.CNumbers;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.Header;
import dev.leasehold.sanlock.wire.Octets;
import dev.leasehold.sanlock.wire.ResourceText;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireHost;
import dev.leasehold.sanlock.wire.WireHostEvent;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WirePart;
import dev.leasehold.sanlock.wire.WireRecord;
import dev.leasehold.sanlock.wire.WireResource;

/**
 * {@code sanlock client ACTION} (docs/spec/wire.md 7.2). Each action prints what it does, sends its
 * request, and prints the result code. The exit code is 0 if that result is 0.
 */
record ClientActions(Line line, SafeOutput out, Caller caller) {
  private static final int EINVAL = -22;
  private static final int PROTOCOL_MAJOR_SHIFT = 16;
  private static final int DEFAULT_IO_TIMEOUT = 10;
  private static final int CONFIG_IO_TIMEOUT = 16;
  private static final int DEAD_EXT = 1;

  /** Performs the action, and returns its result code. */
  int act() {
    return switch (line.action()) {
      case "status" -> new StatusReport(line, out, caller).print();
      case "host_status" -> new HostReport(line, out, caller).hostStatus();
      case "renewal" -> new HostReport(line, out, caller).renewals();
      case "gets" -> new HostReport(line, out, caller).gets();
      case "log_dump" -> logDump();
      case "version" -> version();
      case "shutdown" -> shutdown();
      case "init", "write" -> init();
      case "read" -> read();
      case "align" -> {
        out.println("align");
        yield ask("align", WireCommand.ALIGN, 0, 0, 0, line.lockspace().disk());
      }
      case "add_lockspace" -> addLockspace();
      case "inq_lockspace" -> lockspace("inq_lockspace", WireCommand.INQ_LOCKSPACE);
      case "rem_lockspace" -> lockspace("rem_lockspace", WireCommand.REM_LOCKSPACE);
      case "set_event" -> setEvent();
      case "set_config" -> setConfig();
      case "set_host" -> setHost();
      case "init_host" -> initHost();
      case "request" -> request();
      case "examine" -> examine();
      case "format", "rebuild", "create", "delete", "lookup", "update" ->
          new IndexActions(line, out, caller::ask).act();
      default -> new HolderActions(line, out, caller).act();
    };
  }

  /** Sends a request, and prints and returns its result code. */
  private int ask(
      String what, WireCommand command, int flags, int data, int data2, WirePart... parts) {
    return out.done(what, caller.ask(command, flags, data, data2, parts).result());
  }

  private int logDump() {
    WireMessage reply = caller.ask(WireCommand.LOG_DUMP, 0);
    // Printed with escapes, because the log of another daemon may contain control characters.
    reply.all(Octets.class).forEach(text -> out.print(text + "\n"));
    return reply.result();
  }

  private int version() {
    WireMessage reply = caller.ask(WireCommand.VERSION, 0);
    Header header = reply.header();
    if (!header.hasMagic()) {
      out.println("daemon version error " + reply.result());
    }
    out.println("client version " + versionText(SanlockCommand.VERSION_NUMBER));
    out.println("daemon version " + versionText(header.data2()));
    out.println("client socket protocol " + protocolText(Header.VERSION));
    out.println("daemon socket protocol " + protocolText(header.version()));
    return 0;
  }

  private static String versionText(int version) {
    return "%d.%d.%d (0x%08x)"
        .formatted(version >>> 24, version >>> 16 & 0xFF, version >>> 8 & 0xFF, version);
  }

  private static String protocolText(int version) {
    return (version >>> PROTOCOL_MAJOR_SHIFT) + "." + (version & 0xFFFF);
  }

  private int shutdown() {
    int force = line.number('f', 0);
    int wait = line.number('w', 0);
    out.println("shutdown force " + force + " wait " + wait);
    return ask(
        "shutdown", wait == 0 ? WireCommand.SHUTDOWN : WireCommand.SHUTDOWN_WAIT, 0, force, 0);
  }

  private int init() {
    out.println("init");
    // Whether to use compare-and-write leases. Without -C the daemon decides.
    int caw = !line.has('C') ? 0 : line.flag('C') ? Flags.WRITE_USE_CAW : Flags.WRITE_NO_CAW;
    int sizes = line.sizeBits();
    if (line.hasLockspacePath()) {
      int expiry = line.flag('N') ? Flags.LS_NO_TIMEOUT : 0;
      WireLockspace lockspace = line.lockspace().withFlags(sizes | expiry);
      return ask("init", WireCommand.WRITE_LOCKSPACE, caw, 0, line.number('o', 0), lockspace);
    }
    if (line.location().isEmpty()) {
      return out.done("init", EINVAL);
    }
    // libsanlock puts max_hosts where the daemon looks for num_hosts (docs/spec/wire.md 4.16).
    return ask(
        "init",
        WireCommand.WRITE_RESOURCE,
        caw | (line.has('z') ? Flags.WRITE_CLEAR : 0),
        line.number('m', 0),
        line.number('n', 0),
        line.resources().getFirst().withFlags(sizes));
  }

  private int read() {
    int result =
        line.hasLockspacePath()
            ? readLockspace()
            : line.resource().map(this::readResource).orElse(EINVAL);
    if (result < 0) {
      out.println("read error " + result);
    }
    return result;
  }

  private int readLockspace() {
    WireLockspace asked = line.lockspace().withFlags(line.sizeBits());
    WireMessage reply = caller.ask(WireCommand.READ_LOCKSPACE, 0, asked);
    if (reply.result() >= 0) {
      WireLockspace found = reply.first(WireLockspace.class);
      out.println("s " + found.text(false));
      if (line.debug()) {
        out.println("io_timeout " + reply.header().data2());
        printSizes(found.flags());
      }
    }
    return reply.result();
  }

  private void printSizes(int flags) {
    out.println("sector_size " + Flags.sectorSize(flags));
    out.println("align_size " + Flags.alignSize(flags));
  }

  private int readResource(WireResource given) {
    WireResource asked = given.withFlags(given.flags() | line.sizeBits());
    WireCommand command =
        line.flag('h') ? WireCommand.READ_RESOURCE_OWNERS : WireCommand.READ_RESOURCE;
    WireMessage reply = caller.ask(command, 0, asked);
    if (reply.result() < 0) {
      return reply.result();
    }
    WireResource found = reply.first(WireResource.class);
    out.println("r " + ResourceText.plain(found, asked.disks()));
    if (line.debug()) {
      printSizes(found.flags());
    }
    boolean shared = Flags.has(found.flags(), Flags.RES_SHARED);
    for (WireHost host : reply.all(WireHost.class)) {
      out.println(
          shared || host.timestamp() == 0
              ? CNumbers.print("h %s gen %s", host.hostId(), host.generation())
              : HostReport.text(host));
    }
    return reply.result();
  }

  private int initHost() {
    out.println("init_host");
    WireLockspace lockspace = line.lockspace();
    if (!line.hasLockspacePath() || lockspace.hostId() == 0) {
      return out.done("init_host", EINVAL);
    }
    LeaderRecord host =
        LeaderRecord.ofHost(
            lockspace.hostId(), line.longNumber('g'), Name.ofOwner(line.text('e').orElse("")));
    return ask(
        "init_host",
        WireCommand.INIT_LOCKSPACE_HOST,
        !line.has('C') ? 0 : line.flag('C') ? Flags.INIT_HOST_CAW : Flags.INIT_HOST_NO_CAW,
        0,
        line.number('o', 0),
        lockspace.withFlags(line.sizeBits()),
        new WireRecord(host));
  }

  private int setHost() {
    String operation = line.text('F').orElse("");
    if (!operation.equals("DEAD_EXT")) {
      out.println("set_host unknown operation");
      return EINVAL;
    }
    WireHost host = new WireHost(line.longNumber('i'), line.longNumber('g'), 0, 0, 0);
    out.println(CNumbers.print("set_host %s %s ", host.hostId(), host.generation()) + operation);
    return ask("set_host", WireCommand.SET_HOST, 0, DEAD_EXT, 0, line.lockspace(), host);
  }

  private int addLockspace() {
    int ioTimeout = line.number('o', DEFAULT_IO_TIMEOUT);
    if (ioTimeout == 0 || ioTimeout == DEFAULT_IO_TIMEOUT) {
      return lockspace("add_lockspace", WireCommand.ADD_LOCKSPACE);
    }
    out.println("add_lockspace_timeout " + ioTimeout);
    WireLockspace lockspace = line.lockspace();
    return ask("add_lockspace_timeout", WireCommand.ADD_LOCKSPACE, 0, ioTimeout, 0, lockspace);
  }

  private int lockspace(String what, WireCommand command) {
    out.println(what);
    return ask(what, command, 0, 0, 0, line.lockspace());
  }

  private int setEvent() {
    WireHostEvent event =
        new WireHostEvent(
            line.longNumber('i'), line.longNumber('g'), line.anyBase('e'), line.anyBase('d'));
    out.println(
        CNumbers.print("set_event %s %s", event.hostId(), event.generation())
            + " event 0x%x data 0x%x".formatted(event.event(), event.data()));
    return ask("set_event", WireCommand.SET_EVENT, 0, 0, 0, line.lockspace(), event);
  }

  private int setConfig() {
    WireLockspace lockspace = line.lockspace();
    boolean ofTimeout = line.has('o');
    int seconds = line.number('o', 0);
    int config =
        ofTimeout
            ? CONFIG_IO_TIMEOUT
            : line.has('O')
                ? (line.flag('O') ? 4 : 8)
                : line.has('u') ? (line.flag('u') ? 1 : 2) : 0;
    String what = ofTimeout ? "io_timeout " + seconds : Integer.toString(config);
    out.println("set_config " + lockspace.name() + " " + what);
    return ask("set_config", WireCommand.SET_CONFIG, 0, config, seconds, lockspace);
  }

  private int request() {
    out.println("request");
    return line.resources().isEmpty()
        ? out.done("request", EINVAL)
        : ask(
            "request", WireCommand.REQUEST, 0, line.number('f', 0), 0, line.resources().getFirst());
  }

  private int examine() {
    if (line.hasLockspacePath()) {
      return lockspace("examine", WireCommand.EXAMINE_LOCKSPACE);
    }
    out.println("examine");
    if (line.resources().isEmpty()) {
      return out.done("examine", EINVAL);
    }
    WireResource resource = line.resources().getFirst().withoutDisks();
    return ask("examine", WireCommand.EXAMINE_RESOURCE, 0, 0, 0, resource);
  }
}
