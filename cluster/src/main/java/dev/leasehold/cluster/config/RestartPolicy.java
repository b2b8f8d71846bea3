// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import dev.leasehold.cluster.state.Records;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.stream.IntStream;

/**
 * Which guests of a failed host are restarted by failover (docs/guide/high-availability.md).
 *
 * @param first names of the guests that are started before others; * stands for any text
 * @param groupWait how long a group of {@code first} waits for the guest agents of the one before
 * @param reserve the memory, in MiB, that a host keeps for itself
 * @param overcommit how much of its other memory a host gives to guests, in percent
 */
public record RestartPolicy(
    Scope guests, List<String> first, Duration groupWait, int reserve, int overcommit) {
  /** The policy if no key is set. */
  public static final RestartPolicy DEFAULT = new RestartPolicy(Scope.NONE, List.of(), 1024);

  /** Creates a policy without a wait between groups, and without overcommitment. */
  public RestartPolicy(Scope guests, List<String> first, int reserve) {
    this(guests, first, Duration.ZERO, reserve, 100);
  }

  /** The values of {@code restart_guests}. */
  public enum Scope {
    /** The key is not set. In a cluster, that has the effect of {@link #CHOSEN}. */
    NONE,
    /** Only the guests for which {@code leasehold ha GUEST on} was run. */
    CHOSEN,
    /** Also the guests that have autostart enabled. */
    AUTOSTART,
    /** All guests. */
    ALL;

    /** Returns the constant for a valid value of {@code restart_guests}. */
    public static Scope of(String value) {
      return valueOf(value.toUpperCase(Locale.ROOT));
    }
  }

  /**
   * Returns this policy with the cluster's current value of {@code restart_guests}. A running
   * daemon follows changes of that value. Its first value needs a restart, because it may change
   * the mode of the host.
   *
   * @param memory the records on this host's own disk that have its copy of the cluster's settings
   * @param store the path of the lease store
   */
  public RestartPolicy following(Records memory, String store) {
    return following(ClusterSettings.remembered(memory, store));
  }

  /** Like {@link #following(Records, String)}, for a copy that has been read. */
  public RestartPolicy following(ClusterSettings settings) {
    Scope set = Scope.of(settings.restartGuests().orElse("none"));
    return !isSet() || set == Scope.NONE
        ? this
        : new RestartPolicy(set, first, groupWait, reserve, overcommit);
  }

  /** Whether {@code restart_guests} is set, which makes a host a member of a cluster. */
  public boolean isSet() {
    return guests != Scope.NONE;
  }

  /** Whether a guest has high availability, unless its own policy says otherwise. */
  public boolean wants(boolean autostart) {
    return guests == Scope.ALL || (guests == Scope.AUTOSTART && autostart);
  }

  /** Returns a guest's position in the order of restarts; the lowest is started first. */
  public int rank(String guest) {
    // A single name with spaces, such as "Windows Server 2022", has the form of a list.
    if (guest.contains(" ") && guest.equals(String.join(" ", first))) {
      return 0;
    }
    return IntStream.range(0, first.size())
        .filter(i -> matches(first.get(i), guest))
        .findFirst()
        .orElse(first.size());
  }

  /**
   * Whether a name fits a pattern in which * stands for any text. Whoever can write to the storage
   * can choose the pattern, and a regular expression with many stars could run for years.
   */
  public static boolean matches(String pattern, String name) {
    String[] parts = pattern.split("\\*", -1);
    if (parts.length == 1 || !name.startsWith(parts[0])) {
      return pattern.equals(name);
    }
    int end = parts[0].length();
    for (int i = 1; i < parts.length - 1; i++) {
      int found = name.indexOf(parts[i], end);
      if (found < 0) {
        return false;
      }
      end = found + parts[i].length();
    }
    return name.substring(end).endsWith(parts[parts.length - 1]);
  }
}
