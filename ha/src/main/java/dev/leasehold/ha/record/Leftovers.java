// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.StoredTime;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/**
 * The persistent definitions that Leasehold has left on other hosts when it moved a guest. A
 * definition is known by the time at which libvirt wrote its file, by the clock of its own host. So
 * a definition that an administrator has edited or made since is no leftover. Immutable.
 *
 * @param present that time for the definition on the host of the recorded run; empty if there is
 *     none, or if the record does not say
 * @param byMachine that time for each host that is to remove its definition, or has removed it
 */
public record Leftovers(Optional<Instant> present, Map<String, Instant> byMachine) {

  /** The leftovers of a guest that has never been defined or moved. */
  public static final Leftovers NONE = new Leftovers(Optional.empty(), Map.of());

  /** Copies the map. */
  public Leftovers {
    byMachine = Map.copyOf(byMachine);
  }

  /** Whether a host's definition is the unchanged one that this host was left with. */
  public boolean has(String machine, Definition.Local local) {
    return local.written().equals(byMachine.get(machine));
  }

  /**
   * Whether Leasehold, and no administrator, is the reason why a host has no definition. The
   * guest's record can name that host again if the start on the new host has failed at the last
   * moment.
   */
  public boolean wasRemoved(String machine, Optional<Definition.Local> local) {
    return local.isEmpty() && byMachine.containsKey(machine);
  }

  /**
   * Returns these leftovers for a guest that is about to be taken from the host of its recorded
   * run.
   */
  public Leftovers leaving(String machine) {
    return present.map(written -> with(machine, written)).orElse(this);
  }

  /** Returns these leftovers with one more definition. */
  public Leftovers with(String machine, Instant written) {
    Map<String, Instant> more = new HashMap<>(byMachine);
    more.put(machine, written);
    return new Leftovers(present, more);
  }

  /** Returns these leftovers for a guest that lives on a host now, with or without a definition. */
  Leftovers livingOn(String machine, Optional<Definition.Local> local) {
    Map<String, Instant> others = new HashMap<>(byMachine);
    others.remove(machine);
    return new Leftovers(local.map(Definition.Local::written), others);
  }

  void putInto(Fields fields) {
    List<Fields> items = new ArrayList<>();
    new TreeMap<>(byMachine)
        .forEach((machine, written) ->
            items.add(new Fields().put("machine", machine).put("written", written)));
    fields.putAll("file_written", present.stream().toList()).putItems("leftover", items);
  }

  static Leftovers of(Fields fields) throws DamagedRecordException {
    Map<String, Instant> byMachine = new HashMap<>();
    for (Fields item : fields.items("leftover")) {
      byMachine.put(item.text("machine"), item.get("written", StoredTime::parse));
    }
    return new Leftovers(fields.find("file_written", StoredTime::parse), byMachine);
  }
}
