// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.ha.record.Policy.Activation;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/**
 * Prepares this host for the guests that drains are about to migrate to it. libvirt refuses a
 * migration to an inactive logical volume or onto a namesake before it asks for any lease. So a
 * drain announces the guest in its host's policy ({@link Activation}), and waits for the answer in
 * this host's offer. A restarted daemon answers an open request again, which does no harm. Not
 * thread-safe.
 */
public final class DrainArrivals {
  /** Makes this host ready for one guest. */
  @FunctionalInterface
  public interface ArrivalPreparation {
    /** Activates the guest's logical volumes, and puts its namesake aside. */
    void prepareFor(GuestRecord guest) throws IOException;
  }

  private final String machine;
  private final ArrivalPreparation preparation;
  private Map<UUID, String> answers = Map.of();

  /**
   * Creates the service for one host.
   *
   * @param machine the id of this host, by which a drain names it as the destination of a guest
   */
  public DrainArrivals(String machine, ArrivalPreparation preparation) {
    this.machine = machine;
    this.preparation = preparation;
  }

  /**
   * Carries out the new requests among these policies. Blocks while LVM or libvirt does.
   *
   * @return for the id of each open request, why it has failed, or else an empty text
   */
  public Map<UUID, String> answer(Collection<Policy> policies, List<GuestRecord> records) {
    Map<UUID, String> open = new HashMap<>();
    for (Activation request : policies.stream().flatMap(it -> it.activation().stream()).toList()) {
      if (request.target().equals(machine)) {
        String known = answers.get(request.id());
        open.put(request.id(), known != null ? known : activate(request.guest(), records));
      }
    }
    answers = Map.copyOf(open);
    return answers;
  }

  private String activate(UUID guest, List<GuestRecord> records) {
    try {
      GuestRecord record =
          records.stream()
              .filter(it -> it.uuid().equals(guest))
              .findAny()
              .orElseThrow(() -> new IOException("the guest's record cannot be read on this host"));
      preparation.prepareFor(record);
      return "";
    } catch (IOException e) {
      return Reason.of(e);
    }
  }
}
