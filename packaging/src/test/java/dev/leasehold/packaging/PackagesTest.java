// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cli.Main;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/** What is in the packages, by the tools of the systems they are for. */
@Slow
class PackagesTest {
  private static final Path ROOT = Tool.TARGET.resolve("root");

  /** In both formats; that nothing else is missing is seen by comparing with the tree. */
  private static final List<String> MUST_HAVE =
      List.of(
          "/usr/bin/leasehold",
          "/usr/bin/leasehold-ssh",
          "/usr/lib/leasehold/sbin/sanlock",
          "/usr/lib/leasehold/sbin/virt-sanlock-cleanup",
          "/usr/lib/leasehold/share/man/man8/sanlock.8.gz",
          "/usr/lib/leasehold/share/man/man8/virt-sanlock-cleanup.8.gz",
          "/usr/lib/leasehold/leasehold.jar",
          "/usr/lib/leasehold/leasehold.cdx.json",
          "/usr/lib/leasehold/make-cache",
          "/usr/lib/leasehold/take-over",
          "/usr/lib/leasehold/cancel-stop",
          "/usr/lib/leasehold/give-socket",
          "/usr/lib/leasehold/hide-secrets",
          "/usr/lib/leasehold/restart",
          "/usr/lib/leasehold/before-removal",
          "/usr/lib/leasehold/sanlock.service",
          "/usr/lib/leasehold/sanlock.conf",
          "/usr/lib/leasehold/virtlockd.socket.conf",
          "/usr/lib/leasehold/virtlockd.service.conf",
          "/usr/lib/systemd/system/leasehold.service",
          "/usr/lib/systemd/system/leasehold-sanlock.socket",
          "/usr/lib/systemd/system/leasehold-cleanup.service",
          "/usr/lib/systemd/system/leasehold-cleanup.timer",
          "/usr/lib/leasehold/retry-mounts",
          "/usr/lib/systemd/system/leasehold-mounts.service",
          "/usr/lib/systemd/system/leasehold-watchdog@.service",
          "/usr/lib/systemd/system/wdmd.service.d/50-leasehold-wdmd.conf",
          "/usr/lib/systemd/system.conf.d/50-leasehold.conf",
          "/usr/lib/systemd/sleep.conf.d/50-leasehold-no-sleep.conf",
          "/usr/lib/modprobe.d/leasehold-nfs.conf",
          "/usr/lib/tmpfiles.d/leasehold-nfs.conf",
          "/usr/share/leasehold/leasehold.conf",
          "/usr/share/augeas/lenses/leasehold.aug",
          "/usr/share/cockpit/leasehold/manifest.json",
          "/usr/share/cockpit/leasehold/index.html",
          "/usr/share/leasehold/monitoring/leasehold-alerts.yml",
          "/usr/share/leasehold/monitoring/leasehold-dashboard.json",
          "/usr/share/man/man1/leasehold.1.gz",
          "/usr/share/man/man1/leasehold-run.1.gz",
          "/usr/share/man/man1/leasehold-status.1.gz",
          "/usr/share/man/man1/leasehold-check.1.gz",
          "/usr/share/man/man1/leasehold-cleanup.1.gz",
          "/usr/share/man/man5/leasehold.conf.5.gz",
          "/usr/share/man/man8/leasehold-daemon.8.gz",
          "/usr/share/doc/leasehold/reference/cli.md",
          "/usr/share/doc/leasehold/copyright",
          "/usr/share/doc/leasehold/README.md",
          "/usr/share/doc/leasehold/reference/daemon.md",
          "/usr/share/doc/leasehold/guide/libvirt.md",
          "/usr/share/doc/leasehold/guide/migration.md",
          "/usr/share/doc/leasehold/guide/troubleshooting.md",
          "/usr/share/doc/leasehold/internals/safety.md",
          "/usr/share/doc/leasehold/guide/tutorial.md",
          "/usr/share/bash-completion/completions/leasehold",
          "/usr/share/zsh/site-functions/_leasehold");

