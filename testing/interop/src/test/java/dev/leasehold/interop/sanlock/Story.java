// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.sanlock;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.client.AreaCommands;
import dev.leasehold.sanlock.client.EventOption;
import dev.leasehold.sanlock.client.EventStream;
import dev.leasehold.sanlock.client.HolderClient;
import dev.leasehold.sanlock.client.IndexClient;
import dev.leasehold.sanlock.client.OtherCommands;
import dev.leasehold.sanlock.client.RegisteredProcess;
import dev.leasehold.sanlock.client.SanlockClient;
import dev.leasehold.sanlock.client.SanlockException;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireHost;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireResource;
import dev.leasehold.sanlock.wire.WireState;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;

/** What our Java client asks a daemon, from joining a lockspace to leaving it. */
final class Story {
  private static final long MIB = 1 << 20;
  private static final Name LS = Name.of("LS1");
  private static final int PID = (int) ProcessHandle.current().pid();

  private final SanlockClient client;
  private final OtherCommands others;
  private final Transcript told;
  private final Path dir;
  private final WireLockspace lockspace;

  Story(SanlockClient client, Path dir) {
    this.client = client;
    this.others = new OtherCommands(client);
    this.told = new Transcript(dir);
    this.dir = dir;
    this.lockspace =
        new WireLockspace(Name.of("LS1"), 1, 0, WireDisk.of(dir.resolve("ls").toString(), 0));
  }

  List<String> tell() throws Exception {
    storage();
    joining();
    leases();
    values();
    orphans();
    refusals();
    hostsAndEvents();
    index();
    leaving();
    return told.lines();
  }

  private WireDisk place(String file, long mib) {
    return WireDisk.of(dir.resolve(file).toString(), mib * MIB);
  }

  private WireResource resource(String name, long mib) {
    return WireResource.of(Name.of("LS1"), Name.of(name), List.of(place("res", mib)));
  }

  private void storage() throws Exception {
    AreaCommands areas = others.areas();
    told.ask("version", () -> client.ask(WireCommand.VERSION, 0, 0, 0, List.of()).header().data2());
    told.ask("align", () -> areas.align(lockspace.disk().path().toString()));
    told.ask("align nothing", () -> areas.align(""));
    told.ask("align no file", () -> areas.align("/nowhere"));
    told.ask("read before", () -> areas.readLockspace(lockspace.disk()));
    told.run("write", () -> areas.writeLockspace(LS, lockspace.disk(), Optional.empty(), 3));
    told.run(
        "write no file",
        () -> areas.writeLockspace(LS, WireDisk.of("/no", 0), Optional.empty(), 3));
    told.ask("read", () -> areas.readLockspace(lockspace.disk()));
    for (int i = 0; i < 4; i++) {
      WireResource resource = resource("R" + i, i);
      told.run("write " + i, () -> write(resource, 0));
    }
    told.run("write few hosts", () -> write(resource("R4", 4), 5));
    told.run(
        "write no file",
        () ->
            write(
                WireResource.of(Name.of("LS1"), Name.of("R"), List.of(WireDisk.of("/no", 0))), 0));
    told.ask("read R0", () -> areas.readResource(place("res", 0)));
    told.ask("read empty", () -> areas.readResource(place("res", 5)));
    told.ask("owners", () -> areas.readOwners(resource("R0", 0)));
    told.ask("owners other name", () -> areas.readOwners(resource("RX", 0)));
    told.ask("owners no name", () -> areas.readOwners(resource("", 0)));
  }

  private void write(WireResource resource, int hosts) throws IOException, SanlockException {
    others.areas().writeResource(resource, Optional.of(Geometry.SECTOR_512), hosts, false);
  }

