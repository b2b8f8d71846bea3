// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.disk.OwnDirectory;
import dev.leasehold.linux.process.InheritedLock;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.PriorityQueue;
import java.util.function.IntPredicate;

/**
 * One scan of the files with run records, which lie in directories that every user can write.
 *
 * <p>A stranger is any user other than root and the user of this process. Each stranger has a
 * quota. A stranger's largest files are ignored until the rest fits, so users can hide only their
 * own runs. If the strangers together exceed the limits of memory or time, the scan fails: a run
 * that is overlooked could share a disk with another one.
 */
final class RecordFiles {
  static final String PREFIX = "leasehold-run.";

  /**
   * The most bytes of one record file, and of all record files of one other user. That is room for
   * about 800 runs.
   */
  static final int QUOTA = 1 << 20;

  /**
   * The quota of all strangers together, because one person may have thousands of subordinate user
   * ids.
   */
  private static final int ALL_QUOTAS = 16 * QUOTA;

  /** The minimum number of bytes that each file is charged against the quota. */
  private static final int FILE_COST = 1 << 10;

  /** The bytes that each disk of a record is charged against the quota, in addition to its text. */
  private static final int DISK_COST = 256;

  /**
   * A file that was read.
   *
   * @param run empty if the file holds no record
   */
  record Entry(Path file, int user, Optional<RunRecord> run) {}

  private record Candidate(Path file, int user, long cost) {}

  private final List<Path> directories;
  private final Duration limit;
  private final long begin = System.nanoTime();
  private final int self = OwnDirectory.userId();

  /** The quota that each stranger has used, by user id. */
  private final Map<Integer, Long> used = new HashMap<>();

  private long usedByAll;

  /** Begins a scan that may take as long as {@code limit}. */
  RecordFiles(List<Path> directories, Duration limit) {
    this.directories = directories;
    this.limit = limit;
  }

  boolean isOtherUser(int user) {
    return user != 0 && user != self;
  }

  /** Reads the files of the chosen users. Those of strangers come last. */
  List<Entry> read(IntPredicate users) throws Failure {
    List<Candidate> candidates = list(users);
    // A file may have grown since it was listed, so the quotas are charged anew.
    used.clear();
    usedByAll = 0;
    List<Entry> entries = new ArrayList<>();
    for (Candidate candidate : candidates) {
      requireTime();
      try {
        read(candidate.file(), candidate.user()).ifPresent(entries::add);
      } catch (IOException e) {
        // The file's run has just ended, or no run has made this file.
      }
    }
    return entries;
  }

  private Optional<Entry> read(Path file, int user) throws IOException, Failure {
    byte[] bytes = InheritedLock.read(file, user, (int) (QUOTA - used.getOrDefault(user, 0L)));
    // The name of a disk that the command created may be in another character set.
    Optional<RunRecord> run = RunRecordText.decode(new String(bytes, StandardCharsets.UTF_8));
    if (isOtherUser(user)) {
      long disks = run.map(record -> record.disks().size()).orElse(0);
      long cost = Math.max(bytes.length, FILE_COST) + disks * DISK_COST;
      if (used.getOrDefault(user, 0L) + cost > QUOTA) {
        return Optional.empty();
      }
      charge(user, cost);
    }
    return Optional.of(new Entry(file, user, run));
  }

  /** Lists the regular files that fit into the quotas. The strangers' files are sorted by size. */
  private List<Candidate> list(IntPredicate users) throws Failure {
    Comparator<Candidate> byCost = (one, other) -> Long.compare(one.cost(), other.cost());
    List<Candidate> trusted = new ArrayList<>();
    Map<Integer, PriorityQueue<Candidate>> ofStrangers = new HashMap<>();
    for (Path directory : directories) {
      try (DirectoryStream<Path> files = Files.newDirectoryStream(directory)) {
        for (Path file : files) {
          requireTime();
          Candidate found = candidate(file).filter(one -> users.test(one.user())).orElse(null);
          if (found != null && isOtherUser(found.user())) {
            admit(
                found,
                ofStrangers.computeIfAbsent(
                    found.user(), _ -> new PriorityQueue<>(byCost.reversed())));
          } else if (found != null) {
            trusted.add(found);
          }
        }
      } catch (NoSuchFileException e) {
        // The directory does not exist, so it has no records.
      } catch (IOException | DirectoryIteratorException e) {
        throw new Failure(
            ExitCode.IO_ERROR, "runs of this machine cannot be inspected: " + Reason.of(e), e);
      }
    }
    List<Candidate> all = new ArrayList<>(trusted);
    ofStrangers.values().stream().flatMap(PriorityQueue::stream).sorted(byCost).forEach(all::add);
    return all;
  }

  private static Optional<Candidate> candidate(Path file) {
    if (!String.valueOf(file.getFileName()).startsWith(PREFIX)) {
      return Optional.empty();
    }
    try {
      Map<String, Object> status =
          Files.readAttributes(file, "unix:uid,size,isRegularFile", LinkOption.NOFOLLOW_LINKS);
      return status.get("uid") instanceof Integer user
              && status.get("size") instanceof Long size
              && status.get("isRegularFile") instanceof Boolean isRegular
              && isRegular
              && size <= QUOTA
          ? Optional.of(new Candidate(file, user, Math.max(size, FILE_COST)))
          : Optional.empty();
    } catch (IOException e) {
      return Optional.empty(); // the file's run has just ended
    }
  }

  /** Adds a file to those of its user, and drops the largest while they exceed the user's quota. */
  private void admit(Candidate file, PriorityQueue<Candidate> largestFirst) throws Failure {
    largestFirst.add(file);
    long more = file.cost();
    while (used.getOrDefault(file.user(), 0L) + more > QUOTA) {
      more -= largestFirst.remove().cost();
    }
    charge(file.user(), more);
  }

  private void charge(int user, long cost) throws Failure {
    used.merge(user, cost, Long::sum);
    usedByAll += cost;
    if (usedByAll > ALL_QUOTAS) {
      throw limitExceeded("other users have more than " + (ALL_QUOTAS >> 20) + " MiB of records");
    }
  }

  /** Fails if the time of this scan is over. */
  void requireTime() throws Failure {
    if (System.nanoTime() - begin > limit.toNanos()) {
      throw limitExceeded("it takes more than " + limit.toSeconds() + " s to scan the files");
    }
  }

  private Failure limitExceeded(String what) {
    String where = String.join(" and ", directories.stream().map(Path::toString).toList());
    return new Failure(
        ExitCode.IO_ERROR,
        ("runs of this machine cannot be inspected: %s in %s\n"
                + "Find out with \"ls -l\" whose files fill the directory, and remove them.")
            .formatted(what, where));
  }
}
