// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.HugePages;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.libvirt.client.Capabilities;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.domain.DomainCapabilities;
import dev.leasehold.libvirt.domain.DomainXml;
import dev.leasehold.libvirt.domain.HostNeeds.Emulation;
import dev.leasehold.libvirt.domain.HostNeeds.Kind;
import dev.leasehold.libvirt.domain.HostNeeds.Need;
import dev.leasehold.linux.Mounts;
import dev.leasehold.testkit.Waiting;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A host in a directory, and a libvirt that answers as docs/spec/libvirt-capabilities.md says. */
class HostSuitabilityTest implements Capabilities {
  private static final String BRIDGED =
      "<devices><interface type='bridge'><source bridge='br7'/></interface>%s</devices>";
  private static final GuestRecord WEB = SampleRecords.of("web");
  private static final String SECRET = "5f1e1d00-0000-4000-8000-0000000000aa";
  private static final String CAPABILITIES =
      """
      <domainCapabilities><vcpu max='8'/><devices>
        <graphics supported='yes'><enum name='type'><value>vnc</value></enum></graphics>
        <video supported='yes'><enum name='modelType'><value>vga</value></enum></video>
      </devices></domainCapabilities>
      """;

  @TempDir Path root;
  private final List<String> asked = new ArrayList<>();
  private long nanos;
  private boolean answers = true;
  private final Hypervisor libvirt = new Hypervisor(this, () -> nanos);

  private void ask(String question) throws LibvirtException {
    asked.add(question);
    if (!answers) {
      throw LibvirtException.unanswered("no answer");
    }
  }

  @Override
  public DomainCapabilities limits(Emulation guest) throws LibvirtException {
    ask("limits");
    if (guest.machine().equals("new")) {
      throw LibvirtException.refused("invalid argument: no machine 'new'");
    }
    return DomainCapabilities.parse(CAPABILITIES).orElseThrow();
  }

  @Override
  public boolean hasCpu(Emulation guest) throws LibvirtException {
    ask("cpu");
    return !guest.cpu().contains("Skylake");
  }

  @Override
  public List<String> featuresOf(String model) throws LibvirtException {
    throw LibvirtException.refused("Unknown CPU model " + model);
  }

  @Override
  public Optional<String> objectionTo(String hardware) {
    return Optional.of("unknown sound model").filter(_ -> hardware.contains("newfangled"));
  }

  @Override
  public Set<String> secrets() throws LibvirtException {
    ask("secrets");
    return Set.of("1111", "client.x secret");
  }

  @Override
  public Set<String> activePools() throws LibvirtException {
    ask("pools");
    return Set.of("default", "booted");
  }

  @BeforeEach
  void equip() throws IOException {
    write("proc/net/dev", "Inter-|\n face |\n    lo: 0\n  br10: 0\n");
    write(
        "proc/net/tcp",
        "  sl\n   0: 00000000:170D 00000000:0000 0A 0\n   1: 0100007F:170E 0100007F:9000 01 0\n");
    write("sys/devices/system/cpu/online", "0-3\n");
  }

  private void write(String file, String text) throws IOException {
    Files.createDirectories(root.resolve(file).getParent());
    Files.writeString(root.resolve(file), text);
  }

  private static HostSuitability check(String parts) throws IOException {
    String xml =
        "<domain type='kvm'><name>web</name><uuid>%s</uuid>%s</domain>"
            .formatted(WEB.uuid(), parts);
    return new HostSuitability(
        WEB,
        new RestartDefinitions(
            new AdaptedDefinition(
                DomainXml.parse(xml.getBytes(StandardCharsets.UTF_8)).orElseThrow()),
            GuestFiles.parse(xml.getBytes(StandardCharsets.UTF_8)).orElseThrow(),
            Optional.empty(),
            false,
            Optional.empty()));
  }

  @Test
  void theNextInventoryKnowsAGuestThatWasDefinedMeanwhile() throws IOException {
    write("etc/libvirt/qemu/db.xml", "<domain><uuid>" + SECRET + "</uuid></domain>");
    Files.setLastModifiedTime(root.resolve("etc/libvirt/qemu"), FileTime.fromMillis(0));
    HostInventory first = new HostInventory(root);
    assertThat(first.conflictsWith(WEB.uuid(), "web")).isFalse();
    write("etc/libvirt/qemu/web.xml", "<domain><uuid>" + new UUID(7, 7) + "</uuid></domain>");
    Waiting.until(
        "the conflict", Duration.ofMinutes(1), () -> first.next().conflictsWith(WEB.uuid(), "web"));
  }

