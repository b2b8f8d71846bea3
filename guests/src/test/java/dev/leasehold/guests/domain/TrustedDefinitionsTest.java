// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.domain;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.guests.domain.ImageRights.Right;
import dev.leasehold.guests.domain.SnapshotList.Snapshot;
import dev.leasehold.guests.domain.TrustedDefinitions.Vetted;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What a status file or a snapshot may claim. Each forgery has the word "evil" in it. */
class TrustedDefinitionsTest {
  private static final Path GUESTS = Path.of("/nonexistent/qemu");
  private static final String EMULATOR = "<emulator>/usr/bin/qemu-system-x86_64</emulator>";
  private static final String DISK = disk("vda", "/share/g.raw", "");
  private static final String NO_RELABEL = "<seclabel model='dac' relabel='no'></seclabel>";

  private final Map<String, Right> rights = new HashMap<>();

  private static String domain(String settings, String os, String devices) {
    return ("<domain type='kvm' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>"
            + "<name>g</name><uuid>00000000-0000-4000-8000-000000000001</uuid>"
            + "<os><type>hvm</type>%s</os><devices>%s</devices>%s</domain>")
        .formatted(os, devices, settings);
  }

  private static String plain(String moreDevices) {
    return domain("", "", EMULATOR + DISK + moreDevices);
  }

  private static String disk(String drive, String file, String more) {
    return "<disk type='file'><driver type='raw'/><source file='%s'/><target dev='%s'/>%s</disk>"
        .formatted(file, drive, more);
  }

  private static String overlay(String below) {
    return ("<disk type='file'><driver type='qcow2'/><source file='/share/g.raw'/>%s"
            + "<target dev='vda'/></disk>")
        .formatted(below);
  }

  private static String backing(String file) {
    return "<backingStore type='file'><format type='raw'/><source file='%s'/></backingStore>"
        .formatted(file);
  }

  private static DomainXml parse(String xml) {
    return DomainXml.parse(xml.getBytes(StandardCharsets.UTF_8)).orElseThrow();
  }

  /** Takes the persistent definition, if there is one, and then that of the record. */
  private static TrustedDefinitions trusting(String... definitions) {
    List<DomainXml> all = Stream.of(definitions).map(TrustedDefinitionsTest::parse).toList();
    return new TrustedDefinitions(
        all.stream().findFirst(), all.stream().skip(1).findFirst(), GUESTS);
  }

  private Right rightTo(String path) {
    return rights.getOrDefault(path, Right.NONE);
  }

  private Vetted vet(String running, String... trusted) {
    return trusting(trusted).vet(parse(running), this::rightTo);
  }

  private void assertUnchanged(String running, String... trusted) {
    Vetted vetted = vet(running, trusted);
    assertThat(vetted.unfit()).isEmpty();
    assertThat(vetted.leftOut()).isEmpty();
    assertThat(vetted.xml().root().children()).isEqualTo(parse(running).root().children());
  }

  @Test
  void onlyATrustedDefinitionLetsLibvirtDumpTheMemoryOfAGuest() {
    String dumping =
        domain(
            "<on_crash>coredump-restart</on_crash>",
            "",
            EMULATOR + DISK + "<watchdog model='ib700' action='dump'/>");
    assertThat(vet(dumping, plain("")).xml().text()).doesNotContain("dump");
    assertUnchanged(dumping, dumping);
    assertUnchanged(plain("<watchdog model='ib700' action='pause'/>"), plain(""));
  }

