// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.InstanceOfAssertFactories.STRING;

import dev.leasehold.console.disk.Disk;
import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.Slow;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** On one machine a disk that a run has is refused to others, by whichever name they ask for it. */
@Execution(ExecutionMode.CONCURRENT)
@Slow
class OneDiskTest {
  private static final String[] LONG = {"--", "sh", "-c", "echo started; exec sleep 300"};
  private static final String[] NEVER = {"--", "echo", "never"};

  private static String[] line(List<String> first, String... command) {
    return Stream.concat(first.stream(), Stream.of(command)).toArray(String[]::new);
  }

  /** The usual io timeout of one second is too short for a busy machine. */
  private static Cli run(Sandbox box, String disk, String... command) throws Exception {
    return box.start(line(List.of("run", "--io-timeout", "3", "--disk", disk), command));
  }

  private static void assertRefused(Sandbox box, Object disk) throws Exception {
    Cli run = run(box, disk.toString(), NEVER).expect(75);
    assertThat(run.err()).contains("sh -c echo started; exec sleep 300", "(pid ");
    assertThat(run.out()).isEmpty();
    // Its name is noted down a moment after it has the lease.
    box.pollUntilResult(
            out -> out.contains(InUse.byProcess("sh")), "why", "--in-use", disk.toString())
        .expect(0);
  }