  private String cause(String parts) throws IOException {
    return check(parts)
        .forecast(new HostInventory(root), libvirt, Optional.empty())
        .map(FailoverObstacle::cause)
        .orElse("");
  }

  private HostInventory withProcess(UUID uuid, String state, String job) throws IOException {
    write(
        "run/libvirt/qemu/web.xml",
        "<domstatus state='%s' pid='%d'><job async='%s'/><domain type='kvm'><name>web</name><uuid>%s</uuid><devices/></domain></domstatus>"
            .formatted(state, ProcessHandle.current().pid(), job, uuid));
    return new HostInventory(root);
  }

  @Test
  void aMigrationIsNoObstacleInTheForecastButStillPreventsARealStart() throws IOException {
    for (String job : List.of("migration in", "migration out")) {
      HostInventory host = withProcess(WEB.uuid(), "paused", job);
      assertThat(check("").forecast(host, libvirt, Optional.empty())).isEmpty();
      assertThat(check("").isArriving(host)).isEqualTo(job.equals("migration in"));
      assertThat(check("").obstacle(host, false).orElseThrow().remedy()).doesNotContain("kill");
    }
  }

  @Test
  void onlyAPausedCopyOfTheSameGuestIsToBeKilled() throws IOException {
    assertThat(remedy(withProcess(WEB.uuid(), "paused", "none"))).contains("--end-copy");
    assertThat(remedy(withProcess(WEB.uuid(), "running", "none"))).doesNotContain("--end-copy");
    assertThat(remedy(withProcess(new UUID(7, 7), "paused", "migration in"))).contains("rename");
  }

  private String remedy(HostInventory host) throws IOException {
    return check("").forecast(host, libvirt, Optional.empty()).orElseThrow().remedy();
  }

  private String device(String xml) throws IOException {
    return cause("<devices>" + xml + "</devices>");
  }

  @Test
  void aNetworkMustBeActiveAndHaveItsBridge() throws IOException {
    String card = "<interface type='network'><source network='lan'/></interface>";
    assertThat(device(card)).isEqualTo("network lan is not active");
    String network =
        "<networkstatus><network><forward mode='%s'/><bridge name='%s'/></network></networkstatus>";
    write("run/libvirt/network/lan.xml", network.formatted("bridge", "br1"));
    assertThat(device(card)).isEqualTo("the bridge or interface br1 is missing");
    write("run/libvirt/network/lan.xml", network.formatted("bridge", "br10"));
    assertThat(device(card)).isEmpty();
    assertThat(device("<interface type='direct'><source dev='eth7'/></interface>"))
        .contains("eth7");
    assertThat(
            device(
                "<interface type='bridge'><source bridge='br10'/><filterref"
                    + " filter='f'/></interface>"))
        .isEqualTo("network filter f is not defined");
  }

  @Test
  void whatLibvirtRefusesByItselfIsOnlyADoubt() throws IOException {
    for (String parts :
        List.of(
            BRIDGED.formatted(""),
            "<os><type machine='new'/></os>",
            "<os><kernel>" + root + "/vmlinuz</kernel></os>",
            "<cpu><model>Skylake</model></cpu>",
            "<devices><sound model='newfangled'/></devices>")) {
      assertThat(finding(parts, Optional.empty()).isDoubt()).as(parts).isTrue();
      assertThat(check(parts).obstacle(new HostInventory(root), false)).as(parts).isEmpty();
    }
  }

  @Test
  void aDoubtHidesNoVeto() throws IOException {
    String bridged = BRIDGED.formatted("");
    String pooled = BRIDGED.formatted("<disk type='volume'><source pool='p' volume='v'/></disk>");
    String uefi =
        "<os><loader>%s/OVMF.fd</loader></os>".formatted(root)
            + BRIDGED.formatted("<emulator>" + root + "/qemu</emulator>");
    for (String parts : List.of(pooled, uefi)) {
      FailoverObstacle found = finding(parts, Optional.empty());
      assertThat(found.isDoubt()).as(parts).isFalse();
      assertThat(check(parts).obstacle(new HostInventory(root), false)).contains(found);
    }
    write("etc/libvirt/storage/p.xml", "<pool/>");
    assertThat(finding(pooled, Optional.empty())).isEqualTo(FailoverObstacle.inactivePool("p"));
    FailoverObstacle thin = FailoverObstacle.of("its volume is thin");
    assertThat(finding(bridged, Optional.of(thin))).isEqualTo(thin);
    answers = false;
    assertThat(finding(bridged, Optional.empty())).isEqualTo(FailoverObstacle.LIBVIRT_UNRESPONSIVE);
  }

