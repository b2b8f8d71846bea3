// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.JsonReader;
import dev.leasehold.testkit.Slow;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The verification on storage that does nothing wrong; what lies is in {@code interop}. */
@Slow
class VerifyStorageTest {

  @Test
  void nothingIsWrittenWhereALinkLeads() throws Exception {
    try (Sandbox sandbox = Sandbox.create()) {
      Path elsewhere = Files.createDirectory(sandbox.newFile("elsewhere"));
      Files.createSymbolicLink(sandbox.leases().resolve(".leasehold-verify-storage"), elsewhere);
      assertThat(sandbox.start("verify-storage", "" + sandbox.leases()).expect(73).err())
          .contains("is a link");
      assertThat(elsewhere).isEmptyDirectory();
    }
  }

  @Test
  void aDirectoryThatWasRenamedToTheWorkingNameLosesNothing() throws Exception {
    try (Sandbox sandbox = Sandbox.create()) {
      Path images = Files.createDirectory(sandbox.leases().resolve(".leasehold-verify-storage"));
      List<String> names = List.of("web.qcow2", "journal", "lease", "__LIBVIRT__DISKS__");
      for (String name : names) {
        Files.writeString(images.resolve(name), "root's own");
      }
      // It has the size of the board, and root follows its own links to leases.
      byte[] disk = new byte[64 * 4096];
      Path victim = Files.write(sandbox.newFile("victim"), disk);
      Files.createSymbolicLink(images.resolve("leasehold-verify-board"), victim);

      Cli cli = sandbox.start("verify-storage", "--io-timeout", "1", "" + sandbox.leases());

      assertThat(cli.expect(80).out()).contains("verify-storage has not created it");
      assertThat(victim).hasBinaryContent(disk);
      assertThat(images.toFile().list()).containsExactlyInAnyOrderElementsOf(names);
      names.forEach(name -> assertThat(images.resolve(name)).hasContent("root's own"));
    }
  }

  @Test
  void twoHostsFindThatItIsSafe() throws Exception {
    try (Sandbox sandbox = Sandbox.create()) {
      Path foreign = Files.writeString(sandbox.leases().resolve("foreign"), "not ours");
      String[] line = {
        "verify-storage",
        "--hosts",
        "2",
        "--seconds",
        "12", // a host must see the other renew before it knows that it lives, and clocks take 2 s
        "--io-timeout",
        "2",
        "--json",
        sandbox.leases().toString()
      };
      Cli one = sandbox.start(line);
      Cli two = sandbox.start(line);
      for (Cli host : new Cli[] {one, two}) {
        host.expect(0);
        DocumentedJson.check("verify-storage", host.out());
        Object verdict = JsonReader.read(host.out());
        assertThat(verdict.toString())
            .contains("safe=true", "hosts=2")
            .contains("name=exclusion, outcome=ok", "name=clocks, outcome=ok");
      }
      try (var left = Files.list(sandbox.leases())) {
        assertThat(left).containsExactly(foreign);
      }
      assertThat(foreign).hasContent("not ours");
      assertThat(Path.of(sandbox.environment().get("LEASEHOLD_STATE_DIR"), "verified-storage"))
          .as("the result, which keeps \"check\" from asking for this test again")
          .isNotEmptyDirectory();
    }
  }

  @Test
  void aDirectoryThatIsMissingIsSaid() throws Exception {
    try (Sandbox sandbox = Sandbox.create()) {
      Cli cli = sandbox.start("verify-storage", sandbox.directory() + "/nowhere").expect(66);
      assertThat(cli.err()).contains("nowhere is not a directory");
    }
  }
}
