// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.cleanup;

import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.libvirt.conf.Place;
import dev.leasehold.libvirt.naming.LeaseName;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A guest that runs on this host, as libvirt notes it (docs/spec/libvirt-lockd.md 7.4).
 *
 * @param pid its process
 * @param disks that it writes to
 */
public record RunningGuest(String name, int pid, List<String> disks) {
  private static final String SUFFIX = ".xml";
  private static final Pattern RUNS =
      Pattern.compile("<domstatus state='running'[^>]* pid='([0-9]+)'");
  private static final Pattern LIVES =
      Pattern.compile("<domstatus state='[a-z]+'[^>]* pid='([0-9]+)'");

  /** Copies the list. */
  public RunningGuest {
    disks = List.copyOf(disks);
  }

  /**
   * Whether it has its leases. One that was started without any has that of a disk that was plugged
   * in since. Whoever takes leases by other names than those of disks needs one.
   *
   * @param leases of this host
   */
  public boolean hasLeases(List<LeaseSnapshot> leases) {
    List<LeaseSnapshot> held =
        leases.stream()
            .filter(lease -> lease.holders().stream().anyMatch(share -> share.pid() == pid))
            .toList();
    return !held.isEmpty()
        && (held.stream().noneMatch(RunningGuest::isOfDisk)
            || disks.stream().allMatch(disk -> held.stream().anyMatch(it -> isOf(it, disk))));
  }

  /** The key of a {@code <lease>}, in a lockspace of its own, may look like the name for a disk. */
  private static boolean isOfDisk(LeaseSnapshot lease) {
    return Place.isOfDisks(lease.where().id().lockspace().toString()) && LeaseName.is(name(lease));
  }

  /** By another lease_identity it has another name, but is noted with the disk's path. */
  private static boolean isOf(LeaseSnapshot lease, String disk) {
    return lease.diskPath().filter(disk::equals).isPresent()
        || name(lease).equals(LeaseName.ofPath(disk));
  }

  private static String name(LeaseSnapshot lease) {
    return lease.where().id().resource().toString();
  }

  /**
   * All that write to a disk; one that is paused does not.
   *
   * @param directory where libvirt notes them; no such directory: none
   */
  public static List<RunningGuest> writers(Path directory) {
    return writers(directory, RUNS);
  }

  /** The same with those that are paused. */
  public static List<RunningGuest> allWriters(Path directory) {
    return writers(directory, LIVES);
  }

  private static List<RunningGuest> writers(Path directory, Pattern state) {
    List<RunningGuest> found = new ArrayList<>();
    try (DirectoryStream<Path> notes = Files.newDirectoryStream(directory, "*" + SUFFIX)) {
      for (Path note : notes) {
        writer(note, directory, state).ifPresent(found::add);
      }
    } catch (IOException e) {
      // There is no libvirt.
    }
    return found;
  }

  private static Optional<RunningGuest> writer(Path note, Path directory, Pattern state) {
    try {
      String text = Files.readString(note);
      Matcher runs = state.matcher(text);
      // A note may be left of a guest that has ended while libvirt was down.
      if (runs.find() && Files.exists(Path.of("/proc", runs.group(1)))) {
        String file = note.getFileName().toString();
        String name = file.substring(0, file.length() - SUFFIX.length());
        List<String> disks =
            KnownDisks.disks(text, directory).stream().map(KnownDisks.GuestDisk::path).toList();
        return Optional.of(new RunningGuest(name, Integer.parseInt(runs.group(1)), disks))
            .filter(guest -> !guest.disks().isEmpty());
      }
    } catch (IOException e) {
      // It has just ended; the others have not.
    }
    return Optional.empty();
  }
}