  private FailoverObstacle finding(String parts, Optional<FailoverObstacle> ofVolumes)
      throws IOException {
    return check(parts).forecast(new HostInventory(root), libvirt, ofVolumes).orElseThrow();
  }

  private Optional<String> deadLink(String type, String source) throws IOException {
    return check(
            "<devices><interface type='%s'><source %s/></interface></devices>"
                .formatted(type, source))
        .deadLink(new HostInventory(root));
  }

  private void addPort(String name, int carrier) throws IOException {
    write("sys/class/net/br10/brif/" + name, "");
    write("sys/class/net/" + name + "/carrier", carrier + "\n");
  }

  @Test
  void aBridgeIsDeadIfItHasUplinksAndNoneHasACarrier() throws IOException {
    addPort("vnet0", 1);
    write("sys/class/net/vnet0/tun_flags", "0x1002\n");
    assertThat(deadLink("bridge", "bridge='br10'")).as("an isolated bridge").isEmpty();

    addPort("eth0", 0);
    write(
        "run/libvirt/network/lan.xml",
        "<networkstatus><network><forward mode='bridge'/><bridge"
            + " name='br10'/></network></networkstatus>");
    assertThat(deadLink("bridge", "bridge='br10'")).hasValue("br10");
    assertThat(deadLink("network", "network='lan'")).hasValue("br10");
    assertThat(deadLink("direct", "dev='eth0'")).hasValue("eth0");

    addPort("eth1", 1);
    assertThat(deadLink("bridge", "bridge='br10'")).isEmpty();
    assertThat(deadLink("direct", "dev='eth1'")).isEmpty();
  }

  @Test
  void aNetworkEndsAtItsHostIfItsBridgeHasNoUplink() throws IOException {
    addPort("vnet0", 1);
    write("sys/class/net/vnet0/tun_flags", "0x1002\n");
    Files.createDirectories(root.resolve("sys/class/net/virbr0/brif"));
    String network = "<networkstatus><network><bridge name='%s'/></network></networkstatus>";
    write("run/libvirt/network/backend.xml", network.formatted("br10"));
    write("run/libvirt/network/default.xml", network.formatted("virbr0"));
    List<Need> needs =
        List.of(
            new Need(Kind.NETWORK, "backend"),
            new Need(Kind.NETWORK, "default"),
            new Need(Kind.INTERFACE, "br10"),
            new Need(Kind.INTERFACE, "virbr0"),
            new Need(Kind.INTERFACE, "eth0"));
    assertThat(new HostInventory(root).hostOnlyNetworks(needs)).containsExactly("backend", "br10");

    addPort("vxlan0", 1);
    assertThat(new HostInventory(root).hostOnlyNetworks(needs)).isEmpty();
  }

  @Test
  void aDisplayNeedsTheAddressAtWhichItListens() throws IOException {
    String display = "<graphics type='vnc'><listen type='address' address='%s'/></graphics>";
    for (String anywhere : List.of("0.0.0.0", "::", "127.0.1.1", "localhost")) {
      assertThat(device(display.formatted(anywhere))).isEmpty();
    }
    assertThat(device(display.formatted("2001:db8::77"))).contains("no address of that host");
  }

  @Test
  void libvirtsObjectionToADeviceIsAnObstacle() throws IOException {
    assertThat(device("<sound model='ich9'/>")).isEmpty();
    assertThat(device("<sound model='newfangled'/>"))
        .isEqualTo("libvirt refuses its definition (unknown sound model)");
  }

  @Test
  void aDefinitionWithTheGuestsOldNameIsAnObstacle() throws IOException {
    write("etc/libvirt/qemu/old.xml", "<domain><uuid>" + WEB.uuid() + "</uuid></domain>");
    assertThat(cause("")).isEqualTo("another guest here has its name or its UUID");
  }

  @Test
  void aSecretMustBeDefinedAndHaveAValue() throws IOException {
    String disk =
        "<disk type='network'><source><auth><secret type='ceph' %s/></auth></source></disk>";
    assertThat(device(disk.formatted("usage='client.x secret'"))).isEmpty();
    String byUuid = disk.formatted("uuid='" + SECRET + "'");
    assertThat(device(byUuid)).endsWith("is not defined");
    write("etc/libvirt/secrets/" + SECRET + ".xml", "");
    assertThat(device(byUuid)).endsWith("has no value");
    write("etc/libvirt/secrets/" + SECRET + ".base64", "");
    assertThat(device(byUuid)).isEmpty();
  }

