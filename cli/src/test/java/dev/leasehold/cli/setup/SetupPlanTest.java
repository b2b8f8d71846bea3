// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.KnownStore;
import dev.leasehold.cluster.OutagePreparation;
import dev.leasehold.cluster.StoreFormat;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.host.Mode;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.SshFiles;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.cluster.store.LockspaceSnapshot;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.Report;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What the parts of a setup give to a new cluster, to a further host, and to an existing site. */
class SetupPlanTest {
  private static final String UNIT = "leasehold-watchdog@softdog.service";
  private static final String SOFTDOG =
      "softdog is loaded as the watchdog, now and at boot (" + UNIT + ")";
  private static final String RECOVERY = "/sys/module/nfs/parameters/recover_lost_locks";
  private static final String MODULE_OPTIONS = "/etc/modprobe.d/leasehold.conf";
  private static final String UFW =
      "Status: active\nDefault: deny (incoming), allow (outgoing)\n22/tcp   ALLOW IN   Anywhere\n";

  @TempDir private Path directory;
  private FakeHost kvm1;
  private FakeHost kvm2;

  @BeforeEach
  void createHosts() throws IOException {
    kvm1 = new FakeHost(directory, "kvm1");
    kvm2 = new FakeHost(directory, "kvm2");
  }

  /** Sets kvm1 up, and lets kvm2 reach it with ssh. */
  private void foundCluster() throws Exception {
    kvm1.setUp();
    kvm1.publish(1, "kvm1", "10.0.0.1:7655");
    kvm2.answer("-- kvm1 leasehold key export", kvm1.key());
  }

  /** Creates the lockspace in sanlock's format, as a daemon does. */
  private void createLocksOnlySite() throws Exception {
    LeaseholdConfig config = kvm1.site().config();
    Files.createDirectories(Path.of(kvm1.store.path()));
    kvm1.store.createLockspace(UUID.randomUUID(), config);
    kvm1.publish(1, "kvm1");
  }

  private static List<String> changes(Plan plan) {
    return plan.text()
        .lines()
        .filter(it -> it.startsWith("  * "))
        .map(it -> it.substring(4))
        .toList();
  }

  private static void installSshd(FakeHost host) throws IOException {
    host.write("/usr/sbin/sshd", "");
    host.answer("leasehold-ssh add-user", "");
    host.write(SshFiles.HERE.knownHosts().toString(), ""); // The answer creates no directory.
  }

  private static List<String> sshOf(FakeHost host) {
    return host.commands.stream().filter(line -> line.contains("ssh ")).toList();
  }

  @Test
  void aNewClusterGetsEverythingBeforeItsDaemonStarts() throws Exception {
    kvm1.answer("ufw status verbose", UFW);
    assertThat(kvm1.plan("yes").text())
        .contains("Leasehold's format", "all guests have HA", "softdog", "UDP port 7655");
    assertThat(directory.resolve("leases")).as("a plan changes nothing").doesNotExist();

    kvm1.setUp("yes");

    assertThat(kvm1.hasLeaseholdFormat()).isTrue();
    assertThat(kvm1.hasHa()).isTrue();
    assertThat(kvm1.site().keyIds()).hasSize(1);
    assertThat(kvm1.commands)
        .contains(
            "systemctl --quiet enable " + UNIT, "systemctl restart " + UNIT, "ufw allow 7655/udp");
    kvm1.write("/dev/watchdog", "");
    kvm1.answer("ufw status verbose", UFW + "7655/udp   ALLOW IN   Anywhere\n");
    assertThat(kvm1.plan("yes").text()).isEqualTo("Nothing is to be changed on this host.\n");
  }

