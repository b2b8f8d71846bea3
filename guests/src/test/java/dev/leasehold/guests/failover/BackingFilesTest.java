// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.guests.domain.Domain;
import dev.leasehold.guests.domain.DomainXml;
import dev.leasehold.guests.domain.TrustedDefinitions.Vetted;
import java.nio.charset.StandardCharsets;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class BackingFilesTest {
  private static final Optional<QemuUser> NOBODY = Optional.of(new QemuUser(65_534));

  private static byte[] withChain(String chain) {
    return ("<domain type='kvm'><name>g</name><uuid>00000000-0000-4000-8000-000000000001</uuid>"
            + "<devices><disk type='file'><driver type='qcow2'/><source file='/share/g.qcow2'/>"
            + chain
            + "<target dev='vda'/></disk></devices></domain>")
        .getBytes(StandardCharsets.UTF_8);
  }

  private static String on(String file) {
    return ("<backingStore type='file'><format type='qcow2'/><source file='%s'/><backingStore/>"
            + "</backingStore>")
        .formatted(file);
  }

  private static Vetted afterOutage(Optional<String> chain, Optional<QemuUser> user) {
    return BackingFiles.asInLastRun(
        DomainXml.parse(withChain("")).orElseThrow(),
        chain.flatMap(it -> DomainXml.parse(withChain(it))).map(DomainXml::disksOnly),
        user);
  }

  private static Optional<String> atBoot(String found, String defined) {
    Domain starting = GuestFiles.parse(withChain(found)).orElseThrow();
    return BackingFiles.refusal(starting, GuestFiles.parse(withChain(defined)), Optional.empty());
  }

  @Test
  void afterAnOutageLibvirtIsToldWhereEachChainEnds() {
    Vetted alone = afterOutage(Optional.of("<backingStore/>"), NOBODY);
    assertThat(alone.unfit()).isEmpty();
    assertThat(alone.xml().text()).contains("<backingStore></backingStore>");

    assertThat(afterOutage(Optional.of(on("/share/base")), Optional.empty()).xml().text())
        .contains("<source file='/share/base'></source><backingStore></backingStore>");
  }

  @Test
  void aChainFromAForgedStatusFileGivesNoFileAway() {
    assertThat(afterOutage(Optional.of(on("/etc/passwd")), NOBODY).xml().text())
        .contains("<source file='/etc/passwd'><seclabel model='dac' relabel='no'>");
  }

  @Test
  void aGuestWhoseChainIsNotKnownIsNotStarted() {
    assertThat(afterOutage(Optional.empty(), NOBODY).unfit()).isPresent();
  }

  @Test
  void aStartAtBootIsRefusedIfAHeaderNamesAFileOfTheHost() {
    assertThat(atBoot(on("/etc/passwd"), "").orElseThrow())
        .contains("/share/g.qcow2", "/etc/passwd");
    assertThat(atBoot(on("/share/../etc/passwd"), "")).isPresent();
  }

  @Test
  void aStartAtBootMayHaveWhatIsDefinedOrLiesBesideTheImage() {
    assertThat(atBoot(on("/var/lib/base"), on("/var/lib/base"))).isEmpty();
    assertThat(atBoot(on("/share/rebased"), "")).isEmpty();
  }
}
