// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.verify;

import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.Reason;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.Collections;
import java.util.concurrent.Callable;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/**
 * What one host can find out alone: names, and what direct I/O takes.
 *
 * @param directory an empty one that nobody else uses
 */
record Basics(Path directory, Results results, Storage storage) {
  private static final Duration TIMEOUT = StampFile.TIMEOUT;
  private static final int RIVALS = 8;

  /** Ends early if there is no point in going on. */
  void run() throws IOException, StorageException, InterruptedException, Unsound {
    String type = Files.getFileStore(directory).type();
    Sharing sharing = Sharing.of(type);
    results.add(
        Check.FILE_SYSTEM,
        sharing == Sharing.SHARED ? Results.Outcome.OK : Results.Outcome.NOTE,
        type + ", " + sharing.words());
    create();
    link();
  }

  /** Of several that make the same name at once, one succeeds. */
  private void create() throws InterruptedException, Unsound {
    String path = directory.resolve("rivals").toString();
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
              throw new Unsound(Check.DIRECT_IO, Reason.of(failed.error()));
          case Publication.Unknown _ ->
              throw new Unsound(
                  Check.CREATION, "it did not, or not within " + TIMEOUT.toSeconds() + " s");
        }
      }
    }
    String found =
        made + " of " + RIVALS + " succeeded, " + refused + " were told that it is taken";
    if (made != 1 || refused != RIVALS - 1) {
      throw new Unsound(Check.EXCLUSIVE_CREATION, found);
    }
    results.ok(Check.EXCLUSIVE_CREATION, found);
  }

  private void link() throws IOException, StorageException, Unsound {
    Path one = directory.resolve("rivals");
    Path two = directory.resolve("linked");
    Path three = directory.resolve("renamed");
    try (BlockStore store = storage.open(one.toString(), TIMEOUT)) {
      Files.createLink(two, one);
      require(
          Check.HARD_LINKS,
          storage.leadsTo(two.toString(), store, TIMEOUT)
              && Integer.valueOf(2).equals(Files.getAttribute(one, "unix:nlink")));
      Files.move(two, three, StandardCopyOption.ATOMIC_MOVE);
      require(
          Check.RENAME, storage.leadsTo(three.toString(), store, TIMEOUT) && Files.notExists(two));
      require(
          Check.REMOVAL, storage.unlink(one.toString(), store, TIMEOUT) && Files.notExists(one));
    }
  }

  private void require(Check check, boolean holds) throws Unsound {
    if (!holds) {
      throw new Unsound(check, "it does not");
    }
    results.ok(check, "");
  }
}
