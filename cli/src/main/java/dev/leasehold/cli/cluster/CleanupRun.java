// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import dev.leasehold.cluster.cleanup.Cleaner;
import dev.leasehold.cluster.cleanup.CleanupOptions;
import dev.leasehold.cluster.cleanup.CleanupReport;
import dev.leasehold.cluster.cleanup.KnownDisks;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Faults;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Clock;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.IntConsumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The cleanup of one store, with its progress on the terminal.
 *
 * @param ioTimeout in seconds
 */
record CleanupRun(ConfigFiles files, LeaseDirectory directory, int ioTimeout, Terminal terminal) {
  /**
   * The number of leases that are acquired in parallel through a daemon. sanlock's daemon has eight
   * threads for acquisitions; ours has no such limit.
   */
  private static final int DAEMON_WIDTH = 16;

  private static final String NO_LOCKSPACE =
      "It has no lockspace, the file "
          + LeaseDirectory.LOCKSPACE
          + ", which the daemon creates when it starts. If no host uses this directory any more,"
          + " its leases may be removed like any other files.";

  /** Removes the unused leases of this store. */
  CleanupReport run(CleanupOptions options) throws Failure {
    KnownDisks disks = KnownDisks.of(GuestDisks.ofThisHost());
    Duration timeout = Duration.ofSeconds(ioTimeout);
    Cleaner cleaner = new Cleaner(directory.store(), options, disks, timeout, Clock.systemUTC());
    try {
      int candidates = cleaner.survey(this::leasesForFailover);
      if (candidates > 0) {
        remove(
            cleaner,
            done -> terminal.progress("cleanup: " + done + " of " + candidates + " leases"));
      }
      return cleaner.report();
    } catch (StorageException e) {
      throw Faults.of(e);
    } catch (UncheckedIOException e) {
      throw new Failure(
          ExitCode.IO_ERROR,
          "no lease is removed, because the records of guests cannot be read: %s\nFix that, and run this again."
              .formatted(Printable.line(Reason.of(e))),
          e);
    } finally {
      terminal.endProgress();
    }
  }

  /**
   * The disk leases and claims of the guests that run with high availability, or that wait for a
   * restart.
   */
  private Set<String> leasesForFailover() {
    try {
      return GuestStores.readOnly(directory.path()).records().stream()
          .filter(GuestRecord::wantsFailover)
          .flatMap(guest ->
              Stream.concat(
                  Stream.of(guest.claimLease()),
                  guest.leases().stream().map(GuestRecord.RecordedLease::name)))
          .collect(Collectors.toSet());
    } catch (IOException e) {
      // Leases are cleaned up without the key, too. A missing lockspace has its own message.
      boolean isForbidden = e instanceof ClusterKeyException || e instanceof AccessDeniedException;
      if (!isForbidden && directory.store().hasLockspace()) {
        throw new UncheckedIOException(e);
      }
      terminal.printError(
          "the records of guests cannot be read, so this cleanup may cancel the failover of a guest"
              + " that is down now: "
              + Reason.of(e));
      return Set.of();
    }
  }

  private void remove(Cleaner cleaner, IntConsumer progress) throws Failure {
    try (StoreClaims source = new StoreClaims(files, directory, ioTimeout, terminal)) {
      LeaseStore store = directory.store();
      if (!source.hasDaemon() && !store.supports(LeaseStore.Use.WITHOUT_DAEMON)) {
        throw new Failure(
            ExitCode.JOIN_FAILED,
            "nothing was removed: on a %s that takes a daemon that has joined %s\nRun this on a host where \"leasehold status\" says that it has."
                .formatted(store.noun(), directory.displayPath()));
      }
      List<Claim> claims = new ArrayList<>();
      while (claims.size() < (source.hasDaemon() ? DAEMON_WIDTH : Cleaner.WIDTH)) {
        claims.add(source.open());
      }
      cleaner.remove(source.hostId(), claims, progress);
    } catch (LeaseException e) {
      String path = directory.lockspacePath();
      throw new Failure(
          ExitCode.JOIN_FAILED,
          "lease directory "
              + directory.displayPath()
              + " cannot be joined, so no lease can be taken and nothing was removed\n"
              + (Files.notExists(Path.of(path))
                  ? NO_LOCKSPACE
                  : Faults.message(Printable.line(path), e.code(), e.detail())),
          e);
    }
  }
}
