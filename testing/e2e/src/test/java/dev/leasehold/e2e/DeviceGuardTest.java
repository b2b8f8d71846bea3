// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.ondisk.DeviceLayout;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseFormat;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.lang.foreign.MemorySegment;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.OptionalInt;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Test;

/** {@code why} on a lease device, for which a file stands. */
class DeviceGuardTest {

  private static final long HOST = Geometry.SECTOR_512.deltaOffset(7);

  @Test
  void whyNamesWhoKeepsTheGuardForAsLongAsAStartWaitsForHim() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path device =
          Files.write(box.directory().resolve("device.img"), new byte[8 * DeviceLayout.AREA]);
      ConfFile slow = ConfFile.parse("ours", "io_timeout = 255".getBytes(StandardCharsets.UTF_8));
      new LeaseDirectory(device.toString(), false)
          .store()
          .initialize(
              new LeaseStore.FirstLockspace(UUID.randomUUID(), 255, false, OptionalInt.empty()),
              ConfigFiles.of(slow, ConfFile.empty("theirs")).config(),
              _ -> {});
      String[] why = {"why", "--lease-dir", device.toString(), box.disk("new.img").toString()};
      change(device, HOST, host -> host.deltaAcquired(7, Name.of("kvm7"), 100, 10));
      assertThat(box.start(why).expect(0).out()).contains("is free");

      change(
          device,
          DeviceLayout.guardOffset(0),
          guard -> guard.paxosOwned(1, 7, 1, 100, 7, 1, 100, false, 0));
      assertThat(box.start(why).expect(1).out())
          .startsWith("a start would time out, because no lease can be created")
          .contains("the index of " + device + " is in use on host kvm7 (host id 7)");

      change(device, HOST, host -> LeaseFormat.SANLOCK_5.of(host).deltaDeclaredDead(1, 2, 1));
      assertThat(box.start(why).expect(0).out()).contains("is free");
    }
  }

  private static void change(Path device, long offset, UnaryOperator<LeaderRecord> how)
      throws IOException {
    try (RandomAccessFile file = new RandomAccessFile(device.toFile(), "rws")) {
      byte[] sector = new byte[512];
      file.seek(offset);
      file.readFully(sector);
      MemorySegment bytes = MemorySegment.ofArray(sector);
      how.apply(LeaderRecord.decode(bytes, 0)).encode(bytes, 0);
      file.seek(offset);
      file.write(sector);
    }
  }
}
