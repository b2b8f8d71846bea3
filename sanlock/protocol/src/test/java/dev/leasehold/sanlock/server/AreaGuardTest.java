// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.outage.Respite;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Outcome;
import java.lang.foreign.MemorySegment;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A lease that host 2 has held since its fifth join: may it be written over? */
class AreaGuardTest {
  private static final int AREA = 1 << 20;

  @TempDir Path dir;
  private final Scripted engine = new Scripted();
  private BlockStore store;

  @BeforeEach
  void hold() throws Exception {
    byte[] bytes = new byte[2 * AREA];
    LeaderRecord.freshPaxos(Name.of("S"), Name.of("r"), Geometry.SECTOR_512, 0)
        .paxosOwned(1, 2, 5, 99, 2, 5, 99, false, 0)
        .encode(MemorySegment.ofArray(bytes), 0);
    Path file = Files.write(dir.resolve("lease"), bytes);
    store = new LinuxStorage().open(file.toString(), Duration.ofSeconds(30));
  }

  @AfterEach
  void close() {
    store.close();
  }

  private ErrorCode result(BlockStore at, long offset) {
    try {
      new AreaGuard(engine.manager()).check(at, offset, AREA);
      return ErrorCode.OK;
    } catch (LeaseException e) {
      return e.code();
    }
  }

  private void joined(long generation, HostState state) {
    HostView host =
        new HostView(
            2,
            2,
            generation,
            Name.of("hostB"),
            99,
            1,
            1,
            2,
            1,
            0,
            state,
            false,
            false,
            60,
            Respite.NONE);
    engine.on("find", arguments -> Optional.of(Scripted.lockspace("S")));
    engine.on("hosts", arguments -> List.of(host));
  }

  private ErrorCode seen(long generation, HostState state) {
    joined(generation, state);
    return result(store, 0);
  }

  @Test
  void aHostMayHaveJoinedSinceItWasLookedAt() {
    assertThat(seen(0, HostState.FREE)).as("never seen").isEqualTo(ErrorCode.EBUSY);
    assertThat(seen(4, HostState.FREE)).as("had left").isEqualTo(ErrorCode.EBUSY);
    assertThat(seen(4, HostState.DEAD)).as("was dead").isEqualTo(ErrorCode.EBUSY);
    assertThat(seen(5, HostState.FAIL)).isEqualTo(ErrorCode.EBUSY);
    assertThat(seen(5, HostState.DEAD)).isEqualTo(ErrorCode.OK);
    assertThat(seen(5, HostState.FREE)).isEqualTo(ErrorCode.OK);
    assertThat(seen(6, HostState.LIVE)).as("joined again").isEqualTo(ErrorCode.OK);
  }

  @Test
  void aPartOfALeaseIsALeaseToo() {
    joined(5, HostState.LIVE);
    assertThat(result(store, 512)).isEqualTo(ErrorCode.EBUSY);
    assertThat(result(store, AREA)).isEqualTo(ErrorCode.OK);
  }

  /** The next attempt may succeed, and that would be the write. */
  @Test
  void whatCannotBeReadMayBeHeld() {
    for (ErrorCode code :
        List.of(
            ErrorCode.ESTALE,
            ErrorCode.EAGAIN,
            ErrorCode.ENOMEM,
            ErrorCode.EMFILE,
            ErrorCode.EIO,
            ErrorCode.ENODEV)) {
      assertThat(result(failing(-code.number()), 0)).isEqualTo(code);
    }
    assertThat(result(failing(Outcome.Failed.SHORT), 0)).as("the end").isEqualTo(ErrorCode.OK);
  }

  private BlockStore failing(int errno) {
    return (BlockStore)
        Proxy.newProxyInstance(
            BlockStore.class.getClassLoader(),
            new Class<?>[] {BlockStore.class},
            (self, method, arguments) ->
                method.getName().equals("read")
                    ? new Outcome.Failed(errno, "read")
                    : method.invoke(store, arguments));
  }
}
