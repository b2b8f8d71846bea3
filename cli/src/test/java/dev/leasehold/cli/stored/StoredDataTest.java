// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.stored;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import dev.leasehold.cluster.AnnouncedOutage;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.HostSetup;
import dev.leasehold.cluster.KnownStore;
import dev.leasehold.cluster.LeaseVersion;
import dev.leasehold.cluster.StoreFormat;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.LostLeaseAction;
import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.cluster.fault.Mute;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.SealedSettings;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.cluster.store.LockspaceSnapshot;
import dev.leasehold.cluster.store.StoreEntry;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.files.EventFile;
import dev.leasehold.daemon.files.EventName;
import dev.leasehold.daemon.files.SealedHistory;
import dev.leasehold.ha.host.DefinitionFiles;
import dev.leasehold.ha.host.ThisMachine;
import dev.leasehold.ha.ports.FirmwareFiles.Copy;
import dev.leasehold.ha.ports.FirmwareFiles.Recorded;
import dev.leasehold.ha.ports.FirmwareNotes;
import dev.leasehold.ha.ports.GuestNote;
import dev.leasehold.ha.ports.GuestNotes;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.FirmwareVersion;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.PathLinks;
import dev.leasehold.ha.record.PlacementRules;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.domain.Hardware;
import dev.leasehold.libvirt.domain.SnapshotList.Snapshot;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.LeaderRecord;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.foreign.MemorySegment;
import java.lang.module.ModuleDescriptor;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.Parameter;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.MethodSource;
import tools.jackson.databind.JsonNode;

/**
 * What each release has stored opens whole, and can be changed. The data is in {@code
 * testing/stored}, and the expected values are those that {@code write.sh} there has typed.
 *
 * <p>If this test fails after a change of a format, keep a reader for the former format. Never
 * change the data.
 */
@ParameterizedClass
@MethodSource("dev.leasehold.cli.stored.StoredSite#releases")
class StoredDataTest {
  private static final UUID VAULT = UUID.fromString("00000000-0000-4000-8000-000000000001");
  private static final UUID WEB = UUID.fromString("00000000-0000-4000-8000-000000000002");
  private static final UUID DB = UUID.fromString("00000000-0000-4000-8000-000000000003");
  private static final Member LABA = new Member(1, 1);
  private static final Member LABB = new Member(2, 1);
  private static final String IMAGES = "/var/lib/libvirt/images/";

  @Parameter String release;
  private StoredSite site;

  @BeforeEach
  void copy(@TempDir Path directory) throws IOException {
    site = StoredSite.copyOf(release, directory);
  }

  // ---- configuration and settings ----

  @Test
  void theConfigurationHoldsBelowTheHostsCopyOfTheSettings() throws Exception {
    assertThat(site.configFiles().config().restarts().guests()).isEqualTo(RestartPolicy.Scope.ALL);

    LeaseholdConfig config = site.configFiles().withClusterSettings(site.state()).config();

    assertThat(config.diskLeaseDir()).isEqualTo(StoredSite.STORE);
    assertThat(config.hostId()).hasValue(1);
    assertThat(config.ioTimeout()).isEqualTo(3);
    assertThat(config.watchdogFireTimeout()).isEqualTo(10);
    assertThat(config.gracePeriod()).isEqualTo(2);
    assertThat(config.lostLeaseAction()).isEqualTo(LostLeaseAction.KILL);
    assertThat(config.localDirectories()).containsExactly("/srv/local", "/srv/scratch");
    assertThat(config.minHosts()).isEqualTo(6);
    assertThat(config.fenceHosts()).containsExactly("laba", "labb");
    assertThat(config.notifyCommand()).hasValue("logger \"$LEASEHOLD_TEXT\"");
    assertThat(config.restarts())
        .isEqualTo(
            new RestartPolicy(
                RestartPolicy.Scope.AUTOSTART,
                List.of("vault", "db*"),
                Duration.ofSeconds(7),
                0,
                150));
    assertThat(config.outages().tolerance()).hasSeconds(600);
    assertThat(config.maintenance().rebootWait()).hasSeconds(120);
    assertThat(config.maintenance().migrateUri()).endsWith("/lockd/{host}");
    assertThat(config.maintenance().migrateOptions()).startsWith("--unsafe", "--migrateuri");
  }

