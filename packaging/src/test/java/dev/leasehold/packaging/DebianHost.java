// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.LateAnswers;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Assumptions;

/**
 * A Debian with its own systemd, libvirt and QEMU, as {@code testing/lab/debian.sh} boots it. The
 * hosts of a test see one directory as {@code /mnt/share}, where the packages lie too.
 */
final class DebianHost implements AutoCloseable {
  private static final String LAB = Tool.SOURCES.resolve("testing/lab/debian.sh").toString();
  private static final int UNAVAILABLE = 69;
  private static final Duration TIMEOUT = Duration.ofMinutes(5);

  /** A refused start whose reason libvirt has lost. Some tools print more on the same line. */
  private static final Pattern WITHOUT_REASON =
      Pattern.compile("Process exited prior to exec(?!:)");

  private static final Pattern MIGRATION =
      Pattern.compile("virsh migrate .*[?]socket=/mnt/share/sockets/(\\w+)");

  private final Path test;
  private final String name;

  private DebianHost(Path test, String name) {
    this.test = test;
    this.name = name;
  }

  /**
   * Boots a fresh one; the tree of its release is made once for all builds on this machine.
   *
   * @param test its directory, as {@link #directory} has made it
   */
  static DebianHost boot(Path test, String name, String release) throws Exception {
    base(release);
    Tool.Result booted = lab(test, "boot", name, release);
    assertThat(booted.code()).as(booted.out()).isZero();
    return new DebianHost(test, name);
  }

  /** The base system of a release, without libvirt, as a tar file. */
  static Path base(String release) throws Exception {
    Needs.programs("debootstrap", "unshare", "nsenter", "pgrep");
    Tool.Result tree = Tool.run(LAB, "tree", release);
    Assumptions.assumeTrue(tree.code() != UNAVAILABLE, "needs the archive of Debian");
    assertThat(tree.code()).as(tree.out()).isZero();
    return Path.of(tree.out().lines().toList().getLast(), "base.tar");
  }

  /**
   * A directory for the hosts of a test. They share a part of it, which has the packages and a
   * guest.
   *
   * @param guest the definition of a guest, {@code /mnt/share/web1.xml}
   */
  static Path directory(String test, String guest) throws Exception {
    Path directory = Tool.TARGET.resolve("hosts").resolve(test);
    Path share = directory.resolve("share");
    Tool.run("rm", "-rf", "--one-file-system", share.toString());
    Files.createDirectories(share);
    for (Control control : Control.values()) {
      Files.copy(Tool.deb(control), share.resolve(Tool.deb(control).getFileName()));
    }
    Files.writeString(share.resolve("web1.xml"), guest);
    return directory;
  }

  private static List<String> line(Path test, String... arguments) {
    List<String> line = new ArrayList<>(List.of("env", "LAB=" + test, LAB));
    line.addAll(List.of(arguments));
    return line;
  }

  private static Tool.Result lab(Path test, String... arguments)
      throws IOException, InterruptedException {
    return Tool.run(line(test, arguments));
  }

  /**
   * What an administrator types there. The file "typed" beside the hosts says how long each took.
   */
  Tool.Result type(String command) throws Exception {
    long begin = System.nanoTime();
    Tool.Result result = lab(test, "in", name, "sh", "-c", command);
    Files.writeString(
        test.resolve("typed"),
        "%5.1f s  %s# %s%n".formatted((System.nanoTime() - begin) / 1e9, name, command),
        StandardOpenOption.CREATE,
        StandardOpenOption.APPEND);
    return WITHOUT_REASON.matcher(result.out()).find()
        ? hostThatStartsQemu(command).withReason(result)
        : result;
  }

  /** The destination if the command is a migration, and otherwise this host. */
  private DebianHost hostThatStartsQemu(String command) {
    Matcher destination = MIGRATION.matcher(command);
    return destination.find() ? new DebianHost(test, destination.group(1)) : this;
  }

