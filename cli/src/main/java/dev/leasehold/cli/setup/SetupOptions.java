// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.OneStorePerShare;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import picocli.CommandLine.Option;

/** The options of {@code leasehold setup}, which its parts read. */
final class SetupOptions {
  @Option(names = "--yes", description = "Do not ask for confirmation.")
  boolean yes;

  @Option(names = "--dry-run", description = "Show what would be changed, and change nothing.")
  boolean dryRun;

  @Option(
      names = "--locks-only",
      description =
          "Give this host only disk leases and a watchdog. A new store gets sanlock's format, so"
              + " hosts with sanlock's daemon can join it.")
  boolean locksOnly;

  @Option(
      names = "--cluster",
      description =
          "Make a cluster of a site that has only locks, or add what a member lacks. Run it on one"
              + " host after the other. No host may run sanlock's daemon.")
  boolean cluster;

  @Option(
      names = OneStorePerShare.OPTION,
      description =
          "Create the lease store although its share has another one. Hosts in two stores do not"
              + " see each other's leases, so they must never have a disk in common.")
  boolean secondStore;

  @Option(names = "--no-watchdog", description = "Load no watchdog driver.")
  boolean noWatchdog;

  @Option(names = "--no-open-port", description = "Leave the firewall alone.")
  boolean noOpenPort;

  @Option(names = "--no-lock-recovery", description = "Leave the NFS client alone.")
  boolean noLockRecovery;

  @Option(names = "--no-mount-options", description = "Add no nosymfollow or nodev to the share.")
  boolean noMountOptions;

  @Option(names = "--no-ssh", description = "Use only root's own ssh keys.")
  boolean noSsh;

  @Option(
      names = "--join",
      paramLabel = "HOST",
      description = "Fetch the cluster key with ssh from this host of the cluster.")
  Optional<String> join = Optional.empty();

  @Option(
      names = "--key-file",
      paramLabel = "FILE",
      description =
          "Take the cluster key from this file, which has the output of \"leasehold key export\","
              + " instead of fetching it with ssh.")
  Optional<String> keyFile = Optional.empty();

  @Option(
      names = "--mail",
      paramLabel = "ADDRESS",
      description = "Mail the alarms of the cluster to this address, and send a test.")
  Optional<String> mail = Optional.empty();

  @Option(
      names = "--local",
      paramLabel = "DIRECTORY",
      description =
          "Confirm that no other host can reach this directory. Guests whose disks all lie there"
              + " need no lease store.")
  List<String> local = new ArrayList<>();

  @Option(
      names = "--pool",
      paramLabel = "DIRECTORY",
      description =
          "Give libvirt the storage pool \"shared\" in this directory of the share, and below it"
              + " the pool \"default\", in which Cockpit and virt-install create disks.")
  Optional<String> pool = Optional.empty();

  @Option(
      names = "--recover",
      description =
          "Recover the cluster after its storage was replaced, restored or rolled back. With --yes,"
              + " this confirms that no host uses the former storage.")
  boolean recover;

  @Option(
      names = "--off",
      paramLabel = "HOST",
      description = "In a recovery, do not wait for this host. You confirm that its power is off.")
  List<String> off = new ArrayList<>();

  @Option(names = "--remove", description = "Undo the setup. Give no directory with this option.")
  boolean remove;
}