  @Test
  void aNewHostAcceptsTheSealedSettingsAndTheMute() throws Exception {
    ClusterSettings settings = acceptedOver(ClusterSettings.NONE);

    assertThat(settings.values()).isEqualTo(typedSettings());
    assertThat(settings.mutes())
        .extracting(Mute::kind, Mute::subject, Mute::severity)
        .containsExactly(tuple(ProblemKind.HOST_DRAINED, "labb", Problem.Severity.NOTICE));
    assertThat(settings.serial()).isPositive();
    assertThat(site.copyOfSettings()).isEqualTo(settings);
    assertThat(SealedSettings.claimedKeyIds(site.store().records())).isEqualTo(keyIds());

    Mute mute = settings.mutes().getFirst();
    Problem drained = ProblemKind.HOST_DRAINED.ofHost("labb").with(Problem.Field.SINCE, mute.at());
    assertThat(mute.isOf(drained)).isTrue();
  }

  @Test
  void aChangedSettingKeepsTheOthersAndTheMute() throws Exception {
    ClusterSettings before = site.copyOfSettings();

    var _ =
        site.settings()
            .change(before, before.with(Key.REBOOT_WAIT, Optional.of("60")), Instant.now());

    Map<Key, String> expected = typedSettings();
    expected.put(Key.REBOOT_WAIT, "60");
    assertThat(acceptedOver(before).values()).isEqualTo(expected);
    assertThat(acceptedOver(before).mutes()).hasSize(1).isEqualTo(before.mutes());
  }

  private ClusterSettings acceptedOver(ClusterSettings copy) throws IOException {
    SealedSettings.Accepted accepted = site.settings().acceptedOver(copy);
    assertThat(accepted.refusal()).isEmpty();
    return accepted.settings();
  }

  private Map<Key, String> typedSettings() {
    Map<Key, String> typed = new HashMap<>();
    typed.put(Key.IO_TIMEOUT, "3");
    typed.put(Key.WATCHDOG_FIRE_TIMEOUT, "10");
    typed.put(Key.REBOOT_WAIT, "120");
    typed.put(Key.OUTAGE_TOLERANCE, "600");
    typed.put(Key.RESTART_FIRST, "vault db*");
    typed.put(Key.RESTART_WAIT, "7");
    typed.put(Key.MEMORY_OVERCOMMIT, "150");
    typed.put(Key.RESTART_GUESTS, "autostart");
    if (isSince("0.7.0")) {
      typed.put(Key.MIGRATION_STREAM, "plain");
      typed.put(Key.NOTIFY_MAIL, "ops@example.org");
    }
    return typed;
  }

  // ---- hosts and leases ----

  @Test
  void theHostKnowsItsStoreAndItself() throws Exception {
    KnownStore known = site.knownStore();
    LockspaceSnapshot lockspace = site.store().lockspace().orElseThrow();

    assertThat(known.identity()).isPresent().isEqualTo(lockspace.identity());
    assertThat(known.ownName()).hasValue("laba");
    assertThat(known.hosts()).contains("labb");
    assertThat(known.hadLeaseholdFormat()).hasValue(true);
    assertThat(known.ownMembers()).as("on a clone").isEmpty();

    site.plugInNetworkCards();
    Path file = site.directory().resolve("etc/leasehold.conf");
    Files.writeString(file, Files.readString(file) + "\nhost_name = renamed\n");

    assertThat(known.ownMembers()).containsExactly(LABA);
    assertThat(
            ThisMachine.of(site.state(), site.configFiles().config(), site.host().networkCards()))
        .isEqualTo(new ThisMachine(machineOf("laba"), "renamed"));
  }

  @Test
  void theHostNoticesARollbackOfTheStore() throws Exception {
    LeaseStore store = site.store();
    for (String topic : List.of("lease-directories", "last-seen")) {
      Records memory = site.host().memory(topic);
      assertThat(memory.rename(LeaseName.ofPath(StoredSite.STORE), LeaseName.ofPath(store.path())))
          .isTrue();
    }
    KnownStore known = new KnownStore(site.host(), store);
    assertThat(known.isRolledBack()).isFalse();

    Files.delete(Path.of(store.address().lockspacePath()));
    store.createLockspace(
        known.clusterId().orElseThrow(),
        ConfigFiles.of(ConfFile.empty("ours"), ConfFile.empty("libvirt's")).config());

    assertThat(known.isRolledBack()).isTrue();
  }

