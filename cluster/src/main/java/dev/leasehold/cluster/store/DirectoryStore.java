// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.store;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Findings;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.HostSystem.FileType;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.StoreEntry.Content;
import dev.leasehold.lease.LeaseRemoval;
import dev.leasehold.linux.ConfiguredMounts;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.linux.OpenDirectory.DirectoryEntry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.StorageException;
import dev.leasehold.storage.TemporaryName;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.SortedMap;
import java.util.UUID;
import java.util.function.LongConsumer;
import java.util.function.Predicate;

/**
 * A store that is a directory on a shared file system. Each lease is a file, and the records are
 * files in the hidden directory {@code .leasehold} (docs/spec/libvirt-sanlock.md 3).
 */
final class DirectoryStore extends LeaseStore {
  private static final String RECORDS = ".leasehold";
  private static final int SET_GROUP_ID = 02000;

  /** The number of parallel removals that keeps the storage busy. */
  private static final int WIDTH = 32;

  /** Whether this object has ever found a record, which proves that the store was set up. */
  private volatile boolean hasHadRecords;

  DirectoryStore(HostSystem host, StoreAddress address) {
    super(host, address);
  }

  @Override
  public boolean supports(Use use) {
    return true;
  }

  @Override
  public String noun() {
    return "directory";
  }

  // ---- the storage ----

  @Override
  public Optional<String> absence() {
    return switch (host.typeOf(path())) {
      case DIRECTORY -> Optional.empty();
      // A link to a device is refused, because while the link is missing, nothing would show that
      // the store is a device.
      case BLOCK_DEVICE ->
          Optional.of(path() + " leads to a block device; name that by its path below /dev");
      case MISSING, FILE ->
          Optional.of(
              ("the lease directory %s does not exist or is not a directory; mount the shared"
                      + " storage there, or set disk_lease_dir")
                  .formatted(path()));
    };
  }

  @Override
  public Optional<Detachment> detachment() {
    return host.missingMount(path())
        .map(mount -> new Detachment(mount.message(), "mount it: " + mount.command()));
  }

  @Override
  public Optional<String> storageType() {
    return host.fileSystemType(path());
  }

  @Override
  public Optional<String> fingerprint() {
    return host.inodeOf(address.lockspacePath());
  }

  @Override
  public boolean isAlsoAt(String otherPath) {
    try (BlockStore file = storage.openReadOnly(address.lockspacePath(), TIMEOUT)) {
      return storage.leadsTo(new StoreAddress(otherPath).lockspacePath(), file, TIMEOUT);
    } catch (StorageException e) {
      return false;
    }
  }

  @Override
  public boolean isStoredOn(String disk) {
    return false;
  }

  // ---- the lockspace ----

  @Override
  public Plan plan(LeaseholdConfig config) throws LeaseFailure {
    Optional<ConfiguredMounts.Missing> mount = host.missingMount(path());
    if (mount.isPresent()) {
      throw LeaseFailure.unavailable(
          mount.get().message() + "; mount it first: " + mount.get().command());
    }
    if (host.typeOf(path()) == FileType.BLOCK_DEVICE) {
      throw LeaseFailure.unavailable(absence().orElse(path()));
    }
    Findings found = new Findings();
    if (absence().isEmpty()) {
      boolean _ = check(config, found);
      return new Plan(found.problems(), Optional.empty());
    }
    String above = Path.of(path()).resolveSibling(".").normalize().toString();
    if (host.typeOf(above) != FileType.DIRECTORY) {
      throw new LeaseFailure(
          LeaseFailure.Kind.MISSING,
          "%s cannot be created, since there is no %s: is the storage mounted?"
              .formatted(path(), above));
    }
    boolean _ =
        new DirectoryCheck(storage, new VerifiedStorage(host), config, above, found).check();
    return new Plan(
        found.problems().stream().filter(it -> it.topic() != Topic.PERMISSIONS).toList(),
        Optional.of("make " + path()));
  }

  private void createDirectory() throws LeaseFailure {
    try {
      if (absence().isPresent()) {
        OpenDirectory.createWithParents(Path.of(path())).close();
      }
    } catch (IOException e) {
      throw LeaseFailure.unavailable(path() + " cannot be created: " + withRemedy(Reason.of(e)));
    }
  }