  @Test
  void theClusterIsAskedOnceForItsMailAddressAndEachNewHostSendsATest() throws Exception {
    Iterator<String> answers = List.of("y", " ops@example.org ").iterator();
    assertThat(MailPart.ask(kvm1.site(), Mode.CLUSTER, _ -> Optional.of(answers.next())))
        .contains("ops@example.org");
    LeaseholdConfig before = kvm2.site().config();
    foundCluster();
    assertThat(MailPart.conclude(kvm1.machine, Mode.CLUSTER, before, kvm1.site().config()))
        .contains("leasehold settings notify_mail ADDRESS");

    kvm2.setUp("yes", "mail=other@example.org");
    assertThat(kvm1.site().keyIds()).as("a host without the key leaves the seal").hasSize(1);
    assertThat(kvm1.setUp("mail=ops@example.org").restartsDaemon()).isTrue();
    assertThat(kvm1.plan("mail=ops@example.org").text()).doesNotContain("mail");
    assertThat(MailPart.ask(kvm2.site(), Mode.CLUSTER, _ -> Optional.of("root"))).isEmpty();

    kvm2.setUp("join=kvm1");
    assertThat(kvm2.hasHa()).isTrue();
    LeaseholdConfig after = kvm2.site().config();
    assertThat(MailPart.conclude(kvm2.machine, Mode.CLUSTER, before, after)).contains("postfix");
    kvm2.write("/usr/sbin/sendmail", "");
    kvm2.answer("leasehold test-notify", "");
    assertThat(MailPart.conclude(kvm2.machine, Mode.CLUSTER, before, after))
        .startsWith("A test mail was sent to ops@example.org");
    assertThat(MailPart.conclude(kvm2.machine, Mode.CLUSTER, after, after)).isEmpty();
  }

  @Test
  void aHostWithOnlyLocksKeepsItsMailAddressInItsOwnFile() throws Exception {
    createLocksOnlySite();
    kvm2.setUp("locks-only", "mail=root");
    assertThat(kvm2.site().config().notifyMail()).contains("root");
    assertThat(kvm2.site().settings().notifyMail()).isEmpty();
  }

  @Test
  void sshKeysComeWithTheFirstSetupOfAHostOrOnRequest() throws Exception {
    installSshd(kvm1);
    installSshd(kvm2);
    foundCluster();
    assertThat(kvm1.site().config().maintenance().usesOurSsh()).isTrue();

    kvm2.setUp("join=kvm1", "no-ssh");
    kvm2.setUp("yes");
    assertThat(kvm2.site().config().maintenance().usesOurSsh()).isFalse();
    assertThat(kvm2.setUp("cluster").restartsDaemon()).isTrue();
    assertThat(kvm2.site().config().maintenance().usesOurSsh()).isTrue();

    assertThat(kvm2.plan("cluster").restartsDaemon())
        .as("until the daemon has made a key")
        .isTrue();
    kvm2.write(SshFiles.HERE.key().toString(), "");
    assertThat(kvm2.plan("cluster").restartsDaemon()).isFalse();

    kvm2.answer("leasehold-ssh forget", "");
    kvm2.setUp("no-ssh");
    assertThat(kvm2.site().config().maintenance().usesOurSsh()).isFalse();
    assertThat(kvm2.commands).contains("leasehold-ssh forget");
  }

  @Test
  void aMigrationUriOfTheSiteStays() throws Exception {
    installSshd(kvm1);
    kvm1.write("/leasehold.conf", "migrate_uri = \"qemu+tls://{host}/system\"\n");
    assertThat(kvm1.setUp().toDo()).isEmpty();
    assertThat(kvm1.setUp("cluster").toDo()).isEmpty();
    assertThat(kvm1.site().config().maintenance().uriOf("kvm2"))
        .isEqualTo("qemu+tls://kvm2/system");
  }

  @Test
  void aSetupIsDoneOnlyIfTheHostHasJoinedAndHasTheKey() throws Exception {
    foundCluster();
    assertThat(kvm2.setUp("join=kvm9").conclusion(true)).doesNotContain("Done");
    Plan plan = kvm2.setUp("join=kvm1");
    assertThat(plan.conclusion(false)).doesNotContain("Done");
    assertThat(plan.conclusion(true)).contains("Done");
  }

  /** sanlock 5 checks only the record of its own host id, so none may be left in its format. */
  @Test
  void aNewLockspaceIsWhatAConversionLeaves() throws Exception {
    kvm1.setUp();
    Path lockspace = Path.of(kvm1.store.address().lockspacePath());
    byte[] created = Files.readAllBytes(lockspace);
    OutagePreparation conversion =
        new OutagePreparation(kvm1.machine.system(), kvm1.store, _ -> {});
    conversion.convert(StoreFormat.LEASEHOLD, _ -> {});
    assertThat(lockspace).hasBinaryContent(created);
  }

