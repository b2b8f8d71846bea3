// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.journal;

import dev.leasehold.daemon.WhyNot;
import dev.leasehold.daemon.journal.LossReport.Stopped;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.LossReason;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Processes.Handle;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.UnaryOperator;

/**
 * Notes down what becomes of guests whose leases are lost, beside the journal: for commands that
 * are asked afterwards why a guest does not run. Nothing else depends on it. Thread-safe.
 */
public final class LossBook implements LeaseListener {
  /** Its name, in the directory of the daemon's run-time files. */
  static final String FILE = "leasehold.losses";

  private static final int MOST = 20;
  private static final String LOSS = "loss";
  private static final String HOLDER = "holder";

  private final JournalFile file;
  private final Processes processes;
  private final Clock clock;
  private final Consumer<String> warning;
  private final List<LossReport> losses;

  /** Of lockspaces, by their names. */
  private final Map<String, Place> places = new HashMap<>();

  private volatile Function<Name, List<HolderSnapshot>> holders = _ -> List.of();

  /**
   * This host's place in a lockspace.
   *
   * @param path of the lockspace
   */
  record Place(String path, Optional<Member> member) {
    private static final Place UNKNOWN = new Place("", Optional.empty());
  }

  /**
   * Goes on with that of the daemon before this one.
   *
   * @param warning takes lines for the log
   */
  LossBook(Path path, Processes processes, Clock clock, Consumer<String> warning) {
    this.file = new JournalFile(path);
    this.processes = processes;
    this.clock = clock;
    this.warning = warning;
    this.losses = new ArrayList<>(of(path));
  }

  /** Where the daemon before this one was a member: this may be lost before it is joined. */
  synchronized void place(Resumption.Joined space) {
    places.put(
        space.spec().name().toString(),
        new Place(space.spec().path(), Optional.of(space.renewed().member())));
  }

  /**
   * From now on a loss names those who have leases at once, and not when they are told to stop:
   * whoever reads of it in between must not believe that nobody writes.
   */
  void follow(Function<Name, List<HolderSnapshot>> holders) {
    this.holders = holders;
  }

  @Override
  public void lost(Name lockspace, LossReason reason, String words) {
    switch (reason) {
      case EXPIRED, CORRUPT, REPLACED -> lost(lockspace, words, holders.apply(lockspace));
      case REMOVED, SHUTDOWN -> {
        // Somebody asked for it.
      }
    }
  }

  private synchronized void lost(Name lockspace, String why, List<HolderSnapshot> having) {
    if (losses.stream().anyMatch(loss -> isOpen(loss, lockspace))) {
      return;
    }
    if (losses.size() == MOST) {
      losses.removeFirst();
    }
    String name = lockspace.toString();
    Place place = places.getOrDefault(name, Place.UNKNOWN);
    Instant now = clock.wallTime();
    losses.add(
        new LossReport(name, place.path(), place.member(), now, Optional.empty(), why, List.of()));
    having.stream()
        .filter(holder -> processes.lives(holder.process()))
        .forEach(holder -> add(lockspace, holder));
    write();
  }

  @Override
  public synchronized void holderStopped(Name lockspace, HolderSnapshot holder, String action) {
    boolean isNews =
        losses.stream().anyMatch(loss -> isOpen(loss, lockspace) && !loss.has(holder.process()));
    if (isNews) {
      add(lockspace, holder);
      write();
    }
  }

  private void add(Name lockspace, HolderSnapshot holder) {
    Optional<Handle> alive = processes.find(holder.process());
    Optional<Instant> ended = alive.isPresent() ? Optional.empty() : Optional.of(clock.wallTime());
    Stopped stopped = new Stopped(holder.process(), ended, holder.label());
    losses.replaceAll(loss -> isOpen(loss, lockspace) ? loss.with(stopped) : loss);
    alive.ifPresent(process -> process.onExit(() -> ended(lockspace, holder, process)));
  }

  private synchronized void ended(Name lockspace, HolderSnapshot holder, Handle process) {
    Stopped ended = new Stopped(process.id(), Optional.of(clock.wallTime()), holder.label());
    change(lockspace, loss -> loss.has(process.id()) ? loss.with(ended) : loss);
    process.close();
  }

  @Override
  public void joined(LockspaceView lockspace) {
    Member member = new Member(lockspace.spec().hostId(), lockspace.generation());
    joined(lockspace.spec().name(), new Place(lockspace.spec().path(), Optional.of(member)));
  }

  synchronized void joined(Name lockspace, Place place) {
    places.put(lockspace.toString(), place);
    over(lockspace);
  }

  synchronized void over(Name lockspace) {
    change(lockspace, loss -> loss.over(clock.wallTime()));
  }

  private static boolean isOpen(LossReport loss, Name lockspace) {
    return loss.over().isEmpty() && loss.lockspace().equals(lockspace.toString());
  }

  private void change(Name lockspace, UnaryOperator<LossReport> change) {
    if (losses.stream().anyMatch(loss -> isOpen(loss, lockspace))) {
      losses.replaceAll(loss -> isOpen(loss, lockspace) ? change.apply(loss) : loss);
      write();
    }
  }

  private void write() {
    StringBuilder lines = new StringBuilder();
    for (LossReport loss : losses) {
      lines.append(
          new JournalText.Line(LOSS)
              .text(loss.lockspace())
              .text(loss.path())
              .raw(loss.member().map(Member::hostId).orElse(0L))
              .raw(loss.member().map(Member::generation).orElse(0L))
              .raw(loss.at().toEpochMilli())
              .raw(loss.over().map(Instant::toEpochMilli).orElse(0L))
              .text(loss.why())
              .end());
      for (Stopped holder : loss.holders()) {
        lines.append(
            new JournalText.Line(HOLDER)
                .raw(holder.process().pid())
                .raw(holder.process().startTicks())
                .raw(holder.ended().map(Instant::toEpochMilli).orElse(0L))
                .text(holder.label().name())
                .flag(holder.label().guest())
                .end());
      }
    }
    try {
      file.replace(lines.toString());
    } catch (IOException e) {
      warning.accept(file.path() + " cannot be written: " + WhyNot.words(e));
    }
  }

  /** Those that it has, oldest first. */
  synchronized List<LossReport> losses() {
    return List.copyOf(losses);
  }

  /**
   * The losses on this host, oldest first.
   *
   * @param socket of the daemon
   */
  public static List<LossReport> read(Path socket) {
    return of(socket.resolveSibling(FILE));
  }

  private static List<LossReport> of(Path path) {
    List<LossReport> losses = new ArrayList<>();
    try {
      for (String line : JournalFile.text(path).lines().toList()) {
        JournalText.Words words = new JournalText.Words(line);
        if (words.raw().equals(LOSS)) {
          losses.add(
              new LossReport(
                  words.text(),
                  words.text(),
                  member(words.number(), words.number()),
                  Instant.ofEpochMilli(words.number()),
                  time(words),
                  words.text(),
                  List.of()));
        } else {
          Stopped holder =
              new Stopped(
                  words.process(),
                  time(words),
                  new HolderLabel(words.text(), words.flag(), Optional.empty()));
          losses.add(losses.removeLast().with(holder));
        }
      }
      return losses;
    } catch (IOException | RuntimeException e) {
      return List.of(); // there were none, or this user may not read of them
    }
  }

  private static Optional<Member> member(long hostId, long generation) {
    return hostId == 0 ? Optional.empty() : Optional.of(new Member(hostId, generation));
  }

  private static Optional<Instant> time(JournalText.Words words) {
    return Optional.of(words.number()).filter(at -> at != 0).map(Instant::ofEpochMilli);
  }
}
