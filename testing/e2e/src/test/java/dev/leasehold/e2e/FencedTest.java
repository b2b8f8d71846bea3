// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.linux.HostName;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.Name;
import dev.leasehold.testkit.Slow;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** {@code leasehold fenced}: somebody says that a host is off. */
@Slow
@Execution(ExecutionMode.CONCURRENT)
class FencedTest {

  @Test
  void theDisksOfADeadHostAreFreeAtOnceAndOneThatLivesAfterAllEndsItsGuests() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      String dir = box.leases().toString();
      Path disk = box.disk("a.img");
      box.run("--disk", disk.toString(), "--", "true").expect(0);
      Cli daemon = box.daemon(List.of(), 7, Sandbox.IO_TIMEOUT, "-w", "0", "-e", "kvm7");
      Cli guest = box.holder(disk);
      Sandbox other = box.otherMachine("two");
      other.pollUntil(text -> text.contains("exclusive"), "status", "--all", "--lease-dir", dir);

      Cli early = other.start("fenced", "kvm7", "--yes", "--lease-dir", dir).expect(75);
      assertThat(early.err()).contains("host kvm7 (host id 7) is alive", "Nothing was changed");
      other.run("--disk", disk.toString(), "--", "true").expect(75);

      daemon.signal("STOP");
      Cli asked = other.start("fenced", "kvm7", "--lease-dir", dir).input("").expect(64);
      assertThat(asked.out()).contains("(host id 7): last heartbeat", "exclusive  7");
      assertThat(asked.err()).contains("there is no terminal to ask", "--yes");

      Cli fenced = other.start("fenced", "kvm7", "--yes", "--lease-dir", dir);
      fenced.awaitOut("are free since");
      other.run("--disk", disk.toString(), "--", "echo", "mine").expect(0);
      fenced.expect(0);

      assertThat(guest.isAlive()).isTrue();
      daemon.signal("CONT");
      guest.code();
      // By what its record says, or by the time that has passed: what it finds first.
      String by = HostName.current();
      daemon.awaitErr("fenced by " + by, "was confirmed as fenced on " + by);
    }
  }

  /** It may be this host: whoever types its own name there has mixed something up. */
  @Test
  void thisHostIsNotOff() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      String dir = box.leases().toString();
      Path disk = box.disk("a.img");
      Cli run = box.run("--disk", disk.toString(), "--", "sleep", "300");
      box.pollUntil(text -> text.contains("sleep"), "status", "--lease-dir", dir);
      Cli refused =
          box.otherMachine("two")
              .start("fenced", HostName.current(), "--yes", "--lease-dir", dir)
              .expect(64);
      assertThat(refused.err()).contains("has the name of this host");
      assertThat(run.isAlive()).isTrue();
    }
  }

  /** The claim may have landed on the delta lease of a host that has lost the storage. */
  @Test
  void theClaimOfAJoinIsNotFreed() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      box.run("--disk", box.disk("a.img").toString(), "--", "true").expect(0);
      byte[] sector = new byte[512];
      Lockspace.record(box.lockspace(), 7)
          .inLeaseholdFormat(Optional.empty())
          .deltaAcquired(7, Name.ofOwner("kvm7"), 5, 1)
          .encode(MemorySegment.ofArray(sector), 0);
      try (FileChannel file = FileChannel.open(box.lockspace(), StandardOpenOption.WRITE)) {
        file.write(ByteBuffer.wrap(sector), Geometry.SECTOR_512.deltaOffset(7));
      }

      Cli refused =
          box.start("fenced", "7", "--yes", "--lease-dir", box.leases().toString()).expect(75);

      assertThat(refused.err()).contains("failed while it joined", "35 minutes");
      assertThat(Lockspace.record(box.lockspace(), 7).isClaim()).isTrue();
    }
  }
}
