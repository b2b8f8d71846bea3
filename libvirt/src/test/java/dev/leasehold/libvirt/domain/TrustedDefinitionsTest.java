// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.libvirt.domain.TrustedDefinitions.Vetted;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What a status file or a snapshot may claim. Each forgery has the word "evil" in it. */
class TrustedDefinitionsTest {
  private static final String EMULATOR = "<emulator>/usr/bin/qemu-system-x86_64</emulator>";
  private static final String PLAIN = domain("", EMULATOR);

  private static String domain(String settings, String devices) {
    return "<domain type='kvm' xmlns:qemu='urn:qemu'><name>g</name><devices>%s</devices>%s</domain>"
        .formatted(devices, settings);
  }

  private static DomainXml parse(String xml) {
    return DomainXml.parse(xml.getBytes(StandardCharsets.UTF_8)).orElseThrow();
  }

  /** Takes the persistent definition, if there is one, and then that of the record. */
  private static TrustedDefinitions trusting(String... definitions) {
    List<DomainXml> all = Stream.of(definitions).map(TrustedDefinitionsTest::parse).toList();
    return new TrustedDefinitions(all.stream().findFirst(), all.stream().skip(1).findFirst());
  }

  private static void assertUnchanged(String running, String... trusted) {
    Vetted vetted = trusting(trusted).vet(parse(running));
    assertThat(vetted.unfit()).isEmpty();
    assertThat(vetted.xml().root().children()).isEqualTo(parse(running).root().children());
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<seclabel type='static' model='dac'><label>evil</label></seclabel>",
        "<qemu:commandline><qemu:arg value='evil'/></qemu:commandline>",
        "<devices><emulator>/tmp/evil</emulator></devices>"
      })
  void aPersistentGuestLosesAForgeryAndATransientOneIsNotRestarted(String forgery) {
    DomainXml forged = parse(domain(forgery, EMULATOR));
    Vetted persistent = trusting(PLAIN).vet(forged);
    assertThat(persistent.xml().text()).doesNotContain("evil").contains(EMULATOR);
    assertThat(persistent.unfit()).isEmpty();

    Vetted first = trusting().vet(forged);
    assertThat(first.xml().text()).doesNotContain("evil");
    assertThat(first.unfit().orElseThrow()).contains("virsh define");
    assertThat(
            new TrustedDefinitions(Optional.empty(), Optional.of(first.xml())).vet(forged).unfit())
        .isPresent();
  }

  @Test
  void namespacesHideNothing() {
    String forged =
        domain("<commandline xmlns='urn:evil'/>", EMULATOR).replace("urn:qemu", "urn:evil");
    assertThat(trusting(PLAIN).vet(parse(forged)).xml().text()).doesNotContain("evil");
  }

  @Test
  void aLabelThatIsMissingComesBack() {
    String label = "<seclabel type='static' model='dac'><label>web</label></seclabel>";
    assertThat(trusting(domain(label, EMULATOR)).vet(parse(PLAIN)).xml().text()).contains(label);
  }

  @Test
  void whatRootHasDefinedStaysAndAnEditWaitsForTheNextStart() {
    String edited =
        domain(
            "<qemu:commandline><qemu:arg value='-s'/></qemu:commandline>",
            "<emulator>/opt/q</emulator>");
    assertUnchanged(edited, edited);
    assertUnchanged(PLAIN, edited, PLAIN);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<filesystem><driver type='virtiofs'/><source dir='/srv'/></filesystem>",
        "<disk><source file='/a'><encryption><secret uuid='1'/></encryption></source></disk>",
        "<serial type='file'><source path='/var/log/g'/></serial>"
      })
  void aDeviceNeedsNoPersistentDefinition(String device) {
    assertUnchanged(domain("", EMULATOR + device), PLAIN);
    assertUnchanged(domain("", EMULATOR + device));
  }

  @ParameterizedTest
  @ValueSource(strings = {"domain", "inactiveDomain"})
  void aSnapshotGetsTheTrustedEmulator(String element) {
    String listed =
        "<domainsnapshot><name>s</name>%s</domainsnapshot>"
            .formatted(domain("", "<emulator>/evil</emulator>").replace("domain", element));
    SnapshotList vetted =
        trusting(PLAIN).vet(SnapshotList.parse(listed.getBytes(StandardCharsets.UTF_8)));
    assertThat(vetted.snapshots().getFirst().xml()).doesNotContain("evil").contains(EMULATOR);
  }
}