  @Test
  void theStoreHasItsHostsItsFormatAndTheAnnouncedOutage() throws Exception {
    List<HostRecord> hosts = new ArrayList<>();
    for (LeaderRecord lease : site.store().lockspace().orElseThrow().members()) {
      hosts.add(HostRecord.readFor(site.store().records(), lease).orElseThrow());
    }

    assertThat(hosts)
        .extracting(HostRecord::name, HostRecord::member)
        .containsExactly(tuple("laba", LABA), tuple("labb", LABB));
    for (HostRecord host : hosts) {
      assertThat(host.fireTimeout()).isEqualTo(10);
      assertThat(host.settings().values())
          .containsKeys(typedSettings().keySet().toArray(Key[]::new))
          .containsEntry(Key.RESTART_GUESTS, "autostart")
          .containsEntry(Key.ISOLATION_TOLERANCE, "0");
      assertThat(host.facts().version()).isEqualTo(version());
      assertThat(host.facts().hasWatchdog()).isTrue();
      assertThat(host.facts().leasesNetworkDisks()).isTrue();
      assertThat(host.facts().keys()).isEqualTo(keyIds());
      assertThat(host.facts().addresses()).isNotEmpty();
      assertThat(host.facts().setup()).hasValue(new HostSetup(List.of(), false));
    }
    assertThat(StoreFormat.wanted(site.store().records())).hasValue(StoreFormat.LEASEHOLD);
    assertThat(AnnouncedOutage.read(site.store().records()).orElseThrow().length()).hasMinutes(20);
  }

  @Test
  void theLeasesSayWhoHasThemAndWhoWroteLast() throws Exception {
    site.unpackLeases();
    MemorySegment web = lease(LeaseName.ofPath(IMAGES + "web.raw"));
    LeaderRecord leader = LeaderRecord.decode(web, 0);
    Geometry geometry = Geometry.ofLeader(leader.flags(), leader.sectorSize());
    HolderNote holder = HolderNote.decode(web, geometry.noteOffset()).orElseThrow();

    assertThat(LeaseVersion.of(leader)).hasValue(new LeaseVersion(LABA, 2, false));
    assertThat(holder.describes(leader)).isTrue();
    assertThat(holder)
        .extracting(HolderNote::holderName, HolderNote::hostName, HolderNote::diskPath)
        .containsExactly("web", "laba", IMAGES + "web.raw");
    assertThat(LastWriter.decode(web, geometry.lastWriterOffset()).orElseThrow().guest())
        .isEqualTo(WEB);
    assertThat(LeaseVersion.of(LeaderRecord.decode(lease(LeaseName.ofName("backup")), 0)))
        .as("the fencing token of a named lease")
        .hasValue(new LeaseVersion(LABA, 1, true));
    assertThat(site.store().inspect(LeaseName.ofPath(IMAGES + "db.raw")).orElseThrow())
        .extracting(StoreEntry::content, StoreEntry::owned, StoreEntry::notedDisk)
        .containsExactly(StoreEntry.Content.LEASE, false, IMAGES + "db.raw");
  }

  private MemorySegment lease(String name) throws IOException {
    return MemorySegment.ofArray(
        Files.readAllBytes(Path.of(site.store().address().leasePath(name))));
  }

  // ---- guests ----

  @Test
  void noRecordIsRefused() throws Exception {
    for (GuestStore guests : List.of(site.guests(), site.guestsOnNewHost())) {
      GuestStore.Survey survey = guests.survey();

      assertThat(survey.refused()).isEmpty();
      assertThat(survey.keptPolicies()).isEmpty();
      assertThat(survey.records())
          .extracting(GuestRecord::uuid, it -> it.guest().name(), it -> it.run().end())
          .containsExactlyInAnyOrder(
              tuple(VAULT, "vault", End.ON_PURPOSE),
              tuple(WEB, "web", End.NONE),
              tuple(DB, "db", End.ON_PURPOSE));
      assertThat(survey.offers())
          .extracting(GuestStore.Offer::host, GuestStore.Offer::member, GuestStore.Offer::keys)
          .containsExactlyInAnyOrder(tuple("laba", LABA, keyIds()), tuple("labb", LABB, keyIds()));
    }
  }

