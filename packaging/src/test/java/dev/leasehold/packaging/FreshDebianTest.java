// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * What an administrator of libvirt gets by installing the package and setting the host up with one
 * command, and what is left of it after a restart, a boot, a removal and a new installation.
 *
 * <p>{@code -Dtest.jvmArgs=-Dleasehold.debian=bookworm,forky} tries other releases.
 */
@NeedsRoot
@Order(2) // This class takes long, so it begins early.
@Execution(ExecutionMode.CONCURRENT)
@Slow
class FreshDebianTest {
  static final String GUEST =
      """
      <domain type='qemu'><name>web1</name><memory unit='MiB'>64</memory>
      <os><type>hvm</type></os><devices><disk type='file' device='disk'>
      <driver name='qemu' type='raw'/><source file='/srv/a.img'/><target dev='sda'/>
      </disk></devices></domain>
      """;

  /** With this option the JVM ends with an error when it cannot use the cache. */
  static final String USES_THE_CACHE =
      "ls /usr/lib/leasehold/start-*.aot >/dev/null && LEASEHOLD_JAVA_OPTS=-XX:AOTMode=on leasehold"
          + " --version";

  private static final String REINSTALL = "dpkg -i /mnt/share/leasehold_*.deb";
  static final String SETUP = "leasehold setup --yes --accept shared /srv/leases";
  static final String START = "virsh create /mnt/share/web1.xml";

  static Stream<String> releases() {
    return Arrays.stream(System.getProperty("leasehold.debian", "trixie").split(","));
  }

  /** Installs both packages, as the README does. */
  static final String INSTALL = "apt-get install -qq -y /mnt/share/leasehold*.deb";

  /** After this command there is another daemon, and the same guest has its lease. */
  static void underTheGuest(DebianHost host, String command) throws Exception {
    assertProtected(host);
    String guest = host.ok("pidof qemu-system-x86_64");
    String daemon = host.ok("cat /run/sanlock/sanlock.pid");
    host.ok("timeout 900 sh -c '" + command + "'");
    assertThat(host.ok("cat /run/sanlock/sanlock.pid")).isNotEqualTo(daemon);
    assertThat(host.ok("pidof qemu-system-x86_64")).isEqualTo(guest);
    assertProtected(host);
  }

  /** The first time, the daemon that is to end has lost its Java, as after each update. */
  private static void javaIsReplaced(DebianHost host) throws Exception {
    underTheGuest(host, "dpkg --purge openjdk-25-jre-headless");
    assertThat(host.ok(USES_THE_CACHE)).contains(" in /usr/lib/leasehold/jre");
    underTheGuest(host, "apt-get install -qq -y openjdk-25-jre-headless");
    host.ok("grep -q /usr/lib/jvm/ /proc/$(cat /run/sanlock/sanlock.pid)/maps");
    assertThat(host.ok(USES_THE_CACHE)).contains(" in /usr/lib/jvm/");
    host.ok("grep -q /start-.*aot /proc/$(cat /run/sanlock/sanlock.pid)/maps");
    assertThat(host.ok("LEASEHOLD_JAVA_OPTS=-Xlog:class+load leasehold status --help"))
        .as("picocli comes from the cache, although its own jar has too old a format")
        .contains("picocli.CommandLine source: shared objects file");
  }

  /** The guest runs, and has its lease of our daemon. */
  private static void assertProtected(DebianHost host) throws Exception {
    host.ok("virsh domstate web1 | grep running");
    host.until("leasehold status --all | grep -q 'guest web1'");
    assertThat(host.until("leasehold status --all")).contains("/srv/a.img", "guest web1");
  }

