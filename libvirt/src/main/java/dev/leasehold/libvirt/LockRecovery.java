// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt;

import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.Mounts.Mount;
import dev.leasehold.linux.ProcFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Decides whether the NFS client may take lost file locks again (docs/spec/nfs.md 6). Guests need
 * that after an outage, and their leases make it safe. But the kernel has only one switch for the
 * whole host, and a program that relies on its lock would continue to write after another host has
 * had the file. So the switch is on only while all locks on NFS 4 are those of guests.
 *
 * <p>No method touches the shared storage.
 *
 * @param root the parent of {@code /etc}, {@code /proc} and {@code /sys}
 */
public record LockRecovery(Path root) {
  /** The NFS client's parameter that makes it take lost file locks again. */
  public static final String PARAMETER = "/sys/module/nfs/parameters/recover_lost_locks";

  /** The file by which {@code leasehold setup} puts the daemon in charge of the parameter. */
  public static final String MODULE_OPTIONS = "/etc/modprobe.d/leasehold.conf";

  /**
   * Matches a lock that is held, such as {@code 3: OFDLCK ADVISORY READ -1 00:2f:815 100 101}. The
   * line of a waiter has an arrow, and that of a lease or a delegation another class.
   */
  private static final Pattern LOCK =
      Pattern.compile(
          "\\d+: (?<kind>(?:POSIX|FLOCK|OFDLCK) +\\S+ +\\S+) +\\S+"
              + " (?<major>\\p{XDigit}+):(?<minor>\\p{XDigit}+):\\d+ (?<range>.*)");

  /** QEMU marks its use of an image with read locks on a few bytes from 100 and from 200 on. */
  private static final Pattern OF_QEMU =
      Pattern.compile("OFDLCK +ADVISORY +READ [12]0\\d [12]0\\d");

  /** Who holds file locks on NFS 4. */
  public sealed interface Locks {
    /** Nobody does. */
    record Unlocked() implements Locks {}

    /** Only guests do. */
    record OfGuests() implements Locks {}

    /** Another program has a lock below this mount point. */
    record OfOtherProgram(String mountPoint) implements Locks {}
  }

  /** Whether the daemon is in charge of the parameter. */
  public boolean isManaged() {
    return Files.exists(file(MODULE_OPTIONS));
  }

  /** Whether the NFS client takes lost locks again at present. */
  public boolean isOn() {
    return ProcFile.textOrEmpty(file(PARAMETER)).equals("Y");
  }

  /**
   * Sets the parameter as the present locks demand, if the daemon is in charge of it.
   *
   * @param store the path of the lease store
   */
  public void adjust(String store) throws IOException {
    if (isManaged()) {
      boolean isWanted = locks(store) instanceof Locks.OfGuests;
      if (isWanted != isOn()) {
        Files.writeString(file(PARAMETER), isWanted ? "Y" : "N");
      }
    }
  }

  /**
   * Finds out who holds locks. A QEMU counts as a guest only on the mount of the store or of a
   * guest's image, because elsewhere no lease protects its disk.
   */
  public Locks locks(String store) {
    Mounts mounts = Mounts.below(root);
    if (mounts.byId().values().stream().noneMatch(LockRecovery::isVersion4)) {
      return new Locks.Unlocked(); // Reading the list of locks delays all lock calls for a moment.
    }
    Map<String, Mount> ofQemu = new TreeMap<>();
    for (String line : ProcFile.linesOrEmpty(file("/proc/locks"))) {
      Matcher lock = LOCK.matcher(line);
      Optional<Mount> mount = lock.matches() ? mounts.ofDevice(device(lock)) : Optional.empty();
      if (mount.isEmpty() || !isVersion4(mount.get())) {
        continue;
      }
      if (!OF_QEMU.matcher(lock.group("kind") + " " + lock.group("range")).matches()) {
        return new Locks.OfOtherProgram(mount.get().point());
      }
      ofQemu.put(mount.get().device(), mount.get());
    }
    if (ofQemu.isEmpty()) {
      return new Locks.Unlocked();
    }
    // Parsing all guests takes long, and their images are usually on the share of the store.
    mounts.above(store).ifPresent(it -> ofQemu.remove(it.device()));
    if (!ofQemu.isEmpty()) {
      mounts.aboveAny(GuestDisks.ofThisHost()).forEach(it -> ofQemu.remove(it.device()));
    }
    return ofQemu.isEmpty()
        ? new Locks.OfGuests()
        : new Locks.OfOtherProgram(ofQemu.values().iterator().next().point());
  }

  private static String device(Matcher lock) {
    return Integer.parseInt(lock.group("major"), 16)
        + ":"
        + Integer.parseInt(lock.group("minor"), 16);
  }

  private static boolean isVersion4(Mount mount) {
    return mount.type().equals("nfs4");
  }

  private Path file(String absolute) {
    return root.resolve(absolute.substring(1));
  }
}
