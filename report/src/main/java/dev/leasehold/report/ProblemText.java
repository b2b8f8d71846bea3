// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.Printable;
import dev.leasehold.ondisk.ShellWord;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/**
 * Makes sentences of problems, for the terminal, the status page, events and the log. No other
 * class puts a problem into words, and no code may decide anything by these sentences.
 */
public final class ProblemText {
  /** The label of a line that says that guests are in danger, or that none can be started. */
  public static final String NOT_PROTECTED = "NOT PROTECTED: ";

  private static final String UNKNOWN_TIME = "an unknown time";

  private ProblemText() {}

  /**
   * A line of {@code status}, which is safe to print.
   *
   * @param problem the first of the problems that the line tells of
   * @param sentence the line without its label
   */
  public record Line(Problem problem, String sentence) {
    /** Returns the sentence, preceded by the label of its severity. */
    public String labelled() {
      Severity severity = problem.severity();
      return switch (severity) {
        case NOTICE, WARNING -> sentence;
        case UNKNOWN -> "NOT KNOWN: " + sentence;
        case CRITICAL ->
            switch (problem.kind()) {
              case STORAGE_OUTAGE -> "STORAGE OUTAGE: " + sentence;
              case STORAGE_FULL -> "STORAGE FULL: " + sentence;
              default -> NOT_PROTECTED + sentence;
            };
      };
    }
  }

  /**
   * Returns a line for each problem, except that all guests without leases share one line. That
   * line comes first, unless the storage has split.
   */
  public static List<Line> lines(List<Problem> problems) {
    List<Line> lines = new ArrayList<>();
    List<Problem> withoutLeases = new ArrayList<>();
    for (Problem problem : problems) {
      if (problem.kind() == ProblemKind.GUEST_WITHOUT_LEASES) {
        withoutLeases.add(problem);
      } else {
        lines.add(new Line(problem, Printable.line(sentence(problem).strip().replace("\n", "; "))));
      }
    }
    if (!withoutLeases.isEmpty()) {
      lines.addFirst(new Line(withoutLeases.getFirst(), withoutLeases(withoutLeases)));
    }
    lines.sort(Comparator.comparing(line -> line.problem().kind() != ProblemKind.STORAGE_SPLIT));
    return lines;
  }

