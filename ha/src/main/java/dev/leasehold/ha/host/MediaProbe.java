// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.linux.Mounts;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;

/**
 * Examines the CDs and floppy disks of guests within a time limit, so that a share of ISO images
 * which hangs keeps no guest down. Thread-safe.
 */
final class MediaProbe {
  /** Why a medium cannot stay in its drive. */
  enum Fault {
    MISSING("is missing"),
    NO_ANSWER("is on storage that does not answer"),
    OTHER_MEDIUM("is another medium than the guest had");

    final String clause;

    Fault(String clause) {
      this.clause = clause;
    }
  }

  /** The probe for all starts. Its time limit leaves room for a share that is mounted on demand. */
  static final MediaProbe OF_THIS_HOST = new MediaProbe(Duration.ofSeconds(15));

  private final Duration limit;
  private final Examinations examinations = new Examinations();

  MediaProbe(Duration limit) {
    this.limit = limit;
  }

  /**
   * Runs the examination of a medium. While one examination hangs, the other media in its directory
   * fail at once. A medium on the mount of one of the guest's disks has no time limit, because the
   * guest must wait for that mount anyway, and should not lose its CD to a short outage.
   */
  Optional<Fault> faultOf(
      String medium, Domain guest, Mounts mounts, Supplier<Optional<Fault>> examination) {
    Optional<String> mount = mountOf(medium, mounts);
    if (mount.isPresent()
        && DiskIdentities.dataOf(guest).stream()
            .anyMatch(it -> mountOf(it, mounts).equals(mount))) {
      return examination.get();
    }
    String directory = medium.substring(0, medium.lastIndexOf('/') + 1);
    try {
      return examinations.run(() -> Set.of(directory), limit, examination::get);
    } catch (IOException e) {
      return Optional.of(Fault.NO_ANSWER);
    }
  }

  /** The root file system does not count, because a link in it may lead to any share. */
  private static Optional<String> mountOf(String file, Mounts mounts) {
    Path path = SymbolicLinks.pathOf(file);
    return mounts.above(path.toString()).map(Mounts.Mount::point).filter(it -> !it.equals("/"));
  }

  /** Returns a value that changes when an examination begins or ceases to hang. */
  Object hanging() {
    return examinations.hanging();
  }
}
