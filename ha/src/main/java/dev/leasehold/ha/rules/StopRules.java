// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.libvirt.client.Halt;
import dev.leasehold.libvirt.leases.OldCopy;
import dev.leasehold.ondisk.ShellWord;
import java.time.Duration;
import java.util.Optional;

/**
 * Decides the steps of a stop. A guest that runs here is shut down, or destroyed if the request
 * says so. For a guest that runs nowhere, a worker records that no host is to restart it. Does no
 * I/O.
 */
record StopRules(Course course) {

  /** How long a stop waits for its wish to be recorded. It must also work without the storage. */
  private static final Duration ANNOUNCEMENT = Duration.ofSeconds(5);

  /** How long a stop waits for the end of a start. */
  private static final Duration START = Duration.ofMinutes(1);

  Step next() {
    return switch (course.order().stage()) {
      case QUEUED -> begin();
      case CANCELLING_FAILOVER -> course.work(course::endWith);
      case ANNOUNCING -> announce();
      case SHUTTING_DOWN ->
          course.shutDown(error -> course.end(Code.NOT_STOPPED.of(course.name(), error)));
      case AWAITING_EXIT -> awaitExit();
      case WITHDRAWING -> course.withdraw();
      case AWAITING_RECORD -> awaitRecord();
      default -> throw new IllegalStateException("a stop is never " + course.order().stage());
    };
  }

  private Step begin() {
    boolean isStarting =
        course.view().progress().inProgress().isStart()
            || course.process().filter(it -> it.isStarting() && !it.migrates()).isPresent();
    if (isStarting && !course.isOver(START)) {
      return course.waitFor("the end of the start of " + course.name());
    }
    if (course.process().isEmpty()) {
      return course.enter(Stage.CANCELLING_FAILOVER);
    }
    return refusalOf(course.order().request())
        .map(course::end)
        .orElseGet(() -> course.enter(course.withProcess(), Stage.ANNOUNCING));
  }

  /** Says why a request must not stop the guest's process, which must be present. */
  Optional<RequestOutcome> refusalOf(Request stop) {
    return obstacle(course.process().orElseThrow(), stop.has(Request.Flag.FORCE))
        .map(it -> Code.NOT_STOPPED.of(course.name(), it));
  }

  private Optional<String> obstacle(GuestView.LocalProcess process, boolean isForced) {
    if (process.migrates() || process.isStarting()) {
      return Optional.of("it is starting or migrating; try again when that has ended");
    }
    // A destroy lets QEMU write to disks that a later process of the guest may have had.
    if (process.halt().equals(Optional.of(Halt.NOT_RESUMED))) {
      return Optional.of(
          "a failed migration has left it paused; see \"leasehold why %s\""
              .formatted(ShellWord.of(course.name())));
    }
    if (!process.isRunning() && !process.hasLeases()) {
      return Optional.of(
          "it is paused without leases, and a destroy would let it write to its disks; resume it first, or run on %s: %s"
              .formatted(course.here(), OldCopy.command(process.name())));
    }
    return isForced || process.isRunning()
        ? Optional.empty()
        : Optional.of("it is paused, and so cannot shut down; resume it, or add --force");
  }

  private Step announce() {
    if (course.process().isEmpty()) {
      return course.enter(Stage.AWAITING_RECORD);
    }
    if (course.orders().isCalledOff()) {
      return course.end(course.calledOff());
    }
    if (course.ownRecord().isPresent() && !course.isAnnounced() && !course.isOver(ANNOUNCEMENT)) {
      return course.waitFor("the record of " + course.name());
    }
    // The guest may have begun to migrate, or may have lost its leases, while the stop has waited.
    Optional<RequestOutcome> refusal = refusalOf(course.order().request());
    if (refusal.isPresent()) {
      return course.end(refusal.get());
    }
    return course.ownRecord().isEmpty() || course.isAnnounced() || isForced()
        ? course.enter(Stage.SHUTTING_DOWN)
        : course.enter(course.order(), Stage.SHUTTING_DOWN, Code.STOP_UNRECORDED.of(course.name()));
  }

  private Step awaitExit() {
    String name = course.name();
    if (course.process().isEmpty()) {
      return course.enter(Stage.AWAITING_RECORD);
    }
    if (course.orders().isCalledOff()) {
      return course.orders().isReplaced()
          ? course.end(Code.REPLACED.of(name))
          : course.enter(Stage.WITHDRAWING);
    }
    if (course.order().isOverdue() || !course.isOver(Course.SHUTDOWN)) {
      return course.waitFor("the shutdown of " + name);
    }
    return course.overdue(
        isForced()
            ? Code.NOT_STOPPED.of(name, "it was told to stop, and may still do so")
            : Code.NOT_SHUT_DOWN.of(
                name, String.valueOf(Course.SHUTDOWN.toMinutes()), ShellWord.of(name)));
  }

  /** The order lasts until the end is recorded, because its wish makes even a crash a stop. */
  private Step awaitRecord() {
    String name = course.name();
    if (!course.isEndUnrecorded()) {
      boolean isStopped =
          course.view().record().filter(it -> it.run().end() != End.ON_PURPOSE).isEmpty()
              || course.view().note().isCopy(course.order().qemu().pid())
              || course.view().record().filter(this::isOfAnotherGuest).isPresent();
      return course.end(
          isStopped
              ? Code.STOPPED.of(name, course.here())
              : Code.NOT_STOPPED.of(
                  name,
                  "its process has ended here, but it has migrated or was started again; see"
                      + " \"leasehold guests\", and try again"));
    }
    if (course.orders().isReplaced()) {
      return course.end(course.calledOff());
    }
    if (course.order().isOverdue() || !course.isOver(Course.RECORDED)) {
      return course.waitFor("the record of " + name);
    }
    return course.overdue(
        course.ownRecord().filter(GuestRecord::isToStop).isPresent()
            ? Code.STOPPED.of(name, course.here())
            : Code.NOT_STOPPED.of(
                name,
                "its process has ended, but that is not recorded as a stop, so it may be restarted;"
                    + " see \"leasehold guests\", and try again"));
  }

  /** Whether the process was a copy that has only shared its UUID with the recorded guest. */
  private boolean isOfAnotherGuest(GuestRecord record) {
    return !record.guest().name().equals(course.name());
  }

  private boolean isForced() {
    return course.order().request().has(Request.Flag.FORCE);
  }
}
