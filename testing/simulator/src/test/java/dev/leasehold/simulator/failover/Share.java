// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.Policy;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.UnaryOperator;

/**
 * The files of the records in the lease store. Daemons reach them through {@link SharedRecords}.
 * Commands and checks use a real {@link GuestStore} too, but take no time and remember nothing.
 */
final class Share {
  static final ClusterKey KEY = ClusterKey.generate();
  static final UUID CLUSTER = new UUID(1, 1);

  private static final int UUID_LENGTH = 36;
  private static final String RECORD = "record-";

  /** A change of one file, which the caches of other hosts may not have seen yet. */
  private record Change(String name, Optional<Content> before, FailoverHost by, long at) {}

  /** The bytes of a file, and a stamp that no other write has. */
  @SuppressWarnings("ArrayRecordComponent") // contents are never compared
  record Content(byte[] bytes, String stamp) {}

  private final World world;
  private final Map<String, Long> drainChangedAt = new TreeMap<>();
  private final SortedMap<String, Content> files = new TreeMap<>();
  private final List<Change> recent = new ArrayList<>();
  private final Map<UUID, Optional<RecordWithArchive>> newest = new HashMap<>();
  private final Map<UUID, SortedMap<String, Content>> copies = new HashMap<>();
  private int writes;
  private int ids;

  Share(World world) {
    this.world = world;
  }

  /** Returns the guest to which a file belongs. */
  static Optional<UUID> guestOf(String name) {
    return name.startsWith(RECORD)
        ? Optional.of(
            UUID.fromString(name.substring(RECORD.length(), RECORD.length() + UUID_LENGTH)))
        : Optional.empty();
  }

  /** Returns the id of a new file. The order of these ids says nothing about their age. */
  int nextId() {
    return ++ids * 0x9e3779b9;
  }

  // ---- the files ----

  /** Returns the files as a host sees them, whose cache may hide the last second. */
  SortedMap<String, Content> seenBy(FailoverHost host) {
    if (!host.traits().contains(FailoverHost.Trait.CACHED_READS)) {
      return files;
    }
    SortedMap<String, Content> cached = new TreeMap<>(files);
    for (Change change : recent.reversed()) {
      if (!change.by().equals(host) && world.scheduler().now() - change.at() < World.SECOND) {
        cached.compute(change.name(), (_, _) -> change.before().orElse(null));
      }
    }
    return cached;
  }

  /** A host's write or removal lands. */
  void lands(FailoverHost host, String name, Optional<byte[]> bytes) {
    long now = world.scheduler().now();
    recent.removeIf(it -> now - it.at() >= World.SECOND);
    recent.add(new Change(name, Optional.ofNullable(files.get(name)), host, now));
    Optional<UUID> guest = guestOf(name).filter(_ -> bytes.isPresent());
    Optional<RecordWithArchive> before = guest.flatMap(this::kept);
    set(name, bytes);
    if (guest.isPresent() && name.matches(".*-[0-9a-f]{8}")) {
      Optional<RecordWithArchive> after = kept(guest.get());
      if (after.map(RecordWithArchive::record).equals(before.map(RecordWithArchive::record))) {
        world.count("write that does not count");
        host.log("a write of " + name + " lands, and does not count");
      } else if (after.isPresent()) {
        if (before.filter(it -> it.record().run().end() == GuestRecord.End.NONE).isPresent()
            && after.get().record().run().end() != GuestRecord.End.NONE) {
          world.guest(guest.get()).endIsRecorded();
        }
        host.log("record " + SharedRecords.brief(after.get().record()) + " in " + name);
        world
            .guest(guest.get())
            .isRecordedWith(SimArchive.of(after.get().archive(), world).firmware());
      }
    }
  }

  private void set(String name, Optional<byte[]> bytes) {
    files.compute(name, (_, _) -> bytes.map(it -> new Content(it, "#" + ++writes)).orElse(null));
    guestOf(name).ifPresent(newest::remove);
  }

  // ---- somebody who can write to the share, and has no key ----

  private SortedMap<String, Content> filesOf(UUID guest) {
    return new TreeMap<>(files.subMap(RECORD + guest, RECORD + guest + Character.MAX_VALUE));
  }

  void remove(UUID guest) {
    filesOf(guest).keySet().forEach(name -> set(name, Optional.empty()));
    announce();
  }

  void damage(UUID guest) {
    filesOf(guest).keySet().forEach(name -> set(name, Optional.of(new byte[1])));
    announce();
  }

  void copy(UUID guest) {
    copies.put(guest, filesOf(guest));
  }

  /** Replaces the files of a guest by those that were {@linkplain #copy copied}. */
  void putBack(UUID guest) {
    remove(guest);
    copies
        .getOrDefault(guest, Collections.emptySortedMap())
        .forEach((name, content) -> set(name, Optional.of(content.bytes())));
  }

  private void announce() {
    set("changed", Optional.of(String.valueOf(writes).getBytes(StandardCharsets.UTF_8)));
  }

  // ---- commands and checks ----

  /** Work of a command, which cannot fail here. */
  @FunctionalInterface
  interface Command<T> {
    T on(GuestStore store) throws IOException;
  }

  <T> T run(Command<T> command) {
    LocalDisk direct =
        new LocalDisk() {
          @Override
          public Optional<byte[]> read(String name) {
            return Optional.ofNullable(files.get(name)).map(Content::bytes);
          }

          @Override
          public void replace(String name, byte[] content) {
            set(name, Optional.of(content));
          }

          @Override
          public void remove(String name) {
            set(name, Optional.empty());
          }

          @Override
          public List<String> names(String prefix) {
            return List.copyOf(files.subMap(prefix, prefix + Character.MAX_VALUE).keySet());
          }
        };
    try {
      return command.on(
          new GuestStore(
              direct, () -> KEY, new LocalDisk(), () -> Optional.of(CLUSTER), this::nextId));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Returns the newest record of a guest, as a host with the key reads it. */
  Optional<RecordWithArchive> kept(UUID guest) {
    return newest.computeIfAbsent(guest, _ -> run(store -> store.kept(guest)));
  }

  Policy policy(String what) {
    return run(store -> store.policy(what));
  }

  Home.MovePolicies policiesOfMove(GuestRecord before) {
    return run(store -> store.policiesOfMove(before));
  }

  String homeOf(GuestRecord record) {
    return Home.nameOf(record, policy(record.uuid().toString()));
  }

  /** Whether the drain of a machine has begun or ended since a time. */
  boolean hasDrainChangedSince(String machine, long time) {
    return drainChangedAt.getOrDefault(machine, Long.MIN_VALUE) >= time;
  }

  /** Changes a policy. */
  void change(String what, UnaryOperator<Policy> change) {
    boolean wasDrained = policy(what).drained();
    var _ =
        run(store -> {
          store.change(what, change);
          return true;
        });
    if (policy(what).drained() != wasDrained) {
      drainChangedAt.put(what, world.scheduler().now());
    }
  }

  /** Returns the names of all files. */
  List<String> names() {
    return List.copyOf(files.keySet());
  }
}
