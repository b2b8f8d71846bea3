// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.verify;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Faults;
import dev.leasehold.console.FileTree;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.area.LockspaceAreaReader;
import dev.leasehold.console.area.LockspaceImage.Slot;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceFormat;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * The directory in which the hosts meet, below the one that is checked. Everything in it was made
 * by a verification, so everything in it may be removed; nothing outside is ever opened.
 */
record MeetingDirectory(Path path) {
  /** Its name; the same for all hosts, so that they find each other. */
  private static final String NAME = ".leasehold-verify-storage";

  static final int PLACES = 64;
  static final int SECTIONS = 8192;
  static final Name LOCKSPACE = Name.of(LeaseDirectory.LOCKSPACE);
  private static final int LARGEST_SECTOR = 4096;
  private static final long PARTING_NANOS = 30_000_000_000L;
  private static final int LOOK_MILLIS = 200;

  /** Finds or makes it. */
  static MeetingDirectory in(Path checked) throws Failure {
    if (!Files.isDirectory(checked)) {
      throw new Failure(ExitCode.NO_INPUT, checked + " is no directory");
    }
    Path path = checked.resolve(NAME);
    if (Files.isSymbolicLink(path)) {
      throw new Failure(
          ExitCode.CANNOT_CREATE,
          path + " is a link, which no verification has made; nothing was written. Remove it.");
    }
    try {
      return new MeetingDirectory(Files.createDirectories(path));
    } catch (IOException e) {
      throw new Failure(ExitCode.CANNOT_CREATE, path + " cannot be made: " + Reason.of(e), e);
    }
  }

  /** A directory that only this participant uses. */
  Path own() throws IOException {
    return Files.createTempDirectory(path, "own-");
  }

  /** Where each host has a sector that it writes again and again. */
  String board() {
    return path.resolve("board").toString();
  }

  /** Of the {@link SectionLog}. */
  String journal() {
    return path.resolve("journal").toString();
  }

  String lease() {
    return path.resolve("lease").toString();
  }

  String lockspace() {
    return leases().lockspacePath();
  }

  private LeaseDirectory leases() {
    return new LeaseDirectory(path.toString(), LeaseDirectory.Origin.NAMED);
  }

  /** Makes the common files; those that another host has made stay. */
  void make(LeaseManager manager) throws Failure, LeaseException {
    publish(board(), (long) PLACES * LARGEST_SECTOR);
    publish(journal(), 2L * SECTIONS * LARGEST_SECTOR);
    manager
        .lockspaces()
        .createLockspace(new LockspaceFormat(LOCKSPACE, lockspace(), 0, Geometry.SECTOR_512, 0));
  }

  private static void publish(String file, long size) throws Failure {
    switch (HostPorts.storage().publish(file, NewFile.zeros(size), StampFile.TIMEOUT)) {
      case Publication.Created created -> created.store().close();
      case Publication.NameTaken _ -> {
        // Another host was first.
      }
      case Publication.Failed failed -> throw Faults.of(failed.error());
      case Publication.Unknown _ ->
          throw new Failure(ExitCode.IO_ERROR, file + " could not be made in time");
    }
  }

  /** Removes it with all that verifications made, once the other hosts have left. */
  void remove(Terminal terminal) {
    long limit = System.nanoTime() + PARTING_NANOS;
    try {
      while (isInUse() && System.nanoTime() < limit) {
        terminal.progress("waiting for the other hosts to finish");
        Thread.sleep(LOOK_MILLIS);
      }
      FileTree.remove(path);
    } catch (IOException | InterruptedException e) {
      if (Files.exists(path)) { // else another host was faster
        terminal.say(path + " could not be removed: " + Reason.of(e));
      }
    }
  }

  private boolean isInUse() {
    try (LockspaceAreaReader reader = LockspaceAreaReader.open(leases(), HostPorts.storage())) {
      return reader.read().used().stream().anyMatch(Slot::isHeld);
    } catch (Failure e) {
      return false; // it was not made, or is gone
    }
  }
}
