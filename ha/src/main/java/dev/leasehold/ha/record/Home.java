// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import java.io.IOException;
import java.util.Optional;
import java.util.UUID;

/**
 * What a guest's record says of its home: the host where a person last put the guest, or to which a
 * person has assigned it. Whoever records a move notes the home in the record, and {@code leasehold
 * home --set} writes an {@link Assignment} into the guest's policy. An assignment counts until a
 * move by a person overrides its id, so the later of the two wins, and no clocks are compared.
 *
 * <p>A home is a host's name, so it outlives a reinstallation of that host. No decision about a
 * lease depends on it, nor whether a guest is restarted.
 *
 * @param host the name of the home; empty if that is the host of the recorded run
 * @param overridden the id of the assignment that the guest had when a person last moved it
 */
public record Home(Optional<String> host, Optional<UUID> overridden) {
  /** The home in a guest's first record, and in a record that names none. */
  public static final Home PRESENT_HOST = new Home(Optional.empty(), Optional.empty());

  /** The home that an administrator has named, with a random id. */
  public record Assignment(String host, UUID id) {}

  /** The policies of a guest that has moved, and of the host that it has left. */
  public record MovePolicies(Policy ofGuest, Policy ofSource) {}

  /** Reads the policies of a recorded guest and of its recorded host. */
  @FunctionalInterface
  public interface PolicyReader {
    /** May block on storage. */
    MovePolicies read(GuestRecord before) throws IOException;
  }

  /** Returns the name of a guest's home, even if that host was retired. */
  public static String nameOf(GuestRecord guest, Policy ofGuest) {
    return ofGuest
        .home()
        .filter(it -> !guest.home().overridden.equals(Optional.of(it.id())))
        .map(Assignment::host)
        .or(guest.home()::host)
        .orElse(guest.run().host());
  }

  /**
   * Returns the home for the record of a guest that is started on a host, or is moved there. A
   * failover and a start on the guest's last host read no policy.
   *
   * @param before the guest's last record
   * @param machine the id of the guest's next host
   * @param host the name of that host
   * @param isRestart whether a daemon starts the guest from its record, as it does in a cold move
   */
  public static Home next(
      GuestRecord before, String machine, String host, boolean isRestart, PolicyReader reader)
      throws IOException {
    Home last = before.home();
    GuestRecord.Run run = before.run();
    if (run.machine().equals(machine)) {
      return last;
    }
    Home kept = new Home(last.host.or(() -> Optional.of(run.host())), last.overridden);
    if (isRestart && run.end() != GuestRecord.End.DRAINED && !before.isForgotten()) {
      return kept;
    }
    MovePolicies policies = reader.read(before);
    // If another host than the target of a cold move starts the guest, that is a failover.
    boolean isChosen =
        !isRestart || before.destination().filter(host::equalsIgnoreCase).isPresent();
    return before.isForgotten() || (isChosen && !policies.ofSource().drained())
        ? new Home(Optional.empty(), policies.ofGuest().home().map(Assignment::id))
        : kept;
  }

  void putInto(Fields fields) {
    host.ifPresent(it -> fields.put("home_host", it));
    overridden.ifPresent(it -> fields.put("home_overridden", it));
  }

  static Home of(Fields fields) throws DamagedRecordException {
    return new Home(fields.find("home_host"), fields.find("home_overridden", UUID::fromString));
  }
}