  /** Says what is wrong, why, and what to do. Control characters of the fields are not escaped. */
  public static String sentence(Problem problem) {
    String guest = problem.get(Field.GUEST);
    String store = problem.get(Field.STORE);
    String cause = problem.get(Field.CAUSE);
    return switch (problem.kind()) {
      case STORAGE_SPLIT ->
          ("STORAGE SPLIT: host %s has renewed its lease in %s, but this host does not see that:"
               + " the two write to different replicas. Guests keep running, but none is started"
               + " and no host is fenced. Do not resynchronize the storage or fence that host yet,"
               + " because either discards the writes of one host; follow storage_split in the"
               + " runbook")
              .formatted(problem.get(Field.HOST), store);
      case GUEST_WITHOUT_LEASES -> withoutLeases(List.of(problem));
      case DISK_WITHOUT_LEASE ->
          ("guest %s writes to the disk behind %s, which can have no lease, because nothing says"
                  + " which storage it is; if no other host reaches that storage, add that path to"
                  + " local_directories in leasehold.conf, and otherwise give the guest a <lease>"
                  + " element")
              .formatted(guest, cause);
      case HOST_UNPROTECTED ->
          ("libvirt on host %s starts guests without leases, even guests that run on other hosts;"
                  + " start no guest there, and fix what \"leasehold check\" finds there")
              .formatted(problem.get(Field.HOST));
      case HOST_IGNORES_LEASE ->
          "guest %s has a network disk, and host %s could start it a second time, because it takes no leases for such disks; replace libvirt's sanlock plugin there by Leasehold with lock_manager = \"lockd\""
              .formatted(guest, problem.get(Field.HOST));
      case SPLIT_BRAIN ->
          ("SPLIT BRAIN: guest %s runs on this host, but %s. Both may be writing to the disk:"
                  + " end one of them now (here: kill -9 %s), then check the disk")
              .formatted(guest, cause, problem.get(Field.PID));
      case GUEST_LACKS_LEASE -> "guest %s lacks a lease: %s".formatted(guest, cause);
      case GUEST_LEASES_LIMITED ->
          ("guest %s has its leases only while its CPUs run, because %s; do not start it on another"
                  + " host while it has a process here")
              .formatted(guest, cause);
      case LATE_WRITES ->
          lateWrites(problem)
              + ", also when another host has the lease: there is no watchdog that resets this"
              + " host in time. Power it off before its guests are started elsewhere";
      case GUEST_DOWN -> "guest %s, %s, is DOWN: %s".formatted(guest, describeLoss(problem), cause);
      case GUEST_HALTED -> "guest %s is halted, because %s".formatted(guest, cause);
      case IMAGE_DENIED ->
          ("guest %s gets I/O errors, because the owner or the mode of its image %s has changed;"
                  + " run this, on the file server if that squashes root: %s")
              .formatted(guest, problem.get(Field.FILE), problem.get(Field.REMEDY));
      case IMAGE_REMOVED ->
          "the image %s of guest %s was removed, renamed or replaced, so the guest's data may be lost when it stops; do not stop it, but rename the image back, or back the guest up from inside"
              .formatted(problem.get(Field.FILE), guest);
      case NO_CARRIER ->
          "%s of host %s has no carrier, so guests there cannot reach that network; check its cable and its switch port"
              .formatted(cause, problem.get(Field.HOST));
      case FAILOVER_COMING ->
          !problem.get(Field.REMEDY).isEmpty()
              ? "host %s %s; the restart of %s begins at %s; %s"
                  .formatted(
                      problem.get(Field.HOST),
                      cause,
                      problem.get(Field.HOLDER),
                      time(problem, Field.UNTIL),
                      problem.get(Field.REMEDY))
              : "host %s %s; the failover of %s begins at %s, unless that host is back by then"
                  .formatted(
                      problem.get(Field.HOST),
                      cause,
                      problem.get(Field.HOLDER),
                      time(problem, Field.UNTIL));
      case HOST_DRAINED ->
          "host %s is drained, and takes no guests; after its maintenance, run there: leasehold drain --end"
              .formatted(problem.get(Field.HOST));
      case HOST_OFFLINE ->
          "host %s is offline since %s; bring it back, or if it is gone for good: leasehold retire %s"
              .formatted(
                  problem.get(Field.HOST),
                  problem.time(Field.SINCE).map(ClockTime::withDate).orElse(UNKNOWN_TIME),
                  ShellWord.of(problem.get(Field.HOST)));
      case DEFINITION_NOT_KEPT ->
          "guest %s would not fail over if this host died: its definition cannot be saved in %s: %s"
              .formatted(guest, store, cause);
      case RECORD_INCOMPLETE ->
          "guest %s would lose something in a failover or a restart: %s".formatted(guest, cause);
      case GUEST_RECORD_DAMAGED ->
          problem.get(Field.FILE)
              + " is refused: "
              + cause
              + ". This host does not start its guest by itself; start it by hand, or remove the"
              + " file";
      case HOST_LOSS_NOT_COVERED ->
          "if host %s died now, these HA guests would not fail over: %s; \"leasehold check\" says why"
              .formatted(problem.get(Field.HOST), problem.get(Field.HOLDER));
      case HOST_WITHOUT_HA ->
          ("host %s has no HA, so its guests do not fail over and it takes none: %s; run"
                  + " \"leasehold check\" there")
              .formatted(problem.get(Field.HOST), cause);
      case HOST_UNFIT ->
          "host %s can start no guest, so none fails over to it: %s"
              .formatted(problem.get(Field.HOST), cause);
      case FAILOVER_FAILS -> "failover does not work: " + cause;
      case STORAGE_OUTAGE ->
          "the storage of %s has not answered since %s; guests are kept until %s at most, because %s; bring the storage back"
              .formatted(store, since(problem), time(problem, Field.UNTIL), cause);
      case STORAGE_FULL ->
          "the storage of %s is full, so this host cannot renew its leases; guests are stopped at %s at the latest; free some space there now, or raise the quota"
              .formatted(store, time(problem, Field.UNTIL));
      case STORAGE_NEARLY_FULL ->
          "the storage of %s is running out of space: %s; free some space there, because a full ZFS or Btrfs stops all guests"
              .formatted(store, cause);
      case OUTAGE_NOT_SURVIVED ->
          problem.get(Field.HOST).isEmpty()
              ? "an outage of the storage of %s would stop the guests: %s".formatted(store, cause)
              : "a split of the storage of %s may go undetected: %s".formatted(store, cause);
      case STORE_NOT_SHARED ->
          cause
              + "; set disk_lease_dir in leasehold.conf to a directory that all hosts share, or to"
              + " another one if this host is alone";
      case LEASES_HIDDEN ->
          cause
              + ", but guest "
              + guest
              + " has a disk on storage that hosts share; set disk_lease_dir in"
              + " leasehold.conf to a directory there, the same on all hosts";
      case LIBVIRT_UNPROTECTED, LIBVIRT_DENIED, STORAGE_UNSUITABLE ->
          cause + "; " + problem.get(Field.REMEDY);
      case SETTINGS_PENDING ->
          "the cluster's %s has changed; %s"
              .formatted(problem.get(Field.SETTINGS).replace(" ", " and "), cause);
      case SETTING_NOT_APPLIED ->
          ("the new %s is not in effect, and the daemon still uses %s%s; to apply it, shut down or"
                  + " move this host's guests, then: systemctl stop leasehold && systemctl start"
                  + " leasehold")
              .formatted(
                  problem.get(Field.SETTINGS),
                  problem.get(Field.VALUE),
                  cause.isEmpty() ? "" : " (" + cause + ")");
      case LIBVIRT_SOCKET_LOST -> "no guest can be started: " + cause;
      case SERVICE_UNAVAILABLE ->
          "the daemon runs without " + problem.get(Field.SERVICE) + ", and tries again: " + cause;
      case CONFIGURATION_IGNORED ->
          "the configuration is ignored since "
              + since(problem)
              + ", and the daemon keeps using the last valid one: "
              + cause;
      case CONFIGURATION_PENDING -> "the configuration is valid again: " + cause;
      case JOURNAL_UNWRITABLE -> "no other guest can be started: " + cause;
      case DAEMON_ENDING ->
          "the daemon "
              + cause
              + " at "
              + since(problem)
              + ", and keeps running for "
              + problem.get(Field.HOLDER);
      case REPORT_UNAVAILABLE ->
          ("the daemon's report cannot be read at %s: %s; check its log (journalctl -u leasehold),"
                  + " or restart it: systemctl restart leasehold")
              .formatted(problem.get(Field.FILE), cause);
      case ADDITIONAL_STORES, RECORD_FAILS, FOREIGN_FILES, JOURNAL_LOST, OTHER -> cause;
    };
  }

