// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.linux.ffi.AccountCalls;
import dev.leasehold.linux.ffi.Errno;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * With whose rights files are reached, where somebody names them who has less than this process: a
 * client must not make root open what it could not open itself.
 *
 * <p>The rights belong to a piece of work, and to all that {@link #kept} hands on from it: the
 * storage looks at them whenever it opens, makes or removes something. Without any it reaches files
 * as the user that the configuration names ({@link #reachFilesAs}), else as the process.
 *
 * @param uid user id
 * @param gid group id
 * @param groups further groups
 */
public record FileRights(int uid, int gid, List<Integer> groups) {
  private static final ScopedValue<Optional<FileRights>> CURRENT = ScopedValue.newInstance();

  private static volatile Optional<FileRights> usual = Optional.empty();

  /** Copies the groups. */
  public FileRights {
    groups = List.copyOf(groups);
  }

  /**
   * Takes the further groups of a user for this process, which stays who it is.
   *
   * @throws IOException if it may not do so
   */
  public static void joinGroups(String user, int gid) throws IOException {
    String otherwise = "the groups of user " + user + " cannot be used";
    Errno.check(AccountCalls.initGroups(user, gid), otherwise);
  }

  /**
   * From now on the storage reaches files as this user where it would as root: as the original
   * daemon does, so that a file server that squashes root lets it. The process stays root, and what
   * it keeps for itself is out of that user's reach.
   *
   * @throws IOException if this process may not do so
   */
  public static void reachFilesAs(Account account) throws IOException {
    joinGroups(account.user(), account.gid());
    usual = Optional.of(new FileRights(account.uid(), account.gid(), AccountCalls.groups()));
  }

  /** As which user the storage reaches files where the work has no rights of its own. */
  public static int usualUser() {
    return usual.map(FileRights::uid).orElseGet(AccountCalls::effectiveUser);
  }

  /** Those of the work that is being done; empty: the usual ones. */
  public static Optional<FileRights> current() {
    return CURRENT.orElse(Optional.empty());
  }

  /** Does the work with these rights, or with the usual ones. */
  public static void with(Optional<FileRights> rights, Runnable work) {
    ScopedValue.where(CURRENT, rights).run(work);
  }

  /** Does the work with the usual ones. */
  public static <T> T without(Supplier<T> work) {
    return ScopedValue.where(CURRENT, Optional.<FileRights>empty()).call(work::get);
  }

  /** The work with the rights of now, whoever does it later. */
  public static Runnable kept(Runnable work) {
    Optional<FileRights> rights = current();
    return () -> with(rights, work);
  }

  /**
   * Makes one system call with the rights of the work that is being done.
   *
   * @param call must not start a thread, nor wake one: a new thread inherits the rights of the one
   *     that starts it, and the JVM may start one for whoever is woken
   * @param refused the result if this process may not act as that user: nothing is called then
   */
  public static <T> T reach(Supplier<T> call, T refused) {
    Optional<FileRights> rights = ofStorage();
    return rights.isEmpty() ? call.get() : rights.get().get(call, refused);
  }

  /** The rights with which the storage reaches files for this work; empty: the process's own. */
  static Optional<FileRights> ofStorage() {
    return current().or(() -> usual);
  }

  /** Like {@link #reach}, with these rights. Returns false if this process may not take them. */
  boolean run(Runnable call) {
    return get(
        () -> {
          call.run();
          return true;
        },
        false);
  }

  private <T> T get(Supplier<T> call, T refused) {
    FileRights own = Own.RIGHTS;
    if (own.uid != 0) {
      return refused;
    }
    boolean may = take();
    try {
      return may ? call.get() : refused;
    } finally {
      own.takeBack();
    }
  }

  private boolean take() {
    return AccountCalls.thisThreadReachesFilesAs(uid, gid, groups);
  }

  /** Root may always do this; a thread that could not must not open anything for anybody. */
  private void takeBack() {
    if (!take()) {
      throw new IllegalStateException("this thread cannot get its own rights back");
    }
  }

  /** Looked up when the first client needs others; until then every thread has these. */
  private static final class Own {
    static final FileRights RIGHTS =
        new FileRights(
            AccountCalls.effectiveUser(), AccountCalls.effectiveGroup(), AccountCalls.groups());
  }
}
