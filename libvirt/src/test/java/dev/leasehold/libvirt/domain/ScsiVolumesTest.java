// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ScsiVolumesTest {
  @TempDir private Path root;

  private Path place(String path) throws IOException {
    Files.createDirectories(root.resolve(path).getParent());
    return root.resolve(path);
  }

  private void lun(String address, String device) throws IOException {
    Files.createDirectory(place("sys/bus/scsi/devices/" + address + "/block/" + device));
    Files.createSymbolicLink(place("dev/disk/by-path/to-" + device), Path.of("../../" + device));
  }

  private void session(int number, String target, int adapter) throws IOException {
    String session = "sys/class/iscsi_session/session" + number;
    Files.writeString(place(session + "/targetname"), target + "\n");
    Files.createDirectory(place(session + "/device/connection" + number + ":0"));
    Files.createDirectory(place(session + "/device/target" + adapter + ":0:0"));
  }

  @BeforeEach
  void makeHost() throws IOException {
    lun("3:0:2:1", "sdb");
    lun("4:0:0:1", "sdc");
    lun("5:0:0:1", "sdd");
    lun("6:0:0:1", "sde");
    Files.createSymbolicLink(place("dev/disk/by-path/to-sdb-part1"), Path.of("../../sdb1"));
    session(1, "iqn.other", 4);
    session(2, "iqn.san", 5);
    session(3, "iqn.san", 6);
    Files.writeString(place("sys/class/fc_host/host3/node_name"), "0x20000000c9831b4b\n");
    Files.writeString(place("sys/class/fc_host/host3/port_name"), "0x10000000c9831b4b\n");
    String adapter = "devices/pci0000:00/0000:00:1f.2/host3/scsi_host/host3";
    Files.writeString(place("sys/" + adapter + "/unique_id"), "2\n");
    Files.createSymbolicLink(place("sys/class/scsi_host/host3"), Path.of("../../" + adapter));
    Files.writeString(place("sys/block/dm-2/dm/name"), "mpatha\n");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '"',
      textBlock =
          """
          scsi|<adapter name='host3'/>|/dev/disk/by-path|unit:0:2:1|/dev/disk/by-path/to-sdb
          scsi|<adapter name='scsi_host3'/>|/dev|unit:0:2:1|/dev/sdb
          scsi|<adapter type='fc_host' wwnn='20000000c9831b4b' wwpn='10000000C9831B4B'/>|/dev|unit:0:2:1|/dev/sdb
          scsi|<adapter><parentaddr unique_id='2'><address domain='0x0000' bus='0x00' slot='0x1f' function='0x2'/></parentaddr></adapter>|/dev|unit:0:2:1|/dev/sdb
          iscsi|<device path='iqn.san'/>|/dev/disk/by-path|unit:0:0:1|/dev/disk/by-path/to-sdd
          mpath|""|/dev/mapper|dm-2|/dev/mapper/mpatha
          mpath|""|/dev/mapper|dm-3|
          iscsi|<device path='iqn.absent'/>|/dev/disk/by-path|unit:0:0:1|
          scsi|<adapter name='host3'/>|/dev/disk/by-path|unit:0:0:1|
          scsi|<adapter name='host3'/>|/dev/disk/by-id|unit:0:2:1|
          """)
  void aVolumeHasThePathThatLibvirtGivesToQemu(
      String type, String source, String target, String volume, String path) {
    String pool = "<pool type='%s'><source>%s</source><target><path>%s</path></target></pool>";
    assertThat(
            new ScsiVolumes(root)
                .path(XmlElement.parse(pool.formatted(type, source, target)).orElseThrow(), volume))
        .isEqualTo(Optional.ofNullable(path));
  }
}
