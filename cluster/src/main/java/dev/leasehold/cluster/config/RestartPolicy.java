// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/**
 * Which lost guests failover restarts (docs/restarts.md).
 *
 * @param first names of the guests that are started before others; * stands for any text
 * @param reserve MiB of free memory that guests of other hosts do not get
 */
public record RestartPolicy(Which guests, List<String> first, int reserve) {
  /** The policy if no key is set. */
  public static final RestartPolicy USUAL = new RestartPolicy(Which.NONE, List.of(), 1024);

  /** The values of {@code restart_guests}. */
  public enum Which {
    NONE,
    AUTOSTART,
    ALL
  }

  /** Whether failover is enabled on this host. */
  public boolean isOn() {
    return guests != Which.NONE;
  }

  /** Whether failover is to restart a guest of this host. */
  public boolean wants(boolean autostart) {
    return guests == Which.ALL || (guests == Which.AUTOSTART && autostart);
  }

  /** Returns a guest's position in the order of restarts; the lowest is started first. */
  public int rank(String guest) {
    return IntStream.range(0, first.size())
        .filter(i -> guest.matches(Pattern.quote(first.get(i)).replace("*", "\\E.*\\Q")))
        .findFirst()
        .orElse(first.size());
  }
}