  /** Only the .deb has these: what only Debian reads, and names that an RPM may find taken. */
  private static final Set<String> ONLY_ON_DEBIAN =
      Set.of(
          "/usr/share/lintian/overrides/leasehold",
          "/usr/share/doc/leasehold/changelog.gz",
          "/usr/share/lintian/overrides/leasehold-runtime",
          "/usr/share/doc/leasehold-runtime/changelog.gz",
          "/usr/share/zsh/vendor-completions/_leasehold",
          "/usr/sbin/sanlock",
          "/usr/sbin/virt-sanlock-cleanup",
          "/usr/share/man/man8/sanlock.8.gz",
          "/usr/share/man/man8/virt-sanlock-cleanup.8.gz");

  @Test
  void isNotLargerThanItHasToBe() throws Exception {
    Needs.programs("strip");
    assertThat(Files.size(Tool.deb(Control.PROGRAM))).isLessThan(9_200_000);
    // The JVM's library is 24 MiB of this, the JDK's classes 15, with the XML parser.
    long installed = 0;
    for (Stage.Entry entry : new Stage(ROOT, Instant.EPOCH).entries(Control.RUNTIME)) {
      installed += entry.link().isEmpty() && !entry.isDirectory() ? Files.size(entry.file()) : 0;
    }
    assertThat(installed).isLessThan(42L << 20);
  }

  @Test
  void theSbomsNameEachLibraryAndTheRuntime() throws Exception {
    Path home = ROOT.resolve("usr/lib/leasehold");
    String program = Files.readString(home.resolve("leasehold.cdx.json"));
    String pom = Files.readString(Tool.SOURCES.resolve("pom.xml"));
    String version = pom.split("</?prometheus.version>")[1];
    assertThat(program)
        .contains("\"pkg:maven/io.prometheus/prometheus-metrics-core@" + version + "\"")
        .doesNotContain("cpe:", "pkg:maven/dev.leasehold");
    assertThat(Files.readString(ROOT.resolve("usr/share/doc/leasehold/copyright")))
        .as("the licence notice of each library")
        .contains(
            Pattern.compile("pkg:maven/(\\w+\\.\\w+)")
                .matcher(program)
                .results()
                .map(it -> it.group(1))
                .toList());
    String java = Files.readString(home.resolve("jre/release")).split("\"")[1];
    assertThat(Files.readString(home.resolve("jre/leasehold-runtime.cdx.json")))
        .contains("\"cpe:2.3:a:oracle:openjdk:" + java + ":");
  }

  /** TLS is not in the runtime; a provider that is named and missing would fail anywhere. */
  @Test
  void theRuntimeNamesNoProviderThatItHasNot() throws Exception {
    Path settings = ROOT.resolve("usr/lib/leasehold/jre/conf/security/java.security");
    List<String> providers =
        Files.readAllLines(settings).stream()
            .filter(line -> line.startsWith("security.provider."))
            .map(line -> line.substring("security.provider.".length()))
            .toList();
    assertThat(providers).isNotEmpty().noneMatch(line -> line.endsWith("SunJSSE"));
    for (int i = 0; i < providers.size(); i++) {
      assertThat(providers.get(i)).startsWith((i + 1) + "=");
    }
  }

  @Test
  void debHasEverythingOwnedByRoot() throws Exception {
    Needs.programs("dpkg-deb");
    Tool.Result content = Tool.run("dpkg-deb", "-c", Tool.deb(Control.PROGRAM).toString());
    for (String path : MUST_HAVE) {
      assertThat(content.out()).contains(" ." + path + "\n");
    }
    assertThat(content.out()).doesNotContain("/jre/");
    assertThat(content.out().lines()).allMatch(line -> line.contains(" root/root "));
    assertThat(content.out().lines().map(line -> line.substring(0, 10)))
        .containsOnly("drwxr-xr-x", "-rw-r--r--", "-rwxr-xr-x", "lrwxrwxrwx");
    // An upgrade would replace a file of the package, or ask about it.
    assertThat(content.out()).contains(" ./etc/leasehold/\n").doesNotContain(Control.CONFIGURATION);
  }

