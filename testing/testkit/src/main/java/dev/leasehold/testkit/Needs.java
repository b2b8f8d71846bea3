// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.testkit;

import static java.util.Map.entry;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assumptions;

/**
 * Skips a test whose programs are not installed, and names their Debian packages in the form that
 * {@code build/test-summary} reads. A test that needs root has {@link NeedsRoot} instead.
 */
public final class Needs {
  /**
   * Programs are looked up here and not on PATH. An ordinary user's PATH lacks the sbin
   * directories, and a program in another directory may not be the distribution's.
   */
  private static final List<String> DIRECTORIES = List.of("/usr/bin", "/usr/sbin", "/bin", "/sbin");

  /** The Debian package of each program that is not in a package of its own name. */
  private static final Map<String, String> PACKAGES =
      Map.ofEntries(
          entry("apt-ftparchive", "apt-utils"),
          entry("apt-get", "apt"),
          entry("augparse", "augeas-tools"),
          entry("augtool", "augeas-tools"),
          entry("chroot", "coreutils"),
          entry("createrepo_c", "createrepo-c"),
          entry("dpkg-deb", "dpkg"),
          entry("fusermount3", "fuse3"),
          entry("gpg", "gnupg"),
          entry("ip", "iproute2"),
          entry("ldd", "libc-bin"),
          entry("libvirtd", "libvirt-daemon-system"),
          entry("losetup", "mount"),
          entry("man", "man-db"),
          entry("mkfs.ext4", "e2fsprogs"),
          entry("nsenter", "util-linux"),
          entry("pgrep", "procps"),
          entry("promtool", "prometheus"),
          entry("qemu-img", "qemu-utils"),
          entry("qemu-system-x86_64", "qemu-system-x86"),
          entry("rpmbuild", "rpm"),
          entry("rpmsign", "rpm"),
          entry("script", "bsdutils"),
          entry("setpriv", "util-linux"),
          entry("strip", "binutils"),
          entry("swtpm_setup", "swtpm-tools"),
          entry("systemd-analyze", "systemd"),
          entry("systemd-socket-activate", "systemd"),
          entry("tpm2_unseal", "tpm2-tools"),
          entry("unshare", "util-linux"),
          entry("virsh", "libvirt-clients"),
          entry("virt-install", "virtinst"),
          entry("virt-sanlock-cleanup", "libvirt-sanlock"),
          entry("virtlockd", "libvirt-daemon-system"),
          entry("wdmd", "sanlock"),
          entry("xorrisofs", "xorriso"),
          entry("xz", "xz-utils"));

  private Needs() {}

  /** Whether the tests run as root. */
  public static boolean isRoot() {
    return "root".equals(System.getProperty("user.name"));
  }

  /** Whether the build was asked for the tests that are marked as {@link Slow}. */
  public static boolean areSlowTestsWanted() {
    return Boolean.getBoolean("slow") || System.getProperty("test") != null;
  }

  /** Skips the test unless all these programs are installed. */
  public static void programs(String... programs) {
    packages(missingPackages(programs));
  }

  /** Returns the path of a program, and skips the test if it is not installed. */
  public static Path program(String program) {
    programs(program);
    return find(program).orElseThrow();
  }

  /** Skips the test unless C programs can be compiled. */
  public static void compiler() {
    packages(missingCompiler());
  }

  /** Returns the Debian packages that are missing to compile C programs. */
  public static List<String> missingCompiler() {
    return Stream.concat(
            missingPackages("gcc").stream(),
            missingFile("/usr/include/stdio.h", "libc6-dev").stream())
        .toList();
  }

  /** Skips the test unless a file exists that comes with the given Debian package. */
  public static void file(String file, String debianPackage) {
    packages(missingFile(file, debianPackage));
  }

  private static List<String> missingFile(String file, String debianPackage) {
    return Files.exists(Path.of(file)) ? List.of() : List.of(debianPackage);
  }

  /** Skips the test unless this collection of missing Debian packages is empty. */
  public static void packages(Collection<String> missing) {
    if (!missing.isEmpty()) {
      // The benchmarks use this class without JUnit. With a throw statement, the JVM would need
      // JUnit's exception class as soon as it loads this class.
      Assumptions.abort("needs packages: " + String.join(" ", new TreeSet<>(missing)));
    }
  }

  /** Returns the Debian packages of those programs that are not installed. */
  public static List<String> missingPackages(String... programs) {
    return Stream.of(programs)
        .filter(program -> find(program).isEmpty())
        .map(program -> PACKAGES.getOrDefault(program, program))
        .toList();
  }

  /** Looks a program up in the directories of the system. */
  public static Optional<Path> find(String program) {
    return DIRECTORIES.stream()
        .map(directory -> Path.of(directory, program))
        .filter(Files::isExecutable)
        .findFirst();
  }
}