  @Test
  void theRunningGuestHasWhatAFailoverNeeds() throws Exception {
    GuestRecord web = record(WEB);
    String disk = IMAGES + "web.raw";

    assertThat(web.guest().wantsRestart()).isTrue();
    assertThat(web.guest().memory()).isEqualTo(64);
    assertThat(web.guest().disks()).containsExactly(disk);
    assertThat(web.guest().identities()).extracting(DiskIdentity::path).contains(disk);
    assertThat(web.guest().paths()).extracting(PathLinks::path).contains(disk);
    assertThat(web.guest().hostBinding()).isEmpty();
    assertThat(web.guest().unfitReason()).isEmpty();
    assertThat(web.leases()).contains(new RecordedLease(LeaseName.ofPath(disk), disk, 2));
    assertThat(web.isUnderHostId(machineOf("laba"), LABA)).isTrue();
    assertThat(web.run().watchdog()).isTrue();
    assertThat(web.run().fireTimeout()).isEqualTo(10);
    assertThat(xmlIn(archive(WEB), GuestArchive.RUNNING)).contains("<name>web</name>", disk);
  }

  @Test
  void theStoppedGuestHasItsDefinitionSnapshotsAndFirmwareState() throws Exception {
    GuestRecord vault = record(VAULT);
    Definition definition = vault.guest().definition();

    assertThat(vault.guest().disks()).containsExactly(IMAGES + "vault-patched.qcow2");
    assertThat(vault.guest().backingImages())
        .containsExactlyInAnyOrder(IMAGES + "vault-installed.qcow2", IMAGES + "vault.raw");
    assertThat(vault.guest().formerDisks()).contains(IMAGES + "vault.raw");
    assertThat(definition.autostart()).isTrue();
    assertThat(definition.presence()).isEqualTo(Definition.Presence.DEFINED);
    assertThat(definition.hardware()).isEqualTo(Hardware.of(site.ofLibvirt("vault.xml")));
    assertThat(vault.firmwareVersion())
        .extracting(FirmwareVersion::machine, FirmwareVersion::isFinal)
        .containsExactly(machineOf("laba"), true);
    assertIsAsLibvirtHadIt(archive(VAULT));
  }

  /** A record without these fields is valid, so nothing else would show that they were lost. */
  @Test
  void theFieldsThatHaveDefaultsAreRead() throws Exception {
    GuestRecord vault = record(VAULT);
    Definition definition = vault.guest().definition();

    assertThat(definition.definedOn()).isEqualTo(machineOf("laba"));
    assertThat(definition.written()).isAfter(ownEvents().getFirst().at());
    assertThat(definition.leftovers().present()).isPresent();
    assertThat(vault.firmware().orElseThrow().written()).containsOnlyKeys(FirmwareKind.values());
    // These stored values equal the defaults, so only the writer can show that the names are kept.
    assertThat(new String(GuestStore.encode(vault), UTF_8).lines())
        .contains("presence=DEFINED", "arrival=false");
  }

  private void assertIsAsLibvirtHadIt(GuestArchive vault) throws Exception {
    assertThat(tagsOf(xmlIn(vault, GuestArchive.DEFINED)))
        .containsExactlyElementsOf(tagsOf(site.ofLibvirt("vault.xml")));
    assertThat(vault.snapshots().snapshots())
        .extracting(Snapshot::name, Snapshot::parent, Snapshot::isCurrent)
        .containsExactly(tuple("installed", "", false), tuple("patched", "installed", true));
    for (Snapshot snapshot : vault.snapshots().snapshots()) {
      assertThat(tagsOf(snapshot.xml()))
          .containsExactlyElementsOf(
              tagsOf(site.ofLibvirt("snapshot-" + snapshot.name() + ".xml")));
    }
    assertThat(site.ofLibvirt("firmware.sha256").lines().map(line -> line.substring(0, 64)))
        .containsExactly(
            sha256(vault, FirmwareKind.UEFI_VARIABLES), sha256(vault, FirmwareKind.TPM_STATE));
  }

  /**
   * Returns the tags of libvirt's XML, each with the text behind it, in one spelling. The comment
   * and the element {@code active} are only in libvirt's files, and virsh does not print them.
   */
  private static List<String> tagsOf(String xml) {
    String printed = xml.replaceAll("(?s)<!--.*?-->|<active>[01]</active>", "");
    String spelledOut = printed.replaceAll("<(\\w+)([^<>]*)/>", "<$1$2></$1>");
    return Stream.of(spelledOut.split("<")).map(String::strip).toList();
  }

  private static String sha256(GuestArchive archive, FirmwareKind kind) throws Exception {
    MessageDigest digest = MessageDigest.getInstance("SHA-256");
    try (OutputStream out = new DigestOutputStream(OutputStream.nullOutputStream(), digest)) {
      assertThat(archive.unpack(kind.part(), out, GuestArchive.MAX_PART_BYTES)).isTrue();
    }
    return HexFormat.of().formatHex(digest.digest());
  }

