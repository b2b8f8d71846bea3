// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import java.util.List;
import java.util.Optional;

/**
 * Why a guest stays on its host, or moves cold. It is stored as a code with details, and only this
 * class puts it into words. Immutable.
 *
 * @param details the names and numbers in the clause of the code, or a text of another origin
 * @param next a further cause, such as why the guest cannot move cold either
 */
public record MoveCause(Code code, List<String> details, Optional<MoveCause> next) {
  /** Copies the details. */
  public MoveCause {
    details = List.copyOf(details);
  }

  /** The kinds of cause. */
  public enum Code {
    // ---- against any move ----
    PROCESS_GONE("it has just ended, moved or restarted"),
    NOT_RUNNING("it does not run on %s"),
    CANCELLED("its move was cancelled"),
    DISK_UNAVAILABLE(
        "it cannot use its disks, so it can neither migrate nor shut down; see leasehold why %s"),
    BACKUP("a backup of it is under way; try again when that has ended"),
    BLOCK_JOB("a block job is changing its disks; try again when that has ended"),
    OTHER_JOB(
        "libvirt is taking a snapshot or a dump of it, or is saving it; try again when that has"
            + " ended"),
    TRANSIENT_DISK(
        "libvirt does not migrate a guest with a transient disk, and a shutdown would discard the"
            + " data on that disk; shut the guest down yourself"),
    /** The detail names what binds the guest to its host, as the guest's record lists it. */
    BOUND("it has %s"),
    UNKNOWN_TARGET("no host of the cluster is called %s; \"leasehold status\" lists the hosts"),
    NO_CONNECTION(
        "the connection to %s fails; mend it, or add --restart to shut the guest down and start it"
            + " on another host"),
    /** The detail is the placement's summary of the obstacles that the hosts have published. */
    NO_TARGET("%s"),
    NO_CARRIER(
        "%s has no carrier on %s; to move the guest there all the same: leasehold migrate %s %2$s"),
    GUEST_LOST_THERE(
        "a moved guest is not known to run on %s; to move this guest there all the same:"
            + " leasehold migrate %s %1$s"),

    // ---- against a live migration ----
    RESTART_REQUESTED("you have asked for a restart"),
    UNPORTABLE_SNAPSHOTS(
        "a migration would lose snapshots that its record cannot hold, or that include its UEFI"
            + " variables"),
    SNAPSHOTS(
        "libvirt does not migrate a guest that has snapshots, and their list moves only with a"
            + " record of the guest"),
    PEER_MEMORY("QEMU does not migrate a guest whose <shmem> device lacks role='master'"),
    MEDIUM_MISSING("host %s lacks a CD that is in its drive"),
    /** The detail is the placement's summary of why the hosts cannot continue the guest's run. */
    ONLY_COLD("it cannot migrate live: %s"),
    TARGET_DRAINED("host %s is being drained too"),
    /** The second detail is the error of libvirt or of the system. */
    MIGRATION_FAILED("the migration to %s failed: %s"),
    /** The second detail is the error of libvirt or of QEMU. */
    DEFINITION_REFUSED("libvirt on %s refuses its definition, and would not start it either: %s"),
    MIGRATION_CUT_OFF("the migration to %s failed: it was cut off"),
    NO_PROGRESS(
        "the migration to %s failed: it was given up after %s minutes without progress; try again"
            + " when the guest is less busy, or shut it down"),

    // ---- against a cold move ----
    COLD_NOT_ALLOWED("to shut it down and start it elsewhere, add --cold"),
    /** The guest cannot move cold. {@link MoveCause#next} has the reason. */
    NOT_COLD("it cannot be moved cold"),
    PAUSED("it is paused, and so cannot shut down"),
    NO_RECORD(
        "it has no record from which another host could start it; shut it down, and move it by"
            + " hand"),
    RECORD_OUTDATED("its record does not name its present disks yet"),
    RECORD_UNWRITABLE("its record cannot be written; see \"leasehold status\""),
    /** The detail is the veto, the doubt or the fault of an image that may prevent the start. */
    START_IN_DOUBT("%s"),
    /** The detail is libvirt's error. */
    SHUTDOWN_REFUSED("%s");

    private final String clause;

    Code(String clause) {
      this.clause = clause;
    }

    /** Returns a cause with this code. */
    public MoveCause of(String... details) {
      return new MoveCause(this, List.of(details), Optional.empty());
    }
  }

  /** Returns this cause, followed by another one. */
  public MoveCause and(MoveCause last) {
    return new MoveCause(code, details, Optional.of(next.map(it -> it.and(last)).orElse(last)));
  }

  /** Returns this cause and the further ones as a clause for people. */
  public String message() {
    String separator = code == Code.NOT_COLD ? ": " : "; ";
    return RequestOutcome.fillIn(code, code.clause, details)
        + next.map(it -> separator + it.message()).orElse("");
  }

  /** Stores a cause, if there is one, among the fields of its owner. */
  public static Fields put(Fields owner, Optional<MoveCause> cause) {
    return owner.putItems("cause", cause.map(MoveCause::fields).stream().toList());
  }

  private Fields fields() {
    return put(new Fields().put("code", code).putAll("detail", details), next);
  }

  /** Reads what {@link #put} has stored. */
  public static Optional<MoveCause> in(Fields owner) throws DamagedRecordException {
    List<Fields> items = owner.items("cause");
    if (items.isEmpty()) {
      return Optional.empty();
    }
    Fields cause = items.getFirst();
    return Optional.of(
        new MoveCause(cause.get("code", Code::valueOf), cause.all("detail"), in(cause)));
  }
}