  @Test
  void optionsLeaveTheWatchdogAndTheFirewallAlone() throws Exception {
    kvm1.answer("ufw status verbose", UFW);
    kvm1.setUp("no-watchdog", "no-open-port");
    assertThat(kvm1.commands).noneMatch(line -> line.contains("softdog") || line.contains("ufw"));
    assertThat(kvm1.plan("no-watchdog", "no-open-port").isEmpty()).isTrue();
  }

  @Test
  void locksOnlyGivesSanlocksFormatAndAWatchdogAndNothingElse() throws Exception {
    for (FakeHost host : List.of(kvm1, kvm2)) {
      host.answer("ufw status verbose", UFW);
      installSshd(host);
      mountNfs(host, "nfs4");
    }
    assertThat(changes(kvm1.setUp("locks-only")))
        .containsExactly("a lockspace is created in sanlock's format", SOFTDOG);
    assertThat(kvm1.hasLeaseholdFormat()).isFalse();
    assertThat(kvm1.plan("locks-only").text()).doesNotContain("Note");

    Plan further = kvm2.setUp("yes");
    assertThat(changes(further)).containsExactly(SOFTDOG);
    assertThat(further.text()).containsOnlyOnce("Note").contains("--cluster");
    assertThat(further.exitCode(0)).isZero();
    assertThat(kvm1.site().isMember() || kvm2.site().isMember()).isFalse();
    assertThatThrownBy(() -> kvm1.plan("locks-only", "cluster")).hasMessageContaining("contradict");
  }

  @Test
  void locksOnlyIsRefusedForTheStoreAndForAMemberOfACluster() throws Exception {
    foundCluster();
    assertThatThrownBy(() -> kvm2.plan("locks-only")).hasMessageContaining("belongs to a cluster");
    FakeHost former = new FakeHost(directory.resolve("other"), "kvm3");
    ClusterKey.generate().write(former.machine.keyFile());
    assertThatThrownBy(() -> former.plan("locks-only"))
        .hasMessageContainingAll("is a member", "setup --remove", "cluster.key");
  }

  @Test
  void aFurtherHostFetchesTheKeyAndStartsWithHa() throws Exception {
    foundCluster();
    Plan plan = kvm2.setUp("join=kvm1");
    assertThat(plan.text())
        .contains("fetched with ssh from kvm1", "takes part in the cluster's HA", "softdog");
    assertThat(plan.toDo()).isEmpty();
    assertThat(kvm2.key()).isEqualTo(kvm1.key());
    assertThat(kvm2.hasHa()).isTrue();
    assertThat(sshOf(kvm2)).singleElement().asString().doesNotContain("StrictHostKeyChecking");
  }

  @Test
  void withoutSshOneLineIsMissing() throws Exception {
    kvm1.setUp();
    kvm1.publish(1, "kvm1", "[fd00:0:0:0:0:0:0:1]:7655");
    Plan plan = kvm2.setUp("join=kvm1");
    assertThat(plan.toDo())
        .singleElement()
        .asString()
        .endsWith("ssh root@kvm1 leasehold key export | ssh root@kvm2 leasehold key import");

    assertThat(kvm2.machine.keyFile()).doesNotExist();
    assertThat(kvm2.hasHa()).isFalse();
  }

  @Test
  void aHostThatLacksTheKeyItNeedsDoesNotEndWithSuccess() throws Exception {
    kvm1.setUp();
    kvm1.publish(1, "alpha");
    assertThat(kvm2.plan("yes").exitCode(0)).as("no host may be asked").isEqualTo(1);
    kvm1.publish(1, "kvm1");
    Plan refused = kvm2.setUp("yes", "join=kvm1");
    assertThat(refused.exitCode(0)).isEqualTo(1);
    assertThat(refused.exitCode(78)).isEqualTo(78);
    kvm2.answer("-- kvm1 leasehold key export", kvm1.key());
    assertThat(kvm2.setUp("yes", "join=kvm1").exitCode(0)).isZero();
  }

  @Test
  void aHostThatComesJustAfterTheFirstOneWaitsForItsJoin() throws Exception {
    Choices choices = Choices.of(new SetupOptions());
    assertThat(KeyPart.hasNobodyToAskYet(kvm1.site(), choices)).isFalse();
    kvm1.setUp();
    assertThat(KeyPart.hasNobodyToAskYet(kvm1.site(), choices)).isFalse();
    assertThat(KeyPart.hasNobodyToAskYet(kvm2.site(), choices)).isTrue();
    kvm1.publish(1, "kvm1");
    assertThat(KeyPart.hasNobodyToAskYet(kvm2.site(), choices)).isFalse();
  }