  @Test
  void everyNameOfADiskInUseIsRefused() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("vm.qcow2");
      Path here = box.directory();
      Files.createSymbolicLink(here.resolve("link"), disk);
      Files.createSymbolicLink(here.resolve("elsewhere"), here);
      Files.createLink(here.resolve("hard"), disk);
      Cli first = run(box, "vm.qcow2", LONG).awaitOut("started");
      assertRefused(box, "../" + here.getFileName() + "/vm.qcow2");
      assertRefused(box, "link");
      assertRefused(box, here.resolve("elsewhere/vm.qcow2"));
      assertRefused(box, "hard");
      assertThat(first.isAlive()).isTrue();
      assertThat(first.err()).contains("this protects from other starts on this machine");
    }
  }

  /** Where nothing is found nothing can be made: the guest's start waited for two minutes. */
  @Test
  void aLinkInThePlaceOfALeaseThatLeadsNowhereIsNamed() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost host = GuestHost.of(box, "watchdog = \"none\"");
      host.daemon();
      Path disk = box.disk("vm.qcow2");
      assertThat(host.start("web1", host.process(), box.disk("other"))).isEmpty(); // it has joined
      Path lease = box.leases().resolve(Disk.leaseName(disk.toString()));
      Files.createSymbolicLink(lease, Path.of("/nonexistent"));
      assertThat(host.start("web2", host.process(), disk))
          .contains(lease + ": is a link that leads nowhere: remove it");
    }
  }

  /** Its command writes to the file that it has opened, and may open the name again. */
  @Test
  void aDiskThatWasMovedOrReplacedMeanwhileIsRefusedUnderBothNames() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("vm.qcow2");
      Cli first = run(box, "vm.qcow2", LONG).awaitOut("started");
      Path moved = Files.move(disk, box.directory().resolve("old.qcow2"));
      assertRefused(box, moved);
      Files.move(box.disk("new.qcow2"), disk, StandardCopyOption.ATOMIC_MOVE);
      assertRefused(box, disk);
      assertThat(first.isAlive()).isTrue();
    }
  }

  @Test
  void aDiskThatTheCommandMadeIsKnownByItsFile() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      String script = "echo started; touch new.img; exec sleep 300";
      Cli first = run(box, "new.img", "--create", "--", "sh", "-c", script);
      first.awaitOut("started");
      Path made = box.directory().resolve("new.img");
      first.await("the disk", () -> Files.exists(made));
      first.await("a note of it", () -> notes(box.locks()).contains("made "));
      Path moved = Files.move(made, box.directory().resolve("web.img"));
      Cli second = run(box, moved.toString(), NEVER).expect(75);
      assertThat(second.err()).contains(", under the name " + made);
    }
  }

  private static String notes(Path journal) throws java.io.IOException {
    try (Stream<Path> files = Files.list(journal)) {
      StringBuilder text = new StringBuilder();
      for (Path file : files.toList()) {
        text.append(Files.readString(file));
      }
      return text.toString();
    }
  }

  @Test
  void leaseDirectoriesDoNotHideADiskFromEachOther() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("vm.qcow2");
      Cli first = run(box, "vm.qcow2", LONG).awaitOut("started");
      Cli second = box.run(line(List.of("--disk", disk.toString()), NEVER)).expect(75);
      assertThat(second.err()).contains("disk " + disk + " ", "sh -c echo started");
      first.signal("TERM");
      first.expect(143);

      Cli third = box.run(line(List.of("--disk", disk.toString()), LONG)).awaitOut("started");
      assertRefused(box, disk);
      // What a run starts shares its disks, so a lease can be had in two directories.
      String nested =
          "echo started; exec "
              + String.join(" ", dev.leasehold.testkit.JvmCommand.leasehold(List.of()))
              + " run --io-timeout 3 --disk vm.qcow2 -- echo nested";
      third.signal("TERM");
      third.expect(143);
      Cli outer = box.run("--disk", disk.toString(), "--", "sh", "-c", nested);
      assertThat(outer.expect(0).out()).isEqualTo("started\nnested\n");
    }
  }

  /** It would join for nothing: only one of the two can have the disk. */
  @Test
  void whoStillJoinsHasHisDisksOnThisMachine() throws Exception {
    try (Sandbox box = Sandbox.create(60)) { // it joins for two minutes
      Path disk = box.disk("vm.qcow2");
      String[] first = line(List.of("--disk", disk.toString()), LONG);
      Cli joining = box.run(first);
      joining.await("the claim to be written", () -> !Lockspace.held(box.lockspace()).isEmpty());
      Cli second = box.run(line(List.of("--disk", disk.toString()), NEVER)).expect(75);
      assertThat(second.err())
          .containsPattern("vm.qcow2 is (being taken|in use) by sh -c echo started")
          .contains("(host id 1) since ");
      assertThat(joining.isAlive()).isTrue();
    }
  }

  @Test
  void anotherNameIsWaitedFor() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Files.createLink(box.directory().resolve("hard"), box.disk("vm.qcow2"));
      Cli first = run(box, "vm.qcow2", "--", "sh", "-c", "echo started; read word; exit 0");
      first.awaitOut("started");
      Cli second =
          run(box, "hard", "--wait", "60", "--", "echo", "at last")
              .awaitErr("waiting until that ends");
      first.input("go\n").expect(0);
      assertThat(second.expect(0).out()).isEqualTo("at last\n");
    }
  }

  @Test
  void whereALeaseGoesByTheNameAnotherNameIsRefused() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("vm.qcow2");
      Path link = Files.createSymbolicLink(box.directory().resolve("link"), disk);
      Cli other = box.run(line(List.of("--disk", link.toString()), NEVER)).expect(64);
      assertThat(other.err()).contains("" + link, "" + disk, "--identity path");
      box.run("--identity", "path", "--disk", link.toString(), "--", "true").expect(0);
      assertThat(box.leases().resolve(Disk.leaseName(link.toString()))).exists();
      // The disk has a second lease, for its resolved path.
      String leases = box.leases().toString();
      assertThat(box.start("status", "--all", "--lease-dir", leases).expect(0).out().lines())
          .filteredOn(line -> line.startsWith("free "))
          .singleElement(STRING)
          .contains(link.toString());
      box.run("--identity", "canonical", "--disk", link.toString(), "--", "true").expect(0);
      assertThat(box.leases().resolve(Disk.leaseName(disk.toString()))).exists();
    }
  }
}