  /** A persistent guest is restarted without the forgery, and a transient one is not restarted. */
  private void assertRemoved(String forged) {
    Vetted persistent = vet(forged, plain(""));
    assertThat(persistent.xml().text()).doesNotContain("evil").contains(EMULATOR, "/share/g.raw");
    assertThat(persistent.unfit()).isEmpty();
    rights.put("/share/g.raw", Right.OWNERSHIP);
    Vetted withoutDefinition = vet(forged);
    assertThat(withoutDefinition.xml().text()).doesNotContain("evil");
    assertThat(
            new TrustedDefinitions(Optional.empty(), Optional.of(withoutDefinition.xml()), GUESTS)
                .vet(parse(forged), this::rightTo)
                .unfit())
        .as("the verdict once the guest has a record")
        .isPresent();
    assertThat(withoutDefinition.unfit())
        .hasValueSatisfying(it -> assertThat(it).contains("virsh define"));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<seclabel type='static' model='dac' relabel='no'><label>evil</label></seclabel>",
        "<qemu:commandline><qemu:arg value='evil'/></qemu:commandline>",
        "<commandline xmlns='http://libvirt.org/schemas/domain/qemu/1.0'><env"
            + " name='evil'/></commandline>",
        "<sysinfo type='fwcfg'><entry name='opt/a' file='evil'/></sysinfo>",
        "<cputune><vcpusched vcpus='0' scheduler='evil'/></cputune>",
        "<resource><partition>/evil</partition></resource>",
        "<on_crash a='evil'>coredump-restart</on_crash>",
        "<futureElement>evil</futureElement>"
      })
  void aForgedSettingIsRemoved(String setting) {
    assertRemoved(domain(setting, "", EMULATOR + DISK));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<kernel>evil</kernel>",
        "<loader>/etc/evil</loader>",
        "<loader>/usr/share/../../etc/evil.fd</loader>",
        "<loader><b>/etc/evil</b></loader>",
        "<nvram><source file='/var/lib/libvirt/qemu/nvram/g_VARS.fd'>/etc/evil</source></nvram>",
        "<nvram>/var/lib/libvirt/qemu/nvram/../evil_VARS.fd</nvram>",
        "<nvram template='/etc/evil'>/var/lib/libvirt/qemu/nvram/g_VARS.fd</nvram>",
        "<nvram type='block'><source dev='/dev/evil'/></nvram>",
        "<acpi><table type='slic'>evil</table></acpi>"
      })
  void aForgedBootFileIsRemoved(String element) {
    assertRemoved(domain("", element, EMULATOR + DISK));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<emulator>/var/lib/libvirt/qemu/dump/evil</emulator>",
        "<serial type='dev'><source path='evil'/><log file='/etc/evil'/></serial>",
        "<channel type='unix'><target type='virtio' name='../../../evil'/></channel>",
        "<serial type='file'><x:source path='/etc/evil'/></serial>",
        "<interface type='ethernet'><script path='/tmp/evil'/></interface>",
        "<interface type='network'><source network='n'/><rom file='/etc/evil'/></interface>",
        "<interface type='direct'><source dev='evil' mode='passthrough'/></interface>",
        "<filesystem><binary path='/tmp/evil'/><source dir='/'/></filesystem>",
        "<hostdev type='usb'><source><vendor id='evil'/></source></hostdev>",
        "<rng><backend model='random'>/etc/evil</backend></rng>",
        "<tpm><backend type='emulator'><source type='dir' path='/evil'/></backend></tpm>",
        "<memory model='nvdimm'><source><path>/etc/evil</path></source></memory>",
        "<input type='evdev'><source dev='evil'/></input>",
        "<graphics type='vnc'><listen type='socket' socket='/etc/evil'/></graphics>",
        "<video><model><acceleration rendernode='/etc/evil'/></model></video>",
        "<audio type='file' path='/etc/evil'/>"
      })
  void aForgedDeviceIsRemoved(String device) {
    assertRemoved(domain("", "", device + EMULATOR + DISK));
  }

  @Test
  void aGuestKeepsItsSerialPortsAndLosesOnlyTheirLogFiles() {
    String ports =
        "<serial type='pty'>%s<target port='0'/></serial>"
            + "<console type='%s'>%s<target port='1'/></console>";
    String running =
        plain(ports.formatted("<log file='/etc/evil'/>", "file", "<source path='/etc/evil'/>"));
    rights.put("/share/g.raw", Right.OWNERSHIP);

    for (Vetted vetted : List.of(vet(running), vet(running, plain("")))) {
      assertThat(vetted.unfit()).isEmpty();
      assertThat(vetted.leftOut()).hasSize(2).allMatch(it -> it.contains("log file"));
      assertThat(vetted.xml().root().children())
          .isEqualTo(parse(plain(ports.formatted("", "null", ""))).root().children());
    }
  }

  @Test
  void aGuestWithoutUefiGetsNoVariablesThroughWhichLibvirtWouldFollowALink() {
    String forged = "<nvram>/var/lib/libvirt/qemu/nvram/evil_VARS.fd</nvram>";
    assertThat(vet(domain("", forged, EMULATOR + DISK), plain("")).xml().text())
        .doesNotContain("evil");
  }

  @Test
  void whatLibvirtWouldReadDifferentlyIsRemoved() {
    String forged =
        domain(
            "",
            "<loader x:evil=''>/usr/share/a.fd<b>/../../../etc/evil</b></loader>",
            overlay("<backingStore xmlns='urn:evil'/>") + "<rng><rom x:file='/etc/evil'/></rng>");
    rights.put("/share/g.raw", Right.OWNERSHIP);
    assertThat(vet(forged).xml().text()).contains("a.fd", "<backingStore>").doesNotContain("evil");
  }

  @Test
  void aGuestWithoutUefiDoesNotLeaveItsFirmwareToLibvirt() {
    assertThat(vet(plain("").replace("<os>", "<os firmware='efi'>"), plain("")).xml().text())
        .doesNotContain("efi");
  }

  @Test
  void aGuestWithUefiKeepsItsOwnVariables() {
    String uefi =
        "<loader>/usr/share/a.fd</loader><nvram>/var/lib/libvirt/qemu/nvram/%s_VARS.fd</nvram>";
    assertThat(
            vet(domain("", uefi.formatted("evil"), DISK), domain("", uefi.formatted("g"), DISK))
                .xml()
                .text())
        .contains("g_VARS.fd")
        .doesNotContain("evil");
  }

  private static String card(String mac, String script, int slot) {
    return ("<interface type='%s'><mac address='%s'/>%s<address slot='%d'/></interface>")
        .formatted(
            script.isEmpty() ? "user" : "ethernet",
            mac,
            script.isEmpty() ? "" : "<script path='" + script + "'/>",
            slot);
  }

  @Test
  void onlyTheForgedDeviceIsReplacedAndItKeepsItsAddress() {
    String running = plain(card("a", "", 5) + card("b", "/evil", 6) + card("c", "/evil", 7));

    Vetted vetted = vet(running, plain(card("b", "/etc/up", 5)));

    assertThat(vetted.xml().root().children())
        .isEqualTo(parse(plain(card("a", "", 5) + card("b", "/etc/up", 6))).root().children());
    assertThat(vetted.leftOut()).hasSize(1);
  }

  @Test
  void aLabelThatIsMissingComesBack() {
    String label = "<seclabel type='static' model='dac'><label>web</label></seclabel>";
    assertThat(vet(plain(""), domain(label, "", EMULATOR + DISK)).xml().text()).contains(label);
  }

  @Test
  void whatRootHasDefinedStays() {
    String defined =
        domain(
            "<qemu:commandline><qemu:arg value='-s'/></qemu:commandline>",
            "<kernel>/boot/k</kernel>",
            "<emulator>/opt/q</emulator><serial type='file'><source path='/var/log/s'/></serial>"
                + DISK);
    assertUnchanged(defined, defined);
    assertThat(vet(defined, defined).xml().text()).contains("xmlns:qemu=");
  }

  @Test
  void anEditThatWaitsForTheNextStartDoesNotChangeTheRunningGuest() {
    String edited =
        domain("<qemu:commandline/>", "<kernel>/k</kernel>", "<emulator>/opt/q</emulator>" + DISK);
    assertUnchanged(plain(""), edited, plain(""));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<interface type='bridge'><mac address='52:54:00:00:00:01'/><source bridge='br1'/><model"
            + " type='virtio'/></interface>",
        "<interface type='direct'><source dev='eth0' mode='bridge'/></interface>",
        "<memory model='dimm'><target><size>1024</size><node>0</node></target></memory>",
        "<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>",
        "<rng model='virtio'><backend model='random'>/dev/urandom</backend></rng>",
        "<graphics type='vnc' passwd='new'><listen type='address' address='::'/></graphics>",
        "<lease><lockspace>l</lockspace><key>k</key><target path='/share/l'/></lease>",
        "<disk type='network'><source protocol='nbd'><host name='h'/></source><target"
            + " dev='vdb'/></disk>"
      })
  void anOrdinaryDeviceMayBePluggedIn(String device) {
    assertUnchanged(plain(device), plain(""));
  }

  @Test
  void anOrdinaryTransientGuestNeedsNoTrustedDefinition() {
    rights.put("/share/g.raw", Right.OWNERSHIP);
    assertUnchanged(
        domain(
            "<resource><partition>/machine</partition></resource>",
            "<loader readonly='yes'>/usr/share/OVMF/OVMF_CODE_4M.ms.fd</loader>"
                + "<nvram template='/usr/share/OVMF/OVMF_VARS_4M.ms.fd' type='file'>"
                + "<source file='/var/lib/libvirt/qemu/nvram/g_VARS.fd'/></nvram>",
            EMULATOR + DISK + "<tpm><backend type='emulator' version='2.0'/></tpm>"));
  }

  @Test
  void theFirmwareThatLibvirtHasChosenStays() {
    String chosen =
        "<loader>/usr/share/OVMF/OVMF_CODE.fd</loader>"
            + "<nvram>/var/lib/libvirt/qemu/nvram/g_VARS.fd</nvram>";
    assertUnchanged(
        domain("", chosen, EMULATOR + DISK), plain("").replace("<os>", "<os firmware='efi'>"));
  }

  @Test
  void aDeviceThatIsLeftOutIsNamed() {
    assertThat(vet(plain("<filesystem><source dir='/srv'/></filesystem>"), plain("")).leftOut())
        .singleElement()
        .asString()
        .contains("<filesystem>");
  }

  @Test
  void aDiskCountsOnceLibvirtHasGivenItToTheGuest() {
    String running = plain(disk("vdb", "/share/new.raw", ""));
    assertThat(vet(running, plain("")).unfit().orElseThrow()).contains("vdb", "/share/new.raw");
    assertThat(vet(running, plain("")).xml().text()).doesNotContain("new.raw");

    rights.put("/share/new.raw", Right.OWNERSHIP);
    assertUnchanged(running, plain(""));
  }

  @Test
  void libvirtMustNotGiveAwayAFileThatQemuHasOnlyOpened() {
    rights.put("/etc/passwd", Right.USE);
    String running = domain("", "", EMULATOR + overlay(backing("/etc/passwd")));
    String recorded = vet(running, plain("")).xml().text();
    assertThat(recorded).contains("<source file='/etc/passwd'>" + NO_RELABEL);

    // The record now names the file, but that does not take the label away.
    assertThat(vet(running, plain(""), recorded).xml().text()).isEqualTo(recorded);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<disk type='block'><driver type='raw'/><source file='/share/g.raw'"
            + " dev='/dev/evil'/></disk>",
        "<disk type='file'><driver type='raw'/><source x:file='/etc/evil'"
            + " file='/share/g.raw'/></disk>",
        "<disk type='file'><driver type='raw'/><source file='/share/g.raw'/><source"
            + " file='/evil'/></disk>",
        "<disk type='file' rawio='evil'><driver type='raw'/><source file='/share/g.raw'/></disk>",
        "<disk type='file'><driver type='raw'/><source file='/share/g.raw'><dataStore"
            + " type='file'><source file='/evil'/></dataStore></source></disk>",
        "<disk type='file'><driver type='raw'/><source file='/share/g.raw'><encryption><secret"
            + " uuid='evil'/></encryption></source></disk>",
        "<disk type='file'><driver type='raw'/><source file='/share/g.raw'><seclabel"
            + " model='dac'><label>evil</label></seclabel></source></disk>",
        "<disk type='file'><driver type='raw'/><source file='/share/g.raw'/><mirror"
            + " file='/evil'/></disk>",
        "<disk type='network'><auth><secret usage='evil'/></auth><source protocol='rbd'/></disk>",
        "<disk type='network'><source protocol='nbd'/><backingStore type='file'><source"
            + " file='/evil'/></backingStore></disk>",
        "<disk type='nvme'><source type='pci'><address bus='evil'/></source></disk>",
        "<disk type='volume'><source pool='evil' volume='v'/></disk>",
        "<disk type='file' device='cdrom'><source file='/evil'/><readonly/></disk>"
      })
  void aForgedDiskGivesNothing(String disk) {
    assertThat(vet(plain(disk), plain("")).xml().text()).doesNotContain("evil");
  }

  @Test
  void aGuestWithItsOwnUserGetsOnlyTheNetworkDisksThatRootHasDefined() {
    String label = "<seclabel type='static' model='dac'><label>root</label></seclabel>";
    String disk = "<disk type='network'><source protocol='nbd'><host name='evil'/></source></disk>";
    String running = domain(label, "", DISK + disk);

    assertThat(vet(running, domain(label, "", DISK)).xml().text()).doesNotContain("evil");
    assertUnchanged(running, running);
  }

  @Test
  void aFloodOfDevicesIsNotVetted() {
    Vetted vetted = vet(plain("<evil/>".repeat(1000)), plain(""));
    assertThat(vetted.unfit()).isPresent();
    assertThat(vetted.xml().text()).contains("<name>g</name>").doesNotContain("evil");
  }

  @Test
  void aChainWithoutAnEndIsUnfitBecauseLibvirtWouldReadTheHeader() {
    assertThat(vet(domain("", "", EMULATOR + overlay("")), plain("")).unfit()).isPresent();
    assertUnchanged(domain("", "", EMULATOR + overlay("<backingStore/>")), plain(""));
  }

  private List<String> vetSnapshots(String recorded, String... parts) {
    String listed = "<domainsnapshot><name>s</name>" + String.join("", parts) + "</domainsnapshot>";
    return trusting(plain(""))
        .vet(
            snapshots(listed),
            parse(plain("")),
            snapshots(recorded),
            this::rightTo,
            it -> it.startsWith("/nfs/"))
        .snapshots()
        .stream()
        .map(Snapshot::xml)
        .toList();
  }

  private static SnapshotList snapshots(String xml) {
    return SnapshotList.parse(xml.getBytes(StandardCharsets.UTF_8));
  }

  @Test
  void aSnapshotGetsTheTrustedEmulator() {
    String forged = domain("", "", "<emulator>/share/evil</emulator>" + DISK);
    assertThat(
            vetSnapshots(
                "",
                forged,
                forged
                    .replace("domain>", "inactiveDomain>")
                    .replace("<domain ", "<inactiveDomain ")))
        .singleElement()
        .asString()
        .doesNotContain("evil")
        .contains(EMULATOR);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<disks><disk name='vda' snapshot='external'><source file='/etc/evil'/></disk></disks>",
        "<domain><devices><disk><source file='/etc/evil'/></disk></devices></domain>",
        "<x:domain><devices><emulator>/evil</emulator></devices></x:domain>"
      })
  void aSnapshotThatNamesAFileOfTheHostIsLeftOut(String part) {
    rights.put("/etc/evil", Right.USE);
    assertThat(vetSnapshots("", part)).isEmpty();
  }

  @Test
  void aSnapshotKeepsItsDisksButNoMemoryInALocalFileOfRoots() {
    String memory = "<state>running</state><memory snapshot='external' file='%s'/>";
    assertThat(vetSnapshots("", memory.formatted("/nfs/m")).getFirst())
        .contains("/nfs/m", "running");
    for (String file : List.of("/etc/evil", "/var/lib/libvirt/qemu/save/../../evil")) {
      assertThat(vetSnapshots("", memory.formatted(file)).getFirst())
          .contains("disk-snapshot")
          .doesNotContain("evil");
    }
  }

  @Test
  void aRecordedSnapshotKeepsTheImagesThatTheGuestHasGivenUpSince() {
    String[] parts = {
      "<memory snapshot='external' file='/share/g.memory'/>",
      "<disks><disk name='vda' snapshot='external'><source file='/share/g.s'/></disk></disks>",
      plain(disk("vdb", "/share/old.raw", ""))
    };
    rights.putAll(Map.of("/share/g.s", Right.OWNERSHIP, "/share/old.raw", Right.OWNERSHIP));
    List<String> recorded = vetSnapshots("", parts);
    assertThat(recorded).singleElement().asString().contains("g.memory", "g.s", "old.raw");

    rights.clear();
    assertThat(vetSnapshots(recorded.getFirst(), parts)).isEqualTo(recorded);
  }
}
