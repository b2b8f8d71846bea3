// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.state.Records;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;

/** The records of one guest on a share in memory, whose files a test may change at will. */
final class OpenShare {
  static final GuestRecord WEB = SampleRecords.of("web");
  static final UUID GUEST = WEB.uuid();
  static final GuestArchive ARCHIVE = new GuestArchive(new byte[] {1, 2, 3});
  private static final UUID CLUSTER = new UUID(1, 1);

  final SortedMap<String, byte[]> files = new TreeMap<>();
  ClusterKey key = ClusterKey.generate();
  Records records = new Memory(files);
  private final Map<String, Memory> disks = new HashMap<>();
  private int ids;

  /** Records in a map. */
  static class Memory implements Records {
    private final SortedMap<String, byte[]> files;

    Memory(SortedMap<String, byte[]> files) {
      this.files = files;
    }

    @Override
    public Optional<byte[]> read(String name) {
      return Optional.ofNullable(files.get(name));
    }

    @Override
    public void replace(String name, byte[] content) throws IOException {
      files.put(name, content);
    }

    @Override
    public boolean rename(String from, String to) {
      Optional<byte[]> content = Optional.ofNullable(files.remove(from));
      content.ifPresent(it -> files.put(to, it));
      return content.isPresent();
    }

    @Override
    public void remove(String name) throws IOException {
      files.remove(name);
    }

    @Override
    public List<String> names(String prefix) {
      return files.keySet().stream().filter(name -> name.startsWith(prefix)).toList();
    }

    @Override
    public String describe(String name) {
      return name;
    }
  }

  /** Starts a process on a host. Later files get lower ids, so that no tie is won by chance. */
  GuestStore processOn(String host) {
    return new GuestStore(
        records,
        () -> key,
        disks.computeIfAbsent(host, _ -> new Memory(new TreeMap<>())),
        () -> Optional.of(CLUSTER),
        () -> --ids);
  }

  Map<String, byte[]> copy() {
    return Map.copyOf(files);
  }

  /** Leaves only these files on the share. */
  void putBack(Map<String, byte[]> copy) {
    files.clear();
    files.putAll(copy);
  }

  /** Writes a record as a host of version 0.5.0 does. */
  void writeFormer(GuestRecord record, long serial) throws IOException {
    new SealedFiles(records, key, CLUSTER)
        .write(
            "guest-" + GUEST,
            RecordFormat.KIND.encode(RecordFormat.fields(record).put("serial", serial)),
            ARCHIVE.bytes());
  }

  /** Leaves the note with which a host of version 0.5.0 remembers the guest's record. */
  void noteFormer(String host, long serial) {
    new SerialMemory(disks.computeIfAbsent(host, _ -> new Memory(new TreeMap<>())))
        .remember(CLUSTER, "guest-" + GUEST, serial);
  }

  static String nameOf(long epoch, String suffix) {
    return RecordName.PREFIX + GUEST + "-" + epoch + "-00000000" + suffix;
  }

  static GuestRecord runOn(int host, long lver) {
    return SampleRecords.on(host, true, WEB)
        .withLeases(List.of(WEB.leases().getFirst().with(lver)));
  }

  static void run(GuestStore host, GuestRecord next) throws IOException {
    assertThat(host.recordRun(host.record(GUEST), next, ARCHIVE)).isTrue();
  }

  static void amend(GuestStore host, GuestRecord next) throws IOException {
    assertThat(host.amend(host.record(GUEST).orElseThrow(), next, ARCHIVE)).isTrue();
  }

  /** Does one round of a daemon's poll. */
  static void poll(GuestStore host, String machine) throws IOException {
    var _ = host.records();
    host.tidy(machine);
  }
}
