// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.lease.Clock;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.RunningGuest;
import dev.leasehold.libvirt.domain.DirectoryScan;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainXml;
import dev.leasehold.libvirt.domain.StatusFile;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.FileCredentials;
import dev.leasehold.linux.ImageProbe;
import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.linux.writes.WaitingWrites;
import dev.leasehold.ondisk.ShellWord;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Raises an alarm for each guest of this host whose storage hangs or fails, for each image that was
 * removed or replaced under its QEMU, and for each shared image that its QEMU may no longer write.
 * One probe of each image finds all three. The usual cause of the last is a libvirt on the guest's
 * former host that cleans up late, and gives the image back to root. A file server checks
 * permissions at each write, so the guest then gets I/O errors.
 *
 * <p>Backing files and read-only disks count as images. CDs and kernels do not: they hold none of
 * the guest's data, and are routinely deleted or updated.
 *
 * <p>One thread polls, and any thread may ask for the problems. Neither touches the storage.
 */
final class ImageAlarms {
  private static final int MAX_COPIES = 20;
  private static final Pattern LOGICAL_VOLUME =
      Pattern.compile("(/dev/(?!mapper/|md/|block/|shm/)[^/]+)/[^/]+");
  private static final Pattern DEVICE_NODE = Pattern.compile("/dev/([\\w-]+)");

  private final Path directory;
  private final DirectoryScan<List<DomainStatus>> guests;
  private final Host host;
  private final DiskProbes probes;
  private Map<Key, Image> images = Map.of();
  private Map<Integer, WaitingWrites> writesByPid = Map.of();
  private volatile List<Problem> problems = List.of();

  /** The port through which the alarms reach the rest of the daemon. No method may block. */
  interface Host {
    String name();

    Clock clock();

    /** Whether a problem has begun, perhaps under an earlier daemon, and has not ended. */
    boolean isOpen(Problem problem);

    /** Returns the boot-time clock's time of the last renewal; empty if the lease store fails. */
    Optional<Long> storeRenewedAt();

    /** Returns how a guest gets to another host after a reset of this one. */
    DiskRemedy remedyFor(Domain guest);
  }

  private record Key(String guest, int pid, String path) {
    Problem named(ProblemKind kind) {
      return kind.ofGuest(guest).with(Field.FILE, path);
    }
  }

  /**
   * What a QEMU does with an image, according to the last poll.
   *
   * @param writes see {@link WaitingWrites#byFile}
   */
  private record Use(
      DomainStatus guest, DomainDisk disk, FileCredentials user, Map<String, Set<String>> writes) {}

  /**
   * @param directory where libvirt keeps the status files of running guests
   * @param threads see {@link DiskProbes}
   */
  ImageAlarms(Path directory, Host host, Consumer<Runnable> threads) {
    this.directory = directory;
    this.host = host;
    this.probes =
        new DiskProbes(
            host.clock()::bootNanos, host::storeRenewedAt, (_, probe) -> threads.accept(probe));
    this.guests = scanOf(directory);
  }

  /** Returns a new scan of the status files of running guests, for the use of one thread. */
  static DirectoryScan<List<DomainStatus>> scanOf(Path directory) {
    Map<String, StatusFile> files = new HashMap<>();
    return new DirectoryScan<>(directory, () -> RunningGuest.statuses(directory, files));
  }

  List<Problem> problems() {
    return problems;
  }

  /** Has the images of each QEMU probed, and collects what the probes have found so far. */
  void poll() {
    Map<Key, Image> current = new LinkedHashMap<>();
    Map<Integer, WaitingWrites> watched = new HashMap<>();
    for (DomainStatus guest : guests.current()) {
      Optional<FileCredentials> user = FileCredentials.ofProcess(guest.pid());
      // libvirt may not have given a starting guest its images yet.
      if (user.isEmpty() || guest.isStarting()) {
        continue;
      }
      WaitingWrites process =
          writesByPid.getOrDefault(guest.pid(), new WaitingWrites(ProcFile.of(guest.pid())));
      watched.put(guest.pid(), process);
      Map<String, Set<String>> writes = process.byFile();
      Domain domain = guest.domain();
      for (DomainDisk disk :
          Stream.concat(domain.disks().stream(), domain.mirrors().stream()).toList()) {
        Use use = new Use(guest, disk, user.get(), writes);
        for (String path : pathsOf(disk, domain)) {
          current.computeIfAbsent(
              new Key(domain.name(), guest.pid(), path), key -> imageOf(key, use));
        }
      }
    }
    images = current;
    writesByPid = watched;
    probes.poll(current.values());
    Map<String, Problem> unavailable = new LinkedHashMap<>();
    current.forEach((key, image) ->
        image
            .fault()
            .ifPresent(
                fault -> unavailable.computeIfAbsent(key.guest(), _ -> image.unavailable(fault))));
    problems =
        Stream.concat(
                unavailable.values().stream(),
                current.values().stream().flatMap(it -> it.alarm.stream()))
            .toList();
  }

