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
  private final Transcript transcript;
  private final Path dir;
  private final WireLockspace lockspace;

  Story(SanlockClient client, Path dir) {
    this.client = client;
    this.others = new OtherCommands(client);
    this.transcript = new Transcript(dir);
    this.dir = dir;
    this.lockspace =
        new WireLockspace(Name.of("LS1"), 1, 0, WireDisk.of(dir.resolve("ls").toString(), 0));
  }

  List<String> run() throws Exception {
    storage();
    joining();
    leases();
    values();
    orphans();
    refusals();
    hostsAndEvents();
    index();
    leaving();
    return transcript.lines();
  }

  private WireDisk place(String file, long mib) {
    return WireDisk.of(dir.resolve(file).toString(), mib * MIB);
  }

  private WireResource resource(String name, long mib) {
    return WireResource.of(Name.of("LS1"), Name.of(name), List.of(place("res", mib)));
  }

  private void storage() throws Exception {
    AreaCommands areas = others.areas();
    transcript.ask(
        "version", () -> client.ask(WireCommand.VERSION, 0, 0, 0, List.of()).header().data2());
    transcript.ask("align", () -> areas.align(lockspace.disk().path().toString()));
    transcript.ask("align nothing", () -> areas.align(""));
    transcript.ask("align no file", () -> areas.align("/nowhere"));
    transcript.ask("read before", () -> areas.readLockspace(lockspace.disk()));
    transcript.run("write", () -> areas.writeLockspace(LS, lockspace.disk(), Optional.empty(), 3));
    transcript.run(
        "write no file",
        () -> areas.writeLockspace(LS, WireDisk.of("/no", 0), Optional.empty(), 3));
    transcript.ask("read", () -> areas.readLockspace(lockspace.disk()));
    for (int i = 0; i < 4; i++) {
      WireResource resource = resource("R" + i, i);
      transcript.run("write " + i, () -> write(resource, 0));
    }
    transcript.run("write few hosts", () -> write(resource("R4", 4), 5));
    transcript.run(
        "write no file",
        () ->
            write(
                WireResource.of(Name.of("LS1"), Name.of("R"), List.of(WireDisk.of("/no", 0))), 0));
    transcript.ask("read R0", () -> areas.readResource(place("res", 0)));
    transcript.ask("read empty", () -> areas.readResource(place("res", 5)));
    transcript.ask("owners", () -> areas.readOwners(resource("R0", 0)));
    transcript.ask("owners other name", () -> areas.readOwners(resource("RX", 0)));
    transcript.ask("owners no name", () -> areas.readOwners(resource("", 0)));
  }

  private void write(WireResource resource, int hosts) throws IOException, SanlockException {
    others.areas().writeResource(resource, Optional.of(Geometry.SECTOR_512), hosts, false);
  }

  private void joining() throws Exception {
    transcript.ask("inquire before", () -> others.inquire(lockspace));
    transcript.ask("hosts before", () -> client.hosts(LS));
    transcript.run("remove before", () -> others.remove(lockspace, false));
    transcript.run(
        "no name", () -> others.add(new WireLockspace(Name.of(""), 1, 0, WireDisk.of("/x", 0)), 3));
    transcript.run(
        "no path",
        () -> others.add(new WireLockspace(Name.of("LS1"), 1, 0, WireDisk.of("", 0)), 3));
    transcript.run(
        "no host id",
        () -> others.add(new WireLockspace(Name.of("LS1"), 0, 0, WireDisk.of("/x", 0)), 3));
    transcript.run(
        "no file",
        () -> others.add(new WireLockspace(Name.of("LS1"), 1, 0, WireDisk.of("/nowhere", 0)), 3));
    transcript.run(
        "no lockspace", () -> others.add(new WireLockspace(LS, 1, 0, place("res", 5)), 3));
    transcript.run(
        "too high", () -> others.add(new WireLockspace(LS, 2001, 0, lockspace.disk()), 3));
    transcript.run(
        "far too high", () -> others.add(new WireLockspace(LS, -5, 0, lockspace.disk()), 3));
    transcript.run("start", () -> others.startAdd(lockspace, 3));
    transcript.ask("inquire meanwhile", () -> others.inquire(lockspace));
    transcript.run("add meanwhile", () -> others.add(lockspace, 3));
    transcript.ask("await", () -> others.await(lockspace));
    transcript.run("add again", () -> others.add(lockspace, 3));
    transcript.run(
        "other host id", () -> others.add(new WireLockspace(LS, 2, 0, lockspace.disk()), 3));
    transcript.run(
        "other name", () -> others.add(new WireLockspace(Name.of("X"), 1, 0, lockspace.disk()), 3));
    transcript.ask(
        "any host id", () -> others.inquire(new WireLockspace(LS, 0, 0, lockspace.disk())));
    transcript.ask("list", client::lockspaces);
    transcript.run("used", () -> others.declare(LS, OtherCommands.Use.USED));
    transcript.run("unused", () -> others.declare(LS, OtherCommands.Use.UNUSED));
  }

  private void leases() throws Exception {
    WireResource r0 = resource("R0", 0);
    WireResource r1 = resource("R1", 1);
    HolderClient same = client.process(PID);
    transcript.ask("inquire, not registered", same::inquire);
    try (RegisteredProcess holder = client.register()) {
      transcript.ask("nothing", holder::inquire);
      transcript.run("killpath", () -> OtherCommands.killPath(holder, "/bin/true", "a b", true));
      transcript.run("restrict", () -> OtherCommands.restrict(holder, true, false));
      transcript.run(
          "both", () -> holder.acquire(List.of(r0, r1.withFlags(Flags.RES_SHARED)), 0, "me"));
      transcript.ask("state", holder::inquire);
      transcript.ask("state by pid", same::inquire);
      transcript.ask("owners R1", () -> others.areas().readOwners(r1).shared());
      transcript.run("again", () -> holder.acquire(List.of(r0), 0, ""));
      transcript.run(
          "shared of exclusive",
          () -> holder.acquire(List.of(r0.withFlags(Flags.RES_SHARED)), 0, ""));
      transcript.run(
          "shared again", () -> holder.acquire(List.of(r1.withFlags(Flags.RES_SHARED)), 0, ""));
      transcript.ask("twice", holder::inquire);
      transcript.run("release one", () -> holder.release(List.of(r1)));
      transcript.run("to exclusive", () -> OtherCommands.convert(holder, r1, false));
      transcript.run("already", () -> OtherCommands.convert(holder, r1, false));
      transcript.ask("converted", holder::inquire);
      transcript.run("to shared", () -> OtherCommands.convert(same, r0, true));
      transcript.ask("converted too", holder::inquire);
      transcript.run("not held", () -> OtherCommands.convert(holder, resource("R2", 2), true));
      transcript.run("release not held", () -> holder.release(List.of(resource("R2", 2), r0)));
      transcript.run("rename", () -> OtherCommands.releaseRenamed(holder, r1, Name.of("RN")));
      transcript.ask("renamed", () -> others.areas().readResource(place("res", 1)));
      transcript.ask("empty", holder::inquire);
      transcript.run("all of nothing", holder::releaseAll);
      transcript.run("twice in one", () -> holder.acquire(List.of(r0, r0), 0, ""));
      transcript.ask("still empty", holder::inquire);
    }
    gone();
  }

  /** Waits until the daemon has forgotten this process. */
  private void gone() throws Exception {
    while (client.status(0).stream()
        .anyMatch(state ->
            (state.type() == WireState.CLIENT && state.data32() == PID)
                || (state.type() == WireState.RESOURCE
                    && !state.property("list").equals("orphan")))) {
      Thread.sleep(20);
    }
  }

  private void values() throws Exception {
    WireResource r2 = resource("R2", 2);
    transcript.run("set, not held", () -> others.setLvb(r2, new byte[8]));
    try (RegisteredProcess holder = client.register()) {
      transcript.run("acquire", () -> holder.acquire(List.of(r2), 0, ""));
      transcript.run("set, without", () -> others.setLvb(r2, new byte[8]));
      transcript.run("release", holder::releaseAll);
      transcript.run("with", () -> holder.acquire(List.of(r2), Flags.ACQUIRE_LVB, ""));
      transcript.run("set", () -> others.setLvb(r2, new byte[] {7, 8, 9}));
      transcript.run("too long", () -> others.setLvb(r2, new byte[513]));
      transcript.ask("get", () -> Arrays.hashCode(others.getLvb(r2)));
      transcript.run("release", holder::releaseAll);
      transcript.run("again", () -> holder.acquire(List.of(r2), Flags.ACQUIRE_LVB, ""));
      transcript.ask("kept", () -> Arrays.hashCode(others.getLvb(r2)));
      transcript.run("request old", () -> others.request(r2, OptionalLong.of(1), false));
      transcript.run("examine", () -> others.examine(r2));
    }
    gone();
    transcript.run("request free", () -> others.request(r2, OptionalLong.empty(), false));
  }

  private void orphans() throws Exception {
    WireResource r3 = resource("R3", 3);
    try (RegisteredProcess holder = client.register()) {
      transcript.run(
          "persistent", () -> holder.acquire(List.of(r3.withFlags(Flags.RES_PERSISTENT)), 0, ""));
    }
    gone();
    transcript.ask(
        "orphan",
        () ->
            client.status(0).stream()
                .filter(state -> state.type() == WireState.RESOURCE)
                .map(r -> r.property("list") + r.name() + r.data64() + (r.data32() == PID))
                .toList());
    transcript.run("remove unused", () -> others.remove(lockspace, true));
    try (RegisteredProcess holder = client.register()) {
      transcript.run("in the way", () -> holder.acquire(List.of(r3), 0, ""));
      transcript.run(
          "other mode",
          () -> holder.acquire(List.of(r3.withFlags(Flags.RES_SHARED)), Flags.ACQUIRE_ORPHAN, ""));
      transcript.run(
          "adopt",
          () ->
              holder.acquire(
                  List.of(r3.withFlags(Flags.RES_PERSISTENT)), Flags.ACQUIRE_ORPHAN, ""));
      transcript.ask("adopted", holder::inquire);
    }
    gone();
    try (RegisteredProcess holder = client.register()) {
      transcript.ask(
          "release orphans", () -> OtherCommands.releaseOrphans(holder, LS, Optional.empty()));
      transcript.ask(
          "none left", () -> OtherCommands.releaseOrphans(holder, LS, Optional.of(Name.of("R3"))));
    }
    gone();
  }

  private void refusals() throws Exception {
    try (RegisteredProcess holder = client.register()) {
      transcript.run(
          "no lockspace",
          () ->
              holder.acquire(
                  List.of(WireResource.of(Name.of("NO"), Name.of("R0"), List.of(place("res", 0)))),
                  0,
                  ""));
      transcript.run(
          "no file",
          () ->
              holder.acquire(
                  List.of(
                      WireResource.of(
                          Name.of("LS1"), Name.of("R0"), List.of(WireDisk.of("/no", 0)))),
                  0,
                  ""));
      transcript.run("nothing there", () -> holder.acquire(List.of(resource("R0", 5)), 0, ""));
      transcript.run("other name", () -> holder.acquire(List.of(resource("RX", 0)), 0, ""));
      transcript.run(
          "version",
          () ->
              holder.acquire(
                  List.of(resource("R0", 0).withFlags(Flags.RES_LVER).withLver(99)), 0, ""));
      transcript.run(
          "nine", () -> holder.acquire(Collections.nCopies(9, resource("R0", 0)), 0, ""));
      transcript.run(
          "no disks",
          () ->
              holder.acquire(
                  List.of(WireResource.of(Name.of("LS1"), Name.of("R0"), List.of())), 0, ""));
      transcript.run(
          "five disks",
          () ->
              holder.acquire(
                  List.of(
                      WireResource.of(LS, Name.of("R0"), Collections.nCopies(5, place("res", 0)))),
                  0,
                  ""));
      transcript.run("none at all", () -> holder.acquire(List.of(), 0, ""));
      transcript.ask("nothing", holder::inquire);
      WireResource spaced =
          WireResource.of(Name.of("LS1"), Name.of("with space"), List.of(place("res", 4)));
      transcript.run("with space", () -> write(spaced, 0));
      transcript.run("held", () -> holder.acquire(List.of(spaced), 0, ""));
      transcript.ask("cannot be told", holder::inquire);
      transcript.run("all", holder::releaseAll);
    }
    transcript.run("inquire nobody", () -> client.process(999_999).inquire());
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
    transcript.ask(
        "hosts", () -> client.hosts(LS).stream().map(h -> h.hostId() + " " + h.flags()).toList());
    transcript.ask("host 3", () -> others.host(LS, 3).map(WireHost::flags));
    transcript.ask("host 5000", () -> others.host(LS, 5000).map(WireHost::flags));
    transcript.run(
        "event", () -> others.setEvent(LS, 2, 0, 1, 2, Set.of(EventOption.CURRENT_GENERATION)));
    transcript.run("another", () -> others.setEvent(LS, 2, 0, 3, 2, Set.of()));
    transcript.run("replaced", () -> others.setEvent(LS, 2, 0, 3, 2, Set.of(EventOption.REPLACE)));
    transcript.run(
        "cleared", () -> others.setEvent(LS, 2, 0, 0, 0, Set.of(EventOption.CLEAR_EVENT)));
    transcript.run("no host", () -> others.setEvent(LS, 0, 0, 1, 1, Set.of()));
    transcript.run("no such host", () -> others.setEvent(LS, 2001, 0, 1, 1, Set.of()));
    transcript.run("no lockspace", () -> others.setEvent(Name.of("NO"), 2, 0, 1, 1, Set.of()));
    transcript.run("subscribe", () -> others.events(LS).close());
    transcript.run("subscribe nowhere", () -> others.events(Name.of("NO")).close());
    List<EventStream> all = new ArrayList<>();
    transcript.ask(
        "33 subscribers",
        () -> {
          for (int i = 0; i < 33; i++) {
            all.add(others.events(LS));
          }
          return all.size();
        });
    transcript.add("subscribed: " + all.size());
    all.forEach(EventStream::close);
    transcript.run("examine", () -> others.examine(lockspace));
    transcript.ask("host status", () -> client.hostStatus(LS).keySet());
    transcript.ask("host status nowhere", () -> client.hostStatus(Name.of("NO")));
    transcript.ask("renewals nowhere", () -> client.renewals(Name.of("NO")));
  }

  private void index() throws Exception {
    IndexClient indexes = others.indexes();
    IndexClient.Index index = new IndexClient.Index(LS, place("rx", 0));
    transcript.ask("no index", () -> indexes.firstFree(index));
    transcript.run("format", () -> indexes.format(index, Geometry.SECTOR_512, 8));
    transcript.ask("first", () -> indexes.firstFree(index));
    for (String name : List.of("a", "b", "a")) {
      transcript.ask("create " + name, () -> indexes.create(index, Name.of(name), 0));
    }
    transcript.ask("find", () -> indexes.find(index, Name.of("a")));
    transcript.ask("at", () -> indexes.at(index, 3 * MIB));
    transcript.ask("at free", () -> indexes.at(index, 5 * MIB));
    transcript.ask("crooked", () -> indexes.at(index, 3 * MIB + 512));
    transcript.run("delete", () -> indexes.delete(index, Name.of("a")));
    transcript.run("delete none", () -> indexes.delete(index, Name.of("z")));
    transcript.ask("cleared", () -> others.areas().readResource(place("rx", 2)));
    transcript.ask("second", () -> indexes.find(index, Name.of("a")));
    transcript.run("add", () -> indexes.add(index, new IndexClient.Entry(Name.of("x"), 6 * MIB)));
    transcript.run(
        "add without name", () -> indexes.add(index, new IndexClient.Entry(Name.EMPTY, 6 * MIB)));
    transcript.run("remove", () -> indexes.remove(index, 6 * MIB));
    transcript.run("rebuild", () -> indexes.rebuild(index));
    transcript.ask("b", () -> indexes.find(index, Name.of("b")));
    transcript.ask("x", () -> indexes.find(index, Name.of("x")));
    IndexClient.Index foreign = new IndexClient.Index(Name.of("NO"), place("rx", 0));
    transcript.ask("not joined", () -> indexes.firstFree(foreign));
  }

  private void leaving() throws Exception {
    transcript.run("busy", () -> others.shutdownAndWait(false));
    transcript.run("remove", () -> others.remove(lockspace, true));
    transcript.run("again", () -> others.remove(lockspace, false));
    transcript.ask("list", client::lockspaces);
  }
}