  private void joining() throws Exception {
    told.ask("inquire before", () -> others.inquire(lockspace));
    told.ask("hosts before", () -> client.hosts(LS));
    told.run("remove before", () -> others.remove(lockspace, false));
    told.run(
        "no name", () -> others.add(new WireLockspace(Name.of(""), 1, 0, WireDisk.of("/x", 0)), 3));
    told.run(
        "no path",
        () -> others.add(new WireLockspace(Name.of("LS1"), 1, 0, WireDisk.of("", 0)), 3));
    told.run(
        "no host id",
        () -> others.add(new WireLockspace(Name.of("LS1"), 0, 0, WireDisk.of("/x", 0)), 3));
    told.run(
        "no file",
        () -> others.add(new WireLockspace(Name.of("LS1"), 1, 0, WireDisk.of("/nowhere", 0)), 3));
    told.run("no lockspace", () -> others.add(new WireLockspace(LS, 1, 0, place("res", 5)), 3));
    told.run("too high", () -> others.add(new WireLockspace(LS, 2001, 0, lockspace.disk()), 3));
    told.run("far too high", () -> others.add(new WireLockspace(LS, -5, 0, lockspace.disk()), 3));
    told.run("start", () -> others.startAdd(lockspace, 3));
    told.ask("inquire meanwhile", () -> others.inquire(lockspace));
    told.run("add meanwhile", () -> others.add(lockspace, 3));
    told.ask("await", () -> others.await(lockspace));
    told.run("add again", () -> others.add(lockspace, 3));
    told.run("other host id", () -> others.add(new WireLockspace(LS, 2, 0, lockspace.disk()), 3));
    told.run(
        "other name", () -> others.add(new WireLockspace(Name.of("X"), 1, 0, lockspace.disk()), 3));
    told.ask("any host id", () -> others.inquire(new WireLockspace(LS, 0, 0, lockspace.disk())));
    told.ask("list", client::lockspaces);
    told.run("used", () -> others.declare(LS, OtherCommands.Use.USED));
    told.run("unused", () -> others.declare(LS, OtherCommands.Use.UNUSED));
  }

  private void leases() throws Exception {
    WireResource r0 = resource("R0", 0);
    WireResource r1 = resource("R1", 1);
    HolderClient same = client.process(PID);
    told.ask("inquire, not registered", same::inquire);
    try (RegisteredProcess holder = client.register()) {
      told.ask("nothing", holder::inquire);
      told.run("killpath", () -> OtherCommands.killPath(holder, "/bin/true", "a b", true));
      told.run("restrict", () -> OtherCommands.restrict(holder, true, false));
      told.run("both", () -> holder.acquire(List.of(r0, r1.withFlags(Flags.RES_SHARED)), 0, "me"));
      told.ask("state", holder::inquire);
      told.ask("state by pid", same::inquire);
      told.ask("owners R1", () -> others.areas().readOwners(r1).shared());
      told.run("again", () -> holder.acquire(List.of(r0), 0, ""));
      told.run(
          "shared of exclusive",
          () -> holder.acquire(List.of(r0.withFlags(Flags.RES_SHARED)), 0, ""));
      told.run(
          "shared again", () -> holder.acquire(List.of(r1.withFlags(Flags.RES_SHARED)), 0, ""));
      told.ask("twice", holder::inquire);
      told.run("release one", () -> holder.release(List.of(r1)));
      told.run("to exclusive", () -> OtherCommands.convert(holder, r1, false));
      told.run("already", () -> OtherCommands.convert(holder, r1, false));
      told.ask("converted", holder::inquire);
      told.run("to shared", () -> OtherCommands.convert(same, r0, true));
      told.ask("converted too", holder::inquire);
      told.run("not held", () -> OtherCommands.convert(holder, resource("R2", 2), true));
      told.run("release not held", () -> holder.release(List.of(resource("R2", 2), r0)));
      told.run("rename", () -> OtherCommands.releaseRenamed(holder, r1, Name.of("RN")));
      told.ask("renamed", () -> others.areas().readResource(place("res", 1)));
      told.ask("empty", holder::inquire);
      told.run("all of nothing", holder::releaseAll);
      told.run("twice in one", () -> holder.acquire(List.of(r0, r0), 0, ""));
      told.ask("still empty", holder::inquire);
    }
    gone();
  }

  /** Waits until the daemon has forgotten this process. */
  private void gone() throws Exception {
    while (client.status(0).stream()
        .anyMatch(
            state ->
                (state.type() == WireState.CLIENT && state.data32() == PID)
                    || (state.type() == WireState.RESOURCE
                        && !state.word("list").equals("orphan")))) {
      Thread.sleep(20);
    }
  }

