// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static dev.leasehold.interop.libvirt.LibvirtLab.eventually;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.interop.Programs;
import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The storage of one host's lease directory does not answer any more, and then it does. */
@NeedsRoot
@Slow
class FrozenStorageTest {
  private static final String LEASES = "/var/lib/libvirt/sanlock";
  private static final Duration LONG = Duration.ofMinutes(5);

  /** With the date if it is not today's. */
  private static final String TIME = "([-0-9]{10} )?[0-9:]{8}";

  private Path directory;
  private LibvirtLab lab;

  @BeforeEach
  void up() throws Exception {
    LibvirtLab.require();
    Programs.needFuse();
    directory = Files.createTempDirectory("lh");
    Path conf =
        Files.write(
            directory.resolve("l.conf"),
            List.of("io_timeout = 10", "watchdog_fire_timeout = 5", "grace_period = 2"));
    lab = LibvirtLab.configured(directory, _ -> "--leases " + conf);
    // A daemon that ends while it joins leaves a record behind that the next one waits for.
    eventually("it has joined", LONG, () -> status().contains("this host        host id"));
    lab.run("stop-svc", "a", "virtlockd").succeeded();
    String mount = LibvirtLab.faultFs() + " " + lab.leases() + " " + LEASES;
    lab.on("a", "sh", "-c", "setsid " + mount + " </dev/null >/dev/null 2>&1 &").succeeded();
    eventually(
        "it is mounted", LONG, () -> lab.on("a", "test", "-e", LEASES + "/.fault").code() == 0);
    lab.run("start-svc", "a", "virtlockd").succeeded();
  }

  @AfterEach
  void down() throws IOException {
    if (lab != null) {
      storage("ok");
      lab.close();
    }
  }

  private void storage(String how) {
    // All at once: a renewal in between would fail in another way.
    String each = "for kind in read write open stat; do echo $kind ";
    lab.on("a", "sh", "-ec", each + how + " >" + LEASES + "/.fault; done").succeeded();
  }

  private String status() {
    return lab.leasehold("a", "status", "--all").output();
  }

  private String awaitStatus(String message) {
    String[] last = {""};
    try {
      eventually(
          "status says " + message,
          LONG,
          () -> {
            last[0] = status();
            return last[0].contains(message);
          });
    } catch (AssertionError e) {
      throw new AssertionError(
          "status does not say " + message + ", but\n" + last[0] + lab.log("a"), e);
    }
    return last[0];
  }

  private static CompletableFuture<String> inBackground(Supplier<String> command) {
    return CompletableFuture.supplyAsync(command, task -> Thread.ofPlatform().start(task));
  }

  /** The host counts as alive for only 60 s after its last renewal, so all commands run at once. */
  private void viewsAnswerWithTheirAge() {
    List<CompletableFuture<String>> answers =
        Stream.of("guests", "why web1", "status", "why --in-use db2", "settings")
            .map(line -> inBackground(() -> lab.leasehold("a", line.split(" ", -1)).output()))
            .toList();
    List<String> said = answers.stream().map(CompletableFuture::join).toList();
    String age =
        "the storage of %s does not answer; last read at %s, [0-9]+ s ago".formatted(LEASES, TIME);
    assertThat(said)
        .allSatisfy(
            it -> assertThat(it).containsPattern(age).doesNotContain("__LIBVIRT__DISKS__", "GEN"));
    assertThat(said.get(0)).containsPattern("\nweb1 +active +laba");
    assertThat(said.get(1)).contains(InUse.byGuest("web1"));
    assertThat(said.get(2)).containsPattern("\nlaba \\(here\\) +alive ");
    assertThat(said.get(3)).contains("it is not certain that db2 is free");
  }

  @Test
  void statusAndTheRefusalNameTheStorage() {
    lab.define("a", "web1", lab.disk("web1.raw"));
    lab.define("a", "db2", lab.disk("db2.raw"));
    lab.start("a", "web1").succeeded();
    storage("hang");
    // Status says AT RISK for only 40 s. The other commands may take as long on a busy machine.
    CompletableFuture<String> atRisk = inBackground(() -> awaitStatus("AT RISK"));
    viewsAnswerWithTheirAge();
    assertThat(atRisk.join())
        .containsPattern(
            "AT RISK: the storage has not answered for [0-9]+ s; guest web1 is stopped at "
                + TIME
                + " unless it does; check the storage now\n");
    assertThat(awaitStatus("guest web1 was stopped"))
        .containsPattern(
            "LEASES LOST since "
                + TIME
                + ": the storage has not answered for ([89]|1[0-9])[0-9] s; ");
    // While libvirt has it stopped, it may still be a holder.
    eventually("no lease has a holder", LONG, () -> !status().contains("exclusive"));
    long begin = System.nanoTime();
    assertThat(lab.start("a", "db2").failed().output())
        .contains("the storage of the lease directory " + LEASES + " does not answer");
    assertThat(Duration.ofNanos(System.nanoTime() - begin)).isLessThan(Duration.ofSeconds(120));

    storage("ok");
    assertThat(awaitStatus("; start it again")).contains("guest web1 was stopped at ");
    lab.start("a", "web1").succeeded();
    // It is noted down a moment after the grant that the guest is back.
    eventually("nobody is told to", LONG, () -> !status().contains("start it again"));
  }
}
