// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.disk;

import dev.leasehold.simulator.host.SimContext;
import dev.leasehold.simulator.kernel.Scheduler;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Outcome;
import dev.leasehold.storage.Publication;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** The shared storage as one simulated daemon sees it. */
public final class SimStorage implements Storage {

  /** The timeout from which the delay of a slow or late call is computed, if the call has none. */
  static final Duration DEFAULT_TIMEOUT = Duration.ofSeconds(10);

  private static final int ENOENT = 2;

  /** On NFS, a new file needs about so many writes besides the link that gives it its name. */
  private static final int WRITES_OF_CREATION = 7;

  private final SimDisk disk;
  private final SimContext context;

  /** Creates the view of the storage for the daemon at {@code context}. */
  public SimStorage(SimDisk disk, SimContext context) {
    this.disk = disk;
    this.context = context;
  }

  SimDisk disk() {
    return disk;
  }

  SimContext context() {
    return context;
  }

  @Override
  public BlockStore open(String path, Duration timeout) throws StorageException {
    return new SimStore(this, opened(path, timeout), path, true);
  }

  @Override
  public BlockStore openReadOnly(String path, Duration timeout) throws StorageException {
    return new SimStore(this, opened(path, timeout), path, false);
  }

  @Override
  public Publication publish(String path, NewFile content, Duration timeout) {
    long preparation = disk.faults.slowness(WRITES_OF_CREATION, true);
    if (preparation > 0) {
      // As on Linux, the timeout applies to each of those writes, and not to their sum.
      context.enter();
      context.scheduler().waitUntil(context.scheduler().now() + preparation);
    }
    Optional<SimFile> made = Optional.of(fill(path, content));
    Publish publish = new Publish(path, made.get());
    TransferOutcome fate = disk.faults.plan(context.lane(), timeout.toNanos(), true);
    if (fate.completeAfter() == TransferOutcome.HELD) {
      // The file may still get its name once the path is back. The model lets that happen within a
      // few timeouts.
      long after = timeout.toNanos() + context.dice().between(0, 4 * timeout.toNanos());
      fate =
          context.dice().chance(0.5)
              ? TransferOutcome.done(after, after)
              : TransferOutcome.failed(after, false);
    }
    long ends = context.scheduler().now() + fate.completeAfter();
    return switch (run(fate, timeout, publish::takeEffect)) {
      case Outcome.Done _ -> publish.result(this);
      case Outcome.Failed failed -> failure(path, failed, publish);
      case Outcome.Unknown _ -> new Publication.Unknown(() -> context.scheduler().now() <= ends);
    };
  }

  @Override
  public boolean unlink(String path, BlockStore expected, Duration timeout)
      throws StorageException {
    boolean[] removed = {false};
    await(
        path,
        timeout,
        () -> {
          if (leads(path, expected)) {
            removed[0] = true;
            trace("unlinked " + path);
            disk.unlink(place(path));
          }
        });
    return removed[0];
  }

  @Override
  public boolean leadsTo(String path, BlockStore store, Duration timeout) throws StorageException {
    boolean[] leads = {false};
    await(path, timeout, () -> leads[0] = leads(path, store));
    return leads[0];
  }

  @Override
  public List<String> list(String directory, Duration timeout) throws StorageException {
    List<String> found = new ArrayList<>();
    String prefix = place(directory.endsWith("/") ? directory : directory + "/");
    await(
        directory,
        timeout,
        () -> {
          for (String name : disk.names.keySet()) {
            if (name.startsWith(prefix)) {
              found.add(name.substring(prefix.length()));
            }
          }
        });
    return found;
  }

  /**
   * Carries out a call that has no deadline, such as a rename. It waits for as long as the path to
   * the storage hangs, and takes effect then.
   *
   * @throws StorageException if it has failed; it may have taken effect all the same
   */
  public void callWithoutDeadline(String path, Runnable effect) throws StorageException {
    Scheduler scheduler = context.scheduler();
    while (disk.pathHangs(context.lane())) {
      context.enter();
      scheduler.waitUntil(context.deadline(Duration.ofSeconds(1)));
    }
    TransferOutcome fate = disk.faults.plan(context.lane(), DEFAULT_TIMEOUT.toNanos(), false);
    if (fate.completeAfter() == TransferOutcome.HELD) {
      callWithoutDeadline(path, effect);
    } else if (run(fate, Duration.ofDays(1), effect) instanceof Outcome.Failed failed) {
      throw new StorageException(failed.errno(), path, path + ": I/O error");
    }
  }

