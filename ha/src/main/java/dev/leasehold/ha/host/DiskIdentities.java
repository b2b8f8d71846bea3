// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.naming.DiskFacts;
import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.ha.host.MediaProbe.Fault;
import dev.leasehold.ha.record.DiskIdentity;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.Mounts.Mount;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.linux.Target;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * Finds the {@link DiskIdentity} of paths on this host, and says whether they are the ones that a
 * guest had. This class changes nothing. The mount table is read once, so an object serves one
 * start or one check. The methods block for as long as the storage of the paths does.
 */
public final class DiskIdentities {
  /**
   * The number of bytes at the start of an ISO image that contain its volume descriptor, with its
   * label and its time.
   */
  private static final int MEDIUM_HEAD = 64 << 10;

  private final DiskFacts facts;
  private final Mounts mounts;
  private final Path leases;

  /**
   * Reads the mount table of this host.
   *
   * @param leases the lease store
   */
  public DiskIdentities(Path leases) {
    this(new DiskFacts(), leases);
  }

  DiskIdentities(DiskFacts facts, Path leases) {
    this.facts = facts;
    this.mounts = Mounts.below(facts.root());
    this.leases = leases;
  }

  /**
   * The paths with the data of a guest: its disks with all their images, and its directories. An
   * image on the network has no path.
   */
  static List<String> dataOf(Domain domain) {
    Stream<String> images =
        domain.disks().stream()
            .filter(disk -> !domain.media().contains(disk.path()))
            .flatMap(disk -> Stream.of(List.of(disk.path()), disk.dataFiles(), disk.backing()))
            .flatMap(List::stream)
            .filter(image -> !NetworkDisks.is(image));
    // UEFI variables in libvirt's own directory are copied, so they need not be the same file.
    Stream<String> variables =
        domain
            .nvram()
            .filter(_ -> GuestFiles.variables(domain).isEmpty())
            .map(Path::toString)
            .stream();
    return Stream.of(images, domain.directories().stream(), variables)
        .flatMap(it -> it)
        .distinct()
        .toList();
  }

  /**
   * The identities for the record of a running guest.
   *
   * @param known identities that are kept. QEMU still has the old file open when somebody replaces
   *     it, or mounts something over it
   */
  public List<DiskIdentity> of(Domain domain, List<DiskIdentity> known) {
    return Stream.of(dataOf(domain), domain.media(), FirmwareState.pathsOf(domain))
        .flatMap(List::stream)
        .distinct()
        .flatMap(path ->
            among(known, path)
                .or(() -> domain.media().contains(path) ? medium(path, _ -> {}) : find(path))
                .stream())
        .toList();
  }

  /**
   * The identities for the record of a guest that is shut off. No CD is read.
   *
   * @param known identities that are kept, because only a start or a person accepts another file
   */
  List<DiskIdentity> ofStopped(Domain domain, List<DiskIdentity> known) {
    Stream<DiskIdentity> added =
        dataOf(domain).stream()
            .filter(it -> among(known, it).isEmpty())
            .flatMap(it -> find(it).stream());
    return Stream.concat(known.stream(), added).toList();
  }

  /**
   * Returns a stopped guest's record after a person has confirmed that its disks were replaced on
   * purpose, as by a compaction. That covers other files on the same file system. It covers no
   * other mount, no device and no backing file.
   */
  GuestRecord acceptingReplacedDisks(GuestRecord record) {
    GuestRecord.Traits guest = record.guest();
    List<DiskIdentity> accepted = new ArrayList<>();
    for (DiskIdentity had : guest.identities()) {
      boolean isDisk = guest.disks().contains(had.path());
      accepted.add(isDisk ? find(had.path()).filter(had::isOnSameStorage).orElse(had) : had);
    }
    return record.with(guest.examined(guest.memory(), accepted, guest.hostBinding()));
  }

