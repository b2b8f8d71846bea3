// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.linux.Account;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * A C program with the real libsanlock ({@code src/test/c/story.c}) cannot tell the daemons apart.
 */
@Slow
class CProgramTest {
  private Lab lab;

  @BeforeEach
  void open() {
    Programs.needSanlock();
    Needs.compiler();
    Needs.file("/usr/include/sanlock.h", "libsanlock-dev");
    lab = Lab.open();
  }

  @AfterEach
  void close() {
    if (lab != null) {
      lab.close();
    }
  }

  @Test
  void libsanlockIsToldTheSameByBoth() throws Exception {
    Path program = compiled();
    List<String> theirs = run(program, lab.daemon("host-a"), "c");
    List<String> ours = run(program, lab.ourDaemon("host-a"), "j");
    assertThat(ours).isEqualTo(theirs);
    // The story was told to its end, and most of it was granted.
    assertThat(theirs).last().isEqualTo("acquire after: -28");
    assertThat(theirs).filteredOn(line -> line.endsWith(": 0")).hasSizeGreaterThan(25);
  }

  /** VDSM is a user of its own, with lease files of its own. */
  @Test
  @NeedsRoot
  void anOperatorIsToldTheSameAsRootIsByTheOriginal() throws Exception {
    List<String> ours = tellNobody();
    assertThat(ours).isEqualTo(run(compiled(), lab.daemon("host-a"), "c"));
  }

  private List<String> tellNobody() throws Exception {
    Path conf = Files.writeString(lab.path("sanlock.conf"), "operator = nobody\n");
    Path program = compiled();
    SanlockDaemon daemon = lab.ourDaemon("host-a", conf);
    Files.setPosixFilePermissions(lab.path("."), PosixFilePermissions.fromString("rwxr-xr-x"));
    int user = Account.ofUser("nobody").orElseThrow().uid();
    Object group = Files.getAttribute(daemon.socket(), "unix:gid");
    Path home = home("nobody");
    for (String name : List.of(".", "ls", "res")) {
      Files.setAttribute(home.resolve(name), "unix:uid", user);
      Files.setPosixFilePermissions(
          home.resolve(name), PosixFilePermissions.fromString("rwx------"));
    }
    return told(
        daemon,
        List.of(
            "setpriv",
            "--reuid=" + user,
            "--regid=" + group,
            "--clear-groups",
            program.toString(),
            home.toString()));
  }

  private Path compiled() {
    Path program = lab.path("story");
    Programs.Result result =
        Programs.run(
            Map.of(),
            List.of(
                "gcc",
                "-O1",
                "-Wall",
                "-Wextra",
                "-Werror",
                "-o",
                program.toString(),
                Checkout.file("testing/interop/src/test/c/story.c").toString(),
                "-lsanlock_client"));
    assertThat(result.status()).as(result.output()).isZero();
    return program;
  }

  private Path home(String name) throws IOException {
    Path home = Files.createDirectories(lab.path(name));
    Lab.sparse(home.resolve("ls"), 16 << 20);
    Lab.sparse(home.resolve("res"), 16 << 20);
    return home;
  }

  private List<String> run(Path program, SanlockDaemon daemon, String name) throws IOException {
    return told(daemon, List.of(program.toString(), home(name).toString()));
  }

  private static List<String> told(SanlockDaemon daemon, List<String> command) {
    Programs.Result result = Programs.run(daemon.environment(), command);
    assertThat(result.status()).as(result.output()).isZero();
    return result.output().lines().toList();
  }
}
