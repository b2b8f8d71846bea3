// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.startup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.leasehold.console.FailureMessages;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.NeedsRoot;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What an administrator reads when the run directory cannot be used. */
class RunDirectoryTest {
  private static final int MALLORY = 60_001;

  @TempDir Path dir;

  private static RunDirectory lock(Path path) throws IOException {
    return RunDirectory.lock(path);
  }

  @Test
  void aMissingParentIsNamed() {
    assertThatThrownBy(() -> lock(dir.resolve("no/run")))
        .hasMessage(
            "the run directory %s cannot be created: %s does not exist",
            dir.resolve("no/run"), dir.resolve("no"));
  }

  @Test
  void aFileIsNoDirectory() throws Exception {
    Path file = Files.createFile(dir.resolve("file"));
    assertThatThrownBy(() -> lock(file)).hasMessage(file + " is not a directory");
  }

  @Test
  void onlyOneHasIt() throws Exception {
    Path run = dir.resolve("run");
    try (RunDirectory _ = lock(run)) {
      assertThatThrownBy(() -> lock(run)).hasMessageContaining("another daemon runs on " + run);
    }
    lock(run).close();
    assertThat(Files.readString(run.resolve("sanlock.pid")))
        .isEqualTo(ProcessHandle.current().pid() + "\n");
  }

  @Test
  void oneThatIsToEndHandsItOver() throws Exception {
    Path run = dir.resolve("run");
    RunDirectory first = lock(run);
    assertThat(first.allowTakeover()).isEmpty();
    assertThat(first.isWanted()).isFalse();
    try (ExecutorService pool = Executors.newVirtualThreadPerTaskExecutor()) {
      Future<RunDirectory> next = pool.submit(() -> lock(run));
      while (!first.isWanted()) {
        Thread.onSpinWait();
      }
      first.close();
      RunDirectory second = next.get();
      assertThat(second.isWanted()).isFalse();
      second.close();
    }
  }

  /** Whoever can read the file can lock it, and no daemon would start. */
  @Test
  void nobodyElseCanLockTheFile() throws Exception {
    Path run = dir.resolve("run");
    Path file = run.resolve("sanlock.pid");
    lock(run).close();
    assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file)))
        .isEqualTo("rw-------");
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-r--r--"));
    lock(run).close(); // A lock file that is open to others is mended.
    assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file)))
        .isEqualTo("rw-------");
  }

  /** The next daemon ends processes, and runs programs, because a file there says so. */
  @Test
  @NeedsRoot
  void whatOthersHavePutThereIsSetAsideAndNobodyElseCanWriteThere() throws Exception {
    Path run = Files.createDirectory(dir.resolve("run"));
    Files.setPosixFilePermissions(run, PosixFilePermissions.fromString("rwxrwxr-x"));
    for (String name : List.of("sanlock.pid", "leasehold.holders", "leasehold.watchdog")) {
      Files.setAttribute(Files.writeString(run.resolve(name), "1\n"), "unix:uid", MALLORY);
    }
    Path own = Files.writeString(run.resolve("leasehold.events"), "");
    Path open = Files.writeString(run.resolve("leasehold.losses"), "");
    Files.setPosixFilePermissions(open, PosixFilePermissions.fromString("rw-rw-rw-"));
    Files.setAttribute(run, "unix:uid", MALLORY);
    try (RunDirectory locked = lock(run)) {
      assertThat(locked.foreignFilesWarning().orElseThrow())
          .contains("leasehold.holders", "leasehold.watchdog", "leasehold.losses")
          .doesNotContain("leasehold.events");
      assertThat(own).exists();
      assertThat(run.resolve("leasehold.holders")).doesNotExist();
      assertThat(Files.readString(run.resolve("sanlock.pid")))
          .isEqualTo(ProcessHandle.current().pid() + "\n");
      assertThat(Files.getAttribute(run, "unix:uid")).isEqualTo(0);
      assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(run)))
          .isEqualTo("rwxr-xr-x");
    }
    try (RunDirectory again = lock(run)) {
      assertThat(again.foreignFilesWarning()).isEmpty();
    }
  }

  private static Process perl(String script, Path file) throws IOException {
    Needs.programs("perl");
    return new ProcessBuilder("/usr/bin/perl", "-e", script, file.toString()).start();
  }

  /** The original's can be read by all, and so could ours once. */
  @Test
  void whoeverReadsTheFileOfAnEarlierDaemonKeepsNoneFromStarting() throws Exception {
    Path run = Files.createDirectory(dir.resolve("run"));
    Path file = Files.writeString(run.resolve("sanlock.pid"), "1\n");
    String lock =
        "use Fcntl; open F, '<', $ARGV[0] or die; my $all = pack('s s x4 q q i x4', F_RDLCK, 0, 0,"
            + " 0, 0); fcntl(F, F_SETLK, $all) or die; $| = 1; print \"locked\\n"
            + "\"; sleep 600";
    Process reader = perl(lock, file);
    try {
      assertThat(reader.inputReader().readLine()).isEqualTo("locked");
      lock(run).close();
      assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file)))
          .isEqualTo("rw-------");
    } finally {
      reader.destroyForcibly().waitFor();
    }
  }

  /** One of a directory counts for every file that is made there, and not the umask. */
  @Test
  void anAccessControlListGivesNobodyWhatIsMadeThere() throws Exception {
    Path run = Files.createDirectory(dir.resolve("run"));
    String list =
        "my $list = pack('V (v v V)5', 2, 1, 7, -1, 2, 7, 60001, 4, 5, -1, 16, 7, -1, 32, 5, -1);"
            + " my $call = `uname -m` =~ /x86_64/ ? 188 : 5; my $name = 'system.posix_acl_default';"
            + " exit(syscall($call, $ARGV[0], $name, $list, length $list, 0) == 0 ? 0 : 1)";
    assumeTrue(perl(list, run).waitFor() == 0, "needs a file system with access control lists");
    Path before = Files.createFile(run.resolve("before"));
    assertThat(Files.getPosixFilePermissions(before)).contains(PosixFilePermission.GROUP_WRITE);
    try (RunDirectory locked = lock(run)) {
      assertThat(locked.foreignFilesWarning().orElseThrow()).contains("before");
      Path after = Files.createFile(run.resolve("after"));
      assertThat(Files.getPosixFilePermissions(after))
          .doesNotContain(PosixFilePermission.GROUP_WRITE);
    }
  }

  @Test
  void nothingIsWrittenThroughALink() throws Exception {
    Path run = dir.resolve("run");
    lock(run).close();
    Path other = Files.writeString(dir.resolve("other"), "precious");
    Files.delete(run.resolve("sanlock.pid"));
    Files.createSymbolicLink(run.resolve("sanlock.pid"), other);
    lock(run).close();
    assertThat(other).hasContent("precious");
  }

  @Test
  void aPathAloneIsNoReason() {
    assertThat(FailureMessages.describe(new NoSuchFileException("/x")))
        .isEqualTo("/x: no such file or directory");
    assertThat(FailureMessages.describe(new AccessDeniedException("/x")))
        .isEqualTo("/x: permission denied");
    assertThat(FailureMessages.describe(new IOException("the reason"))).isEqualTo("the reason");
  }
}