  @Test
  void lintianFindsNoError() throws Exception {
    Needs.programs("lintian");
    Tool.Result result =
        Tool.run(
            "lintian",
            "--fail-on",
            "error",
            "--no-cfg",
            Tool.deb(Control.PROGRAM).toString(),
            Tool.deb(Control.RUNTIME).toString());
    assertThat(result.out().lines().filter(line -> line.startsWith("E:"))).isEmpty();
    assertThat(result.code()).as(result.out()).isZero();
  }

  @Test
  void rpmIsWhole() throws Exception {
    Needs.programs("rpm");
    String rpm = Tool.rpm(Control.PROGRAM).toString();
    Tool.Result digests = Tool.run("rpm", "-Kv", rpm);
    assertThat(digests.code()).as(digests.out()).isZero();
    Tool.Result list = Tool.run("rpm", "-qp", "--dump", rpm, Tool.rpm(Control.RUNTIME).toString());
    for (String path : MUST_HAVE) {
      assertThat(list.out().lines()).anyMatch(line -> line.startsWith(path + " "));
    }
    assertThat(list.out().lines().map(line -> String.join(" ", columns(line, 4, 5, 6))))
        .containsOnly(
            "0100644 root root", "0100755 root root", "040755 root root", "0120777 root root");
    assertThat(Tool.run("rpm", "-qp", "--configfiles", rpm).out())
        .isEqualTo("/etc/leasehold/leasehold.conf\n");
    String scripts = Tool.run("rpm", "-qp", "--scripts", rpm).out();
    assertThat(scripts).contains("postinstall", "preuninstall", "postuninstall");
  }

  private static List<String> columns(String line, int... numbers) {
    List<String> tokens = List.of(line.split(" "));
    return java.util.Arrays.stream(numbers).mapToObj(tokens::get).toList();
  }

  @Test
  void rpmUnpacksToTheSameFiles(@TempDir Path to) throws Exception {
    Needs.programs("rpm2cpio", "cpio");
    for (Control control : Control.values()) {
      String unpack = "cd " + to + " && rpm2cpio " + Tool.rpm(control) + " | cpio -idm --quiet";
      assertThat(Tool.ok("sh", "-c", unpack)).isEmpty();
    }
    assertSameFiles(to, ONLY_ON_DEBIAN);
  }

  @Test
  void debUnpacksToTheSameFiles(@TempDir Path to) throws Exception {
    Needs.programs("dpkg-deb");
    for (Control control : Control.values()) {
      assertThat(Tool.ok("dpkg-deb", "-x", Tool.deb(control).toString(), to.toString())).isEmpty();
    }
    assertSameFiles(to, Set.of(Control.CONFIGURATION));
  }

  /** What was unpacked is the tree that the packages were made from, without what is named. */
  private static void assertSameFiles(Path unpacked, Set<String> leftOut) throws IOException {
    Set<String> expected = files(ROOT);
    assertThat(expected).containsAll(leftOut);
    expected.removeAll(leftOut);
    assertThat(files(unpacked)).isEqualTo(expected);
    for (String path : expected) {
      Path one = ROOT.resolve(path.substring(1));
      Path other = unpacked.resolve(path.substring(1));
      if (Files.isSymbolicLink(one)) {
        assertThat(Files.readSymbolicLink(other)).as(path).isEqualTo(Files.readSymbolicLink(one));
      } else {
        assertThat(Files.mismatch(one, other)).as(path).isEqualTo(-1);
      }
    }
  }

  /** Files and links, by their paths as installed. */
  private static Set<String> files(Path root) throws IOException {
    try (Stream<Path> all = Files.walk(root)) {
      return all.filter(file -> Files.isSymbolicLink(file) || !Files.isDirectory(file))
          .map(file -> "/" + root.relativize(file))
          .collect(Collectors.toCollection(TreeSet::new));
    }
  }

  @Test
  void rpmlintFindsNoError() throws Exception {
    Needs.programs("rpmlint");
    Path settings = Tool.SOURCES.resolve("packaging/src/main/files/rpm/rpmlint.toml");
    Tool.Result result =
        Tool.run(
            "rpmlint",
            "-c",
            settings.toString(),
            Tool.rpm(Control.PROGRAM).toString(),
            Tool.rpm(Control.RUNTIME).toString());
    assertThat(result.out().lines().filter(line -> line.contains(": E: "))).isEmpty();
    assertThat(result.out()).contains(" 0 errors");
  }

