// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import dev.leasehold.cluster.config.ListSyntax;
import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.console.Printable;
import dev.leasehold.ha.host.GuestFiles;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Compares the names in {@code restart_first} with the guests that exist.
 *
 * @param guests the names of those guests
 */
public record RestartOrder(List<String> guests) {
  /** Takes the guests that are defined on this host, and those that the cluster has records of. */
  public static RestartOrder among(List<GuestRecord> records) {
    return new RestartOrder(
        Stream.concat(
                LibvirtFiles.names(GuestFiles.DEFINITIONS).stream(),
                records.stream().filter(GuestRecord::isListed).map(it -> it.guest().name()))
            .toList());
  }

  /**
   * Returns the names that somebody means. "dns db" and "Windows Server" have the same form, so the
   * guests decide: the text is one name if a guest has it, and its words are not all guests too.
   */
  List<String> namesIn(String typed) {
    List<String> names = ListSyntax.GUESTS.parse(typed);
    String whole = typed.strip();
    boolean isOneName = !whole.contains(",") && exists(whole) && !unknown(names).isEmpty();
    return isOneName ? List.of(whole) : names;
  }

  /** Returns a warning about the names that match no guest. */
  public Optional<Problem> warning(List<String> names) {
    List<String> unknown = unknown(names);
    // RestartPolicy.rank finds a guest whose name is the whole list.
    boolean isOneName = unknown.equals(names) && guests.contains(String.join(" ", names));
    if (unknown.isEmpty() || isOneName) {
      return Optional.empty();
    }
    return Optional.of(
        Topic.CONFIGURATION.warning(
            "restart_first names %s, but no such guest is defined on this host or has run in the cluster"
                .formatted(quoted(unknown)),
            "compare it with \"leasehold guests\". If a name has spaces, put a comma after each"
                + " name: leasehold settings restart_first \"Windows Server 2022, db*\""));
  }

  /** Lists names so that a reader sees where each ends. */
  static String quoted(List<String> names) {
    return names.stream().map(Printable::line).collect(Collectors.joining("\", \"", "\"", "\""));
  }

  private List<String> unknown(List<String> names) {
    return names.stream().filter(name -> !exists(name)).toList();
  }

  private boolean exists(String pattern) {
    return guests.stream().anyMatch(guest -> RestartPolicy.matches(pattern, guest));
  }
}
