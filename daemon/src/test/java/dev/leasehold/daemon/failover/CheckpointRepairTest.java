// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.libvirt.client.Bitmap;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.domain.Checkpoint;
import dev.leasehold.libvirt.domain.DomainStatus;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CheckpointRepairTest {
  private static final String STATUS =
      """
      <domstatus state='%s' pid='42'><domain type='kvm'><name>web1</name>
      <uuid>00000000-0000-4000-8000-000000000001</uuid><devices><disk><source file='%s'>
      <privateData><nodenames><nodename type='format' name='top'/></nodenames></privateData>
      </source><target dev='vda'/></disk></devices></domain></domstatus>
      """;

  @TempDir Path dir;
  private final List<Bitmap> bitmaps = new ArrayList<>();
  private final List<String> calls = new ArrayList<>();
  private CheckpointRepair repair;

  @BeforeEach
  void connect() throws IOException {
    Files.createDirectory(dir.resolve("web1"));
    Libvirt libvirt =
        (Libvirt)
            Proxy.newProxyInstance(
                Libvirt.class.getClassLoader(),
                new Class<?>[] {Libvirt.class},
                (_, method, arguments) -> {
                  calls.add(method.getName() + (arguments.length > 1 ? " " + arguments[1] : ""));
                  return Map.of("top", bitmaps, "base", List.of(new Bitmap("base", "old", true)));
                });
    repair = new CheckpointRepair(libvirt, dir::resolve, _ -> {});
  }

  private Bitmap bitmap(String name, boolean isInconsistent) throws IOException {
    byte[] header =
        ByteBuffer.allocate(104).putInt(0, 0x514649fb).putInt(4, 3).putLong(88, 1).array();
    Files.write(dir.resolve("image"), header);
    bitmaps.add(new Bitmap("top", name, isInconsistent));
    return bitmaps.getLast();
  }

  private void checkpoint(String name, String drive, String bitmap) throws IOException {
    Files.writeString(
        dir.resolve("web1/" + name + ".xml"),
        new Checkpoint(name, Map.of(drive, bitmap)).toXml(Instant.EPOCH));
  }

  private List<String> poll(String state, boolean hasLeases) {
    calls.clear();
    String status = STATUS.formatted(state, dir.resolve("image"));
    repair.poll(
        List.of(DomainStatus.parse(status, dir).orElseThrow()), _ -> hasLeases, Instant.EPOCH);
    return calls;
  }

  private List<String> poll() {
    return poll("running", true);
  }

  @Test
  void theQemuOfAGuestWithoutBackupsIsNotAsked() {
    assertThat(poll()).isEmpty();
  }

  @Test
  void onlyABrokenBitmapThatNoCheckpointNamesIsRemoved() throws IOException {
    Bitmap unnamed = bitmap("virtnbdbackup.0", true);
    bitmap("named", true);
    checkpoint("daily", "vda", "named");
    bitmap("foreign", false);
    checkpoint("unplugged", "vdb", "unplugged");

    assertThat(poll()).containsExactly("bitmaps", "removeBitmaps " + List.of(unnamed));
  }

  @Test
  void anIntactBitmapOfVirtnbdbackupGetsItsCheckpoint() throws IOException {
    bitmap("virtnbdbackup.3", false);

    assertThat(poll()).hasSize(2);
    assertThat(calls.getLast())
        .startsWith("redefineCheckpoint")
        .contains("<name>virtnbdbackup.3</name>", "name='vda'");
  }

  @Test
  void aCheckpointWithoutItsBitmapIsDroppedWheneverItAppears() throws IOException {
    Files.setLastModifiedTime(dir.resolve("web1"), FileTime.fromMillis(0));
    bitmap("foreign", false);
    assertThat(poll()).containsExactly("bitmaps");
    assertThat(poll()).isEmpty();

    checkpoint("virtnbdbackup.1", "vda", "virtnbdbackup.1");
    assertThat(poll()).containsExactly("bitmaps", "forgetCheckpoint virtnbdbackup.1");
  }

  @Test
  void nothingIsChangedWithoutLeasesOrInAPauseOrBesideAnUnreadableCheckpoint() throws IOException {
    bitmap("daily", true);
    assertThat(poll("running", false)).isEmpty();
    assertThat(poll("paused", true)).isEmpty();

    Files.writeString(dir.resolve("web1/daily.xml"), "<domaincheck");
    assertThat(poll()).isEmpty();
  }
}