  /**
   * Says why a guest must not start on the disks and directories that its paths lead to here; empty
   * if they are the ones that it had. A logical volume that is inactive here is left to {@link
   * LogicalVolumes}.
   *
   * @param domain the definition that would be started
   * @param isSameHost whether the guest ran on this host
   */
  public Optional<String> refusal(GuestRecord record, Domain domain, boolean isSameHost) {
    List<String> disks = GuestDisks.exclusive(domain);
    for (String disk : record.guest().disks()) {
      if (!disks.contains(disk)) {
        return Optional.of(
            "no storage pool of this host leads to its disk %s; define and start its pool with the path that host %s has"
                .formatted(disk, record.run().host()));
      }
    }
    for (String path : dataOf(domain)) {
      Optional<DiskIdentity> had = among(record.guest().identities(), path);
      Optional<DiskIdentity> here = find(path);
      if (here.isEmpty()
          && had.filter(DiskIdentity::isLogicalVolume).isEmpty()
          && !isHiddenFromDaemon(path)) {
        return Optional.of(path + " is missing on this host; mount or activate its storage");
      }
      if (had.isPresent() && here.isPresent() && !had.get().isSame(here.get(), isSameHost)) {
        String found = here.get().description().replaceFirst("^a ", "another ");
        String risk =
            domain.disks().stream().anyMatch(it -> it.backingImages().contains(path))
                ? "Do not start the guest until this file is the original or an exact copy,"
                    + " because any other content destroys its disk"
                : "A start on this one discards all that the guest has written only to the"
                    + " original";
        return Optional.of(
            ("%s is not what the guest had: it was %s on host %s, and is %s on this host; mount the"
                    + " right storage there, or put the original back. %s")
                .formatted(path, had.get().description(), record.run().host(), found, risk));
      }
    }
    return Optional.empty();
  }

  /**
   * Says why a person's start is refused, if a disk is the file that the guest had, but one of its
   * backing files is not. If the disk is another file too, somebody has restored or moved both.
   */
  public Optional<String> replacedBackingFile(GuestRecord record, Domain domain) {
    return domain.disks().stream()
        .flatMap(it -> replacedBackingFile(record, List.of(it.path()), it.backing()).stream())
        .findFirst();
  }

  /** Like the other method, for some disks and the backing files of all of them. */
  public Optional<String> replacedBackingFile(
      GuestRecord record, List<String> disks, List<String> backing) {
    return backing.stream()
        .filter(image -> !isAsRecorded(record, image).orElse(true))
        .filter(_ -> disks.stream().allMatch(disk -> isAsRecorded(record, disk).orElse(false)))
        .findFirst()
        .map(image ->
            ("the backing file %s of guest %s was replaced since the guest last ran, and any"
                    + " other content destroys its disk; put the original back. Only if this"
                    + " file is an exact copy, or the disk was rebased on it, run: leasehold"
                    + " guests %s --forget")
                .formatted(image, record.guest().name(), ShellWord.of(record.guest().name())));
  }

  /** Whether a path leads to what the record names; empty if either of them is not known. */
  private Optional<Boolean> isAsRecorded(GuestRecord record, String path) {
    return among(record.guest().identities(), path)
        .flatMap(had -> find(path).map(here -> had.isSame(here, /* isSameHost= */ true)));
  }

  /** The recorded identities of the paths with the data of a guest, which excludes its CDs. */
  static List<DiskIdentity> recordedData(GuestRecord record, Domain domain) {
    return dataOf(domain).stream()
        .flatMap(path -> among(record.guest().identities(), path).stream())
        .toList();
  }

  /** Whether a path leads to the very file or directory that a guest had on another host. */
  boolean isShared(List<DiskIdentity> known, String path, Consumer<IOException> onFault) {
    Optional<DiskIdentity> here = find(path, onFault);
    return here.isPresent()
        && among(known, path)
            .map(had -> had.isSame(here.get(), false))
            .orElseGet(() -> Sharing.of(here.get().type()) == Sharing.SHARED);
  }

  /**
   * Says why a medium of a guest cannot stay in its drive; empty if it can. A medium on shared
   * storage is not compared, because all hosts see the file that a person has put there.
   *
   * @param had the identities of the guest's media on another host, as far as they are to be
   *     compared
   */
  Optional<Fault> faultOfMedium(
      String path, Domain guest, List<DiskIdentity> had, MediaProbe probe) {
    return path.startsWith("/")
        ? probe.faultOf(path, guest, mounts, () -> faultOfMedium(path, had))
        : Optional.of(Fault.MISSING);
  }

  private Optional<Fault> faultOfMedium(String path, List<DiskIdentity> had) {
    List<IOException> failures = new ArrayList<>();
    Optional<DiskIdentity> here = medium(path, failures::add);
    if (failures.stream().anyMatch(Reason::isNoAnswer)) {
      return Optional.of(Fault.NO_ANSWER);
    }
    if (here.isEmpty()) {
      return isHiddenFromDaemon(path) ? Optional.empty() : Optional.of(Fault.MISSING);
    }
    return among(had, path)
        .filter(it -> !it.isSame(here.get(), false) && !mayBeShared(it, here.get()))
        .map(_ -> Fault.OTHER_MEDIUM);
  }

