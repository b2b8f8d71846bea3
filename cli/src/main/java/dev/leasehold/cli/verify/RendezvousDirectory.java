// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.verify;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Faults;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.area.LockspaceAreaReader;
import dev.leasehold.console.area.LockspaceImage.Slot;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceFormat;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.StorageException;
import dev.leasehold.storage.TemporaryName;
import java.io.IOException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.util.Locale;
import java.util.UUID;

/**
 * The directory that the hosts of a verification share, below the directory that is checked.
 *
 * <p>Whoever can write the checked directory can move any directory to this name, and can put links
 * into it. So each file of a verification has a name that nothing else has, only such names are
 * removed, and no sector is written before the open file is known to be such a file.
 *
 * @param checked the directory whose storage is verified
 * @param directory the shared directory below it
 */
record RendezvousDirectory(OpenDirectory checked, OpenDirectory directory) {
  static final int SLOTS = 64;
  static final int SECTIONS = 8192;

  /** No other lockspace has this name, so no link can lead the engine to real leases. */
  static final Name LOCKSPACE = Name.of("__LEASEHOLD__VERIFY_STORAGE__");

  /** The name of the directory. All hosts use this name, so that they find each other. */
  private static final String NAME = ".leasehold-verify-storage";

  private static final String PREFIX = "leasehold-verify-";
  private static final int MAX_SECTOR_SIZE = 4096;
  private static final int MAX_FILES = 10_000;
  private static final long LEAVE_TIMEOUT_NANOS = 30_000_000_000L;
  private static final int POLL_MILLIS = 200;

  /** The files whose sectors are written directly. */
  enum SectorFile {
    /** The file in which each host has one heartbeat sector, which it writes again and again. */
    BOARD((long) SLOTS * MAX_SECTOR_SIZE),
    /** The {@link SectionLog}. */
    JOURNAL(2L * SECTIONS * MAX_SECTOR_SIZE);

    private final long size;

    SectorFile(long size) {
      this.size = size;
    }

    private String fileName() {
      return PREFIX + name().toLowerCase(Locale.ROOT);
    }
  }

  /** Finds or creates the directory. */
  static RendezvousDirectory in(Path path) throws Failure {
    OpenDirectory checked;
    try {
      checked = OpenDirectory.open(path).asOwner();
    } catch (IOException e) {
      throw new Failure(ExitCode.NO_INPUT, path + " is not a directory", e);
    }
    try {
      return new RendezvousDirectory(checked, checked.createChild(NAME).asOwner());
    } catch (IOException e) {
      checked.close();
      String why =
          e instanceof NotDirectoryException
              ? " is a link or a file, which verify-storage has not created; nothing was written."
                  + " Remove it."
              : " cannot be created: " + Reason.of(e);
      throw new Failure(ExitCode.CANNOT_CREATE, path.resolve(NAME) + why, e);
    }
  }

  /** The tests that one host makes alone, with names that only it uses. */
  BasicChecks basics(Results results) {
    return new BasicChecks(
        directory, PREFIX + UUID.randomUUID() + "-", results, HostPorts.storage());
  }

  String lease() {
    return pathOf(PREFIX + "lease");
  }

  String lockspace() {
    return pathOf(PREFIX + "lockspace");
  }

  private String pathOf(String name) {
    return directory.path().resolve(name).toString();
  }

  /** Creates the files that all hosts use. A file that another host has created already is kept. */
  void make(LeaseManager manager) throws Failure, LeaseException {
    for (SectorFile file : SectorFile.values()) {
      publish(pathOf(file.fileName()), file.size);
    }
    manager
        .lockspaces()
        .createLockspace(new LockspaceFormat(LOCKSPACE, lockspace(), 0, Geometry.SECTOR_512, 0));
  }

  private static void publish(String file, long size) throws Failure {
    switch (HostPorts.storage().publish(file, NewFile.zeros(size), StampFile.TIMEOUT)) {
      case Publication.Created created -> created.store().close();
      case Publication.NameTaken _ -> {
        // Another host has created the file first.
      }
      case Publication.Failed failed -> throw Faults.of(failed.error());
      case Publication.Unknown _ ->
          throw new Failure(ExitCode.IO_ERROR, file + " could not be made in time");
    }
  }

  /**
   * Opens a sector file, and fails unless its path has led to a regular file of the expected size
   * in this directory.
   */
  synchronized StampFile open(SectorFile file, Results results) throws UnsafeStorageException {
    String path = pathOf(file.fileName());
    StampFile opened = StampFile.open(path, results);
    try {
      if (directory.isFileMatching(
          file.fileName(),
          (handle, found) ->
              found.size() == file.size
                  && HostPorts.storage().leadsTo(handle, opened.store(), StampFile.TIMEOUT))) {
        return opened;
      }
      throw new IOException(
          "verify-storage has not created it; nothing was written to it. Remove it");
    } catch (IOException | StorageException e) {
      opened.close();
      throw new UnsafeStorageException(Check.IO, path + ": " + Reason.of(e));
    }
  }

  /** Removes the files of verifications and then the directory, once the other hosts have left. */
  synchronized void remove(Terminal terminal) {
    long limit = System.nanoTime() + LEAVE_TIMEOUT_NANOS;
    try (checked;
        directory) {
      while (isInUse() && System.nanoTime() < limit) {
        terminal.progress("waiting for the other hosts to finish");
        Thread.sleep(POLL_MILLIS);
      }
      removeFiles();
      if (!checked.removeIfEmpty(NAME)) {
        terminal.printError(directory.path() + " is left, because it has files that are not ours");
      }
    } catch (IOException | InterruptedException e) {
      terminal.printError(directory.path() + " could not be removed: " + Reason.of(e));
    }
  }

  private void removeFiles() throws IOException {
    try {
      for (String name :
          directory.names(it -> it.startsWith(PREFIX) || TemporaryName.is(it), MAX_FILES)) {
        directory.remove(name);
      }
    } catch (IOException e) {
      // if the directory is gone, another host has removed it first
      if (checked.find(NAME).isPresent()) {
        throw e;
      }
    }
  }

  private boolean isInUse() {
    try (LockspaceAreaReader reader =
        LockspaceAreaReader.open(lockspace(), LOCKSPACE, HostPorts.storage())) {
      return reader.read().used().stream().anyMatch(Slot::isHeld);
    } catch (Failure e) {
      return false; // the lockspace was not created, or is gone
    }
  }
}
