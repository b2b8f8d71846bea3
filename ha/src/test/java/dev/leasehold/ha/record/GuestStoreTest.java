// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import static dev.leasehold.ha.record.SampleRecords.THEN;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.ha.host.DiskSuccession;
import dev.leasehold.ha.host.GuestFiles;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.testkit.Fuzzer;
import dev.leasehold.testkit.Slow;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class GuestStoreTest {
  private static final String XML = "<domain><graphics passwd='secret'/></domain>";
  private static final GuestRecord WEB = SampleRecords.of("wéb =1\n", 1, "", 0);
  private static final UUID CLUSTER = new UUID(1, 1);

  @TempDir Path leases;
  @TempDir Path hosts;
  private final ClusterKey key = ClusterKey.generate();
  private GuestStore store;
  private GuestArchive archive;

  @BeforeEach
  void makeTheLockspace() throws IOException {
    Files.createFile(leases.resolve(LeaseholdConfig.LOCKSPACE));
    store = host("kvm1", key, CLUSTER);
    InputStream xml = new ByteArrayInputStream(XML.getBytes(StandardCharsets.UTF_8));
    archive = GuestArchive.of(Map.of(GuestArchive.RUNNING, xml));
  }

  /** The store as a host sees it, which has this key from now on. */
  private GuestStore host(String name, ClusterKey itsKey, UUID cluster) throws IOException {
    Path keyFile = hosts.resolve(name + ".key");
    itsKey.write(keyFile);
    return new GuestStore(
        LeaseStore.at(
                new LinuxHost(new LinuxStorage(), new LinuxClock(), hosts),
                new StoreAddress("" + leases))
            .guestRecords(Claim.Source.NONE),
        keyFile,
        hosts.resolve(name),
        () -> Optional.of(cluster));
  }

  /** Returns the file with the highest epoch of a guest. */
  private Path fileOf(GuestRecord guest) throws IOException {
    try (Stream<Path> files = Files.list(leases.resolve("guests"))) {
      return files
          .flatMap(it -> RecordName.of(String.valueOf(it.getFileName())).stream())
          .filter(it -> it.guest().equals(guest.uuid()) && it.role() == RecordName.Role.RECORD)
          .max(Comparator.comparingLong(RecordName::epoch))
          .map(it -> leases.resolve("guests").resolve(it.text()))
          .orElseThrow();
    }
  }

  @Test
  void aDefinitionNeverReplacesTheRecordOfARun() throws IOException {
    GuestRecord unrun = GuestRecord.unrun(WEB.uuid(), "m2", "kvm2", SampleRecords.KVM1);
    GuestStore other = host("kvm2", key, CLUSTER);
    assertThat(other.recordDefinition(unrun, archive)).isTrue();
    assertThat(store.record(WEB.uuid())).contains(unrun);
    assertThat(store.recordDefinition(unrun, archive)).isFalse();

    // The run has not seen that file, which lands late.
    Path file = fileOf(WEB);
    Path late = Files.move(file, hosts.resolve("late"));
    host("kvm3", key, CLUSTER).keep(WEB, archive);
    Files.move(late, file);
    assertThat(other.record(WEB.uuid())).contains(WEB);

    store.remove(WEB.uuid());
    assertThat(other.recordDefinition(unrun, archive)).isFalse();
  }

  @Test
  void aHostWithAnotherKeyRecordsNoDefinition() throws IOException {
    store.offer(SampleOffers.of(1, 9000, List.of(), Map.of()));
    GuestRecord unrun = GuestRecord.unrun(WEB.uuid(), "m2", "kvm2", SampleRecords.KVM1);
    assertThat(host("kvm2", ClusterKey.generate(), CLUSTER).recordDefinition(unrun, archive))
        .isFalse();
    assertThat(store.recordDefinition(unrun, archive)).isTrue();
  }

  @Test
  void anOfferKeepsItsTotalMemoryAndItsAgents() throws IOException {
    GuestStore.Offer offer =
        new GuestStore.Offer(
            "m2",
            "kvm2",
            SampleRecords.KVM1,
            THEN,
            new MemoryCapacity(100, -20, List.of()),
            false,
            Verdicts.NONE,
            key.ids(),
            Optional.empty(),
            List.of(42, 43),
            new Bulletin(
                PublishedAlarms.NONE,
                new PublishedGuests(
                    List.of(
                        new PublishedGuests.Listed(
                            new UUID(0, 1),
                            "my wiki",
                            PublishedGuests.Activity.RUNNING,
                            7,
                            THEN,
                            512,
                            PublishedGuests.Protection.NOT_NEEDED,
                            Optional.of("/local/my wiki.qcow2"))),
                    3)));
    store.offer(offer);
    assertThat(store.offers()).contains(offer);
  }

  @Test
  void aHeadWithARightSealAndHostileFieldsIsRefusedOrUsable() throws IOException {
    store.keep(
        new GuestRecord(
            WEB.guest(),
            WEB.run(),
            List.of(new GuestRecord.RecordedLease("a", "/a", 1), WEB.leases().getFirst()),
            List.of(new CountedRestart(THEN, CountedRestart.Death.of(WEB.run()))),
            true,
            Optional.of(SampleRecords.KVM1),
            Optional.empty(),
            Home.PRESENT_HOST,
            Optional.empty()),
        archive);
    store.offer(
        new GuestStore.Offer(
            "m1",
            "kvm1",
            SampleRecords.KVM1,
            THEN,
            new MemoryCapacity(1, List.of(new HugePages(2048, 8))),
            true,
            Verdicts.of(
                List.of(
                    new Verdicts.StartVerdict(
                        Verdicts.fingerprintOf(WEB),
                        Optional.of(new FailoverObstacle("cause", "remedy")),
                        Optional.of(new HugePages(2048, 4)),
                        true,
                        Optional.of("br0"),
                        true))),
            key.ids(),
            Optional.empty(),
            List.of(),
            Bulletin.EMPTY));
    store.change("m1", it -> it.withPause(THEN.plusSeconds(1)));
    Domain domain =
        GuestFiles.parse(
                ("<domain><uuid>" + CLUSTER + "</uuid></domain>").getBytes(StandardCharsets.UTF_8))
            .orElseThrow();

    fuzzHead(
        "guest",
        String.valueOf(fileOf(WEB).getFileName()),
        1500,
        _ -> {
          Files.deleteIfExists(hosts.resolve("kvm1/failover/serials/record-" + WEB.uuid()));
          for (GuestRecord record : store.records()) {
            var _ = new DiskSuccession(record).refusal("web", domain);
            record.leases().forEach(lease -> new StoreAddress("/a").lease(lease.name()));
            record.restarts().forEach(it -> computeWith(it.at()));
            computeWith(record.run().since());
          }
        });
    fuzzHead("offer", "host-m1", 300, _ -> store.offers().forEach(it -> computeWith(it.at())));
    fuzzHead(
        "pause",
        "pause-m1",
        200,
        _ -> store.policy("m1").pauseAt(THEN).ifPresent(GuestStoreTest::computeWith));
  }

  private static void computeWith(Instant time) {
    var _ = time.plusSeconds(3600).atZone(ZoneOffset.MAX);
  }

  private void fuzzHead(String kind, String name, int rounds, Fuzzer.Target use)
      throws IOException {
    // This kind of directory is not flushed, which makes the rounds fast.
    SealedFiles files =
        new SealedFiles(
            RecordDirectory.runtime(Path.of(store.directory()), SealedFiles.MAX_BYTES),
            key,
            CLUSTER);
    Fuzzer.record(
        kind,
        rounds,
        files.head(name).orElseThrow(),
        head -> {
          files.directory().remove(name);
          files.write(name, head, new byte[0]);
          use.read(head);
        });
  }

  @Test
  void anotherHostReadsTheExactTimesOfTheRunAndOfTheLeftovers() throws IOException {
    GuestRecord.Run run =
        new GuestRecord.Run(
            "m1",
            "kvm1",
            SampleRecords.KVM1,
            true,
            60,
            new RunId(42, 700),
            THEN,
            THEN,
            false,
            GuestRecord.End.NONE,
            Optional.empty(),
            false);
    GuestRecord moved =
        new GuestRecord(
                WEB.guest(),
                run,
                WEB.leases(),
                List.of(),
                false,
                Optional.empty(),
                Optional.empty(),
                Home.PRESENT_HOST,
                Optional.empty())
            .with(
                new Leftovers(
                    Optional.of(THEN.plusNanos(1)), Map.of("m2", THEN.plusNanos(2), "m3", THEN)));
    moved = moved.with(moved.firmwareVersion());
    store.keep(moved, archive);

    GuestRecord read = host("kvm2", key, CLUSTER).record(WEB.uuid()).orElseThrow();
    assertThat(read).isEqualTo(moved);
    assertThat(read.isOf("m1", new RunId(42, 700))).isTrue();
    assertThat(read.isOf("m1", new RunId(42, 701))).as("the same pid after a boot").isFalse();
    assertThat(read.isOf("m1", RunId.ofPid(42))).as("a run without a start time").isTrue();
  }

  @Test
  void aPollSeesEachChangeOfAnotherHostAtOnce() throws IOException {
    store.preparePolling(() -> 0);
    GuestStore other = host("kvm2", key, CLUSTER);
    assertThat(store.records()).isEmpty();

    other.keep(WEB, archive);
    assertThat(store.records()).containsExactly(WEB);
    other.withdraw(WEB.uuid());
    assertThat(store.records()).containsExactly(WEB.withdrawn());
    other.keep(WEB.forgotten(), archive);
    assertThat(store.records()).doesNotContain(WEB);
    assertThat(store.records()).contains(WEB.forgotten());
    other.change("m1", policy -> policy.withDrained(true));
    assertThat(store.policies()).isEqualTo(Map.of("m1", Policy.DEFAULT.withDrained(true)));
    other.change("m1", policy -> policy.withDrained(false));
    assertThat(store.recordsAndPolicies())
        .isEqualTo(new GuestRecords.RecordsAndPolicies(other.records(), other.policies()));
    offer(other, "m2");
    assertThat(store.offers()).hasSize(1);
    other.remove(WEB.uuid());
    assertThat(store.records()).isEmpty();
  }

  @Test
  void aPollReadsOnlyTheRecordsThatHaveChanged() throws IOException {
    store.keep(WEB, archive);
    store.preparePolling(() -> 0);
    GuestRecord cached = store.records().getFirst();

    host("kvm2", key, CLUSTER).keep(SampleRecords.of("db"), archive);

    assertThat(store.records()).hasSize(2).anySatisfy(it -> assertThat(it).isSameAs(cached));
    host("kvm1", ClusterKey.generate(), CLUSTER);
    assertThat(store.records()).as("with another key").isEmpty();
  }

  @Test
  void aChangeWithoutAMarkIsPolledLateButTheRecordOfOneGuestIsNeverStale() throws IOException {
    AtomicLong nanos = new AtomicLong();
    GuestRecord db = SampleRecords.of("db");
    store.keep(WEB, archive);
    store.keep(db, archive);
    store.preparePolling(nanos::get);
    assertThat(store.records()).hasSize(2);

    Files.delete(fileOf(WEB));
    assertThat(store.records()).hasSize(2);
    assertThat(store.record(WEB.uuid())).isEmpty();
    assertThat(store.records()).containsExactly(db);

    Files.delete(fileOf(db));
    assertThat(store.records()).containsExactly(db);
    nanos.addAndGet(RecordListing.INTERVAL.toNanos());
    assertThat(store.records()).isEmpty();
  }

  @Test
  void aMutatedArchiveIsRefusedOrUnpacked() throws IOException {
    Fuzzer.bytes(
        "archive",
        1000,
        archive.bytes(),
        zip -> {
          var _ = new GuestArchive(zip).xml(GuestArchive.RUNNING);
        });
  }

  @Test
  @Slow
  void whatIsCutOffOrDamagedAnywhereIsMissingOrRight() throws IOException {
    store.keep(WEB, archive);
    assertThat(store.records()).containsExactly(WEB);
    assertThat(store.kept(WEB.uuid()).orElseThrow().archive().xml(GuestArchive.RUNNING))
        .contains(XML.getBytes(StandardCharsets.UTF_8));
    Path file = fileOf(WEB);
    byte[] whole = Files.readAllBytes(file);
    assertThat(new String(whole, StandardCharsets.ISO_8859_1))
        .doesNotContain("kvm1", "running.xml");
    for (int at = 0; at < whole.length; at++) {
      byte[] damaged = whole.clone();
      damaged[at] ^= 0x10;
      for (byte[] bytes : List.of(damaged, Arrays.copyOf(whole, at))) {
        Files.write(file, bytes);
        assertThat(store.records()).isSubsetOf(List.of(WEB));
        GuestStore.Survey survey = store.survey();
        assertThat(survey.records().size() + survey.refused().size() + survey.foreignKeys().size())
            .isEqualTo(1);
        assertThat(store.kept(WEB.uuid())).isEmpty();
      }
    }
  }

  @Test
  void aRecordOfSomebodyWithoutTheKeyIsNotBelievedAndCostsNoOtherGuest() throws IOException {
    GuestRecord db = SampleRecords.of("db");
    store.keep(db, archive);
    ClusterKey forgers = ClusterKey.generate();
    GuestStore forger = host("forger", forgers, CLUSTER);
    forger.keep(WEB, archive);
    forger.change(db.uuid().toString(), it -> it.withPause(THEN.plusSeconds(1)));

    assertThat(store.records()).containsExactly(db);
    assertThat(store.kept(WEB.uuid())).isEmpty();
    assertThat(store.policy(db.uuid().toString()).pauseAt(THEN)).isEmpty();
    assertThat(store.mismatch(store.survey().foreignKeys()))
        .contains(forgers.ids().getFirst(), key.ids().getFirst(), ClusterKey.FETCH);
  }

  @Test
  void aRecordIsBelievedOnlyUnderItsNameAndInItsCluster() throws IOException {
    host("test", key, new UUID(2, 2)).keep(WEB, archive);
    assertThat(store.records()).isEmpty();

    store.keep(WEB, archive);
    Path file = fileOf(WEB);
    Path renamed =
        Files.move(
            file, Path.of(file.toString().replace("" + WEB.uuid(), "" + SampleRecords.uuid("db"))));
    assertThat(store.records()).isEmpty();
    assertThat(store.survey().refused())
        .extracting(GuestStore.RefusedFile::path)
        .containsExactly("" + renamed);
  }

  @Test
  void anOlderRecordThatIsPutBackIsRefusedAlsoAfterARestart() throws IOException {
    store.keep(WEB, archive);
    Path file = fileOf(WEB);
    byte[] older = Files.readAllBytes(file);
    assertThat(store.amend(WEB, WEB.forgotten(), archive)).isTrue();
    byte[] newer = Files.readAllBytes(file);
    assertThat(host("kvm2", key, CLUSTER).records()).containsExactly(WEB.forgotten());

    Files.write(file, older);
    for (GuestStore restarted : List.of(host("kvm1", key, CLUSTER), host("kvm2", key, CLUSTER))) {
      assertThat(restarted.records()).isEmpty();
      assertThat(restarted.kept(WEB.uuid())).isEmpty();
      assertThat(restarted.survey().refused().getFirst().cause())
          .contains("has seen a newer record");
    }

    // The newer record with the archive of the older one, which has the same length.
    int body = archive.bytes().length + 37;
    System.arraycopy(older, older.length - body, newer, newer.length - body, body);
    Files.write(file, newer);
    assertThat(store.records()).containsExactly(WEB.forgotten());
    assertThat(store.kept(WEB.uuid())).isEmpty();

    host("kvm3", key, CLUSTER).keep(WEB, archive);
    assertThat(store.records()).as("the record of a host that has seen none").containsExactly(WEB);
  }

  @Test
  void aPolicyThatIsPutBackOrRemovedStaysAsTheHostHasSeenItLast() throws IOException {
    Path policy = leases.resolve("guests/pause-web");
    Policy off = Policy.DEFAULT.withHa(Optional.of(false));
    store.change("web", it -> it.withHa(Optional.of(true)));
    byte[] older = Files.readAllBytes(policy);
    store.change("web", _ -> off);
    assertThat(host("kvm2", key, CLUSTER).policies()).isEqualTo(Map.of("web", off));

    Files.write(policy, older);
    GuestStore restarted = host("kvm2", key, CLUSTER);
    assertThat(restarted.policy("web")).isEqualTo(off);
    assertThat(restarted.policies()).isEqualTo(Map.of("web", off));
    Files.delete(policy);
    assertThat(restarted.policy("web")).isEqualTo(off);
    assertThat(restarted.policies()).isEqualTo(Map.of("web", off));
    assertThat(restarted.survey().toString()).contains(policy + ", because it was removed");

    restarted.change("web", it -> it.withRules(rules -> rules.withApart("db")));
    assertThat(store.policy("web")).isEqualTo(off.withRules(rules -> rules.withApart("db")));
    assertThat(restarted.survey().toString()).doesNotContain("" + policy);
  }

  @Test
  void rulesReachAnotherHostWhateverAHostIsCalled() throws IOException {
    PlacementRules ofGuest = new PlacementRules(List.of("kvm1.lan", "kvm 2"), "shop", "dns", false);
    store.change("web", it -> it.withRules(_ -> ofGuest));
    List<String> names = List.of("kvm1", "kvm1.example.com", "kvm_2e", "küche+1 %");
    for (String name : names) {
      store.change(
          PlacementRules.subjectOf(name), it -> it.withRules(own -> own.withReserved(true)));
    }

    Map<String, Policy> read = host("kvm2", key, CLUSTER).policies();
    assertThat(read).containsEntry("web", Policy.DEFAULT.withRules(_ -> ofGuest));
    assertThat(
            read.entrySet().stream()
                .filter(it -> it.getValue().rules().isReserved())
                .map(it -> PlacementRules.hostOf(it.getKey()).orElseThrow()))
        .containsExactlyInAnyOrderElementsOf(names);
  }

  @Test
  void theCopyOfAPolicyOutlivesAChangeOfTheKeyButNoTheftAndNoRetirement() throws IOException {
    store.change("m1", it -> it.withDrained(true));
    store.change("m2", it -> it.withDrained(true));
    host("kvm2", key, CLUSTER).removeHost("m2");
    assertThat(store.policy("m2")).isEqualTo(Policy.DEFAULT);

    Files.delete(leases.resolve("guests/pause-m1"));
    ClusterKey both = key.withNewKey();
    assertThat(host("kvm1", both, CLUSTER).policy("m1").drained()).isTrue();
    assertThat(host("kvm1", both.withoutOldKey(), CLUSTER).policy("m1").drained()).isTrue();
    assertThat(host("kvm1", ClusterKey.generate(), CLUSTER).policies()).isEmpty();
  }

  @Test
  void aPolicyWithoutASerialNumberIsReportedAndItsCopyStaysInEffect() throws IOException {
    Policy drained = Policy.DEFAULT.withDrained(true);
    host("old", key, CLUSTER).change("m1", _ -> drained);
    assertThat(store.policy("m1")).isEqualTo(drained);

    dropSerial("pause", "pause-m1");

    assertThat(store.policy("m1")).isEqualTo(drained);
    assertThat(store.survey().keptPolicies())
        .singleElement()
        .asString()
        .contains("pause-m1", "serial");
  }

  /** Rewrites a record without its serial number. */
  private void dropSerial(String kindName, String name) throws IOException {
    SealedFiles files =
        new SealedFiles(
            RecordDirectory.onStorage(Path.of(store.directory()), SealedFiles.MAX_BYTES),
            key,
            CLUSTER);
    RecordKind kind = new RecordKind(kindName, 1);
    Fields all = kind.decode(files.head(name).orElseThrow());
    Fields rest = new Fields();
    all.keys().stream()
        .filter(it -> !it.equals("serial"))
        .forEach(it -> rest.putAll(it, all.all(it)));
    files.write(name, kind.encode(rest), new byte[0]);
  }

  @Test
  void anOlderOfferIsRefusedButNotTheOfferOfAHostWhoseClockWasSetBack() throws IOException {
    Path offer = leases.resolve("guests/host-m2");
    GuestStore other = host("kvm2", key, CLUSTER);
    offer(other, "m2");
    byte[] older = Files.readAllBytes(offer);
    assertThat(store.offers()).hasSize(1);
    other.offer(SampleOffers.of("m2", SampleRecords.KVM1, THEN.minusSeconds(60), key.ids()));
    assertThat(store.offers())
        .extracting(GuestStore.Offer::at)
        .containsExactly(THEN.minusSeconds(60));

    Files.move(
        Files.write(leases.resolve("older"), older), offer, StandardCopyOption.REPLACE_EXISTING);
    assertThat(store.offers()).isEmpty();
  }

  @Test
  void anOfferIsStaleAfterThreeMinutesWithoutARenewalByTheReadersOwnClock() throws IOException {
    AtomicLong nanos = new AtomicLong();
    store.preparePolling(nanos::get);
    GuestStore other = host("kvm2", key, CLUSTER);
    offer(other, "m2");
    assertThat(store.offers()).extracting(GuestStore.Offer::isStale).containsExactly(false);
    nanos.addAndGet(Duration.ofSeconds(179).toNanos());
    assertThat(store.offers()).extracting(GuestStore.Offer::isStale).containsExactly(false);
    nanos.addAndGet(Duration.ofSeconds(1).toNanos());
    assertThat(store.offers()).extracting(GuestStore.Offer::isStale).containsExactly(true);

    other.offer(SampleOffers.of("m2", SampleRecords.KVM1, THEN.minusSeconds(3600), key.ids()));
    assertThat(store.offers()).extracting(GuestStore.Offer::isStale).containsExactly(false);
  }

  @Test
  void everyHostReadsEveryRecordThroughAChangeOfTheKey() throws IOException {
    store.keep(WEB, archive);
    GuestStore other = host("kvm2", key, CLUSTER);
    ClusterKey both = key.withNewKey();

    host("kvm1", both, CLUSTER).sealAllWith(both);
    assertThat(other.kept(WEB.uuid())).isPresent();
    GuestRecord db = SampleRecords.of("db");
    other.keep(db, archive);
    host("kvm2", both, CLUSTER);
    store.sealAllWith(both.withoutOldKey());
    host("kvm1", both.withoutOldKey(), CLUSTER);

    assertThat(store.records()).containsExactlyInAnyOrder(WEB, db);
    assertThat(other.kept(db.uuid())).isPresent();
    assertThat(host("thief", key, CLUSTER).records()).isEmpty();
  }

  @Test
  void afterATheftOfTheKeyNoRecordIsLeftAndNoOtherFileIsRemoved() throws IOException {
    store.keep(WEB, archive);
    Path file = fileOf(WEB);
    Path other = Files.writeString(file.resolveSibling("other"), "not ours");
    GuestStore renewed = host("kvm1", ClusterKey.generate(), CLUSTER);
    assertThat(renewed.hasForeignKey(WEB.uuid())).isTrue();

    renewed.removeAllBut(Map.of());

    assertThat(file).doesNotExist();
    assertThat(other).exists();
  }

  @Test
  void aHostWithoutTheKeyWithdrawsARecordAndLeavesItsContent() throws IOException {
    store.keep(WEB, archive);
    GuestStore keyless = host("kvm2", key, CLUSTER);
    Files.delete(hosts.resolve("kvm2.key"));

    assertThatThrownBy(keyless::records).isInstanceOf(ClusterKeyException.class);
    assertThatThrownBy(() -> keyless.keep(WEB, archive)).isInstanceOf(ClusterKeyException.class);
    keyless.withdraw(WEB.uuid());

    GuestRecord withdrawn = store.kept(WEB.uuid()).orElseThrow().record();
    assertThat(store.records()).containsExactly(withdrawn);
    assertThat(withdrawn.guest().unfitReason()).contains(UnfitReason.WITHDRAWN);
    assertThat(withdrawn.guest().formerDisks()).isEqualTo(WEB.guest().formerDisks());
    store.keep(WEB, archive);
    assertThat(store.records()).containsExactly(WEB);
  }

  @Test
  void aRecordWithAnotherKeyIsReplacedOnlyWhenNoOtherHostUsesThatKey() throws IOException {
    store.keep(WEB, archive);
    offer(store, "m1"); // The offer of the host that writes does not count.
    offer(store, "m2");
    ClusterKey other = ClusterKey.generate();
    GuestStore mistaken = host("kvm3", other, CLUSTER);

    assertThatThrownBy(() -> mistaken.keep(WEB, archive))
        .isInstanceOf(ClusterKeyException.class)
        .hasMessageContaining(key.ids().getFirst());
    assertThat(store.records()).containsExactly(WEB);

    offer(host("kvm2", other, CLUSTER), "m2");
    mistaken.keep(WEB, archive);
    assertThat(mistaken.records()).containsExactly(WEB);
  }

  private static void offer(GuestStore host, String machine) throws IOException {
    host.offer(SampleOffers.of(machine, SampleRecords.KVM1, THEN, host.keyIds()));
  }

  @Test
  void aResealingUndoesNoWriteOfADaemon() throws IOException {
    RecordDirectory directory =
        RecordDirectory.onStorage(Path.of(store.directory()), SealedFiles.MAX_BYTES);
    SealedFiles command = new SealedFiles(directory, key, CLUSTER);
    ClusterKey both = key.withNewKey();
    store.keep(WEB, archive);
    String name = String.valueOf(fileOf(WEB).getFileName());

    SealedFiles.Unsealed read = command.read(name).orElseThrow();
    store.keep(WEB.withoutHa(), archive);
    assertThat(command.stage(name, read, both)).as("written since it was read").isFalse();

    assertThat(command.stage(name, command.read(name).orElseThrow(), both)).isTrue();
    store.keep(WEB, archive);
    assertThat(command.commit(name)).as("written since it was staged").isFalse();

    assertThat(store.records()).containsExactly(WEB);
    assertThat(directory.names("")).containsExactly(RecordListing.MARK, name);

    assertThat(command.stage(name, command.read(name).orElseThrow(), both)).isTrue();
    store.remove(WEB.uuid());
    assertThat(command.commit(name)).as("removed since it was staged").isFalse();
  }

  /** A start is refused if reading or withdrawing the record of its guest fails. */
  @Test
  void aDirectoryOrALinkInTheWayCountsAsNoRecord() throws IOException {
    Files.createDirectories(leases.resolve("guests/record-" + WEB.uuid() + "-1-00000000"));
    assertThat(store.record(WEB.uuid())).isEmpty();
    store.withdraw(WEB.uuid());

    Files.createSymbolicLink(
        Path.of(store.directory()), Files.move(Path.of(store.directory()), hosts.resolve("x")));
    assertThat(store.record(WEB.uuid())).isEmpty();
    store.withdraw(WEB.uuid());
    assertThatThrownBy(() -> store.keep(WEB, archive)).hasMessageContaining("is a link");
  }

  @Test
  void aGuestThatWasLostInASnapshotDoesNotStartOnTheImageBelow() throws IOException {
    String overlay = Files.createFile(leases.resolve("overlay")).toString();
    GuestRecord web = SampleRecords.of("web", 1, "", 0, "/web", overlay);
    assertThat(new DiskSuccession(web).refusal("web", domain("file='/web'")).orElseThrow())
        .contains("was given " + overlay);
    assertThat(new DiskSuccession(web).refusal("web", domain("file='" + overlay + "'"))).isEmpty();
    assertThat(new DiskSuccession(web.forgotten()).refusal("web", domain("file='/web'"))).isEmpty();
  }

  @Test
  void aGuestThatHasMovedToANetworkDiskDoesNotStartOnItsOldFile() throws IOException {
    String rbd = "protocol='rbd' name='pool/web'";
    GuestRecord moved = WEB.withDisksOf(domain("file='/web'")).withDisksOf(domain(rbd));
    assertThat(new DiskSuccession(moved).refusal("web", domain(rbd))).isEmpty();
    assertThat(new DiskSuccession(moved).refusal("web", domain(rbd, "file='/web'"))).isEmpty();
    assertThat(new DiskSuccession(moved).refusal("web", domain("file='/web'")).orElseThrow())
        .contains("OLDER", "last used rbd:pool/web,");
  }

  @Test
  void aDefinitionWithAnEarlierNetworkDiskIsOlder() {
    GuestRecord first = WEB.withDisksOf(domain("protocol='rbd' name='old/web'"));
    GuestRecord moved = first.withDisksOf(domain("protocol='rbd' name='new/web'"));
    assertThat(new DiskSuccession(moved).refusal("web", domain("protocol='rbd' name='new/web'")))
        .isEmpty();
    assertThat(
            new DiskSuccession(moved)
                .refusal("web", domain("protocol='rbd' name='old/web'"))
                .orElseThrow())
        .contains("OLDER", "last used rbd:new/web,");
  }

  private static Domain domain(String... sources) {
    String head = "<domain><uuid>" + WEB.uuid() + "</uuid><devices>";
    String xml =
        Stream.of(sources)
            .map(source -> "<disk><source " + source + "/></disk>")
            .collect(Collectors.joining("", head, "</devices></domain>"));
    return Domain.parse(xml, Path.of("/no/libvirt")).orElseThrow();
  }

  @Test
  void nothingIsMadeBelowALostMount() throws IOException {
    Files.delete(leases.resolve(LeaseholdConfig.LOCKSPACE));
    assertThatThrownBy(() -> store.keep(WEB, archive)).isInstanceOf(IOException.class);
    assertThat(leases).isEmptyDirectory();
  }
}
