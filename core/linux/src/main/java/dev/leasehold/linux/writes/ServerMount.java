// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.writes;

import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.Mounts.Mount;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.OpenFlags;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * One mounted file system of a file server, which this class can cut off. A cut aborts every
 * waiting request, and afterwards destroys the connections to the server. Both steps are needed, in
 * this order: an aborted request may still be in a send buffer, and a request that was not aborted
 * is sent again over the next connection. Thread-safe.
 */
final class ServerMount {
  private static final int LEAST_ROUNDS = 5;
  private static final long ROUND_MILLIS = 100;
  private static final long PATIENCE_NANOS = 8_000_000_000L;

  /** How long a packet may wait below TCP for the hardware address of the next hop. */
  private static final long NEIGHBOUR_MILLIS = 5_000;

  /** A server that does not answer a probe within this time is cut off. */
  private static final long ANSWER_NANOS = 2_000_000_000L;

  private final Mount mount;
  private final Consumer<String> log;

  /**
   * The reasons already logged for failed cuts. A cut is retried, but each reason is logged once.
   */
  private final Set<String> told = new HashSet<>();

  /** A descriptor that keeps the mount from being really unmounted; negative if there is none. */
  private int pin = -1;

  private boolean cutting;

  /** When the outstanding probe of the server began; 0 if there is none. */
  private long askedSince;

  /** Whether requests were ended by force, and their data may still be in a connection. */
  private boolean unclear;

  /**
   * @param mount as this process sees it
   * @param log is told how cuts end
   */
  ServerMount(Mount mount, Consumer<String> log) {
    this.mount = mount;
    this.log = log;
  }

  /** Opens the mount point, to keep the mount. Call this while the server answers; may hang. */
  void pin() {
    synchronized (this) {
      if (pin >= 0) {
        return;
      }
    }
    int flags = OpenFlags.PATH | OpenFlags.DIRECTORY | OpenFlags.CLOSE_ON_EXEC;
    int opened = FileSystemCalls.open(mount.point(), flags, 0);
    synchronized (this) {
      if (pin < 0) {
        pin = opened;
        return;
      }
    }
    if (opened >= 0) {
      FileSystemCalls.close(opened);
    }
  }

  /**
   * Releases the mount, to which no watched process writes any more.
   *
   * @return false if the mount is still needed
   */
  synchronized boolean unpin() {
    if (cutting || unclear || askedSince != 0) {
      return false;
    }
    if (pin >= 0) {
      int last = pin;
      pin = -1;
      // After "umount -l" this is the real end of the mount, and hangs if its server does.
      Threads.start("leasehold-unpin", () -> FileSystemCalls.close(last));
    }
    return true;
  }

  /**
   * Whether every request that has ended on this host was answered by the server. False if requests
   * were aborted and no cut has succeeded since, because their data may still be sent.
   */
  synchronized boolean clear() {
    return !unclear;
  }

  /**
   * Whether the server has left a probe unanswered for too long. Starts a probe if none is
   * outstanding; never waits.
   */
  synchronized boolean isUnresponsive() {
    if (pin < 0) {
      return false;
    }
    long now = System.nanoTime();
    if (askedSince == 0) {
      askedSince = now;
      int asked = pin;
      Threads.start("leasehold-ask", () -> ask(asked));
    }
    return now - askedSince > ANSWER_NANOS;
  }

  private void ask(int descriptor) {
    // statfs is never answered from a cache, so it reaches the server.
    long _ = FileSystemCalls.fileSystemType(descriptor);
    synchronized (this) {
      askedSince = 0;
    }
  }

  /** Whether the server can be cut off at all; if not, no request is ended by force. */
  private boolean canBeCut() {
    String protocol = mount.option("proto").orElse("tcp");
    return mount.isNfs()
        && protocol.startsWith("tcp")
        && mount.option("addr").isPresent()
        && !usesOtherAddresses()
        && !usesDataServers();
  }

  /**
   * Whether the mount uses session trunking, and so has connections to addresses of the server that
   * are not known here.
   */
  private boolean usesOtherAddresses() {
    return mount.option("max_connect").isPresent()
        || List.of(mount.options().split(",", -1)).contains("trunkdiscovery");
  }

  /**
   * Whether the mount uses pNFS, which sends data to other servers over connections that are not
   * known here.
   */
  private boolean usesDataServers() {
    try {
      boolean mine = false;
      for (String line : Mounts.lines(Path.of("/proc/self/mountstats"))) {
        if (line.startsWith("device ")) {
          mine = line.contains(" mounted on " + mount.point() + " ");
        } else if (mine && line.contains("pnfs=")) {
          return !line.contains("pnfs=not configured");
        }
      }
      return false;
    } catch (IOException e) {
      return true;
    }
  }

  /** Claims the right to cut the server off now. If this returns true, {@link #cut} must follow. */
  synchronized boolean beginCut() {
    if (cutting || pin < 0) {
      return false;
    }
    cutting = true;
    return true;
  }

  /**
   * Cuts the server off, on this thread, which takes some seconds. It does so only if the
   * connections can be destroyed: otherwise it would be impossible to tell when the last request
   * has reached the server.
   *
   * @param drained whether the NFS client has no more requests or cached data of the affected
   *     writers
   */
  void cut(BooleanSupplier drained) {
    try {
      cutOrFail(drained);
      told.clear();
      log.accept(
          mount.source()
              + " did not answer and was cut off: all requests that waited for it have failed, also"
              + " those of other programs");
    } catch (IOException e) {
      String why = String.valueOf(e.getMessage());
      if (told.add(why)) {
        log.accept(
            ("%s cannot be cut off so far: %s. See that it answers; else only a reset of this host"
                    + " may keep old writes from landing")
                .formatted(mount.source(), why));
      }
    } finally {
      synchronized (this) {
        cutting = false;
      }
    }
  }

  private void cutOrFail(BooleanSupplier drained) throws IOException {
    if (!canBeCut()) {
      throw new IOException("that takes NFS over TCP, without pNFS and session trunking");
    }
    ServerConnections connections = connections();
    if (!connections.exist()) {
      throw new IOException(
          "no connection to it is seen; it is just being made, or in another network namespace");
    }
    connections.destroy();
    synchronized (this) {
      unclear = true;
    }
    endRequests(drained);
    connections.destroy();
    Threads.sleep(NEIGHBOUR_MILLIS);
    synchronized (this) {
      unclear = false;
    }
  }

  private void endRequests(BooleanSupplier drained) throws IOException {
    long end = System.nanoTime() + PATIENCE_NANOS;
    int rounds = 0;
    boolean empty = false;
    while (!(empty && rounds >= LEAST_ROUNDS)) {
      if (System.nanoTime() - end > 0) {
        throw new IOException(
            "the kernel still has requests for it, or a process waits to give a lock back, as QEMU"
                + " does on NFS 3 without the mount option nolock");
      }
      if (isCovered()) {
        throw new IOException("it is not mounted at " + mount.point() + " any more");
      }
      int _ = FileSystemCalls.forceUnmount(mount.point());
      rounds++;
      Threads.sleep(ROUND_MILLIS);
      empty = drained.getAsBoolean();
    }
  }

  /** Whether its mount point leads to another mount now, which must not be touched. */
  private boolean isCovered() {
    return Mounts.own()
        .at(mount.point())
        .filter(there -> there.device().equals(mount.device()))
        .isEmpty();
  }

  private ServerConnections connections() {
    return ServerConnections.to(
        mount.option("addr").orElseThrow(),
        mount.option("port").map(Integer::parseInt).filter(port -> port != 0).orElse(2049));
  }
}
