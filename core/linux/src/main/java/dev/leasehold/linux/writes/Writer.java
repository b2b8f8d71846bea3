// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.writes;

import dev.leasehold.linux.FileCredentials;
import dev.leasehold.linux.Mounts.Mount;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.linux.Target.Device;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.OpenFlags;
import dev.leasehold.linux.ffi.SocketCalls;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Tracks which files one process writes to, and whether any of its writes can still land after it
 * has exited. Thread-safe.
 *
 * <p>Each of its files on a file server is opened here, too, while it lives. After the process has
 * exited, these descriptors are used to wait until the kernel has none of its requests and cached
 * data any more: first fsync for the cached data, then a buffered read, which the kernel begins
 * only when all direct writes to the file have ended. What it has sent to a server by itself is
 * left to {@link ProcessConnections}.
 *
 * <p>One lock guards all writers, that of {@link LateWrites}. No storage is touched while it is
 * held.
 */
public final class Writer implements AutoCloseable {

  /**
   * For how many nanoseconds after a flush io_uring's writes to a device are assumed to be pending,
   * while the leases are still valid.
   */
  private static final long DEVICE_WAIT_NANOS = 2_000_000_000L;

  /**
   * For how many nanoseconds after a process's exit its writes are assumed to be pending, if its
   * files could not be scanned. The same time applies to io_uring's writes to a device once the
   * leases are lost.
   */
  private static final long UNSCANNED_WAIT_NANOS = 10_000_000_000L;

  /** The most files of one process that are tracked. */
  private static final int MANY = 8192;

  private static final int NOT_OPEN = -Errno.EAGAIN;

  /**
   * A marker in place of a descriptor, for a FIFO or socket, which writes nothing to the server.
   */
  private static final int NOTHING_WRITTEN = Integer.MIN_VALUE;

  /** Errors that come from a server that answers. */
  private static final Set<Integer> ANSWERS =
      Set.of(Errno.EACCES, Errno.EPERM, Errno.ENOENT, Errno.ESTALE);

  private final LateWrites owner;
  private final int pid;
  private final OpenFiles.Scanner scanner;
  private final BooleanSupplier alive;
  private final Map<OpenFile, Watched> files = new HashMap<>();
  private final ProcessConnections connections = new ProcessConnections();
  private boolean seen;

  /** Whether the process's files are still being looked up by name, which may hang. */
  private boolean toBeNamed;

  /** Whether the process had more files than are tracked, so that it is unknown what may land. */
  private boolean more;

  /** Whether a connection of the exited process still had data to send at the last check. */
  private boolean hasBacklog;

  private boolean asynchronous;
  private boolean isBusy;
  private boolean drained;
  private boolean settled;
  private boolean closed;
  private long endedAt;
  private long flushedAt;
  private boolean isLost;

  /** The last scan of the process's descriptors; null until {@link #scan} is first called. */
  private @Nullable Scan scan;

  /**
   * The last scan of the process's descriptors.
   *
   * @param deadline by {@link System#nanoTime}; the scan is not waited for beyond this time
   */
  private record Scan(Future<?> result, long deadline) {}

  /** The state of one file of the process. */
  private static final class Watched {
    /** Our own descriptor of the file, or why there is none. Written by the worker thread. */
    private int descriptor = NOT_OPEN;

    /** Whether {@link #descriptor} is a socket in which the file waits; see {@link #park}. */
    private boolean isParked;

    /** The number of scans since the file was last seen open. */
    private int missed;
  }

  /**
   * @param toBeNamed whether {@link #named} follows
   */
  Writer(LateWrites owner, int pid, BooleanSupplier alive, boolean toBeNamed) {
    this.owner = owner;
    this.pid = pid;
    this.scanner = new OpenFiles.Scanner(ProcFile.of(pid), MANY);
    this.alive = alive;
    this.toBeNamed = toBeNamed;
  }