  private void values() throws Exception {
    WireResource r2 = resource("R2", 2);
    told.run("set, not held", () -> others.setLvb(r2, new byte[8]));
    try (RegisteredProcess holder = client.register()) {
      told.run("acquire", () -> holder.acquire(List.of(r2), 0, ""));
      told.run("set, without", () -> others.setLvb(r2, new byte[8]));
      told.run("release", holder::releaseAll);
      told.run("with", () -> holder.acquire(List.of(r2), Flags.ACQUIRE_LVB, ""));
      told.run("set", () -> others.setLvb(r2, new byte[] {7, 8, 9}));
      told.run("too long", () -> others.setLvb(r2, new byte[513]));
      told.ask("get", () -> Arrays.hashCode(others.getLvb(r2)));
      told.run("release", holder::releaseAll);
      told.run("again", () -> holder.acquire(List.of(r2), Flags.ACQUIRE_LVB, ""));
      told.ask("kept", () -> Arrays.hashCode(others.getLvb(r2)));
      told.run("request old", () -> others.request(r2, OptionalLong.of(1), false));
      told.run("examine", () -> others.examine(r2));
    }
    gone();
    told.run("request free", () -> others.request(r2, OptionalLong.empty(), false));
  }

  private void orphans() throws Exception {
    WireResource r3 = resource("R3", 3);
    try (RegisteredProcess holder = client.register()) {
      told.run(
          "persistent", () -> holder.acquire(List.of(r3.withFlags(Flags.RES_PERSISTENT)), 0, ""));
    }
    gone();
    told.ask(
        "orphan",
        () ->
            client.status(0).stream()
                .filter(state -> state.type() == WireState.RESOURCE)
                .map(r -> r.word("list") + r.name() + r.data64() + (r.data32() == PID))
                .toList());
    told.run("remove unused", () -> others.remove(lockspace, true));
    try (RegisteredProcess holder = client.register()) {
      told.run("in the way", () -> holder.acquire(List.of(r3), 0, ""));
      told.run(
          "other mode",
          () -> holder.acquire(List.of(r3.withFlags(Flags.RES_SHARED)), Flags.ACQUIRE_ORPHAN, ""));
      told.run(
          "adopt",
          () ->
              holder.acquire(
                  List.of(r3.withFlags(Flags.RES_PERSISTENT)), Flags.ACQUIRE_ORPHAN, ""));
      told.ask("adopted", holder::inquire);
    }
    gone();
    try (RegisteredProcess holder = client.register()) {
      told.ask("release orphans", () -> OtherCommands.releaseOrphans(holder, LS, Optional.empty()));
      told.ask(
          "none left", () -> OtherCommands.releaseOrphans(holder, LS, Optional.of(Name.of("R3"))));
    }
    gone();
  }

  private void refusals() throws Exception {
    try (RegisteredProcess holder = client.register()) {
      told.run(
          "no lockspace",
          () ->
              holder.acquire(
                  List.of(WireResource.of(Name.of("NO"), Name.of("R0"), List.of(place("res", 0)))),
                  0,
                  ""));
      told.run(
          "no file",
          () ->
              holder.acquire(
                  List.of(
                      WireResource.of(
                          Name.of("LS1"), Name.of("R0"), List.of(WireDisk.of("/no", 0)))),
                  0,
                  ""));
      told.run("nothing there", () -> holder.acquire(List.of(resource("R0", 5)), 0, ""));
      told.run("other name", () -> holder.acquire(List.of(resource("RX", 0)), 0, ""));
      told.run(
          "version",
          () ->
              holder.acquire(
                  List.of(resource("R0", 0).withFlags(Flags.RES_LVER).withLver(99)), 0, ""));
      told.run("nine", () -> holder.acquire(Collections.nCopies(9, resource("R0", 0)), 0, ""));
      told.run(
          "no disks",
          () ->
              holder.acquire(
                  List.of(WireResource.of(Name.of("LS1"), Name.of("R0"), List.of())), 0, ""));
      told.run(
          "five disks",
          () ->
              holder.acquire(
                  List.of(
                      WireResource.of(LS, Name.of("R0"), Collections.nCopies(5, place("res", 0)))),
                  0,
                  ""));
      told.run("none at all", () -> holder.acquire(List.of(), 0, ""));
      told.ask("nothing", holder::inquire);
      WireResource spaced =
          WireResource.of(Name.of("LS1"), Name.of("with space"), List.of(place("res", 4)));
      told.run("with space", () -> write(spaced, 0));
      told.run("held", () -> holder.acquire(List.of(spaced), 0, ""));
      told.ask("cannot be told", holder::inquire);
      told.run("all", holder::releaseAll);
    }
    told.run("inquire nobody", () -> client.process(999_999).inquire());
    gone();
  }