  /**
   * Returns the sentence of {@link ProblemKind#LATE_WRITES} for a host whose watchdog resets it at
   * the given time.
   */
  public static String lateWritesUntilReset(Problem problem, String reset) {
    return lateWrites(problem)
        + "; this host is reset at "
        + reset
        + " unless those writes are ruled out before then";
  }

  private static String describeLoss(Problem problem) {
    String host = "host " + problem.get(Field.HOST);
    return switch (problem.get(Field.END)) {
      case "crashed" -> "whose QEMU has crashed on " + host;
      case "host_shutdown", "drained" -> "stopped for the maintenance of " + host;
      default -> "lost with " + host;
    };
  }

  private static String lateWrites(Problem problem) {
    String storage = problem.get(Field.STORAGE);
    return problem.get(Field.HOLDER)
        + " was stopped, but what it wrote may still reach "
        + (storage.isEmpty() ? "a disk" : storage);
  }

  private static String withoutLeases(List<Problem> problems) {
    HolderNames guests = new HolderNames();
    problems.forEach(problem -> guests.addGuest(problem.get(Field.GUEST)));
    return ("%s %s here without leases, and can be started on other hosts at the same time; fix"
            + " what \"leasehold check\" finds. With lock_manager = \"lockd\" a guest then gets"
            + " its leases by itself; with libvirt's sanlock plugin it has to be restarted, and"
            + " its network disks get none")
        .formatted(guests.describe(), guests.isSingular() ? "runs" : "run");
  }

  private static String since(Problem problem) {
    return time(problem, Field.SINCE);
  }

  private static String time(Problem problem, Field field) {
    return problem.time(field).map(time -> ClockTime.of(time, time)).orElse(UNKNOWN_TIME);
  }
}