  /** On a busy host libvirt may read a guest's log before virtlogd has written the reason to it. */
  private Tool.Result withReason(Tool.Result refused) throws Exception {
    String reason =
        until("tail -n 3 $(ls -t /var/log/libvirt/qemu/*.log | head -n 1) | grep '^libvirt: '");
    String completed = "$0: " + Matcher.quoteReplacement(reason.strip());
    return new Tool.Result(
        refused.code(), WITHOUT_REASON.matcher(refused.out()).replaceAll(completed));
  }

  /** The same, which must succeed; what it prints. */
  String ok(String command) throws Exception {
    return outputOfSuccess(command, type(command));
  }

  private String outputOfSuccess(String command, Tool.Result result) {
    assertThat(result.code()).as("%s# %s\n%s", name, command, result.out()).isZero();
    return result.out();
  }

  /** Types a read-only command of Leasehold, and retries {@link LateAnswers}. */
  Tool.Result query(String command) {
    return LateAnswers.retry(() -> type(command), Tool.Result::out);
  }

  /** Like {@link #query}, for a command that must succeed. Returns its output. */
  String queryOk(String command) {
    return outputOfSuccess(command, query(command));
  }

  /** Types it and goes on; it is still there when this host ends, unless it is destroyed. */
  Process begin(String command, Path out) throws IOException {
    return new ProcessBuilder(line(test, "in", name, "sh", "-c", command))
        .redirectErrorStream(true)
        .redirectOutput(out.toFile())
        .start();
  }

  /**
   * Repeats a command until it succeeds, and returns its output. Fails at once if the host is down.
   */
  String until(String command) throws Exception {
    AtomicReference<Tool.Result> last = new AtomicReference<>();
    Waiting.until(
        "the success of: %s# %s".formatted(name, command),
        TIMEOUT,
        () -> {
          last.set(type(command));
          if (last.get().code() == 0) {
            return true;
          }
          assertThat(lab(test, "up", name).code())
              .as("%s is down, so it cannot run: %s", name, command)
              .isZero();
          return false;
        },
        () -> last.get().out());
    return last.get().out();
  }

  /** Plugs a network cable into this host and another one, until one of them is booted again. */
  void connectTo(DebianHost other) throws Exception {
    Tool.Result connected = lab(test, "connect", name, other.name);
    assertThat(connected.code()).as(connected.out()).isZero();
  }

  /** Offers a TCP port of this host at an address of this machine, until the host ends. */
  void forward(int port, String address) throws IOException {
    new ProcessBuilder(line(test, "forward", name, Integer.toString(port), address))
        .redirectErrorStream(true)
        .redirectOutput(test.resolve("forward.log").toFile())
        .start();
  }

  /** The trees have no ssh, so a script gives the answer of another host that is set up. */
  void standInForSshTo(DebianHost other) throws Exception {
    ok(
        """
        cat >/usr/local/bin/ssh <<'END' && chmod 700 /usr/local/bin/ssh
        #!/bin/sh
        case "$*" in *'-- %s leasehold key export') echo '%s' ;; *) exit 255 ;; esac
        END
        """
            .formatted(other.name, other.ok("leasehold key export").strip()));
  }

  /** Ends the host at once. It stays down. */
  void cutPower() throws Exception {
    Tool.Result cut = lab(test, "cut", name);
    assertThat(cut.code()).as(cut.out()).isZero();
  }

  /** Boots the host again; if it is up, its power is cut first. */
  void reboot() throws Exception {
    Tool.Result booted = lab(test, "boot", name);
    assertThat(booted.code()).as(booted.out()).isZero();
  }

  /** Types {@code systemctl reboot}, and waits until the host is down. It stays down. */
  void shutDown() throws Exception {
    Tool.Result down = lab(test, "halt", name);
    assertThat(down.code()).as(down.out()).isZero();
  }

  @Override
  public void close() throws IOException {
    try {
      lab(test, "end", name);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