  private String place(String path) {
    return disk.place(context.lane(), path);
  }

  private SimFile opened(String path, Duration timeout) throws StorageException {
    List<SimFile> found = new ArrayList<>();
    await(path, timeout, () -> disk.find(place(path)).ifPresent(found::add));
    if (found.isEmpty()) {
      throw new StorageException(ENOENT, path, path + ": no such file");
    }
    return found.getFirst();
  }

  private boolean leads(String path, BlockStore store) {
    return disk.find(place(path)).map(file -> file == ((SimStore) store).file()).orElse(false);
  }

  private SimFile fill(String path, NewFile content) {
    SimFile file = disk.newFile(path, content.size());
    content
        .pieces()
        .forEach((offset, bytes) -> {
          for (int at = 0; at < bytes.length; at += file.unit()) {
            file.put(Math.toIntExact((offset + at) / file.unit()), bytes, at);
          }
        });
    return file;
  }

  private Publication failure(String path, Outcome.Failed failed, Publish publish) {
    // An error after the link was made is an unknown outcome, not a failure.
    return publish.linked
        ? Publication.Unknown.ended()
        : new Publication.Failed(
            new StorageException(failed.errno(), path, path + ": cannot be created"));
  }

  /** Simulates a directory operation, which may be slow, fail or time out like a transfer. */
  private void await(String path, Duration timeout, Runnable effect) throws StorageException {
    if (timeout.toDays() > 0) {
      callWithoutDeadline(path, effect);
      return;
    }
    TransferOutcome fate = disk.faults.plan(context.lane(), timeout.toNanos(), false);
    switch (run(fate, timeout, effect)) {
      case Outcome.Done _ -> {}
      case Outcome.Failed failed ->
          throw new StorageException(failed.errno(), path, path + ": I/O error");
      case Outcome.Unknown _ ->
          throw new StorageException(
              StorageException.TIMED_OUT, path, path + ": the storage does not answer");
    }
  }

  /**
   * Runs {@code effect} if and when {@code fate} says so, and waits for the outcome or the timeout.
   */
  private Outcome run(TransferOutcome fate, Duration timeout, Runnable effect) {
    context.enter();
    Scheduler scheduler = context.scheduler();
    long deadline = context.deadline(timeout);
    long end =
        fate.completeAfter() == TransferOutcome.HELD
            ? TransferOutcome.HELD
            : scheduler.now() + fate.completeAfter();
    if (fate.effective() && end != TransferOutcome.HELD) {
      long begun = scheduler.now();
      scheduler.at(
          begun + fate.effectAfter(),
          () -> {
            if (!disk.isLost(context.lane(), begun)) {
              effect.run();
            }
          });
    }
    long wait = Math.min(deadline, end == TransferOutcome.HELD ? end : end + 1);
    scheduler.waitUntil(wait);
    if (end < deadline) {
      return fate.errno() == 0 ? Outcome.Done.DONE : new Outcome.Failed(fate.errno(), "name");
    }
    return new Outcome.Unknown(longer -> new Outcome.Unknown(later -> Outcome.Done.DONE));
  }

  private void trace(String text) {
    context.scheduler().trace().line(context.scheduler().now(), context.lane(), 5000, () -> text);
  }

  /** The step of a publication that links a new file to its path, unless the path exists. */
  private final class Publish {
    private final String path;
    private final SimFile file;
    private boolean linked;
    private boolean taken;

    Publish(String path, SimFile file) {
      this.path = path;
      this.file = file;
    }

    void takeEffect() {
      linked = disk.names.putIfAbsent(place(path), file) == null;
      taken = !linked;
      if (linked) {
        disk.announce(file, context.lane());
      }
      trace((linked ? "published " : "name taken: ") + path);
    }

    Publication result(SimStorage storage) {
      return taken
          ? new Publication.NameTaken()
          : new Publication.Created(new SimStore(storage, file, path, true));
    }
  }
}
