// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.console.Failure;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LibvirtPartTest {
  /** What libvirtd 11.3.0 logs. Its first error does no harm. */
  private static final String LOG =
      """
      internal error: Failed to get udev device for syspath '/sys/devices/virtual/dmi/id'
      numerical overflow: /etc/libvirt/qemu.conf:1129: numeric overflow in conf value
      Initialization of QEMU state driver failed: numerical overflow: /etc/libvirt/qemu.conf:1129: numeric overflow in conf value
      Driver state initialization failed
      """;

  private FakeHost host;
  private LibvirtPart part;

  @BeforeEach
  void createHost(@TempDir Path directory) throws IOException {
    host = new FakeHost(directory, "kvm1");
    host.answer("libvirt[d].service", "");
    part = new LibvirtPart(host.machine.programs());
  }

  @Test
  void aLibvirtThatStaysDownIsReportedWithItsOwnError() {
    host.answer("is-active libvirtd", "");
    host.answer("--unit=libvirtd", LOG);
    assertThatThrownBy(part::restartAndVerifyLibvirt)
        .isInstanceOf(Failure.class)
        .hasMessageContaining("/etc/libvirt/qemu.conf:1129: numeric overflow in conf value")
        .hasMessageContaining("\"systemctl restart libvirtd\"")
        .hasMessageNotContaining("udev");
  }

  @Test
  void aLibvirtThatAnswersIsNoFailure() throws Failure {
    host.answer("is-active libvirtd", "");
    host.answer("qemu:///system uri", "qemu:///system\n");
    part.restartAndVerifyLibvirt();
    assertThat(host.commands).noneMatch(it -> it.startsWith("journalctl"));
  }

  @Test
  void aFailedConnectionAloneIsNoFailure() throws Failure {
    host.answer("is-active virtqemud", "");
    host.answer("--unit=virtqemud", LOG.lines().findFirst().orElseThrow());
    part.restartAndVerifyLibvirt();
    assertThat(host.commands).anyMatch(it -> it.endsWith("--unit=virtqemud"));
  }

  @Test
  void aLibvirtThatDidNotRunIsNotStarted() throws Failure {
    part.restartAndVerifyLibvirt();
    assertThat(host.commands).noneMatch(it -> it.contains("virsh"));
  }
}
