// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.io;

import dev.leasehold.linux.ffi.MemoryCalls;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A pool of page-aligned buffers for direct I/O. Their sizes are powers of two from one page to 8
 * MiB. Returned buffers are kept for reuse, up to a total of {@code maxIdleBytes}. Thread-safe.
 */
final class BlockPool {

  /**
   * The greatest length of a block in bytes, which is the size of the largest lease area
   * (docs/spec/algorithms.md 0.2).
   */
  static final int MAX_LENGTH = 8 << 20;

  /** The length of every block is a multiple of this many bytes. */
  static final int UNIT = 512;

  private static final int PAGE = 4096;
  private static final int CLASSES = Integer.numberOfTrailingZeros(MAX_LENGTH / PAGE) + 1;

  private final long maxIdleBytes;
  private final AtomicLong idleBytes = new AtomicLong();
  private final List<Deque<Slab>> idle =
      Stream.<Deque<Slab>>generate(ConcurrentLinkedDeque::new).limit(CLASSES).toList();

  BlockPool(long maxIdleBytes) {
    this.maxIdleBytes = maxIdleBytes;
  }

  /** One mapping; unmapped when its arena is closed. */
  record Slab(Arena arena, MemorySegment memory, int sizeClass) {}

  /**
   * Lends a zeroed block of {@code length} bytes.
   *
   * @throws IllegalArgumentException unless the length is a positive multiple of {@link #UNIT} and
   *     at most {@link #MAX_LENGTH}
   */
  @SuppressWarnings("MustBeClosedChecker") // The slab owns its arena, and closes it.
  PooledBlock lend(int length) {
    if (length <= 0 || length > MAX_LENGTH || length % UNIT != 0) {
      throw new IllegalArgumentException(
          "a block is a multiple of 512 bytes, at most 8 MiB long, not " + length);
    }
    int pages = (length + PAGE - 1) / PAGE;
    int sizeClass = Integer.SIZE - Integer.numberOfLeadingZeros(pages - 1);
    Slab slab = takeIdle(sizeClass);
    if (slab == null) {
      Arena arena = Arena.ofShared();
      slab = new Slab(arena, MemoryCalls.pages((long) PAGE << sizeClass, arena), sizeClass);
    } else {
      slab.memory.asSlice(0, length).fill((byte) 0);
    }
    return new PooledBlock(this, slab, length);
  }

  private @Nullable Slab takeIdle(int sizeClass) {
    Slab slab = idle.get(sizeClass).pollFirst();
    if (slab != null) {
      idleBytes.addAndGet(-slab.memory.byteSize());
    }
    return slab;
  }

  /** Takes memory back that no transfer uses any more. */
  void release(Slab slab) {
    long size = slab.memory.byteSize();
    if (idleBytes.addAndGet(size) > maxIdleBytes) {
      idleBytes.addAndGet(-size);
      slab.arena.close();
    } else {
      idle.get(slab.sizeClass).addFirst(slab);
    }
  }

  /** Gives all memory that is not lent back to the system. */
  void trim() {
    for (int i = 0; i < CLASSES; i++) {
      for (Slab slab = takeIdle(i); slab != null; slab = takeIdle(i)) {
        slab.arena.close();
      }
    }
  }

  /** The number of bytes that are kept for reuse. */
  long idleBytes() {
    return idleBytes.get();
  }
}
