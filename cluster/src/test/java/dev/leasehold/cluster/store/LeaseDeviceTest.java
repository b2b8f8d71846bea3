// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.cleanup.Cleaner;
import dev.leasehold.cluster.cleanup.CleanupOptions;
import dev.leasehold.cluster.cleanup.CleanupReport;
import dev.leasehold.cluster.cleanup.Item.Outcome;
import dev.leasehold.cluster.cleanup.KnownDisks;
import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.engine.Engine;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EnginePorts;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LeaseSession;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.DeviceFormat;
import dev.leasehold.lease.DeviceStorage;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.LeaseDevice;
import dev.leasehold.lease.Timing;
import dev.leasehold.lease.ValidityCheck;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.NoWatchdog;
import dev.leasehold.linux.VirtualTasks;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.linux.process.LinuxProcesses;
import dev.leasehold.ondisk.DeviceLayout;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import dev.leasehold.testkit.Fuzzer;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Clock;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.LongPredicate;
import java.util.stream.IntStream;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** Leases on a device, for which a sparse file stands: made, removed, and met by slow hosts. */
@Execution(ExecutionMode.CONCURRENT) // mostly waits
class LeaseDeviceTest {
  private static final Name LOCKSPACE = Name.of(LeaseholdConfig.LOCKSPACE);
  private static final Duration LONG = Duration.ofMinutes(5);
  private static final Timing SLOW = new Timing(255, 60);
  private static final int IO_TIMEOUT = 3;
  private static final int MIB = DeviceLayout.AREA;
  private static final String GRANTED = "granted";
  private static final long FIRST_SLOT = DeviceLayout.slotOffset(0);

  @TempDir private Path directory;
  private final List<Host> hosts = new CopyOnWriteArrayList<>();
  private final List<Throwable> failures = new CopyOnWriteArrayList<>();
  private final Storage storage = new DeviceStorage(new LinuxStorage());

  @AfterEach
  void end() {
    hosts.forEach(host -> host.manager.close());
    assertThat(failures).isEmpty();
  }

  // ---- formatting ----

  @Test
  void aRecordCanBeReplacedWhateverItsCopiesHold() throws Exception {
    resize(8L * MIB + DeviceRecords.BYTES);
    format(storage);
    long first = DeviceRecords.start(store(storage).layout().orElseThrow());
    DeviceRecords records = new DeviceRecords(storage, device());
    Fuzzer.Target replace =
        input -> {
          ByteBuffer cell = ByteBuffer.wrap(Arrays.copyOf(input, 4096)).putInt(Long.BYTES, 0);
          CRC32C sum = new CRC32C();
          sum.update(cell.array());
          poke(first, cell.putInt(Long.BYTES, (int) sum.getValue()).array());
          records.replace("host-1", new byte[] {7});
          assertThat(records.read("host-1")).contains(new byte[] {7});
        };
    ByteBuffer sample = ByteBuffer.allocate(17).putLong(1).putInt(0).putInt(1).put((byte) 9);
    Fuzzer.bytes("device record", 50, sample.array(), replace);
    replace.read(sample.putLong(0, Long.MAX_VALUE).array());
  }

  @Test
  void whatHoldsAnythingElseIsNotWrittenTo() throws IOException {
    for (long at : List.of(0L, 600L, MIB + 9000L, 5L * MIB, 9L * MIB + 511)) {
      Files.deleteIfExists(Path.of(device()));
      resize(9L * MIB + 512);
      poke(at, new byte[] {1});
      byte[] before = content();

      assertThatThrownBy(() -> format(storage))
          .hasMessageContaining("holds data (at byte " + (at - at % 512) + ")");
      assertThat(Arrays.mismatch(content(), before)).isNegative();
    }
  }

  @Test
  void oneInUseIsNotFormattedAgainThoughItsBeginningWasWiped() throws Exception {
    hosts(2, 2);
    hosts.removeFirst().manager.close();
    poke(0, new byte[512]);

    format(storage);

    assertThat(Arrays.copyOf(content(), 512)).containsOnly(0);
    assertThat(hosts.getLast().take("/a")).isEqualTo(GRANTED);
  }

  @Test
  void aFormatThatWasInterruptedIsNoDeviceAndCanBeFinished() throws Exception {
    for (int writes = 0; writes < 5; writes++) {
      Files.deleteIfExists(Path.of(device()));
      resize(8L * MIB);
      Gate dying = new Gate();
      AtomicInteger left = new AtomicInteger(writes);
      dying.writes = _ -> left.getAndDecrement() > 0;

      assertThatThrownBy(() -> format(dying)).hasMessageContaining("is not formatted");
      assertThat(store(storage).layout()).isEmpty();
      format(storage);
      assertThat(store(storage).room()).isEqualTo(2);
    }
  }

