// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.io;

import static dev.leasehold.linux.io.Samples.LONG;
import static dev.leasehold.linux.io.Samples.MIB;
import static dev.leasehold.linux.io.Samples.SHORT;
import static dev.leasehold.linux.io.Samples.filled;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import dev.leasehold.linux.io.FaultyCalls.Hang;
import dev.leasehold.linux.io.FaultyCalls.Op;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Outcome;
import dev.leasehold.storage.SeriesAbortedException;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.lang.foreign.ValueLayout;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Transfers that are made one after the other by one thread. */
class SeriesTest {

  @TempDir(factory = BuildDirectory.class)
  Path directory;

  private final FaultyCalls calls = new FaultyCalls();
  private final LinuxStorage storage = new LinuxStorage(calls);
  private BlockStore store;
  private BlockStore other;

  @BeforeEach
  void open() throws IOException, StorageException {
    store = open("lease");
    other = open("other");
  }

  private BlockStore open(String name) throws IOException, StorageException {
    return storage.open(Files.write(directory.resolve(name), filled(MIB, 7)).toString(), LONG);
  }

  @AfterEach
  void closeAll() {
    store.close();
    other.close();
    Samples.until(() -> calls.open().isEmpty());
  }

  private long writes(String outcome) {
    return IoCountsTest.count(storage, "write", outcome);
  }

  /** Writes a sector, then reads it. */
  private static byte there(BlockStore on, long offset, int value) {
    try (Block block = on.block(512)) {
      block.bytes().fill((byte) value);
      assertThat(on.write(offset, block, LONG)).isEqualTo(Outcome.Done.DONE);
      block.bytes().fill((byte) 0);
      assertThat(on.read(offset, block, LONG)).isEqualTo(Outcome.Done.DONE);
      return block.bytes().get(ValueLayout.JAVA_BYTE, 511);
    }
  }

  private static Outcome read(BlockStore from, Duration timeout) {
    try (Block block = from.block(512)) {
      return from.read(0, block, timeout);
    }
  }

  @Test
  void itIsMadeByOneThreadAndReturnsWhatItFound() {
    Set<Thread> threads = ConcurrentHashMap.newKeySet();
    int sum =
        store.series(
            () -> {
              int all = 0;
              for (int i = 1; i <= 4; i++) {
                threads.add(Thread.currentThread());
                all += there(store, 512L * i, i);
              }
              return all;
            },
            LONG);
    assertThat(sum).isEqualTo(10);
    assertThat(threads).hasSize(1).doesNotContain(Thread.currentThread());
    assertThat(writes("done")).isEqualTo(4);
  }

  @Test
  void whatItThrowsReachesTheIssuer() {
    assertThatExceptionOfType(IllegalArgumentException.class)
        .isThrownBy(() ->
            store.series(
                () -> {
                  throw new IllegalArgumentException("of the work");
                },
                LONG))
        .withMessage("of the work");
  }

  @Test
  void aWriteThatHangsIsTheEndOfIt() {
    Hang hang = calls.hangOnce(Op.PWRITE);
    AtomicBoolean continued = new AtomicBoolean();
    CountDownLatch left = new CountDownLatch(1);
    SeriesAbortedException e =
        catchThrowableOfType(
            SeriesAbortedException.class,
            () ->
                store.series(
                    () -> {
                      try (Block block = store.block(512)) {
                        Outcome outcome = store.write(1024, block, SHORT);
                        continued.set(true);
                        return outcome;
                      } finally {
                        left.countDown();
                      }
                    },
                    SHORT));
    assertThat(e).hasMessage("write of 512 bytes at 1024 did not complete in time");
    assertThat(store.unsettledWrites()).isEqualTo(1);
    assertThat(store.awaitWritesSettled(SHORT)).isFalse();
    assertThat(writes("unknown")).isEqualTo(1);
    hang.release();
    assertThat(store.awaitWritesSettled(LONG)).isTrue();
    Samples.until(() -> left.getCount() == 0);
    assertThat(continued).as("what comes after the late transfer is not done").isFalse();
    assertThat(writes("done")).isZero();
  }

  @Test
  void aLaterTransferThatHangsEndsItToo() {
    List<Byte> before = new ArrayList<>();
    Hang[] hang = new Hang[1];
    SeriesAbortedException e =
        catchThrowableOfType(
            SeriesAbortedException.class,
            () ->
                store.series(
                    () -> {
                      before.add(there(store, 0, 1));
                      hang[0] = calls.hangOnce(Op.PREAD);
                      return read(store, SHORT);
                    },
                    SHORT));
    assertThat(before).as("what was done before can be seen").containsExactly((byte) 1);
    assertThat(store.unsettledWrites()).isZero();
    hang[0].release();
  }

  /** If the issuer waited for the deadline of the first transfer, this test would never end. */
  @Test
  @Timeout(value = 2, unit = TimeUnit.MINUTES, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
  void aSlowTransferWithALateDeadlineDoesNotHideTheDeadlineOfTheNext() {
    calls.once(
        Op.PREAD,
        real -> {
          LockSupport.parkNanos(SHORT.multipliedBy(20).toNanos()); // The issuer checks meanwhile.
          return real.getAsLong();
        });
    Hang hang = calls.hangOnce(Op.PREAD);
    assertThatExceptionOfType(SeriesAbortedException.class)
        .isThrownBy(() ->
            store.series(
                () -> List.of(read(store, Duration.ofDays(1)), read(store, SHORT)), SHORT));
    hang.release();
  }

  @Test
  void anotherStoreKeepsItsOwnDeadlines() {
    Hang hang = calls.hangOnce(Op.PREAD);
    Outcome outcome = store.series(() -> read(other, SHORT), SHORT);
    assertThat(outcome).isInstanceOf(Outcome.Unknown.class);
    hang.release();
  }

  @Test
  void oneInsideAnotherIsPartOfIt() {
    byte found = store.series(() -> store.series(() -> there(store, 512, 5), LONG), LONG);
    assertThat(found).isEqualTo((byte) 5);
  }

  @Test
  void aClosedStoreRefusesEachTransfer() {
    store.close();
    Outcome outcome = store.series(() -> read(store, LONG), LONG);
    assertThat(outcome).isInstanceOf(Outcome.Failed.class);
  }
}
