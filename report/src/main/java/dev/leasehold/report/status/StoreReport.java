// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.report.verdict.StoreLeases;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * What is known of one lease store.
 *
 * @param here the daemon's lockspace in this store, once the daemon has joined it
 * @param lockspace describes the store's lockspace; empty if there is none, or it was not read
 * @param hosts every host id that was ever used
 * @param own the host ids whose records this host has written in this boot
 * @param retired the host ids of retired hosts
 * @param readAt when the hosts were read last; empty if they never were, or if the command itself
 *     has just read them
 * @param leaseCount how many leases the store has
 * @param leases this host's leases, and the other leases that were read lately
 * @param fault why the store cannot be read now
 */
public record StoreReport(
    StoreAddress address,
    Optional<DaemonSpace> here,
    Optional<String> lockspace,
    List<SeenHost> hosts,
    Set<Long> own,
    Set<Long> retired,
    Optional<Instant> readAt,
    int leaseCount,
    List<LeaseLine> leases,
    Optional<Fault> fault) {

  /** The most leases that {@code status} lists for all hosts. Each lease costs several reads. */
  private static final int MAX_LISTED = 200;

  /**
   * Why a store cannot be read.
   *
   * @param message the cause with its remedy, for people
   * @param hangs whether the storage gives the daemon no answer at all, not even an error
   */
  public record Fault(ExitCode code, String message, boolean hangs) {
    /** Returns the fault of a store whose storage does not answer. */
    public static Fault hanging(String store) {
      return unanswered(store, /* hangs= */ true);
    }

    static Fault unanswered(String store, boolean hangs) {
      return new Fault(
          ExitCode.IO_ERROR, "the storage of " + Printable.line(store) + " does not answer", hangs);
    }

    /** Returns the fault as the error of a command. */
    public Failure failure() {
      return new Failure(code, message);
    }
  }

  /**
   * Whether {@code status} lists only this host's leases, because the store has many, and the table
   * of guests says where each guest runs.
   */
  public static boolean isShortened(long leases, List<Report.Guest> guests) {
    return leases > MAX_LISTED && guests.stream().anyMatch(Report.Guest::isKnownToCluster);
  }

  /** Whether this host's daemon renews a record now. */
  public boolean isHere(SeenHost seen) {
    return here.filter(it -> it.member().equals(seen.member())).isPresent();
  }

  /** Whether the storage does not answer. */
  public boolean hangs() {
    return fault.filter(Fault::hangs).isPresent();
  }

  /**
   * Says why the store cannot be read, and how old the last known state is; empty if the store can
   * be read.
   *
   * @param shown when the state that is shown was read
   */
  public Optional<String> staleness(Optional<Instant> shown, Instant now) {
    // Reads may succeed during an outage, but what they find is as old as that outage.
    Optional<Instant> outageBegan =
        here.filter(it -> it.health() == DaemonSpace.Health.OUTAGE)
            .map(it -> now.minus(it.unrenewed()));
    Optional<Instant> asOf = shown.map(at -> outageBegan.filter(at::isAfter).orElse(at));
    return fault.map(it -> it.failure().firstLine() + "; " + age(asOf, now));
  }

  /** Says when the storage was read last, and how long ago that is. */
  private static String age(Optional<Instant> readAt, Instant now) {
    return readAt
        .map(
            at ->
                "last read at %s, %d s ago"
                    .formatted(
                        ClockTime.of(at, now), Math.max(0, Duration.between(at, now).toSeconds())))
        .orElse("it was not read yet");
  }

  /** Returns the hosts and the leases, for the verdict on guests that are down. */
  public StoreLeases content() {
    return new StoreLeases(hosts, leases);
  }

  /** Returns this report with further leases, which replace those of the same names. */
  public StoreReport with(List<LeaseLine> found) {
    Map<String, LeaseLine> all = new TreeMap<>();
    Stream.concat(leases.stream(), found.stream()).forEach(line -> all.put(line.name(), line));
    return withOnly(List.copyOf(all.values()));
  }

  /** Returns this report with these leases in place of its own. */
  StoreReport withOnly(List<LeaseLine> otherLeases) {
    return new StoreReport(
        address, here, lockspace, hosts, own, retired, readAt, leaseCount, otherLeases, fault);
  }

  /** Returns the hosts that are not retired. */
  public List<SeenHost> notRetired() {
    return hosts.stream().filter(it -> !retired.contains(it.hostId())).toList();
  }
}
