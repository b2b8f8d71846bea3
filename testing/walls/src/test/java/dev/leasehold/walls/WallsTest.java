// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.walls;

import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import com.tngtech.archunit.core.importer.ImportOption;
import com.tngtech.archunit.lang.ArchRule;
import dev.leasehold.cli.view.wallsample.ViewSamples;
import dev.leasehold.engine.wallsample.EngineSamples;
import dev.leasehold.lease.wallsample.LeaseSamples;
import dev.leasehold.ondisk.wallsample.OndiskSamples;
import dev.leasehold.storage.wallsample.StorageSamples;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Keeps the walls between the modules, and proves with samples that each wall would be seen. */
class WallsTest {
  private static JavaClasses product;

  @BeforeAll
  static void readTheProduct() {
    product =
        new ClassFileImporter()
            .withImportOption(ImportOption.Predefined.DO_NOT_INCLUDE_TESTS)
            .importPackages("dev.leasehold");
  }

  static List<String> modules() {
    return Walls.modules();
  }

  @ParameterizedTest
  @MethodSource("modules")
  void moduleUsesOnlyModulesAboveIt(String module) {
    assertThat(product).anyMatch(type -> type.getPackageName().equals("dev.leasehold." + module));
    Walls.module(module).check(product);
  }

  @Test
  void leaseEngineAndClusterTouchTheWorldThroughPortsOnly() {
    Walls.ONLY_PORTS_TYPES.check(product);
    Walls.ONLY_PORTS_CALLS.check(product);
  }

  @Test
  void thePackagesOfCommandsHaveNoCycles() {
    Walls.COMMANDS_HAVE_NO_CYCLES.check(product);
  }

  @Test
  void thePartsOfTheDaemonUseEachOtherInOneDirection() {
    Walls.DAEMON_HAS_NO_CYCLES.check(product);
    Walls.PARTS_DO_NOT_KNOW_THE_DAEMON.check(product);
  }

  @Test
  void thePackagesOfGuestsHaveNoCycles() {
    Walls.LIBVIRT_HAS_NO_CYCLES.check(product);
    Walls.HA_HAS_NO_CYCLES.check(product);
  }

  @Test
  void theDriverOfAGuestIsBuiltInLayers() {
    Walls.GUEST_LAYERS_GO_ONE_WAY.check(product);
    Walls.GUEST_CLASSES_HAVE_NO_CYCLES.check(product);
    Walls.GUEST_RULES_ARE_PURE.check(product);
  }

  @Test
  void maintenanceReachesLibvirtOnlyThroughPorts() {
    Walls.MAINTENANCE_DOES_NOT_CALL_LIBVIRT.check(product);
  }

  @Test
  void noCommandButRecoveryWritesTheRecordOfAGuest() {
    Walls.ONLY_DAEMONS_WRITE_RECORDS.check(product);
    assertThat(violates(Walls.ONLY_DAEMONS_WRITE_RECORDS, ViewSamples.AmendsARecord.class))
        .isTrue();
  }

  @Test
  void commandsShowOnlyTheReport() {
    Walls.REPORT_HAS_NO_CYCLES.check(product);
    for (ArchRule rule :
        List.of(Walls.COMMANDS_DO_NOT_KNOW_THE_DAEMON, Walls.VIEWS_DO_NOT_KNOW_THEIR_SOURCE)) {
      rule.check(product);
      assertThat(violates(rule, ViewSamples.UsesTheDaemon.class)).isTrue();
    }
  }

  @Test
  void renewalsTheGuardAndRunsNeedNoJackson() {
    Walls.ONLY_OUTPUT_USES_JACKSON.check(product);
  }

  @Test
  void noDecisionReadsTheHistory() {
    Walls.NO_DECISION_READS_THE_HISTORY.check(product);
    assertThat(violates(Walls.NO_DECISION_READS_THE_HISTORY, ViewSamples.ReadsTheHistory.class))
        .isTrue();
  }

  @Test
  void onlyTheWiringAsksForTheMode() {
    Walls.ONLY_THE_WIRING_ASKS_FOR_THE_MODE.check(product);
    assertThat(violates(Walls.ONLY_THE_WIRING_ASKS_FOR_THE_MODE, ViewSamples.AsksForTheMode.class))
        .isTrue();
  }

