// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.packaging.DocumentsTest.Block;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.TestScripts;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Iterator;
import java.util.List;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Follows docs/guide/auto-disk-leases.md word by word on two fresh hosts, once with each lock
 * driver. The commands, and the output that they must print, are taken from the page.
 */
@NeedsRoot
@Execution(ExecutionMode.CONCURRENT)
class AutoDiskLeasesRuns {
  private static final String PAGE = "docs/guide/auto-disk-leases.md";

  /** A lock driver of libvirt, with the comment that marks its own lines on the page. */
  enum Driver {
    LOCKD("# only for the lockd driver"),
    PLUGIN("# only for the sanlock plugin");

    private final String comment;

    Driver(String comment) {
      this.comment = comment;
    }

    boolean needs(String line) {
      return !line.contains("# only") || line.endsWith(comment);
    }
  }

  private final Iterator<Block> blocks = DocumentsTest.blocks(PAGE).iterator();

  AutoDiskLeasesRuns() throws Exception {}

  @ParameterizedTest
  @EnumSource
  void thePageWorksAsItIsWritten(Driver driver) throws Exception {
    Path test = DebianHost.directory("auto-disk-leases-" + driver, "");
    try (DebianHost kvm1 = DebianHost.boot(test, "kvm1", "trixie");
        DebianHost kvm2 = DebianHost.boot(test, "kvm2", "trixie")) {
      String install = nextCommands(driver);
      for (DebianHost host : List.of(kvm1, kvm2)) {
        host.ok(TestScripts.command(AutoDiskLeasesRuns.class, "prepare-plain-host.sh"));
        host.ok(install);
      }
      String turnOn = nextCommands(driver);
      // kvm2 comes first, so that it would get the id 1 if its host_id had no effect.
      kvm2.ok(turnOn.replace("host_id = 1", "host_id = 2"));
      kvm1.ok(turnOn);

      assertThat(nonBlankLines(kvm1.ok(nextCommands(driver)))).isEqualTo(nextOutput());
      assertThatTheStartIsRefused(kvm2, driver);
      cleanUp(kvm2, driver);

      assertThat(kvm1.ok("virsh domstate web1")).contains("running");
      assertThat(kvm2.type("virsh start web1").code()).as("a start after the cleanup").isNotZero();
      kvm1.ok("virsh destroy web1");
      HostPair.awaitNoLeases(kvm1);
      kvm2.ok("virsh start web1");
    }
    assertThat(blocks).isExhausted();
  }

  private void assertThatTheStartIsRefused(DebianHost kvm2, Driver driver) throws Exception {
    String why = inline("leasehold why web1");
    // The name of the guest is written into its lease a moment after the grant.
    kvm2.until(why + " | grep 'web1 .*on host kvm1 (host id 1)'");
    Tool.Result refused = kvm2.type(inline("virsh start web1"));
    assertThat(refused.code()).as(refused.out()).isNotZero();
    String refusalOfLockd = nextOutput().getFirst();
    TutorialRuns.assertSays(
        refused.out(),
        driver == Driver.LOCKD ? refusalOfLockd : inline("Lease is held by another host"));
  }

  /** The cleanup runs on the host that does not hold the lease of web1. */
  private void cleanUp(DebianHost kvm2, Driver driver) throws Exception {
    String secondGuest = "virsh start web2 && virsh destroy web2";
    kvm2.ok(secondGuest);
    HostPair.awaitNoLeases(kvm2);
    assertThat(nonBlankLines(kvm2.ok(inline("virt-sanlock-cleanup")))).isEqualTo(nextOutput());
    String listing = "ls /var/lib/libvirt/sanlock";
    assertThat(kvm2.ok(listing).lines()).as("the lockspace and the lease of web1").hasSize(2);

    kvm2.ok(secondGuest);
    HostPair.awaitNoLeases(kvm2);
    kvm2.ok(nextCommands(driver));
    kvm2.ok("systemctl is-active leasehold-cleanup.timer && systemctl start leasehold-cleanup");
    assertThat(kvm2.ok(listing).lines()).as("the timer keeps the recent lease of web2").hasSize(3);
  }

  /** Returns the page's next block as a script, without the lines for the other driver. */
  private String nextCommands(Driver driver) {
    return nextBlock("not run").stream()
        .filter(driver::needs)
        .collect(joining("\n", "set -e\n", ""));
  }

  private List<String> nextOutput() {
    return nextBlock("none");
  }

  private List<String> nextBlock(String mark) {
    Block block = blocks.next();
    assertThat(block.mark()).as("%s:%d", PAGE, block.line()).startsWith(mark);
    return block.lines();
  }

  /** Returns a command or a message, which a sentence of the page must quote. */
  private static String inline(String text) throws Exception {
    assertThat(Files.readString(Tool.SOURCES.resolve(PAGE))).contains("`" + text + "`");
    return text;
  }

  private static List<String> nonBlankLines(String output) {
    return output.lines().filter(line -> !line.isBlank()).toList();
  }
}
