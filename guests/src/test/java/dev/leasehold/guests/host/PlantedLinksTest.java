// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.host;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.testkit.NeedsRoot;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The user of this process plays QEMU's user; if that is root, the user nobody does. */
class PlantedLinksTest {
  private static final Path ROOTS = Path.of("/etc");

  @TempDir Path top;
  private int uid;
  private final List<String> definedPaths = new ArrayList<>();

  @BeforeEach
  void chooseQemusUser() throws IOException {
    int self = (int) Files.getAttribute(top, "unix:uid");
    uid = self == 0 ? 65_534 : self;
  }

  private Path his(Path file) throws IOException {
    return Files.setAttribute(file, "unix:uid", uid, LinkOption.NOFOLLOW_LINKS);
  }

  private Path link(String place, Path target) throws IOException {
    Files.createDirectories(top.resolve(place).getParent());
    return his(Files.createSymbolicLink(top.resolve(place), target));
  }

  private void search(Optional<String> guest) throws IOException {
    new PlantedLinks(new QemuUser(uid), guest, () -> definedPaths)
        .requireNone(top.resolve("lib"), top.resolve("run"));
  }

  private void assertRefused(String guest, Path link) {
    assertThatThrownBy(() -> search(Optional.of(guest))).hasMessageContaining(link.toString());
    assertThatThrownBy(() -> search(Optional.empty())).hasMessageContaining(link.toString());
  }

  @ParameterizedTest
  @ValueSource(strings = {"lib/save", "lib/dump", "lib/checkpoint", "lib/iso", "lib/own/a.iso"})
  void aLinkThroughWhichNoStartGivesAnythingAwayIsAllowed(String place) throws IOException {
    link(place, ROOTS);
    search(Optional.of("web"));
    search(Optional.of("save"));
    search(Optional.empty());
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "lib/domain-7-web",
        "lib/domain-7-web/master-key.aes",
        "lib/nvram/web_VARS.fd",
        "lib/channel/target/domain-7-web",
        "lib/ram/7-web",
        "lib/ram/libvirt/qemu/7-web",
        "lib/save/web.save",
        "lib/snapshot/web",
        "run/web.pid",
        "run/7-web.dev",
        "run/channel/7-web",
        "run/swtpm/7-web-swtpm.pid"
      })
  void aLinkInThePlaceOfAGuestsFileRefusesOnlyThatGuest(String place) throws IOException {
    assertRefused("web", link(place, ROOTS));
    search(Optional.of("db"));
    search(Optional.of("we"));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "lib/nvram",
        "lib/snapshot",
        "lib/ram/libvirt",
        "lib/channel/target",
        "lib/nvram/former-name_VARS.fd.new",
        "run/swtpm"
      })
  void aLinkThatAnyStartMayFollowRefusesEachGuest(String place) throws IOException {
    assertRefused("web", link(place, ROOTS));
  }

  @Test
  void libvirtShortensALongName() throws IOException {
    Path link = link("lib/domain-1-a-very-long-name-of-", ROOTS);
    assertRefused("a-very-long-name-of-a-guest", link);
    assertRefused("a-very-l\u00f6ng-name-of-a-guest", link);
  }

  @Test
  void aLinkInAPathOfTheDefinitionIsRefusedUnderAnyName() throws IOException {
    Path link = link("lib/images", ROOTS);
    link("alias", top.resolve("lib"));
    definedPaths.add(top + "/alias/images/shadow");
    assertRefused("web", link);
  }

  @Test
  void aDirectoryThatWasMovedIsSearchedIfItIsHis() throws IOException {
    Path moved = his(Files.createDirectory(top.resolve("moved")));
    his(Files.createFile(moved.resolve("db_VARS.fd")));
    link("lib/nvram", Path.of("../moved"));
    search(Optional.empty());

    link("moved/web_VARS.fd", ROOTS);

    assertThatThrownBy(() -> search(Optional.of("web"))).hasMessageContaining("web_VARS.fd");
    search(Optional.of("db"));
  }

  @Test
  void aLinkThroughProcMayLeadLibvirtElsewhere() throws IOException {
    Path moved = his(Files.createDirectory(top.resolve("moved")));
    assertRefused("web", link("lib/nvram", Path.of("/proc/self/root" + moved)));
  }

  @Test
  @NeedsRoot
  void aFileOfRootsInAMovedDirectoryIsNotGivenAway() throws IOException {
    Path moved = his(Files.createDirectory(top.resolve("moved")));
    Files.createFile(moved.resolve("web_VARS.fd"));
    link("lib/snapshot", moved);
    search(Optional.of("web"));
    assertRefused("web", link("lib/nvram", moved));
  }

  @Test
  @NeedsRoot
  void aDirectoryBehindALinkOfRootsIsSearched() throws IOException {
    Path planted = link("moved/web_VARS.fd", ROOTS);
    Files.createSymbolicLink(
        Files.createDirectory(top.resolve("lib")).resolve("nvram"), planted.getParent());
    assertThatThrownBy(() -> search(Optional.of("web"))).hasMessageContaining("web_VARS.fd");
  }
}
