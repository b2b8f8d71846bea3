// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.lease.Timing;
import dev.leasehold.linux.HostName;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.ShellWord;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * What {@code leasehold.conf} and {@code qemu-sanlock.conf} say, checked and with every default
 * filled in. docs/reference/configuration.md explains each setting.
 *
 * @param autoDiskLeases whether every disk gets a lease automatically
 * @param diskLeaseDir absolute path of the lease directory
 * @param hostId 1 to 2000; empty to choose one automatically
 * @param requireLeaseForDisks whether to refuse guests that write to disks exclusively and have no
 *     lease
 * @param ioTimeout seconds, 1 to 255
 * @param uid owner of new files, if set
 * @param gid group of new files, if set
 * @param lostLeaseAction how a guest is ended when its leases are lost
 * @param gracePeriod seconds from the loss of the leases to SIGKILL, at most {@code
 *     watchdogFireTimeout}
 * @param watchdog which watchdog
 * @param watchdogDevice path of its device
 * @param watchdogFireTimeout seconds
 * @param hostName the name of this host, if it is set
 * @param minHosts fewest host ids that a new lease has room for
 * @param sanlockSocket the path of the sanlock socket; empty if it is not served
 * @param virtlockdSocket the path of the virtlockd socket; empty if it is not served
 * @param libvirtUri the libvirt that is asked to power off guests
 * @param fenceCommand fences an unresponsive host whose disks are wanted
 * @param fenceHosts the hosts that the command may fence, if they are named
 * @param notifyMail the address to which notifications are mailed
 * @param notifyCommand notifies the administrator of events
 * @param metricsListen {@code HOST:PORT} or {@code unix:PATH}; empty if the metrics are not served
 * @param metricsNames further host names under which the status page may be requested
 * @param restarts which guests of a failed host are restarted
 * @param localDirectories absolute paths of the directories whose disks belong to this host alone
 * @param outages how guests outlive an outage of the storage
 * @param maintenance how guests leave a host for its maintenance
 */
public record LeaseholdConfig(
    boolean autoDiskLeases,
    String diskLeaseDir,
    OptionalInt hostId,
    boolean requireLeaseForDisks,
    int ioTimeout,
    OptionalInt uid,
    OptionalInt gid,
    LostLeaseAction lostLeaseAction,
    int gracePeriod,
    WatchdogChoice watchdog,
    String watchdogDevice,
    int watchdogFireTimeout,
    Optional<String> hostName,
    int minHosts,
    Optional<String> sanlockSocket,
    Optional<String> virtlockdSocket,
    String libvirtUri,
    Optional<String> fenceCommand,
    List<String> fenceHosts,
    Optional<String> notifyMail,
    Optional<String> notifyCommand,
    Optional<String> metricsListen,
    List<String> metricsNames,
    RestartPolicy restarts,
    List<String> localDirectories,
    OutageSettings outages,
    MaintenanceSettings maintenance) {

  /** Name of the lockspace, and of its file in the lease directory. */
  public static final String LOCKSPACE = "__LIBVIRT__DISKS__";

  /** The default of {@code watchdog_device}. */
  public static final String DEFAULT_WATCHDOG_DEVICE = "/dev/watchdog";

  /** The lease directory if none is named. */
  public static final String DEFAULT_DIRECTORY = "/var/lib/libvirt/sanlock";

  private static final int OWNER_ONLY = 0600;
  private static final int OWNER_AND_GROUP = 0660;

  /** Returns the io timeout and the watchdog timeout of this configuration. */
  public Timing timing() {
    return new Timing(ioTimeout, watchdogFireTimeout);
  }

  /** The address of the lease store. */
  public StoreAddress store() {
    return new StoreAddress(diskLeaseDir);
  }

  /** Returns the rule that decides which disks are leased for this host alone. */
  public LocalDisks localDisks() {
    return new LocalDisks(hostName.orElseGet(HostName::current), localDirectories, new DiskFacts());
  }

  /** Path of the lockspace. */
  public String lockspacePath() {
    return store().lockspacePath();
  }

  /** Path of a lease by its name. */
  public String leasePath(String leaseName) {
    return store().leasePath(leaseName);
  }

  /**
   * Says which of these hosts {@code fence_command} may not fence, and what to do; empty if it may
   * fence all. Anyone with access to the store can write a name into a record, so the configuration
   * must name the host too.
   *
   * @param signed the owner names in the hosts' delta leases
   * @param here the name of this host
   */
  public Optional<String> unfenced(List<Name> signed, String here) {
    List<String> cut = HostNames.ofHosts(signed.stream().filter(HostNames::isCut));
    if (!cut.isEmpty()) {
      return Optional.of(
          String.join(", ", cut)
              + "… has a name that does not fit into its record: give it a shorter one, with"
              + " host_name in leasehold.conf, or our_host_name in sanlock.conf");
    }
    List<String> named =
        fenceHosts.isEmpty()
            ? List.of(hostName.orElse(here).replaceAll("\\G([^0-9.]*)[0-9]+", "$1*"))
            : fenceHosts;
    Pattern pattern =
        Pattern.compile(
            named.stream()
                .map(word -> "\\Q" + word.replace("*", "\\E[0-9]+\\Q") + "\\E")
                .collect(Collectors.joining("|")),
            Pattern.CASE_INSENSITIVE);
    List<String> others =
        HostNames.ofHosts(
            signed.stream()
                .filter(name -> !pattern.matcher(HostNames.displayName(name)).matches()));
    return others.isEmpty()
        ? Optional.empty()
        : Optional.of(
            "fence_hosts does not name "
                + String.join(", ", others)
                + "; if this cluster has such a host, "
                + (others.stream().allMatch(ShellWord::isHost)
                    ? "set fence_hosts = '%s %s' in leasehold.conf on all hosts"
                        .formatted(String.join(" ", named), String.join(" ", others))
                    : "give it a name of letters and digits, with host_name in leasehold.conf"));
  }

  /**
   * Returns the permission bits of new files, which let a configured group use them. libvirt's
   * sanlock plugin makes leases 0600 even then, so a daemon that has only the group cannot open
   * them (docs/spec/libvirt-sanlock.md 8, row 13).
   */
  public int fileMode() {
    return gid.isPresent() ? OWNER_AND_GROUP : OWNER_ONLY;
  }

  /** How new leases are made. */
  public CreatePolicy creation() {
    return CreatePolicy.DEFAULT.withMinHosts(minHosts).owned(fileMode(), uid, gid);
  }
}
