// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.engine.resource.LeaseHolder;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.SafeText;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Reason;
import java.util.Collection;
import java.util.Optional;

/** Turns the engine's refusals into messages for the user of {@code virsh}. */
final class Refusals {
  private Refusals() {}

  /**
   * The failure for a refused acquisition.
   *
   * @param guest the guest that asked
   * @param things the images and lease elements for which the leases were requested
   */
  static LeaseFailure of(Refusal refusal, Guest guest, Collection<Wanted> things, Planner planner) {
    if (isBusy(refusal.code())) {
      // A guest has the same disks on every host, so the hint would be misleading.
      boolean isSameGuest =
          refusal.culprit().flatMap(LeaseHolder::guestUuid).equals(Optional.of(guest.uuid()));
      String hint = isSameGuest ? "" : hint(refusal, planner);
      return busy(refusal.message() + otherPath(refusal) + relation(refusal, things) + hint);
    }
    return notBusy(refusal.message(), refusal.code());
  }

  private static LeaseFailure notBusy(String message, ErrorCode code) {
    return new LeaseFailure(
        hasNoAnswer(code) ? LeaseFailure.Kind.HANGS : LeaseFailure.Kind.UNAVAILABLE, message);
  }

  /** Whether a read or a write has timed out or failed, which says nothing about the lease. */
  static boolean hasNoAnswer(ErrorCode code) {
    return switch (code) {
      case DBLOCK_READ, DBLOCK_WRITE, EMFILE, ENOMEM -> true;
      default -> Reason.isNoAnswer(code.fault(""));
    };
  }

  /**
   * Fails if the read of a lease got no answer. Any other fault means that the lease was never
   * created or is unusable, which its acquisition will report.
   */
  static void requireAnswer(String subject, LeaseException e) throws LeaseFailure {
    if (hasNoAnswer(e.code())) {
      throw notBusy(LeaseFailure.describe(subject, e), e.code());
    }
  }

  /** Names the path by which the holder uses the disk, if that is not the refused path. */
  private static String otherPath(Refusal refusal) {
    return refusal
        .culprit()
        .flatMap(LeaseHolder::disk)
        .map(SafeText::clean)
        .filter(path -> path.startsWith("/")) // A note has only the end of a very long path.
        .filter(path -> disk(refusal).filter(own -> !SafeText.clean(own).equals(path)).isPresent())
        .map(path -> "; it is the same disk as " + path)
        .orElse("");
  }

  /** Explains how the disks of the two guests are related, which the user may not know. */
  private static String relation(Refusal refusal, Collection<Wanted> things) {
    for (Wanted thing : things) {
      if (thing instanceof Wanted.Backing(String path, Wanted.Disk disk)
          && disk(refusal).filter(path::equals).isPresent()) {
        return "; disk "
            + disk.path()
            + " is based on it, and would be damaged: end that guest first";
      }
    }
    boolean isAlone = refusal.lease().filter(it -> it.mode() == HoldMode.EXCLUSIVE).isPresent();
    return isAlone && refusal.culprit().filter(it -> it.mode() == HoldMode.SHARED).isPresent()
        ? "; that one shares it, or has a disk that is based on it"
        : "";
  }

  /** A failure for a backing file, with the disk that it is about, unless it names that disk. */
  static LeaseFailure ofBacking(Wanted.Backing image, LeaseFailure failure) {
    return failure.message().contains(image.disk().path())
        ? failure
        : new LeaseFailure(
            failure.kind(),
            "a backing file of " + image.disk().described() + ": " + failure.message());
  }

  /**
   * Suggests {@code local_directories} if another host may have a different file at the same path.
   */
  private static String hint(Refusal refusal, Planner planner) {
    return disk(refusal)
        .filter(_ -> refusal.culprit().filter(holder -> !holder.local()).isPresent())
        .flatMap(planner::localDirectoryHint)
        .map(message -> "; " + message)
        .orElse("");
  }

  private static Optional<String> disk(Refusal refusal) {
    return refusal.lease().flatMap(LeaseRequest::diskPath);
  }

  /**
   * The failure for a disk that is reserved because its guest is migrating.
   *
   * @param migration the refusal of that guest's migration lease
   */
  static LeaseFailure migrating(Need disk, LastWriter owner, Refusal migration) {
    return busy(
        "%s is in use by guest %s, which is being migrated to %s"
            .formatted(disk.described(), owner.guestName(), host(migration)));
  }

  /**
   * The failure for a guest that cannot migrate to this host, because an earlier migration of it is
   * not complete.
   */
  static LeaseFailure stillMigrating(Guest guest, Refusal migration) {
    if (migration.code() == ErrorCode.EBUSY) {
      // No other host is involved: this host is still settling the lease, as after a crash.
      return busy(
          "guest %s cannot be migrated to this host yet: %s; try again in a moment"
              .formatted(guest.name(), migration.message()));
    }
    return busy(
        ("the migration of guest %s to %s is not complete: its source has not given the disks up;"
                + " try again when \"leasehold why %s\" shows one host only")
            .formatted(guest.name(), host(migration), ShellWord.of(guest.name())));
  }

  private static String host(Refusal refusal) {
    return refusal
        .culprit()
        .flatMap(LeaseHolder::hostName)
        .map(name -> "host " + HostNames.displayName(name))
        .orElse("another host");
  }

  /** The failure for a migration that would copy a disk to a path whose lease the source holds. */
  static LeaseFailure copiedOntoItself(Refusal refusal, Planner planner) {
    return busy(
        refusal.message()
            + "; this migration copies storage, and would write over that disk while it is in use:"
            + " if both hosts share the disk, migrate without copying it"
            + hint(refusal, planner));
  }

  /** The failure for a migration whose destination would map the source's persistent memory. */
  static LeaseFailure memoryCopiedOntoItself(Refusal refusal, Planner planner) {
    return busy(
        refusal.message()
            + "; a migration copies persistent memory, and would write over that file while it is"
            + " in use: if both hosts share the file, shut the guest down to move it"
            + hint(refusal, planner));
  }

  private static LeaseFailure busy(String message) {
    return new LeaseFailure(LeaseFailure.Kind.BUSY, message);
  }

  /** The failure for a refused conversion or registration of {@code subject}. */
  static LeaseFailure of(String subject, LeaseException e) {
    String message = LeaseFailure.describe(subject, e);
    return isBusy(e.code()) ? busy(message) : notBusy(message, e.code());
  }

  private static boolean isBusy(ErrorCode code) {
    return code.isInUse() || code == ErrorCode.EUCLEAN;
  }
}
