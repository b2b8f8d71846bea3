// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Slow;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;

/** Where {@code leasehold run} takes its leases on a host that has a lease store. */
@Slow
class StoreOfHostTest {
  private static final String SHARED_DISK = "rbd:vms/web";

  @Test
  void aRunUsesTheStoreOfItsHostOrIsRefused() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost host = GuestHost.of(box);
      Path conf = host.configuration();
      Path disk = box.disk("disk");
      String[] local = {"run", "--disk", disk.toString(), "--", "sh", "-c", "echo up; read end"};
      String[] shared = {"run", "--disk", SHARED_DISK, "--", "true"};
      assertThat(box.startWith(conf, shared).expect(76).err())
          .contains("need leases in " + box.leases(), "daemon is not running");
      box.startWith(conf, local).input("\n").expect(0);

      Path typo = Files.createDirectory(box.directory().resolve("lease"));
      String[] mistyped = {"run", "--lease-dir", "" + typo, "--disk", SHARED_DISK, "--", "true"};
      assertThat(box.startWith(conf, mistyped).expect(78).err())
          .contains("their leases in " + box.leases(), "--second-store");
      assertThat(typo).isEmptyDirectory();
      box.startWith(
              conf,
              "run",
              "--lease-dir",
              "" + typo,
              "--io-timeout",
              "1",
              "--lease",
              "job",
              "--",
              "true")
          .expect(0);
      assertThat(box.startWith(conf, mistyped).expect(78).err())
          .as("a directory that has only named leases")
          .contains("their leases in " + box.leases());

      host.daemon().awaitErr("event=lockspace_joined");
      assertThat(box.startWith(conf, shared).expect(0).err()).contains("daemon holds the leases");
      box.startWith(conf, local).awaitOut("up");
      assertThat(host.start("web", host.process(), disk)).contains("is in use");
    }
  }
}
