// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cli.Version;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.NeedsRoot;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What is tried before a release, and takes too long for each build: docs/internals/testing.md. */
@NeedsRoot
@Order(1) // This class takes long, so it begins first.
class ReleaseRuns {
  private static final String EARLIER = "leasehold.earlier";

  /** A folder with the packages of the version before. */
  private static Path earlier() {
    String folder = System.getProperty(EARLIER);
    assertThat(folder)
        .as("-D%s=FOLDER names the packages of an earlier version", EARLIER)
        .isNotNull();
    return Path.of(folder);
  }

  /** Puts the packages of the version before into {@code /mnt/share/earlier} of a test's hosts. */
  private static void shareEarlierPackages(Path test) throws Exception {
    Tool.ok(
        "sh",
        "-c",
        "mkdir \"$1\" && cp \"$0\"/*.deb \"$1\"",
        earlier().toString(),
        test + "/share/earlier");
  }

  @Test
  void twoBuildsGiveTheSameBytes(@TempDir Path work) throws Exception {
    Path clone = work.resolve("clone");
    Tool.ok("git", "clone", "--quiet", Tool.SOURCES.toString(), clone.toString());
    ReleaseKey.release(clone, "OLD_JAVA=yes", work.resolve("release"));
    String otherwise = "umask 077; TZ=Asia/Tokyo LC_ALL=C \"$0\"/build/packages \"$1\"/again";
    Tool.ok("sh", "-c", otherwise, Tool.SOURCES.toString(), work.toString());
    // Signatures are inside of these; to take them out rewrites the file.
    Tool.ok(
        "sh",
        "-c",
        "rpmsign --delsign \"$0\"/release/rpm/*.rpm \"$0\"/again/*.rpm",
        work.toString());
    try (Stream<Path> files = Files.list(work.resolve("again"))) {
      List<Path> all = files.toList();
      assertThat(all).hasSize(6);
      for (Path file : all) {
        String name = file.getFileName().toString();
        String kind = name.endsWith(".json") ? "sbom" : name.substring(name.length() - 3);
        assertThat(Files.mismatch(file, work.resolve("release/" + kind + "/" + name)))
            .as(name)
            .isEqualTo(-1);
      }
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"bookworm", "trixie"})
  void aGuestRunsOnThroughUpgradeAndDowngrade(String release) throws Exception {
    Path test = DebianHost.directory("upgrade-" + release, FreshDebianTest.GUEST);
    shareEarlierPackages(test);
    String back = "apt-get install -qq -y --allow-downgrades /mnt/share/earlier/*.deb";
    try (DebianHost host = DebianHost.boot(test, "upgrade", release)) {
      host.ok(back + " && truncate -s 10M /srv/a.img");
      String version = host.ok("leasehold --version");
      host.ok(FreshDebianTest.SETUP + " && " + FreshDebianTest.START);
      String configuration = host.ok("cat /etc/leasehold/leasehold.conf");
      String key = host.ok("leasehold key export");
      FreshDebianTest.underTheGuest(host, FreshDebianTest.INSTALL);
      assertThat(host.ok("cat /etc/leasehold/private/cluster.key")).isEqualTo(key);
      assertThat(host.ok("cat /etc/leasehold/leasehold.conf")).isEqualTo(configuration);
      assertThat(host.ok("leasehold --version")).startsWith(Tool.VERSION);
      // A playbook that runs after the upgrade finds nothing to change.
      host.ok(FreshDebianTest.SETUP.replace("--yes", "--dry-run"));
      if (!release.equals("bookworm")) {
        host.ok("grep -q /usr/lib/jvm/ /proc/$(cat /run/sanlock/sanlock.pid)/maps");
        // As an update of Java leaves it: without a cache that fits.
        host.ok("rm /usr/lib/leasehold/start-*.aot");
        FreshDebianTest.underTheGuest(
            host, "apt-get install -qq -y --reinstall openjdk-25-jre-headless");
      } else {
        theRestartWaitsWhileTheLeasesAreMissing(host);
      }
      host.ok(FreshDebianTest.USES_THE_CACHE);
      FreshDebianTest.underTheGuest(host, back);
      assertThat(host.ok("leasehold key export")).isEqualTo(key);
      assertThat(host.ok("leasehold --version")).isEqualTo(version);
      assertThat(host.ok("ls /usr/lib/leasehold/*.aot").lines()).hasSize(1);
    }
  }

