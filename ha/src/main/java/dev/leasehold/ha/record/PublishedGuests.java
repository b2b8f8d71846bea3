// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.StoredTime;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * The guests of a host's libvirt that no {@link GuestRecord} describes, such as those with local
 * disks. This is a part of the host's {@link Bulletin}. Immutable.
 *
 * @param leftOut how many further guests do not fit into the offer
 */
public record PublishedGuests(List<Listed> guests, int leftOut) {
  /** The part of a host that has published nothing. */
  public static final PublishedGuests NONE = new PublishedGuests(List.of(), 0);

  /** The most guests in one offer. With the longest names and paths they take about 200 KiB. */
  static final int MAX_GUESTS = 250;

  /** Copies the list. */
  public PublishedGuests {
    guests = List.copyOf(guests);
  }

  /** What a host knows of the process of a guest. */
  public enum Activity {
    RUNNING,
    PAUSED,
    /** The guest is shut off, although it ran when the host's previous daemon last published. */
    LOST,
    STOPPED
  }

  /** What keeps other hosts off the disks that a guest writes to. */
  public enum Protection {
    /** The disks are local, or the guest has none. */
    NOT_NEEDED,
    LEASES,
    MISSING
  }

  /**
   * One guest.
   *
   * @param pid the id of its process; 0 if it has none
   * @param since when its process began, when it was found lost, or else when it was defined
   * @param localDisk one of its disks, if all of them are local
   */
  public record Listed(
      UUID uuid,
      String name,
      Activity activity,
      int pid,
      Instant since,
      long memoryMib,
      Protection protection,
      Optional<String> localDisk) {

    /** Whether the guest has a process. */
    public boolean hasProcess() {
      return pid != 0;
    }

    /** Returns this guest without a process. */
    public Listed ended(Activity how, Instant at) {
      return new Listed(uuid, name, how, 0, at, memoryMib, protection, localDisk);
    }

    /** Returns this guest as one that lacks its leases. */
    public Listed unprotected() {
      return new Listed(uuid, name, activity, pid, since, memoryMib, Protection.MISSING, localDisk);
    }

    private Fields fields() {
      return new Fields()
          .put("uuid", uuid)
          .put("name", name)
          .put("activity", activity)
          .put("pid", pid)
          .put("since", since)
          .put("memory", memoryMib)
          .put("protection", protection)
          .putAll("local_disk", localDisk.stream().toList());
    }

    private static Listed in(Fields guest) throws DamagedRecordException {
      return new Listed(
          guest.get("uuid", UUID::fromString),
          guest.text("name"),
          guest.get("activity", Activity::valueOf),
          guest.get("pid", Integer::parseInt),
          guest.get("since", StoredTime::parse),
          guest.get("memory", Long::parseLong),
          guest.get("protection", Protection::valueOf),
          guest.find("local_disk"));
    }
  }

  /** Returns as many of these guests as fit into an offer. Stopped guests are left out first. */
  public static PublishedGuests of(List<Listed> all) {
    return new PublishedGuests(
        all.stream()
            .sorted(Comparator.comparing(Listed::activity).thenComparing(Listed::name))
            .limit(MAX_GUESTS)
            .toList(),
        Math.max(0, all.size() - MAX_GUESTS));
  }

  /** A guest that cannot be parsed counts as left out, because failover needs the offer's rest. */
  static PublishedGuests in(Fields offer) throws DamagedRecordException {
    List<Listed> guests = new ArrayList<>();
    int leftOut = offer.find("guests_left_out", Integer::parseInt).orElse(0);
    for (Fields guest : offer.items("libvirt_guest")) {
      try {
        guests.add(Listed.in(guest));
      } catch (DamagedRecordException e) {
        leftOut++;
      }
    }
    return new PublishedGuests(guests, leftOut);
  }

  void putInto(Fields offer) {
    offer.putItems("libvirt_guest", guests.stream().map(Listed::fields).toList());
    if (leftOut > 0) {
      offer.put("guests_left_out", leftOut);
    }
  }
}
