// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LockRecoveryTest {
  private static final String OF_GUEST =
      """
      1: OFDLCK ADVISORY  READ -1 00:28:815 100 101
      2: OFDLCK ADVISORY  READ -1 00:28:815 201 201
      """;

  @TempDir Path root;

  @BeforeEach
  void mount() throws IOException {
    write(
        "/proc/self/mountinfo",
        """
        1 0 8:1 / / rw - ext4 /dev/sda1 rw
        2 1 0:40 / /share rw - nfs4 nas:/a rw
        3 1 0:41 / /database rw - nfs4 nas:/b rw
        4 1 0:42 / /three rw - nfs nas:/c rw
        """);
    write(LockRecovery.MODULE_OPTIONS, "");
  }

  private void write(String file, String text) throws IOException {
    Path path = Path.of(root + file);
    Files.createDirectories(path.getParent());
    Files.writeString(path, text);
  }

  private boolean isOnAfter(String before, String locks) throws IOException {
    write(LockRecovery.PARAMETER, before + "\n");
    write("/proc/locks", locks);
    LockRecovery recovery = new LockRecovery(root);
    recovery.adjust("/share/leases");
    return recovery.isOn();
  }

  @ParameterizedTest
  @CsvSource({
    "3: POSIX  ADVISORY  WRITE 77 08:01:9 0 EOF, true",
    "3: POSIX  ADVISORY  WRITE 77 00:2a:9 0 EOF, true",
    "3: -> POSIX  ADVISORY  WRITE 77 00:29:9 0 EOF, true",
    "3: POSIX  ADVISORY  WRITE 77 00:29:9 0 EOF, false",
    "3: FLOCK  ADVISORY  WRITE 77 00:28:9 0 EOF, false",
    "3: OFDLCK ADVISORY  WRITE -1 00:28:9 100 101, false",
    "3: OFDLCK ADVISORY  READ -1 00:29:9 100 101, false"
  })
  void locksAreRecoveredOnlyWhileAllOnVersion4AreThoseOfGuests(String lock, boolean isOn)
      throws IOException {
    assertThat(isOnAfter("N", OF_GUEST + lock)).isEqualTo(isOn);
    assertThat(isOnAfter("Y", OF_GUEST + lock)).isEqualTo(isOn);
  }

  @Test
  void theRecoveryEndsWithTheLastGuest() throws IOException {
    assertThat(isOnAfter("Y", "")).isFalse();
  }

  @Test
  void theAdministratorsOwnSettingStays() throws IOException {
    Files.delete(Path.of(root + LockRecovery.MODULE_OPTIONS));
    assertThat(isOnAfter("Y", "")).isTrue();
    assertThat(isOnAfter("N", OF_GUEST)).isFalse();
  }
}