  private Image imageOf(Key key, Use use) {
    Image image = Objects.requireNonNullElseGet(images.get(key), () -> new Image(key, use));
    image.use = use;
    return image;
  }

  private static List<String> pathsOf(DomainDisk disk, Domain domain) {
    return Stream.concat(Stream.of(disk.path()), disk.backingImages().stream())
        .filter(it -> it.startsWith("/") && !domain.media().contains(disk.path()))
        .toList();
  }

  /** A file or a block device that a QEMU uses. At most one probe of it runs at a time. */
  private final class Image extends DiskProbes.Image {
    private final Key key;

    private volatile Use use;

    /** The mount that has the image, as far as the links in its path have been followed. */
    private volatile Optional<Mounts.Mount> mount;

    /** The image's path, as far as its links have been followed. */
    private volatile String realPath;

    /** The problem of a removed or denied image that the last probe has found. */
    private volatile Optional<Problem> alarm = Optional.empty();

    private boolean isResolved;

    /** When the last fault began, by the boot-time clock and by the wall clock. */
    private Optional<Map.Entry<Long, Instant>> began = Optional.empty();

    /** The inode number with which the image was last found open in its QEMU. */
    private Optional<Long> inode = Optional.empty();

    /**
     * Whether the last probe has missed the image. One miss proves nothing, because QEMU closes an
     * image a moment before libvirt removes it from the status file.
     */
    private boolean wasMissed;

    Image(Key key, Use use) {
      super(host.isOpen(key.named(ProblemKind.DISK_UNAVAILABLE)));
      this.key = key;
      this.use = use;
      this.mount = mountOf(key.path());
      this.realPath = key.path();
    }

    /** The logical volumes of one group count as one storage. */
    @Override
    String storage() {
      if (isDevice()) {
        Matcher volume = LOGICAL_VOLUME.matcher(key.path());
        return volume.matches() ? volume.group(1) : key.path();
      }
      return mount.map(Mounts.Mount::point).orElse(key.path());
    }

    private boolean isDevice() {
      return !GuestDisks.isFile(key.path())
          || mount.filter(it -> it.point().equals("/dev")).isPresent();
    }

    /** The counters of a device also show the requests of Linux AIO and io_uring. */
    @Override
    Set<String> waitingWrites() {
      Matcher node = DEVICE_NODE.matcher(realPath);
      return node.matches()
          ? WaitingWrites.ofDevice(Path.of("/sys/class/block", node.group(1)))
          : use.writes().getOrDefault(realPath, Set.of());
    }

    @Override
    Optional<String> probe(Runnable answered) {
      String path = key.path();
      Use now = use;
      if (!isResolved && mount.isPresent()) {
        Mounts mounts = Mounts.own();
        ImageProbe.resolve(
            Path.of(path),
            it -> {
              realPath = it.toString();
              mount = mounts.above(realPath);
              answered.run();
            });
        isResolved = true;
      }
      if (GuestDisks.isFile(path)) {
        ImageProbe.ImageAccess access = ImageProbe.access(path, now.user(), answered);
        answered.run();
        Optional<String> error =
            ImageProbe.storageError(access.inode())
                .or(() -> ImageProbe.storageError(access.writeCheck()).filter(_ -> isWritten(now)));
        if (error.isPresent()) {
          return error;
        }
        alarm = alarmOf(access, now);
        answered.run();
      }
      // On NFS the server has just answered. Other file systems may have answered from their
      // caches.
      return mount.filter(Mounts.Mount::isNfs).isPresent()
          ? Optional.empty()
          : ImageProbe.storageError(ImageProbe.read(path, now.user(), answered));
    }

    private boolean isWritten(Use now) {
      return key.path().equals(now.disk().path())
          && now.disk().access() != DomainDisk.Access.READ_ONLY;
    }