  @Test
  void whoFormatsBesideAFasterHostLeavesItsWorkAlone() throws Exception {
    resize(8L * MIB);
    Gate gate = new Gate();
    Stall slow = gate.stallAt(DeviceLayout.indexOffset(0));
    CompletableFuture<String> late = inBackground(() -> format(gate));
    slow.reached.join();
    format(storage);
    add("/a");
    byte[] before = content();

    slow.resume.complete(true);

    assertThat(late.join()).isEqualTo(GRANTED);
    assertThat(Arrays.mismatch(content(), before)).isNegative();
  }

  @Test
  void twentyThousandLeasesTakeTwoIndexes() throws Exception {
    resize(20_005L * MIB);
    DeviceLayout layout = DeviceLayout.of(LOCKSPACE, 512, 20_005L * MIB);
    try (BlockStore store = storage.open(device(), LONG)) {
      new DeviceFormat(store, 0, layout, SLOW, new LinuxClock()).write(identity(), false);
    }
    assertThat(store(storage).room()).isEqualTo(20_000);

    // The second of each pair goes on into the next index, or from the end to the beginning.
    List<Long> origins = new ArrayList<>();
    for (int firstSlot : List.of(15_999, 19_999)) {
      for (String disk : twoAt(layout, firstSlot)) {
        add(disk);
        try (BlockStore area = storage.openReadOnly(device() + "/" + lease(disk), LONG)) {
          origins.add(area.origin() / MIB);
        }
      }
    }
    assertThat(origins).containsExactly(16_002L, 16_005L, 20_004L, 3L);
    assertThat(DeviceLayout.of(LOCKSPACE, 512, 16_005L * MIB).slots()).isEqualTo(15_999);
  }

  // ---- records ----

  @Test
  void aRecordIsReplacedAndRemoved() throws Exception {
    Records records = recordsOfANewDevice();
    assertThat(records.read("host-250")).isEmpty();
    records.replace("host-250", new byte[] {1, 2});
    records.replace("settings", new byte[] {3});
    records.replace("host-250", new byte[] {4});
    assertThat(records.read("host-250").orElseThrow()).containsExactly(4);
    assertThat(records.names("")).containsExactly("host-250", "settings");

    records.remove("host-250");
    assertThat(records.names("host-")).isEmpty();
    assertThatThrownBy(() -> records.replace("other", new byte[1])).hasMessageContaining("no room");
    assertThatThrownBy(() -> records.replace("settings", new byte[4096]))
        .hasMessageContaining("no room");
    assertThat(store(storage).room()).as("the leases are untouched").isEqualTo(2);
  }

  /** Any two copies are set back by late writes, and then the next replacement is torn. */
  @Test
  void aRecordSurvivesLateAndTornWrites() throws Exception {
    Records records = recordsOfANewDevice();
    long first = DeviceRecords.start(store(storage).layout().orElseThrow());
    for (int spared = 0; spared < 3; spared++) {
      records.replace("host-1", new byte[] {1});
      byte[] old = Arrays.copyOfRange(content(), (int) first, (int) first + 4096);
      records.replace("host-1", new byte[] {2});
      poke(first + (spared + 1) % 3 * MIB, old);
      poke(first + (spared + 2) % 3 * MIB, old);
      assertThat(records.read("host-1").orElseThrow()).containsExactly(2);

      Gate dying = new Gate();
      List<Long> torn = new ArrayList<>();
      dying.writes = offset -> !torn.add(offset);
      assertThatThrownBy(() -> store(dying).records().replace("host-1", new byte[] {3}))
          .isInstanceOf(IOException.class);
      poke(torn.getFirst() + 512, new byte[] {9});
      poke(torn.getFirst(), new byte[] {9});
      assertThat(records.read("host-1").orElseThrow()).containsExactly(2);
    }
  }

  // ---- the history ----

  @Test
  void aFullHistoryWritesNothingButUnusedPagesOfTheCatalog() throws Exception {
    HistoryArea history = historyOfANewDevice();
    Gate gate = new Gate();
    long stripe = catalogStripe();
    gate.writes = at -> at > stripe && at < stripe + RecordCopies.STRIPE && at % MIB >= MIB / 4;
    for (int host = 0; host < DeviceHistory.CELLS; host++) { // all prefer the same cell
      store(gate).history().replace(new UUID(host, 0), bytes(history.maxBytes() - host));
    }

    assertThatThrownBy(() -> history.replace(new UUID(99, 0), bytes(1)))
        .hasMessageContaining("no room for the history of another host");
    assertThat(history.ids()).hasSize(DeviceHistory.CELLS);
    for (UUID id : history.ids()) {
      assertThat(history.read(id).orElseThrow())
          .isEqualTo(bytes(history.maxBytes() - (int) id.getMostSignificantBits()));
    }
    history.replace(new UUID(7, 0), bytes(2));
    assertThat(history.read(new UUID(7, 0)).orElseThrow()).isEqualTo(bytes(2));

    writeInCatalogStripe(250, 6, new byte[24]); // the record 0 was last written in 1970
    history.replace(new UUID(99, 5), bytes(1));
    assertThat(history.ids()).contains(new UUID(99, 5)).doesNotContain(new UUID(0, 0));
  }