  /**
   * Scans which files the process writes to, without touching storage. Waits for the result only as
   * long as the {@link ScanBudget} of all writers allows.
   */
  public void scan() {
    long begin = System.nanoTime();
    scan(owner.scanBudget().grant(begin), task -> Threads.start("leasehold-scan-" + pid, task));
    owner.scanBudget().charge(begin, System.nanoTime());
  }

  /**
   * Scans the process's open files. The process can make a scan take hours: the kernel lists all
   * locks on a file for each of its descriptors. So a scan has a thread of its own, and is waited
   * for only during its first second.
   *
   * @param timeout the longest wait, in nanoseconds
   * @param threads runs the scan on another thread, at once
   */
  void scan(long timeout, Executor threads) {
    Scan running;
    synchronized (owner) {
      if (scan == null || scan.result().isDone()) {
        long deadline = System.nanoTime() + ScanBudget.MAX_NANOS;
        scan = new Scan(CompletableFuture.runAsync(this::scanNow, threads), deadline);
      }
      running = scan;
    }
    try {
      long nanos = Math.min(timeout, running.deadline() - System.nanoTime());
      running.result().get(nanos, TimeUnit.NANOSECONDS);
    } catch (TimeoutException | ExecutionException e) {
      // The scan is late or has failed, so the open files that the last scan found stay in effect.
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private void scanNow() {
    OpenFiles found;
    try {
      found = scanner.scan();
    } catch (IOException | RuntimeException e) {
      return; // The scan is not permitted, or the process is gone. The previous result stays valid.
    }
    // An exiting process has already closed its files, and its pid may belong to another
    // process by now.
    if (!ProcFile.ending(pid) && alive.getAsBoolean()) {
      boolean isFirst;
      synchronized (owner) {
        isFirst = !seen;
      }
      note(found);
      // The start of a guest waits for the first scan, and its process is not QEMU yet.
      if (!isFirst) {
        connections.note(scanner.sockets());
      }
    }
  }

  /**
   * Records the files that a process which has already exited wrote to. May hang. If the names
   * cannot be resolved, only a timeout settles its writes.
   */
  void named(List<String> names) {
    try {
      if (!names.stream().allMatch(name -> name.startsWith("/"))) {
        connections.noteAllClosed(); // A network disk has a name such as rbd:pool/image.
      }
      note(OpenFiles.named(names));
    } finally {
      synchronized (owner) {
        toBeNamed = false;
        work();
      }
    }
  }

  /** Records the files that the process has open for writing now. */
  void note(OpenFiles found) {
    Set<OpenFile> now = Set.copyOf(found.files().values());
    synchronized (owner) {
      if (closed) {
        return;
      }
      seen = true;
      more |= !found.complete();
      asynchronous |= found.asynchronous();
      now.forEach(file -> files.computeIfAbsent(file, _ -> new Watched()).missed = 0);
      // A file whose mount was detached under the process ("umount -l") only seems closed.
      files
          .entrySet()
          .removeIf(file ->
              !now.contains(file.getKey())
                  && found.wouldShow(file.getKey())
                  && noteMissing(file.getValue()));
      if (files.entrySet().stream().anyMatch(Writer::toBeOpened)) {
        work();
      }
    }
  }

  /**
   * Notes that a file is no longer open, and returns whether to forget it. It may have a request in
   * flight, so it counts until the next scan.
   */
  private boolean noteMissing(Watched file) {
    file.missed++;
    if (file.missed > 1 && file.descriptor >= 0) {
      closeLater(file.descriptor); // Closing may hang, and the scanning thread must not.
    }
    return file.missed > 1;
  }

  private static boolean toBeOpened(Map.Entry<OpenFile, Watched> file) {
    int descriptor = file.getValue().descriptor;
    return descriptor < 0 && descriptor != NOTHING_WRITTEN && file.getKey().mount().isPresent();
  }

  /**
   * Whether the process has exited and none of its writes can reach a disk any more. Cheap; never
   * waits. Starts the background work that finds the answer.
   */
  public boolean settled() {
    synchronized (owner) {
      if (settled || toBeNamed || alive.getAsBoolean()) {
        return settled;
      }
      long now = System.nanoTime();
      endedAt = endedAt == 0 ? now : endedAt;
      if (!seen) {
        // The process's files are unknown. While this host still has its leases, the storage is
        // assumed to answer, so that earlier writes arrive within this time. After a loss, no time
        // is long enough.
        settled = !isLost && now - endedAt > UNSCANNED_WAIT_NANOS;
        return settled;
      }
      drained |= files.isEmpty();
      hasBacklog = !connections.areDrained(isLost);
      settled = drained && !more && !hasBacklog;
      if (!drained) {
        work();
      }
      return settled;
    }
  }

  /**
   * Notes that the leases are lost. From now on, the connections that the process leaves behind are
   * destroyed instead of waited for. Requests to a file server are still waited for, if need be
   * until the watchdog resets this host
   * (docs/decisions/0099-a-host-that-cannot-clean-up-is-reset.md).
   */
  public void cutOff() {
    synchronized (owner) {
      isLost = true;
    }
  }

  /** Where something may still land, for a log; empty if that is not known. */
  public String mayLandOn() {
    synchronized (owner) {
      Stream<String> unknown =
          Stream.concat(
              more ? Stream.of("more files than are remembered") : Stream.of(),
              hasBacklog ? Stream.of("a server on the network") : Stream.of());
      return settled
          ? ""
          : Stream.concat(files.keySet().stream().map(OpenFile::where).distinct().sorted(), unknown)
              .collect(Collectors.joining(", "));
    }
  }

  /**
   * Starts the work that may hang, on at most one thread at a time: opening files, and waiting for
   * pending writes.
   */
  private void work() {
    // Until the files are known, there would seem to be nothing to wait for.
    if (!isBusy && !closed && !toBeNamed) {
      isBusy = true;
      Threads.start("leasehold-writes-" + pid, this::workNow);
    }
  }

  private void workNow() {
    try {
      openFiles();
      boolean ended = !alive.getAsBoolean();
      Map<OpenFile, Watched> all;
      synchronized (owner) {
        all = ended ? Map.copyOf(files) : Map.of();
      }
      boolean isEmpty = drain(all);
      synchronized (owner) {
        drained |= ended && isEmpty;
      }
    } finally {
      boolean over;
      synchronized (owner) {
        isBusy = false;
        over = closed;
      }
      if (over) {
        closeFiles();
      }
    }
  }

  private void openFiles() {
    List<OpenFile> wanted;
    synchronized (owner) {
      wanted = files.entrySet().stream().filter(Writer::toBeOpened).map(Map.Entry::getKey).toList();
    }
    for (OpenFile file : wanted) {
      int opened = open(file);
      OptionalInt socket =
          file.mount().filter(Mount::isNfs).isPresent() ? park(opened) : OptionalInt.empty();
      int descriptor = socket.orElse(opened);
      boolean isKept;
      synchronized (owner) {
        Optional<Watched> state = Optional.ofNullable(files.get(file));
        state.ifPresent(found -> found.descriptor = descriptor);
        state.ifPresent(found -> found.isParked = socket.isPresent());
        isKept = state.isPresent();
      }
      if (!isKept) {
        close(descriptor);
      }
    }
  }

  /**
   * Moves a descriptor into a socket, as an unread message. Every close of a guest's disk on NFS
   * can wait for the server (docs/spec/late-writes.md 7). If this process held the descriptor
   * directly, it could neither start a program nor exit while the server is unreachable.
   *
   * @return the socket; empty if the descriptor stays as it is
   */
  private static OptionalInt park(int descriptor) {
    int[] ends = new int[2];
    if (descriptor < 0 || SocketCalls.socketPair(ends) < 0) {
      return OptionalInt.empty();
    }
    boolean isSent = SocketCalls.sendDescriptor(ends[0], descriptor) > 0;
    close(ends[0]);
    closeLater(isSent ? descriptor : ends[1]);
    return isSent ? OptionalInt.of(ends[1]) : OptionalInt.empty();
  }

  private static void closeLater(int descriptor) {
    Threads.start("leasehold-close", () -> close(descriptor));
  }

  /**
   * Opens the very file that the process has open, if the process is alive, whatever the name leads
   * to now.
   *
   * @return the descriptor, {@link #NOTHING_WRITTEN}, or the negative errno
   */
  private int open(OpenFile file) {
    List<String> names = new ArrayList<>();
    try {
      scanner.scan().files().entrySet().stream()
          .filter(entry -> entry.getValue().equals(file))
          .forEach(entry -> names.add("/proc/" + pid + "/fd/" + entry.getKey()));
    } catch (IOException | RuntimeException e) {
      // The process has exited, so open the file by its name.
    }
    names.add(file.path());
    int result = openAny(names, file);
    if (result >= 0 || result == NOTHING_WRITTEN) {
      return result;
    }
    // A server that squashes root may admit only the file's owner.
    return writerCredentials(file)
        .map(it -> it.get(() -> openAny(names, file), result))
        .orElse(result);
  }

  private static int openAny(List<String> names, OpenFile file) {
    int result = NOT_OPEN;
    for (String name : names) {
      result = open(name, file);
      if (result >= 0 || result == NOTHING_WRITTEN) {
        break;
      }
    }
    return result;
  }

  /**
   * Opens a name only if it leads to a file on the expected file system. The watched process may
   * have its own mount namespace, and another user may have replaced the file with a link, or with
   * a device whose opening has side effects.
   */
  static int open(String name, OpenFile file) {
    int follow = name.startsWith("/proc/") ? 0 : OpenFlags.NO_FOLLOW;
    int found = FileSystemCalls.open(name, OpenFlags.PATH | OpenFlags.CLOSE_ON_EXEC | follow, 0);
    if (found < 0) {
      return found;
    }
    try {
      String self = "/proc/self/fd/" + found;
      Map<String, Object> status = Files.readAttributes(Path.of(self), "unix:isRegularFile,dev");
      if (!(status.get("dev") instanceof Long device
          && Device.of(device).toString().equals(file.device()))) {
        return -Errno.ESTALE;
      }
      if (Boolean.FALSE.equals(status.get("isRegularFile"))) {
        return NOTHING_WRITTEN;
      }
      int flags = OpenFlags.READ_ONLY | OpenFlags.NON_BLOCKING | OpenFlags.CLOSE_ON_EXEC;
      return FileSystemCalls.open(self, flags, 0);
    } catch (IOException e) {
      return -Errno.ESTALE;
    } finally {
      close(found);
    }
  }

  /** The file rights of the watched process, or after its exit those of the file's owner. */
  private Optional<FileCredentials> writerCredentials(OpenFile file) {
    return FileCredentials.ofProcess(pid)
        .filter(_ -> alive.getAsBoolean())
        .or(() -> FileCredentials.ofOwner(Path.of(file.path())));
  }

  /**
   * Flushes these files, and returns whether the kernel has no more data of them. Blocks while it
   * has.
   */
  private boolean drain(Map<OpenFile, Watched> all) {
    boolean empty = true;
    for (Map.Entry<OpenFile, Watched> file : all.entrySet()) {
      empty &=
          file.getKey().mount().isPresent()
              ? drainFile(file.getKey(), file.getValue())
              : drainDevice(file.getKey());
    }
    return empty;
  }

  private boolean drainFile(OpenFile file, Watched state) {
    int descriptor = state.descriptor;
    if (descriptor == NOTHING_WRITTEN) {
      return true;
    }
    if (descriptor < 0) {
      // The file cannot be opened. If that error came from the server, the server answers, and
      // earlier writes arrive in time.
      return isRefusal(descriptor) && mayTrustTime();
    }
    if (!state.isParked) {
      return flush(file, descriptor);
    }
    int copy = SocketCalls.peekDescriptor(descriptor);
    if (copy < 0) {
      return false; // No descriptor is free just now.
    }
    try {
      return flush(file, copy);
    } finally {
      closeLater(copy);
    }
  }

  private boolean flush(OpenFile file, int descriptor) {
    int flushed = FileSystemCalls.fsync(descriptor);
    try (Arena arena = Arena.ofConfined()) {
      long read = FileSystemCalls.pread(descriptor, arena.allocate(1), 0);
      // A cache can satisfy both calls, but never statfs. While the server does not answer,
      // libvirt's cleanup hangs, and would later take the image from the next holder.
      long asked = FileSystemCalls.fileSystemType(descriptor);
      if (flushed >= 0 && read >= 0 && asked >= 0) {
        return true;
      }
      // A file that was removed or replaced on the server (ESTALE) is never read again. On NFS,
      // even a refused read has waited for the writes before it.
      return (isRefusal(asked) || (asked >= 0 && isRefusal(read)))
          && (file.mount().filter(Mount::isNfs).isPresent() ? hasWaited() : mayTrustTime());
    }
  }

  private static boolean isRefusal(long result) {
    return ANSWERS.contains(Math.toIntExact(-result));
  }

  private boolean mayTrustTime() {
    synchronized (owner) {
      return !isLost && hasWaited();
    }
  }

  private boolean hasWaited() {
    synchronized (owner) {
      return endedAt != 0 && System.nanoTime() - endedAt > UNSCANNED_WAIT_NANOS;
    }
  }

  private boolean drainDevice(OpenFile device) {
    boolean mayOutliveIt;
    synchronized (owner) {
      mayOutliveIt = asynchronous;
    }
    if (device.direct() && !mayOutliveIt) {
      // The kernel ends a process only when its requests to a block device have ended. The
      // exceptions are requests of io_uring, and cached data.
      return true;
    }
    int flags = OpenFlags.READ_ONLY | OpenFlags.NON_BLOCKING | OpenFlags.CLOSE_ON_EXEC;
    int descriptor = FileSystemCalls.open("/dev/block/" + device.device(), flags, 0);
    if (descriptor < 0) {
      return mayTrustTime();
    }
    int flushed = FileSystemCalls.fsync(descriptor);
    close(descriptor);
    return flushed >= 0 && (!mayOutliveIt || overtaken());
  }

  /**
   * Whether enough time has passed since the flush for writes of io_uring to land. A flush covers
   * only writes that had already ended.
   */
  private boolean overtaken() {
    if (alive.getAsBoolean()) {
      return false;
    }
    synchronized (owner) {
      long now = System.nanoTime();
      flushedAt = flushedAt == 0 ? now : flushedAt;
      return now - flushedAt > (isLost ? UNSCANNED_WAIT_NANOS : DEVICE_WAIT_NANOS);
    }
  }

  private static void close(int descriptor) {
    if (descriptor >= 0) {
      int _ = FileSystemCalls.close(descriptor);
    }
  }

  private void closeFiles() {
    List<Watched> open;
    synchronized (owner) {
      open = List.copyOf(files.values());
      files.clear();
    }
    open.forEach(file -> close(file.descriptor));
  }

  /** Stops tracking the process, and closes our descriptors of its files. */
  @Override
  public void close() {
    synchronized (owner) {
      owner.forget(this);
      if (!closed && !isBusy) {
        // Closing a file of a server that does not answer may hang.
        Threads.start("leasehold-writes-" + pid, this::closeFiles);
      }
      closed = true;
    }
  }
}