  @ParameterizedTest
  @MethodSource("releases")
  void onePackageAndOneCommandProtectTheNextGuest(String release) throws Exception {
    Path test = DebianHost.directory("fresh-" + release, GUEST);
    try (DebianHost host = DebianHost.boot(test, "fresh", release)) {
      host.ok("truncate -s 10M /srv/a.img");
      // apt configures sanlock, which starts its unit, before it configures Java and Leasehold.
      assertThat(host.ok("timeout 900 " + INSTALL + " sanlock")).doesNotContain("IN CHARGE");
      host.ok("! systemctl is-active leasehold && systemctl disable sanlock wdmd");
      boolean hasJava = !release.equals("bookworm");
      assertThat(host.ok(USES_THE_CACHE))
          .contains(hasJava ? " in /usr/lib/jvm/" : " in /usr/lib/leasehold/jre");
      statusAsksForTheSetUp(host);
      setUpAndBack(host);
      host.ok(SETUP);
      host.ok(START);
      assertProtected(host);
      libvirtsDirectoriesHaveTheOwnersThatWeExpect(host, release);
      assertThat(host.queryOk("leasehold check --accept shared --accept watchdog"))
          .contains("Nothing unsafe was found");
      if (hasJava) {
        javaIsReplaced(host);
      }
      othersRestartWhatTheyTakeForSanlock(host);
      aUserWhoCannotWriteTheLeasesIsNotTaken(host);
      somebodyRestartsLibvirtsLockSocket(host);
      host.ok("virsh destroy web1");
      whoeverAsksADaemonThatCannotStartIsRefused(host);
      aDaemonThatCrashesAtEveryStartHangsNobody(host);
      somebodyRemovesLibvirtsLockSocket(host);
      bootLeavesTheSocketToItsGroup(host);
      removalAndInstallationKeepWhoIsInCharge(host);
      if (host.type("grep check_disk_lease_owner /etc/libvirt/qemu-sanlock.conf").code() == 0) {
        thePluginRemembersWhoseLeaseItIs(host);
      }
    }
  }

  /**
   * The daemon trusts libvirt's configuration, and the parents of the directories that it opens by
   * path. It reads the directories of QEMU's user only through {@code OpenDirectory}.
   */
  private static void libvirtsDirectoriesHaveTheOwnersThatWeExpect(DebianHost host, String release)
      throws Exception {
    String foreign = " ! -type l '(' ! -user root -o -perm /022 ')'";
    assertThat(host.ok("find /etc/libvirt" + foreign)).isEmpty();
    String trusted =
        "/run/libvirt /run/libvirt/storage /run/sanlock /var/lib/libvirt /var/log/libvirt";
    assertThat(host.ok("find " + trusted + " /var/log/libvirt/qemu -maxdepth 0" + foreign))
        .isEmpty();
    String ofQemu = "/var/lib/libvirt/qemu /var/lib/libvirt/qemu/{nvram,save,snapshot}";
    assertThat(host.ok("bash -c 'stat -c %U " + ofQemu + "'").lines()).containsOnly("libvirt-qemu");
    assertThat(host.ok("stat -c %U /run/libvirt/qemu").strip())
        .isEqualTo(release.equals("bookworm") ? "root" : "libvirt-qemu");
    // The daemon ignores the files there unless they are root's and have a single name.
    assertThat(host.ok("cd /run/libvirt/qemu && stat -c '%U %h' web1.xml web1.pid").lines())
        .containsOnly("root 1");
  }

  private static void setUpAndBack(DebianHost host) throws Exception {
    String state =
        "cat /etc/libvirt/qemu.conf; systemctl is-enabled leasehold leasehold-watchdog@softdog";
    String before = host.type(state).out();
    refused(host, "leasehold setup /srv/leases", "no other host sees", "--accept shared");
    refused(host, "leasehold setup /srv/no/leases", "there is no /srv/no");
    refused(host, "leasehold setup", "the directory that all hosts share");
    refused(host, "leasehold setup --accept shared /srv/leases </dev/null", "--yes");
    refused(host, SETUP + " --dry-run", "libvirt asks for leases", "this host is a container");
    assertThat(host.type(state).out()).isEqualTo(before);
    // A container loads no modules, so these two programs pretend that the host is none.
    String standIns = "/usr/local/sbin/modprobe /usr/local/sbin/systemd-detect-virt";
    host.ok(
        """
        cd /usr/local/sbin; printf '#!/bin/sh\\necho "$*" >>/root/modules\\n' >modprobe
        printf '#!/bin/sh\\nexit 1\\n' >systemd-detect-virt; chmod 755 modprobe systemd-detect-virt
        """);
    assertThat(host.ok(SETUP))
        .contains("No host has leases in /srv/leases yet", "\nprotected")
        .doesNotContain("conversion", "Still to do");
    host.ok("grep -x softdog /root/modules && rm " + standIns);
    aNewClusterHasEverything(host);
    assertThat(host.ok(SETUP)).contains("of fresh", "Nothing is to be changed", "\nprotected");
    host.ok(START);
    assertProtected(host);
    refused(host, "leasehold setup --remove --yes", "guest web1 runs here");
    refused(host, SETUP + "2", "guest web1 has leases in another directory");
    host.ok("virsh destroy web1");
    host.ok("leasehold setup --remove --yes");
    assertThat(host.type(state).out()).isEqualTo(before);
    host.ok(START);
    host.ok("virsh destroy web1");
  }

