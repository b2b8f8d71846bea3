// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

import java.util.Locale;

/**
 * The name of a host as a delta lease holds it: in lower case, and cut to the room that the owner
 * name has left for it. Hosts whose names differ only beyond that room have equal values, so
 * equality may forbid an action or keep an alarm open, but must never permit an action.
 *
 * @param room the most characters that the delta lease holds of a host's name
 */
public record DeltaHostName(String name, int room) {
  /** Cuts the name to its room. */
  public DeltaHostName {
    name = name.substring(0, Math.min(room, name.length())).toLowerCase(Locale.ROOT);
  }

  /** Returns the host name in the owner name of a delta lease. */
  public static DeltaHostName in(String ownerName) {
    String name = HostNames.displayName(ownerName);
    return new DeltaHostName(name, HostNames.isCut(ownerName) ? name.length() : Integer.MAX_VALUE);
  }

  /** Returns the host name in the owner name of a delta lease. */
  public static DeltaHostName in(Name ownerName) {
    return in(ownerName.toString());
  }

  /**
   * Whether the delta lease would hold this value if the host with that full name had signed it.
   */
  public boolean standsFor(String host) {
    return equals(new DeltaHostName(host, room));
  }
}
