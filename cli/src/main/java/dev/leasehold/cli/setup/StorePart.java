// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cli.cluster.StoresCommand;
import dev.leasehold.cluster.OneStorePerShare;
import dev.leasehold.cluster.OutagePreparation;
import dev.leasehold.cluster.StoreFormat;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.Mode;
import dev.leasehold.cluster.host.Share;
import dev.leasehold.cluster.store.DeadHostStall;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.Reason;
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
  static void addTo(
      Plan plan, SiteSurvey site, Choices choices, Mode mode, Optional<String> preparation)
      throws Failure {
    OptionalInt ioTimeout = longerIoTimeout(plan, site);
    boolean hasLeaseholdFormat = getsLeaseholdFormat(site, choices, mode);
    if (site.lockspace().isEmpty()) {
      if (!choices.options().secondStore) {
        requireNoOtherStore(plan, site);
      }
      // The next step prepares the storage, because formatting a device creates its lockspace.
      preparation.ifPresent(plan::announce);
      int seconds = ioTimeout.orElse(site.config().ioTimeout());
      plan.step(
          hasLeaseholdFormat
              ? "a lockspace is created in Leasehold's format: guests survive an outage of the"
                  + " storage, and sanlock's daemon cannot join"
              : "a lockspace is created in sanlock's format",
          terminal -> {
            try (var _ = beginFounding(site, choices)) {
              create(plan, site, seconds, hasLeaseholdFormat, terminal);
            }
          });
    } else if (site.isFounder()) {
      plan.announce("the cluster that this host has begun to create is completed");
    }
    ioTimeout.ifPresent(seconds ->
        plan.step(
            "the io timeout of all hosts is %d s, because %s"
                .formatted(seconds, site.store().deadHostStall().orElseThrow().description()),
            _ -> site.set(Key.IO_TIMEOUT, Integer.toString(seconds))));
    if (hasLeaseholdFormat) {
      noteStall(plan, site);
      if (site.lockspace().isPresent() && !site.hasLeaseholdFormat()) {
        addConversion(plan, site);
      }
    } else if (mode == Mode.CLUSTER) {
      int seconds = ioTimeout.orElse(site.settings().ioTimeout().orElse(site.config().ioTimeout()));
      Duration limit = new Timing(seconds, site.config().timing().watchdogFire()).renewalFail();
      plan.note(
          "in sanlock's format, an outage of the storage of more than %d s stops the guests. If no host runs sanlock's daemon, add --cluster."
              .formatted(limit.toSeconds()));
    }
  }

  private static void requireNoOtherStore(Plan plan, SiteSurvey site) throws Failure {
    try {
      if (!new OneStorePerShare(site.machine().system(), site.store()).requireNoOther()) {
        plan.note(
            "the share is too large to be searched completely. The directories near %s have no other lease store."
                .formatted(site.store().path()));
      }
    } catch (LeaseFailure e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, e.message(), e);
    }
  }

  /** Checks the share again, because another host may have been set up since the plan was made. */
  private static Share.Mark beginFounding(SiteSurvey site, Choices choices) throws LeaseFailure {
    return choices.options().secondStore
        ? () -> {}
        : new OneStorePerShare(site.machine().system(), site.store()).beginFounding();
  }

  /** Whether the store has Leasehold's format after this setup. Only --cluster converts a store. */
  static boolean getsLeaseholdFormat(SiteSurvey site, Choices choices, Mode mode) {
    return site.lockspace().isEmpty()
        ? mode == Mode.CLUSTER
        : site.hasLeaseholdFormat() || choices.options().cluster;
  }

  /** The check for sanlock's daemon comes before any change, so that a refusal leaves no key. */
  private static void addConversion(Plan plan, SiteSurvey site) throws Failure {
    try {
      new OutagePreparation(site.machine().system(), site.store(), HostPorts.pause()::sleep)
          .requireNoSanlockHost();
    } catch (LeaseFailure e) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION, "--cluster is refused: " + Printable.line(e.message()), e);
    } catch (IOException | LeaseException e) {
      throw new Failure(
          ExitCode.IO_ERROR,
          "the hosts in %s cannot be read: %s\nCheck that storage, and run this again."
              .formatted(site.store().path(), Reason.of(e)),
          e);
    }
    plan.stepAfterJoin(
        "the lockspace is converted to Leasehold's format: guests survive an outage of the"
            + " storage, and sanlock's daemon cannot join",
        terminal -> StoresCommand.convert(site.store(), StoreFormat.LEASEHOLD, terminal));
  }

  private static void noteStall(Plan plan, SiteSurvey site) {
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
    if (hasLeaseholdFormat) {
      site.beginFounding(identity);
    }
    store.initialize(
        new LeaseStore.FirstLockspace(
            identity, ioTimeout, hasLeaseholdFormat, site.machine().daemonUser()),
        site.config(),
        percent -> terminal.progress("reading " + store.path() + ": " + percent + " %"));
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