  @Test
  void allPackagesCheckTheHostBeforeTheyChangeIt() throws Exception {
    Needs.programs("dpkg-deb", "rpm");
    String check = Files.readString(Tool.SOURCES.resolve(Control.BEFORE_UPGRADE));
    for (Control control : Control.values()) {
      assertThat(Tool.ok("dpkg-deb", "--info", Tool.deb(control).toString(), "preinst"))
          .startsWith(check);
      assertThat(Tool.ok("rpm", "-qp", "--qf", "%{PREIN}", Tool.rpm(control).toString()))
          .contains(check);
    }
  }

  @Test
  void scriptsAreCorrectShell() throws Exception {
    for (String file :
        List.of(
            "deb/preinst",
            "deb/postinst",
            "deb/prerm",
            "deb/postrm",
            "rpm/post",
            "rpm/preun",
            "rpm/postun",
            "bin/sanlock",
            "bin/virt-sanlock-cleanup",
            "bin/take-over",
            "bin/give-socket",
            "bin/hide-secrets",
            "bin/restart",
            "bin/make-cache",
            "bin/daemon",
            "bin/selinux",
            "bin/leasehold-ssh",
            "bin/before-upgrade",
            "bin/before-removal")) {
      Path path = Tool.SOURCES.resolve("packaging/src/main/files/" + file);
      assertThat(Tool.run("sh", "-n", path.toString()).code()).as(file).isZero();
    }
  }

  /** With Sockets= it would be taken from a virtlockd that is in charge. */
  @Test
  void libvirtsLockSocketIsTakenByTheDropInOnly() throws Exception {
    Path units = Tool.SOURCES.resolve("packaging/src/main/files/systemd");
    assertThat(Files.readString(units.resolve("leasehold.service")).lines())
        .filteredOn(line -> line.startsWith("Sockets="))
        .noneMatch(line -> line.contains("virtlockd"));
    assertThat(Files.readString(units.resolve("virtlockd.socket.conf")))
        .contains("\nService=leasehold.service\n");
  }

  /** Without that bit other hosts lose their leases when the NFS service is restarted. */
  @Test
  void theServiceMaySetTheGroupBitOfLeasesOnNfs() throws Exception {
    Path unit = Tool.SOURCES.resolve("packaging/src/main/files/systemd/leasehold.service");
    assertThat(Files.readString(unit).lines())
        .noneMatch(line -> line.matches("RestrictSUIDSGID=(yes|true|on|1)"))
        .anyMatch(line -> line.matches("CapabilityBoundingSet=.*\\bCAP_FSETID\\b.*"));
  }

  @Test
  void systemdAcceptsTheUnits() throws Exception {
    Needs.programs("systemd-analyze");
    Path units = ROOT.resolve("usr/lib/systemd/system");
    Path copies = Files.createTempDirectory(Tool.TARGET, "units-");
    try (Stream<Path> all = Files.list(units)) {
      for (Path unit : all.filter(Files::isRegularFile).toList()) {
        // The programs are not installed on the machine that builds.
        String text =
            Files.readString(unit)
                .replaceAll("ExecStart=(/usr/.../leasehold)", "ExecStart=" + ROOT + "$1")
                .replaceAll("(?m)^Documentation=.*$", "");
        Files.writeString(copies.resolve(unit.getFileName()), text);
      }
    }
    for (String unit :
        List.of(
            "leasehold.service",
            "leasehold-sanlock.socket",
            "leasehold-cleanup.timer",
            "leasehold-mounts.service",
            "leasehold-watchdog@.service",
            "leasehold-cleanup.service")) {
      Tool.Result result =
          Tool.run("systemd-analyze", "verify", "--man=no", copies.resolve(unit).toString());
      // Older ones than 254 say that they do not know that key, and go on.
      assertThat(result.out().lines().filter(line -> line.contains("leasehold")))
          .allMatch(line -> line.contains("Unknown key 'FileDescriptorStorePreserve'"));
    }
    Tool.Result security =
        Tool.run(
            "systemd-analyze",
            "security",
            "--offline=yes",
            "--threshold=48",
            copies.resolve("leasehold.service").toString());
    assertThat(security.code()).as(security.out()).isZero();
    assertThat(Files.readString(Tool.SOURCES.resolve("docs/reference/daemon.md")))
        .contains("says 4.8 (OK)", "`systemd-analyze security leasehold.service`");
    Tool.run("rm", "-rf", copies.toString());
  }

