// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.socket;

import dev.leasehold.linux.ProcFile;
import dev.leasehold.linux.Readiness;
import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.OpenFlags;
import dev.leasehold.linux.ffi.ScopedFd;
import dev.leasehold.linux.ffi.SocketCalls;
import java.io.IOException;
import java.net.ConnectException;
import java.net.SocketTimeoutException;
import java.nio.channels.ClosedChannelException;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** Local stream sockets: listeners and connections. Thread-safe. */
public final class UnixSockets implements AutoCloseable {

  private static final int FILE_TYPE = 0170000;
  private static final int SOCKET_FILE = 0140000;
  private static final int ECONNABORTED = 103;

  private static final long RETRY_NANOS = 5_000_000;

  /**
   * Closes connections that hold descriptors sent by the client; the client can make such a close
   * block for any time. The queue needs no limit: only connections that were already waiting when
   * this process inherited a listener can get here, and the backlog of that listener limits their
   * number.
   */
  private static final Executor CLOSER =
      new ThreadPoolExecutor(
          0,
          1,
          1,
          TimeUnit.SECONDS,
          new LinkedBlockingQueue<>(),
          Thread.ofPlatform().daemon().name("close connections").factory());

  private final Set<StreamConnection> all = ConcurrentHashMap.newKeySet();

  /**
   * Listens at a path. A socket file there at which nobody listens is replaced. Any other file is
   * not, because two listeners would each get some of the connections.
   *
   * @throws IOException if the path is too long, taken, or cannot be made
   */
  public StreamListener listen(SocketFile file) throws IOException {
    String path = checked(file.path());
    removeOld(file.path());
    int fd = Errno.check(SocketCalls.socket(), "a socket cannot be created");
    try {
      // The file appears with these permissions less the umask, so it is never open to more.
      Errno.check(FileSystemCalls.fchmod(fd, file.mode()), path + " cannot be protected");
      Errno.check(SocketCalls.bind(fd, path), "a socket cannot be created at " + path);
      own(file);
      Errno.check(SocketCalls.listen(fd, file.backlog()), path + " cannot be listened at");
    } catch (IOException | RuntimeException e) {
      FileSystemCalls.close(fd);
      throw e;
    }
    return listener(fd, true);
  }

  private StreamListener listener(int descriptor, boolean isOwn) {
    // Refuse descriptors that clients send along. The class comment of StreamConnection says why.
    int _ = SocketCalls.refuseDescriptors(descriptor);
    return new Listener(connection(descriptor), all, isOwn);
  }

  private StreamConnection connection(int descriptor) {
    return new StreamConnection(descriptor, all);
  }

  /**
   * A listening socket, wrapped in a connection in order to use its way of waiting.
   *
   * @param isOwn false if the socket is inherited, and must keep listening for the next process
   */
  private record Listener(StreamConnection socket, Set<StreamConnection> all, boolean isOwn)
      implements StreamListener {

    @Override
    public StreamConnection accept() throws IOException {
      while (true) {
        int result = socket.call(SocketCalls::accept);
        if (result == -Errno.EAGAIN) {
          socket.await(Readiness.READABLE, System.nanoTime() + StreamConnection.FOREVER.toNanos());
        } else if (result != -ECONNABORTED) {
          int accepted = Errno.check(result, "a connection cannot be accepted");
          if (excludeDescriptors(accepted)) {
            return new StreamConnection(accepted, all);
          }
          CLOSER.execute(() -> FileSystemCalls.close(accepted));
        }
      }
    }

    /**
     * Makes a connection refuse descriptors that its client sends along. A connection that was made
     * before the listener refused descriptors still accepts them; an example is the connection for
     * which systemd has started this process.
     *
     * @return false if descriptors have arrived already, so that the connection must not be read
     */
    private static boolean excludeDescriptors(int connection) {
      if (!SocketCalls.couldRefuseDescriptors(connection)) {
        return true;
      }
      int _ = SocketCalls.refuseDescriptors(connection);
      try {
        return ProcFile.lines(Path.of("/proc/self/fdinfo/" + connection)).contains("scm_fds: 0");
      } catch (IOException e) {
        return false;
      }
    }

    @Override
    public void close() {
      try (socket) {
        if (isOwn) {
          // A child process that is just being started has a copy of the descriptor, with which the
          // socket would listen on, and keep its successor from the path.
          int _ = socket.call(SocketCalls::shutdownInput);
        }
      } catch (ClosedChannelException e) {
        // The listener was closed before.
      }
    }
  }

  private static String checked(Path path) throws IOException {
    String text = path.toString();
    if (text.getBytes(StandardCharsets.UTF_8).length > SocketCalls.MAX_PATH) {
      throw new IOException(
          "the path of a socket has at most " + SocketCalls.MAX_PATH + " bytes: " + text);
    }
    return text;
  }

  private static void removeOld(Path path) throws IOException {
    try {
      int mode = (int) Files.getAttribute(path, "unix:mode", LinkOption.NOFOLLOW_LINKS);
      if ((mode & FILE_TYPE) != SOCKET_FILE) {
        throw new IOException(path + " is in the way: it is not a socket");
      }
      checkNobodyListens(path.toString());
      Files.delete(path);
    } catch (NoSuchFileException e) {
      // Nothing is in the way.
    }
  }

  private static void checkNobodyListens(String path) throws IOException {
    int fd = Errno.check(SocketCalls.socket(), "a socket cannot be created");
    int result = SocketCalls.connect(fd, path);
    FileSystemCalls.close(fd);
    if (result >= 0 || result == -Errno.EAGAIN) {
      throw new IOException("another process listens at " + path + "; end it, or use another path");
    }
    if (result != -Errno.ECONNREFUSED) {
      throw new IOException(
          ("it is not known whether another process listens at %s (%s): make sure that none does,"
                  + " then remove it")
              .formatted(path, Errno.describe(-result)));
    }
  }