  @Test
  void theHistoryGivesWayToAGrowingCatalog() throws Exception {
    HistoryArea history = historyOfANewDevice();
    UUID id = new UUID(1, DeviceHistory.CELLS - 1);
    Gate gate = new Gate();
    Stall slow = gate.stallAt(catalogStripe() + MIB / 4);
    CompletableFuture<String> late =
        inBackground(() -> store(gate).history().replace(id, bytes(9)));
    slow.reached.join();
    TreeMap<String, RecordCatalog.Extent> extents = new TreeMap<>();
    for (int i = 0; i < 10_000; i++) {
      extents.put("guest-" + new UUID(0, i), new RecordCatalog.Extent(1, i, 1000 + i, 1));
    }
    writeInCatalogStripe(0, 256, new RecordCatalog(extents).encode());

    slow.resume.complete(true);

    assertThat(late.join()).isNotEqualTo(GRANTED);
    history.replace(id, bytes(8));
    assertThat(history.read(id).orElseThrow()).isEqualTo(bytes(8));
    assertThat(store(storage).guestRecords(Claim.Source.NONE).names("")).hasSize(10_000);
  }

  private HistoryArea historyOfANewDevice() throws Exception {
    resize(8L * MIB);
    format(storage);
    HistoryArea history = store(storage).history();
    assertThatThrownBy(() -> history.replace(new UUID(1, 1), bytes(1)))
        .hasMessageContaining("no room");
    long _ = enlargeBy(3);
    return history;
  }

  private long catalogStripe() throws LeaseFailure {
    return recordStripe() - 2 * RecordCopies.STRIPE;
  }

  private void writeInCatalogStripe(int page, int pages, byte[] content) throws Exception {
    try (BlockStore open = storage.open(device(), LONG)) {
      new RecordCopies(open, catalogStripe(), page, pages, 0).write(content, ValidityCheck.NONE);
    }
  }

  // ---- the records of guests ----

  @Test
  void recordsOfGuestsGrowAreRenamedAndRemoved() throws Exception {
    hostsWithRoom(2, 5);
    Records one = hosts.getFirst().guestRecords();
    Records two = hosts.getLast().guestRecords();
    for (int length : List.of(0, 4080, 4081, 100_000, 5 * MIB / 2, 7)) {
      one.replace("guest-a", bytes(length));
      assertThat(two.read("guest-a").orElseThrow()).isEqualTo(bytes(length));
    }
    two.replace("staged", bytes(9));
    assertThat(one.names("guest-")).containsExactly("guest-a");
    assertThat(one.rename("staged", "guest-a")).isTrue();
    assertThat(two.rename("staged", "guest-a")).isFalse();
    assertThat(two.read("guest-a").orElseThrow()).isEqualTo(bytes(9));
    two.remove("guest-a");
    assertThat(one.names("")).isEmpty();
    assertThat(one.read("guest-a")).isEmpty();
    assertThat(store(storage).records().names("")).as("the small records are untouched").isEmpty();
  }

  @Test
  void hostsThatWriteDifferentRecordsAtOnceLoseNone() throws Exception {
    hostsWithRoom(3, 2);
    List<CompletableFuture<String>> writers = new ArrayList<>();
    for (Host host : hosts) {
      Records records = host.guestRecords();
      writers.add(
          inBackground(() -> {
            for (int i = 0; i < 8; i++) {
              records.replace("r" + host.id + i % 4, bytes(3000 * i + host.id));
            }
          }));
    }
    assertThat(writers).extracting(CompletableFuture::join).containsOnly(GRANTED);
    Records reader = store(storage).guestRecords(Claim.Source.NONE);
    for (Host host : hosts) {
      for (int i = 4; i < 8; i++) {
        assertThat(reader.read("r" + host.id + i % 4).orElseThrow())
            .isEqualTo(bytes(3000 * i + host.id));
      }
    }
  }

