// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import dev.leasehold.engine.port.Tasks;
import dev.leasehold.linux.socket.SocketFile;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.StreamListener;
import dev.leasehold.linux.socket.UnixSockets;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.nio.channels.ClosedChannelException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * Listens at a path for as long as the daemon runs: if somebody removes the socket's file, as a
 * restart of its systemd unit does, it is made again, or nobody could connect. systemd hands over a
 * socket whose file is gone, too, at each start from then on. Thread-safe.
 */
final class LastingListener implements StreamListener {
  private static final Duration LOOK = Duration.ofSeconds(2);

  private final SocketFile file;
  private final UnixSockets sockets;
  private final Consumer<String> warning;
  private StreamListener current;

  /** What leads here; empty if nothing does. */
  private Optional<Object> seen;

  private Optional<String> fault = Optional.empty();
  private boolean closed;

  /**
   * @param first listens already; whether its file is still there is looked at first
   * @param warning takes lines for the log
   */
  LastingListener(
      StreamListener first,
      SocketFile file,
      UnixSockets sockets,
      Tasks tasks,
      Consumer<String> warning) {
    this.file = file;
    this.sockets = sockets;
    this.warning = warning;
    this.current = first;
    this.seen = leadsHere() ? identity(file.path()) : Optional.empty();
    boolean _ = look();
    tasks.start(
        "socket " + file.path(),
        () -> {
          while (look()) {
            tasks.sleep(LOOK);
          }
        });
  }

  /**
   * One that systemd has handed over.
   *
   * @param file what it is to be like; where it was made its unit says
   */
  static LastingListener inherited(
      int descriptor, SocketFile file, UnixSockets sockets, Tasks tasks, Consumer<String> warning)
      throws IOException {
    SocketFile made = UnixSockets.path(descriptor).map(file::at).orElse(file);
    return new LastingListener(
        sockets.inheritedListener(descriptor), made, sockets, tasks, warning);
  }

  /** Whether whoever connects there comes to this process, or to systemd, which started it. */
  private boolean leadsHere() {
    try (StreamConnection trial = sockets.connect(file.path(), Duration.ZERO)) {
      ProcessHandle self = ProcessHandle.current();
      long listens = trial.peer().pid();
      return listens == self.pid()
          || self.parent().filter(parent -> parent.pid() == listens).isPresent()
          // systemd 252 leaves it to a child, which has ended since.
          || ProcessHandle.of(listens).isEmpty();
    } catch (SocketTimeoutException e) {
      return true; // so many wait there
    } catch (IOException e) {
      return false;
    }
  }

  private static Optional<Object> identity(Path path) {
    try {
      return Optional.ofNullable(
          Files.readAttributes(path, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS)
              .fileKey());
    } catch (NoSuchFileException e) {
      return Optional.empty();
    } catch (IOException e) {
      return Optional.of(e); // nobody can say
    }
  }

  private synchronized boolean look() {
    if (!closed && (seen.isEmpty() || !identity(file.path()).equals(seen))) {
      try {
        StreamListener next = sockets.listen(file);
        StreamListener before = current;
        current = next;
        seen = identity(file.path());
        fault = Optional.empty();
        before.close(); // whoever waits there goes on with the next one
        warning.accept("somebody has removed " + file.path() + "; it is made again");
      } catch (IOException e) {
        Optional<String> words =
            Optional.of(file.path() + " does not lead to the daemon: " + e.getMessage());
        if (!words.equals(fault)) {
          fault = words;
          warning.accept(words.get());
        }
      }
    }
    return !closed;
  }

  /** The path at which clients connect. */
  Path path() {
    return file.path();
  }

  /** Why nobody can connect. */
  synchronized Optional<String> fault() {
    return fault;
  }

  private synchronized StreamListener current() {
    return current;
  }

  @Override
  public StreamConnection accept() throws IOException {
    while (true) {
      StreamListener now = current();
      try {
        return now.accept();
      } catch (ClosedChannelException e) {
        if (now.equals(current())) {
          throw e;
        }
      }
    }
  }

  @Override
  public void close() {
    StreamListener last;
    synchronized (this) {
      closed = true;
      last = current;
    }
    last.close();
  }
}