  /** Corrects owner, group and mode as libvirt's sanlock plugin does. */
  @Override
  public boolean adoptLockspace(LeaseholdConfig config) throws LeaseFailure {
    Optional<String> absence = absence();
    if (absence.isPresent() && host.typeOf(path()) != FileType.MISSING) {
      throw LeaseFailure.unavailable(absence.get());
    }
    if (host.typeOf(address.lockspacePath()) == FileType.MISSING) {
      return hasLockspace(); // A file also seems to be missing while its storage fails.
    }
    try {
      host.changeOwner(address.lockspacePath(), config.uid(), config.gid());
      return true;
    } catch (StorageException | IOException e) {
      throw LeaseFailure.unavailable(
          e.getMessage() + "; or remove the keys user and group from leasehold.conf");
    }
  }

  @Override
  public void initialize(FirstLockspace first, LeaseholdConfig config, LongConsumer progress)
      throws LeaseFailure {
    createDirectory();
    createLockspace(first, config);
  }

  @Override
  public void createLockspace(UUID identity, LeaseholdConfig config) throws LeaseFailure {
    createLockspace(
        new FirstLockspace(identity, config.ioTimeout(), false, OptionalInt.empty()), config);
  }

  private void createLockspace(FirstLockspace first, LeaseholdConfig config) throws LeaseFailure {
    OptionalInt owner = config.uid().isPresent() ? config.uid() : first.owner();
    requirePresent();
    try {
      new NewLockspace(host, address)
          .make(
              first.identity(),
              first.ioTimeout(),
              first.hasLeaseholdFormat(),
              image -> NewFile.of(image, config.fileMode(), owner, config.gid()));
    } catch (StorageException e) {
      throw LeaseFailure.unavailable("the lockspace cannot be created: " + e.getMessage());
    } catch (IOException e) {
      throw LeaseFailure.unavailable(
          "the lease directory " + path() + " cannot be written to: " + withRemedy(Reason.of(e)));
    }
  }

  /** Appends a remedy to an error. The JDK tells these errors apart only by their text. */
  private static String withRemedy(String reason) {
    return switch (reason) {
      case "Read-only file system" -> reason + "; mount it read-write";
      case "No space left on device", "Disk quota exceeded" -> reason + "; free some space there";
      default ->
          reason
              + "; give the daemon's user the right to write there. If an NFS server squashes root,"
              + " that user is nobody";
    };
  }

  // ---- leases ----

  @Override
  public Optional<StoreEntry> inspect(String name) throws IOException {
    boolean isTemporary = TemporaryName.is(name) || name.startsWith(LinuxHost.PROBE);
    if (!isTemporary && !LeaseName.is(name)) {
      return Optional.empty();
    }
    try (OpenDirectory leases = openDirectory()) {
      Optional<DirectoryEntry> file = leases.find(name).filter(DirectoryEntry::isRegularFile);
      if (file.isEmpty()) {
        return Optional.empty();
      }
      LeasePeek peek =
          isTemporary ? new LeasePeek(Content.TEMPORARY, false, "") : LeasePeek.at(leases, name);
      return Optional.of(
          new StoreEntry(
              name,
              contentOf(peek),
              peek.owned(),
              peek.disk(),
              peek.hasSavedMemory(),
              file.get().size(),
              file.get().modified()));
    } catch (NoSuchFileException e) {
      return Optional.empty();
    }
  }

  private OpenDirectory openDirectory() throws IOException {
    return OpenDirectory.onStorage(Path.of(path()));
  }

  private Content contentOf(LeasePeek peek) {
    // In a directory without a lockspace, an empty file may be the new image of a disk.
    return peek.content() == Content.UNFINISHED
            && host.typeOf(address.lockspacePath()) != FileType.FILE
        ? Content.OTHER
        : peek.content();
  }

  /** Takes no lease for the removal, because the file's creator has long given up. */
  @Override
  public boolean removeLeftover(StoreEntry entry) throws IOException, StorageException {
    String path = address.leasePath(entry.name());
    if (entry.content() == Content.TEMPORARY) {
      try (OpenDirectory leases = openDirectory()) {
        return leases.remove(entry.name());
      }
    }
    try (BlockStore file = storage.open(path, TIMEOUT)) {
      return inspect(entry.name()).equals(Optional.of(entry))
          && storage.unlink(path, file, TIMEOUT);
    }
  }

  @Override
  public LeaseRemover remover(Duration timeout) {
    LeaseRemoval removal = new LeaseRemoval(storage, StoreAddress.LOCKSPACE, timeout);
    return new LeaseRemover() {
      @Override
      public int width() {
        return WIDTH;
      }

      @Override
      public void remove(String name, long hostId, Claim claim)
          throws LeaseException, StorageException {
        removal.remove(address.leasePath(name), Name.of(name), hostId, claim::ensureValid);
      }
    };
  }

  // ---- records and checks ----

  @Override
  public Records records() {
    return recordsIn(RECORDS);
  }

  @Override
  public Records guestRecords(Claim.Source claims) {
    return recordsIn("guests");
  }

