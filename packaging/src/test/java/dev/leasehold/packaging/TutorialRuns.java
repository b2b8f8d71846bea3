// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.packaging.DocumentsTest.Block;
import dev.leasehold.testkit.InUse;
import dev.leasehold.testkit.NeedsRoot;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * Follows docs/guide/tutorial.md word by word on two hosts: the commands for both hosts are run on
 * both, and each host is refused the disk that the other one has. The second host installs from the
 * signed repository of docs/guide/releases.md instead. The first host has Debian 12, and the second
 * Debian 13.
 */
@NeedsRoot
@Order(2) // This class takes long, so it begins early.
@Execution(ExecutionMode.CONCURRENT)
class TutorialRuns {
  private static final String GUEST =
      """
      <domain type='qemu'><name>web1</name><memory unit='MiB'>64</memory>
      <os><type>hvm</type></os><devices><disk type='file' device='disk'>
      <driver name='qemu' type='qcow2'/><source file='/mnt/share/a.qcow2'/><target dev='sda'/>
      </disk></devices></domain>
      """;

  private final List<Block> blocks = DocumentsTest.blocks("docs/guide/tutorial.md");
  private int next;

  TutorialRuns() throws Exception {}

  /** The commands of the next block, which must have this mark. */
  private String commands(String mark) {
    Block block = blocks.get(next++);
    assertThat(block.mark()).as("docs/guide/tutorial.md:%d", block.line()).startsWith(mark);
    return String.join("\n", block.lines());
  }

  /** Asserts that an output has the text of a page, apart from its ids and times. */
  static void assertSays(String said, String like) {
    String pattern =
        java.util.regex.Pattern.quote(like)
            .replaceAll("(pid|host id) \\d+", "\\\\E$1 \\\\d+\\\\Q")
            .replaceAll("uuid [0-9a-f]+…", "\\\\Euuid \\\\S+\\\\Q")
            // With the date if that was yesterday.
            .replaceAll("\\d\\d:\\d\\d:\\d\\d", "\\\\E([-0-9]{10} )?[0-9:]{8}\\\\Q");
    assertThat(said).containsPattern(pattern);
  }

  @Test
  void worksOnDebian12And13() throws Exception {
    Path test = DebianHost.directory("tutorial", GUEST);
    Path repository = test.resolve("share/leasehold");
    String key = ReleaseKey.release(Tool.SOURCES, "PACKAGES=" + Tool.TARGET, repository);
    // Whoever can replace the packages could replace a key that lies beside them, too.
    assertThat(Tool.run("grep", "-rl", "BEGIN PGP PUBLIC KEY", repository.toString()).out())
        .isEmpty();
    try (DebianHost kvm1 = DebianHost.boot(test, "kvm1", "bookworm");
        DebianHost kvm2 = DebianHost.boot(test, "kvm2", "trixie")) {
      List<DebianHost> both = List.of(kvm1, kvm2);
      commands("not run, it takes minutes"); // The build has made the packages already.
      for (DebianHost host : both) {
        // Nobody answers here, and there is no network.
        host.ok(
            "echo 'APT::Get::Assume-Yes 1; Acquire::Retries 0; quiet 2;' >/etc/apt/apt.conf.d/lab");
      }
      kvm1.ok("mkdir -p /root/packages && cp /mnt/share/*.deb /root/packages");
      kvm1.ok("set -e\n" + commands("not run, it changes the host"));
      kvm2.ok("cat >/root/leasehold.asc <<'END'\n" + key + "END"); // as scp would bring it
      kvm2.ok("set -e\n" + installFromTheRepository());
      assertThat(kvm1.ok("leasehold --version"))
          .contains(Tool.VERSION, " in /usr/lib/leasehold/jre");
      assertThat(kvm2.ok("leasehold --version")).contains(Tool.VERSION, " in /usr/lib/jvm/");
      verifyStorage(kvm1, kvm2);
      String setup = commands("not run, it changes the host");
      kvm1.connectTo(kvm2);
      setUp(kvm1, setup + " --local /var/lib/libvirt/images", "\n"); // No mail address.
      kvm2.standInForSshTo(kvm1);
      setUp(kvm2, setup + " --local /var/lib/libvirt/images", "\nkvm1\n");
      assertThat(kvm1.ok("leasehold ha")).contains("all guests have HA");
      kvm1.until("leasehold key | grep '^kvm2 '");
      String check = commands("not run, it looks at the host");
      for (DebianHost host : both) {
        String found = host.queryOk(check + " --accept shared --accept watchdog");
        assertThat(found).contains("Nothing unsafe was found");
      }
      guests(kvm1, kvm2);
      byHand(kvm1, kvm2);
      String watch = commands("not run, it changes the host");
      kvm1.ok("set -e\n" + watch);
      failsWithoutTheKey(kvm2, setup);
    }
    assertThat(next).isEqualTo(blocks.size());
  }

  private static String installFromTheRepository() throws Exception {
    return DocumentsTest.blocks("docs/guide/releases.md").stream()
        .filter(block -> block.mark().equals("not run, it changes the host"))
        .map(block -> String.join("\n", block.lines()))
        .findFirst()
        .orElseThrow();
  }

