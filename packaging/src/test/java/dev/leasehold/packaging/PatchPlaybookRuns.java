// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static dev.leasehold.packaging.PatternGuest.PLAIN;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.NeedsRoot;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** Ansible plays the guide's {@code patch-hosts.yml}, unchanged, on two hosts with a guest each. */
@NeedsRoot
@Execution(ExecutionMode.CONCURRENT)
class PatchPlaybookRuns {
  private static final Path SCRIPTS = Tool.SOURCES.resolve("testing/lab/host-pair");

  @Test
  void patchesBothHostsUnderRunningGuestsAndStopsAtTheFirstFailure() throws Exception {
    Needs.file("/usr/bin/ansible-playbook", "ansible-core");
    // The tree with Cockpit has the Python that Ansible needs.
    try (HostPair hosts = HostPair.boot("patch-playbook", "trixie-cockpit")) {
      DebianHost kvm1 = hosts.kvm1();
      DebianHost kvm2 = hosts.kvm2();
      prepare(hosts);
      PatternGuest web = PatternGuest.runningOnKvm1(hosts, "web", PLAIN);
      PatternGuest db = PatternGuest.onBothHosts(hosts, "db", PLAIN);
      kvm2.ok("virsh start db");
      db.write(kvm2);
      List<String> diary =
          List.of(
              "kvm1 gets a new Leasehold with guests: web",
              "kvm2 gets a new Leasehold with guests: db",
              "kvm1 is upgraded with guests:",
              "kvm1 boots",
              "kvm2 is upgraded with guests:",
              "kvm2 boots");

      Tool.Result patched = play(hosts);

      assertThat(patched.code()).as(patched.out()).isZero();
      assertThat(diaryOf(hosts)).isEqualTo(diary);
      assertThat(kvm1.ok("virsh list --name").strip()).isEqualTo("web");
      assertThat(kvm2.ok("virsh list --name").strip()).isEqualTo("db");
      // libvirt logs the command line of each QEMU, and only the first one has booted its guest.
      String boots = "grep -c -e '^-name guest=' -e '^-incoming' /var/log/libvirt/qemu/%s.log";
      assertThat(kvm1.ok(boots.formatted("web")).strip()).as("2 starts, 1 incoming").isEqualTo("3");
      assertThat(kvm2.ok(boots.formatted("db")).strip()).as("2 starts, 1 incoming").isEqualTo("3");

      kvm1.ok(
          """
          install /dev/stdin /usr/local/bin/apt-get <<'END'
          #!/bin/sh
          case "$*" in *dist-upgrade*) echo 'the disk is full' >&2; exit 100 ;; esac
          exec /usr/bin/apt-get "$@"
          END
          """);

      Tool.Result failed = play(hosts);

      assertThat(failed.code()).as(failed.out()).isNotZero();
      assertThat(failed.out().substring(failed.out().indexOf("Patch each host")))
          .contains("the disk is full")
          .doesNotContain("[kvm2]");
      assertThat(diaryOf(hosts)).isEqualTo(diary);
      web.write(kvm2);
      web.destroyAndCheckImage(kvm2);
      db.write(kvm2);
      db.destroyAndCheckImage(kvm2);
    }
  }

  private static void prepare(HostPair hosts) throws Exception {
    hosts.formCluster();
    Tool.ok("install", SCRIPTS + "/prepare-patch-day.sh", hosts.directory() + "/share");
    hosts.kvm1().ok("/mnt/share/prepare-patch-day.sh");
    hosts.kvm2().ok("/mnt/share/prepare-patch-day.sh");
    Files.writeString(hosts.directory().resolve("inventory"), "[kvm]\nkvm1\nkvm2\n");
  }

  private static Tool.Result play(HostPair hosts) throws Exception {
    return Tool.run(
        "env",
        "LAB=" + hosts.directory(),
        "ANSIBLE_HOME=" + hosts.directory().resolve("ansible"),
        "ANSIBLE_LOG_PATH=" + hosts.directory().resolve("ansible.log"),
        "ANSIBLE_SSH_EXECUTABLE=" + SCRIPTS.resolve("ssh-for-ansible.sh"),
        "ANSIBLE_PIPELINING=1",
        "/usr/bin/ansible-playbook",
        "--inventory=" + hosts.directory().resolve("inventory"),
        "--user=root",
        "--extra-vars=ansible_python_interpreter=/usr/bin/python3",
        Tool.SOURCES.resolve("docs/guide/patch-hosts.yml").toString());
  }

  /** Returns the upgrades and the boots of both hosts, in their order. */
  private static List<String> diaryOf(HostPair hosts) throws Exception {
    return Files.readAllLines(hosts.directory().resolve("share/diary"));
  }
}