  @Test
  void poolsProgramsFilesPortsAndProcessorsAreLookedFor() throws IOException {
    assertThat(device("<disk type='volume'><source pool='p' volume='v'/></disk>"))
        .isEqualTo("storage pool p is not active");
    write("etc/libvirt/storage/p.xml", "<pool/>");
    assertThat(device("<disk type='volume'><source pool='p' volume='v'/></disk>"))
        .isEqualTo("storage pool p is not active");
    write("run/libvirt/storage/p.xml", "<poolstate/>");
    assertThat(device("<disk type='volume'><source pool='p' volume='v'/></disk>")).isEmpty();
    write("etc/libvirt/storage/booted.xml", "<pool/>");
    assertThat(device("<disk type='volume'><source pool='booted' volume='v'/></disk>")).isEmpty();
    assertThat(device("<tpm><backend type='emulator'/></tpm>")).contains("swtpm");
    assertThat(cause("<os><loader>" + root + "/OVMF.fd</loader></os>"))
        .endsWith("OVMF.fd is missing");
    assertThat(device("<serial type='file'><source path='" + root + "/logs/web'/></serial>"))
        .endsWith("/logs is missing");
    assertThat(device("<serial type='file'><source path='" + root + "/web'/></serial>")).isEmpty();
    assertThat(device("<graphics type='vnc' port='5901' autoport='no'/>")).contains("port 5901");
    assertThat(device("<graphics type='vnc' port='5902' autoport='no'/>")).isEmpty();
    assertThat(cause("<cputune><vcpupin vcpu='0' cpuset='2-4'/></cputune>"))
        .contains("processor 4");
    assertThat(cause("<vcpu cpuset='0-3,^9'>1</vcpu>")).isEmpty();
  }

  @Test
  void anotherGuestMustHaveNeitherItsNameNorItsUuid() throws IOException {
    write("etc/libvirt/qemu/web.xml", "<domain><uuid>" + WEB.uuid() + "</uuid></domain>");
    assertThat(cause("")).isEmpty();
    write(
        "run/libvirt/qemu/renamed.xml",
        "<domstatus><domain><uuid>" + WEB.uuid() + "</uuid></domain></domstatus>");
    assertThat(cause("")).isEqualTo("another guest here has its name or its UUID");
    Files.delete(root.resolve("run/libvirt/qemu/renamed.xml"));
    write("etc/libvirt/qemu/web.xml", "<domain><uuid>" + SECRET + "</uuid></domain>");
    assertThat(cause("")).isEqualTo("another guest here has its name, but other disks");
  }

  private String causeWithNamesake(List<GuestRecord> records, String... disks) throws IOException {
    StringBuilder devices = new StringBuilder();
    for (String disk : disks) {
      devices.append("<disk type='file'><source file='%s'/></disk>".formatted(disk));
    }
    write(
        "etc/libvirt/qemu/web.xml",
        "<domain><name>web</name><uuid>%s</uuid><devices>%s</devices></domain>"
            .formatted(SampleRecords.uuid("base"), devices));
    return check("")
        .forecast(new HostInventory(root).with(records), libvirt, Optional.empty())
        .map(FailoverObstacle::cause)
        .orElse("");
  }

  @Test
  void aNamesakeIsNoObstacleUnlessItHasDataOfItsOwn() throws IOException {
    assertThat(causeWithNamesake(List.of(), "/web")).isEmpty();
    assertThat(causeWithNamesake(List.of(), "/base")).as("the disk before a snapshot").isEmpty();
    assertThat(causeWithNamesake(List.of(), "/web", "/more")).endsWith("but other disks");
    assertThat(causeWithNamesake(List.of())).endsWith("but other disks");
    write("var/lib/libvirt/qemu/save/web.save", "");
    assertThat(causeWithNamesake(List.of(), "/web")).endsWith("and saved memory");
  }

  @Test
  void aNamesakeThatHasRunIsAnObstacleEvenIfItWasForgotten() throws IOException {
    GuestRecord own = SampleRecords.of("base");
    assertThat(causeWithNamesake(List.of(own), "/base")).endsWith("has run on its disks");
    assertThat(causeWithNamesake(List.of(own.forgotten()), "/base")).endsWith("has its name");
  }

