// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.ondisk.LeaseException;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** Finds and examines the lease store that a command line refers to. */
public final class ClusterStores {
  private ClusterStores() {}

  /** Returns the configured store, or fails if its storage does not answer. */
  static LeaseStore configured(LeaseholdConfig config) throws Failure {
    LeaseStore store = LeaseStore.at(HostPorts.system(), config.store());
    try {
      store.requireAnswer();
    } catch (LeaseFailure e) {
      throw new Failure(ExitCode.IO_ERROR, Printable.line(e.message()), e);
    }
    return store;
  }

  /**
   * Checks that leases in a store would protect disks, so that no host merely seems to be set up.
   *
   * @return what has to be done to prepare the store, if anything
   */
  public static Optional<String> plan(
      LeaseStore store, LeaseholdConfig config, Set<Topic> accepted, Terminal terminal)
      throws Failure {
    if (GuestDisks.ofThisHost().stream().anyMatch(store::isStoredOn)) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          store.path() + " is a disk of a guest of this host, so it is left alone; check the name");
    }
    terminal.progress("testing the storage of " + store.path());
    requireSafe(store.layerFindings(), accepted, terminal);
    LeaseStore.Plan plan;
    try {
      plan = store.plan(config);
    } catch (LeaseFailure e) {
      boolean isMissing = e.kind() == LeaseFailure.Kind.MISSING;
      throw new Failure(isMissing ? ExitCode.NO_INPUT : ExitCode.BAD_CONFIGURATION, e.message(), e);
    }
    requireSafe(plan.findings(), accepted, terminal);
    terminal.endProgress();
    return plan.work();
  }

  /** Fails at an unsafe finding whose topic is not accepted, and prints the other problems. */
  public static void requireSafe(List<Problem> findings, Set<Topic> accepted, Terminal terminal)
      throws Failure {
    for (Problem found : findings) {
      if (found.severity() == Severity.CRITICAL && !accepted.contains(found.topic())) {
        throw new Failure(ExitCode.BAD_CONFIGURATION, found.cause() + "\n" + found.remedy());
      }
      terminal.printError(found.cause());
    }
  }

  /**
   * Whether a store has Leasehold's format; false if its lockspace is missing or cannot be read.
   */
  public static boolean hasLeaseholdFormat(LeaseStore store) {
    try {
      return store.lockspace().filter(found -> found.first().hasLeaseholdFormat()).isPresent();
    } catch (LeaseException e) {
      return false;
    }
  }
}