  /** The writer dies at each of its writes in turn, and that write leaves garbage. */
  @Test
  void aRecordOfAGuestIsOldOrNewWhereverItsWriterDies() throws Exception {
    hostsWithRoom(1, 3);
    Host host = hosts.getFirst();
    Records records = host.guestRecords();
    long start = DeviceRecords.start(store(storage).layout().orElseThrow());
    records.replace("other", bytes(5));
    for (int length : List.of(20_001, MIB + 9)) { // the second one outgrows its extent
      boolean died = true;
      for (int writes = 0; died; writes++) {
        records.remove("guest");
        records.replace("guest", bytes(20_000));
        Map<String, String> stamps = records.stamps("guest");
        AtomicInteger left = new AtomicInteger(writes);
        List<Long> torn = new ArrayList<>();
        host.gate.writes =
            offset -> offset < start || left.getAndDecrement() > 0 || !torn.add(offset);
        died = !inBackground(() -> records.replace("guest", bytes(length))).join().equals(GRANTED);
        host.gate.writes = _ -> true;
        for (long offset : torn) {
          poke(offset + 100, bytes(300));
        }

        Records reader = store(storage).guestRecords(Claim.Source.NONE);
        byte[] found = reader.read("guest").orElseThrow();
        if (!died || !Arrays.equals(found, bytes(20_000))) {
          assertThat(found).isEqualTo(bytes(length));
          assertThat(reader.stamps("guest")).isNotEqualTo(stamps);
        }
        assertThat(reader.read("other").orElseThrow()).isEqualTo(bytes(5));
      }
    }
  }

  @Test
  void aLateWriteUndoesNoLaterRecord() throws Exception {
    hostsWithRoom(2, 1);
    Records quick = hosts.getLast().guestRecords();
    quick.replace("guest", new byte[] {1});
    long first = recordStripe();
    byte[] before = Arrays.copyOfRange(content(), (int) first, (int) first + 4096);
    hosts.getFirst().gate.writes = offset -> offset <= first;
    assertThatThrownBy(() -> hosts.getFirst().guestRecords().replace("guest", new byte[] {9}))
        .isInstanceOf(IOException.class);
    byte[] late = Arrays.copyOfRange(content(), (int) first, (int) first + 4096);
    assertThat(late).isNotEqualTo(before);
    poke(first, before);

    quick.replace("guest", new byte[] {2});
    poke(first, late);

    assertThat(quick.read("guest").orElseThrow()).containsExactly(2);
  }

  @Test
  void aSlowWriterDoesNotDestroyTheRecordThatHasGotItsPages() throws Exception {
    hostsWithRoom(2, 1);
    Records quick = hosts.getLast().guestRecords();
    quick.replace("old", bytes(50_000));
    Stall slow = hosts.getFirst().gate.stallAt(recordStripe());
    CompletableFuture<String> late =
        inBackground(() -> hosts.getFirst().guestRecords().replace("old", bytes(50_001)));
    slow.reached.join();
    quick.remove("old");
    quick.replace("new", bytes(3));

    slow.resume.complete(true);

    assertThat(late.join()).isEqualTo(GRANTED);
    assertThat(quick.read("new").orElseThrow()).isEqualTo(bytes(3));
    assertThat(quick.read("old").orElseThrow()).isEqualTo(bytes(50_001));
  }

  @Test
  void aStampChangesOnlyWithItsRecordAndAReplacementNeedsNoLease() throws Exception {
    hostsWithRoom(1, 1);
    hosts.getFirst().guestRecords().replace("a", bytes(1));
    hosts.getFirst().guestRecords().replace("b", bytes(1));
    Records records = store(storage).guestRecords(Claim.Source.NONE);
    Map<String, String> before = records.stamps("");

    records.replace("b", bytes(2));

    assertThat(records.stamps("").get("a")).isEqualTo(before.get("a"));
    assertThat(records.stamps("b")).containsOnlyKeys("b").doesNotContainValue(before.get("b"));
  }

  /** A small device is laid out as all devices were before they had records of guests. */
  @Test
  void aDeviceWithoutRoomForRecordsSaysSoAndHasRoomOnceItIsEnlarged() throws Exception {
    hosts(1, 2);
    Records records = hosts.getFirst().guestRecords();
    assertThat(records.stamps("")).isEmpty();
    assertThatThrownBy(() -> records.replace("a", bytes(1)))
        .hasMessageContaining("has no room for the record a; enlarge the device");

    long size = enlargeBy(3);
    records.replace("a", bytes(900_000));
    assertThatThrownBy(() -> records.replace("b", bytes(900_000))).hasMessageContaining("no room");
    long _ = enlargeBy(1);
    records.replace("b", bytes(900_000));
    assertThat(hosts.getFirst().take("/a")).isEqualTo(GRANTED);

    resize(size);
    assertThat(records.read("a").orElseThrow()).isEqualTo(bytes(900_000));
    assertThatThrownBy(() -> records.read("b")).hasMessageContaining("lvchange --refresh");
  }

