// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Slow;
import java.io.IOException;
import java.io.InputStream;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** Renewals and the stop of holders depend on no thread and no lock that reads outside input. */
@Execution(ExecutionMode.CONCURRENT)
@Slow
class BlockedDaemonTest {
  private static final int SECTOR = 512;

  private static byte[] recordOfHost1(Sandbox box) {
    try (InputStream in = Files.newInputStream(box.lockspace())) {
      return in.readNBytes(SECTOR);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Test
  void aDaemonWhoseOtherThreadsHangRenewsAndThenStopsItsGuest() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      GuestHost host = GuestHost.of(box, "host_id = 1");
      Path running = Files.createDirectories(box.libvirt().resolve("running"));
      Cli daemon =
          box.startMain(BlockedDaemon.class, "daemon", "--leases", "" + host.configuration());
      daemon.awaitErr("ready");
      Process guest = host.stubborn();
      assertThat(host.start("web", guest, box.disk("a.img"))).isEmpty();
      assertThat(host.start("web", guest, box.disk("b.img"))).isEmpty();

      daemon.send("");
      daemon.awaitOut("blocked");
      Files.writeString(running.resolve("web.xml"), "<domstatus/>"); // Its readers hang.
      for (int renewals = 0; renewals < 2; renewals++) {
        byte[] before = recordOfHost1(box);
        daemon.await("a renewal", () -> !Arrays.equals(recordOfHost1(box), before));
      }
      assertThat(guest.isAlive()).isTrue();

      // The record is damaged right after a renewal, so the next renewal finds that.
      try (RandomAccessFile lockspace = new RandomAccessFile(box.lockspace().toFile(), "rwd")) {
        lockspace.write(new byte[SECTOR]);
      }
      daemon.await("the end of the guest", () -> !guest.isAlive());
      // The lockspace is left only after the watchdog has been disarmed.
      daemon.awaitErr("left lockspace");
    }
  }
}