  private static void theRestartWaitsWhileTheLeasesAreMissing(DebianHost host) throws Exception {
    String daemon = host.ok("cat /run/sanlock/sanlock.pid");
    host.ok("mv /srv/leases /srv/gone && rm /usr/lib/leasehold/start-*.aot");
    host.until("sanlock client status -D | grep file_missing");
    assertThat(host.ok("/usr/lib/leasehold/make-cache restart")).contains("STILL WAITS");
    assertThat(host.ok("cat /run/sanlock/sanlock.pid")).isEqualTo(daemon);
    host.ok("mv /srv/gone /srv/leases");
    host.until("systemctl is-active leasehold");
    assertThat(host.ok("cat /run/sanlock/sanlock.pid")).isNotEqualTo(daemon);
  }

  /** The lines of releases.md, in a Debian that is told that it has what the packages need. */
  @Test
  void dnfUpgradesFromTheSignedRepository(@TempDir Path work) throws Exception {
    Needs.programs("dnf", "rpmbuild");
    Path root = Files.createDirectory(work.resolve("root"));
    Tool.ok("tar", "-C", root.toString(), "-xf", DebianHost.base("bookworm").toString());
    Path folder = work.resolve("release");
    Path key = work.resolve("leasehold.asc");
    Files.writeString(key, ReleaseKey.release(Tool.SOURCES, "PACKAGES=" + Tool.TARGET, folder));
    String repository =
        DocumentsTest.blocks("docs/guide/releases.md").stream()
            .filter(block -> block.lines().getLast().startsWith("dnf "))
            .findFirst()
            .orElseThrow()
            .lines()
            .get(1);
    Path repositories = Files.createDirectories(root.resolve("etc/yum.repos.d"));
    Tool.ok(
        "sh",
        "-c",
        repository
            .replace("/mnt/share/leasehold", folder.toString())
            .replace("/etc/pki/rpm-gpg/leasehold.asc", key.toString())
            .replace("/etc/yum.repos.d", repositories.toString()));
    Path system =
        RpmInstallTest.standIn(
            work, "system", 1, "Provides: /bin/sh libc.so.6(GLIBC_2.17)(64bit)\n", List.of());
    dnf(root, "install " + system + " " + earlier() + "/*.rpm");
    String version = inRoot(root, "chroot $0 leasehold --version");
    assertThat(dnf(root, "upgrade")).contains("Key imported successfully", "leasehold-runtime");
    assertThat(inRoot(root, "chroot $0 sh -c '" + FreshDebianTest.USES_THE_CACHE + "'"))
        .startsWith(Tool.VERSION);
    dnf(root, "remove --noautoremove leasehold");
    // Where the distribution has a Java, that one is taken.
    dnf(root, "remove leasehold-runtime");
    Path java =
        RpmInstallTest.standIn(work, "java-25-openjdk-headless", 1, "", List.of()).getParent();
    Tool.ok("createrepo_c", java.toString());
    assertThat(
            dnf(
                root,
                "--repofrompath java,"
                    + java
                    + " --setopt java.gpgcheck=0 install leasehold-"
                    + Version.TEXT))
        .contains("Installing       : java-25-openjdk-headless", "there is no Java 25")
        .doesNotContain("Installing       : leasehold-runtime");
    // The README's command names both packages, and must install the distribution's Java, too.
    dnf(root, "remove leasehold java-25-openjdk-headless");
    String both = Tool.rpm(Control.PROGRAM) + " " + Tool.rpm(Control.RUNTIME);
    assertThat(
            dnf(root, "--repofrompath java," + java + " --setopt java.gpgcheck=0 install " + both))
        .contains("Installing       : java-25-openjdk-headless");
    dnf(root, "--allowerasing install " + earlier() + "/*.rpm");
    assertThat(inRoot(root, "chroot $0 leasehold --version")).isEqualTo(version);
    Tool.ok("rm", "-rf", "--one-file-system", root.toString()); // JUnit would warn of each link
  }

  private static String dnf(Path root, String message) throws Exception {
    return inRoot(root, "dnf -y --releasever 1 --installroot $0 " + message);
  }

  private static String inRoot(Path root, String command) throws Exception {
    return Tool.ok(
        "unshare",
        "--mount",
        "sh",
        "-c",
        "mount -t proc proc $0/proc && " + command,
        root.toString());
  }
}