  @Test
  void theRoomForRecordsIsAsFullAsItsPagesOrItsCatalog() throws Exception {
    hosts(1, 1);
    assertThat(recordRoom().used()).as("without an area for records").isLessThan(0.01);
    long _ = enlargeBy(3);
    Records records = hosts.getFirst().guestRecords();
    for (int i = 0; i < 4; i++) {
      records.replace("r" + i, bytes(160_000)); // 50 of 256 pages
    }
    assertThat(recordRoom().used()).isEqualTo(200 / 256.0);
    assertThat(recordRoom().remedy()).contains("lvextend");

    long _ = enlargeBy(1);
    assertThat(recordRoom().used()).isEqualTo(200 / 512.0);
    records.replace("large", bytes(560_000));
    assertThat(recordRoom().used()).as("without a gap for another large record").isEqualTo(1);

    long _ = enlargeBy(200);
    writeInCatalogStripe(0, 256, catalogOfGuests(8000));
    assertThat(recordRoom().part()).contains("catalog");
    assertThat(recordRoom().used()).isBetween(0.7, 0.75);
  }

  private LeaseStore.RecordRoom recordRoom() throws IOException {
    return store(storage).recordRoom().orElseThrow();
  }

  private static byte[] catalogOfGuests(int guests) {
    TreeMap<String, RecordCatalog.Extent> extents = new TreeMap<>();
    for (int i = 0; i < guests; i++) {
      String name = "record-%s-100-0123abcd".formatted(new UUID(0, i));
      extents.put(name, new RecordCatalog.Extent(-1, i, 1000 + i, 1));
    }
    return new RecordCatalog(extents).encode();
  }

  @Test
  void aNewDeviceKeepsAQuarterForRecords() throws Exception {
    resize(48L * MIB);
    format(storage);
    assertThat(store(storage).room()).isEqualTo(48 - 12 - 6);
  }

  @Test
  void aForgedCatalogLeadsNoWriteToTheLeases() {
    for (String entry :
        List.of("a 1 0 -768 1", "a 1 0 0 1", "a 1 -1 768 1", "a 1 0 768 99999", "a")) {
      byte[] catalog = new RecordKind("catalog", 1).encode(new Fields().put("record", entry));
      assertThatThrownBy(() -> RecordCatalog.decode(catalog))
          .isInstanceOf(DamagedRecordException.class);
    }
  }

  private static byte[] bytes(int length) {
    byte[] bytes = new byte[length];
    new Random(length).nextBytes(bytes);
    return bytes;
  }

  private long recordStripe() throws LeaseFailure {
    return DeviceRecords.start(store(storage).layout().orElseThrow())
        + RecordCatalog.RECORD_STRIPE * RecordCopies.STRIPE;
  }

  /** Joins hosts to a device that has this many MiB for the records of guests. */
  private void hostsWithRoom(int count, int mebibytes) throws Exception {
    hosts(count, 1);
    long _ = enlargeBy(2 + mebibytes);
  }

  private long enlargeBy(int stripes) throws IOException {
    long size = Files.size(Path.of(device())) + stripes * RecordCopies.STRIPE;
    resize(size);
    return size;
  }

  private Records recordsOfANewDevice() throws Exception {
    resize(8L * MIB);
    format(storage);
    return store(storage).records();
  }

  // ---- making and removing ----

  @Test
  void hostsThatMakeTheSameLeasesAtOnceGetEachOnce() throws Exception {
    hosts(3, 8);
    List<CompletableFuture<String>> starts = new ArrayList<>();
    for (int disk = 0; disk < 8; disk++) {
      for (Host host : hosts) {
        starts.add(host.later("/d" + disk, HoldMode.EXCLUSIVE));
      }
    }

    for (int disk = 0; disk < 8; disk++) {
      assertThat(starts.subList(3 * disk, 3 * disk + 3))
          .extracting(CompletableFuture::join)
          .containsOnlyOnce(GRANTED);
    }
    assertThat(storage.list(device(), LONG)).hasSize(1 + 8).doesNotHaveDuplicates();
    assertThat(hosts.getFirst().take("/more")).contains("is full: it has room for 8 leases");
  }

  @Test
  void cleanupFreesTheSlotsOfWhatNobodyHolds() throws Exception {
    hosts(2, 3);
    Host one = hosts.getFirst();
    Host two = hosts.getLast();
    assertThat(two.take("/held")).isEqualTo(GRANTED);
    assertThat(two.later("/shared", HoldMode.SHARED).join()).isEqualTo(GRANTED);
    add("/free");

    CleanupReport report = one.clean();

    assertThat(report.count(Outcome.REMOVED)).isOne();
    assertThat(report.count(Outcome.IN_USE)).isEqualTo(2);
    assertThat(two.take("/new")).isEqualTo(GRANTED);
    assertThat(List.of(one.take("/held"), one.take("/shared"), one.take("/new")))
        .allMatch(message -> message.contains(" use by guest"));
  }

