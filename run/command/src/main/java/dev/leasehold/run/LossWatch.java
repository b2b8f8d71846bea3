// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run;

import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LossReason;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.time.Duration;
import java.util.Optional;

/**
 * Tells the user the state of the leases, keeps the guard informed, and starts to end the command
 * when the leases are lost. The engine calls it on a separate task.
 */
final class LossWatch implements LeaseListener {
  private final Announcer announcer;
  private final StandstillDetector standstill;
  private final Runnable onRenewal;
  private final Runnable onLoss;
  private volatile boolean atRisk;
  private boolean warned;
  private Optional<String> lastFailure = Optional.empty();
  private volatile Optional<String> lost = Optional.empty();

  LossWatch(
      Announcer announcer, StandstillDetector standstill, Runnable onRenewal, Runnable onLoss) {
    this.announcer = announcer;
    this.standstill = standstill;
    this.onRenewal = onRenewal;
    this.onLoss = onLoss;
  }

  /** Why the leases were lost, if they were. */
  Optional<String> lost() {
    return lost;
  }

  @Override
  public void renewed(Name lockspace, long timestamp) {
    lastFailure = Optional.empty();
    onRenewal.run();
  }

  @Override
  public void renewalFailed(Name lockspace, LeaseException why, Duration remaining) {
    lastFailure = Optional.of(why.detail().isEmpty() ? why.code().sentence() : why.detail());
  }

  /**
   * Warns the user once. It does not warn just after this process was paused ({@link
   * StandstillDetector}), because the leases are then usually renewed at once.
   */
  @Override
  public void atRisk(Name lockspace, Duration remaining) {
    atRisk = true;
    if (!warned && standstill.recent().isEmpty()) {
      warned = true;
      announcer.announce(
          "the leases cannot be renewed"
              + lastFailure.map(why -> " (" + why + ")").orElse("")
              + ": unless that changes within "
              + remaining.toSeconds()
              + " s they are lost and the command is ended");
    }
  }

  @Override
  public void outOfRisk(Name lockspace) {
    atRisk = false;
    if (warned) {
      warned = false;
      announcer.announce("the leases are renewed again");
    }
  }

  /** Tells the user that the leases have survived a standstill of this process. */
  void survived(String standstill) {
    announcer.announce(
        standstill
            + (atRisk
                ? "; its leases cannot be renewed at present, and are lost if that continues"
                : "; its leases are still held"));
  }

  @Override
  public void lost(Name lockspace, LossReason reason, String message) {
    if (reason == LossReason.REMOVED || reason == LossReason.SHUTDOWN) {
      return; // the run itself is leaving the lockspace
    }
    Optional<String> stoodStill = standstill.recent().filter(_ -> reason == LossReason.EXPIRED);
    String why = stoodStill.map(still -> still + " and could not renew them").orElse(message);
    announcer.announce("the leases are lost: " + why + "; the command is ended"); // returns at once
    lost = Optional.of(why);
    onLoss.run();
  }

  @Override
  public void holderStuck(Name lockspace, int pid) {
    announcer.announce(
        "process "
            + pid
            + " does not end although it was killed: it hangs in the kernel, and may still write"
            + " once its storage answers. Reset this host before the disk is used elsewhere.");
  }

  @Override
  public void note(String message) {
    announcer.announce(message);
  }
}