  @Test
  void aChangedRecordKeepsTheGuestsArchive() throws Exception {
    GuestRecord before = record(VAULT);
    GuestRecord changed = before.withoutHa();
    assertThat(changed).isNotEqualTo(before);

    assertThat(site.guests().amend(before, changed, archive(VAULT))).isTrue();

    assertThat(record(VAULT)).isEqualTo(changed);
    assertThat(site.guestsOnNewHost().record(VAULT)).hasValue(changed);
    assertIsAsLibvirtHadIt(archive(VAULT));
  }

  @Test
  void aNewKeyKeepsRecordsAndPolicies() throws Exception {
    GuestStore.RecordsAndPolicies before = site.guests().recordsAndPolicies();
    ClusterKey both = ClusterKey.read(site.keyFile()).withNewKey();

    both.write(site.keyFile());
    site.guests().sealAllWith(both.withoutOldKey());
    both.withoutOldKey().write(site.keyFile());

    assertThat(site.guestsOnNewHost().recordsAndPolicies()).isEqualTo(before);
    assertIsAsLibvirtHadIt(archive(VAULT));
  }

  @Test
  void theHostRemembersARecordThatTheStoreHasLost() throws Exception {
    GuestRecord web = record(WEB);
    GuestArchive archive = archive(WEB);
    site = StoredSite.copyOf(release, site.directory().resolve("unread"));

    removeFromStore(isSince("0.6.0") ? "record-" : "guest-");

    if (isSince("0.7.0")) {
      assertThat(site.guests().lastSeenDisks()).containsEntry(WEB, List.of(IMAGES + "web.raw"));
    }
    assertThat(site.guests().recordDefinition(web, archive)).as("as a first record").isFalse();
    assertThat(site.guestsOnNewHost().recordDefinition(web, archive)).isTrue();
  }

  @Test
  void theHostKnowsHowItsGuestsHaveEnded() throws Exception {
    Records lasting = site.host().memory("guests/notes");
    Records untilBoot = site.host().memory("empty");

    Map<UUID, GuestNote> notes = new GuestNotes(lasting, untilBoot).readAll(Assertions::fail);

    assertThat(notes).containsOnlyKeys(VAULT, DB);
    GuestNote.Ending ending = notes.get(DB).ending().orElseThrow();
    assertThat(ending.name()).isEqualTo("db");
    assertThat(ending.run()).isEqualTo(record(DB).run().id());
    assertThat(ending.cause().end()).isEqualTo(End.ON_PURPOSE);
    assertThat(ending.disks()).hasValue(List.of(IMAGES + "db.raw"));
    assertThat(ending.at().orElseThrow()).isAfter(record(DB).run().since());
  }

  @Test
  void theHostKnowsThatNobodyHasPlacedItsFirmwareFiles() throws Exception {
    FirmwareNotes notes =
        new DefinitionFiles(
                site.configFiles().config(), site.state(), site.host().clock(), Assertions::fail)
            .firmwareNotes();
    FirmwareKind kind = FirmwareKind.UEFI_VARIABLES;
    Optional<Instant> written =
        Optional.ofNullable(record(VAULT).firmwareVersion().written().get(kind));
    String path = "/var/lib/libvirt/qemu/nvram/vault_VARS.fd";
    Copy variables = new Copy(kind, path, written, false, false, Recorded.PRESENT);

    assertThat(notes.isLeftover(VAULT, variables)).isEqualTo(isSince("0.7.0"));
  }

  // ---- policies ----

  @Test
  void thePoliciesAreAsTheyWereSet() throws Exception {
    GuestStore guests = site.guestsOnNewHost();
    Policy web = guests.policy(WEB.toString());
    Policy db = guests.policy(DB.toString());

    assertThat(web.ha()).hasValue(true);
    assertThat(web.rules()).isEqualTo(PlacementRules.NONE.withApart("front"));
    assertThat(Home.nameOf(record(WEB), web)).as("a drain keeps the home").isEqualTo("labb");
    assertThat(db.ha()).hasValue(false);
    assertThat(Home.nameOf(record(DB), db)).isEqualTo("labb");
    assertThat(db.pausedUntil().minus(Duration.ofHours(2)))
        .isBetween(ownEvents().getFirst().at(), ownEvents().getLast().at());
    assertThat(guests.policy(machineOf("labb")).drained()).isTrue();
    assertThat(guests.policy(machineOf("laba"))).isEqualTo(Policy.DEFAULT);
    if (isSince("0.7.0")) {
      assertThat(guests.policy(VAULT.toString()).rules().only()).containsExactly("laba", "labb");
      assertThat(db.rules().together()).isEqualTo("back");
      assertThat(guests.policy(PlacementRules.subjectOf("labb")).rules().isReserved()).isTrue();
    }
  }

