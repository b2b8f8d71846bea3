// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.lease.Member;
import dev.leasehold.lease.Predecessor;
import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.libvirt.naming.DiskFacts;
import dev.leasehold.libvirt.naming.LeaseName;
import dev.leasehold.linux.ConfiguredMounts;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.Storage;
import java.io.IOException;
import java.io.StringReader;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.time.ZoneId;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Properties;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What this host remembers of a lease directory that it has joined. By the identity of the
 * lockspace it knows the directory again: if the share was not mounted at boot, the directory below
 * is there all the same, and leases in it would be seen by no other host. By its host id, and how
 * it signed, it knows its own record after a power cut.
 *
 * <p>Kept in a file below a directory of this host. If that is lost, every directory is new. Not
 * thread-safe.
 */
public final class KnownDirectory {
  /** File systems that several hosts mount. */
  public static final Set<String> SHARED_TYPES =
      Set.of("nfs", "nfs4", "gfs2", "ocfs2", "ceph", "fuse.glusterfs", "lustre", "gpfs", "beegfs");

  /** What to do about {@link #withoutSharingBit}. */
  public static final String SET_SHARING_BIT =
      "on the NFS server, run chmod a-x,g+s on all files in the lease directory";

  private static final int SET_GROUP_ID = 02000;

  /** Host id, generation, boot id, network cards, owner name. */
  private static final int MEMBER_FIELDS = 5;

  /** In a directory that all hosts have left: where their leases are now. */
  private static final String MOVED = "__LEASEHOLD_MOVED__";

  /** In the place of the type of a file system. */
  private static final String DEVICE = "a block device";

  private static final String NOTHING = "-";
  private static final String TITLE = "# lease directory ";
  private static final String VERSION = "version";
  private static final String MEMBER = "member";
  private static final String STORAGE = "storage";
  private static final String IDENTITY = "identity";
  private static final String MADE = "made";
  private static final String CLUSTER = "cluster";
  private static final String INODE = "inode";

  private final Path state;
  private final String directory;
  private final Path root;
  private final Path file;

  /** Kept below a directory of this host, by the name of the lease directory. */
  public KnownDirectory(Path stateDirectory, String leaseDirectory) {
    this(stateDirectory, leaseDirectory, Path.of("/"));
  }

  /**
   * @param root what {@code /etc}, {@code /proc} and {@code /sys} are below
   */
  public KnownDirectory(Path stateDirectory, String leaseDirectory, Path root) {
    this.state = stateDirectory;
    this.directory = leaseDirectory;
    this.root = root;
    this.file =
        stateDirectory.resolve("lease-directories").resolve(LeaseName.ofPath(leaseDirectory));
  }

  // ---- whether it is the right one ----

  /**
   * Checks a lockspace that is there.
   *
   * @param found its identity, if it has one
   * @throws LeaseFailure if this host knows another one, or the shared storage is not mounted
   */
  public void requireSame(Optional<LockspaceIdentity> found) throws LeaseFailure {
    Properties known = read();
    Optional<LockspaceIdentity> expected = identity(known);
    if (expected.isEmpty()) {
      requireStorage();
    } else if (!found.map(LockspaceIdentity::id).equals(expected.map(LockspaceIdentity::id))) {
      throw strange(
          known,
          "there is another one now"
              + found.map(other -> ", a " + words(other, List.of())).orElse(""));
    } else if (!known.getProperty(INODE, "").isEmpty()
        && inode().filter(now -> !known.getProperty(INODE).equals(now)).isPresent()) {
      // All hosts see one number. Hosts that still use the original would not see leases here.
      throw strange(known, "there is a copy of it now");
    }
  }

