// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** The errors that docs/spec/libvirt-capabilities.md lists. */
class StartErrorsTest {
  private static final String QEMU = "2027-01-05T21:36:08.204814Z qemu-system-x86_64: ";
  private static final String EXIT =
      "internal error: qemu unexpectedly closed the monitor: " + QEMU;
  private static final String WARNING = "-device cirrus-vga: warning: 'cirrus-vga' is deprecated";

  private static Optional<String> objection(String error) {
    return StartErrors.lastingObjection(LibvirtException.refused(error));
  }

  @Test
  void anObjectionToTheDefinitionLasts() {
    for (String line :
        List.of(
            "-vnc 10.9.9.1:0,audiodev=audio1: Failed to bind socket: Cannot assign requested"
                + " address",
            "-vnc 127.0.0.1:0,audiodev=audio1: could not read keymap file: 'xx'",
            "-device {\"driver\":\"nope\"}: 'nope' is not a valid device model name",
            "-nope: invalid option",
            "-blockdev {\"driver\":\"file\"}: Could not open '/srv/a': Permission denied",
            "Could not open '/dev/input/nope': No such file or directory",
            "failed to initialize spice server")) {
      assertThat(objection(EXIT + line)).hasValue(line);
      assertThat(objection(EXIT + WARNING + ": " + QEMU + line)).hasValue(line);
    }
    assertThat(
            objection(
                "unsupported configuration: Security driver model 'selinux' is not available"))
        .isPresent();
  }

  @Test
  void aPassingFailureOrAFaultOfAMigrationAloneDoesNot() {
    for (String error :
        List.of(
            EXIT + WARNING,
            EXIT + WARNING + ": " + QEMU + "load of migration failed: Invalid argument",
            EXIT + "-device {\"driver\":\"virtio-blk-pci\"}: Failed to get \"write\" lock",
            EXIT
                + "-blockdev {\"driver\":\"file\"}: Could not open '/srv/a': No such file or"
                + " directory",
            EXIT
                + "-chardev socket,id=charserial0: Failed to connect to '127.0.0.1:4555':"
                + " Connection refused",
            EXIT + "-vnc 127.0.0.1:77: Failed to find an available port: Address already in use",
            EXIT + "cannot set up guest memory 'pc.ram': Cannot allocate memory",
            "internal error: Failed to reserve port 5977",
            "Cannot access storage file '/srv/a': No such file or directory",
            "resource busy: Lockspace resource '/srv/a' is locked",
            "operation failed: guest CPU doesn't match specification: missing features: vme",
            "operation failed: job 'migration out' unexpectedly failed",
            "unsupported configuration: Target domain max memory 65536 does not match source"
                + " 32768")) {
      assertThat(objection(error)).as(error).isEmpty();
    }
    assertThat(
            StartErrors.lastingObjection(
                LibvirtException.unanswered(EXIT + "-nope: invalid option")))
        .isEmpty();
  }

  @Test
  void libvirtNamesAPortThatAnotherGuestHas() {
    assertThat(
            StartErrors.takenPort(
                LibvirtException.refused("internal error: Failed to reserve port 5977")))
        .hasValue(5977L);
  }
}
