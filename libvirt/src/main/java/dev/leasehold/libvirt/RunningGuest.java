// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.libvirt.domain.StatusFile;
import dev.leasehold.linux.ProcFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * A guest that runs on this host, according to libvirt's status file (docs/spec/libvirt-lockd.md
 * 7.4).
 *
 * @param pid the pid of its QEMU
 * @param disks the disks that it writes to
 * @param backing the backing files of those disks
 * @param unidentified the disks that it writes to, and that can have no lease
 */
public record RunningGuest(
    String name, int pid, List<String> disks, List<String> backing, List<String> unidentified) {
  /** Copies the lists. */
  public RunningGuest {
    disks = List.copyOf(disks);
    backing = List.copyOf(backing);
    unidentified = List.copyOf(unidentified);
  }

  /** Whether all disks of this guest and all their backing files are local. */
  public boolean hasOnlyLocalImages(LocalDisks local) {
    return Stream.concat(disks.stream(), backing.stream()).allMatch(local::isLocal);
  }

  /** Returns this guest without its local disks, which need no leases. */
  public RunningGuest withoutLocalDisks(LocalDisks local) {
    return new RunningGuest(
        name, pid, disks.stream().filter(it -> !local.isLocal(it)).toList(), backing, unidentified);
  }

  /**
   * Whether the guest has the leases of all its disks. One lease is not enough, because a guest
   * that was started without leases gets a lease for a disk that is plugged in later. A guest that
   * has only leases of other kinds, such as {@code <lease>} elements, needs at least one lease.
   *
   * @param leases the leases that this host holds
   */
  public boolean hasLeases(List<LeaseSnapshot> leases) {
    // The daemon asks this for all guests every few seconds, and loops cost less than streams.
    List<LeaseSnapshot> held = new ArrayList<>();
    for (LeaseSnapshot lease : leases) {
      for (LeaseSnapshot.Share share : lease.holders()) {
        if (share.pid() == pid) {
          held.add(lease);
        }
      }
    }
    return disks.isEmpty()
        || (!held.isEmpty()
            && (held.stream().noneMatch(RunningGuest::isDiskLease)
                || disks.stream().allMatch(disk -> held.stream().anyMatch(it -> isOf(it, disk)))));
  }

  /**
   * Whether a lease is that of a disk. The lockspace is checked too, because the key of a {@code
   * <lease>} in another lockspace may look like the name of a disk's lease.
   */
  private static boolean isDiskLease(LeaseSnapshot lease) {
    return StoreAddress.isStore(lease.where().id().lockspace().toString())
        && LeaseName.is(name(lease));
  }

  /**
   * Whether a lease is for this disk. A local disk's lease has another name, so the path that is
   * noted with the lease counts too.
   */
  private static boolean isOf(LeaseSnapshot lease, String disk) {
    return lease.diskPath().filter(disk::equals).isPresent()
        || name(lease).equals(LeaseName.ofPath(disk));
  }

  private static String name(LeaseSnapshot lease) {
    return lease.where().id().resource().toString();
  }

  /**
   * The guests with writable disks whose CPUs run. Only the status files that have changed are
   * read.
   *
   * @param directory where libvirt keeps status files; there are no guests if it is missing
   * @param files the status files by name, which the caller keeps from one call to the next
   */
  public static List<RunningGuest> writers(Path directory, Map<String, StatusFile> files) {
    return writers(directory, files, DomainStatus::isRunning);
  }

  /** The guests with writable disks that have a process, whether they run or are paused. */
  public static List<RunningGuest> allWriters(Path directory) {
    return writers(directory, new HashMap<>(), _ -> true);
  }

  /**
   * Returns the status of each guest that has a process. Only changed status files are read,
   * because the caller keeps {@code files} from one call to the next.
   */
  public static List<DomainStatus> statuses(Path directory, Map<String, StatusFile> files) {
    return List.copyOf(statusesByName(directory, files).values());
  }

  private static Map<String, DomainStatus> statusesByName(
      Path directory, Map<String, StatusFile> files) {
    Map<String, DomainStatus> found = new LinkedHashMap<>();
    List<String> names = LibvirtFiles.names(directory);
    files.keySet().retainAll(Set.copyOf(names));
    for (String name : names) {
      files
          .computeIfAbsent(name, _ -> new StatusFile(directory, name))
          .readIfWritten()
          // A status file may be left over from a guest that has ended while libvirt was down.
          .filter(status -> Files.exists(ProcFile.of(status.pid())))
          .ifPresent(status -> found.put(name, status));
    }
    return found;
  }

  private static List<RunningGuest> writers(
      Path directory, Map<String, StatusFile> files, Predicate<DomainStatus> state) {
    return statusesByName(directory, files).entrySet().stream()
        .filter(it -> state.test(it.getValue()))
        .map(it -> of(it.getKey(), it.getValue()))
        .filter(guest -> !guest.disks().isEmpty() || !guest.unidentified().isEmpty())
        .toList();
  }

  private static RunningGuest of(String name, DomainStatus status) {
    return new RunningGuest(
        name,
        status.pid(),
        disks(status.domain()),
        GuestDisks.belowExclusive(status.domain()),
        GuestDisks.unprotected(status.domain(), _ -> false));
  }

  private static List<String> disks(Domain domain) {
    return Stream.concat(GuestDisks.leased(domain).stream(), domain.mirrors().stream())
        .map(DomainDisk::path)
        .toList();
  }
}