  /** Whether two hosts may see one image at a path. A file server sees its export as local. */
  private boolean mayBeShared(DiskIdentity had, DiskIdentity here) {
    return here.type().equals(DiskIdentity.MEDIUM)
        && ((had.withLeases() && here.withLeases())
            || Sharing.ofFile(here.path(), mounts) != Sharing.LOCAL);
  }

  /**
   * Whether a file exists in the host's /tmp or /var/tmp. libvirt sees such a file, but the daemon
   * does not, because systemd gives it private directories.
   */
  private static boolean isHiddenFromDaemon(String path) {
    return (path.startsWith("/tmp/") || path.startsWith("/var/tmp/"))
        && Files.exists(Path.of(SymbolicLinks.HOST_ROOT + path));
  }

  private static Optional<DiskIdentity> among(List<DiskIdentity> identities, String path) {
    return identities.stream().filter(it -> it.path().equals(path)).findFirst();
  }

  /** The identity of a path; empty if nothing is there, or if its storage fails. */
  Optional<DiskIdentity> find(String path) {
    return find(path, _ -> {});
  }

  private Optional<DiskIdentity> find(String path, Consumer<IOException> onFault) {
    try {
      Path real = Path.of(path).toRealPath();
      return switch (Target.of(real)) {
        case Target.Block _ ->
            Optional.of(
                new DiskIdentity(path, DiskIdentity.DEVICE, facts.key(path).orElse(""), 0, false));
        case Target.Regular file -> inFileSystem(path, real, file.inode());
        case Target.Other other -> inFileSystem(path, real, other.inode());
      };
    } catch (AccessDeniedException e) {
      // The file server denies root the access (root_squash).
      return inFileSystem(path, Path.of(path).normalize(), 0);
    } catch (IOException e) {
      onFault.accept(e);
      return Optional.empty();
    } catch (InvalidPathException e) {
      return Optional.empty();
    }
  }

  private Optional<DiskIdentity> inFileSystem(String path, Path real, long inode) {
    Optional<Mount> mount = mounts.above(real.toString());
    return mount.map(
        it -> new DiskIdentity(path, it.type(), idOf(it), inode, sharesLeaseStorage(it)));
  }

  private String idOf(Mount mount) {
    if (Sharing.of(mount.type()) == Sharing.UNKNOWN) {
      return mount.source();
    }
    return facts.fileSystemKey(mount.type(), Target.Device.parse(mount.device())).orElse("");
  }

  private boolean sharesLeaseStorage(Mount mount) {
    Optional<Mount> store;
    try {
      // A lease device is in no file system, whatever /dev is.
      Path real = leases.toRealPath();
      store =
          Target.of(real) instanceof Target.Block
              ? Optional.empty()
              : mounts.above(real.toString());
    } catch (IOException e) {
      return false;
    }
    return store
        .filter(it ->
            it.device().equals(mount.device())
                || (it.isNfs() && mount.isNfs() && it.option("addr").equals(mount.option("addr")))
                || (Sharing.of(it.type()) == Sharing.LOCAL
                    && Sharing.of(mount.type()) == Sharing.LOCAL))
        .isPresent();
  }

  /** The identity of a CD: that of the host's drive, or a digest of the image's size and head. */
  private Optional<DiskIdentity> medium(String path, Consumer<IOException> onFault) {
    Optional<DiskIdentity> found = find(path, onFault);
    return found.filter(it -> !it.type().equals(DiskIdentity.DEVICE)).isPresent()
        ? Optional.of(
            new DiskIdentity(
                path, DiskIdentity.MEDIUM, digestOf(path, onFault), 0, found.get().withLeases()))
        : found;
  }

  private static String digestOf(String path, Consumer<IOException> onFault) {
    try {
      Path real = Path.of(path).toRealPath();
      try (OpenDirectory directory =
              OpenDirectory.open(Objects.requireNonNullElse(real.getParent(), real));
          FileChannel image = directory.read(String.valueOf(real.getFileName()))) {
        long size = image.size();
        byte[] head = Channels.newInputStream(image).readNBytes((int) Math.min(size, MEDIUM_HEAD));
        return size + ":" + UUID.nameUUIDFromBytes(head);
      }
    } catch (IOException e) {
      onFault.accept(e);
      return ""; // QEMU's user may be allowed to read what root is not.
    }
  }
}
