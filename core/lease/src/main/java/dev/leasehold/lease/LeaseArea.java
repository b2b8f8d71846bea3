// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.lease;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Outcome;
import dev.leasehold.storage.Reason;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.function.Consumer;

/**
 * A lockspace or resource area on a store: reads of sectors and prefixes, writes of single sectors.
 * All offsets are bytes from the start of the area.
 *
 * <p>A transfer that missed its deadline becomes AIO_TIMEOUT, one that failed becomes its errno
 * (EIO if that has no code); the detail names path, offset and cause. After AIO_TIMEOUT of a write
 * nothing may be assumed of the sector.
 *
 * <p>At most one write per store is in flight: a write first waits until every earlier write that
 * missed its deadline has settled, that is, has completed or failed (docs/spec/algorithms.md 8,
 * item 27). This class is thread-safe if its store is, but the writes to one lease must come from
 * one task at a time.
 *
 * @param store the file or device of the area; not closed by this object
 * @param offset where the area starts, in bytes
 */
public record LeaseArea(BlockStore store, long offset, Geometry geometry) {

  /**
   * Reads {@code length} bytes.
   *
   * @param at bytes from the start of the area
   * @return a block that the caller must close
   * @throws LeaseException AIO_TIMEOUT or the errno
   */
  public Block read(long at, int length, Duration timeout) throws LeaseException {
    Block block = store.block(length);
    boolean done = false;
    try {
      succeed(store.read(offset + at, block, timeout), "read", at, length);
      done = true;
      return block;
    } finally {
      if (!done) {
        block.close();
      }
    }
  }

  /**
   * Reads one sector.
   *
   * @param at bytes from the start of the area
   * @return a block that the caller must close
   * @throws LeaseException AIO_TIMEOUT or the errno
   */
  public Block readSector(long at, Duration timeout) throws LeaseException {
    return read(at, geometry.sectorSize(), timeout);
  }

  /** Decodes a record from bytes. */
  @FunctionalInterface
  public interface Decoder<T> {
    /** Decodes the record that starts at {@code offset}. Must not keep a reference to the bytes. */
    T decode(MemorySegment bytes, long offset) throws LeaseException;
  }

  /**
   * Reads one sector and decodes it.
   *
   * @param at bytes from the start of the area
   * @throws LeaseException AIO_TIMEOUT or the errno; what the decoder throws
   */
  public <T> T readRecord(long at, Duration timeout, Decoder<T> decoder) throws LeaseException {
    try (Block block = readSector(at, timeout)) {
      return decoder.decode(block.bytes(), 0);
    }
  }

  /**
   * Writes one sector.
   *
   * @param at bytes from the start of the area
   * @param content fills the sector, which is zero before
   * @param settle how long to wait for earlier writes of this store that are still in flight
   * @param timeout deadline of the write itself
   * @param validity asked after that wait, immediately before the write
   * @throws LeaseException what {@code validity} throws, in which case nothing was written;
   *     AIO_TIMEOUT, after which the write may still land (unless it was an earlier write that did
   *     not settle); or the errno, after which the sector's content is unknown but does not change
   *     any more
   */
  public void writeSector(
      long at,
      Consumer<MemorySegment> content,
      Duration settle,
      Duration timeout,
      ValidityCheck validity)
      throws LeaseException {
    write(at, geometry.sectorSize(), content, settle, timeout, validity);
  }