  @Test
  void manPagesRenderWithoutWarnings() throws Exception {
    Needs.programs("man", "groff");
    try (Stream<Path> pages = Files.walk(ROOT.resolve("usr/share/man"))) {
      for (Path page : pages.filter(Files::isRegularFile).toList()) {
        Tool.Result result =
            Tool.run(
                "sh",
                "-c",
                "MANROFFSEQ= MANWIDTH=80 man --warnings -E UTF-8 -l -Tutf8 -Z \"$1\" 2>&1"
                    + " >/dev/null",
                "sh",
                page.toString());
        assertThat(result.out()).as(page.toString()).isEmpty();
      }
    }
  }

  @Test
  void everyCommandHasAManPageAndCompletion() throws Exception {
    String bash = Files.readString(ROOT.resolve("usr/share/bash-completion/completions/leasehold"));
    var pages =
        new ManPages(Tool.SOURCES, new Release("1", Instant.EPOCH, Release.Machine.current()))
            .all();
    for (CommandLine command : Main.model().getSubcommands().values()) {
      CommandSpec spec = command.getCommandSpec();
      String page =
          pages.entrySet().stream()
              .filter(entry -> entry.getKey().startsWith("leasehold-" + spec.name() + "."))
              .findFirst()
              .orElseThrow()
              .getValue();
      assertThat(bash).contains("=(" + spec.name() + ")");
      for (OptionSpec option : spec.options().stream().filter(it -> !it.hidden()).toList()) {
        assertThat(page).contains(option.longestName().replace("-", "\\-"));
        assertThat(bash).contains("'" + option.longestName() + "'");
      }
    }
    assertThat(pages.get("leasehold.1")).contains("LEASE_BUSY", "LEASEHOLD_STATE_DIR");
  }

  @Test
  void completionCompletes() throws Exception {
    Needs.programs("bash");
    Path script = ROOT.resolve("usr/share/bash-completion/completions/leasehold");
    assertThat(complete(script, "leasehold ru")).isEqualTo("run");
    assertThat(complete(script, "leasehold run --identity ")).isEqualTo("path canonical");
    assertThat(complete(script, "leasehold why --no")).isEqualTo("--no-wait");
  }

  private static String complete(Path script, String line) throws Exception {
    String code =
        ". \"$1\"; COMP_WORDS=($2); [[ $2 == *' ' ]] && COMP_WORDS+=('');"
            + " COMP_CWORD=$((${#COMP_WORDS[@]} - 1)); _leasehold; echo -n \"${COMPREPLY[*]}\"";
    return Tool.run("bash", "-c", code, "bash", script.toString(), line).out();
  }

  @Test
  void zshCompletionIsCorrect() throws Exception {
    Needs.programs("zsh");
    Path script = ROOT.resolve("usr/share/zsh/site-functions/_leasehold");
    String code =
        "autoload $1; compadd() { print $@ }; words=(leasehold run --identity ''); CURRENT=4;"
            + " _leasehold";
    assertThat(Tool.ok("zsh", "-c", code, "zsh", script.toString())).isEqualTo("path canonical\n");
    assertThat(Tool.run("zsh", "-c", "print -l $fpath").out().lines())
        .as("where this system's zsh looks")
        .anyMatch(directory -> Files.exists(ROOT.resolve(directory.substring(1) + "/_leasehold")));
  }

  /** So it is between an update of Java and the new cache: scripts read what commands print. */
  @Test
  void aCacheThatDoesNotFitIsLeftAsideSilently() throws Exception {
    String option = "LEASEHOLD_JAVA_OPTS=-XX:AOTCache=" + ROOT + "/usr/lib/leasehold/leasehold.jar";
    String said = Tool.ok("env", option, ROOT + "/usr/bin/leasehold", "--version");
    assertThat(said).startsWith(Tool.VERSION).hasLineCount(2);
  }
}
