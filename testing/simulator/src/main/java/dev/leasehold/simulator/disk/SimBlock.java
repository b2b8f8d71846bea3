// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.disk;

import dev.leasehold.storage.Block;
import java.lang.foreign.MemorySegment;
import org.jspecify.annotations.Nullable;

/**
 * The buffer of a simulated transfer. Its memory goes back to the pool only when no transfer uses
 * it any more.
 *
 * <p>A large block whose first use is a read gets a {@link Mirror}, and is read-only from then on.
 * That is stricter than a real block, and saves most of the copying in a run.
 */
final class SimBlock implements Block {

  /** In bytes. A ballot reads a little less than a MiB, and must count as large too. */
  private static final int LARGE = 64 << 10;

  private final FreeBlocks pool;
  private final String file;
  private final int length;
  private byte @Nullable [] plain;
  private @Nullable Mirror mirror;

  /**
   * How many sectors of the mirror were read for this block. The others are left from an earlier
   * block.
   */
  private int mirrored;

  private boolean inFlight;
  private boolean closed;

  SimBlock(FreeBlocks pool, String file, int length) {
    this.pool = pool;
    this.file = file;
    this.length = length;
  }

  @Override
  public int length() {
    return length;
  }

  @Override
  public MemorySegment bytes() {
    if (closed || inFlight) {
      throw new IllegalStateException(closed ? "block is closed" : "block is in flight");
    }
    MemorySegment segment = MemorySegment.ofArray(memory());
    return mirror == null ? segment : segment.asReadOnly();
  }

  @Override
  public void close() {
    if (!closed) {
      closed = true;
      if (!inFlight) {
        release();
      }
    }
  }

  /** Returns the block's memory for use by the simulated storage. */
  byte[] memory() {
    if (mirror != null) {
      mirror.clearFrom(mirrored);
      return mirror.memory();
    }
    if (plain == null) {
      plain = pool.take(length);
    }
    return plain;
  }

  /**
   * Copies the sectors {@code from} up to {@code end} of a read into this block. They are counted
   * from the sector {@code first} of the file.
   */
  void read(SimFile source, int first, int from, int end) {
    if (mirror == null && plain == null && length >= LARGE) {
      mirror = pool.takeMirror(file, length, source.unit());
    }
    if (mirror == null) {
      source.copy(first + from, first + end, memory(), from * source.unit());
    } else {
      mirror.read(source, first, from, end);
      mirrored = Math.max(mirrored, end);
    }
  }

  void beginTransfer() {
    if (closed || inFlight) {
      throw new IllegalStateException(
          "transfer with a block that is " + (closed ? "closed" : "in flight"));
    }
    inFlight = true;
  }

  /** Marks the transfer as finished, and returns the memory to the pool if the block is closed. */
  void land() {
    inFlight = false;
    if (closed) {
      release();
    }
  }

  private void release() {
    if (mirror != null) {
      pool.give(file, mirror);
    } else if (plain != null) {
      pool.give(plain);
    }
  }
}
