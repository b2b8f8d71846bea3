// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.linux.Target;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A made-up sysfs has OCFS2 on a logical volume, on a partition of the device under test. */
class StorageLayersTest {
  private static final String VERSION_8 =
      """
      resource r0 {
          net {
              %s
          }
          _remote_host {
              address			ipv4 10.7.0.2:7789;
          }
          _this_host {
              volume 0 {
                  device			minor 1;
                  disk {
                      %s
                  }
              }
          }
      }
      resource other {
          _this_host {
              volume 0 {
                  device			minor 10;
                  disk {
                      fencing         	resource-and-stonith;
                  }
              }
          }
      }
      """;

  private static final String VERSION_9 =
      """
      resource "r0" {
          options {
              %s
          }
          _this_host {
              node-id			0;
              volume 0 {
                  device			minor 1;
              }
          }
          connection {
              _peer_node_id 1;
              net {
                  %s
              }
          }
          connection {
              _peer_node_id 2;
              net {
                  %s
              }
          }
      }
      """;

  @TempDir Path root;
  private String fileSystem = "";
  private String shown = "";
  private String dryRun = "";

  @BeforeEach
  void stack() throws IOException {
    fileSystem = ((Target.Other) Target.of(root)).fileSystem().toString();
    mount("ocfs2");
    write("proc/drbd", "");
    write("sys/dev/block/" + fileSystem + "/slaves/lower/dev", "259:7");
  }

  private void mount(String type) throws IOException {
    write("proc/self/mountinfo", "2 1 %s / / rw - %s /dev/vg/fs rw".formatted(fileSystem, type));
  }

  private void putOn(String disk, String number) throws IOException {
    write("sys/block/" + disk + "/dev", number);
    write("sys/block/" + disk + "/p1/partition", "1");
    Path numbers = root.resolve("sys/dev/block");
    Files.createSymbolicLink(numbers.resolve("259:7"), root.resolve("sys/block/" + disk + "/p1"));
    Files.createSymbolicLink(numbers.resolve(number), root.resolve("sys/block/" + disk));
  }

  private void write(String file, String text) throws IOException {
    Files.createDirectories(root.resolve(file).resolveSibling(".").normalize());
    Files.writeString(root.resolve(file), text + "\n");
  }

  private StorageLayers layers() {
    return new StorageLayers(
        new DiskFacts(root),
        argv -> Optional.of((argv[0].equals("drbdsetup") ? shown : dryRun).lines().toList()));
  }

  private List<String> refusals() {
    return layers().ofStore(root + "/leases").stream().map(Problem::cause).toList();
  }

  private static String lines(String settings) {
    return settings.replace("; ", ";\n");
  }

  @ParameterizedTest
  @CsvSource({
    "allow-two-primaries\tyes;, '',                            true",
    "allow-two-primaries\tyes;, fencing resource-only;,        true",
    "allow-two-primaries\tyes;, fencing resource-and-stonith;, false",
    "'',                        '',                            false",
  })
  void judgesVersion8(String net, String disk, boolean isRefused) throws IOException {
    putOn("drbd1", "147:1");
    shown = VERSION_8.formatted(net, disk);
    assertThat(refusals()).hasSize(isRefused ? 1 : 0).allMatch(it -> it.contains("resource r0"));
  }

  @ParameterizedTest
  @CsvSource({
    "'', '', '', true",
    "auto-promote no;, '', '', false",
    "auto-promote no;, allow-two-primaries yes;, '', true",
    "'', fencing resource-only;, fencing resource-only;, false",
    "'', allow-two-primaries yes; fencing resource-only;, fencing resource-only;, true",
    "'', allow-two-primaries yes; fencing resource-and-stonith;, '', true",
    "'', allow-two-primaries yes; fencing resource-and-stonith;, fencing resource-and-stonith;,"
        + " false",
    "quorum majority;, allow-two-primaries yes;, '', false",
    "quorum 2;, allow-two-primaries yes;, '', false",
    "quorum 1;, allow-two-primaries yes;, '', true",
    "quorum-minimum-redundancy 2;, '', '', true",
  })
  void judgesVersion9(String options, String first, String second, boolean isRefused)
      throws IOException {
    putOn("drbd1", "147:1");
    shown = VERSION_9.formatted(options, lines(first), second);
    assertThat(refusals()).hasSize(isRefused ? 1 : 0).allMatch(it -> it.contains("resource r0"));
  }

  @Test
  void aResourceThatStandsAloneIsJudgedByItsConfigurationFile() throws IOException {
    putOn("drbd1", "147:1");
    shown = VERSION_8.formatted("", "").replace("_remote_host", "");
    dryRun = "drbdsetup-84 connect r0 ipv4:10.7.0.1:7789 ipv4:10.7.0.2:7789 --protocol=C";
    assertThat(refusals()).isEmpty();
    dryRun += " --allow-two-primaries=yes ";
    assertThat(refusals()).singleElement().asString().contains("allows two primaries");
  }

  @Test
  void settingsThatCannotBeReadAreRefusedExceptBelowALocalFileSystem() throws IOException {
    putOn("drbd1", "147:1");
    assertThat(layers().ofDisk("web", root + "/web.raw"))
        .singleElement()
        .matches(it -> it.cause().matches("disk .* of guest web .* cannot be read"));
    mount("ext4");
    assertThat(layers().ofDisk("web", root + "/web.raw")).isEmpty();
  }

  @Test
  void exclusiveLockIsRefusedOnlyBelowAStore() throws IOException {
    putOn("rbd3", "251:48");
    write("sys/bus/rbd/devices/3/pool", "vms");
    write("sys/bus/rbd/devices/3/pool_ns", "");
    write("sys/bus/rbd/devices/3/name", "leases");
    write("sys/bus/rbd/devices/3/features", "0x000000000000003d");
    assertThat(refusals()).singleElement().asString().contains("RBD image vms/leases");
    assertThat(layers().ofDisk("web", root + "/web.raw")).isEmpty();
    write("sys/bus/rbd/devices/3/features", "0x0000000000000001");
    assertThat(refusals()).isEmpty();
  }
}
