// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

/**
 * An amount of huge pages of one size.
 *
 * @param sizeKiB the size of each page
 */
public record HugePages(long sizeKiB, long count) {
  /** Parses what {@link #text} has written. */
  static HugePages parse(String text) {
    String[] numbers = text.split("x", -1);
    if (numbers.length != 2) {
      throw new IllegalArgumentException(text + " is no amount of huge pages");
    }
    return new HugePages(Long.parseLong(numbers[1]), Long.parseLong(numbers[0]));
  }

  /** Returns the form that is stored, such as {@code 512x2048}. */
  String text() {
    return count + "x" + sizeKiB;
  }

  /** Returns what is left of these pages once a guest has taken its own, if they have this size. */
  HugePages less(HugePages taken) {
    return taken.sizeKiB == sizeKiB ? new HugePages(sizeKiB, count - taken.count) : this;
  }
}
