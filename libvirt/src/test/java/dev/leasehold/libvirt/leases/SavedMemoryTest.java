// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Which file a guest is restored from (docs/spec/libvirt-lockd.md 7.5). */
class SavedMemoryTest {
  private static final UUID WEB1 = new UUID(1, 1);
  private static final UUID WEB2 = new UUID(2, 2);

  @TempDir private Path directory;

  private Path saved(UUID guest) throws IOException {
    String head = "LibvirtQemudSave" + "\0".repeat(76);
    return Files.writeString(
        directory.resolve(guest + ".save"),
        head + "<domain type='qemu'>\n  <name>x</name>\n  <uuid>" + guest + "</uuid>");
  }

  @Test
  void aManagedSaveIsNeverALink() throws IOException {
    Path file = Files.move(saved(WEB1), directory.resolve("web1.save"));
    assertThat(SavedMemory.managed(new Guest(WEB1, "web1", 1), directory).map(SavedMemory::file))
        .contains(file.toRealPath());
    Files.createSymbolicLink(directory.resolve("web2.save"), file);
    assertThat(SavedMemory.managed(new Guest(WEB1, "web2", 1), directory)).isEmpty();
  }

  /** This test's process plays libvirt's daemon. */
  @Test
  void withBypassCacheAHelperOfLibvirtHasItOpen() throws Exception {
    Path file = saved(WEB1);
    Path program =
        Files.copy(
            Path.of("/bin/sh"),
            directory.resolve("libvirt_iohelper"),
            StandardCopyOption.COPY_ATTRIBUTES);
    Process helper =
        new ProcessBuilder(program.toString(), "-c", "exec 3<" + file + "; read line").start();
    try {
      int own = (int) ProcessHandle.current().pid();
      Guest guest = new Guest(WEB1, "web1", own);
      Waiting.until(
          "the helper's file",
          Duration.ofMinutes(1),
          () -> SavedMemory.ofStart(guest, List.of(own)).isPresent());
      assertThat(SavedMemory.ofStart(guest, List.of(own)).map(SavedMemory::file))
          .contains(file.toRealPath());
      assertThat(SavedMemory.ofStart(new Guest(WEB2, "web2", own), List.of(own))).isEmpty();
    } finally {
      helper.destroyForcibly();
    }
  }

  /** libvirt may restore several guests at a time: each of its forks has all the files. */
  @Test
  void itIsTheOneOfThisGuest() throws Exception {
    Path other = saved(WEB2);
    Path file = saved(WEB1);
    Process process =
        new ProcessBuilder("sh", "-c", "exec sleep 60 3<" + other + " 4<" + file).start();
    try {
      Guest guest = new Guest(WEB1, "web1", (int) process.pid());
      while (SavedMemory.ofStart(guest, List.of()).isEmpty()) {
        assertThat(process.isAlive()).isTrue();
        Thread.sleep(10);
      }
      SavedMemory found = SavedMemory.ofStart(guest, List.of()).orElseThrow();
      assertThat(found.file()).isEqualTo(file.toRealPath());
      assertThat(found.written())
          .isAfter(Files.getLastModifiedTime(other).toInstant().minusSeconds(60));
      Guest boots = new Guest(new UUID(3, 3), "web3", (int) process.pid());
      assertThat(SavedMemory.ofStart(boots, List.of())).isEmpty();
    } finally {
      process.destroyForcibly();
    }
  }
}