  /** The history has its own directory, because the kernel locks a directory during a rename. */
  @Override
  public HistoryArea history() {
    return new HistoryArea.InDirectory(recordsIn("history"));
  }

  private void requireLockspace() throws IOException {
    if (!host.exists(address.lockspacePath())) {
      throw new IOException(
          "this host does not see the lockspace in %s; check that its storage is mounted"
              .formatted(path()));
    }
  }

  /**
   * Returns the result of a read of records, or throws if an empty result cannot be trusted. An
   * empty mount point, or the empty export of a file server that boots, must not be mistaken for a
   * store whose records were removed. So once records were found, an empty result counts only if
   * the lockspace is still there.
   */
  private <T> T confirmed(T found, Predicate<T> isEmpty) throws IOException {
    if (!isEmpty.test(found)) {
      hasHadRecords = true;
    } else if (hasHadRecords) {
      requireLockspace();
    }
    return found;
  }

  private Records recordsIn(String directory) {
    Records files = host.records(address.leasePath(directory));
    return new Records() {
      @Override
      public Optional<byte[]> read(String name) throws IOException {
        return confirmed(files.read(name), Optional::isEmpty);
      }

      @Override
      public <T> Optional<T> readPart(String name, PartReader<T> reader) throws IOException {
        return confirmed(files.readPart(name, reader), Optional::isEmpty);
      }

      // If the storage was unmounted, the record would go to the local disk,
      // where no other host sees it.
      @Override
      public void replace(String name, byte[] content) throws IOException {
        requireLockspace();
        files.replace(name, content);
      }

      @Override
      public void renew(String name, byte[] content) throws IOException {
        requireLockspace();
        files.renew(name, content);
      }

      @Override
      public void reserveSpace() throws IOException {
        requireLockspace();
        files.reserveSpace();
      }

      @Override
      public boolean rename(String from, String to) throws IOException {
        return files.rename(from, to);
      }

      @Override
      public void remove(String name) throws IOException {
        files.remove(name);
      }

      @Override
      public List<String> names(String prefix) throws IOException {
        return confirmed(files.names(prefix), List::isEmpty);
      }

      @Override
      public SortedMap<String, String> stamps(String prefix) throws IOException {
        return confirmed(files.stamps(prefix), SortedMap::isEmpty);
      }

      @Override
      public String describe(String name) {
        return files.describe(name);
      }
    };
  }

  @Override
  public boolean sharesSpace() {
    return true;
  }

  @Override
  public Optional<Problem> full() {
    return DirectoryCheck.full(path());
  }

  @Override
  public Optional<RecordRoom> recordRoom() {
    return Optional.empty();
  }

  @Override
  public List<Problem> storageFindings() {
    return CheckResult.problems(DirectoryCheck.fileSystem(path(), new VerifiedStorage(host)));
  }

  /**
   * Warns of a lockspace on NFS without the set-group-ID bit. A daemon sets that bit when it opens
   * the lockspace, if it has the permission.
   */
  @Override
  public Optional<Problem> lockspaceFinding() {
    return storageType().flatMap(this::withoutSharingBit);
  }

  Optional<Problem> withoutSharingBit(String fileSystemType) {
    String lockspace = address.lockspacePath();
    if (!fileSystemType.startsWith("nfs")) {
      return Optional.empty();
    }
    try (OpenDirectory leases = openDirectory()) {
      if (leases
          .find(LeaseholdConfig.LOCKSPACE)
          .filter(file -> file.isRegularFile() && (file.mode() & SET_GROUP_ID) == 0)
          .isEmpty()) {
        return Optional.empty();
      }
    } catch (IOException e) {
      return Optional.empty(); // The next user of the lockspace reports the error.
    }
    return Optional.of(
        Topic.LOCKSPACE.warning(
            lockspace
                + " has no set-group-ID bit, so hosts can lose their leases when the NFS service is"
                + " restarted",
            "on the NFS server, run chmod a-x,g+s on all files in the lease directory"));
  }

  @Override
  public boolean check(LeaseholdConfig config, Findings found) {
    if (host.typeOf(path()) == FileType.BLOCK_DEVICE) {
      found.warning(
          Topic.DIRECTORY, absence().orElse(path()), "until then no guest can be started");
      return false;
    }
    return new DirectoryCheck(storage, new VerifiedStorage(host), config, path(), found).check();
  }

  @Override
  public CheckResult checkLeases() {
    return LeasesCheck.of(path());
  }

  @Override
  public String replacement() {
    return "rename that file, and run on each host: leasehold setup --recover "
        + ShellWord.of(path());
  }
}