  @Test
  void aChangedRuleKeepsAllPolicies() throws Exception {
    Map<String, Policy> expected = new HashMap<>(site.guestsOnNewHost().policies());
    UnaryOperator<Policy> change = it -> it.withRules(rules -> rules.withApart("data"));
    expected.put(DB.toString(), change.apply(expected.get(DB.toString())));

    site.guests().change(DB.toString(), change);

    assertThat(site.guestsOnNewHost().policies()).isEqualTo(expected);
  }

  @Test
  void theHostsCopiesOfThePoliciesOutliveTheirFiles() throws Exception {
    Map<String, Policy> stored = site.guestsOnNewHost().policies();

    removeFromStore("pause-");

    assertThat(site.guestsOnNewHost().policies()).isEmpty();
    assertThat(site.guests().policies()).isEqualTo(stored);
  }

  private void removeFromStore(String prefix) throws IOException {
    Records files = site.store().guestRecords(Claim.Source.NONE);
    for (String name : files.names(prefix)) {
      files.remove(name);
    }
  }

  // ---- events ----

  @Test
  void theEventsAreThoseThatTheReleaseHasListed() throws Exception {
    List<DaemonEvent> all = new ArrayList<>(ownEvents());
    all.addAll(publishedBy("labb"));
    List<JsonNode> listed = site.listedEvents();

    assertThat(all)
        .extracting(DaemonEvent::name, DaemonEvent::message)
        .containsAll(
            listed.stream()
                .map(it -> tuple(it.get("event").asString(), it.get("words").asString()))
                .toList());
    assertThat(ownEvents()).containsAll(publishedBy("laba"));
    assertThat(publishedBy("laba"))
        .anyMatch(it -> it.is(EventName.LOCKSPACE_JOINED))
        .anyMatch(it -> it.is(EventName.GUEST_MOVED) && it.fact("guest").equals("web"));
  }

  @Test
  void aNewEventKeepsTheEarlierOnes() throws Exception {
    List<DaemonEvent> expected = new ArrayList<>(ownEvents());
    DaemonEvent joined =
        new DaemonEvent(
            Instant.parse("2030-01-01T00:00:00Z"),
            EventName.LOCKSPACE_JOINED,
            "-",
            Map.of(),
            "new");
    expected.add(joined);

    new EventFile(eventFile(), Assertions::fail).keep(joined, 0);
    var _ = site.history().publish("laba", EventFile.readLines(eventFile()), joined.at());

    assertThat(ownEvents()).isEqualTo(expected);
    assertThat(publishedBy("laba")).isEqualTo(expected);
  }

  private Path eventFile() {
    return EventFile.path(Path.of("/run/sanlock"), site.state());
  }

  private List<DaemonEvent> ownEvents() throws IOException {
    return EventFile.read(eventFile());
  }

  private List<DaemonEvent> publishedBy(String host) throws IOException {
    return site.history().read(SealedHistory.idOf(host)).orElseThrow().events();
  }

  // ---- shortcuts ----

  private GuestRecord record(UUID guest) throws IOException {
    return site.guests().record(guest).orElseThrow();
  }

  private GuestArchive archive(UUID guest) throws IOException {
    return site.guests().kept(guest).orElseThrow().archive();
  }

  private static String xmlIn(GuestArchive archive, String part) throws IOException {
    return new String(archive.xml(part).orElseThrow(), UTF_8);
  }

  private String machineOf(String host) throws IOException {
    return site.guests().offerOf(host).orElseThrow().machine();
  }

  private List<String> keyIds() throws IOException {
    return ClusterKey.read(site.keyFile()).ids();
  }

  private String version() {
    return release.substring(0, release.indexOf('-'));
  }

  private boolean isSince(String first) {
    return ModuleDescriptor.Version.parse(version())
            .compareTo(ModuleDescriptor.Version.parse(first))
        >= 0;
  }
}
