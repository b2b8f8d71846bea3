// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging.walk;

import dev.leasehold.packaging.walk.LeaseFiles.Hold;
import dev.leasehold.packaging.walk.Session.Result;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;

/** What must be true of images and leases. Each check throws a {@link Finding} otherwise. */
final class Checks {
  private final Cluster cluster;
  private final LeaseFiles leases;

  Checks(Cluster cluster) {
    this.cluster = cluster;
    leases = new LeaseFiles(cluster.share().resolve("leases"));
  }

  /** Every flushed pattern is in the images, and {@code qemu-img check} finds no errors. */
  void assertData(Guest guest) {
    Optional<String> damage = damage(guest);
    if (damage.isPresent()) {
      throw new Finding(damage.get());
    }
  }

  /** The same for a disk that no guest has open. */
  void assertData(Host host, Disk disk) {
    Optional<String> damage = lostPatterns(host, disk).or(() -> corruption(host, disk.top()));
    if (damage.isPresent()) {
      throw new Finding(damage.get());
    }
  }

  /** Reads the images from the storage, as the next QEMU would, and says what is wrong in them. */
  Optional<String> damage(Guest guest) {
    for (Disk disk : guest.disks) {
      Optional<String> damage = lostPatterns(guest.host, disk);
      for (String image : guest.isLive() ? List.of(disk.top()) : disk.chain) {
        damage = damage.or(() -> corruption(guest.host, image));
      }
      if (damage.isPresent()) {
        return damage;
      }
    }
    return Optional.empty();
  }

  private static Optional<String> lostPatterns(Host host, Disk disk) {
    if (disk.patterns.isEmpty()) {
      return Optional.empty();
    }
    String reads =
        disk.patterns.entrySet().stream()
            .map(slot -> "-c 'read %s'".formatted(Disk.range(slot.getKey(), slot.getValue())))
            .collect(Collectors.joining(" "));
    Result read = host.inspect("qemu-io -r -U -f qcow2 %s %s".formatted(reads, disk.top()));
    return read.ok()
        ? Optional.empty()
        : Optional.of("flushed writes are lost in %s:\n%s".formatted(disk.top(), read.out()));
  }

  private static Optional<String> corruption(Host host, String image) {
    // Exit code 3 means leaked clusters, which an image has while it is open and after a crash.
    Result check =
        host.inspect(
            "(set -o pipefail; qemu-img check -U %s 2>&1 | tail -n 8) || [ $? = 3 ]"
                .formatted(image));
    if (check.ok()) {
      return Optional.empty();
    }
    // With lazy refcounts, the refcounts of a dirty image are wrong by design until it is closed.
    String info = host.inspect("qemu-img info -U " + image).out();
    return info.contains("cleanly shut down: no") && info.contains("corrupt: false")
        ? Optional.empty()
        : Optional.of("qemu-img check finds errors in %s:\n%s".formatted(image, check.out()));
  }

  /** The checksums of all images of a guest, to find out whether any byte changes. */
  String checksums(Guest guest) {
    return guest.host.inspect("cksum " + guest.directory + "/*").out();
  }

  /**
   * Waits until each host has exactly the leases that its QEMU of this guest needs: an exclusive
   * one for each disk and each other image that is open for writing, a shared one for each backing
   * file, and none for images that it does not have open.
   */
  void awaitLeases(Guest guest) {
    if (cluster.settings().withLeasehold()) {
      for (Host host : cluster.hosts()) {
        awaitLeasesOn(host, guest);
      }
    }
  }

  /** The same for one host. */
  void awaitLeasesOn(Host host, Guest guest) {
    if (cluster.settings().withLeasehold()) {
      cluster.awaitNoProblem(() -> wrongLease(host, guest));
    }
  }

  private Optional<String> wrongLease(Host host, Guest guest) {
    Map<String, Hold> needed = neededLeases(host, guest);
    if (guest.isLive() && host == guest.host) {
      // A paused QEMU may have its disk open for reading only.
      guest.disks.forEach(disk -> needed.replace(disk.top(), Hold.EXCLUSIVE));
    }
    Set<String> images = new TreeSet<>(needed.keySet());
    images.addAll(
        host.inspect("compgen -G '%s/*'".formatted(guest.directory)).out().lines().toList());
    for (String image : images) {
      Hold need = needed.getOrDefault(image, Hold.NONE);
      // The guest no longer writes to the base of an aborted commit, so either mode protects that.
      boolean eitherMode = guest.abortedCommitBases.contains(image) && need != Hold.NONE;
      for (String path : List.of(image, image.replace(Cluster.IMAGES, Cluster.REAL_IMAGES))) {
        Hold hold = leases.hold(host, path);
        if (eitherMode ? hold == Hold.NONE : hold != need) {
          return Optional.of(
              "the lease of %s on %s is %s and must be %s".formatted(path, host, hold, need));
        }
      }
    }
    return Optional.empty();
  }

  /** Asks the kernel, and not libvirt, which images of the guest any QEMU on the host has open. */
  private static Map<String, Hold> neededLeases(Host host, Guest guest) {
    String open =
        host.inspect(
                """
                for p in /proc/[0-9]*; do read -r c <$p/comm && [[ $c = qemu-system* ]] &&
                  find $p/fd -lname '%s/*' -printf '%%M %%l\\n'; done 2>/dev/null; true\
                """
                    .formatted(guest.directory.replace(Cluster.IMAGES, Cluster.REAL_IMAGES)))
            .out()
            .replace(Cluster.REAL_IMAGES, Cluster.IMAGES);
    Map<String, Hold> needed = new HashMap<>();
    for (String line : open.lines().toList()) {
      String[] modeAndPath = line.split(" ", 3);
      if (modeAndPath[0].contains("w")) {
        needed.put(modeAndPath[1], Hold.EXCLUSIVE);
      } else {
        needed.putIfAbsent(modeAndPath[1], Hold.SHARED);
      }
    }
    return needed;
  }
}