  @Test
  void whatWasHalfMadeOrHalfRemovedServesItsDisk() throws Exception {
    hosts(2, 1);
    Host dying = hosts.getFirst();
    Host next = hosts.getLast();
    dying.gate.writes = offset -> offset / MIB != 1; // none to the index

    assertThat(dying.take("/a")).contains("failed");
    assertThat(storage.list(device(), LONG)).hasSize(1);
    assertThat(next.take("/a")).isEqualTo(GRANTED);
    next.releaseAll();

    assertThat(dying.clean().count(Outcome.FAILED)).isOne();
    assertThat(next.take("/a")).isEqualTo(GRANTED);
    assertThat(dying.take("/a")).contains("in use");
    next.releaseAll();

    assertThat(dying.clean().count(Outcome.FAILED)).isOne();
    assertThat(next.clean().count(Outcome.REMOVED)).isOne();
    assertThat(next.take("/b")).isEqualTo(GRANTED);
  }

  @Test
  void aBallotForTheGuardThatFailedIsNotTakenBackAsOneForTheDisk() throws Exception {
    hosts(1, 1);
    Host host = hosts.getFirst();
    host.gate.writes = offset -> offset / MIB != DeviceLayout.guardOffset(0) / MIB;

    assertThat(host.take("/a")).contains("failed");

    assertThat(host.manager.leases().snapshot().leases())
        .noneMatch(lease -> lease.where().id().resource().sameName(lease("/a")));
    host.gate.writes = _ -> true;
    assertThat(host.take("/a")).isEqualTo(GRANTED);
  }

  // ---- slow hosts ----

  @Test
  void aSlowBallotGetsNothingOfALeaseThatWasMadeAnewInItsSlot() throws Exception {
    hosts(2, 1);
    Host slow = hosts.getFirst();
    Host quick = hosts.getLast();
    add("/a");
    Stall ballot = slow.gate.stallAt(slow.sector());
    CompletableFuture<String> late = slow.later("/a", HoldMode.EXCLUSIVE);
    ballot.reached.join();
    assertThat(quick.clean().count(Outcome.REMOVED)).isOne();
    assertThat(quick.take("/a")).isEqualTo(GRANTED);

    ballot.resume.complete(true);

    assertThat(late.join()).contains("in use");
  }

  @Test
  void aSlowBallotGetsNothingOfTheNextDiskInItsSlot() throws Exception {
    hosts(2, 1);
    Host slow = hosts.getFirst();
    Host quick = hosts.getLast();
    add("/a");
    Stall ballot = slow.gate.stallAt(slow.sector());
    CompletableFuture<String> late = slow.later("/a", HoldMode.EXCLUSIVE);
    ballot.reached.join();
    assertThat(quick.clean().count(Outcome.REMOVED)).isOne();
    assertThat(quick.take("/b")).isEqualTo(GRANTED);

    ballot.resume.complete(true);

    assertThat(late.join()).contains("is full");
    assertThat(slow.take("/b")).contains("in use");
  }

  @Test
  void aLateLeaderRecordOfTheFormerDiskDoesNotFreeTheNextOne() throws Exception {
    hosts(2, 1);
    add("/a");
    byte[] former = Arrays.copyOfRange(content(), (int) FIRST_SLOT, (int) FIRST_SLOT + 512);
    assertThat(hosts.getFirst().clean().count(Outcome.REMOVED)).isOne();
    assertThat(hosts.getFirst().take("/b")).isEqualTo(GRANTED);

    poke(FIRST_SLOT, former);

    assertThat(hosts.getLast().take("/a")).contains("is full");
    assertThat(hosts.getLast().take("/b")).contains("in use");
  }

  @Test
  void aLeaseWhoseEntryWasLostIsFoundAgainBehindAFreeSlot() throws Exception {
    hosts(2, 2);
    DeviceLayout layout = store(storage).layout().orElseThrow();
    List<String> disks = twoAt(layout, 0);
    add(disks.getFirst());
    assertThat(hosts.getFirst().take(disks.getLast())).isEqualTo(GRANTED);
    assertThat(hosts.getLast().clean().count(Outcome.REMOVED)).isOne();

    poke(layout.entryOffset(0), new byte[512]);

    assertThat(hosts.getLast().take(disks.getLast())).contains("in use");
  }

