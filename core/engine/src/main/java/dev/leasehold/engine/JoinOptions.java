// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine;

import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.lease.Predecessor;
import java.util.Optional;

/**
 * How to join.
 *
 * @param ioTimeout seconds, 1 to 255; 0 for the engine's default. All times of the lockspace derive
 *     from it; it is written to disk, and the other hosts reckon with it
 * @param onLoss how the holders are stopped if the lockspace is lost
 * @param predecessor the member that this machine was before its last boot, if it is known and did
 *     not give its host id back: its record is watched for a renewal's length only
 * @param former the program before this one, whose host lease is gone on with; nothing is taken
 *     then, and the generation stays
 * @param user who joins it, if that is somebody with fewer rights than this process; 0 else. Such a
 *     user has {@value #MOST_OF_ONE_USER} lockspaces at most
 */
public record JoinOptions(
    int ioTimeout,
    OnLoss onLoss,
    Optional<Predecessor> predecessor,
    Optional<Former> former,
    int user) {

  /** Each costs threads and memory that the leases of others need. */
  public static final int MOST_OF_ONE_USER = 16;

  /** The engine's io timeout, holders stopped by signals. */
  public static final JoinOptions DEFAULT =
      new JoinOptions(0, OnLoss.SIGNAL, Optional.empty(), Optional.empty(), 0);

  /**
   * The program before this one.
   *
   * @param program it, which has ended
   * @param noted what it had. If that is lost nothing is gone on with, but its holders are still to
   *     be stopped
   */
  public record Former(ProcessId program, Resumption.Joined noted) {}

  /** How the graceful phase of recovery goes (docs/spec/algorithms.md 4.6). */
  public enum OnLoss {
    /** Killpath or SIGTERM at once, SIGKILL when the graceful period is over. */
    SIGNAL,
    /**
     * For a program that embeds the engine and holds the leases itself: {@link LeaseListener#lost}
     * is all that happens at first; the program is to stop its work and release the leases. If it
     * has not when the graceful period is over, it is killed all the same, because nothing else
     * keeps the data safe.
     */
    TELL_THEN_KILL
  }

  /** Checks the io timeout. */
  public JoinOptions {
    if (ioTimeout < 0 || ioTimeout > 255) {
      throw new IllegalArgumentException("io timeout is " + ioTimeout + ", expected 0 to 255");
    }
  }

  /** The same with an io timeout in seconds. */
  public JoinOptions withIoTimeout(int seconds) {
    return new JoinOptions(seconds, onLoss, predecessor, former, user);
  }

  /** The same with another way of stopping holders. */
  public JoinOptions withOnLoss(OnLoss way) {
    return new JoinOptions(ioTimeout, way, predecessor, former, user);
  }

  /** The same; this machine was that member before its last boot. */
  public JoinOptions withPredecessor(Predecessor member) {
    return new JoinOptions(ioTimeout, onLoss, Optional.of(member), former, user);
  }

  /** The same, going on with the host lease of the program before this one. */
  public JoinOptions goingOnFrom(Former before) {
    return new JoinOptions(ioTimeout, onLoss, predecessor, Optional.of(before), user);
  }

  /** The same for a user with fewer rights than this process. */
  public JoinOptions withUser(int uid) {
    return new JoinOptions(ioTimeout, onLoss, predecessor, former, uid);
  }
}
