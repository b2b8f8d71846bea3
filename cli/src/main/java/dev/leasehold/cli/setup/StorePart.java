// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cli.cluster.StoresCommand;
import dev.leasehold.cluster.StoreFormat;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.store.DeadHostStall;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.LeaseException;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.UUID;

/** Plans the lockspace: its creation, its format, and an io timeout that suits its storage. */
final class StorePart {
  private StorePart() {}

  /**
   * Adds the steps to a plan.
   *
   * @param preparation what has to be done to the storage first, in words; empty if nothing
   */
  static void addTo(Plan plan, SiteSurvey site, Choices choices, Optional<String> preparation) {
    OptionalInt ioTimeout = longerIoTimeout(plan, site);
    boolean hasLeaseholdFormat =
        site.lockspace()
            .map(it -> it.first().hasLeaseholdFormat())
            .orElseGet(() -> wantsLeaseholdFormat(site, choices));
    if (site.lockspace().isEmpty()) {
      // The next step prepares the storage, because formatting a device creates its lockspace.
      preparation.ifPresent(plan::announce);
      int seconds = ioTimeout.orElse(site.config().ioTimeout());
      plan.step(
          hasLeaseholdFormat
              ? "a lockspace is created in Leasehold's format: guests survive an outage of the"
                  + " storage, and sanlock's daemon cannot join"
              : "a lockspace is created in sanlock's format",
          terminal -> create(plan, site, seconds, hasLeaseholdFormat, terminal));
    } else if (site.isFounder()) {
      plan.step("the cluster that this host has begun to create is completed", _ -> site.mark());
    }
    ioTimeout.ifPresent(
        seconds ->
            plan.step(
                "the io timeout of all hosts is %d s, because %s"
                    .formatted(seconds, site.store().deadHostStall().orElseThrow().description()),
                _ -> site.set(Key.IO_TIMEOUT, Integer.toString(seconds))));
    if (hasLeaseholdFormat) {
      noteLeaseholdFormat(plan, site, choices);
    } else if (choices.outages() == Choices.Choice.ON) {
      noteLeaseholdFormat(plan, site, choices);
      plan.stepAfterJoin(
          "the lockspace is converted to Leasehold's format: guests survive an outage of the"
              + " storage, and sanlock's daemon cannot join",
          terminal -> StoresCommand.convert(site.store(), StoreFormat.LEASEHOLD, terminal));
    } else if (choices.outages() == Choices.Choice.DEFAULT) {
      int seconds = ioTimeout.orElse(site.settings().ioTimeout().orElse(site.config().ioTimeout()));
      Duration limit = new Timing(seconds, site.config().timing().watchdogFire()).renewalFail();
      plan.note(
          "in sanlock's format, an outage of the storage of more than %d s stops the guests. If no host runs sanlock's daemon, add --survive-outages."
              .formatted(limit.toSeconds()));
    }
  }

  /** A site whose libvirt uses the sanlock plugin may have hosts that run sanlock's daemon. */
  private static boolean wantsLeaseholdFormat(SiteSurvey site, Choices choices) {
    return site.machine().usesPlugin()
        ? choices.outages() == Choices.Choice.ON
        : choices.outages().isWanted(site);
  }

  private static void noteLeaseholdFormat(Plan plan, SiteSurvey site, Choices choices) {
    if (choices.outages() == Choices.Choice.OFF) {
      plan.note(
          "the lockspace exists, and keeps Leasehold's format. To let sanlock's daemon join:"
              + " leasehold stores convert --to sanlock");
      return;
    }
    Optional<DeadHostStall> stall = site.store().deadHostStall();
    if (stall.isPresent()) {
      plan.note(
          "in Leasehold's format, hosts take the stall of %s for an outage, so the guests of a host that loses only its storage can fail over three minutes later than in sanlock's format."
              .formatted(stall.get().fileSystem()));
    }
  }

  private static void create(
      Plan plan, SiteSurvey site, int ioTimeout, boolean hasLeaseholdFormat, Terminal terminal)
      throws IOException, LeaseFailure, LeaseException {
    LeaseStore store = site.store();
    UUID identity = UUID.randomUUID();
    site.beginFounding(identity);
    store.initialize(
        new LeaseStore.FirstLockspace(
            identity, ioTimeout, hasLeaseholdFormat, site.machine().daemonUser()),
        site.config(),
        percent -> terminal.progress("reading " + store.path() + ": " + percent + " %"));
    site.mark();
    if (!store.supports(LeaseStore.Use.WITHOUT_DAEMON)) {
      // Only one of the hosts that format a device at once may create the key, and the identity
      // that another host writes may land this much later.
      terminal.progress("waiting for hosts that format " + store.path() + " at the same time");
      HostPorts.pause().sleep(Duration.ofSeconds(ioTimeout).multipliedBy(3).dividedBy(2));
    }
    if (store.lockspace().filter(found -> found.has(identity)).isEmpty()) {
      site.endFounding();
      plan.abandon();
    }
  }

  /**
   * Returns the io timeout, in seconds, that the cluster needs on storage which a dead host stalls.
   * A timeout that an administrator has set stays, with a note if it is too short.
   */
  private static OptionalInt longerIoTimeout(Plan plan, SiteSurvey site) {
    Optional<DeadHostStall> stall = site.store().deadHostStall();
    if (stall.isEmpty()) {
      return OptionalInt.empty();
    }
    OptionalInt chosen = site.settings().ioTimeout();
    CheckResult found = stall.get().evaluate(chosen.orElse(site.config().ioTimeout()));
    if (found instanceof CheckResult.Passed) {
      return OptionalInt.empty();
    }
    if (chosen.isPresent() || site.files().place(Key.IO_TIMEOUT).isPresent()) {
      plan.note(found.cause() + "; " + found.remedy() + ".");
      return OptionalInt.empty();
    }
    return OptionalInt.of(stall.get().ioTimeout());
  }
}