  @Test
  void onlyStoresKnowTheirKind() {
    Walls.ONLY_STORES_KNOW_THEIR_KIND.check(product);
  }

  @Test
  void onlyTheStatePackageReplacesFilesByRenames() {
    Walls.ONLY_STATE_RENAMES_FILES.check(product);
  }

  @Test
  void directoriesOfOtherUsersAreHeldOpen() {
    Walls.FOREIGN_DIRECTORIES_ARE_HELD_OPEN.check(product);
    assertThat(violates(Walls.FOREIGN_DIRECTORIES_ARE_HELD_OPEN, StorageSamples.OpensByPath.class))
        .isTrue();
  }

  @Test
  void ondiskIsPure() {
    Walls.ONDISK_IS_PURE.check(product);
    Walls.ONLY_PORTS_CALLS.check(product);
  }

  @Test
  void onlyLinuxMakesNativeCalls() {
    Walls.ONLY_LINUX_IS_NATIVE.check(product);
  }

  /** Whoever reads a name in a log or a trace knows which class is meant. */
  @Test
  void everyClassNameIsUsedOnce() {
    Map<String, List<String>> names =
        product.stream()
            .filter(JavaClass::isTopLevelClass)
            .filter(type -> !type.getSimpleName().equals("package-info"))
            .collect(
                Collectors.groupingBy(
                    JavaClass::getSimpleName,
                    Collectors.mapping(JavaClass::getName, Collectors.toList())));
    assertThat(names).hasSizeGreaterThan(500);
    names.values().removeIf(classes -> classes.size() == 1);
    assertThat(names).isEmpty();
  }

  @Test
  void theSanlockClientStandsAlone() {
    assertThat(product)
        .anyMatch(type -> type.getPackageName().equals("dev.leasehold.sanlock.wire"));
    Walls.SANLOCK_MESSAGES_STAND_ALONE.check(product);
  }

  // --- the rules see what they are for ---------------------------------------------------------

  static Stream<Class<?>> worldSamples() {
    return Stream.of(LeaseSamples.class, EngineSamples.class)
        .flatMap(samples -> Stream.of(samples.getDeclaredClasses()))
        .filter(sample -> !sample.getSimpleName().startsWith("Allowed"));
  }

  @ParameterizedTest
  @MethodSource("worldSamples")
  void aTouchOfTheWorldIsSeen(Class<?> sample) {
    assertThat(violates(Walls.ONLY_PORTS_TYPES, sample) || violates(Walls.ONLY_PORTS_CALLS, sample))
        .as("%s is refused", sample.getSimpleName())
        .isTrue();
  }

  @Test
  void whatIsHarmlessIsAllowed() {
    Class<?> sample = EngineSamples.Allowed.class;
    assertThat(violates(Walls.ONLY_PORTS_TYPES, sample)).isFalse();
    assertThat(violates(Walls.ONLY_PORTS_CALLS, sample)).isFalse();
  }

  @ParameterizedTest
  @ValueSource(
      classes = {
        OndiskSamples.ReadsAFile.class,
        OndiskSamples.StartsAThread.class,
        OndiskSamples.UsesALock.class
      })
  void anImpureOndiskIsSeen(Class<?> sample) {
    assertThat(violates(Walls.ONDISK_IS_PURE, sample)).isTrue();
  }

  @Test
  void aNativeCallElsewhereIsSeen() {
    assertThat(violates(Walls.ONLY_LINUX_IS_NATIVE, StorageSamples.MakesANativeCall.class))
        .isTrue();
  }

  @Test
  void aRenameElsewhereIsSeen() {
    assertThat(violates(Walls.ONLY_STATE_RENAMES_FILES, StorageSamples.RenamesAFile.class))
        .isTrue();
  }

  @Test
  void anImportOfALowerModuleIsSeen() {
    assertThat(violates(Walls.module("storage"), StorageSamples.UsesTheCommand.class)).isTrue();
  }

  private static boolean violates(ArchRule rule, Class<?> sample) {
    return rule.allowEmptyShould(true)
        .evaluate(new ClassFileImporter().importClasses(sample))
        .hasViolation();
  }
}
