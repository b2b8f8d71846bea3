// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop;

import static dev.leasehold.interop.SanlockRelease.INSTALLED;
import static dev.leasehold.interop.SanlockRelease.SID;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.JvmCommand;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * The actions that the {@code sanlock} command has since version 5, in that command and in ours,
 * with daemons that have what they ask for and with those that have not.
 */
@NeedsRoot // The daemon of sanlock 5 starts only for root.
@Slow
class NewActionsTest {
  private static final String SPACE = "LS0";

  private Lab lab;
  private Path lockspace;
  private SocketHost five;
  private SocketHost ours;

  @BeforeEach
  void open() throws Exception {
    Lab.needs(SID);
    lab = Lab.open();
    lockspace = lab.lockspace(SPACE, 3);
    five = lab.cHost(SID, "c-host");
    ours = lab.ourSocketHost("our-host");
    Both.run(() -> five.join(SPACE, 1, lockspace, 3), () -> ours.join(SPACE, 2, lockspace, 3));
  }

  @AfterEach
  void close() {
    if (lab != null) { // It is null if the test was skipped.
      lab.close();
    }
  }

  private static Programs.Result theirs(SocketHost daemon, String... arguments) {
    return run(SID.command(), daemon, arguments);
  }

  private static Programs.Result ours(SocketHost daemon, String... arguments) {
    return run(JvmCommand.leasehold(List.of("sanlock")), daemon, arguments);
  }

  private static Programs.Result run(List<String> program, SocketHost daemon, String... arguments) {
    List<String> command = new ArrayList<>(program);
    command.add("client");
    command.addAll(List.of(arguments));
    return Programs.run(daemon.daemon().environment(), command);
  }

  private LeaseFile lease(String name) throws Exception {
    return new LeaseFile(SPACE, name, lab.resource(SPACE, name));
  }

  @Test
  void whoHasTheLeaseIsPrinted() throws Exception {
    LeaseFile lease = lease("held");
    five.acquire(lease, false);
    String[] arguments = {"command", "-r", lease.argument(), "-h", "1", "-c", "/bin/true"};
    lab.await("seen alive", () -> ours(ours, arguments).output().contains("state LIVE"));
    Programs.Result expected = theirs(ours, arguments);
    assertThat(expected.output())
        .contains("acquire done -243", "owner: host_id 1 generation 1 ", " state LIVE name c-host");
    assertThat(lines(ours(ours, arguments))).isEqualTo(lines(expected));
  }

  /** Without the number of the descriptor. */
  private static String lines(Programs.Result result) {
    return result.status() + "\n" + result.output().replaceAll("(register done|fd) \\d+", "$1 N");
  }

  @Test
  void programsAreRunWithTheLeaseUntilOneFails() throws Exception {
    for (SocketHost daemon : List.of(ours, five)) {
      LeaseFile lease = lease("spawn-" + daemon.name());
      Programs.Result good =
          ours(
              daemon,
              "spawn",
              "-r",
              lease.argument(),
              "-c",
              "2",
              "/bin/echo",
              "it's",
              "-c",
              "1",
              "/bin/true");
      assertThat(good.status()).as(good.output()).isZero();
      assertThat(good.output())
          .contains("acquire done 0", "spawn: /bin/echo\nit's\nspawn done 0", "spawn: /bin/true");
      isGivenBack(lease);
      Programs.Result bad =
          ours(
              daemon,
              "spawn",
              "-r",
              lease.argument(),
              "-c",
              "1",
              "/bin/false",
              "-c",
              "1",
              "/bin/true");
      assertThat(bad.status()).isEqualTo(1);
      assertThat(bad.output()).contains("spawn done 1\nrelease\n").doesNotContain("/bin/true");
      isGivenBack(lease);
    }
  }

  private void isGivenBack(LeaseFile lease) throws Exception {
    lab.await("it is given back", () -> AreaFile.read(lease.path()).leader().isFree());
  }

  private String[] setHost(int own) {
    String place = SPACE + ":" + own + ":" + lockspace + ":0";
    return new String[] {"set_host", "-s", place, "-i", "1", "-g", "1", "-F", "DEAD_EXT"};
  }

  @Test
  void aDaemonThatDoesNotHaveACommandIsNotWaitedFor() throws Exception {
    String index = SPACE + ":" + lab.path("index") + ":0";
    Lab.sparse(lab.path("index"), 4 << 20);
    assertThat(ours(five, "format", "-x", index, "-Z", "512", "-A", "1M").output())
        .contains("does not have the command", "format done -95");
    assertThat(ours(ours, "format", "-x", index, "-Z", "512", "-A", "1M").output())
        .isEqualTo("format done 0\n");
    SocketHost old = lab.cHost(INSTALLED, "c-old");
    assertThat(ours(old, setHost(3)).output())
        .contains("does not have the command", "set_host done -95");
    // The format of the lockspace has no room for it, and each has a host id of its own.
    for (int wrong : List.of(0, 1)) {
      assertThat(ours(ours, setHost(2 + wrong)).output())
          .isEqualTo(theirs(five, setHost(1 + wrong)).output());
    }
    assertThat(old.daemon().process().isAlive()).isTrue();
  }
}