  /** Nothing is waited for here, because the setup ends only when all this is true. */
  private static void aNewClusterHasEverything(DebianHost host) throws Exception {
    assertThat(host.queryOk("leasehold status")).contains("is survived for 15 min");
    assertThat(host.queryOk("leasehold settings")).containsPattern("(?m)^fresh .* all ");
    assertThat(host.ok("leasehold key")).contains("This host has the cluster key");
    host.ok("systemctl is-enabled leasehold-watchdog@softdog");
    String starts =
        "journalctl -u leasehold -o export | grep -a ^_SYSTEMD_INVOCATION_ID= | sort -u";
    assertThat(host.ok(starts).lines()).as("the starts of the daemon").hasSize(1);
  }

  private static void statusAsksForTheSetUp(DebianHost host) throws Exception {
    host.ok(START);
    String expected = "NOT PROTECTED: guest web1 runs without leases";
    refused(host, "leasehold status", expected, "leasehold setup");
    refused(
        host, "leasehold status --monitor", "LEASEHOLD CRITICAL - " + expected, "leasehold setup");
    host.ok("virsh destroy web1");
  }

  /** The guest keeps its lease, and the user is taken as soon as he owns the lease files. */
  private static void aUserWhoCannotWriteTheLeasesIsNotTaken(DebianHost host) throws Exception {
    String guest = host.ok("pidof qemu-system-x86_64");
    String uid = "sanlock client status -D | grep -w uid=";
    host.ok("mkdir -p /etc/sanlock && echo 'uname = sanlock' >/etc/sanlock/sanlock.conf");
    host.ok("systemctl restart sanlock && " + uid + "0");
    assertThat(host.until("leasehold status"))
        .contains("the configuration is ignored", "cannot read and write /srv/leases/");
    host.ok("chown -R sanlock /srv/leases && systemctl restart sanlock");
    host.ok(uid + "$(id -u sanlock)");
    assertThat(host.until("leasehold status")).doesNotContain("is ignored");
    host.ok("rm /etc/sanlock/sanlock.conf && systemctl restart sanlock && " + uid + "0");
    host.ok("chown -R root /srv/leases");
    assertThat(host.ok("pidof qemu-system-x86_64")).isEqualTo(guest);
    assertProtected(host);
  }

  private static void refused(DebianHost host, String command, String... expected)
      throws Exception {
    Tool.Result refused = host.type(command);
    assertThat(refused.code()).as(refused.out()).isNotZero();
    assertThat(refused.out()).contains(expected);
  }

  private static void othersRestartWhatTheyTakeForSanlock(DebianHost host) throws Exception {
    host.ok("systemctl restart sanlock && systemctl is-active sanlock");
    host.ok("systemctl stop sanlock && systemctl start sanlock.service");
    assertProtected(host);
  }

  /** What docs/guide/troubleshooting.md says then brings libvirt back, and the guest runs on. */
  private static void somebodyRestartsLibvirtsLockSocket(DebianHost host) throws Exception {
    Tool.Result refused = host.type("systemctl restart virtlockd.socket");
    assertThat(refused.code()).as(refused.out()).isNotZero();
    host.until("systemctl restart leasehold && systemctl start libvirtd && virsh list");
    assertProtected(host);
  }