  @Test
  void aHarmlessNamesakeHidesNoDefinitionWithTheGuestsUuid() throws IOException {
    write("etc/libvirt/qemu/old.xml", "<domain><uuid>" + WEB.uuid() + "</uuid></domain>");
    assertThat(causeWithNamesake(List.of(), "/web")).endsWith("has its name or its UUID");
  }

  @Test
  void libvirtJudgesTheMachineTypeTheCpuAndTheDisplay() throws IOException {
    assertThat(cause("<os><type machine='new'/></os>")).isEqualTo("no machine 'new'");
    assertThat(cause("<vcpu>9</vcpu>")).contains("at most 8");
    assertThat(device("<graphics type='spice' autoport='yes'/>")).endsWith("display spice");
    assertThat(device("<video><model type='qxl'/></video>")).endsWith("video model qxl");
    String cpu = "<cpu mode='custom' check='%s'><model>Skylake</model></cpu>";
    assertThat(cause(cpu.formatted("partial"))).contains("lacks features");
    assertThat(cause(cpu.formatted("none"))).isEmpty();
    assertThat(cause("<cpu mode='host-model'><model>Skylake</model></cpu>")).isEmpty();
  }

  @Test
  void libvirtIsAskedOnceForAllGuestsWithTheSameNeeds() throws IOException {
    for (int cores = 1; cores < 5; cores++) {
      assertThat(cause("<cpu><model>EPYC</model><topology cores='" + cores + "'/></cpu>"))
          .isEmpty();
    }
    assertThat(asked).containsExactly("limits", "cpu");
  }

  @Test
  void withoutAnAnswerNothingIsPromisedAndNoStartIsRefused() throws IOException {
    answers = false;
    assertThat(cause("")).isEqualTo("libvirt does not answer");
    assertThat(cause("<os><type machine='pc'/></os>")).isEqualTo("libvirt does not answer");
    assertThat(asked).hasSize(1);
    assertThat(check("").obstacle(new HostInventory(root), false)).isEmpty();
    answers = true;
    nanos += Duration.ofSeconds(5).toNanos();
    assertThat(cause("")).isEmpty();
  }

  @Test
  void theRoomOfAHostDoesNotDependOnItsFreeMemory() throws IOException {
    write("proc/meminfo", "MemTotal: 8388608 kB\nMemAvailable: 5 kB\nHugetlb: 1048576 kB\n");
    RestartPolicy policy =
        new RestartPolicy(RestartPolicy.Scope.ALL, List.of(), Duration.ZERO, 1024, 150);
    assertThat(MemoryCapacity.of(policy, new HostInventory(root).installedMemory(), 9000))
        .isEqualTo(new MemoryCapacity(9216, 216, List.of()));
  }

  @Test
  void itsOwnHostKnowsItsHugePagesAndTheLocksThatItWouldLeave() throws IOException {
    write("proc/meminfo", "MemFree: 5 kB\nHugepagesize:       2048 kB\n");
    write("sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages", "40\n");
    write("sys/kernel/mm/hugepages/hugepages-2048kB/resv_hugepages", "8\n");
    assertThat(new HostInventory(root).freeHugePages()).containsExactly(new HugePages(2048, 32));
    assertThat(own("nfs4 nas:/a rw,vers=4.2").hugePages()).contains(new HugePages(2048, 32));
    assertThat(own("nfs4 nas:/a rw,vers=4.2").obstacle()).isEmpty();
    assertThat(own("nfs nas:/a rw,vers=3,nolock").obstacle()).isEmpty();
    assertThat(own("nfs nas:/a rw,vers=3,local_lock=none").obstacle()).isPresent();
  }

  private Verdicts.StartVerdict own(String mount) throws IOException {
    String xml =
        "<domain><uuid>%s</uuid><memory>65536</memory><memoryBacking><hugepages/></memoryBacking></domain>"
            .formatted(WEB.uuid());
    GuestArchive archive =
        GuestArchive.of(
            Map.of(
                GuestArchive.RUNNING,
                new ByteArrayInputStream(xml.getBytes(StandardCharsets.UTF_8))));
    return OwnGuestCheck.of(
        new GuestStore.RecordWithArchive(WEB, archive),
        WEB.guest().disks(),
        Mounts.parse(List.of("2 1 0:40 / / rw - " + mount)),
        new HostInventory(root));
  }
}