  /** As somebody does who answers at a terminal, wrongly at first. */
  private static void setUp(DebianHost host, String command, String earlierAnswers)
      throws Exception {
    // What a directory of this machine cannot do better.
    String typed = " | script -qec '" + command + " --accept shared' /dev/null";
    String state =
        "cat /etc/libvirt/qemu.conf /etc/leasehold/leasehold.conf; ls -R /etc/systemd/system;"
            + " systemctl is-active leasehold";
    String before = host.type(state).out();
    for (String answer : List.of("n", "", "what?", "yes, but")) {
      Tool.Result refused = host.type("echo '" + earlierAnswers + answer + "'" + typed);
      assertThat(refused.code()).as(refused.out()).isEqualTo(1);
      assertThat(refused.out()).contains("Change that? [y/N]", "Nothing was changed.");
    }
    assertThat(host.type(state).out()).isEqualTo(before);
    assertThat(host.ok("echo '" + earlierAnswers + "y'" + typed))
        .containsPattern("(?m)(^|\\[K)protected");
  }

  /** A playbook must not take a host for finished that has not got the cluster key. */
  private static void failsWithoutTheKey(DebianHost host, String setup) throws Exception {
    host.ok("rm /etc/leasehold/private/cluster.key && ln -sf /bin/false /usr/local/bin/ssh");
    Tool.Result result = host.type(setup + " --accept shared --yes");
    assertThat(result.code()).as(result.out()).isEqualTo(1);
    assertThat(result.out()).contains("Still to do: this host lacks the cluster key");
  }

  private void verifyStorage(DebianHost kvm1, DebianHost kvm2) throws Exception {
    // On a busy machine a transfer may take longer than the 2 s that are usual here.
    String verify = commands("not run, it needs two hosts") + " --io-timeout 5";
    // A longer trial repeats the same transfers, and keeps both processors busy.
    verify = verify.replace("--seconds 60", "--seconds 15");
    Path said = Tool.TARGET.resolve("tutorial-verify");
    Process other = kvm2.begin(verify, said);
    String verdict = kvm1.ok(verify);
    assertThat(verdict).doesNotContain("NOT SAFE");
    assertThat(other.waitFor()).as(Files.readString(said)).isZero();
  }

  private void byHand(DebianHost kvm1, DebianHost kvm2) throws Exception {
    Path said = Tool.TARGET.resolve("tutorial-run");
    Process first = kvm1.begin(commands("in the background"), said);
    kvm1.until("pgrep -x sleep");
    String why = "leasehold why --in-use --no-wait --lease-dir /mnt/share/leases /mnt/share/disk";
    kvm2.until(why + " | grep 'by sleep'"); // that is noted down a moment after the grant
    Tool.Result refused = kvm2.type(commands("on another host, exit code 75"));
    assertThat(refused.code()).as(refused.out()).isEqualTo(75);
    assertSays(refused.out(), commands("output"));
    String status = commands("not run, it looks at the host");
    assertThat(kvm1.until(status)).contains("/mnt/share/disk", "sleep");
    assertThat(kvm2.until(status)).contains("/mnt/share/disk", "sleep");
    kvm1.ok("pkill -INT -f '[M]ain run '"); // Ctrl-C
    first.waitFor();
    assertThat(kvm2.ok(blocks.get(next - 3).lines().getFirst())).contains("got it");
  }

  private void guests(DebianHost kvm1, DebianHost kvm2) throws Exception {
    kvm1.ok("qemu-img create -f qcow2 /mnt/share/a.qcow2 1G");
    String refusal = commands("none");
    kvm1.ok("virsh define /mnt/share/web1.xml && virsh start web1");
    String copy = "cat >web1.xml <<'END'\n" + kvm1.ok("virsh dumpxml --inactive web1") + "END";
    kvm1.ok(copy);
    kvm2.ok(copy);
    // A guest's name is noted down a moment after the grant.
    String named = "virsh create web1.xml 2>&1 | grep 'is in use by guest web1'";
    kvm2.until(named);
    Tool.Result second = kvm2.type("virsh create web1.xml");
    assertThat(second.code()).as(second.out()).isNotZero();
    assertSays(second.out(), refusal);
    kvm2.ok("virsh define web1.xml");
    kvm2.until("journalctl -u leasehold | grep 'so its definition here was put aside'");
    assertThat(kvm2.ok("virsh list --all --name")).doesNotContain("web1");
    assertThat(kvm1.ok("virsh domstate web1")).contains("running");
    // Beyond the tutorial, the refusal must also work in the other direction.
    kvm1.ok("virsh destroy web1"); // the lease is given back a moment later
    kvm2.until("virsh create web1.xml");
    kvm1.until(named);
    Tool.Result third = kvm1.type("virsh create web1.xml");
    assertThat(third.code()).as(third.out()).isNotZero();
    assertThat(third.out()).contains(InUse.byGuest("web1"), "on host kvm2");
    kvm2.ok("virsh destroy web1");
  }
}