  private static void whoeverAsksADaemonThatCannotStartIsRefused(DebianHost host) throws Exception {
    String file = "/etc/leasehold/leasehold.conf";
    host.ok("cp " + file + " /root/right && echo 'io_timeout = maybe' >>" + file);
    refused(host, "systemctl restart leasehold", "failed");
    assertThat(host.until(START + " 2>&1 | grep 'the daemon of Leasehold cannot start'"))
        .contains(file);
    host.until("systemctl status leasehold | grep 'Status: \"CANNOT START'");
    assertThat(host.until("leasehold status --monitor | grep 'cannot start'")).contains(file);
    host.ok("cp /root/right " + file);
    host.until("leasehold status | grep -E '^(protected|All |The only )'");
    refused(host, "runuser -u nobody -- leasehold status --monitor", "LEASEHOLD UNKNOWN");
  }

  private static void aDaemonThatCrashesAtEveryStartHangsNobody(DebianHost host) throws Exception {
    host.ok("systemctl stop sanlock && mount --bind /bin/false /usr/lib/leasehold/daemon");
    Tool.Result start = host.type("timeout 120 systemctl start sanlock");
    assertThat(start.code()).as(start.out()).isEqualTo(1);
    host.ok("systemctl stop leasehold && umount /usr/lib/leasehold/daemon");
    host.until(
        "systemctl start sanlock && leasehold status | grep -E '^(protected|All |The only )'");
  }

  private static void somebodyRemovesLibvirtsLockSocket(DebianHost host) throws Exception {
    for (String restart : List.of("systemctl restart leasehold", "true")) {
      host.ok("rm -f /run/libvirt/virtlockd-sock; " + restart);
      host.until("systemctl restart leasehold && " + START);
      assertProtected(host);
      host.ok("virsh destroy web1");
    }
  }

  private static void bootLeavesTheSocketToItsGroup(DebianHost host) throws Exception {
    host.reboot();
    host.ok("systemctl is-active leasehold.service");
    assertThat(host.ok("stat -c '%A %G' /run/sanlock/sanlock.sock"))
        .isEqualTo("srw-rw---- sanlock\n");
    host.ok("systemctl is-active sanlock.service");
  }

  private static void removalAndInstallationKeepWhoIsInCharge(DebianHost host) throws Exception {
    host.ok("systemctl stop leasehold.service");
    host.until("! systemctl is-active leasehold.service");
    assertThat(host.ok("dpkg -r leasehold")).contains("NEXT GUESTS GET NO LEASES");
    host.ok(START); // virtlockd guards it
    assertThat(host.ok(REINSTALL)).contains("VIRTLOCKD GUARDS RUNNING GUESTS");
    host.until("leasehold status | grep 'NOT PROTECTED: libvirt asks virtlockd'");
    host.ok("virsh destroy web1");
    host.until("/usr/lib/leasehold/take-over");
    host.ok("dpkg -r leasehold");
    assertThat(host.ok(REINSTALL)).doesNotContain("VIRTLOCKD");
    host.ok(START);
    assertProtected(host);
    host.ok("virsh destroy web1");
  }

  /** libvirt 12.8 and later, with its sanlock plugin in place of the lockd driver. */
  private static void thePluginRemembersWhoseLeaseItIs(DebianHost host) throws Exception {
    host.ok("apt-get install -qq -y sanlock libvirt-sanlock");
    host.ok("systemctl stop leasehold.service");
    host.until("! systemctl is-active leasehold.service");
    host.ok("systemctl enable --now leasehold-sanlock.socket");
    host.ok(
        "printf '%s\\n' 'host_id = 1' 'auto_disk_leases = 1' 'check_disk_lease_owner = 1'"
            + " >>/etc/libvirt/qemu-sanlock.conf");
    host.ok("sed -i 's/^lock_manager.*/lock_manager = \"sanlock\"/' /etc/libvirt/qemu.conf");
    host.ok("systemctl restart libvirtd");
    host.ok(START);
    host.until("leasehold status --all | grep -q 'exclusive.*web1'");
    assertThat(host.until("leasehold status --all")).contains("this host        host id 1", "web1");
    host.ok("virsh destroy web1");
    // Without a uuid in its definition it is another guest each time.
    Tool.Result other = host.type(START);
    assertThat(other.code()).as(other.out()).isNotZero();
    assertThat(other.out()).contains("is not owned by domain with UUID");
  }
}
