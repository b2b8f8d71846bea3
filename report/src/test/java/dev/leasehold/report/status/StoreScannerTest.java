// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.console.HostPorts;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.area.LeaseReader;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.ondisk.AreaImages;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.Name;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** How much of a store is read and kept. Each lease file is empty, and so is read as damaged. */
class StoreScannerTest {
  @TempDir Path dir;

  private static String name(int number) {
    return "%032x".formatted(number);
  }

  private StoreScanner scannerOf(int leases, StoreScanner.Limits limits) throws IOException {
    for (int i = 0; i < leases; i++) {
      Files.createFile(dir.resolve(name(i)));
    }
    StoreScanner scanner =
        new StoreScanner(
            new LeaseDirectory(dir.toString(), false),
            ScanMode.DAEMON,
            HostPorts.storage(),
            HostPorts.clock());
    scanner.wantHosts(HostPorts.clock().bootNanos(), limits, (_, _) -> List.of());
    return scanner;
  }

  private static StoreScanner.Scan await(
      StoreScanner scanner, Predicate<StoreScanner.Scan> condition) {
    Waiting.until("the scan", Duration.ofMinutes(2), () -> condition.test(scanner.scan()));
    return scanner.scan();
  }

  @Test
  void aDirectoryThatIsFilledDoesNotFillTheMemory() throws Exception {
    StoreScanner scanner =
        scannerOf(ScanMode.DAEMON.maxRecords + 10, new StoreScanner.Limits(1, Set::of));
    assertThat(scanner.list()).hasSize(ScanMode.DAEMON.maxRecords);
  }

  @Test
  void aLeaseOfAnotherLockspaceIsNotShownAsFree() throws Exception {
    byte[] area = new byte[Geometry.SECTOR_512.alignSize()];
    AreaImages.resource(Name.of("other"), Name.of(name(2)), Geometry.SECTOR_512, 2000)
        .writeTo(MemorySegment.ofArray(area), 0);
    Files.write(dir.resolve(name(2)), area);
    LeaseReader reader =
        new LeaseReader(new LeaseDirectory(dir.toString(), false), HostPorts.storage());

    assertThat(reader.read(name(2)).fault()).isPresent();
  }

  @Test
  void leasesBeyondTheLimitAreNotKept() throws Exception {
    StoreScanner scanner = scannerOf(5, new StoreScanner.Limits(3, Set::of));
    scanner.wantAllLeases(HostPorts.clock().bootNanos());
    StoreScanner.Scan scan = await(scanner, StoreScanner.Scan::isComplete);
    assertThat(scan.leases()).hasSize(3);
  }

  @Test
  void aSearchThatFindsTooMuchHasNoResult() throws Exception {
    StoreScanner scanner = scannerOf(3, new StoreScanner.Limits(16, Set::of));
    var _ = await(scanner, scan -> scan.head().isPresent());

    assertThat(search(scanner, name(0), name(2)).orElseThrow()).hasSize(2);
    assertThat(search(scanner, name(0), name(1), name(2))).isEmpty();
  }

  private static Optional<List<LeaseLine>> search(StoreScanner scanner, String... names) {
    LeaseSearch job =
        scanner.search(new LeaseQuery(List.of(names), Optional.empty())).orElseThrow();
    Waiting.until("the search", Duration.ofMinutes(2), job::isOver);
    return job.result();
  }

  @Test
  void aScanLeavesOutTheLeasesOfThisHost() throws Exception {
    StoreScanner scanner = scannerOf(5, new StoreScanner.Limits(100, () -> Set.of(name(1))));
    assertThat(await(scanner, scan -> scan.head().isPresent()).isComplete()).isFalse();

    scanner.wantAllLeases(1);
    assertThat(await(scanner, StoreScanner.Scan::isComplete).leases())
        .extracting(LeaseLine::name)
        .containsExactly(name(0), name(2), name(3), name(4));
  }
}
