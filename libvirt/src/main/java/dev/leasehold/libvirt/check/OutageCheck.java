// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.LockRecovery;
import dev.leasehold.libvirt.LockRecovery.Locks;
import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.linux.SystemProgram;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Checks this host's NFS and multipath settings (docs/guide/outages.md). It warns of settings that
 * turn a storage outage into I/O errors for the guests, and of settings that delay a fast failover.
 * It does not touch the shared storage.
 */
public final class OutageCheck {
  private static final String SET_UP_LOCK_RECOVERY =
      "run \"leasehold setup\" again, which lets the daemon set recover_lost_locks";

  private static final Pattern LEASE_TIME = Pattern.compile("lease_time=([1-9][0-9]{0,5})");
  private static final int SHORT_LEASE_SECONDS = 20;

  private OutageCheck() {}

  /**
   * Checks the storage of the lease store, and of the disks of this host's guests.
   *
   * @param store the path of the store, which has Leasehold's format
   */
  public static List<CheckResult> of(HostEnvironment host, LeaseholdConfig config, String store) {
    boolean failsOverFast = config.outages().failsOverFast();
    boolean isQuick = failsOverFast || config.fenceCommand().isPresent();
    List<CheckResult> found = of(host.root(), isQuick, storeAndImages(store), SystemProgram.REAL);
    blockedRecovery(new LockRecovery(host.root()), store).ifPresent(found::add);
    if (failsOverFast) {
      found.add(
          Topic.OUTAGE.ok(
              "fast failover is on. Its price: a host that loses the storage and the other hosts at"
                  + " once stops its guests after 16 s, not after 8 io timeouts"));
    }
    return found;
  }

  /**
   * Checks the mounts of these paths, and all multipath devices.
   *
   * @param isQuick whether a failover may begin before a file server has dropped a dead host's
   *     locks
   */
  static List<CheckResult> of(
      Path root, boolean isQuick, List<String> paths, SystemProgram programs) {
    List<CheckResult> found = new ArrayList<>(nfs(root, isQuick, paths).toList());
    found.addAll(multipath(programs));
    return found;
  }

  /**
   * Whether the store or a guest's disk is on NFS 4, and neither the administrator nor the daemon
   * makes the client take lost file locks again.
   *
   * @param root the parent of {@code /proc} and {@code /sys}
   */
  public static boolean losesLocks(Path root, String store) {
    return nfs(root, false, storeAndImages(store)).anyMatch(OutageCheck::isLostLocksWarning);
  }

  /** Returns the path of a store, and those of all images of this host's guests. */
  public static List<String> storeAndImages(String store) {
    return Stream.concat(Stream.of(store), GuestDisks.ofThisHost().stream()).toList();
  }

  /** Whether a finding is the warning for {@link #losesLocks}. */
  public static boolean isLostLocksWarning(CheckResult finding) {
    return finding instanceof Problem problem && problem.subject().equals(LockRecovery.PARAMETER);
  }

  /** Warns if the daemon is in charge of the recovery of locks, and the guests still lack it. */
  static Optional<Problem> blockedRecovery(LockRecovery recovery, String store) {
    if (!recovery.isManaged() || recovery.isOn()) {
      return Optional.empty();
    }
    String risk = "guests on NFS 4 can get I/O errors after an outage of the network, because ";
    return switch (recovery.locks(store)) {
      case Locks.Unlocked _ -> Optional.empty();
      case Locks.OfGuests _ ->
          Optional.of(
              Topic.OUTAGE.warning(
                  risk + "the daemon has not set recover_lost_locks yet",
                  "if that lasts, see: journalctl -u leasehold"));
      case Locks.OfOtherProgram(String point) ->
          Optional.of(
              Topic.OUTAGE.warning(
                  risk
                      + "recover_lost_locks stays off while another program has a file lock in "
                      + point,
                  "run that program on another host; lslocks names it"));
    };
  }

  private static Stream<CheckResult> nfs(Path root, boolean isQuick, List<String> paths) {
    return Mounts.below(root)
        .aboveAny(paths)
        .filter(Mounts.Mount::isNfs)
        .flatMap(mount -> nfs(mount, root, isQuick).stream());
  }

  private static List<CheckResult> nfs(Mounts.Mount mount, Path root, boolean isQuick) {
    List<String> options = List.of(mount.options().split(",", -1));
    boolean isVersion4 = mount.type().equals("nfs4");
    List<CheckResult> found = new ArrayList<>();
    if (options.contains("soft") || options.contains("softerr")) {
      found.add(
          Topic.OUTAGE.warning(
              mount.point() + " is a soft mount, so an outage gives the guests I/O errors",
              "mount it with the option hard"));
    }
    LockRecovery recovery = new LockRecovery(root);
    if (isVersion4 && !recovery.isOn() && !recovery.isManaged()) {
      found.add(
          Topic.OUTAGE
              .warning(
                  ("if the server of %s stays up and cannot be reached for longer than its lease"
                       + " time (usually 90 s), it may drop QEMU's file locks, and the guests then"
                       + " get I/O errors")
                      .formatted(mount.point()),
                  SET_UP_LOCK_RECOVERY)
              .with(Field.FILE, LockRecovery.PARAMETER));
    }
    if (isQuick && mount.locksAtServer() && !hasShortLeaseTime(root, mount)) {
      found.add(
          Topic.OUTAGE.warning(
              "the server of %s keeps QEMU's file locks of a dead host %s, and no guest of that host starts before"
                  .formatted(
                      mount.point(),
                      isVersion4
                          ? "for its lease time (usually 90 s)"
                          : "until that host has booted again"),
              isVersion4
                  ? "set the server's lease time to 20 s (lease-time in nfs.conf), if you have not"
                      + " done so"
                  : "mount it with the option nolock; the leases protect the disks"));
    }
    return found;
  }

  /** Whether the NFS 4 server of a mount has told this client a lease time of at most 20 s. */
  private static boolean hasShortLeaseTime(Path root, Mounts.Mount mount) {
    return Stream.of(
            ProcFile.textOrEmpty(root.resolve("proc/self/mountstats")).split("(?m)^device "))
        .filter(it -> it.contains(" mounted on " + mount.point() + " with "))
        .flatMap(it -> LEASE_TIME.matcher(it).results())
        .anyMatch(it -> Integer.parseInt(it.group(1)) <= SHORT_LEASE_SECONDS);
  }

  /**
   * Warns of multipath devices that do not queue I/O while they have no path. A line of dmsetup(8)
   * is {@code NAME: START LENGTH multipath COUNT FEATURE… …}.
   */
  private static List<CheckResult> multipath(SystemProgram programs) {
    return programs.run("dmsetup", "table", "--target", "multipath").orElse(List.of()).stream()
        .filter(line -> line.contains(": ") && line.contains(" multipath "))
        .filter(line -> !line.contains(" queue_if_no_path "))
        .<CheckResult>map(line ->
            Topic.OUTAGE.warning(
                "the multipath device %s does not queue while it has no path, so an outage gives I/O errors"
                    .formatted(line.substring(0, line.indexOf(": "))),
                "if guests have disks there, set no_path_retry to queue in multipath.conf"))
        .toList();
  }
}
