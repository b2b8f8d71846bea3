// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.linux.writes.WaitingWrites;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * Starts the probes of the images that this host's guests use, and decides which images are
 * unavailable (docs/decisions/0127-a-guest-that-cannot-use-its-disks.md). Each probe runs on
 * another thread, and nobody waits for its end, so a probe that hangs is a finding and no obstacle.
 * One thread calls {@link #poll}, which never touches the storage. Times are nanoseconds of the
 * boot-time clock.
 */
final class DiskProbes {
  /** The longest wait for one answer. A Linux guest gives up a SCSI request after the same time. */
  static final Duration HANG_LIMIT = Duration.ofSeconds(30);

  /** For how long every probe must fail with an error. */
  static final Duration ERROR_LIMIT = Duration.ofSeconds(10);

  /**
   * The limit of unfinished probes on one mount or volume group. If that many probes hang, all
   * images there count as hanging.
   */
  static final int MAX_PER_STORAGE = 4;

  private static final String HANGS = "does not answer";
  private static final String WRITES_HANG = "does not complete writes";

  /** One image of one QEMU process. A probe writes the volatile fields; the poll has the others. */
  abstract static class Image {
    private volatile boolean isProbed;
    private volatile long answeredAt;
    private volatile Optional<Failure> failure = Optional.empty();
    private volatile Optional<Fault> fault = Optional.empty();
    private Optional<Long> startedAt = Optional.empty();
    private Set<String> writes = Set.of();

    /** Since when writes have waited and none of them has made progress. The poll writes this. */
    private volatile Optional<Long> stalledSince = Optional.empty();

    /**
     * @param wasUnavailable whether an earlier daemon has reported the image's guest. The image
     *     then stays unavailable until a probe succeeds
     */
    Image(boolean wasUnavailable) {
      if (wasUnavailable) {
        fault = Optional.of(new Fault(HANGS, Optional.empty()));
      }
    }

    /** Returns the mount point or the device that the image is on. Must not block. */
    abstract String storage();

    /** Returns the marks of the image's {@link WaitingWrites}. Must not block. */
    abstract Set<String> waitingWrites();

    /**
     * Accesses the image, for as long as that takes.
     *
     * @param answered is to be run after each answer of the storage
     * @return the error with which the storage has answered, in words for people
     */
    abstract Optional<String> probe(Runnable answered);

    /** Says why the image is unavailable; empty if it is not known to be. */
    final Optional<Fault> fault() {
      return fault;
    }
  }

  /**
   * Why an image is unavailable.
   *
   * @param cause a clause whose subject is the storage
   * @param since empty if an earlier daemon has found the fault
   */
  record Fault(String cause, Optional<Long> since) {}

  /** An error, and the times of the first and the last of an unbroken series of failed probes. */
  private record Failure(String error, long first, long last) {}

  private final LongSupplier nanos;
  private final Supplier<Optional<Long>> storeRenewedAt;
  private final BiConsumer<Image, Runnable> threads;

  /** The images with an unfinished probe, including those whose guests have ended meanwhile. */
  private final List<Image> pending = new ArrayList<>();

  private Optional<Long> storeFailedAt = Optional.empty();

  /**
   * @param storeRenewedAt gives the time of this host's last renewal in the lease store; empty if
   *     the last attempt has failed, or the store is not joined
   * @param threads runs the probe of an image on another thread, and may wait a moment for its end
   */
  DiskProbes(
      LongSupplier nanos,
      Supplier<Optional<Long>> storeRenewedAt,
      BiConsumer<Image, Runnable> threads) {
    this.nanos = nanos;
    this.storeRenewedAt = storeRenewedAt;
    this.threads = threads;
  }

  /** Starts a probe of each image that has none, and updates the {@link Image#fault} of all. */
  void poll(Collection<? extends Image> images) {
    // On slow storage not every image gets a turn, so those that have waited longest come first.
    List<Image> inTurn = new ArrayList<>(images);
    inTurn.sort(Comparator.comparing(it -> it.startedAt.orElse(Long.MIN_VALUE)));
    for (Image image : inTurn) {
      watchWrites(image);
      pending.removeIf(it -> !it.isProbed);
      if (!image.isProbed && pendingOn(image.storage()).size() < MAX_PER_STORAGE) {
        start(image);
      }
    }
    Optional<Long> renewedAt = storeRenewedAt.get();
    if (renewedAt.isEmpty()) {
      storeFailedAt = Optional.of(nanos.getAsLong());
    } else {
      images.forEach(image -> judge(image, renewedAt.get()));
    }
  }

  /** On slow storage a write may queue for long, so the progress of any other write counts. */
  private void watchWrites(Image image) {
    Set<String> waiting = image.waitingWrites();
    if (waiting.isEmpty() || !waiting.containsAll(image.writes)) {
      image.stalledSince = Optional.empty();
    } else if (image.stalledSince.isEmpty()) {
      image.stalledSince = Optional.of(nanos.getAsLong());
    }
    image.writes = waiting;
  }

  private List<Image> pendingOn(String storage) {
    return pending.stream().filter(it -> it.isProbed && it.storage().equals(storage)).toList();
  }

  private void start(Image image) {
    image.answeredAt = nanos.getAsLong();
    image.startedAt = Optional.of(image.answeredAt);
    image.isProbed = true;
    try {
      threads.accept(image, () -> probe(image));
      pending.add(image);
    } catch (OutOfMemoryError e) {
      image.isProbed = false; // The system gives no further thread, which says nothing of a disk.
    }
  }

  private void probe(Image image) {
    try {
      Optional<String> error = image.probe(() -> image.answeredAt = nanos.getAsLong());
      long now = nanos.getAsLong();
      synchronized (image) {
        long first = image.failure.map(Failure::first).orElse(now);
        image.answeredAt = now;
        image.failure = error.map(it -> new Failure(it, first, now));
        if (error.isEmpty() && image.stalledSince.isEmpty()) {
          image.fault = Optional.empty();
        }
      }
    } finally {
      image.isProbed = false;
    }
  }

  /**
   * Notes a fault that has lasted long enough. Only a successful probe ends a fault, once no writes
   * are stalled.
   */
  private void judge(Image image, long renewedAt) {
    synchronized (image) {
      Optional<Fault> errors =
          image
              .failure
              .filter(it -> hasLasted(it.first(), it.last(), ERROR_LIMIT, renewedAt))
              .map(it -> new Fault("fails with " + it.error(), Optional.of(it.first())));
      hang(HANGS, unansweredSince(image), renewedAt)
          .or(() -> errors)
          .or(() -> hang(WRITES_HANG, image.stalledSince, renewedAt))
          .map(it -> new Fault(it.cause(), image.fault.orElse(it).since()))
          .ifPresent(it -> image.fault = Optional.of(it));
    }
  }

  private Optional<Fault> hang(String cause, Optional<Long> begin, long renewedAt) {
    return begin
        .filter(since -> hasLasted(since, nanos.getAsLong(), HANG_LIMIT, renewedAt))
        .map(since -> new Fault(cause, Optional.of(since)));
  }

  /** An image that gets no turn has had no answer since the last one on its storage. */
  private Optional<Long> unansweredSince(Image image) {
    if (image.isProbed) {
      return Optional.of(image.answeredAt);
    }
    List<Image> others = pendingOn(image.storage());
    return others.stream()
        .map(it -> Math.max(it.answeredAt, image.answeredAt))
        .max(Comparator.naturalOrder())
        .filter(_ -> others.size() >= MAX_PER_STORAGE);
  }

  /**
   * Whether a fault has lasted for its limit while the lease store has worked. An outage that
   * includes the store is reported as that, and the disks get the whole limit after its end.
   */
  private boolean hasLasted(long since, long until, Duration limit, long renewedAt) {
    long begin = Math.max(since, storeFailedAt.orElse(since));
    return renewedAt > since && until - begin >= limit.toNanos();
  }
}
