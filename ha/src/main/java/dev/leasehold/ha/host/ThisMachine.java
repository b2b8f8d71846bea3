// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.linux.HostName;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

/**
 * The identity of this host in the records of guests.
 *
 * @param id see {@link GuestRecord.Run#machine}
 * @param name the host's name, for messages
 */
public record ThisMachine(String id, String name) {
  private static final RecordKind KIND = new RecordKind("machine", 1);
  private static final String DIRECTORY = "failover";
  private static final String RECORD = "machine";

  /**
   * Identifies this host by a random number, because host ids and names may change hands. The name
   * counts too, because cloned hosts have the same state directory. A host that was renamed keeps
   * its id if it still has one of its network cards, which a clone does not.
   *
   * @param state the state directory, where the number is kept from the first call on
   * @param networkCards see {@link HostSystem#networkCards}
   */
  public static ThisMachine of(Path state, LeaseholdConfig config, Set<String> networkCards)
      throws IOException {
    return of(state, config.hostName().orElseGet(HostName::current), networkCards);
  }

  static ThisMachine of(Path state, String name, Set<String> networkCards) throws IOException {
    Origin origin =
        origin(RecordDirectory.readableByAll(state.resolve(DIRECTORY)), name, networkCards);
    boolean isSameHardware = !Collections.disjoint(origin.networkCards(), networkCards);
    String both = origin.seed() + (isSameHardware ? origin.name() : name);
    return new ThisMachine(
        UUID.nameUUIDFromBytes(both.getBytes(StandardCharsets.UTF_8)).toString(), name);
  }

  /** Whether this host has ever been given an id, and so may be named in the records of guests. */
  public static boolean hasId(Path state) {
    return Files.exists(state.resolve(DIRECTORY).resolve(RECORD));
  }

  /**
   * The random number that identifies this machine, with the name and the network cards of the host
   * that has chosen it.
   */
  private record Origin(String seed, String name, List<String> networkCards) {}

  private static Origin origin(Records records, String name, Set<String> networkCards)
      throws IOException {
    String seed = UUID.randomUUID().toString();
    try {
      Optional<Fields> kept = records.read(RECORD, KIND);
      if (kept.isPresent()) {
        seed = kept.get().text("seed");
        Optional<String> firstName = kept.get().find("name");
        if (firstName.isPresent()) {
          return new Origin(seed, firstName.get(), kept.get().all("network_card"));
        }
      }
    } catch (DamagedRecordException e) {
      // The random number is lost, so this host counts as a new host.
    }
    List<String> cards = List.copyOf(networkCards);
    Fields fields = new Fields().put("seed", seed).put("name", name).putAll("network_card", cards);
    records.replace(RECORD, KIND.encode(fields));
    return new Origin(seed, name, cards);
  }
}
