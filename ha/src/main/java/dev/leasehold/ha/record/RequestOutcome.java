// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.ondisk.ShellWord;
import java.util.ArrayList;
import java.util.IllegalFormatException;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * One result of a {@link Request}. It is stored as a code with details, and the command that shows
 * it makes the sentence. Immutable.
 *
 * @param details the names and numbers in the sentence of the code, or texts of another origin
 * @param cause why a guest stays or moves cold, which the sentence has after its details
 */
public record RequestOutcome(Code code, List<String> details, Optional<MoveCause> cause) {
  /** The outcomes that leave a guest in a state which only {@code leasehold why} can tell. */
  private static final Set<Code> EXPLAINED_BY_WHY =
      Set.of(
          Code.LEFT_PAUSED,
          Code.ENDED_IN_MOVE,
          Code.DIED_ON_ARRIVAL,
          Code.ARRIVAL_UNCONFIRMED,
          Code.DOWN);

  /** Copies the details. */
  public RequestOutcome {
    details = List.copyOf(details);
  }

  /** What an outcome means for the command. */
  public enum Severity {
    INFO,
    /** Something is wrong, but the request may succeed all the same. */
    WARNING,
    /** The request has not done all that it was to do. */
    FAILURE
  }

  /** The kinds of outcome. Unless its sentence shows otherwise, the first detail is a guest. */
  public enum Code {
    MIGRATED(Severity.INFO, "guest %s migrated to %s"),
    MOVED_COLD(Severity.INFO, "guest %s moved cold to %s%s, because %s"),
    FETCHED(Severity.INFO, "guest %s moved from %s to %s, and was not started"),
    STARTED(Severity.INFO, "guest %s was started on %s"),
    STOPPED(Severity.INFO, "guest %s was stopped on %s"),
    STAYS_STOPPED(Severity.INFO, "guest %s is recorded as stopped, and no host restarts it"),
    FORGOTTEN(
        Severity.INFO,
        "guest %s is forgotten: no host starts it until you have started it by hand. Its UEFI"
            + " variables and TPM state, if it has any, are kept."),
    DISKS_FORGOTTEN(
        Severity.INFO,
        "guest %s last used %s. A definition with other images is no longer refused, on any host,"
            + " and its start gives up the data that only these have."),
    RECORDED_FIRMWARE(
        Severity.INFO,
        "If guest %s is started on %s within an hour, it gets the UEFI variables and the TPM state"
            + " in its record. That start OVERWRITES this host's files, and DISCARDS all that the"
            + " guest has changed in them, on any host, since the record was written."),
    LOCAL_FIRMWARE(
        Severity.INFO,
        "If guest %s is started on %s within an hour, it gets this host's UEFI variables and TPM"
            + " state, or empty ones if this host has none. That start DISCARDS the state in the"
            + " guest's record, and any newer state on another host."),
    PLACED_FIRMWARE(
        Severity.INFO,
        "If guest %s is started on %s within an hour, it gets the UEFI variables or the TPM state"
            + " that somebody has placed there, and its newest state for the rest. That start"
            + " DISCARDS what the guest's record has instead of the placed files."),
    FIRMWARE_AT_RISK(
        Severity.INFO,
        "A disk that is encrypted with a key in the TPM, as by BitLocker, may then need its"
            + " recovery key. Nothing is discarded until you start the guest, and the choice ends"
            + " if the guest runs anywhere before that."),
    RUNS_ALREADY(Severity.INFO, "guest %s runs on %s already"),
    HAS_LEFT(Severity.INFO, "guest %s no longer runs on %s"),
    HOST_EMPTY(Severity.INFO, "Host %s is empty."),
    NO_HOME(
        Severity.INFO,
        "Guest %s has no record, and so no home. To bring it back, run on %s: leasehold migrate %s"
            + " %s"),
    WOULD_MIGRATE(Severity.INFO, "guest %s would migrate to %s%s"),
    WOULD_MOVE_COLD(Severity.INFO, "guest %s would move cold to %s%s, because %s"),
    WOULD_FETCH(Severity.INFO, "guest %s would move from %s to %s, and would not be started"),
    WOULD_BE_EMPTY(
        Severity.INFO,
        "Host %s would be empty, unless libvirt refuses a migration. Nothing was changed."),
    CANCELLING(Severity.INFO, "the work on %s is being cancelled"),
    WISH_WITHDRAWN(
        Severity.INFO,
        "nothing waits for the shutdown of guest %s any more. It was told to shut down; if it still"
            + " does so, it stays off"),
    NOTICE(Severity.INFO, "%s"),

    CONNECTION_FAILS(Severity.WARNING, "%s\nTo mend that, %s"),
    NO_RETURN(Severity.WARNING, "guest %s could not come back from %s to %s: %s"),
    PORT_TAKEN(
        Severity.WARNING,
        "guest %s has lost port %s of its display, which another guest on %s has; \"virsh"
            + " domdisplay\" there shows its new port"),
    OVERCOMMITS(Severity.WARNING, "guest %s: %s"),
    TARGET_DRAINED(
        Severity.WARNING,
        "guest %s has gone to %2$s, which was drained meanwhile; run again: leasehold drain %2$s"),
    STOP_UNRECORDED(
        Severity.WARNING,
        "the other hosts do not know yet that guest %s is to stop, because its record cannot be"
            + " written\n"
            + "If its host dies before the guest has shut down, the guest may be restarted. See"
            + " \"leasehold status\"."),
    SNAPSHOTS_PARKED(
        Severity.WARNING,
        "the snapshots of guest %s are not listed yet\n"
            + "The daemon of its host restores them. If libvirt refuses one, the log there names a"
            + " copy of the list."),
    CHECKPOINTS_LOST(Severity.WARNING, "guest %s has moved, but %s"),
    STAYS_DEFINED(
        Severity.WARNING,
        "guest %s has moved, but stays defined on %s%s, because %s\n"
            + "Never delete it there with its storage. To remove only the definition: virsh"
            + " undefine --keep-nvram --keep-tpm %s"),