  @Test
  void aLateEntryOfTheFormerDiskGivesTheNextOneNoSecondLease() throws Exception {
    hosts(2, 2);
    DeviceLayout layout = store(storage).layout().orElseThrow();
    List<String> disks = twoAt(layout, 0);
    add(disks.getFirst());
    int at = (int) layout.entryOffset(0);
    byte[] former = Arrays.copyOfRange(content(), at, at + 512);
    assertThat(hosts.getFirst().clean().count(Outcome.REMOVED)).isOne();
    assertThat(hosts.getFirst().take(disks.getLast())).isEqualTo(GRANTED);

    poke(at, former);

    assertThat(hosts.getLast().clean().count(Outcome.FAILED)).isOne();
    for (String disk : disks) {
      assertThat(hosts.getLast().take(disk)).contains("is held, but the index has");
    }
  }

  @Test
  void aHostWritesToASlotByOneNameAtATime() throws Exception {
    hosts(1, 1);
    add("/a");
    String next = device() + "/" + lease("/b");
    try (BlockStore stale = storage.open(device() + "/" + lease("/a"), LONG)) {
      assertThat(hosts.getFirst().clean().count(Outcome.REMOVED)).isOne();
      add("/b");

      assertThat(storage.leadsTo(stale.path(), stale, LONG)).isFalse();
      assertThatThrownBy(() -> storage.open(next, LONG)).hasMessageContaining("by another name");
    }
    storage.open(next, LONG).close();
  }

  // ---- the stage ----

  private String device() {
    return directory.resolve("device.img").toString();
  }

  private static Name lease(String disk) {
    return Name.of(LeaseName.ofPath(disk));
  }

  /** Two disks whose leases have this first slot. */
  private static List<String> twoAt(DeviceLayout layout, int firstSlot) {
    return IntStream.iterate(0, i -> i + 1)
        .mapToObj(i -> "/d" + i)
        .filter(disk -> layout.firstSlot(lease(disk)) == firstSlot)
        .limit(2)
        .toList();
  }

  private void resize(long bytes) throws IOException {
    try (RandomAccessFile file = new RandomAccessFile(device(), "rw")) {
      file.setLength(bytes);
    }
  }

  private void poke(long at, byte[] bytes) throws IOException {
    try (RandomAccessFile file = new RandomAccessFile(device(), "rws")) {
      file.seek(at);
      file.write(bytes);
    }
  }

  private byte[] content() throws IOException {
    return Files.readAllBytes(Path.of(device()));
  }

  private static LockspaceIdentity identity() {
    return new LockspaceIdentity(UUID.randomUUID(), 1);
  }

  private void format(Storage by) throws LeaseFailure {
    format(by, SLOW);
  }

  private void format(Storage by, Timing timing) throws LeaseFailure {
    try {
      byte[] text = ("io_timeout = " + timing.ioTimeout()).getBytes(StandardCharsets.UTF_8);
      LeaseholdConfig config =
          ConfigFiles.of(ConfFile.parse("ours", text), ConfFile.empty("theirs")).config();
      store(by)
          .initialize(
              new LeaseStore.FirstLockspace(
                  UUID.randomUUID(), config.ioTimeout(), false, OptionalInt.empty()),
              config,
              _ -> {});
    } catch (ConfException e) {
      throw new AssertionError(e);
    }
  }

  private DeviceStore store(Storage by) {
    return new DeviceStore(
        new LinuxHost(by, new LinuxClock(), directory), new StoreAddress(device()));
  }

  /** While nobody else makes or removes one. */
  private void add(String disk) throws LeaseException, StorageException {
    try (BlockStore store = storage.open(device(), LONG)) {
      LeaseDevice.required(store, LONG).add(lease(disk), ValidityCheck.NONE);
    }
  }

  private void hosts(int count, int slots) throws Exception {
    resize((3L + slots) * MIB + DeviceRecords.BYTES);
    format(storage, new Timing(IO_TIMEOUT, 60));
    List<CompletableFuture<String>> joins = new ArrayList<>();
    for (int id = 1; id <= count; id++) {
      hosts.add(new Host(id));
      joins.add(inBackground(hosts.getLast()::join));
    }
    assertThat(joins).extracting(CompletableFuture::join).containsOnly(GRANTED);
  }

  private interface Work {
    void run() throws Exception;
  }

  /** Tells "granted", or why not. */
  private static CompletableFuture<String> inBackground(Work work) {
    return CompletableFuture.supplyAsync(
        () -> {
          try {
            work.run();
            return GRANTED;
          } catch (Exception e) {
            return e.toString();
          }
        },
        Thread.ofPlatform().daemon()::start);
  }

  private final class Host {
    final int id;
    final Gate gate = new Gate();
    final Storage own = new DeviceStorage(gate);
    final LeaseManager manager;
    final List<LeaseSession> sessions = new CopyOnWriteArrayList<>();