  /**
   * Replaces a sector that was read before. Every change of a leader record is made this way. In an
   * area with {@link LeaderRecord#COMPARE_AND_WRITE} it is written only if the storage itself finds
   * it unchanged.
   *
   * @param found the leader record that was read, and on which the new content is based
   * @throws LeaseException as {@link #writeSector}; CAW_MISCOMPARE if the sector has changed since,
   *     and nothing was written; CAW_IOCTL if the device has no COMPARE AND WRITE
   */
  public void replaceSector(
      long at,
      LeaderRecord found,
      Consumer<MemorySegment> content,
      Duration settle,
      Duration timeout,
      ValidityCheck validity)
      throws LeaseException {
    if (!found.hasFlag(LeaderRecord.COMPARE_AND_WRITE)) {
      writeSector(at, content, settle, timeout, validity);
      return;
    }
    int size = geometry.sectorSize();
    try (Block pair = store.block(2 * size)) {
      awaitSettled(settle, at);
      try (Block now = readSector(at, timeout)) {
        if (!LeaderRecord.decode(now.bytes(), 0).equals(found)) {
          throw miscompare(at);
        }
        MemorySegment.copy(now.bytes(), 0, pair.bytes(), 0, size);
      }
      content.accept(pair.bytes().asSlice(size));
      validity.ensureValid();
      switch (store.compareAndWrite(offset + at, pair, timeout)) {
        case Outcome.Done _ -> {}
        case Outcome.Unknown _ -> throw timedOut("compare and write", at, size);
        case Outcome.Failed failed when failed.errno() == Outcome.Failed.MISCOMPARE ->
            throw miscompare(at);
        case Outcome.Failed failed when failed.errno() == Outcome.Failed.UNSUPPORTED ->
            throw ErrorCode.CAW_IOCTL.fault(
                ("%s: this lease area is written with SCSI COMPARE AND WRITE only, which does not"
                        + " work here (%s)")
                    .formatted(store.path(), failed.operation()));
        case Outcome.Failed failed -> throw failed(failed);
      }
    }
  }

  /**
   * Replaces a host's delta record like {@link #replaceSector}, with an empty notification bitmap.
   */
  void replaceDelta(
      long hostId,
      LeaderRecord found,
      LeaderRecord record,
      Duration timeout,
      ValidityCheck validity)
      throws LeaseException {
    Consumer<MemorySegment> content = bytes -> record.encodeSector(bytes, 0, geometry.sectorSize());
    replaceSector(geometry.deltaOffset(hostId), found, content, timeout, timeout, validity);
  }

  private LeaseException miscompare(long at) {
    return ErrorCode.CAW_MISCOMPARE.fault(
        store.path() + ": another host has changed the sector at " + (offset + at) + " just now");
  }

  /** Writes like {@link #writeSector}, but any number of bytes. */
  public void write(
      long at,
      int length,
      Consumer<MemorySegment> content,
      Duration settle,
      Duration timeout,
      ValidityCheck validity)
      throws LeaseException {
    try (Block block = store.block(length)) {
      content.accept(block.bytes());
      awaitSettled(settle, at);
      validity.ensureValid();
      succeed(store.write(offset + at, block, timeout), "write", at, length);
    }
  }

  /**
   * Waits until every earlier write of this store has settled.
   *
   * @param at the offset of the next write, for the error message
   * @throws LeaseException AIO_TIMEOUT if a write is still in flight
   */
  void awaitSettled(Duration settle, long at) throws LeaseException {
    if (store.unsettledWrites() > 0 && !store.awaitWritesSettled(settle)) {
      throw ErrorCode.AIO_TIMEOUT.fault(
          "%s: nothing was written at %s because an earlier write is still in flight; check the storage"
              .formatted(store.path(), offset + at));
    }
  }

  private void succeed(Outcome outcome, String operation, long at, int length)
      throws LeaseException {
    switch (outcome) {
      case Outcome.Done done -> {}
      case Outcome.Failed failed -> throw failed(failed);
      case Outcome.Unknown unknown -> throw timedOut(operation, at, length);
    }
  }

  LeaseException failed(Outcome.Failed failed) {
    return ErrorCode.ofErrno(failed.errno())
        .fault("%s: %s failed: %s".formatted(store.path(), failed.operation(), cause(failed)));
  }

  /**
   * Says in words why a read or write has failed. {@link ErrorCode#sentence} would mislead here,
   * because sanlock gives some error numbers a second meaning: ENOSPC also stands for a lockspace
   * that is not joined.
   */
  private static String cause(Outcome.Failed failed) {
    if (failed.errno() == Reason.CUT_OFF_ERRNO) {
      return Reason.CUT_OFF;
    }
    return switch (ErrorCode.ofNumber(-failed.errno()).orElse(ErrorCode.ERROR)) {
      case ENOSPC, EDQUOT -> "the storage is full";
      case EIO, EREMOTEIO -> "the storage reported an I/O error";
      case EMSGSIZE -> "the file or device ends too early";
      case ESTALE -> "the file was removed or replaced on the server";
      case EROFS -> "the file system is read-only";
      default -> "error number " + failed.errno();
    };
  }

  LeaseException timedOut(String operation, long at, int length) {
    return ErrorCode.AIO_TIMEOUT.fault(
        "%s: %s of %s bytes at %s did not complete in time; check the storage"
            .formatted(store.path(), operation, length, offset + at));
  }
}
