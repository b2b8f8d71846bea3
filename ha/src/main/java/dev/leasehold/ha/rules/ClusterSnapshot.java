// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.MembershipView;
import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.ha.placement.BrokenRules;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.placement.FailoverForecast;
import dev.leasehold.ha.placement.Placement;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.FirmwareVersion;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.lease.Member;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Predicate;

/**
 * The hosts, records, offers and policies of the cluster at one moment. Each controller decides by
 * the same snapshot. Immutable.
 *
 * @param readAt when the reading of the records began, by the boot-time clock
 * @param joinedAt when this host joined the store, by the boot-time clock
 * @param freeAt when the leases of each unresponsive host expire, by the boot-time clock
 * @param ha the cluster's default for HA
 * @param keys the ids of this host's cluster keys; without a key the snapshot has no records
 */
public record ClusterSnapshot(
    long readAt,
    MembershipView hosts,
    long joinedAt,
    Map<Member, Long> freeAt,
    FailoverFacts facts,
    Forecast forecast,
    RestartPolicy ha,
    List<String> keys) {

  /** The failover forecast of a snapshot. It is costly, so it is made only if somebody asks. */
  public static final class Forecast {
    private final FailoverFacts facts;
    private Optional<FailoverForecast> made = Optional.empty();

    private Optional<List<Problem>> brokenRules = Optional.empty();

    /** Computes nothing yet. */
    public Forecast(FailoverFacts facts) {
      this.facts = facts;
    }

    private synchronized FailoverForecast forecast() {
      made = made.or(() -> Optional.of(new FailoverForecast(facts)));
      return made.orElseThrow();
    }

    /** Returns where each running HA guest would fail over to, or why it would not. */
    public Collection<Placement.Choice> choices() {
      return forecast().choices();
    }

    /** Returns the problems of {@link BrokenRules}. */
    public synchronized List<Problem> brokenRules() {
      brokenRules = brokenRules.or(() -> Optional.of(BrokenRules.of(facts)));
      return brokenRules.orElseThrow();
    }

    /** Whether another host is known to be able to start this running guest. */
    public boolean hasTarget(UUID guest) {
      return forecast().choice(guest).filter(choice -> choice.obstacle().isEmpty()).isPresent();
    }

    /** Says why a running guest could not fail over; empty if it could, or if that is not known. */
    public Optional<String> obstacle(UUID guest) {
      return forecast()
          .choice(guest)
          .filter(choice -> !choice.isPending() && choice.target().isEmpty())
          .flatMap(Placement.Choice::obstacle)
          .map(FailoverObstacle::cause);
    }
  }

  /** Whether a guest has high availability, by its own policy or by the cluster's default. */
  public boolean hasHa(UUID guest, boolean autostart) {
    return facts.policyOf(guest.toString()).hasHa(ha, autostart);
  }

  /** Returns the facts in which only a host that renews its lease in time is alive. */
  public FailoverFacts liveFacts() {
    return factsOf(facts.records(), Liveness::isLive);
  }

  /** Returns the facts with other records, and with another rule for which hosts are alive. */
  public FailoverFacts factsOf(List<GuestRecord> records, Predicate<Liveness> isAlive) {
    return new FailoverFacts(
        records,
        facts.offers(),
        facts.policies(),
        host -> isAlive.test(hosts.liveness(host)),
        facts.rank(),
        facts.now());
  }

  /** Whether the live host with this name is marked as drained. */
  boolean isDrained(String host) {
    return facts.offers().stream()
        .filter(it -> it.host().equalsIgnoreCase(host) && hosts.liveness(it.member()).isLive())
        .anyMatch(it -> facts.policyOf(it.machine()).drained());
  }

  /** Whether a machine is a live member now, in whichever generation. */
  public boolean isAlive(String machine) {
    return facts.offerOf(machine).filter(it -> hosts.liveness(it.member()).isLive()).isPresent();
  }

  /**
   * Returns the host of a guest if it has missed a renewal, and it is known when such hosts lose
   * their leases.
   */
  public Optional<Member> overdueOwner(GuestRecord guest) {
    return freeAt.isEmpty() ? Optional.empty() : RecordedLeases.overdueOwner(guest, hosts);
  }

  /**
   * Whether the host that has written a guest's firmware state may yet record a newer state. That
   * is so until the host is dead, and again once it is back.
   */
  public boolean mayRecordFirmware(GuestRecord record) {
    FirmwareVersion version = record.firmwareVersion();
    boolean holdsLeases =
        record.isOf(version.machine(), version.run())
            && !RecordedLeases.liveness(record, hosts).isGone();
    return !hosts.liveness(version.member()).isGone() || holdsLeases || isAlive(version.machine());
  }

  /**
   * Returns the recorded version of a guest's firmware state, if its host may yet record a newer
   * one.
   */
  public Optional<FirmwareVersion> unsavedFirmware(GuestRecord record) {
    return record.firmware().filter(it -> !it.isFinal() && mayRecordFirmware(record));
  }
}
