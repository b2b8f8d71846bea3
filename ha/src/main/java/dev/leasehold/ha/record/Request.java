// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.lease.Member;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

/**
 * Asks the daemon of one host to move, start, stop or forget a guest
 * (docs/decisions/0119-a-command-writes-a-request.md). Immutable.
 *
 * @param id a random id, under which the daemon replies. No daemon takes an id twice
 * @param subject the UUID of the guest. A cancellation may name a request instead, and a drain has
 *     {@link #ALL_GUESTS}
 * @param target the name of the only host that is to get guests, if the user has named one
 * @param objection libvirt's error, in a request to {@link Kind#REMEMBER_REFUSAL}
 */
public record Request(
    UUID id,
    Addressee addressee,
    Kind kind,
    UUID subject,
    Optional<String> target,
    Set<Flag> flags,
    Optional<String> objection) {
  /** The subject of a drain. */
  public static final UUID ALL_GUESTS = new UUID(0, 0);

  /** How long after the addressee's last offer a request expires. */
  public static final Duration VALIDITY = Duration.ofMinutes(5);

  /** Copies the flags. */
  public Request {
    flags = Set.copyOf(flags);
  }

  /** Creates a request without an {@link #objection}. */
  public Request(
      UUID id,
      Addressee addressee,
      Kind kind,
      UUID subject,
      Optional<String> target,
      Set<Flag> flags) {
    this(id, addressee, kind, subject, target, flags, Optional.empty());
  }

  /** What a request asks for. */
  public enum Kind {
    /** Moves all running guests off the addressee. */
    DRAIN,
    /** Moves one running guest off the addressee. */
    MOVE,
    /** Defines a stopped guest on the addressee. */
    FETCH,
    /** Starts a guest on the addressee, and first fetches it if that is needed. */
    START,
    /** Shuts a guest down, or ends the failover of a guest that runs nowhere. */
    STOP,
    /** Makes the cluster forget the host and the disks of a guest that runs nowhere. */
    FORGET,
    /** Lets a guest's next start on the addressee use the firmware state in its record. */
    CHOOSE_FIRMWARE,
    /** Prepares for a guest that is about to migrate to the addressee. Only a daemon asks this. */
    PREPARE,
    /** Tells the addressee that its libvirt has refused a guest's definition in a migration. */
    REMEMBER_REFUSAL,
    /** Cancels one request, or all requests for one guest. */
    CANCEL
  }

  /** The options of a request. */
  public enum Flag {
    /** Nothing is changed, and the reply says what would happen. */
    DRY_RUN,
    /** A guest that cannot migrate is shut down, and started on another host. */
    COLD,
    /** Each guest is shut down and started on another host, which needs no connection. */
    RESTART,
    /**
     * The guest is sent home. Nobody has chosen it for this move, so no risk is taken for it. The
     * command has applied the rules of groups to all its moves at once, so the daemon does not
     * check them again.
     */
    HOME,
    /** The guest may go to a host on which it breaks a rule to stay together or apart. */
    IGNORE_RULES,
    /** A stop destroys the guest. */
    FORCE,
    /** The addressee's own firmware state is chosen, in place of the recorded state. */
    LOCAL,
    /** The firmware state that somebody has placed on the addressee is chosen. */
    PLACED,
    /** A fetch accepts that the guest's images were replaced by other files. */
    ACCEPT_DISKS
  }

  /**
   * The daemon that may carry a request out.
   *
   * @param member the generation of its host. The daemon's list of the requests that it has taken
   *     ends with a boot, and so does that generation
   * @param until when the request expires, by the clock of that host
   */
  public record Addressee(String machine, Member member, Instant until) {
    /** Addresses the daemon that has made an offer. The clock of the sender plays no part. */
    public static Addressee of(GuestStore.Offer offer) {
      return new Addressee(offer.machine(), offer.member(), offer.at().plus(VALIDITY));
    }

    /** Whether a daemon of that machine may take the request at this time. */
    public boolean isValid(Optional<Member> me, Instant now) {
      return now.isBefore(until) && me.equals(Optional.of(member));
    }
  }

  /** Whether this request has an option. */
  public boolean has(Flag flag) {
    return flags.contains(flag);
  }

  /** Returns the fields under which this request is stored. */
  public Fields fields() {
    return new Fields()
        .put("id", id)
        .put("machine", addressee.machine())
        .put("member", RecordFormat.text(addressee.member()))
        .put("until", addressee.until())
        .put("kind", kind)
        .put("subject", subject)
        .putAll("target", target.stream().toList())
        .putAll("objection", objection.stream().toList())
        .putAll("flag", flags.stream().sorted().toList());
  }

  /** Parses the result of {@link #fields}. An unknown kind or flag makes the request damaged. */
  public static Request of(Fields fields) throws DamagedRecordException {
    return new Request(
        fields.get("id", UUID::fromString),
        new Addressee(
            fields.text("machine"),
            fields.get("member", RecordFormat::member),
            fields.get("until", StoredTime::parse)),
        fields.get("kind", Kind::valueOf),
        fields.get("subject", UUID::fromString),
        fields.find("target"),
        Set.copyOf(fields.all("flag", Flag::valueOf)),
        fields.find("objection"));
  }
}
