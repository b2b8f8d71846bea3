// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.file.StandardOpenOption.WRITE;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.interop.Programs;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * The control for the audit of the {@link Ledger}, on which {@link HighAvailabilityTest} and the
 * release gate rely. Without Leasehold a disk comes to real harm, and the audit must find it.
 */
@Slow
class LedgerControlTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(5);

  /** Within so many records the guest has written its journal back at least once. */
  private static final int RECORDS = 12;

  @Test
  void theAuditFindsASplitBrainAnIoErrorAndATruncatedImage(@TempDir Path directory)
      throws IOException {
    Ledger.require();
    Ledger.make(directory.resolve("guest"));
    Path image = directory.resolve("guest.img");
    try (Qemu first = new Qemu(directory, "first")) {
      first.awaitRecords(RECORDS);
      first.pause();
      Programs.Result healthy = Ledger.audit(image, first.console);
      assertThat(healthy.status()).as(healthy.output()).isZero();

      // The guest boots elsewhere, and afterwards the first QEMU resumes with stale memory state.
      Qemu second = new Qemu(directory, "second");
      try (second) {
        second.awaitRecords(RECORDS);
      }
      int before = Ledger.records(first.console);
      first.tell("cont");
      // With fewer records, the end of the second boot's journal might still be replayed.
      first.awaitRecords(before + Ledger.records(second.console) + RECORDS);
      first.pause();
      assertThat(findings(image, first.console, second.console))
          .contains("acknowledged records are lost", "e2fsck finds the file system damaged")
          .doesNotContain("has seen errors");

      first.tell("drive_del disk");
      first.tell("cont");
      first.await("an I/O error", () -> read(first.console).contains("ERROR "));
      assertThat(findings(image, first.console)).contains("the guest has seen errors");

      try (FileChannel file = FileChannel.open(image, WRITE)) {
        file.truncate(file.size() / 2);
      }
      assertThat(findings(image, first.console)).contains("qemu-img check finds the image damaged");
    }
  }

  private static String findings(Path image, Path... consoles) {
    Programs.Result audit = Ledger.audit(image, consoles);
    assertThat(audit.status()).as(audit.output()).isOne();
    return audit.output();
  }

  private static String read(Path log) throws IOException {
    return Files.readString(log, ISO_8859_1);
  }

  /** A QEMU that runs the guest without any lock, and has its monitor on standard input. */
  private static final class Qemu implements AutoCloseable {
    final Path console;
    private final Path log;
    private final Process process;
    private int pauses;

    Qemu(Path directory, String name) throws IOException {
      console = directory.resolve(name + ".console");
      log = directory.resolve(name + ".log");
      ProcessBuilder builder = new ProcessBuilder(Needs.program("qemu-system-x86_64").toString());
      String options =
          "-nodefaults -display none -monitor stdio -m 128 -kernel guest.kernel -initrd"
              + " guest.initrd -drive"
              + " id=disk,if=virtio,format=qcow2,file=guest.img,file.locking=off"
              + " -serial file:%s.console -append".formatted(name);
      builder.command().addAll(List.of(options.split(" ")));
      builder.command().add(Ledger.kernelOptions());
      builder.directory(directory.toFile()).redirectErrorStream(true).redirectOutput(log.toFile());
      process = builder.start();
    }

    void tell(String command) throws IOException {
      process.getOutputStream().write((command + "\n").getBytes(ISO_8859_1));
      process.getOutputStream().flush();
    }

    /** Returns when QEMU has stopped the guest and has flushed its disk. */
    void pause() throws IOException {
      tell("stop");
      tell("info status");
      pauses++;
      await(
          "the pause",
          () -> read(log).lines().filter(line -> line.contains("paused")).count() == pauses);
    }

    void awaitRecords(int number) {
      await(number + " records", () -> Ledger.records(console) >= number);
    }

    void await(String what, Waiting.Condition condition) {
      Waiting.whileRunning(process, log, what, TIMEOUT, condition);
    }

    @Override
    public void close() {
      process.destroyForcibly().onExit().join();
    }
  }
}