  /** Of the lockspace's file, or what a device has in its place, if that can be told. */
  private Optional<String> inode() {
    if (LeaseDevices.is(directory)) {
      return new DiskFacts().key(directory); // a snapshot has another
    }
    try {
      return Optional.of(Files.getAttribute(Path.of(lockspacePath()), "unix:ino").toString());
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  /**
   * Checks that there may rightly be none yet.
   *
   * @throws LeaseFailure if this host has joined one, or the shared storage is not mounted
   */
  public void requireNew() throws LeaseFailure {
    Properties known = read();
    if (!known.isEmpty()) {
      throw strange(known, "there is none now");
    }
    requireStorage();
  }

  private LeaseFailure strange(Properties known, String now) {
    String before = known.getProperty(STORAGE, "");
    return LeaseFailure.unavailable(
        "the lockspace in %s is not the one that this host has used (%s%s): %s%s"
                .formatted(
                    directory,
                    known.getProperty(CLUSTER, "of which no more is known"),
                    before.isEmpty() ? "" : ", on " + before,
                    now,
                    storage()
                        .map(type -> ", on " + type)
                        .orElse(", since the directory is not there"))
            + unmounted().map(missing -> ", and " + missing.words()).orElse("")
            + ". No guest is started here; mount the right storage. If the old one is gone for"
            + " good, end all guests that had leases there, on all hosts, then on each: rm "
            + file);
  }

  /** Where no identity is known yet: whether other hosts can see the directory. */
  private void requireStorage() throws LeaseFailure {
    Optional<ConfiguredMounts.Missing> missing = unmounted();
    if (missing.isPresent()) {
      throw LeaseFailure.unavailable(
          ("the lease directory %s is not where it should be: %s, and what is in the directory"
                  + " below is seen by no other host; mount it: mount %s")
              .formatted(directory, missing.get().words(), missing.get().point()));
    }
  }

  // ---- whether it is another one than before ----

  /** The directory that this host has joined last, if that is another one. */
  Optional<KnownDirectory> former() {
    try {
      Optional<Path> last = newest();
      return last.isEmpty() || last.get().equals(file)
          ? Optional.empty()
          : Files.readString(last.get())
              .lines()
              .findFirst()
              .filter(title -> title.startsWith(TITLE))
              .map(title -> new KnownDirectory(state, title.substring(TITLE.length()), root));
    } catch (IOException | UncheckedIOException e) {
      return Optional.empty(); // it has joined none, or whoever writes there says what is wrong
    }
  }

  /** The note that was written last. */
  private Optional<Path> newest() throws IOException {
    try (Stream<Path> notes = Files.list(file.resolveSibling("."))) {
      return notes
          .map(note -> file.resolveSibling(note.getFileName()))
          .filter(note -> LeaseName.is(note.getFileName().toString()))
          .max(Comparator.comparingLong(note -> note.toFile().lastModified()));
    }
  }

  /**
   * Checks that the storage is not this host's own where it had leases on a shared one before:
   * whoever forgets {@code disk_lease_dir} on one host has two writers.
   */
  public void requireShared() throws LeaseFailure {
    Optional<String> own = storage().filter(type -> !mayBeShared(type));
    Optional<KnownDirectory> last = own.flatMap(_ -> former());
    String shared = last.map(known -> known.read().getProperty(STORAGE, "")).orElse("");
    if (mayBeShared(shared)) {
      throw LeaseFailure.unavailable(
          ("the lease directory %s is on %s, which no other host sees, and this host has used %s,"
                  + " on %s, before: set disk_lease_dir in leasehold.conf to the directory that all"
                  + " hosts share. If this host is to be alone from now on: %s")
              .formatted(
                  directory, own.orElseThrow(), last.orElseThrow().directory, shared, forget()));
    }
  }

  private static boolean mayBeShared(String storage) {
    return SHARED_TYPES.contains(storage) || storage.equals(DEVICE);
  }

  /**
   * This host has changed over to another directory, and found nobody left here: whoever was off
   * meanwhile, and comes back, is to know.
   *
   * @param found the lockspace there; by another path it may be this very one
   */
  void leaveFor(KnownDirectory next, Optional<LockspaceIdentity> found, Storage storage) {
    Properties known = read();
    boolean isCopy =
        next.inode().filter(now -> !now.equals(known.getProperty(INODE, now))).isPresent();
    if (found.isEmpty() || identity(known).isEmpty() || (isOf(found) && !isCopy)) {
      return;
    }
    try {
      if (LeaseDevices.is(directory)) {
        new LeaseDevices(storage, directory).note(next.directory);
      } else {
        // Not through a link: whoever may write here could have any file overwritten.
        Files.writeString(Path.of(directory, MOVED), next.directory, StandardOpenOption.CREATE_NEW);
      }
    } catch (IOException | LeaseFailure e) {
      // It is said already, or the directory is not there, and nobody comes back to it.
    }
  }

  /**
   * Checks that the hosts have not changed over to another directory while this one was off. One
   * that comes from there has found nobody left there, and brings the leases back.
   */
  void requireNotLeft(Storage storage) throws LeaseFailure {
    if (LeaseDevices.is(directory)) {
      LeaseDevices device = new LeaseDevices(storage, directory);
      Optional<String> next = device.note();
      if (next.isPresent()) {
        requireBack(next.get(), device.withoutNote());
        device.note("");
      }
      return;
    }
    Path note = Path.of(directory, MOVED);
    if (!Files.isRegularFile(note, LinkOption.NOFOLLOW_LINKS)) {
      return;
    }
    try {
      requireBack(Files.readString(note), "rm " + note);
      Files.delete(note);
    } catch (IOException e) {
      // Whoever uses the directory says what is wrong with it.
    }
  }

  /**
   * @param next where the note says that the leases are
   * @param removal the command that removes the note
   */
  private void requireBack(String next, String removal) throws LeaseFailure {
    boolean isBack = former().filter(last -> last.path().equals(next)).isPresent();
    if (!isBack && !next.equals(directory)) {
      throw LeaseFailure.unavailable(
          ("the hosts that had their leases in %s have them in %s now: with leases here this one"
                  + " could start their guests. Set disk_lease_dir in leasehold.conf to the same"
                  + " directory on all hosts; if that is to be this one again: %s")
              .formatted(directory, ShellWord.of(next.lines().findFirst().orElse("")), removal));
    }
  }

  /** Whether it is the lockspace that this host knows here, or a copy of that. */
  boolean isOf(Optional<LockspaceIdentity> found) {
    return found.isPresent() && found.equals(identity(read()));
  }

  /** Whether a record there was written by this host, and not by one that it was copied from. */
  boolean isOwn(LeaderRecord record) {
    return last()
        .filter(last -> last.networkCards().contains(NOTHING) || isOfThisMachine(last))
        .map(Last::member)
        .filter(own -> own.hostId() == record.ownerId())
        .filter(own -> Long.compareUnsigned(record.ownerGeneration(), own.generation()) <= 0)
        .isPresent();
  }

  /** What makes this host forget all directories. */
  String forget() {
    return "rm " + file.resolveSibling("*");
  }

  String path() {
    return directory;
  }

  String lockspacePath() {
    return directory + "/" + LeaseholdConfig.LOCKSPACE;
  }

  /** The mount that it is to be on, if that is not there. */
  Optional<ConfiguredMounts.Missing> unmounted() {
    String real;
    try {
      real = Path.of(directory).toRealPath().toString();
    } catch (IOException e) {
      real = directory;
    }
    return new ConfiguredMounts(root).missingAbove(real);
  }

  /** The type of the file system that it is on, if that can be told. */
  private Optional<String> storage() {
    if (LeaseDevices.is(directory)) {
      return Optional.of(DEVICE);
    }
    try {
      return Optional.of(Files.getFileStore(Path.of(directory)).type());
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  /**
   * What is wrong if the lockspace is on NFS without the set-group-ID bit. Each daemon sets it that
   * may; without it a restart of the NFS service can cost hosts their leases.
   */
  public Optional<String> withoutSharingBit() {
    return storage().flatMap(this::withoutSharingBit);
  }

  Optional<String> withoutSharingBit(String storage) {
    Path lockspace = Path.of(lockspacePath());
    try {
      return !storage.startsWith("nfs")
              || ((int) Files.getAttribute(lockspace, "unix:mode") & SET_GROUP_ID) != 0
          ? Optional.empty()
          : Optional.of(
              lockspace
                  + " has no set-group-ID bit, so hosts can lose their leases when the NFS service"
                  + " is restarted");
    } catch (IOException e) {
      return Optional.empty(); // whoever uses it says what is wrong
    }
  }

  private static Optional<LockspaceIdentity> identity(Properties known) {
    try {
      return Optional.ofNullable(known.getProperty(IDENTITY))
          .map(
              id ->
                  new LockspaceIdentity(
                      UUID.fromString(id), Long.parseLong(known.getProperty(MADE, ""))));
    } catch (IllegalArgumentException e) {
      return Optional.empty();
    }
  }

  // ---- as whom this host takes part ----

  /** What is kept of the last time that this host has joined. */
  private record Last(Member member, String bootId, List<String> networkCards, Name name) {}

  private Optional<Last> last() {
    String[] fields = read().getProperty(MEMBER, "").split(" ", MEMBER_FIELDS);
    if (fields.length < MEMBER_FIELDS) {
      return Optional.empty();
    }
    try {
      Member member = new Member(Long.parseLong(fields[0]), Long.parseUnsignedLong(fields[1]));
      List<String> cards = List.of(fields[3].split(",", -1));
      return Optional.of(new Last(member, fields[2], cards, Name.ofOwner(fields[4])));
    } catch (IllegalArgumentException e) {
      return Optional.empty();
    }
  }

  /** The host id that this host had last, if it is known. */
  public OptionalLong hostId() {
    return last().stream().mapToLong(last -> last.member().hostId()).findFirst();
  }

  /**
   * The member that this machine was before its last boot. Empty if it was not booted since, or if
   * what is kept here was copied from another machine: two machines have no network card in common,
   * but for those on USB.
   *
   * @param bootId of now
   */
  Optional<Predecessor> predecessor(String bootId) {
    return last()
        .filter(last -> !last.bootId().equals(bootId))
        .filter(this::isOfThisMachine)
        .map(last -> new Predecessor(last.name(), last.member().generation()));
  }

  private boolean isOfThisMachine(Last last) {
    return !Collections.disjoint(last.networkCards(), networkCards());
  }

  /**
   * A member of the lockspace that this host was.
   *
   * @param name how it signed
   */
  public record Self(Member member, Name name) {}

  /**
   * Who this host is, or was, since its last boot; empty if it has not joined since.
   *
   * @param bootId of now
   */
  public Optional<Self> self(String bootId) {
    return last()
        .filter(last -> last.bootId().equals(bootId))
        .map(last -> new Self(last.member(), last.name()));
  }

  /**
   * The addresses of the cards that are hardware, or that a hypervisor gave. Not those on USB: many
   * servers have one to their management controller, with one address for a whole make.
   */
  private Set<String> networkCards() {
    try (Stream<Path> cards = Files.list(root.resolve("sys/class/net"))) {
      return cards
          .filter(card -> Files.exists(card.resolve("device")))
          .filter(card -> !isOnUsb(card))
          .map(KnownDirectory::address)
          .filter(address -> !address.isEmpty())
          .collect(Collectors.toSet());
    } catch (IOException | UncheckedIOException e) {
      return Set.of();
    }
  }

  private static boolean isOnUsb(Path card) {
    try {
      return card.resolve("device/subsystem").toRealPath().endsWith("usb");
    } catch (IOException e) {
      return false;
    }
  }

  private static String address(Path card) {
    try {
      return Files.readString(card.resolve("address")).strip();
    } catch (IOException e) {
      return "";
    }
  }

  // ---- the file ----

  /** Empty if the directory is new to this host; not so if the file cannot be understood. */
  private Properties read() {
    Properties known = new Properties();
    try {
      String text = Files.readString(file);
      known.setProperty(VERSION, "1");
      known.load(new StringReader(text));
    } catch (NoSuchFileException e) {
      return known;
    } catch (IOException | IllegalArgumentException e) {
      known.setProperty(VERSION, "1");
    }
    return known;
  }

  /**
   * Keeps as whom this host has joined.
   *
   * @param owner how the record is signed
   * @param bootId of now; empty if it is only about to join
   * @return why it could not be written, if it was not
   */
  public synchronized Optional<String> rememberMember(
      long hostId, long generation, Name owner, String bootId) {
    Set<String> cards = networkCards();
    Properties known = read();
    known.setProperty(
        MEMBER,
        String.join(
            " ",
            String.valueOf(hostId),
            Long.toUnsignedString(generation),
            bootId.isEmpty() ? NOTHING : bootId,
            cards.isEmpty() ? NOTHING : String.join(",", cards),
            owner.toString()));
    return write(known);
  }

  /**
   * Keeps which lockspace it is, as a member has read it.
   *
   * @param hosts that have been in it, for people
   * @return why it could not be written, if it was not
   */
  public synchronized Optional<String> rememberIdentity(
      LockspaceIdentity identity, List<String> hosts) {
    Properties known = read();
    known.setProperty(IDENTITY, identity.id().toString());
    known.setProperty(MADE, Long.toString(identity.madeAt()));
    known.setProperty(CLUSTER, words(identity, hosts));
    storage().ifPresent(type -> known.setProperty(STORAGE, type));
    inode().ifPresent(number -> known.setProperty(INODE, number));
    return write(known);
  }

  /** With the year: it may be read much later. */
  private static String words(LockspaceIdentity identity, List<String> hosts) {
    return identity.inWords(hosts, Instant.EPOCH, ZoneId.systemDefault());
  }

  private Optional<String> write(Properties known) {
    String text =
        new TreeMap<>(known)
            .entrySet().stream()
                .map(one -> one.getKey() + "=" + one.getValue().toString().replace("\\", "\\\\"))
                .collect(Collectors.joining("\n", TITLE + directory + "\n", "\n"));
    try {
      if (Files.exists(file) && Files.readString(file).equals(text)) {
        return Optional.empty();
      }
      Files.createDirectories(file.resolveSibling("."));
      Path next = file.resolveSibling(file.getFileName() + ".new");
      Files.writeString(
          next,
          text,
          StandardOpenOption.CREATE,
          StandardOpenOption.TRUNCATE_EXISTING,
          StandardOpenOption.WRITE,
          StandardOpenOption.DSYNC);
      // The newest, though the clock may have been set back since another one was written.
      long newest = newest().map(note -> note.toFile().lastModified()).orElse(0L);
      if (next.toFile().lastModified() <= newest) {
        Files.setLastModifiedTime(next, FileTime.fromMillis(newest + 1));
      }
      Files.move(next, file, StandardCopyOption.ATOMIC_MOVE);
      return Optional.empty();
    } catch (IOException | UncheckedIOException e) {
      return Optional.of(file + " cannot be written: " + Reason.of(e));
    }
  }
}
