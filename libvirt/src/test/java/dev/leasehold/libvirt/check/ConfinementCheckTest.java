// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ConfinementCheckTest {
  @TempDir private Path root;

  private String after(String file, String text) throws IOException {
    Files.createDirectories(root.resolve(file).resolveSibling(".").normalize());
    Files.writeString(root.resolve(file), text + "\n");
    return ConfinementCheck.of(root).map(Problem::cause).orElse("");
  }

  @Test
  void theKernelAndLibvirtMustBothConfineGuests() throws IOException {
    assertThat(after("etc/libvirt/qemu.conf", "")).contains("not confined", "on all hosts");
    assertThat(after("sys/fs/selinux/enforce", "1")).isEmpty();
    assertThat(after("sys/fs/selinux/enforce", "0")).contains("not confined");
    assertThat(after("sys/module/apparmor/parameters/enabled", "Y")).contains("not confined");
    assertThat(after("etc/apparmor.d/libvirt/TEMPLATE.qemu", "")).isEmpty();
    assertThat(after("etc/libvirt/qemu.conf", "security_driver = \"none\"")).contains("qemu.conf");
  }
}