  @Test
  void onCephFsThePlanLengthensTheIoTimeoutAndNamesThePriceOfTheFormat() throws Exception {
    kvm1.mountAs("ceph");
    assertThat(kvm1.plan("locks-only").text()).doesNotContain("three minutes");
    assertThat(kvm1.setUp().text())
        .contains(
            "* the io timeout of all hosts is 25 s, because on CephFS",
            "can fail over three minutes later");
    assertThat(kvm1.site().config().ioTimeout()).isEqualTo(25);
    assertThat(kvm1.store.lockspace().orElseThrow().first().ioTimeout()).isEqualTo(25);
    assertThat(kvm1.plan().text()).doesNotContain("io timeout");

    kvm1.site().set(Key.IO_TIMEOUT, "10");
    assertThat(kvm1.plan().text())
        .contains("Note: on CephFS", "leasehold settings io_timeout 25")
        .doesNotContain("* the io timeout");
  }

  /** The lines are those of ufw 0.36.2. */
  @Test
  void onlyAnIncomingRuleOfUfwForThePortCounts() throws Exception {
    for (String rule :
        List.of(
            "7655/udp                   ALLOW OUT   Anywhere",
            "7655/udp                   ALLOW FWD   Anywhere",
            "7655/tcp                   ALLOW IN    Anywhere",
            "Anywhere                   ALLOW IN    7655/udp")) {
      kvm1.answer("ufw status verbose", UFW + rule + "\n");
      assertThat(kvm1.plan().text()).as(rule).contains("UDP port 7655 is opened");
    }
    for (String rule :
        List.of(
            "7655                       ALLOW IN    10.0.0.0/24",
            "7655/udp on eth1           ALLOW IN    Anywhere",
            "10.0.0.1 53,7655/udp       ALLOW IN    Anywhere",
            "7655                       DENY IN     Anywhere")) {
      kvm1.answer("ufw status verbose", UFW + rule + "\n");
      assertThat(kvm1.plan().text()).as(rule).doesNotContain("UDP port");
    }
  }

  @Test
  void aKeyThatTheStoreDoesNotShowIsNeitherTakenNorPrinted() throws Exception {
    foundCluster();
    String other = ClusterKey.generate().text();
    kvm2.answer("-- kvm1 leasehold key export", "Welcome\n" + kvm1.key());
    kvm2.answer("-- 10.0.0.1 leasehold key export", other);
    assertThat(kvm2.setUp("join=kvm1").toDo()).hasSize(1);
    assertThat(kvm2.setUp("join=10.0.0.1").toDo()).hasSize(1);
    assertThat(kvm2.machine.keyFile()).doesNotExist();
    assertThat(kvm2.printed())
        .contains("are sealed with the key", "its answer is not a cluster key")
        .doesNotContain("leasehold-key-1");

    kvm2.write("/key", other);
    assertThatThrownBy(() -> kvm2.plan("key-file=" + kvm2.machine.file("/key")))
        .hasMessageContaining("are sealed with the key");
  }

  /** A mistyped directory leaves a host with the key of a cluster of its own. */
  @Test
  void aHostWithAnotherKeyIsToldSoAndKeepsIt() throws Exception {
    foundCluster();
    ClusterKey own = ClusterKey.generate();
    own.write(kvm2.machine.keyFile());
    assertThat(kvm2.setUp().toDo())
        .singleElement()
        .asString()
        .contains("this host has the key " + own.ids().getFirst(), "ssh HOST leasehold key export");
    assertThat(kvm2.key()).isEqualTo(own.text());
    assertThat(kvm1.plan().toDo()).isEmpty();
  }

  @Test
  void theKeyComesFromAFileWithoutSsh() throws Exception {
    foundCluster();
    String option = "key-file=" + kvm1.machine.keyFile();
    kvm2.setUp("yes", "no-watchdog", option);
    assertThat(kvm2.hasHa()).isTrue();
    assertThat(sshOf(kvm2)).isEmpty();
    assertThat(kvm2.plan("yes", "no-watchdog", option).isEmpty()).isTrue();
  }

