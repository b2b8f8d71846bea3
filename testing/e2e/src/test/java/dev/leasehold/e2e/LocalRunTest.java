// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** {@code leasehold run} without a lease directory: a lock that its command has. */
@Execution(ExecutionMode.CONCURRENT)
@Slow
class LocalRunTest {
  private static final String[] LONG = {"--", "sh", "-c", "echo started; exec sleep 300"};

  private static Cli run(Sandbox box, String disk, String... command) throws Exception {
    return box.start(
        Stream.concat(Stream.of("run", "--disk", disk), Stream.of(command)).toArray(String[]::new));
  }

  private static void assertBusy(Sandbox box, String disk) throws Exception {
    assertThat(run(box, disk, "--", "echo", "never").expect(75).err())
        .contains("disk " + box.directory().resolve(disk) + " " + InUse.byProcess("sh -c"))
        .contains(") on this host, ");
  }

  @Test
  void theProcessBecomesTheCommand() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      box.disk("a.img");
      String script = "read word; echo $$ got $word; grep SigBlk /proc/self/status >&2; exit 3";
      Cli run = run(box, "a.img", "--", "sh", "-c", script).input("hello\n").expect(3);
      assertThat(run.out()).isEqualTo(run.pid() + " got hello\n");
      assertThat(run.err()).contains("SigBlk:\t0000000000000000");
      assertThat(box.start("why", "--in-use", "a.img").expect(1).out()).contains("a.img is free");
      assertThat(box.locks()).isEmptyDirectory();
    }
  }

  /** libvirt's guests do not look at the lock, so the run looks at them. */
  @Test
  void aDiskOfAGuestIsRefused() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      Path notes = Files.createDirectories(box.libvirt().resolve("running"));
      Files.writeString(
          notes.resolve("web1.xml"),
          "<domstatus state='paused' reason='user' pid='%s'>\n<domain>"
                  .formatted(ProcessHandle.current().pid())
              + "<uuid>00000000-0000-4000-8000-000000000001</uuid><devices>"
              + "<disk type='file'><source file='%s'/></disk></devices></domain></domstatus>"
                  .formatted(disk));
      assertThat(run(box, "a.img", "--", "echo", "never").expect(75).err())
          .contains("a.img " + InUse.byGuest("web1") + " on this host");
      box.disk("b.img");
      run(box, "b.img", "--", "true").expect(0);
    }
  }

  @Test
  void whatIsKilledIsFreeAtOnce() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      box.disk("a.img");
      Cli first = run(box, "a.img", LONG).awaitOut("started");
      assertBusy(box, "a.img");
      first.signal("KILL");
      first.expect(137);
      run(box, "a.img", "--", "true").expect(0);
    }
  }

  @Test
  void whatTheCommandLeavesBehindKeepsTheDisk() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      box.disk("a.img");
      String script = "setsid sleep 300 >/dev/null 2>&1 & echo $!; exit 5";
      Cli first = run(box, "a.img", "--", "sh", "-c", script).expect(5);
      assertThat(run(box, "a.img", "--", "echo", "never").expect(75).err())
          .contains("(pid " + first.pid() + ", which has ended and left others running) on this");
      long left = Long.parseLong(first.out().strip());
      Processes.signal(left, "KILL");
      Waiting.until("its end", Cli.TIMEOUT, () -> !Processes.isAlive(left));
      run(box, "a.img", "--", "true").expect(0);
    }
  }

  /** As sudo does it. */
  @Test
  void aCommandThatClosesWhatItDidNotOpenHasItsDisk() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      box.disk("a.img");
      String script = "exec bash -c 'exec 30>&-; echo closed; read word'";
      Cli first = run(box, "a.img", "--", "sh", "-c", script).awaitOut("closed");
      assertBusy(box, "a.img");
      first.input("go\n").code();
      run(box, "a.img", "--", "true").expect(0);
    }
  }

  @Test
  void allDisksOrNoneSharedByThoseWhoShare() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      box.disk("a.img");
      box.disk("b.img");
      run(box, "b.img:shared", LONG).awaitOut("started");
      run(box, "b.img:shared", "--disk", "a.img", "--", "true").expect(0);
      run(box, "b.img:ro", "--", "true").expect(0);
      Cli both = run(box, "a.img", "--disk", "b.img", "--", "true").expect(75);
      assertThat(both.err()).contains("b.img " + InUse.sharedByProcess("sh -c"));
      run(box, "a.img", LONG).awaitOut("started");
      String status = box.start("status", "--all").expect(0).out();
      assertThat(status).startsWith("protected").containsPattern("exclusive +here .*a.img");
      assertThat(status).containsPattern("shared +here .*b.img");
    }
  }

  @Test
  void ofThoseThatStartTogetherOneHasTheDisk() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      box.disk("a.img");
      List<Cli> runs = new ArrayList<>();
      for (int i = 0; i < 6; i++) {
        runs.add(run(box, "a.img", LONG));
      }
      Waiting.until(
          "all but one to be refused",
          Cli.TIMEOUT,
          () -> runs.stream().filter(Cli::isAlive).count() <= 1);
      assertThat(runs.stream().filter(Cli::isAlive)).hasSize(1);
      runs.stream().filter(Cli::isAlive).findFirst().orElseThrow().awaitOut("started");
      StringBuilder out = new StringBuilder();
      for (Cli run : runs) {
        out.append(run.out());
      }
      assertThat(out.toString()).isEqualTo("started\n");
    }
  }

  /** Containers may share the directory with the files: their process ids mean others here. */
  @Test
  void aRunOfAContainerIsNotTakenForTheOneThatStartedUs() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      Cli first = run(box, "a.img", LONG).awaitOut("started");
      String record;
      try (Stream<Path> files = Files.list(box.locks())) {
        record = Files.readString(files.findFirst().orElseThrow());
      }
      first.signal("KILL");
      first.expect(137);
      long around = ProcessHandle.current().pid();
      Path file = box.locks().resolve("leasehold-run.1");
      Files.writeString(
          file,
          record
              .replaceAll("(?m)^(supervisor|command) .*$", "$1 " + around + " 1")
              .replaceAll("(?m)^pidns .*$", "pidns 1"));
      String lock = "exec 9<\"$0\"; flock 9; echo locked; exec sleep 300";
      Process container = new ProcessBuilder("sh", "-c", lock, file.toString()).start();
      try {
        assertThat(container.inputReader().readLine()).isEqualTo("locked");
        Cli second = box.run("--disk", disk.toString(), "--", "echo", "never").expect(75);
        assertThat(second.err()).contains("disk " + disk + " ", "sh -c ");
      } finally {
        container.destroyForcibly();
      }
    }
  }

  /** Everybody may make files there. */
  @Test
  void filesOfOthersAreInNobodysWay() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path disk = box.disk("a.img");
      Path locks = box.locks();
      Files.createSymbolicLink(locks.resolve("leasehold-run.1"), disk);
      Files.createDirectory(locks.resolve("leasehold-run.2"));
      Files.writeString(locks.resolve("leasehold-run.3"), "leasehold-run 1\nnonsense\nend\nmade\n");
      Files.createFile(
          locks.resolve("leasehold-run.4"),
          PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("---------")));
      Process fifo = new ProcessBuilder("mkfifo", locks + "/leasehold-run.5").start();
      assertThat(fifo.waitFor()).isZero();
      run(box, "a.img", LONG).awaitOut("started");
      assertBusy(box, "a.img");
    }
  }
}
