// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * A disk on qemu-nbd is protected like a file: {@code testing/lab/storage.sh nbd} plays a refused
 * start, a migration, a hotplug, a cut cable and a power cut, and compares the bytes on the disk.
 */
@NeedsRoot
@Order(2) // This class takes long, so it begins early.
@Execution(ExecutionMode.CONCURRENT)
@Slow
class NetworkDisksTest {
  @Test
  void theDiskHasOnlyTheWritesOfItsHolders() throws Exception {
    Needs.programs("losetup", "ip");
    Path _ = DebianHost.base("trixie");
    Path packages = DebianHost.directory("network-disks", "").resolve("share");
    Path lab = Files.createDirectories(packages.resolveSibling("lab"));
    String script = Tool.SOURCES.resolve("testing/lab/storage.sh").toString();

    Tool.Result play = Tool.run("env", "LAB=" + lab, "PACKAGES=" + packages, script, "nbd");

    assertThat(play.code()).as(play.out()).isZero();
  }
}