  @Test
  void noNameInTheStoreIsAskedOrRecommended() throws Exception {
    kvm1.setUp();
    kvm1.publish(1, "kvm66", "10.0.0.66:7655");
    for (Plan plan : List.of(kvm2.setUp(), kvm2.setUp("yes"))) {
      assertThat(plan.text() + plan.toDo())
          .doesNotContain("kvm66", "10.0.0.66")
          .contains("--join HOST");
    }
    assertThat(sshOf(kvm2)).isEmpty();
    kvm2.setUp("yes", "join=alpha");
    assertThat(sshOf(kvm2))
        .singleElement()
        .asString()
        .endsWith("-oBatchMode=yes -oStrictHostKeyChecking=yes -- alpha leasehold key export");
    assertThatThrownBy(() -> kvm2.plan("join=-oProxyCommand=x")).hasMessageContaining("neither");
  }

  @Test
  void aHostThatIsToJoinCreatesNoCluster() {
    assertThatThrownBy(() -> kvm2.plan("join=kvm1")).hasMessageContaining("has no cluster");
  }

  @Test
  void aSiteWithOnlyLocksBecomesAClusterHostByHost() throws Exception {
    createLocksOnlySite();
    new ClusterSettings(Map.of(Key.REBOOT_WAIT, "77")).write(kvm1.store.records());
    kvm1.answer("ufw status verbose", UFW);
    installSshd(kvm1);
    mountNfs(kvm1, "nfs4");
    Plan late = kvm2.plan("cluster");

    Plan first = kvm1.setUp("cluster");

    assertThat(first.text())
        .contains("key is created", "all guests have HA", "UDP port", "ssh keys", MODULE_OPTIONS);
    assertThat(first.restartsDaemon()).isTrue();
    assertThat(kvm1.hasLeaseholdFormat()).isTrue();
    assertThat(kvm1.hasHa()).isTrue();
    assertThat(kvm1.site().settings().values()).containsEntry(Key.REBOOT_WAIT, "77");

    kvm2.execute(late);
    assertThat(late.isAbandoned()).isTrue();
    assertThat(kvm2.setUp("cluster").toDo()).as("no second key").hasSize(1);
    assertThat(kvm2.machine.keyFile()).doesNotExist();
    Plan second = kvm2.setUp("cluster", "key-file=" + kvm1.machine.keyFile());
    assertThat(second.restartsDaemon()).isTrue();
    assertThat(kvm2.hasHa()).isTrue();
  }

  @Test
  void aMemberKeepsHaOffAndItsDaemonIsRestartedForAnImportedKey() throws Exception {
    createLocksOnlySite();
    ClusterKey.generate().write(kvm1.machine.keyFile());
    assertThat(kvm1.setUp("yes").restartsDaemon()).isTrue();
    assertThat(kvm1.plan("yes").restartsDaemon()).isFalse();
    assertThat(kvm1.hasLeaseholdFormat()).as("only --cluster converts").isFalse();
    assertThat(kvm1.setUp("cluster").text()).contains("leasehold ha on");
    assertThat(kvm1.hasLeaseholdFormat()).isTrue();
    assertThat(kvm1.hasHa()).isFalse();
  }

  @Test
  void aClusterIsRefusedBesideSanlocksDaemon() throws Exception {
    createLocksOnlySite();
    LockspaceSnapshot lockspace = kvm1.store.lockspace().orElseThrow();
    Path file = Path.of(kvm1.store.address().lockspacePath());
    byte[] bytes = Files.readAllBytes(file);
    lockspace.first().toBuilder()
        .ownerId(2)
        .timestamp(100)
        .resourceName(Name.of("old1"))
        .build()
        .encode(MemorySegment.ofArray(bytes), lockspace.geometry().deltaOffset(2));
    Files.write(file, bytes);
    assertThatThrownBy(() -> kvm1.plan("cluster"))
        .hasMessageContainingAll("--cluster is refused", "old1 (host id 2) may run sanlock");
  }

  @Test
  void theOptOutOfAnEarlierSetupIsRemoved() throws Exception {
    new ConfLine(kvm1.machine.conf(), "restart_guests", "restart_guests").set("none");
    kvm1.setUp();
    assertThat(kvm1.machine.conf()).content().doesNotContain("restart_guests");
    assertThat(kvm1.hasHa()).isTrue();
  }

