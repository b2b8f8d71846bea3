// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.ha.record.PathLinks;
import dev.leasehold.libvirt.QemuUid;
import dev.leasehold.libvirt.domain.Domain;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What a writer of the shared storage can do to the paths of a guest before its failover. */
class SymbolicLinksTest {
  private static final String DEFINITION =
      """
      <domain><uuid>%1$s</uuid><os><kernel>%2$s/kernel</kernel></os><devices>
        <disk><source file='%2$s/images/web'/>
          <backingStore><source file='%2$s/base'/></backingStore></disk>
        <disk><source file='%2$s/iso'/><readonly/></disk>
        <serial><log file='%2$s/log'/></serial>
      </devices></domain>
      """;

  @TempDir private Path share;
  private Domain domain;

  @BeforeEach
  void defineTheGuest() {
    String xml = DEFINITION.formatted(new UUID(1, 1), share);
    domain = Domain.parse(xml, Path.of("/no/libvirt")).orElseThrow();
  }

  private Path link(String name, String target) throws IOException {
    Files.deleteIfExists(share.resolve(name));
    return Files.createSymbolicLink(share.resolve(name), Path.of(target));
  }

  private List<PathLinks> start() {
    return new SymbolicLinks(share).of(domain, List.of());
  }

  private Optional<String> refusal(List<PathLinks> recorded) throws IOException {
    return new SymbolicLinks(share).refusal(domain, recorded);
  }

  @Test
  void aNewLinkOnAnyPathOfTheDefinitionIsRefused() throws IOException {
    List<PathLinks> recorded = start();
    for (String name : List.of("images", "base", "iso", "kernel", "log")) {
      assertThat(refusal(recorded)).isEmpty();
      Path link = link(name, "/etc");
      assertThat(refusal(recorded).orElseThrow()).contains(link + " -> /etc");
      Files.delete(link);
    }
  }

  @Test
  void aStartMayHaveANewLinkThatGivesItsMakerNothingButAFailoverMayNot() throws IOException {
    assumeTrue(Sharing.ofFile(share.toString()) == Sharing.LOCAL, "needs a local file system");
    List<PathLinks> recorded = start();
    SymbolicLinks finder = new SymbolicLinks(share);
    link("iso", Files.createFile(share.resolve("debian-13.iso")).toString());

    assertThat(finder.refusalOfStart(start(), recorded, OptionalInt.empty())).isEmpty();
    assertThat(refusal(recorded)).isPresent();

    link("iso", "/etc/passwd");
    assertThat(finder.refusalOfStart(start(), recorded, OptionalInt.empty())).isPresent();
    assertThat(finder.refusalOfStart(start(), start(), OptionalInt.empty())).isEmpty();
  }

  @Test
  void aLinkOfQemusUserIsNotLearntFromTheStatusFile() throws IOException {
    int owner =
        (int) Files.getAttribute(link("log", "/etc"), "unix:uid", LinkOption.NOFOLLOW_LINKS);

    assertThat(
            refusal(new SymbolicLinks(share).ofRunning(domain, List.of(), OptionalInt.of(owner))))
        .isPresent();
    assertThat(
            refusal(
                new SymbolicLinks(share).ofRunning(domain, List.of(), OptionalInt.of(owner + 1))))
        .isEmpty();
  }

  @Test
  void linksWithWhichTheGuestWasStartedMustStillLeadTheSameWay() throws IOException {
    Files.createDirectories(share.resolve("pool/2026/may"));
    link("current", "pool/2026/may");
    link("base", "current/../golden");
    List<PathLinks> recorded = start();
    assertThat(refusal(recorded)).isEmpty();

    Path target = link("pool/2026/golden", "/etc/shadow");
    assertThat(refusal(recorded).orElseThrow()).contains("/etc/shadow");
    Files.delete(target);

    // No link is new, but ".." leads elsewhere now.
    Files.delete(share.resolve("current"));
    Files.createDirectory(share.resolve("current"));
    assertThat(refusal(recorded)).isPresent();
  }

  @Test
  void aLinkThatIsPlantedUnderARunningGuestIsNotRecorded() throws IOException {
    List<PathLinks> recorded = start();
    link("base", "/etc/shadow");

    assertThat(refusal(new SymbolicLinks(share).of(domain, recorded))).isPresent();
    assertThat(refusal(SymbolicLinks.onlyKnown(domain, List.of()))).isPresent();
  }

  @Test
  void aFileServerTakesAGuestWhoseEmulatorIsALinkOfTheSystem() throws IOException {
    assumeTrue(Sharing.ofFile("/") == Sharing.LOCAL, "needs a local root file system");
    String xml = "<domain><uuid>%s</uuid><devices><emulator>/bin/sh</emulator></devices></domain>";
    Domain guest = Domain.parse(xml.formatted(new UUID(1, 1)), share).orElseThrow();

    assertThat(guest.paths()).containsExactly("/bin/sh");
    assertThat(new SymbolicLinks(Path.of("/")).refusal(guest, List.of())).isEmpty();
  }

  @Test
  void theLinksOfTheHostsDevicesAreNotComparedAndALoopEnds() throws IOException {
    Path device = link("base", "/dev/fd");
    link("iso", "iso");

    assertThat(start()).contains(new PathLinks(device + "", List.of(device + " -> /dev/fd")));
  }

  @Test
  void withoutARecordALinkOnTheShareMustNotLeadToTheHost() throws IOException {
    link("base", "/etc/passwd");
    assertThat(refusal(List.of()).orElseThrow()).contains("base -> /etc/passwd");
  }

  /** Every guest's AppArmor profile allows a link in the place of any guest's UEFI variables. */
  @Test
  void withoutARecordALocalLinkIsRefusedOnlyIfAQemuMayHaveMadeIt() throws IOException {
    Path elsewhere = Path.of("/proc");
    Path variables = link("g_VARS.fd", "/etc/passwd");
    if (Files.getAttribute(share, "unix:uid").equals(0)) {
      Files.setAttribute(variables, "unix:uid", 4711, LinkOption.NOFOLLOW_LINKS);
    }
    int owner = (int) Files.getAttribute(variables, "unix:uid", LinkOption.NOFOLLOW_LINKS);
    String xml =
        "<domain><uuid>%s</uuid><os><nvram>%s</nvram></os></domain>"
            .formatted(new UUID(1, 1), variables);
    List<PathLinks> found =
        new SymbolicLinks(elsewhere)
            .of(Domain.parse(xml, Path.of("/no/libvirt")).orElseThrow(), List.of());
    assertThat(new SymbolicLinks(elsewhere).refusal(found, List.of(), OptionalInt.of(owner)))
        .isPresent();
    assertThat(new SymbolicLinks(elsewhere).refusal(found, List.of(), OptionalInt.of(owner + 1)))
        .isEmpty();
  }

  @Test
  void aLinkOnTheShareDoesNotMakeAnImageTheHostsOwn() throws IOException {
    assertThat(new SymbolicLinks(share).isOnOwnDisk(link("base", "/etc/passwd").toString()))
        .isFalse();
  }

  @Test
  void anUnknownOwnerOfLibvirtsDirectoryDoesNotCountAsRoot() throws IOException {
    assertThat(QemuUid.owning(share.resolve("missing"))).isEmpty();
    Path loop = link("loop", "loop");
    assertThatThrownBy(() -> QemuUid.owning(loop)).isInstanceOf(IOException.class);
  }
}
