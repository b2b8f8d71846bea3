// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.ha.host.MediaProbe.Fault;
import dev.leasehold.libvirt.domain.DomainXml;
import dev.leasehold.libvirt.domain.DomainXml.Medium;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.LongPredicate;
import java.util.stream.Stream;

/**
 * The definition for one run of a guest, without what this host cannot give it and what it can do
 * without. Every start that Leasehold makes passes through here
 * (docs/decisions/0122-a-guest-starts-without-its-cd.md).
 *
 * @param leftOut what the guest does not get, each as a clause for people
 * @param bootRefusal why a boot by this definition would be of no use
 */
record AdaptedDefinition(DomainXml xml, List<String> leftOut, Optional<String> bootRefusal) {

  AdaptedDefinition(DomainXml xml) {
    this(xml, List.of(), Optional.empty());
  }

  /** Returns another definition, with a clause that says what it lacks. */
  AdaptedDefinition changedTo(DomainXml next, String clause) {
    return new AdaptedDefinition(
        next, Stream.concat(leftOut.stream(), Stream.of(clause)).toList(), bootRefusal);
  }

  /** Empties a drive that an administrator has emptied in the persistent definition. */
  AdaptedDefinition ejectedByHand(Medium medium) {
    return changedTo(xml.ejecting(medium.drive()), emptyDrive(medium, "was ejected by hand"));
  }

  private static String emptyDrive(Medium medium, String cause) {
    return "drive %s is empty, because %s %s on this host"
        .formatted(medium.drive(), medium.name(), cause);
  }

  /**
   * Leaves out each medium that has a fault. If the guest then has nothing to boot, it would only
   * seem to run, and would keep a host that has the medium from starting it. So its boot is
   * refused.
   */
  AdaptedDefinition withoutFaultyMedia(Function<Medium, Optional<Fault>> faultOf) {
    AdaptedDefinition result = this;
    for (Medium medium : xml.media(RestartDefinitions.POOLS_BESIDE)) {
      Optional<Fault> fault = faultOf.apply(medium);
      if (fault.isPresent()) {
        boolean couldBoot = !result.xml.hasNothingToBoot();
        String clause = emptyDrive(medium, fault.get().clause);
        if (fault.get() == Fault.OTHER_MEDIUM) {
          clause +=
              "; replace that file or eject it, because a start by hand would give that file to the"
                  + " guest";
        }
        result = result.changedTo(result.xml.leavingOut(medium.drive()), clause);
        if (couldBoot && result.xml.hasNothingToBoot()) {
          String refusal =
              "it boots only from %s, which %s on this host; put that image back, or mount its storage"
                  .formatted(medium.name(), fault.get().clause);
          result = new AdaptedDefinition(result.xml, result.leftOut, Optional.of(refusal));
        }
      }
    }
    return result;
  }

  /** Lets libvirt choose each fixed port of a display that is taken. */
  AdaptedDefinition withFreePorts(LongPredicate isTaken) {
    AdaptedDefinition result = this;
    for (long port : xml.fixedPorts()) {
      if (isTaken.test(port)) {
        result =
            result.changedTo(
                result.xml.withAutomaticPortFor(port),
                "port %d of its display is in use on this host, so it has another, which \"virsh domdisplay\" shows"
                    .formatted(port));
      }
    }
    return result;
  }
}