  @Test
  void anExistingSiteThatMovesToANewStoreStaysAsItIs() throws Exception {
    Files.writeString(kvm1.machine.conf(), "disk_lease_dir = \"" + directory + "/former\"\n");
    kvm1.setUp("yes");
    assertThat(kvm1.hasLeaseholdFormat()).isFalse();
    assertThat(kvm1.hasHa()).isFalse();
    assertThat(kvm2.site().isCluster()).isFalse();
  }

  @Test
  void aForgedStoreDoesNotMakeTheSetupSwitchHaOn() throws Exception {
    createLocksOnlySite();
    ClusterKey.generate().write(kvm2.machine.keyFile());
    ClusterSettings.NONE.with(Key.RESTART_GUESTS, Optional.of("all")).write(kvm1.store.records());
    kvm2.setUp("yes");
    assertThat(kvm2.hasHa()).isFalse();
    assertThat(kvm2.site().keyIds()).isEmpty();
  }

  @Test
  void anInterruptedFirstHostFinishesItsCluster() throws Exception {
    Plan plan = kvm1.plan();
    Path blocked = Files.createDirectory(kvm1.machine.keyFile());
    assertThatThrownBy(() -> kvm1.execute(plan)).hasMessageContaining("cannot be written");
    Files.delete(blocked);

    assertThat(kvm2.setUp().toDo()).as("another host creates no second key").hasSize(1);
    assertThat(kvm2.machine.keyFile()).doesNotExist();
    kvm1.setUp();

    assertThat(kvm1.hasHa()).isTrue();
    assertThat(kvm1.site().isFounder()).isFalse();
  }

  @Test
  void aFirstHostThatHasOnlyCreatedTheLockspaceIsNotOvertaken() throws Exception {
    kvm1.store.initialize(
        new LeaseStore.FirstLockspace(UUID.randomUUID(), 10, true, OptionalInt.empty()),
        kvm1.site().config(),
        _ -> {});
    assertThat(kvm2.setUp().text()).contains("softdog is loaded");
    assertThat(kvm2.machine.keyFile()).doesNotExist();
  }

  /** Otherwise a playbook's next run would repeat the steps that create a cluster. */
  @Test
  void theClusterIsCompleteBeforeTheWaitThatPeopleInterrupt() throws Exception {
    Plan plan = kvm1.plan();
    plan.step(
        "",
        _ -> {
          throw new IOException("Ctrl-C");
        });
    assertThatThrownBy(() -> kvm1.execute(plan)).hasMessageContaining("Ctrl-C");
    assertThat(kvm1.plan("yes").text()).doesNotContain("all guests have HA");
  }

  @Test
  void ofTwoFirstHostsOnlyOneCreatesAKey() throws Exception {
    Plan late = kvm2.plan();
    foundCluster();
    kvm2.execute(late);
    assertThat(late.isAbandoned()).isTrue();
    assertThat(kvm2.machine.keyFile()).doesNotExist();
    kvm2.setUp("join=kvm1");
    assertThat(kvm2.key()).isEqualTo(kvm1.key());
  }

  @Test
  void noLockspaceIsCreatedWhereThisHostHasKnownOne() throws Exception {
    assertThat(
            new KnownStore(kvm1.machine.system(), kvm1.store)
                .rememberMember(1, 1, Name.of("kvm1"), "boot"))
        .isEmpty();
    assertThatThrownBy(() -> kvm1.plan()).hasMessageContaining("mount the right storage");
  }

  @Test
  void besidePacemakerOrVdsmAClusterNeedsTheOption() throws Exception {
    kvm1.write("/var/lib/pacemaker/cib/cib.xml", "<primitive id=\"ip\" type=\"IPaddr2\"/>");
    assertThat(kvm1.plan().text()).contains("all guests have HA");
    kvm1.write("/var/lib/pacemaker/cib/cib.xml", "<primitive id=\"web\" type=\"VirtualDomain\"/>");
    assertThat(kvm1.plan().text())
        .contains("only locks, because Pacemaker")
        .doesNotContain("all guests have HA");
    kvm1.setUp("cluster");
    assertThat(kvm1.hasHa()).isTrue();
    kvm1.publish(1, "kvm1");

    kvm2.answer("is-enabled vdsmd.service", "");
    String key = "key-file=" + kvm1.machine.keyFile();
    assertThatThrownBy(() -> kvm2.plan(key)).hasMessageContainingAll("VDSM", "--cluster");
    kvm2.setUp("cluster", key);
    assertThat(kvm2.hasHa()).isTrue();
    assertThat(kvm2.plan().toDo()).as("a member may repeat its setup").isEmpty();
  }