  /**
   * Sets the owner, group and mode of a socket file; {@link #listen} does so by itself.
   *
   * @throws IOException if the file is missing or is not a socket, or if this process may not
   *     change its owner, group or mode
   */
  public static void own(SocketFile file) throws IOException {
    // Whoever may write to the directory can put a link there at any moment.
    int flags = OpenFlags.PATH | OpenFlags.NO_FOLLOW | OpenFlags.CLOSE_ON_EXEC;
    int fd = Errno.check(FileSystemCalls.open("" + file.path(), flags, 0), "" + file.path());
    try (ScopedFd socket = new ScopedFd(fd)) {
      Path opened = socket.handle();
      if (((int) Files.getAttribute(opened, "unix:mode") & FILE_TYPE) != SOCKET_FILE) {
        throw new IOException(file.path() + " is not a socket");
      }
      if (file.uid().isPresent()) {
        Files.setAttribute(opened, "unix:uid", file.uid().getAsInt());
      }
      if (file.gid().isPresent()) {
        Files.setAttribute(opened, "unix:gid", file.gid().getAsInt());
      }
      Files.setAttribute(opened, "unix:mode", file.mode());
    } catch (FileSystemException e) {
      throw new FileSystemException("" + file.path(), null, e.getReason());
    }
  }

  /**
   * A socket that this process inherited and that others connect to.
   *
   * @throws IOException if the descriptor is no listening local stream socket
   */
  public StreamListener inheritedListener(int descriptor) throws IOException {
    if (!SocketCalls.isListener(descriptor)) {
      throw new IOException("descriptor " + descriptor + " is no listening local socket");
    }
    Errno.check(
        SocketCalls.adoptDescriptor(descriptor), "descriptor " + descriptor + " cannot be used");
    return listener(descriptor, false);
  }

  /** The path of a socket of this process; empty if it has none. */
  public static Optional<Path> path(int descriptor) throws IOException {
    // Do not use /proc/net/unix: any user can inject lines there through the name of a socket.
    byte[] bytes = new byte[SocketCalls.MAX_PATH + 1];
    Errno.check(SocketCalls.name(descriptor, bytes), "descriptor " + descriptor + " has no name");
    String name = new String(bytes, StandardCharsets.UTF_8).split("\0", -1)[0];
    return name.startsWith("/") ? Optional.of(Path.of(name)) : Optional.empty();
  }

  /**
   * A connection that this process inherited.
   *
   * @throws IOException if the descriptor is not open
   */
  public StreamConnection inheritedConnection(int descriptor) throws IOException {
    Errno.check(
        SocketCalls.adoptDescriptor(descriptor), "descriptor " + descriptor + " cannot be used");
    return connection(descriptor);
  }

  /**
   * Connects to a listener.
   *
   * @param limit how long to wait while its queue is full
   * @throws NoSuchFileException if nothing is there
   * @throws ConnectException if nobody listens
   * @throws SocketTimeoutException if the queue stays full
   */
  public StreamConnection connect(Path path, Duration limit) throws IOException {
    String text = checked(path);
    int fd = Errno.check(SocketCalls.socket(), "a socket cannot be created");
    try {
      connect(fd, text, System.nanoTime() + limit.toNanos());
    } catch (IOException | RuntimeException e) {
      FileSystemCalls.close(fd);
      throw e;
    }
    return connection(fd);
  }

  /**
   * The user whose process listens at a path.
   *
   * @throws IOException as {@link #connect(Path, Duration)}
   */
  public static int userOfListener(Path path, Duration limit) throws IOException {
    try (StreamConnection connection = new UnixSockets().connect(path, limit)) {
      return connection.peer().uid();
    }
  }

  /**
   * The security label of the socket that listens at a path, which is not that of its file.
   *
   * @throws IOException as {@link #connect(Path, Duration)}, and if the kernel has no labels
   */
  public static String labelOfListener(Path path, Duration limit) throws IOException {
    try (StreamConnection connection = new UnixSockets().connect(path, limit)) {
      byte[] label = new byte[256];
      Errno.check(connection.call(fd -> SocketCalls.peerLabel(fd, label)), path + " has no label");
      return new String(label, StandardCharsets.UTF_8).split("\0", -1)[0];
    }
  }

  private static void connect(int fd, String path, long deadline) throws IOException {
    while (true) {
      int result = SocketCalls.connect(fd, path);
      if (result >= 0) {
        return;
      }
      if (result != -Errno.EAGAIN && result != -Errno.EINTR) {
        throw refusal(-result, path);
      }
      if (System.nanoTime() - deadline >= 0 || Thread.currentThread().isInterrupted()) {
        throw new SocketTimeoutException(path + " takes no connection in time");
      }
      LockSupport.parkNanos(RETRY_NANOS); // epoll does not report a full queue of a local socket
    }
  }

  private static IOException refusal(int errno, String path) {
    return switch (errno) {
      case Errno.ENOENT -> new NoSuchFileException(path);
      case Errno.ECONNREFUSED -> new ConnectException("nobody listens at " + path);
      default -> new IOException("cannot connect to " + path + ": " + Errno.describe(errno));
    };
  }

  /** How many sockets are open. */
  public int open() {
    return all.size();
  }

  /** Closes all sockets that are still open. */
  @Override
  public void close() {
    all.forEach(StreamConnection::close);
  }
}
