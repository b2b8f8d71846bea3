// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.DiskMode;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.resource.LeaseHolder;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.lease.Clock;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.SafeText;
import dev.leasehold.sanlock.client.HolderClient;
import dev.leasehold.sanlock.client.SanlockException;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireResource;
import java.io.IOException;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * Acquires and releases leases for one holder that is registered with this host's daemon. Only one
 * thread may acquire; once it has finished, any thread may check and release the leases.
 */
final class DaemonHolder {
  /** How often a lease is tried whose file is being removed or created at this moment. */
  static final int LONG_RETRIES = 17;

  private static final Name LOCKSPACE = RunLeases.LOCKSPACE;

  private final RunOptions options;
  private final LeaseDirectory directory;
  private final ServingDaemon daemon;
  private final HolderClient holder;
  private final DirectLeaseAccess leaseFiles;
  private final Clock clock = HostPorts.clock();
  private final List<WireResource> taken = new ArrayList<>();

  DaemonHolder(RunOptions options, ServingDaemon daemon, HolderClient holder) {
    this.options = options;
    this.directory = options.directory();
    this.daemon = daemon;
    this.holder = holder;
    this.leaseFiles = new DirectLeaseAccess(options, daemon.space());
  }

  /** A lease that the daemon refused. */
  record Refused(Disk disk, SanlockException why) {
    ErrorCode code() {
      return why.code().orElse(ErrorCode.ERROR);
    }
  }

  /** Acquires the leases one by one, so that a refusal tells which lease is unavailable. */
  Optional<Refused> attempt(List<Disk> disks) throws Failure {
    for (Disk disk : disks) {
      try {
        acquire(disk);
      } catch (SanlockException e) {
        return Optional.of(new Refused(disk, e));
      } catch (IOException e) {
        throw new Failure(
            ExitCode.IO_ERROR,
            "this host's daemon does not answer: "
                + Printable.line(String.valueOf(e.getMessage()))
                + "\nCheck its log: journalctl -u leasehold",
            e);
      }
    }
    return Optional.empty();
  }

  private void acquire(Disk disk) throws Failure, IOException, SanlockException {
    String path = options.leasePath(disk);
    WireResource resource =
        WireResource.of(LOCKSPACE, Name.of(disk.leaseName()), List.of(WireDisk.of(path, 0)));
    // For "sanlock client status".
    String name = SafeText.start(options.program(), Name.SIZE);
    for (int tries = 1; ; tries++) {
      try {
        holder.acquire(
            List.of(resource.withFlags(disk.mode() == DiskMode.SHARED ? Flags.RES_SHARED : 0)),
            Flags.OWNER_NOWAIT,
            name);
        taken.add(resource);
        if (leaseFiles.isHeldThere(disk)) {
          return;
        }
        // The file was removed, and perhaps made anew, while the daemon had it open.
        holder.release(List.of(resource));
        taken.remove(resource);
        if (tries >= LONG_RETRIES) {
          throw new Failure(
              ExitCode.IO_ERROR,
              ("the lease file %s was removed or replaced while this host's daemon has it open, so"
                      + " other hosts cannot see that the lease is held\n"
                      + "Stop the programs on this host that share this lease, then try again.")
                  .formatted(Printable.line(path)));
        }
      } catch (SanlockException e) {
        // On a device the daemon creates the lease itself.
        if (!e.is(ErrorCode.ENOENT) || tries >= LONG_RETRIES || options.isOnDevice()) {
          throw e;
        }
        leaseFiles.make(
            disk, daemon.reader().geometry(directory).orElse(Geometry.SECTOR_512), highestHostId());
      }
    }
  }

  /** Returns the version of the only lease of this holder, which must be exclusive. */
  long lver(Disk disk) throws IOException, SanlockException {
    String held;
    try {
      held = holder.inquire();
    } catch (SanlockException e) {
      if (!e.is(ErrorCode.ELIBSCN)) {
        throw e;
      }
      return leaseFiles.lver(disk); // The daemon cannot show a path with a space.
    }
    try {
      // The answer is LOCKSPACE:RESOURCE:PATH:OFFSET:LVER.
      return Long.parseLong(held.substring(held.lastIndexOf(':') + 1).strip());
    } catch (NumberFormatException e) {
      throw new IOException("it reports no version for the lease: \"" + held + "\"", e);
    }
  }

  private int highestHostId() throws IOException {
    return Math.toIntExact(Math.max(daemon.reader().highestHostId(), daemon.space().hostId()));
  }

  /** Explains a refusal, which may have to read the lease file to find the holder. */
  Refusal refusal(Refused refused) {
    LeaseRequest request = options.request(refused.disk());
    SanlockException why = refused.why();
    ErrorCode code = refused.code();
    Optional<LeaseHolder> culprit =
        code.isInUse() ? new HolderSearch(daemon, directory).of(request) : Optional.empty();
    String message;
    if (culprit.isPresent()) {
      message =
          culprit.get().sentence(request.described(), clock.wallTime(), ZoneId.systemDefault())
              + culprit.get().outlook(code);
    } else {
      String reason = why.code().map(ErrorCode::sentence).orElse("unknown reason");
      String path = options.leasePath(refused.disk());
      message =
          "%s: this host's daemon refuses the lease %s: %s (%s)"
              .formatted(request.described(), path, reason, why.number());
    }
    return new Refusal(code, OptionalInt.empty(), Optional.of(request), message, culprit);
  }

  /** Asks the daemon whether the holder still has all leases that it has acquired. */
  synchronized boolean holdsAll() throws IOException, SanlockException {
    try {
      String held = holder.inquire();
      return taken.isEmpty() || (!held.isEmpty() && held.split(" ", -1).length >= taken.size());
    } catch (SanlockException e) {
      if (e.is(ErrorCode.ELIBSCN)) {
        return true; // a path with a space cannot be shown
      }
      if (e.is(ErrorCode.ESRCH)) {
        return false;
      }
      throw e;
    }
  }

  /**
   * Releases the acquired leases, and returns whether all were released. The daemon releases any
   * others when the connection is closed.
   */
  synchronized boolean releaseTaken() {
    boolean given = true;
    for (WireResource resource : List.copyOf(taken)) {
      try {
        holder.release(List.of(resource));
        taken.remove(resource);
      } catch (SanlockException e) {
        // After any error but EBUSY the holder no longer has the lease, even if the write failed.
        given &= !e.is(ErrorCode.EBUSY);
      } catch (IOException e) {
        given = false;
      }
    }
    return given;
  }
}
