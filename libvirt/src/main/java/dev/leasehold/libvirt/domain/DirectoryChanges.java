// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import static java.nio.file.StandardWatchEventKinds.ENTRY_CREATE;
import static java.nio.file.StandardWatchEventKinds.ENTRY_DELETE;
import static java.nio.file.StandardWatchEventKinds.ENTRY_MODIFY;

import dev.leasehold.linux.Threads;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.WatchKey;
import java.nio.file.WatchService;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Says whether libvirt has changed one of its directories, by the kernel's notifications. That
 * covers the changes for which libvirt sends no event, such as autostart and the phases of a job,
 * and it works while libvirt hangs. Use this only for directories that no other host writes to.
 * Thread-safe.
 */
public final class DirectoryChanges {
  /** The kernel's watch of one directory, if it has one. */
  private static final class Watched {
    private Optional<WatchKey> key = Optional.empty();
    private boolean exists;
    private long version;
  }

  /** The whole process shares one instance of inotify, because a user may have only 128. */
  private static final DirectoryChanges OF_PROCESS = new DirectoryChanges();

  private final Map<Path, Watched> watched = new HashMap<>();
  private final Map<WatchKey, List<Runnable>> listeners = new HashMap<>();
  private Optional<WatchService> service = Optional.empty();

  private DirectoryChanges() {}

  /**
   * Returns a number that has grown if an entry of a directory may have changed since the last
   * call. A change shows some milliseconds late. If the kernel refuses the watch, the number grows
   * with each call.
   *
   * @param directory need not exist
   */
  public static long versionOf(Path directory) {
    return OF_PROCESS.version(directory);
  }

  /**
   * Runs a listener at once whenever an entry of a directory has changed, until the result is
   * closed or the directory is deleted. All listeners share one thread, so none may block or throw.
   *
   * @param directory must not also be passed to {@link #versionOf}: both would share one queue of
   *     events, and that method would miss the events that were taken for the listener
   * @throws IOException if the directory is missing, or the kernel refuses the watch
   */
  public static Closeable onChange(Path directory, Runnable listener) throws IOException {
    return OF_PROCESS.listen(directory, listener);
  }

  private synchronized Closeable listen(Path directory, Runnable listener) throws IOException {
    WatchKey key = register(directory); // A directory that is watched already keeps its key.
    listeners.computeIfAbsent(key, _ -> new ArrayList<>()).add(listener);
    return () -> stopListening(key, listener);
  }

  private synchronized void stopListening(WatchKey key, Runnable listener) {
    List<Runnable> ofKey = listeners.get(key);
    if (ofKey != null && ofKey.remove(listener) && ofKey.isEmpty()) {
      listeners.remove(key);
      key.cancel();
    }
  }

  private void callListeners(WatchService changes) {
    while (true) {
      try {
        listenersOf(changes.take()).forEach(Runnable::run);
      } catch (InterruptedException e) {
        return;
      }
    }
  }

  /**
   * Returns the listeners of a directory that has changed. If there are any, the directory's key is
   * reset, because the watch service reports a key only once until then.
   */
  private synchronized List<Runnable> listenersOf(WatchKey key) {
    List<Runnable> ofKey = List.copyOf(listeners.getOrDefault(key, List.of()));
    if (!ofKey.isEmpty()) {
      key.pollEvents();
      key.reset();
    }
    return ofKey;
  }

  private synchronized long version(Path directory) {
    Watched it = watched.computeIfAbsent(directory, _ -> new Watched());
    if (it.key.filter(WatchKey::isValid).isPresent()) {
      if (!it.key.get().pollEvents().isEmpty()) {
        it.version++;
      }
    } else {
      boolean existed = it.exists;
      it.exists = Files.isDirectory(directory);
      it.key = it.exists ? watch(directory) : Optional.empty();
      if (existed || it.exists) {
        it.version++;
      }
    }
    return it.version;
  }

  /**
   * Begins to watch a directory for {@link #versionOf}; empty if the kernel refuses. That method
   * polls the returned key, which collects events without being reset.
   */
  private Optional<WatchKey> watch(Path directory) {
    try {
      return Optional.of(register(directory));
    } catch (IOException e) {
      return Optional.empty(); // The host has reached its limit of watches.
    }
  }

  private WatchKey register(Path directory) throws IOException {
    if (service.isEmpty()) {
      WatchService changes = directory.getFileSystem().newWatchService();
      service = Optional.of(changes);
      Threads.start("directory changes", () -> callListeners(changes));
    }
    return directory.register(service.get(), ENTRY_CREATE, ENTRY_DELETE, ENTRY_MODIFY);
  }
}
