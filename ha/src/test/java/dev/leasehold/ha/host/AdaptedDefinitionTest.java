// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.host.MediaProbe.Fault;
import dev.leasehold.libvirt.domain.DomainXml;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;

class AdaptedDefinitionTest {
  private static final String DISK =
      "<disk device='disk'><source file='/disk'/><target dev='vda'/>%s</disk>";
  private static final String MEDIUM =
      "<disk device='%s'><source file='/%s'/><target dev='%2$s'/><readonly/>%s</disk>";
  private static final String FIRST = "<boot order='1'/>";

  private static AdaptedDefinition guest(String os, String devices) {
    String xml = "<domain><os>%s</os><devices>%s</devices></domain>".formatted(os, devices);
    return new AdaptedDefinition(DomainXml.parse(xml.getBytes(UTF_8)).orElseThrow());
  }

  /** Only the medium {@code /gone} is missing. */
  private static AdaptedDefinition adapted(String os, String devices) {
    return guest(os, devices)
        .withoutFaultyMedia(
            it -> Optional.of(Fault.MISSING).filter(_ -> it.name().equals("/gone")));
  }

  @Test
  void aFloppyIsEjectedLikeACdUnlessTheGuestWritesToIt() {
    String floppy = MEDIUM.formatted("floppy", "gone", "");
    AdaptedDefinition without = adapted("", floppy + MEDIUM.formatted("cdrom", "here", ""));
    assertThat(without.xml().text()).contains("/here").doesNotContain("/gone");
    assertThat(without.leftOut()).hasSize(1);
    assertThat(adapted("", floppy.replace("<readonly/>", "")).xml().text()).contains("/gone");
  }

  @Test
  void aBootIsRefusedOnlyIfNothingIsLeftInTheBootOrder() {
    String cd = MEDIUM.formatted("cdrom", "gone", "");
    String onlyCd = "<boot dev='cdrom'/>";
    assertThat(adapted(onlyCd, cd + DISK.formatted("")).bootRefusal()).isPresent();
    assertThat(adapted(onlyCd + "<boot dev='hd'/>", cd).bootRefusal()).isEmpty();
    assertThat(adapted(onlyCd + "<loader>/OVMF.fd</loader>", cd).bootRefusal()).isEmpty();
    assertThat(adapted(onlyCd + "<kernel>/linux</kernel>", cd).bootRefusal()).isEmpty();
    assertThat(adapted(onlyCd, cd + MEDIUM.formatted("cdrom", "here", "")).bootRefusal()).isEmpty();

    String first = MEDIUM.formatted("cdrom", "gone", FIRST);
    assertThat(adapted("", first + DISK.formatted("")).bootRefusal()).isPresent();
    assertThat(adapted("", first + DISK.formatted(FIRST)).bootRefusal()).isEmpty();
    assertThat(adapted("", first + "<interface>" + FIRST + "</interface>").bootRefusal()).isEmpty();
  }

  @Test
  void onlyTheFixedPortsThatAreTakenBecomeAutomatic() {
    AdaptedDefinition adapted =
        guest(
                "",
                """
                <graphics type='vnc' port='5900' autoport='no' websocket='5700'/>
                <graphics type='vnc' port='5902' autoport='yes' websocket='5701'/>
                <graphics type='spice' tlsPort='5901' autoport='no'/>
                """)
            .withFreePorts(Set.of(5900L, 5901L, 5902L, 5701L)::contains);

    assertThat(adapted.xml().text())
        .contains("type='vnc' autoport='yes' websocket='5700'")
        .contains("port='5902' autoport='yes' websocket='-1'")
        .contains("type='spice' tlsPort='-1' autoport='no'");
    assertThat(adapted.leftOut()).hasSize(3);
  }
}