    private Optional<Problem> alarmOf(ImageProbe.ImageAccess access, Use now) {
      Problem removed = key.named(ProblemKind.IMAGE_REMOVED);
      boolean isKnown = wasMissed || host.isOpen(removed);
      wasMissed = isRemoved(access.inode());
      if (wasMissed) {
        return isKnown
            ? Optional.of(removed.with(Field.REMEDY, rescue(now.guest(), now.disk(), key.path())))
            : Optional.empty();
      }
      // A local file stays writable through an open descriptor.
      if (access.isDenied() && isWritten(now) && Sharing.ofFile(key.path()) != Sharing.LOCAL) {
        String remedy =
            "chown -h " + Account.name(now.user().uid()) + " " + ShellWord.of(key.path());
        return Optional.of(key.named(ProblemKind.IMAGE_DENIED).with(Field.REMEDY, remedy));
      }
      return Optional.empty();
    }

    /** Judges the image by its present {@link ImageProbe.ImageAccess#inode}. */
    private boolean isRemoved(long found) {
      String path = key.path();
      if (found < 0) {
        // A local file that was never seen may lie in the host's /tmp, which the daemon cannot see.
        return found == ImageProbe.MISSING
            && (inode.isPresent()
                || host.isOpen(key.named(ProblemKind.IMAGE_REMOVED))
                || Sharing.ofFile(path.substring(0, path.lastIndexOf('/') + 1)) == Sharing.SHARED);
      }
      if (!inode.equals(Optional.of(found)) && ImageProbe.isOtherFile(path, found, key.pid())) {
        return true;
      }
      inode = Optional.of(found);
      return false;
    }

    Problem unavailable(DiskProbes.Fault fault) {
      Domain guest = use.guest().domain();
      boolean isLocal =
          !isDevice() && mount.filter(it -> Sharing.of(it.type()) == Sharing.LOCAL).isPresent();
      DiskRemedy remedy = isLocal ? DiskRemedy.REPAIR : host.remedyFor(guest);
      Problem problem =
          key.named(ProblemKind.DISK_UNAVAILABLE)
              .with(Field.STORAGE, storage())
              .because(storage() + " " + fault.cause())
              .with(Field.REMEDY, remedy.text(guest.name(), host.name(), storage()));
      return fault
          .since()
          .map(since -> problem.with(Field.SINCE, wallTimeOf(since)))
          .orElse(problem);
    }

    /** The result is kept, so that the problem's text does not change from poll to poll. */
    private Instant wallTimeOf(long since) {
      if (began.filter(it -> it.getKey() == since).isEmpty()) {
        Clock clock = host.clock();
        Instant time = clock.wallTime().minusNanos(clock.bootNanos() - since);
        began = Optional.of(Map.entry(since, time.truncatedTo(ChronoUnit.SECONDS)));
      }
      return began.orElseThrow().getValue();
    }
  }

  private static Optional<Mounts.Mount> mountOf(String path) {
    try {
      return Mounts.own().above(path);
    } catch (InvalidPathException e) {
      return Optional.empty(); // This locale cannot encode the path.
    }
  }

  /**
   * Returns the remedy, with the command by which QEMU copies a whole disk from the files that it
   * has open. libvirt refuses a target that has data (docs/spec/libvirt-api.md).
   */
  private String rescue(DomainStatus guest, DomainDisk disk, String removed) {
    String drive =
        DomainXml.parse(guest.domainXml().getBytes(StandardCharsets.UTF_8))
            .flatMap(it -> it.driveOf(disk.path(), directory))
            .orElse(disk.path());
    String name = guest.domain().name();
    // Other guests may need to save the same file, unless the disk is this guest's alone.
    String saved =
        (GuestDisks.isFile(disk.path()) && !disk.shared()
                ? disk.path()
                : removed + "." + name + "." + drive)
            + ".saved";
    // An earlier rescue may have left a copy, which libvirt would refuse to overwrite.
    String copy =
        IntStream.rangeClosed(1, MAX_COPIES)
            .mapToObj(number -> number == 1 ? saved : saved + number)
            .filter(it -> !Files.exists(Path.of(it), LinkOption.NOFOLLOW_LINKS))
            .findFirst()
            .orElse(saved);
    // A switch to the copy would part the guest from the other writers of a shareable disk.
    boolean switches = disk.access() != DomainDisk.Access.SHAREABLE;
    return ("do not stop it; unless you can rename the original back, %ssave the disk, without its"
            + " snapshots, on host %s: virsh blockcopy %s %s %s --transient-job --wait %s")
        .formatted(
            switches
                ? ""
                : "unmount the disk in all its guests, because later writes are lost, and ",
            host.name(),
            ShellWord.of(name),
            ShellWord.of(drive),
            ShellWord.of(copy),
            switches ? "--pivot" : "--finish");
  }
}
