// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.verify;

import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.cluster.store.DeadHostStall;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.time.Duration;
import java.util.Collections;
import java.util.concurrent.Callable;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/**
 * The checks that one host can make alone: file names, links and direct I/O.
 *
 * @param prefix a prefix for file names in the directory that nobody else uses
 */
record BasicChecks(OpenDirectory directory, String prefix, Results results, Storage storage) {
  private static final Duration TIMEOUT = StampFile.TIMEOUT;
  private static final int RIVALS = 8;

  /** Runs the checks, and throws at the first one that fails. */
  void run() throws IOException, StorageException, InterruptedException, UnsafeStorageException {
    String type = directory.fileSystemType();
    Sharing sharing = Sharing.of(type);
    results.add(
        Check.FILE_SYSTEM,
        sharing == Sharing.SHARED ? Results.Outcome.OK : Results.Outcome.NOTE,
        type + ", " + sharing.description());
    results.stall = DeadHostStall.ofType(type);
    create();
    link();
  }

  /** Checks that exactly one of several threads succeeds in creating the same name. */
  private void create() throws InterruptedException, UnsafeStorageException {
    String path = pathOf(prefix + "rivals");
    CyclicBarrier start = new CyclicBarrier(RIVALS);
    Callable<Publication> rival =
        () -> {
          start.await();
          return storage.publish(path, NewFile.zeros(1 << 20), TIMEOUT);
        };
    int made = 0;
    int refused = 0;
    try (ExecutorService threads = Executors.newFixedThreadPool(RIVALS)) {
      for (Future<Publication> one : threads.invokeAll(Collections.nCopies(RIVALS, rival))) {
        switch (one.resultNow()) {
          case Publication.Created(BlockStore store) -> {
            results.ok(Check.DIRECT_IO, "in units of " + store.ioUnit() + " bytes");
            results.ok(Check.ALLOCATION, "1 MiB");
            store.close();
            made++;
          }
          case Publication.NameTaken _ -> refused++;
          case Publication.Failed failed ->
              throw new UnsafeStorageException(Check.DIRECT_IO, Reason.of(failed.error()));
          case Publication.Unknown _ ->
              throw new UnsafeStorageException(
                  Check.CREATION, "it did not, or not within " + TIMEOUT.toSeconds() + " s");
        }
      }
    }
    String found =
        made + " of " + RIVALS + " succeeded, " + refused + " were told that it is taken";
    if (made != 1 || refused != RIVALS - 1) {
      throw new UnsafeStorageException(Check.EXCLUSIVE_CREATION, found);
    }
    results.ok(Check.EXCLUSIVE_CREATION, found);
  }

  private void link() throws IOException, StorageException, UnsafeStorageException {
    String one = prefix + "original";
    String two = prefix + "linked";
    String three = prefix + "renamed";
    directory.create(one, 0644).close();
    try (BlockStore store = storage.openReadOnly(pathOf(one), TIMEOUT)) {
      directory.link(one, two);
      require(
          Check.HARD_LINKS,
          storage.leadsTo(pathOf(two), store, TIMEOUT)
              && directory.find(one).filter(file -> file.links() == 2).isPresent());
      directory.rename(two, three);
      require(
          Check.RENAME,
          storage.leadsTo(pathOf(three), store, TIMEOUT) && directory.find(two).isEmpty());
      require(
          Check.REMOVAL,
          storage.unlink(pathOf(one), store, TIMEOUT) && directory.find(one).isEmpty());
    }
  }

  private String pathOf(String name) {
    return directory.path().resolve(name).toString();
  }

  private void require(Check check, boolean holds) throws UnsafeStorageException {
    if (!holds) {
      throw new UnsafeStorageException(check, "it does not");
    }
    results.ok(check, "");
  }
}
