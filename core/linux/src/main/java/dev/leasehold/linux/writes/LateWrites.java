// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.writes;

import static java.util.stream.Collectors.toSet;

import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.Mounts.Mount;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.ffi.SocketCalls;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * Finds out whether a write of a process may still reach the storage after the process has ended.
 * To prevent that, it cuts off file servers that do not answer. Usage: {@link #watch} while the
 * process lives; after its end ask {@link Writer#settled} until it is true.
 *
 * <p>One thread scans the open files of the watched processes every few seconds; it starts with the
 * first process. Thread-safe.
 */
public final class LateWrites {
  private static final long TICK_MILLIS = 1_000;

  /**
   * For this many ticks a process is scanned at every tick, since it opens its disks soon after it
   * gets their leases.
   */
  private static final int YOUNG_TICKS = 15;

  private static final int TICKS_BETWEEN_SCANS = 10;

  private final Map<Writer, Integer> watched = new ConcurrentHashMap<>();
  private final Map<String, ServerMount> mounts = new HashMap<>();
  private final ScanPatience patience = new ScanPatience();

  /**
   * Runs the periodic scans of open files on reused threads, because starting a thread is costly.
   */
  private final Executor scanThreads =
      Executors.newCachedThreadPool(Thread.ofPlatform().daemon().name("leasehold-scan").factory());

  private boolean scanning;
  private volatile Consumer<String> log = _ -> {};

  /** Sets the log that is told which server was cut off, or why that failed. It must not block. */
  public void tellCuts(Consumer<String> to) {
    log = to;
  }

  /**
   * Watches a process from now on, until {@link Writer#close}. Usually takes a millisecond, and
   * never more than a second.
   *
   * @param pid the id of a live process
   * @param alive whether that very process still runs; must not wait
   */
  public Writer watch(int pid, BooleanSupplier alive) {
    Writer writer = new Writer(this, pid, alive, false);
    // Register the writer first, or its mounts could be taken for unused at this moment.
    watched.put(writer, 0);
    writer.scan();
    ensureScanning();
    return writer;
  }

  /**
   * Watches the pending writes of a process that exited while nobody watched it.
   *
   * @param files where it may have written to; empty if that is not known
   */
  public Writer ended(int pid, List<String> files) {
    Writer writer = new Writer(this, pid, () -> false, !files.isEmpty());
    watched.put(writer, 0);
    if (!files.isEmpty()) {
      Threads.start("leasehold-names-" + pid, () -> writer.named(files));
    }
    ensureScanning();
    return writer;
  }

  /**
   * Watches the files that another process has kept for this one. Needs no answer of their server.
   *
   * @param socket the inherited socket of {@link KeptFiles}
   * @param alive whether a process that writes to the files may still be alive; must not wait
   * @return a watch for each file, by the file's current path
   */
  public Map<String, KeptFiles.Watch> kept(int socket, BooleanSupplier alive) {
    Map<String, KeptFiles.Watch> writers = new HashMap<>();
    int descriptor;
    while ((descriptor = SocketCalls.receiveDescriptor(socket)) >= 0) {
      Optional<OpenFile> file = OpenFiles.own(descriptor);
      if (file.isPresent()) {
        Writer writer = new Writer(this, 0, alive, false);
        writer.inherit(file.get(), descriptor);
        watched.put(writer, 0);
        pin(file.get());
        writers.put(file.get().path(), writer);
      }
    }
    return writers;
  }

  private synchronized void ensureScanning() {
    if (!scanning) {
      scanning = true;
      Threads.start("leasehold-writes", this::scanLoop);
    }
  }

  private void scanLoop() {
    for (long tick = 0; ; tick++) {
      Threads.sleep(TICK_MILLIS);
      synchronized (this) {
        if (watched.isEmpty()) {
          scanning = false;
          releaseMounts(Set.of());
          return;
        }
      }
      for (Writer writer : List.copyOf(watched.keySet())) {
        int age = Optional.ofNullable(watched.computeIfPresent(writer, (_, n) -> n + 1)).orElse(0);
        // All older processes are scanned at the same tick, which costs less than a few at each.
        if (age < YOUNG_TICKS || tick % TICKS_BETWEEN_SCANS == 0) {
          // A scan may take its time here, because no signal to a process waits for this thread.
          writer.scan(ScanPatience.MOST, scanThreads);
        }
      }
      releaseUnused();
    }
  }

  synchronized void releaseUnused() {
    releaseMounts(watched.keySet().stream().flatMap(Writer::fileSystems).collect(toSet()));
  }

  private void releaseMounts(Set<String> used) {
    mounts.entrySet().removeIf(mount -> !used.contains(mount.getKey()) && mount.getValue().unpin());
  }

  ScanPatience patience() {
    return patience;
  }

  void forget(Writer writer) {
    watched.remove(writer);
  }

  /** The mount that a file is on, once {@link #pin} has recorded it. */
  synchronized Optional<ServerMount> mount(OpenFile file) {
    return Optional.ofNullable(mounts.get(file.device()));
  }

  /** Keeps the mount that a file is on, if this process sees it; may hang. */
  void pin(OpenFile file) {
    if (mount(file).isEmpty()) {
      Optional<Mount> found = Mounts.own().ofDevice(file.device());
      synchronized (this) {
        found.ifPresent(mount -> mounts.putIfAbsent(file.device(), new ServerMount(mount, log)));
      }
    }
    mount(file).ifPresent(ServerMount::pin);
  }

  /** Cuts a server off in the background, on behalf of all writers whose leases are lost. */
  void cut(ServerMount mount) {
    if (mount.beginCut()) {
      Threads.start("leasehold-cut", () -> mount.cut(() -> hasDrained(mount)));
    }
  }

  private boolean hasDrained(ServerMount mount) {
    // Ask every writer, without a short circuit: the call also starts its draining.
    return watched.keySet().stream().filter(writer -> writer.isWaitedFor(mount)).count() == 0;
  }
}