    Host(int id) {
      this.id = id;
      LinuxClock clock = new LinuxClock();
      VirtualTasks tasks = new VirtualTasks(clock, (_, failure) -> failures.add(failure));
      this.manager =
          Engine.start(
              new EnginePorts(
                  clock, tasks, own, new LinuxProcesses(tasks), new NoWatchdog(), new Random(id)),
              EngineConfig.of(Name.of("kvm" + id)).withIoTimeout(IO_TIMEOUT));
    }

    void join() throws LeaseException {
      String path = device() + "/" + LeaseholdConfig.LOCKSPACE;
      manager
          .lockspaces()
          .addLockspace(
              LockspaceSpec.of(LeaseholdConfig.LOCKSPACE, id, path),
              JoinOptions.DEFAULT.withIoTimeout(IO_TIMEOUT));
    }

    Records guestRecords() {
      return store(own).guestRecords(() -> new EngineClaim(manager));
    }

    /** Where it writes its ballots for the first slot. */
    long sector() {
      return FIRST_SLOT + (id + 1) * 512L;
    }

    CompletableFuture<String> later(String disk, HoldMode mode) {
      ResourceLocation where =
          ResourceLocation.of(
              new ResourceId(LOCKSPACE, lease(disk)),
              DiskLocation.of(device() + "/" + lease(disk)));
      LeaseRequest request =
          LeaseRequest.of(where, mode).creating(CreatePolicy.DEFAULT).forDisk(disk);
      return inBackground(() -> {
        LeaseSession session = manager.session(HolderLabel.command("guest"));
        sessions.add(session);
        session.acquire(List.of(request), AcquireOptions.DEFAULT.withoutWaiting());
      });
    }

    String take(String disk) {
      return later(disk, HoldMode.EXCLUSIVE).join();
    }

    void releaseAll() throws LeaseException {
      for (LeaseSession session : sessions) {
        session.releaseAll();
      }
    }

    CleanupReport clean() throws LeaseException, StorageException {
      Cleaner cleaner =
          new Cleaner(
              store(own), CleanupOptions.ALL, KnownDisks.of(List.of()), LONG, Clock.systemUTC());
      cleaner.survey(Set::of);
      cleaner.remove(id, List.of(new EngineClaim(manager)), _ -> {});
      return cleaner.report();
    }
  }

  /** A write that stands still on its way. */
  private record Stall(CompletableFuture<Boolean> reached, CompletableFuture<Boolean> resume) {}

  /** Real files, whose writes can be failed or held up. */
  private static final class Gate implements Storage {
    private final Storage files = new LinuxStorage();

    /** Asked before each write, by its offset: whether it succeeds. */
    volatile LongPredicate writes = _ -> true;

    Stall stallAt(long where) {
      Stall stall = new Stall(new CompletableFuture<>(), new CompletableFuture<>());
      writes = offset -> offset != where || !stall.reached.complete(true) || stall.resume.join();
      return stall;
    }

    @Override
    public BlockStore open(String path, Duration timeout) throws StorageException {
      return new Gated(this, files.open(path, timeout));
    }

    @Override
    public BlockStore openReadOnly(String path, Duration timeout) throws StorageException {
      return files.openReadOnly(path, timeout);
    }

    @Override
    public Publication publish(String path, NewFile file, Duration timeout) {
      return files.publish(path, file, timeout);
    }

    @Override
    public boolean unlink(String path, BlockStore expected, Duration timeout) {
      throw new AssertionError("nothing is unlinked on a device");
    }

    @Override
    public boolean leadsTo(String path, BlockStore store, Duration timeout)
        throws StorageException {
      return files.leadsTo(path, store instanceof Gated gated ? gated.real : store, timeout);
    }

    @Override
    public List<String> list(String directory, Duration timeout) throws StorageException {
      return files.list(directory, timeout);
    }
  }

  private record Gated(Gate gate, BlockStore real) implements BlockStore {
    @Override
    public String path() {
      return real.path();
    }

    @Override
    public int ioUnit() {
      return real.ioUnit();
    }

    @Override
    public Block block(int length) {
      return real.block(length);
    }

    @Override
    public dev.leasehold.storage.Outcome read(long offset, Block into, Duration timeout) {
      return real.read(offset, into, timeout);
    }

    @Override
    public dev.leasehold.storage.Outcome write(long offset, Block from, Duration timeout) {
      return gate.writes.test(offset)
          ? real.write(offset, from, timeout)
          : new dev.leasehold.storage.Outcome.Failed(5, "write at " + offset);
    }

    @Override
    public int unsettledWrites() {
      return real.unsettledWrites();
    }

    @Override
    public boolean awaitWritesSettled(Duration timeout) {
      return real.awaitWritesSettled(timeout);
    }

    @Override
    public void close() {
      real.close();
    }
  }
}