  /** The first renewal makes the hosts known; when it comes is not compared. */
  private void awaitHosts() throws Exception {
    while (true) {
      try {
        client.hosts(LS);
        return;
      } catch (SanlockException e) {
        if (!e.is(ErrorCode.EAGAIN)) {
          throw e;
        }
        Thread.sleep(50);
      }
    }
  }

  private void hostsAndEvents() throws Exception {
    awaitHosts();
    told.ask(
        "hosts", () -> client.hosts(LS).stream().map(h -> h.hostId() + " " + h.flags()).toList());
    told.ask("host 3", () -> others.host(LS, 3).map(WireHost::flags));
    told.ask("host 5000", () -> others.host(LS, 5000).map(WireHost::flags));
    told.run(
        "event", () -> others.setEvent(LS, 2, 0, 1, 2, Set.of(EventOption.CURRENT_GENERATION)));
    told.run("another", () -> others.setEvent(LS, 2, 0, 3, 2, Set.of()));
    told.run("replaced", () -> others.setEvent(LS, 2, 0, 3, 2, Set.of(EventOption.REPLACE)));
    told.run("cleared", () -> others.setEvent(LS, 2, 0, 0, 0, Set.of(EventOption.CLEAR_EVENT)));
    told.run("no host", () -> others.setEvent(LS, 0, 0, 1, 1, Set.of()));
    told.run("no such host", () -> others.setEvent(LS, 2001, 0, 1, 1, Set.of()));
    told.run("no lockspace", () -> others.setEvent(Name.of("NO"), 2, 0, 1, 1, Set.of()));
    told.run("subscribe", () -> others.events(LS).close());
    told.run("subscribe nowhere", () -> others.events(Name.of("NO")).close());
    List<EventStream> all = new ArrayList<>();
    told.ask(
        "33 subscribers",
        () -> {
          for (int i = 0; i < 33; i++) {
            all.add(others.events(LS));
          }
          return all.size();
        });
    told.add("subscribed: " + all.size());
    all.forEach(EventStream::close);
    told.run("examine", () -> others.examine(lockspace));
    told.ask("host status", () -> client.hostStatus(LS).keySet());
    told.ask("host status nowhere", () -> client.hostStatus(Name.of("NO")));
    told.ask("renewals nowhere", () -> client.renewals(Name.of("NO")));
  }

  private void index() throws Exception {
    IndexClient indexes = others.indexes();
    IndexClient.Index index = new IndexClient.Index(LS, place("rx", 0));
    told.ask("no index", () -> indexes.firstFree(index));
    told.run("format", () -> indexes.format(index, Geometry.SECTOR_512, 8));
    told.ask("first", () -> indexes.firstFree(index));
    for (String name : List.of("a", "b", "a")) {
      told.ask("create " + name, () -> indexes.create(index, Name.of(name), 0));
    }
    told.ask("find", () -> indexes.find(index, Name.of("a")));
    told.ask("at", () -> indexes.at(index, 3 * MIB));
    told.ask("at free", () -> indexes.at(index, 5 * MIB));
    told.ask("crooked", () -> indexes.at(index, 3 * MIB + 512));
    told.run("delete", () -> indexes.delete(index, Name.of("a")));
    told.run("delete none", () -> indexes.delete(index, Name.of("z")));
    told.ask("cleared", () -> others.areas().readResource(place("rx", 2)));
    told.ask("second", () -> indexes.find(index, Name.of("a")));
    told.run("add", () -> indexes.add(index, new IndexClient.Entry(Name.of("x"), 6 * MIB)));
    told.run(
        "add without name", () -> indexes.add(index, new IndexClient.Entry(Name.EMPTY, 6 * MIB)));
    told.run("remove", () -> indexes.remove(index, 6 * MIB));
    told.run("rebuild", () -> indexes.rebuild(index));
    told.ask("b", () -> indexes.find(index, Name.of("b")));
    told.ask("x", () -> indexes.find(index, Name.of("x")));
    IndexClient.Index foreign = new IndexClient.Index(Name.of("NO"), place("rx", 0));
    told.ask("not joined", () -> indexes.firstFree(foreign));
  }

  private void leaving() throws Exception {
    told.run("busy", () -> others.shutdownAndWait(false));
    told.run("remove", () -> others.remove(lockspace, true));
    told.run("again", () -> others.remove(lockspace, false));
    told.ask("list", client::lockspaces);
  }
}
