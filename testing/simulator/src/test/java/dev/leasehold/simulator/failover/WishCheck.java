// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.ha.control.GuestScheduler;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.Wish;
import dev.leasehold.simulator.kernel.Invariant;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * Checks the invariant {@code unfulfilled} for one guest: once the faults are over, the guest is in
 * the state that a person has last asked for, or each host has an alarm about it. A request counts
 * from the moment at which a daemon acts on it, and until a person asks for something else. What
 * the record says after that moment plays no part, so a daemon that forgets a wish is found out.
 */
final class WishCheck {

  private enum Kind {
    STOP,
    COLD_MOVE,
    START
  }

  private final World world;
  private final Vm guest;
  private Optional<Kind> wish = Optional.empty();

  /** The process that was told to shut down. */
  private Optional<Qemu> told = Optional.empty();

  WishCheck(World world, Vm guest) {
    this.world = world;
    this.guest = guest;
  }

  /** A daemon has libvirt shut a process down, or destroy it. */
  void isToldToEnd(Qemu qemu) {
    Optional<Wish> recorded = guest.stored().filter(qemu::isOf).flatMap(GuestRecord::wish);
    told = Optional.of(qemu);
    if (!world.commands().isOpen(Request.Kind.STOP, guest, qemu.host())) {
      if (!(recorded.orElse(null) instanceof Wish.MoveCold)) {
        world
            .scheduler()
            .fail(Invariant.UNFULFILLED, qemu + " is shut down for a move that has no record");
      }
      wish = Optional.of(Kind.COLD_MOVE);
    } else if (recorded.orElse(null) instanceof Wish.Stop) {
      wish = Optional.of(Kind.STOP);
    } else {
      wish = Optional.empty(); // A stop does not wait for its record for long.
    }
    dropIfContested();
  }

  /** A daemon has libvirt start the guest on request. */
  void isBeingStarted() {
    if (guest.stored().isPresent() && guest.running().isEmpty()) {
      wish = Optional.of(Kind.START);
      told = Optional.empty();
      dropIfContested();
    }
  }

  /** A request that no daemon has answered yet may end the wish at any moment. */
  private void dropIfContested() {
    if (world.commands().unanswered().anyMatch(this::isContestedBy)) {
      isOverruled();
    }
  }

  private boolean isContestedBy(Request request) {
    boolean isOfGuest = request.subject().equals(guest.uuid());
    return switch (request.kind()) {
      case STOP, FORGET, FETCH -> isOfGuest && !wish.equals(Optional.of(Kind.STOP));
      case START -> isOfGuest && wish.equals(Optional.of(Kind.STOP));
      // The Ctrl-C of a cold move does not take its shutdown back.
      case CANCEL ->
          isOfGuest
              || (wish.equals(Optional.of(Kind.STOP))
                  && world.commands().made().stream()
                      .anyMatch(it ->
                          it.id().equals(request.subject()) && it.subject().equals(guest.uuid())));
      default -> false;
    };
  }

  /** A person has made a request, which need not be about this guest. */
  void isAsked(Request request) {
    if (isContestedBy(request)) {
      isOverruled();
    }
  }

  /** A person has done something else to the guest with {@code virsh}. */
  void isOverruled() {
    wish = Optional.empty();
  }

  /** Whether a process was shut down for a move, after which the guest is to run again. */
  boolean isMovedCold(Qemu qemu) {
    return wish.equals(Optional.of(Kind.COLD_MOVE)) && told.equals(Optional.of(qemu));
  }

  /** The guest's CPUs are about to run in a new process. */
  void beginsToRun(Qemu qemu, Vm.Start how) {
    if (how == Vm.Start.RESTART && wish.equals(Optional.of(Kind.STOP))) {
      world
          .scheduler()
          .fail(Invariant.UNFULFILLED, qemu + " is restarted, although it was to stop");
    }
    wish.ifPresent(it -> world.count("wish: a run after " + it));
    wish = Optional.empty();
  }

  /** Whether the wish is not fulfilled, and a host that is up has no alarm about the guest. */
  boolean isSilentlyUnfulfilled() {
    if (wish.isEmpty()) {
      return false;
    }
    if (wish.get() == Kind.START) {
      return !isAlarm(it -> it.decision().isDown());
    }
    // Vm checks that a guest which was shut down for a move runs again.
    return told.filter(Qemu::runs).isPresent()
        && guest.running().equals(told)
        && !isAlarm(it -> it.decision().isShutdownOverdue());
  }

  private boolean isAlarm(Predicate<GuestScheduler.Status> isAlarming) {
    List<SimDaemon> daemons = world.hosts().stream().flatMap(it -> it.daemon().stream()).toList();
    return daemons.stream()
        .allMatch(daemon ->
            daemon.controllers().scheduler().status().stream()
                .anyMatch(it -> it.record().uuid().equals(guest.uuid()) && isAlarming.test(it)));
  }

  @Override
  public String toString() {
    return wish.map(Kind::name).orElse("none");
  }
}
