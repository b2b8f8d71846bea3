// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging.walk;

import dev.leasehold.packaging.walk.Guest.State;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Pattern;

/**
 * Something that happens to a host in the middle of an operation.
 *
 * @param delayMillis the time from the beginning of the operation to the fault
 */
record Fault(Kind kind, Host host, int delayMillis) {
  private static final Pattern LOST_CONNECTION =
      Pattern.compile(
          "End of file while reading|Connection reset by peer|Broken pipe|client socket is closed");

  /** What happens. */
  enum Kind {
    DAEMON_RESTART,
    DAEMON_KILL,
    /** The host boots again at once. */
    POWER_CUT,
    /** The host is confirmed as fenced, and stays off until its guest has failed over. */
    LONG_POWER_CUT
  }

  /** Decides whether a step has a fault, which strikes the guest's host or its next host. */
  static Optional<Fault> choose(Step step, Operation operation) {
    Settings settings = step.cluster.settings();
    Random random = step.guest.random;
    // The same numbers are drawn whatever the settings are, so that a seed keeps its operations.
    boolean powerCut = step.oneIn(settings.powerCutEvery());
    boolean daemonFault = step.oneIn(settings.daemonFaultEvery());
    Kind ofDaemon = random.nextBoolean() ? Kind.DAEMON_RESTART : Kind.DAEMON_KILL;
    Host host = random.nextInt(3) == 0 ? step.otherHost : step.guest.host;
    int delay = random.nextInt(1 + random.nextInt(2 * Step.MAX_DELAY_MILLIS));
    if (settings.ha() && (powerCut || operation == HighAvailability.POWER_CUT)) {
      Kind kind = random.nextInt(3) == 0 ? Kind.POWER_CUT : Kind.LONG_POWER_CUT;
      return Optional.of(
          operation == HighAvailability.POWER_CUT
              ? new Fault(kind, step.guest.host, 0)
              : new Fault(kind, host, delay));
    }
    if (powerCut) {
      return Optional.of(new Fault(Kind.POWER_CUT, host, delay));
    }
    return settings.withLeasehold() && daemonFault
        ? Optional.of(new Fault(ofDaemon, host, delay))
        : Optional.empty();
  }

  boolean isPowerCut() {
    return kind == Kind.POWER_CUT || kind == Kind.LONG_POWER_CUT;
  }

  /**
   * Whether this fault explains why an operation has failed. A host without power can fail any
   * command or check. The end of a daemon excuses only a call that has lost its connection.
   */
  boolean excuses(Finding finding) {
    return isPowerCut() || LOST_CONNECTION.matcher(finding.getMessage()).find();
  }

  /** Lets the fault strike after its delay. The result is complete when the host is up again. */
  CompletableFuture<Fault> begin(Guest guest) {
    return Cluster.inBackground(() -> {
      Cluster.pause(delayMillis);
      inject(guest);
      if (guest.cluster.settings().withLeasehold()) {
        host.shell("systemctl start leasehold");
      }
      return this;
    });
  }

  private void inject(Guest guest) {
    switch (kind) {
      case DAEMON_RESTART -> host.shell("systemctl restart leasehold");
      case DAEMON_KILL ->
          host.shell(
              """
              p=$(systemctl show -P MainPID leasehold); [ $p != 0 ] && kill -9 $p &&
              while [ $(systemctl show -P MainPID leasehold) = $p ]; do sleep 0.05; done\
              """);
      case POWER_CUT -> {
        host.cutPower();
        host.bootAfterPowerCut();
      }
      case LONG_POWER_CUT -> {
        host.cutPower();
        try {
          HighAvailability.fence(guest, host);
        } finally {
          host.bootAfterPowerCut();
        }
      }
    }
  }

  /**
   * Does what an administrator would after the fault has broken an operation off: finds out where
   * the guest is, ends it, and starts it again. No flushed write may be lost on that way.
   */
  static void recover(Step step) {
    Guest guest = step.guest;
    List<Host> running = hostsWith(guest, "--state-running");
    if (running.size() > 1) {
      throw new Finding("split brain: the guest runs on " + running);
    }
    List<Host> defined = hostsWith(guest, "--all");
    if (!running.isEmpty()) {
      guest.host = running.getFirst();
    } else if (!defined.isEmpty() && !defined.contains(guest.host)) {
      guest.host = defined.getFirst();
    }
    if (!defined.isEmpty()) {
      guest.readTopImages();
    }
    guest.disks.forEach(disk -> disk.replaceChain(disk.top()));
    if (!running.isEmpty()) {
      guest.state = State.RUNNING;
      step.checks.awaitLeasesOn(guest.host, guest);
      guest.writePattern();
      guest.writeVariablesOn(guest.host);
    }
    guest.undefineEverywhere();
    guest.state = State.OFF;
    step.checks.assertData(guest);
    removeAbandonedOverlays(guest);
    step.cluster.hosts().forEach(step.cluster::awaitJoin);
    step.checks.awaitLeases(guest);
    HighAvailability.awaitEndOfSnapshots(guest, step.otherHost);
    guest.host = step.otherHost;
    guest.define();
    guest.virsh("start");
    guest.state = State.RUNNING;
  }

  private static List<Host> hostsWith(Guest guest, String filter) {
    return guest.cluster.hosts().stream()
        .filter(host -> host.virsh("list --name " + filter).lines().anyMatch(guest.name::equals))
        .toList();
  }

  /**
   * libvirt's definition may have missed the overlay of an interrupted snapshot. Leasehold refuses
   * the image under that overlay as long as the overlay exists. The guest has written nothing
   * there.
   */
  private static void removeAbandonedOverlays(Guest guest) {
    for (Disk disk : guest.disks) {
      guest.host.shell(
          """
          for f in %s/*; do if qemu-img info -U $f | grep -qx 'backing file: %s'; then rm $f; fi; done\
          """
              .formatted(guest.directory, disk.top()));
    }
  }

  @Override
  public String toString() {
    return "%s on %s after %d ms".formatted(kind, host, delayMillis);
  }
}
