// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/**
 * A site's rules on where a guest may run, or on which guests a host takes. They are part of a
 * {@link Policy}. They name hosts by their names, and so outlive a reinstallation. Immutable.
 *
 * @param only the names of the only hosts on which a guest may run; empty for any host
 * @param together the group of guests with which a guest is to share its host; empty for none
 * @param apart the group of guests with which a guest is not to share a host; empty for none
 * @param isReserved whether a host takes only the guests whose home it is, or whose {@link #only}
 *     names it. See {@link #subjectOf} for the name of that policy
 */
public record PlacementRules(List<String> only, String together, String apart, boolean isReserved) {
  /** The rules that allow everything. */
  public static final PlacementRules NONE = new PlacementRules(List.of(), "", "", false);

  private static final String HOST_PREFIX = "named-";

  /** Sorts and copies the hosts. */
  public PlacementRules {
    only = only.stream().distinct().sorted().toList();
  }

  /**
   * Returns the name of the policy with a host's rules. Its other policy ends with its machine id.
   */
  public static String subjectOf(String host) {
    return HOST_PREFIX + URLEncoder.encode(host.toLowerCase(Locale.ROOT), StandardCharsets.UTF_8);
  }

  /** Returns the host whose rules a policy has; empty for the policy of a guest or a machine. */
  public static Optional<String> hostOf(String subject) {
    return subject.startsWith(HOST_PREFIX)
        ? Optional.of(
            URLDecoder.decode(subject.substring(HOST_PREFIX.length()), StandardCharsets.UTF_8))
        : Optional.empty();
  }

  /** Returns these rules with other allowed hosts. */
  public PlacementRules withOnly(List<String> hosts) {
    return new PlacementRules(hosts, together, apart, isReserved);
  }

  /** Returns these rules with another group of guests that stay together. */
  public PlacementRules withTogether(String group) {
    return new PlacementRules(only, group, apart, isReserved);
  }

  /** Returns these rules with another group of guests that stay apart. */
  public PlacementRules withApart(String group) {
    return new PlacementRules(only, together, group, isReserved);
  }

  /** Returns these rules with a host's reservation begun or ended. */
  public PlacementRules withReserved(boolean reserves) {
    return new PlacementRules(only, together, apart, reserves);
  }

  /** Returns a phrase for each rule, such as {@code only on kvm1, kvm2}. */
  public List<String> phrases() {
    List<String> phrases = new ArrayList<>();
    if (!only.isEmpty()) {
      phrases.add("only on " + String.join(", ", only));
    }
    if (!together.isEmpty()) {
      phrases.add("together in group " + together);
    }
    if (!apart.isEmpty()) {
      phrases.add("apart in group " + apart);
    }
    if (isReserved) {
      phrases.add("reserved for its own guests");
    }
    return phrases;
  }

  void putInto(Fields policy) {
    policy.put("apart", apart).putAll("only", only);
    if (!together.isEmpty()) {
      policy.put("together", together);
    }
    if (isReserved) {
      policy.put("reserved", true);
    }
  }

  static PlacementRules in(Fields policy) throws DamagedRecordException {
    return new PlacementRules(
        policy.all("only"),
        policy.find("together").orElse(""),
        policy.find("apart").orElse(""),
        policy.find("reserved", Boolean::parseBoolean).orElse(false));
  }
}
