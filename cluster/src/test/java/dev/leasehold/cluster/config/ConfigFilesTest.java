// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.config.ConfFile.Syntax;
import dev.leasehold.ondisk.Name;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ConfigFilesTest {
  private static ConfigFiles read(String ours, String original) throws ConfException {
    return ConfigFiles.of(
        file("l.conf", ours, Syntax.LEASEHOLD), file("q.conf", original, Syntax.LIBVIRT));
  }

  private static ConfFile file(String name, String text, Syntax syntax) throws ConfException {
    return ConfFile.parse(name, text.getBytes(StandardCharsets.UTF_8), syntax);
  }

  private static LeaseholdConfig config(String ours) throws ConfException {
    return read(ours, "").config();
  }

  @Test
  void defaults() throws ConfException {
    assertThat(config(""))
        .isEqualTo(
            new LeaseholdConfig(
                true,
                "/var/lib/libvirt/sanlock",
                OptionalInt.empty(),
                false,
                10,
                OptionalInt.empty(),
                OptionalInt.empty(),
                LostLeaseAction.POWEROFF,
                40,
                WatchdogChoice.AUTO,
                "/dev/watchdog",
                60,
                Optional.empty(),
                14,
                Optional.of("/run/sanlock/sanlock.sock"),
                Optional.of("/run/libvirt/virtlockd-sock"),
                "qemu:///system",
                Optional.empty(),
                List.of(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                List.of(),
                new RestartPolicy(RestartPolicy.Scope.NONE, List.of(), 1024),
                List.of(),
                OutageSettings.DEFAULT,
                MaintenanceSettings.DEFAULT));
  }

  @Test
  void aMissingKeyIsLookedUpInTheOriginalsFile() throws ConfException {
    ConfigFiles files =
        read("io_timeout = 5\n", "host_id = 7\nio_timeout = 20\ndisk_lease_dir = \"/srv/l/\"\n");
    assertThat(files.config().ioTimeout()).isEqualTo(5);
    assertThat(files.config().hostId()).hasValue(7);
    assertThat(files.config().diskLeaseDir()).isEqualTo("/srv/l");
    assertThat(files.config().lockspacePath()).isEqualTo("/srv/l/__LIBVIRT__DISKS__");
    assertThat(files.place(Key.HOST_ID)).hasValue("q.conf:1");
    assertThat(files.place(Key.USER)).isEmpty();
    assertThat(files.remarks())
        .containsExactly("q.conf:2: io_timeout is ignored: l.conf:1 overrides it");
  }

  @Test
  void everyKey() throws ConfException {
    LeaseholdConfig config =
        config(
            """
            auto_disk_leases = 0; disk_lease_dir = '/l'; host_id = 2000
            require_lease_for_disks = 0; io_timeout = 1; user = "root"; group = "+7"
            lost_lease_action = "kill"
            grace_period = 30; watchdog = "wdmd"; watchdog_device = "/dev/w"
            watchdog_fire_timeout = 30; host_name = "kvm1"; min_hosts = 3
            sanlock_socket = ""; virtlockd_socket = "/v"; libvirt_uri = "x:///"
            fence_command = "off $LEASEHOLD_HOST"; notify_command = 'mail "$LEASEHOLD_TEXT"'
            fence_hosts = "kvm* db1"; local_directories = " /images  /a,b"
            restart_guests = "autostart"; restart_first = "dns db*"; restart_reserve = 0
            restart_wait = 90; memory_overcommit = 150; notify_mail = "ops@example.org"
            migration_stream = "plain"
            reboot_wait = 0; migrate_uri = "qemu+tls://{host}/system"; migrate_options = "--tls a,b"
            metrics_listen = "[::1]:9600"; metrics_names = "kvm1 kvm1.example"
            """);
    assertThat(config)
        .isEqualTo(
            new LeaseholdConfig(
                false,
                "/l",
                OptionalInt.of(2000),
                false,
                1,
                OptionalInt.of(0),
                OptionalInt.of(7),
                LostLeaseAction.KILL,
                30,
                WatchdogChoice.WDMD,
                "/dev/w",
                30,
                Optional.of("kvm1"),
                3,
                Optional.empty(),
                Optional.of("/v"),
                "x:///",
                Optional.of("off $LEASEHOLD_HOST"),
                List.of("kvm*", "db1"),
                Optional.of("ops@example.org"),
                Optional.of("mail \"$LEASEHOLD_TEXT\""),
                Optional.of("[::1]:9600"),
                List.of("kvm1", "kvm1.example"),
                new RestartPolicy(
                    RestartPolicy.Scope.AUTOSTART,
                    List.of("dns", "db*"),
                    Duration.ofSeconds(90),
                    0,
                    150),
                List.of("/images", "/a,b"),
                OutageSettings.DEFAULT,
                new MaintenanceSettings(
                    Duration.ZERO, "qemu+tls://{host}/system", List.of("--tls", "a,b"), true)));
    assertThat(config.fileMode()).isEqualTo(0660);
    assertThat(config("").fileMode()).isEqualTo(0600);
  }

  /** What is in the lockspace anybody may have written who can write there. */
  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '%',
      value = {
        "%% | kvm7 |",
        "%% | KVM07 |",
        "%% | kvm | fence_hosts = 'kvm* kvm'",
        "%% | kvm7.lan | fence_hosts = 'kvm* kvm7.lan'",
        "%% | kvm7x | fence_hosts",
        "%% | victim | fence_hosts = 'kvm* victim'",
        "%% | x' y | give it a name of letters and digits",
        "%% | 0123456789abcdef.kvm7.a-long-domain.example.org | host_name",
        "fence_hosts = 'db web*.lan' | db |",
        "fence_hosts = 'db web*.lan' | 0123456789abcdef.web3.lan |",
        "fence_hosts = 'db web*.lan' | web3xlan | fence_hosts",
        "fence_hosts = 'db web*.lan' | kvm7 | fence_hosts = 'db web*.lan kvm7'",
        "host_name = '10.0.0.2' | 10.0.0.3 | fence_hosts = '*.0.0.2 10.0.0.3'",
        "host_name = 'node1.rack2' | node5.rack2 |",
        "host_name = 'node1.rack2' | node1.rack3 | fence_hosts"
      })
  void aHostIsSwitchedOffOnlyIfThisSiteHasNamedIt(String ours, String signed, String why)
      throws ConfException {
    assertThat(config(ours).unfenced(List.of(Name.ofOwner(signed)), "kvm1").orElse(""))
        .contains(why == null ? "" : why)
        .matches(message -> message.isEmpty() == (why == null));
  }

  @Test
  void newLeasesAreSmallUnlessMoreHostsAreToCome() throws ConfException {
    assertThat(config("").minHosts()).isEqualTo(14);
    assertThat(config("min_hosts = 2000").minHosts()).isEqualTo(2000);
  }

  @Test
  void withoutAutomaticLeasesOneIsRequired() throws ConfException {
    assertThat(config("auto_disk_leases = 0").requireLeaseForDisks()).isTrue();
    assertThat(config("auto_disk_leases = 1").requireLeaseForDisks()).isFalse();
    assertThat(config("host_id = \"auto\"").hostId()).isEmpty();
    assertThat(config("host_id = 0").hostId()).isEmpty();
  }

  @ParameterizedTest
  @CsvSource(
      quoteCharacter = '`',
      delimiter = '|',
      value = {
        "auto_disk_leases = maybe | auto_disk_leases = \"maybe\": expected yes or no (1 or 0)",
        "auto_disk_leases = 2 | auto_disk_leases = 2: expected yes or no (1 or 0)",
        "auto_disk_leases = -0 | auto_disk_leases = 0: expected yes or no (1 or 0)",
        "host_id = 2001 | host_id = 2001: expected a number from 0 to 2000, or \"auto\"",
        "host_id = -1 | host_id = -1: expected a number from 0 to 2000, or \"auto\"",
        "host_id = 3m | host_id = \"3m\": expected a number from 0 to 2000, or \"auto\"",
        "io_timeout = 256 | io_timeout = 256: expected 0 to 255 seconds, or a time with s, m or h",
        "reboot_wait = 2d | reboot_wait = \"2d\": expected 0 to 86400 seconds, or a time with s, m"
            + " or h",
        "fence_command = [\"secret\"] | fence_command: expected a string",
        "fence_command = true | expecting a value; accepted is a number, a string in quotes, or a"
            + " list in [ ]",
        "disk_lease_dir = /srv/a#b | expecting a value; accepted is a number, a string in quotes,"
            + " or a list in [ ]",
        "disk_lease_dir = 3 | disk_lease_dir = 3: expected an absolute path",
        "disk_lease_dir = \"l\" | disk_lease_dir = \"l\": expected an absolute path",
        "disk_lease_dir = [\"/l\"] | disk_lease_dir = [\"/l\"]: expected an absolute path",
        "user = \"nobody2\" | user = \"nobody2\": this host has no such user; expected a name,"
            + " \"+NUMBER\" or a number in quotes",
        "group = \"+x\" | group = \"+x\": this host has no such group; expected a name, \"+NUMBER\""
            + " or a number in quotes",
        "local_directories = \"/a, b\" | local_directories = \"/a, b\": expected a list of absolute"
            + " paths",
        "user = 5 | user = 5: expected a string",
        "lost_lease_action = \"pause\" | lost_lease_action = \"pause\": expected \"poweroff\","
            + " \"kill\"",
        "watchdog_fire_timeout = 60; grace_period = 61"
            + " | grace_period = 61 is longer than watchdog_fire_timeout, 60: the host"
            + " would be reset first",
        "min_hosts = 0 | min_hosts = 0: expected a number from 1 to 2000",
        "min_hosts = 2001 | min_hosts = 2001: expected a number from 1 to 2000",
        "metrics_listen = \"9600\" | metrics_listen = \"9600\": expected \"HOST:PORT\","
            + " \"unix:PATH\" or \"\"",
        "sanlock_socket = \"s\" | sanlock_socket = \"s\": expected an absolute path of at most 107"
            + " bytes that ends in /sanlock.sock, where clients expect it, or \"\" for none",
        "host_idd = 1 | unknown key host_idd; did you mean host_id?",
        "host_id = 1;host_id = 1 | host_id is set already in line 2; remove one of the two",
      })
  void anErrorNamesFileLineKeyAndWhatIsAccepted(String text, String message) {
    assertThatThrownBy(() -> config("# one\n" + text))
        .isInstanceOf(ConfException.class)
        .hasMessage("l.conf:2: " + message);
  }

  /** The file is libvirt's, and a new libvirt has new keys. */
  @Test
  void anUnknownKeyInTheOriginalsFileIsRemarked() throws ConfException {
    ConfigFiles files =
        read("", "wibble = 1\nhost_id = 3\nwatchdog = \"none\"\nfuture = [ \"a\", 1 ]\n");
    assertThat(files.config().hostId()).hasValue(3);
    assertThat(files.config().watchdog()).isEqualTo(WatchdogChoice.AUTO);
    assertThat(files.remarks())
        .hasSize(3)
        .contains(
            "q.conf:1: it has no effect here: unknown key wibble; the keys are auto_disk_leases,"
                + " disk_lease_dir, host_id, require_lease_for_disks, io_timeout, user, group",
            "q.conf:3: it has no effect here: the key watchdog belongs in leasehold.conf:"
                + " libvirt's plugin has no such key");
  }

  @Test
  void whatThePluginDoesByItselfIsItsOwnBusiness() throws ConfException {
    for (String value : new String[] {"0", "1", "\"odd\""}) {
      assertThat(read("", "check_disk_lease_owner = " + value).remarks()).isEmpty();
    }
  }

  @Test
  void whatTheOriginalLivesWithIsRemarked() throws ConfException {
    ConfigFiles files =
        read("", "host_id = 3\nhost_id = 4\nignore_readonly_and_shared_disks = 1\n");
    assertThat(files.config().hostId()).hasValue(3);
    assertThat(files.remarks())
        .containsExactly(
            "q.conf:2: host_id is ignored: the key is set already in line 1",
            "q.conf:3: ignore_readonly_and_shared_disks is obsolete and has no effect; remove the"
                + " line");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '`',
      value = {
        "reboot_wait = 2m | reboot_wait = 120",
        "reboot_wait = 1 h 30 min # patch day | reboot_wait = 5400",
        "reboot_wait = '2m'; host_id = '3' | reboot_wait = 120; host_id = 3",
        "restart_reserve = 2G;memory_overcommit = 150% | restart_reserve = 2048;memory_overcommit ="
            + " 150",
        "auto_disk_leases = No | auto_disk_leases = 0",
        "watchdog = None; disk_lease_dir = /srv/l | watchdog = 'none'; disk_lease_dir = '/srv/l'",
        "local_directories = '/a, /b' | local_directories = ['/a', '/b']",
        "restart_first = 'Windows 11, db' | restart_first = ['Windows 11', 'db']"
      })
  void valuesAreReadAsPeopleTypeThem(String typed, String plain) throws ConfException {
    assertThat(config(typed)).isEqualTo(config(plain)).isNotEqualTo(config(""));
    assertThat(config("\uFEFF\r\n" + typed + "\r\n")).isEqualTo(config(plain));
  }

  @Test
  void aBlankFileSetsNothing() throws ConfException {
    assertThat(read(" \r\n\n", "").setAnything()).isFalse();
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '`',
      value = {
        "auto_disk_leases = yes | 1 or 0",
        "auto_disk_leases = 'yes' | write 1",
        "io_timeout = 5s | no units",
        "io_timeout = 5 s | no units",
        "\uFEFFhost_id = 1 | byte order mark",
        "` ` | only blank lines"
      })
  void whatLibvirtRefusesInItsFileIsRefusedWithItsCause(String text, String cause) {
    assertThatThrownBy(() -> read("", text)).hasMessageContainingAll("q.conf:1", cause);
  }

  @Test
  void aValueInAnotherEncodingIsNotGuessed() {
    byte[] latin1 = "disk_lease_dir = '/Müller'".getBytes(StandardCharsets.ISO_8859_1);
    assertThatThrownBy(() -> ConfigFiles.of(ConfFile.empty("l"), ConfFile.parse("q", latin1)))
        .hasMessageContaining("q:1: disk_lease_dir has text that is not UTF-8");
    byte[] utf16 = "host_id = 1".getBytes(StandardCharsets.UTF_16);
    assertThatThrownBy(() -> ConfFile.parse("l", utf16, Syntax.LEASEHOLD))
        .hasMessageContaining("UTF-16");
  }

  @Test
  void aRetiredKeyChangesNothing() throws ConfException {
    ConfigFiles files = read("lease_identity = \"device\"", "");
    assertThat(files.config()).isEqualTo(config(""));
    assertThat(files.remarks()).singleElement().asString().contains("l.conf:1", "no longer needed");
  }

  @Test
  void theKeysThatVersion050HasIgnoredAreStillIgnored() throws ConfException {
    ConfigFiles files = read("fast_failover = 1\nmax_hosts = 8\nprotect_backing_files = 0", "");
    assertThat(files.config()).isEqualTo(config(""));
    assertThat(files.remarks()).hasSize(3).allMatch(remark -> remark.endsWith("remove the line"));
  }

  @Test
  void aFileThatWasNamedMustExist() {
    assertThatThrownBy(() -> ConfigFiles.readNamed(Path.of("/no/such.conf"), Path.of("/no/q.conf")))
        .hasMessage("/no/such.conf: there is no such file");
  }

  @Test
  void theCommandsMayBeInAPrivateFileWhichSetsNothingElse(@TempDir Path etc) throws Exception {
    Path ours =
        Files.writeString(
            etc.resolve("l.conf"), "notify_command = 'old'\nfence_command = 'fence'\n");
    Path hidden =
        Files.writeString(etc.resolve("l.conf.private"), "notify_command = 'tell TOKEN'\n");
    ConfigFiles files = ConfigFiles.read(ours, etc.resolve("q.conf"));
    assertThat(files.config().notifyCommand()).contains("tell TOKEN");
    assertThat(files.config().fenceCommand()).contains("fence");
    assertThat(files.remarks()).singleElement().asString().contains("l.conf:1", "is ignored");

    Files.writeString(hidden, "io_timeout = 3\n");
    assertThatThrownBy(() -> ConfigFiles.read(ours, etc.resolve("q.conf")))
        .hasMessageContaining("io_timeout belongs in leasehold.conf");
  }
}
