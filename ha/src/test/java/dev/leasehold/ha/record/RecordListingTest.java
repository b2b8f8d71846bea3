// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.state.Records;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

class RecordListingTest {
  private final Semaphore begun = new Semaphore(0);
  private final Semaphore answers = new Semaphore(0);

  @Test
  @Timeout(value = 120, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
  void aDaemonDoesNotWaitForASlowChangeMarkAndMarksALaterChangeAgain() throws InterruptedException {
    RecordListing listing = new RecordListing(new SlowWrites());
    listing.reuse(() -> 0, new BackgroundMark());

    listing.announceChange();
    begun.acquire();
    listing.announceChange();
    answers.release(2);

    assertThat(begun.tryAcquire(1, TimeUnit.MINUTES)).isTrue();
  }

  /** An empty directory in which each write waits for an answer. */
  private final class SlowWrites implements Records {
    @Override
    public void replace(String name, byte[] content) {
      begun.release();
      answers.acquireUninterruptibly();
    }

    @Override
    public Optional<byte[]> read(String name) {
      return Optional.empty();
    }

    @Override
    public boolean rename(String from, String to) {
      return false;
    }

    @Override
    public void remove(String name) {}

    @Override
    public List<String> names(String prefix) {
      return List.of();
    }

    @Override
    public String describe(String name) {
      return name;
    }
  }
}