    STAYS(Severity.FAILURE, "guest %s stays: %s"),
    STAYS_ON(Severity.FAILURE, "guest %s stays on %s: %s"),
    WOULD_STAY(Severity.FAILURE, "guest %s would stay: %s"),
    LEFT_PAUSED(Severity.FAILURE, "guest %s is left paused, and has not been seen to arrive: %s"),
    ENDED_IN_MOVE(Severity.FAILURE, "guest %s has ended on %s while it moved"),
    DIED_ON_ARRIVAL(
        Severity.FAILURE,
        "guest %s has DIED or halted on %s after its move, so that host gets no further guest"),
    ARRIVAL_UNCONFIRMED(
        Severity.FAILURE, "guest %s has left for %s, but that host has not confirmed that it runs"),
    TAKEN_BACK(
        Severity.FAILURE,
        "guest %s was not moved: %s has not started it, so it was restarted on %s; the log of the"
            + " daemon on %2$s says why"),
    DOWN(Severity.FAILURE, "guest %s was shut down for its move, and is DOWN"),
    NOT_SHUT_DOWN(
        Severity.FAILURE,
        "guest %s has not shut down within %s minutes; if it does so later, it stays off. To"
            + " destroy it: leasehold stop --force %s"),
    MOVES_LATER(
        Severity.FAILURE,
        "guest %s has not shut down within %s minutes; when it does, it is started on %s. To call"
            + " that off: leasehold migrate --cancel %s"),
    SHUTDOWN_CANCELLED(
        Severity.FAILURE,
        "the request for guest %s was cancelled, but the guest was told to shut down; if it still"
            + " does so, it stays off"),
    STILL_SHUTTING_DOWN(
        Severity.FAILURE,
        "guest %s was told to shut down, and has not done so yet; wait for that, or first run:"
            + " leasehold stop --cancel %s"),
    MOVES_ANYWAY(
        Severity.FAILURE,
        "guest %s was told to shut down for its move already, and is started again when it has done"
            + " so. To keep it off instead: leasehold stop %s"),
    REPLACED(Severity.FAILURE, "the request for guest %s was replaced by a later stop"),
    NOT_STARTED(Severity.FAILURE, "guest %s was not started on %s: %s"),
    NOT_STOPPED(Severity.FAILURE, "guest %s was not stopped: %s"),
    UNCHANGED(Severity.FAILURE, "nothing was changed for guest %s, because %s"),
    HANGS(
        Severity.FAILURE,
        "guest %s was given up, because its disks or the libvirt of %s do not answer; see"
            + " \"leasehold status\""),
    BUSY(
        Severity.FAILURE,
        "guest %s is being moved, started or stopped already; try again when that has ended"),
    INTERRUPTED(
        Severity.FAILURE,
        "the daemon of %s was restarted while it worked on this; see \"leasehold guests\", and try"
            + " again"),
    FAULT(Severity.FAILURE, "the daemon of %s cannot continue: %s; see \"leasehold status\""),
    EXPIRED(
        Severity.FAILURE,
        "the request has reached %s too late, or after a reboot, so nothing was done; try again"),
    NOTHING_TO_CANCEL(Severity.FAILURE, "%s has no such work under way"),
    HOST_NOT_EMPTY(Severity.FAILURE, "Host %s is NOT empty: it still has %s."),
    WOULD_KEEP(Severity.FAILURE, "Host %s would keep %s. Nothing was changed.");

    private final Severity severity;
    private final String sentence;

    Code(Severity severity, String sentence) {
      this.severity = severity;
      this.sentence = sentence;
    }

    /** Returns what an outcome with this code means for the command. */
    public Severity severity() {
      return severity;
    }

    /** Returns an outcome with this code. */
    public RequestOutcome of(String... details) {
      return new RequestOutcome(this, List.of(details), Optional.empty());
    }
  }

  /** Returns this outcome with a cause. */
  public RequestOutcome because(MoveCause why) {
    return new RequestOutcome(code, details, Optional.of(why));
  }

  /** Returns the outcome in words for people. It may quote libvirt, and has not been escaped. */
  public String message() {
    List<String> texts = new ArrayList<>(details);
    cause.map(MoveCause::message).ifPresent(texts::add);
    String sentence = fillIn(code, code.sentence, texts);
    return EXPLAINED_BY_WHY.contains(code) && !details.isEmpty()
        ? sentence + "; see \"leasehold why " + ShellWord.of(details.getFirst()) + "\""
        : sentence;
  }

  static String fillIn(Enum<?> code, String sentence, List<String> details) {
    try {
      return sentence.formatted(details.toArray());
    } catch (IllegalFormatException e) {
      return code + " " + details; // Another version has written this code with other details.
    }
  }

  Fields fields() {
    return MoveCause.put(new Fields().put("code", code).putAll("detail", details), cause);
  }

  static RequestOutcome of(Fields fields) throws DamagedRecordException {
    return new RequestOutcome(
        fields.get("code", Code::valueOf), fields.all("detail"), MoveCause.in(fields));
  }
}
