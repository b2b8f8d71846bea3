// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.linux.ffi.AccountCalls;
import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.OpenFlags;
import dev.leasehold.linux.ffi.ScopedFd;
import dev.leasehold.linux.ffi.StatResult;
import dev.leasehold.linux.ffi.Statx;
import dev.leasehold.storage.StorageException;
import java.io.Closeable;
import java.io.IOException;
import java.io.Serial;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.SeekableByteChannel;
import java.nio.channels.WritableByteChannel;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.FutureTask;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * A directory that is held open. This is the one way to work in a directory that another user can
 * write to (docs/decisions/0083-root-believes-nothing-that-others-can-write.md). That user can
 * replace any name at any moment, so:
 *
 * <ul>
 *   <li>every name is looked up in the open directory, wherever that directory is moved meanwhile;
 *   <li>no symbolic link is followed, and only regular files are opened;
 *   <li>attributes are changed only through the descriptor of a file that was just created or
 *       checked;
 *   <li>a removal takes one name, and never a tree;
 *   <li>{@link #asOwner} gives up root's rights in a directory that belongs to another user.
 * </ul>
 *
 * <p>Except in {@link #onStorage} and {@link #byRootsLinks}, the path with which a directory is
 * opened is trusted, and its links are followed: it comes from the configuration or from the
 * command line. Every method blocks for as long as the storage does. Not thread-safe.
 */
public final class OpenDirectory implements Closeable {
  private static final String ATTRIBUTES = "unix:mode,uid,gid,nlink,size,ino,lastModifiedTime";
  private static final int HANDLE = OpenFlags.PATH | OpenFlags.DIRECTORY;
  private static final int OWNER_RWX = 0700;
  private static final int OTHERS_WRITE = 0002;
  private static final int STICKY = 01000;

  private final Path path;
  private final int fd;

  /** The rights with which the first directory was opened; empty for those of the process. */
  private final Optional<FileCredentials> defaultCredentials;

  private Optional<FileCredentials> ownerCredentials = Optional.empty();
  private boolean isClosed;

  /**
   * The attributes of a directory entry. For a symbolic link they are those of the link itself.
   *
   * @param mode the type and the permission bits, as in stat(2)
   * @param links how many names the file has
   * @param size in bytes
   */
  public record DirectoryEntry(
      int mode, int uid, int gid, int links, long size, long inode, Instant modified) {
    /** Whether the entry is a regular file. */
    public boolean isRegularFile() {
      return (mode & 0170000) == 0100000;
    }

    /** Whether the entry is a directory. */
    public boolean isDirectory() {
      return (mode & 0170000) == 0040000;
    }

    /**
     * Whether the entry belongs to root or to the user of this process, and is no hard link.
     * Another user can rename or remove such a file, but cannot have written it.
     */
    public boolean hasTrustedOwner() {
      // A file that was replaced since it was opened has no name at all.
      return PathWalk.isRootOrSelf(uid) && links <= 1;
    }

    /** The mode without the type. */
    public int permissions() {
      return mode & 07777;
    }
  }

  /** Thrown if a name refers to a link, a device or anything else that is not a regular file. */
  public static final class NotRegularFileException extends FileSystemException {
    @Serial private static final long serialVersionUID = 1L;

    private NotRegularFileException(Path file) {
      super(file.toString(), null, "it is a link, or no regular file");
    }
  }

  private OpenDirectory(Path path, int fd, Optional<FileCredentials> defaultCredentials) {
    this.path = path;
    this.fd = fd;
    this.defaultCredentials = defaultCredentials;
  }

  // ---- opening directories ----

  /** Opens a directory of this host, with the rights of the process. */
  public static OpenDirectory open(Path path) throws IOException {
    return open(path, Optional.empty());
  }

  private static OpenDirectory open(Path path, Optional<FileCredentials> credentials)
      throws IOException {
    int flags = HANDLE | OpenFlags.CLOSE_ON_EXEC;
    int fd = with(credentials, () -> FileSystemCalls.open(path.toString(), flags, 0));
    return new OpenDirectory(path, checked(fd, path), credentials);
  }

  /**
   * Opens a directory on shared storage, with the rights with which leases are opened. Those are
   * not root's if the configuration names a user, because the file server may squash root. Root
   * itself follows only the links that {@link PathWalk} allows.
   */
  public static OpenDirectory onStorage(Path path) throws IOException {
    Optional<FileCredentials> credentials = FileCredentials.ofStorage();
    if (credentials.isPresent() || AccountCalls.effectiveUser() != 0) {
      return open(path, credentials);
    }
    return new OpenDirectory(path, checked(PathWalk.open(path.toString()), path), credentials);
  }

  /**
   * Opens a directory of this host that lies below a directory of another user. Only those links
   * are followed that root has made and that {@link PathWalk} allows.
   */
  public static OpenDirectory byRootsLinks(Path path) throws IOException {
    int fd = checked(PathWalk.openByRootsLinks(path.toString()), path);
    return new OpenDirectory(path, fd, Optional.empty());
  }

  /** Like {@link #open}, but first creates the directory and its parents if they are missing. */
  public static OpenDirectory createWithParents(Path path) throws IOException {
    return open(Files.isDirectory(path) ? path : Files.createDirectories(path));
  }

  /**
   * If this process is root's and the directory is another user's, works with that user's rights
   * from now on. The rights stay as they were if the owner cannot use the directory, as on NFS with
   * Kerberos when the owner has no ticket.
   *
   * @return this directory, which is closed if an exception is thrown
   */
  public OpenDirectory asOwner() throws IOException {
    try {
      DirectoryEntry self = self();
      if (ownerCredentials.isEmpty()
          && belongsToAnotherUser(self)
          && (self.mode() & OWNER_RWX) == OWNER_RWX) {
        ownerCredentials = Optional.of(new FileCredentials(self.uid(), self.gid(), List.of()));
        try {
          FileSystemCalls.close(openName(".", OpenFlags.READ_ONLY | OpenFlags.DIRECTORY, 0));
        } catch (IOException e) {
          ownerCredentials = Optional.empty();
        }
      }
      return this;
    } catch (IOException e) {
      close();
      throw e;
    }
  }

  /**
   * Like {@link #asOwner}, but fails where root would keep its rights in another user's directory.
   */
  public OpenDirectory strictlyAsOwner() throws IOException {
    if (asOwner().ownerCredentials.isPresent()) {
      return this;
    }
    try {
      if (belongsToAnotherUser(self())) {
        throw new FileSystemException(path + "", null, "the owner of " + path + " may not use it");
      }
      return this;
    } catch (IOException e) {
      close();
      throw e;
    }
  }

  private static boolean belongsToAnotherUser(DirectoryEntry entry) {
    return entry.uid() != 0 && AccountCalls.effectiveUser() == 0;
  }

  /**
   * Opens a subdirectory, with the rights that this directory had before {@link #asOwner}.
   *
   * @throws NotDirectoryException also if the name is a symbolic link
   */
  public OpenDirectory child(String name) throws IOException {
    int opened = openName(name, HANDLE | OpenFlags.NO_FOLLOW, 0);
    return new OpenDirectory(path.resolve(name), opened, defaultCredentials);
  }

  /**
   * Opens a subdirectory, or the directory to which a symbolic link of that name leads. That is
   * safe because both directories are used {@link #strictlyAsOwner}: a link leads only where its
   * maker may go.
   */
  public OpenDirectory followChild(String name) throws IOException {
    OpenDirectory child =
        new OpenDirectory(
            path.resolve(name), strictlyAsOwner().openName(name, HANDLE, 0), defaultCredentials);
    child.ownerCredentials = ownerCredentials;
    return child.strictlyAsOwner();
  }

  /**
   * Like {@link #child}, but first creates the directory if it is missing. It gets the owner, the
   * group and the mode of this directory, because hosts may use it as different users.
   */
  public OpenDirectory createChild(String name) throws IOException {
    if (find(name).isPresent()) {
      return child(name);
    }
    String place = at(name);
    int result = call(() -> FileSystemCalls.mkdir(place, OWNER_RWX));
    if (result == -Errno.EEXIST) {
      return child(name); // Another writer has created the directory first.
    }
    checked(result, path.resolve(name));
    OpenDirectory child = child(name);
    try {
      child.ownerCredentials = ownerCredentials;
      child.takeAttributesOf(self());
      return child;
    } catch (IOException e) {
      child.close();
      throw e;
    }
  }

  private void takeAttributesOf(DirectoryEntry parent) throws IOException {
    // Another user may have moved another directory to the name since it was created.
    if (ownerCredentials.isEmpty() && !isEmpty()) {
      return;
    }
    // Below a directory that all may write, such as /tmp, the sticky bit is what protects files.
    int mode =
        (parent.mode() & STICKY) == 0
            ? parent.permissions()
            : parent.permissions() & ~(STICKY | OTHERS_WRITE);
    try (ScopedFd opened =
        new ScopedFd(openName(".", OpenFlags.READ_ONLY | OpenFlags.DIRECTORY, 0))) {
      // Only root may give a directory away, and not every file system has modes.
      int _ = call(() -> FileSystemCalls.fchown(opened.number(), -1, parent.gid()));
      int _ = call(() -> FileSystemCalls.fchown(opened.number(), parent.uid(), -1));
      int _ = call(() -> FileSystemCalls.fchmod(opened.number(), mode | OWNER_RWX));
    }
  }

  // ---- reading attributes and names ----

  /** The path that the directory had when it was opened, for messages. */
  public Path path() {
    return path;
  }

  /** The type of the file system of {@link #path}. */
  public String fileSystemType() throws IOException {
    return Mounts.typeOf(path);
  }

  /** The size of the file system in bytes. */
  public long totalSpace() throws IOException {
    long size = handle().toFile().getTotalSpace();
    if (size == 0) { // File reports a failure as a size of 0.
      throw new FileSystemException(path.toString(), null, "its size is not known");
    }
    return size;
  }

  /** The bytes that are free in the file system. */
  public long usableSpace() throws IOException {
    long _ = totalSpace(); // Otherwise a failure would look like a full file system.
    return handle().toFile().getUsableSpace();
  }

  /** Describes the directory itself. */
  public DirectoryEntry self() throws IOException {
    return describe(handle());
  }

  /** Describes a name; empty if it is missing. */
  public Optional<DirectoryEntry> find(String name) throws IOException {
    try {
      return Optional.of(describe(Path.of(at(name)), LinkOption.NOFOLLOW_LINKS));
    } catch (NoSuchFileException e) {
      return Optional.empty();
    }
  }

  private DirectoryEntry describe(Path file, LinkOption... options) throws IOException {
    Map<String, Object> found = call(() -> Files.readAttributes(file, ATTRIBUTES, options));
    Function<String, Object> attribute = name -> Objects.requireNonNull(found.get(name));
    return new DirectoryEntry(
        (int) attribute.apply("mode"),
        (int) attribute.apply("uid"),
        (int) attribute.apply("gid"),
        (int) attribute.apply("nlink"),
        (long) attribute.apply("size"),
        (long) attribute.apply("ino"),
        ((FileTime) attribute.apply("lastModifiedTime")).toInstant());
  }

  /**
   * The wanted names, sorted.
   *
   * @param max how many names the directory may have, wanted or not
   * @throws IOException also if the directory has more
   */
  public List<String> names(Predicate<String> wanted, int max) throws IOException {
    List<String> names = new ArrayList<>();
    int seen = 0;
    try (DirectoryStream<Path> files = list()) {
      for (Path file : files) {
        if (++seen > max) {
          throw new IOException(
              "%s has more than %d files; remove those that do not belong there"
                  .formatted(path, max));
        }
        Optional.of(String.valueOf(file.getFileName())).filter(wanted).ifPresent(names::add);
      }
    } catch (DirectoryIteratorException e) {
      throw new IOException(path + " cannot be listed", e);
    }
    return names.stream().sorted().toList();
  }

  private boolean isEmpty() throws IOException {
    try (DirectoryStream<Path> files = list()) {
      return !files.iterator().hasNext();
    } catch (DirectoryIteratorException e) {
      throw new IOException(path + " cannot be listed", e);
    }
  }

  @SuppressWarnings("StreamResourceLeak") // the callers close it
  private DirectoryStream<Path> list() throws IOException {
    Path handle = handle();
    return call(() -> Files.newDirectoryStream(handle));
  }

  // ---- files ----

  /**
   * Opens a regular file for reading. The caller limits how much it reads.
   *
   * @throws NoSuchFileException if the name is missing
   * @throws NotRegularFileException if the name is anything else
   */
  public FileChannel read(String name) throws IOException {
    try (ScopedFd opened = new ScopedFd(openRegular(name, OpenFlags.READ_ONLY))) {
      return channelOf(opened, StandardOpenOption.READ);
    }
  }

  /**
   * Like {@link #read}, for a file that other hosts change. On NFS it uses direct I/O, for which
   * the client declines a delegation. If this host died with a delegation, the next host to use the
   * file would hang for the server's lease time (docs/spec/nfs.md).
   */
  public SeekableByteChannel readShared(String name) throws IOException {
    if (!isOnNfs()) {
      return read(name);
    }
    refreshIfMissing(name);
    return new DirectNfsChannel(
        openRegular(name, OpenFlags.READ_ONLY | OpenFlags.DIRECT), path.resolve(name));
  }

  /**
   * Makes a name visible that another host has just created. An NFS client remembers for up to a
   * minute that a name was missing, unless it fetches the directory's attributes anew
   * (docs/spec/nfs.md).
   */
  public void refreshIfMissing(String name) throws IOException {
    if (find(name).isEmpty()) {
      StatResult status = call(() -> Statx.ofDescriptor(fd, Statx.Freshness.FRESH));
      if (status instanceof StatResult.Failed(int errno)) {
        checked(-errno, path);
      }
    }
  }

  private boolean isOnNfs() throws IOException {
    return call(() -> FileSystemCalls.fileSystemType(fd)) == FileSystemCalls.NFS;
  }

  private int openRegular(String name, int access) throws IOException {
    // Merely opening a device can have effects, such as arming a watchdog.
    if (find(name).filter(entry -> !entry.isRegularFile()).isPresent()) {
      throw new NotRegularFileException(path.resolve(name));
    }
    int flags = OpenFlags.NO_FOLLOW | OpenFlags.NON_BLOCKING | OpenFlags.NO_CTTY;
    int opened = openName(name, access | flags, 0);
    try {
      if (!describe(ScopedFd.handleOf(opened)).isRegularFile()) {
        throw new NotRegularFileException(path.resolve(name));
      }
      return opened;
    } catch (IOException | RuntimeException e) {
      FileSystemCalls.close(opened);
      throw e;
    }
  }

  /**
   * Like {@link #read}, for a file whose attributes must pass a test. The test is made on the very
   * file that is opened, and before it is opened.
   */
  public FileChannel readIf(String name, Predicate<DirectoryEntry> test) throws IOException {
    try (ScopedFd opened = hold(name)) {
      DirectoryEntry file = describe(opened.handle());
      if (!file.isRegularFile()) {
        throw new NotRegularFileException(path.resolve(name));
      }
      if (!test.test(file)) {
        throw new FileSystemException(path.resolve(name) + "", null, "somebody has replaced it");
      }
      return channelOf(opened, StandardOpenOption.READ);
    }
  }

  /**
   * Like {@link #read}, but a file that belongs to a given user is opened with the rights of that
   * user. The name is still looked up with the rights of this directory.
   *
   * @param uid the user who may own the file. Root's id has no effect, because otherwise the
   *     directory's owner could rename one of root's files and so have it read
   */
  public FileChannel readAlsoAs(String name, int uid) throws IOException {
    try (ScopedFd opened = hold(name)) {
      Path handle = opened.handle();
      DirectoryEntry file = describe(handle);
      if (!file.isRegularFile() || file.uid() != uid || !belongsToAnotherUser(file)) {
        return read(name);
      }
      Optional<FileCredentials> credentials =
          Optional.of(new FileCredentials(uid, file.gid(), List.of()));
      return with(credentials, () -> FileChannel.open(handle, StandardOpenOption.READ));
    }
  }

  /**
   * Gives a file of this directory's owner to another user, with the rights of the process.
   *
   * @throws IOException also if the name is anything else by now, or if the file has a second name
   */
  public void changeOwner(String name, int uid) throws IOException {
    int flags = OpenFlags.NO_FOLLOW | OpenFlags.NON_BLOCKING | OpenFlags.NO_CTTY;
    try (ScopedFd opened = new ScopedFd(openName(name, OpenFlags.READ_ONLY | flags, 0))) {
      DirectoryEntry file = describe(opened.handle());
      if (!file.isRegularFile() || file.uid() != self().uid() || file.links() != 1) {
        throw new FileSystemException(path.resolve(name) + "", null, "somebody has replaced it");
      }
      checked(FileSystemCalls.fchown(opened.number(), uid, -1), path.resolve(name));
    }
  }

  /**
   * Holds on to whatever has a name, without opening it or following a link, and examines it.
   *
   * @param examination gets a path below {@code /proc/self/fd}, which is good until it returns
   */
  public <T> T examine(String name, Function<Path, T> examination) throws IOException {
    try (ScopedFd opened = hold(name)) {
      return examination.apply(opened.handle());
    }
  }

  /** A test of an open file, which gets its path below {@code /proc/self/fd}. */
  @FunctionalInterface
  public interface FilePredicate {
    /** Answers for the file at a path, which is good only until this method returns. */
    boolean holdsFor(String path, DirectoryEntry file) throws StorageException;
  }

  /** Whether a name is a regular file that passes a test. */
  public boolean isFileMatching(String name, FilePredicate question)
      throws IOException, StorageException {
    try (ScopedFd opened = hold(name)) {
      DirectoryEntry file = describe(opened.handle());
      return file.isRegularFile() && question.holdsFor(opened.handle().toString(), file);
    }
  }

  /**
   * Creates a file, and opens it for writing.
   *
   * @param permissions such as 0644, whatever the umask is; the owner must be allowed to write
   * @throws FileAlreadyExistsException if the name is taken, also by a link
   */
  public FileChannel create(String name, int permissions) throws IOException {
    try (ScopedFd opened = new ScopedFd(createName(name, OpenFlags.READ_WRITE, permissions))) {
      return channelOf(opened, StandardOpenOption.WRITE);
    }
  }

  /**
   * Like {@link #create}, for a file that other hosts read; see {@link #readShared}.
   *
   * @return a {@link FileChannel}, or else a channel whose writes need no flush
   */
  public WritableByteChannel createShared(String name, int permissions) throws IOException {
    int direct = OpenFlags.READ_WRITE | OpenFlags.DIRECT | OpenFlags.SYNC;
    return isOnNfs()
        ? new DirectNfsChannel(createName(name, direct, permissions), path.resolve(name))
        : create(name, permissions);
  }

  private int createName(String name, int access, int permissions) throws IOException {
    int opened = openName(name, access | OpenFlags.CREATE | OpenFlags.EXCLUSIVE, permissions);
    // If the file system has no modes, the file has at most the permissions that were asked for.
    int _ = call(() -> FileSystemCalls.fchmod(opened, permissions));
    return opened;
  }

  /** What {@link #overwrite} does with the bytes of a file that lie behind its new content. */
  public enum Tail {
    /** The file keeps its length, and so all its blocks. */
    KEEP,
    /** The file is truncated to its new content. */
    CUT
  }

  /**
   * Overwrites the start of a file in place, and returns when that is on stable storage. This needs
   * no free space, unless the file system copies on write. It is not atomic.
   *
   * @return false if nothing was written, because the name is missing, is no regular file, is
   *     shorter than the content, or is a hard link, which may lead to somebody else's file
   */
  public boolean overwrite(String name, byte[] content, Tail tail) throws IOException {
    int opened;
    try {
      opened = openRegular(name, OpenFlags.READ_WRITE | (isOnNfs() ? OpenFlags.DIRECT : 0));
    } catch (NoSuchFileException | NotRegularFileException e) {
      return false;
    }
    Path file = path.resolve(name);
    try (WritableByteChannel channel = new DirectNfsChannel(opened, file)) {
      DirectoryEntry found = describe(ScopedFd.handleOf(opened));
      if (found.links() != 1 || found.size() < content.length) {
        return false;
      }
      ByteBuffer bytes = ByteBuffer.wrap(content);
      while (bytes.hasRemaining()) {
        channel.write(bytes);
      }
      if (tail == Tail.CUT) {
        checked(call(() -> FileSystemCalls.ftruncate(opened, content.length)), file);
      }
      checked(FileSystemCalls.fsync(opened), file);
      return true;
    }
  }

  /**
   * Opens a channel for a descriptor. The JDK cannot adopt a descriptor, but the descriptor's entry
   * in {@code /proc} leads to the same file.
   */
  private FileChannel channelOf(ScopedFd opened, StandardOpenOption access) throws IOException {
    Path handle = opened.handle();
    return call(() -> FileChannel.open(handle, access));
  }

  /** Gives a file another name in this directory, and replaces the file that has that name. */
  public void rename(String from, String to) throws IOException {
    renamePath(at(from), to);
  }

  /** Like {@link #rename(String, String)}, for a file that is moved here from another directory. */
  public void rename(OpenDirectory origin, String from, String to) throws IOException {
    renamePath(origin.at(from), to);
  }

  private void renamePath(String source, String to) throws IOException {
    String target = at(to);
    checked(call(() -> FileSystemCalls.rename(source, target)), path.resolve(to));
  }

  /** Gives a file a second name in this directory. */
  public void link(String existing, String name) throws IOException {
    String source = at(existing);
    String target = at(name);
    checked(call(() -> FileSystemCalls.link(source, target)), path.resolve(name));
  }

  /** Removes a name that is no directory; false if it was missing. */
  public boolean remove(String name) throws IOException {
    String place = at(name);
    int result = call(() -> FileSystemCalls.unlink(place));
    return result != -Errno.ENOENT && checked(result, path.resolve(name)) == 0;
  }

  /** Removes a subdirectory if it is empty. Returns false if the subdirectory still exists. */
  public boolean removeIfEmpty(String name) throws IOException {
    String place = at(name);
    int result = call(() -> FileSystemCalls.rmdir(place));
    return result == 0 || result == -Errno.ENOENT;
  }

  /** Calls fsync on this directory, so that new and renamed files survive a power cut. */
  public void flush() throws IOException {
    int opened = openName(".", OpenFlags.READ_ONLY | OpenFlags.DIRECTORY, 0);
    int result = FileSystemCalls.fsync(opened);
    FileSystemCalls.close(opened);
    // EINVAL only means that the file system does not flush directories.
    if (result != -Errno.EINVAL) {
      checked(result, path);
    }
  }

  @Override
  public void close() {
    if (!isClosed) {
      isClosed = true;
      FileSystemCalls.close(fd);
    }
  }

  // ---- system calls ----

  private Path handle() {
    if (isClosed) {
      throw new IllegalStateException(path + " was closed");
    }
    return ScopedFd.handleOf(fd);
  }

  /** A path that leads to a name in the open directory, as with openat(2). */
  private String at(String name) throws IOException {
    if (name.isEmpty() || name.equals("..") || name.contains("/") || name.contains("\0")) {
      throw new FileSystemException(path + "", null, "\"" + name + "\" is no name of a file");
    }
    return handle() + "/" + name;
  }

  /** Refers to whatever has a name, without opening it or following a link. */
  private ScopedFd hold(String name) throws IOException {
    return new ScopedFd(openName(name, OpenFlags.PATH | OpenFlags.NO_FOLLOW, 0));
  }

  private int openName(String name, int flags, int mode) throws IOException {
    String place = at(name);
    int opened = call(() -> FileSystemCalls.open(place, flags | OpenFlags.CLOSE_ON_EXEC, mode));
    return checked(opened, path.resolve(name));
  }

  @FunctionalInterface
  private interface SystemCall<T> {
    T make() throws IOException;
  }

  private <T> T call(SystemCall<T> call) throws IOException {
    try {
      return with(ownerCredentials.or(() -> defaultCredentials), call);
    } finally {
      IoProgress.noteAnswer();
    }
  }

  private static <T> T with(Optional<FileCredentials> credentials, SystemCall<T> call)
      throws IOException {
    if (credentials.isEmpty()) {
      return call.make();
    }
    FutureTask<T> task = new FutureTask<>(call::make);
    Supplier<Boolean> attempt = () -> credentials.get().run(task);
    // Rights belong to a kernel thread, and a virtual thread may move to another kernel thread.
    boolean wasAllowed =
        Thread.currentThread().isVirtual()
            ? Threads.supply("leasehold-as-user", attempt).join()
            : attempt.get();
    if (!wasAllowed) {
      throw new IOException("this process may not act as user " + credentials.get().uid());
    }
    return Threads.resultOf(task);
  }

  /** Turns a negative errno into the exception, and the message, that the JDK has for it. */
  static int checked(int result, Path file) throws IOException {
    IoProgress.noteAnswer();
    if (result >= 0) {
      return result;
    }
    String name = file.toString();
    throw switch (-result) {
      case Errno.ENOENT -> new NoSuchFileException(name);
      case Errno.EACCES -> new AccessDeniedException(name);
      case Errno.EEXIST -> new FileAlreadyExistsException(name);
      case Errno.ENOTDIR -> new NotDirectoryException(name);
      case Errno.ELOOP -> new NotRegularFileException(file);
      case Errno.EROFS -> new FileSystemException(name, null, "Read-only file system");
      case Errno.ENOSPC -> new FileSystemException(name, null, "No space left on device");
      case Errno.EDQUOT -> new FileSystemException(name, null, "Disk quota exceeded");
      case Errno.EIO -> new FileSystemException(name, null, "Input/output error");
      default -> new FileSystemException(name, null, Errno.describe(-result));
    };
  }
}
