// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.HugePages;
import dev.leasehold.ha.record.MemoryCapacity;
import java.util.Comparator;
import java.util.Optional;

/** The answer of {@link Placement.Round#fit}: whether one guest may go to one host. */
public sealed interface Fit {
  /** Says why the host does not take the guest, or why its libvirt may refuse the guest. */
  default Optional<FailoverObstacle> obstacle() {
    return switch (this) {
      case Fits it -> it.doubt();
      case Forbidden it -> Optional.of(it.breach().obstacle());
      case Unchecked _ ->
          Optional.of(
              new FailoverObstacle(
                  "the guest has not been checked yet",
                  "wait some seconds; if that does not help, run \"leasehold status\" there"));
      case Unable it -> Optional.of(it.cause());
      case Full it -> it.room().lacks(it.memory(), it.pages());
      case OnlyCold it -> Optional.of(it.cause());
    };
  }

  /**
   * The host takes the guest. The components say what speaks against that, the gravest first.
   *
   * @param doubt why the host's libvirt may refuse the guest
   * @param deadLink a bridge or an interface of the guest that has no carrier there
   * @param strands whether the guest takes the memory of guests that may go to no other host
   * @param breach the rule that the guest breaks there, which is never a strict one
   * @param rivals how many guests the host has from which the guest is to stay apart
   * @param isFlapping whether the host has died more than once within an hour
   * @param crowdsOut whether the guest takes memory that the host needs for guests that are to
   *     follow their group, or that may go to no other host
   * @param ejects whether the host would start the guest without one of its CDs
   */
  record Fits(
      Optional<FailoverObstacle> doubt,
      Optional<String> deadLink,
      boolean strands,
      Optional<Breach> breach,
      int rivals,
      boolean isFlapping,
      boolean crowdsOut,
      boolean ejects)
      implements Fit {

    static final Comparator<Fits> BEST_FIRST =
        Comparator.comparing((Fits it) -> it.doubt().isPresent())
            .thenComparing(it -> it.deadLink().isPresent())
            .thenComparing(Fits::strands)
            .thenComparing(it -> it.breach().isPresent())
            .thenComparingInt(Fits::rivals)
            .thenComparing(Fits::isFlapping)
            .thenComparing(Fits::crowdsOut);
  }

  /** A rule of the site forbids the host. */
  record Forbidden(Breach breach) implements Fit {}

  /** The host has yet to check the guest, which takes some seconds. */
  record Unchecked() implements Fit {}

  /** The host can start no guest at all, or has found a veto against this guest. */
  record Unable(FailoverObstacle cause) implements Fit {}

  /** The host lacks the memory, in MiB, or the huge pages. */
  record Full(MemoryCapacity room, long memory, Optional<HugePages> pages) implements Fit {}

  /** The host could start the guest, but cannot continue its present run. */
  record OnlyCold(FailoverObstacle cause) implements Fit {}
}