  @Test
  void libvirtsSanlockPluginGetsOnlyLocks() throws Exception {
    FakeHost host = new FakeHost(directory, "kvm3", true);
    assertThat(host.setUp().text()).contains("does not work with libvirt's sanlock plugin");
    assertThat(host.hasLeaseholdFormat()).isFalse();
    assertThat(host.site().isMember()).isFalse();
    assertThatThrownBy(() -> host.plan("cluster")).hasMessageContaining("sanlock plugin");
    kvm1.setUp("cluster");
    assertThatThrownBy(() -> host.plan()).hasMessageContaining("sanlock plugin");
  }

  @Test
  void aHostsOwnChoiceOfHaStays() throws Exception {
    Files.writeString(kvm1.machine.conf(), "restart_guests = \"autostart\"\n");
    kvm1.setUp();
    assertThat(kvm1.site().settings().restartGuests()).isEmpty();
  }

  @Test
  void aShareGetsItsMountOptionsInEachMode() throws Exception {
    mountNfs(kvm1, "nfs", "rw");
    String step = "is remounted with nosymfollow and nodev";
    assertThat(kvm1.plan().text()).contains(step);
    assertThat(kvm1.plan("locks-only").text()).contains(step);
    assertThat(kvm1.plan("no-mount-options").text()).doesNotContain(step);
  }

  private void mountNfs(FakeHost host, String type) throws IOException {
    mountNfs(host, type, "rw,nosymfollow,nodev");
  }

  private void mountNfs(FakeHost host, String type, String flags) throws IOException {
    host.write(
        "/proc/self/mountinfo",
        "1 0 0:40 / %s %s - %s nas:/a rw\n".formatted(directory, flags, type));
    host.write(RECOVERY, "N\n");
  }

  private static void removeLockRecovery(FakeHost host) throws Exception {
    Plan removal = new Plan();
    LockRecoveryPart.addRemovalTo(removal, host.machine);
    host.execute(removal);
  }

  @Test
  void lostLocksOfNfs4AreRecoveredUntilTheRemoval() throws Exception {
    mountNfs(kvm1, "nfs");
    assertThat(kvm1.plan().text()).doesNotContain("recover_lost_locks");
    mountNfs(kvm1, "nfs4");
    assertThat(kvm1.plan("no-lock-recovery").text()).doesNotContain("recover_lost_locks");

    assertThat(kvm1.setUp().text()).contains("* the NFS client takes lost file locks again");
    assertThat(kvm1.machine.file(RECOVERY)).hasContent("N");
    assertThat(Files.readAllLines(kvm1.machine.file(MODULE_OPTIONS)))
        .contains("options nfs recover_lost_locks=0");
    assertThat(kvm1.plan().text()).doesNotContain("recover_lost_locks");

    kvm1.write(RECOVERY, "Y\n"); // as the daemon does while guests run
    removeLockRecovery(kvm1);
    assertThat(kvm1.machine.file(RECOVERY)).hasContent("N");
    assertThat(kvm1.machine.file(MODULE_OPTIONS)).doesNotExist();
  }

  @Test
  void theAdministratorsOwnLockRecoveryStays() throws Exception {
    kvm2.write(RECOVERY, "Y\n");
    removeLockRecovery(kvm2);
    assertThat(kvm2.machine.file(RECOVERY)).hasContent("Y");
  }

  @Test
  void softdogIsLoadedOnlyWhereItIsNeededAndPossible() throws Exception {
    kvm1.answer("--container", "");
    assertThat(kvm1.plan().text())
        .contains("because this host is a container")
        .doesNotContain(UNIT);
    kvm2.write("/dev/watchdog", "");
    assertThat(kvm2.plan().text()).doesNotContain("softdog");
    kvm2.write("/sys/module/softdog/initstate", "live");
    assertThat(kvm2.plan().text()).contains("softdog is loaded at boot");
    kvm2.answer("is-enabled " + UNIT, "");
    assertThat(kvm2.plan().text()).doesNotContain("softdog");
  }

