// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import java.io.IOException;
import java.io.OutputStream;
import java.util.Arrays;
import java.util.zip.Deflater;
import java.util.zip.ZipOutputStream;

/**
 * Writes a zip archive in which only padding is compressed, that is, blocks that consist of one
 * repeated byte. All other bytes are stored as they are.
 *
 * <p>A guest chooses some bytes of its archive, and whoever can list the shared storage sees the
 * length of the sealed record. With ordinary compression that length would shrink whenever the
 * chosen bytes repeat a secret in the archive, which reveals the secret byte by byte. Here the
 * length tells only how long the parts are, and which of their blocks are padding. Not thread-safe.
 */
final class PaddingZipStream extends ZipOutputStream {
  private static final int BLOCK_BYTES = 4096;

  private final byte[] block = new byte[BLOCK_BYTES];
  private int filled;
  private int level = Deflater.NO_COMPRESSION;

  PaddingZipStream(OutputStream out) {
    super(out);
    setLevel(level);
  }

  @Override
  public synchronized void write(byte[] bytes, int offset, int length) throws IOException {
    for (int done = 0; done < length; ) {
      int count = Math.min(length - done, BLOCK_BYTES - filled);
      System.arraycopy(bytes, offset + done, block, filled, count);
      filled += count;
      done += count;
      if (filled == BLOCK_BYTES) {
        writeBlock();
      }
    }
  }

  @Override
  public void closeEntry() throws IOException {
    if (filled > 0) {
      writeBlock();
    }
    super.closeEntry();
  }

  private void writeBlock() throws IOException {
    int length = filled;
    filled = 0;
    boolean isPadding =
        length == BLOCK_BYTES && Arrays.equals(block, 0, length - 1, block, 1, length);
    changeLevel(isPadding ? Deflater.BEST_SPEED : Deflater.NO_COMPRESSION);
    super.write(block, 0, length);
  }

  private void changeLevel(int next) throws IOException {
    if (next != level) {
      // A full flush makes the compressor forget the earlier bytes, so padding never refers to
      // them.
      drain(Deflater.FULL_FLUSH);
      setLevel(next);
      // The JDK would compress the next input with the old level, so it first gets no input.
      drain(Deflater.NO_FLUSH);
      level = next;
    }
  }

  private void drain(int flush) throws IOException {
    int count;
    do {
      count = def.deflate(buf, 0, buf.length, flush);
      out.write(buf, 0, count);
    } while (count > 0);
  }
}
