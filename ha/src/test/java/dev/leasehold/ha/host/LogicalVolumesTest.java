// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.FailoverObstacle;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LogicalVolumesTest {
  private static final String KEY = "lvm:GG:VV";
  private static final List<DiskIdentity> WEB = disksAt("/dev/vg/web");

  /** The commands that have changed something. */
  private final List<String> changes = new ArrayList<>();

  private String kind = "linear|public|-wi-------||";
  private Optional<String> active = Optional.empty();
  private List<String> said = List.of();
  private String activated = KEY;
  private final LogicalVolumes volumes = new LogicalVolumes(this::lvm, _ -> active);

  private static List<DiskIdentity> disksAt(String path) {
    return List.of(new DiskIdentity(path, DiskIdentity.DEVICE, KEY, 0, false));
  }

  private List<String> lvm(List<String> command) {
    if (command.contains("lvs")) {
      return List.of("  G-G|V-V|vg/web|/dev/vg/web|/dev/mapper/vg-web|" + kind);
    }
    if (command.contains("systemid")) {
      return List.of("  system ID: kvm2");
    }
    if (!command.contains("--test")) {
      changes.add(String.join(" ", command));
      active = Optional.of(activated);
    }
    return said;
  }

  private String obstacle(List<DiskIdentity> disks) {
    return volumes.obstacle(disks).map(FailoverObstacle::cause).orElse("");
  }

  @ParameterizedTest
  @CsvSource({
    "linear|public|-wi-------||",
    "striped|public|-wi------k||",
    "linear|public|-wi-------||kvm2"
  })
  void activatesAPlainVolumeAndLaterRefreshesIt(String plain) throws IOException {
    kind = plain;
    assertThat(obstacle(WEB)).isEmpty();
    assertThat(changes).isEmpty();
    volumes.activate(WEB);
    volumes.activate(WEB);
    assertThat(changes)
        .containsExactly(
            "lvchange --verbose --activate y --ignoreactivationskip -- vg/web",
            "lvchange --refresh -- vg/web");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = ';',
      value = {
        "thin,sparse|public|Vwi---tz--||; its type is thin",
        "cache|public|Cwi---C---||; its type is cache",
        "raid,raid1|public|rwi---r---||; its type is raid",
        "mirror|public|mwi---m---||; its type is mirror",
        "linear|public,origin,thickorigin|owi---s---||; it has snapshots",
        "linear|public,snapshot,thicksnapshot|swi---s---||; it is a snapshot",
        "linear|public|-wI-------||; moving",
        "linear|public|-wi-------|sanlock|; lvmlockd",
        "linear|public|-wi-------||kvm1; foreign system ID kvm1",
      })
  void neverTouchesAnyOtherVolume(String other, String cause) throws IOException {
    kind = other;
    assertThat(obstacle(WEB)).contains(cause);
    assertThatThrownBy(() -> volumes.activate(WEB)).hasMessageContaining(cause);
    active = Optional.of(KEY); // It was activated while it was still a plain volume.
    if (cause.equals("lvmlockd")) {
      assertThat(obstacle(WEB)).isEmpty();
      volumes.activate(WEB);
    } else {
      assertThat(obstacle(WEB)).contains("may be outdated", cause);
      assertThatThrownBy(() -> volumes.activate(WEB)).hasMessageContaining(cause);
    }
    volumes.activateOnSameHost(WEB);
    assertThat(changes).isEmpty();
  }

  @Test
  void bothTheUuidAndThePathMustBeThoseOfTheVolume(@TempDir Path top) throws IOException {
    DiskIdentity namesake =
        new DiskIdentity("/dev/vg/web", DiskIdentity.DEVICE, "lvm:GG:XX", 0, false);
    assertThat(obstacle(List.of(namesake))).contains("LVM does not see");
    assertThat(obstacle(disksAt("/dev/vg/old"))).contains("is called /dev/vg/web");
    Path link = Files.createSymbolicLink(top.resolve("web"), Path.of("/dev/mapper/vg-web"));
    assertThat(obstacle(disksAt(link.toString()))).isEmpty();

    activated = "lvm:GG:XX";
    assertThatThrownBy(() -> volumes.activate(WEB)).hasMessageContaining("does not lead to");
  }

  @Test
  void aVolumeThatLvmSkipsWithoutAnErrorIsAnObstacle() {
    said = List.of("  Not activating vg/web since it does not pass activation filter.");
    assertThat(obstacle(WEB)).contains("volume_list");
  }

  @Test
  void noCommandIsStartedWhileAnEarlierOneHangs(@TempDir Path top) throws IOException {
    Path hang = Files.createFile(top.resolve("hang"));
    Lvm lvm = new Lvm(List.of("sh", "-c"), Duration.ofSeconds(2));
    String ignoringSignals = "trap '' TERM; while [ -e $0 ]; do sleep 0.1; done";
    assertThatThrownBy(() -> lvm.run(List.of(ignoringSignals, hang.toString())))
        .hasMessageContaining("has not answered");
    assertThatThrownBy(() -> lvm.run(List.of("true"))).hasMessageContaining("has not answered");
  }

  @Test
  void theCauseOfAFailureIsInTheLastLinesThatAreNotAboutTheTestMode() {
    Lvm lvm =
        new Lvm(
            List.of("sh", "-c", "printf '  %s\\n' \"$@\" >&2; exit 5", "lvm"),
            Duration.ofMinutes(1));
    List<String> output =
        List.of(
            "TEST MODE: Metadata will NOT be updated.",
            "Early.",
            "First.",
            "Second.",
            "Second.",
            "Test mode: Wiping internal cache",
            "Wiping internal VG cache",
            "Reloading config files");

    assertThatThrownBy(() -> lvm.run(output))
        .isInstanceOf(IOException.class)
        .hasMessageEndingWith(": First. Second");
    assertThatThrownBy(() -> lvm.run(List.of("Only."))).hasMessageEndingWith(": Only");
  }
}