  @Test
  void aWatchdogThatAnotherProgramUsesIsPassedOver() throws Exception {
    kvm1.answer("RuntimeWatchdogUSec", "30s\n");
    assertThat(kvm1.plan().text()).contains("systemd would take it").doesNotContain(UNIT);
    kvm1.write("/dev/watchdog", "");
    kvm1.open(1, "systemd", "/dev/watchdog0");
    assertThat(kvm1.plan().text()).contains("passed over: systemd (pid 1) has", UNIT);
    kvm1.write("/dev/watchdog1", "");
    assertThat(kvm1.plan().text()).doesNotContain("watchdog");
  }

  /** The device of urandom refuses a timeout with EINVAL, as a watchdog does. */
  @Test
  void aWatchdogThatCannotDoTheJobIsPassedOver() throws Exception {
    kvm1.write("/dev/watchdog1", "");
    kvm1.write("/sys/class/watchdog/watchdog1/identity", "iamt_wdt\n");
    Files.createSymbolicLink(kvm1.machine.file("/dev/watchdog"), Path.of("/dev/urandom"));
    assertThat(kvm1.plan().text())
        .contains(
            "/dev/watchdog cannot be set to 60 s", "/dev/watchdog1 only raises an alarm", UNIT);
  }

  @Test
  void softdogIsNotEnabledBesideTheAdministratorsDriver() throws Exception {
    kvm1.write("/dev/watchdog", "");
    kvm1.write("/sys/module/softdog/initstate", "live");
    kvm1.write(
        "/etc/systemd/system/multi-user.target.wants/leasehold-watchdog@ipmi_watchdog.service", "");
    assertThat(kvm1.plan().text()).doesNotContain("softdog");
  }

  @Test
  void firewalldIsOpenedForHostsAndOnlyOurRulesAreRemoved() throws Exception {
    kvm1.answer("firewall-cmd --state", "running");
    kvm1.answer("--get-default-zone", "public\n");
    kvm1.answer(
        "--get-active-zones",
        "libvirt\n"
            + "  interfaces: virbr0\n"
            + "public (default)\n"
            + "  interfaces: eth0\n"
            + "internal\n"
            + "  interfaces: eth1\n"
            + "trusted\n"
            + "  sources: 10.1.0.0/16\n");
    kvm1.answer("--zone=trusted --get-target", "ACCEPT\n");
    kvm1.answer("firewall-cmd --zone=internal --query-port=7655/udp", "yes");
    kvm1.setUp("no-watchdog");
    Plan removal = new Plan();
    FirewallPart.addRemovalTo(removal, kvm1.machine);
    WatchdogPart.addRemovalTo(removal, kvm1.machine);
    kvm1.execute(removal);

    for (String change : List.of("add", "remove")) {
      assertThat(kvm1.commands.stream().filter(line -> line.contains("--" + change)))
          .containsExactly(
              "firewall-cmd --zone=public --" + change + "-port=7655/udp",
              "firewall-cmd --permanent --zone=public --" + change + "-port=7655/udp",
              "firewall-cmd --permanent --zone=internal --" + change + "-port=7655/udp");
    }
  }

  @Test
  void aHostThatHasNotSeenTheOthersYetHasNotSettled() {
    List<Report.Outage.WitnessStatus> witness =
        List.of(new Report.Outage.WitnessStatus("kvm1", true));
    assertThat(Settling.isSurvived(outage(Optional.empty(), List.of()), false)).isTrue();
    assertThat(Settling.isSurvived(outage(Optional.empty(), List.of()), true)).isFalse();
    assertThat(Settling.isSurvived(outage(Optional.empty(), witness), true)).isTrue();
    assertThat(Settling.isSurvived(outage(Optional.of("finish the conversion"), witness), true))
        .isFalse();
  }

  private static Report.Outage outage(
      Optional<String> obstacle, List<Report.Outage.WitnessStatus> witnesses) {
    return new Report.Outage(
        "/leases",
        true,
        obstacle,
        Duration.ZERO,
        Duration.ZERO,
        witnesses,
        Optional.empty(),
        Optional.empty(),
        Optional.empty());
  }

  @Test
  void forgedSettingsDoNotMakeAFurtherHostSwitchHaOn() throws Exception {
    foundCluster();
    kvm1.site().set(Key.RESTART_GUESTS, "chosen");
    ClusterSettings.NONE.write(kvm1.store.records());
    kvm2.setUp("cluster", "join=kvm1");
    assertThat(kvm2.hasHa()).isFalse();
  }
}
