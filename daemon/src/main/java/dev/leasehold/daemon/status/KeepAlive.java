// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.status;

import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.report.status.ReportMaker;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/**
 * Sends spaces to a client while its answer is being made, so that the client can tell a busy
 * daemon from one that hangs. A timer sends them, because on an overloaded host the thread that
 * makes the answer may compute for seconds without a break. Thread-safe.
 */
final class KeepAlive implements ReportMaker.Client, AutoCloseable {
  static final Duration INTERVAL = Duration.ofMillis(500);

  private static final ScheduledExecutorService TIMER =
      Executors.newSingleThreadScheduledExecutor(
          Thread.ofPlatform().daemon().name("leasehold-keep-alive").factory());

  private final StreamConnection client;
  private final Duration maxWork;
  private final Future<?> task;

  // This object's monitor guards the following fields.
  private long lastProgress = System.nanoTime();
  private Optional<IOException> failure = Optional.empty();
  private boolean isClosed;

  /**
   * Begins to send spaces.
   *
   * @param maxWork the spaces end if {@link #keepWaiting} is not called for this long, so that no
   *     client waits forever for a thread that hangs
   */
  KeepAlive(StreamConnection client, Duration maxWork) {
    this.client = client;
    this.maxWork = maxWork;
    long millis = INTERVAL.toMillis();
    this.task = TIMER.scheduleWithFixedDelay(this::send, millis, millis, TimeUnit.MILLISECONDS);
  }

  private synchronized void send() {
    if (isClosed || System.nanoTime() - lastProgress > maxWork.toNanos()) {
      return;
    }
    try {
      // The timer serves all clients, so it must not wait for one that does not read.
      int _ = client.writeNow(new byte[] {' '}, 0, 1);
    } catch (IOException e) {
      failure = Optional.of(e);
    }
  }

  @Override
  public synchronized void keepWaiting() throws IOException {
    if (failure.isPresent()) {
      throw new IOException("the client has gone", failure.get());
    }
    lastProgress = System.nanoTime();
  }

  /**
   * Stops sending spaces. Call this before writing the answer, because a space inside the JSON
   * could corrupt it.
   */
  @Override
  public synchronized void close() {
    isClosed = true;
    task.cancel(/* mayInterruptIfRunning= */ false);
  }
}
