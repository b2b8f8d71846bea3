// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.fault.Remedy;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.Printable;
import dev.leasehold.libvirt.leases.OldCopy;
import dev.leasehold.ondisk.ShellWord;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Makes sentences of problems, for the terminal, the status page, events and the log. No other
 * class puts a problem into words, and no code may decide anything by these sentences.
 */
public final class ProblemText {
  /** The label of a line that says that guests are in danger, or that none can be started. */
  public static final String NOT_PROTECTED = "NOT PROTECTED: ";

  /**
   * The remedy for a daemon that does not answer. On a starved host, its successor comes too late.
   */
  public static final String SPARE_SLOW_DAEMON =
      "check its log (journalctl -u leasehold) and the load of this host; do not restart it on an"
          + " overloaded host, because it may still renew the leases, and its successor may be too"
          + " late";

  private static final String UNKNOWN_TIME = "an unknown time";

  private static final String CHECK_STORAGE = "check the storage now";

  private static final String CHECK = "leasehold check";
  private static final String LOG = "journalctl -u leasehold";

  private ProblemText() {}

  /**
   * The two parts of a problem's sentence, and the punctuation between them.
   *
   * @param remedy {@link Remedy#NONE} if the cause in the message says what to do
   */
  private record Words(String message, String separator, Remedy remedy) {
    Words(String message, Remedy remedy) {
      this(message, "; ", remedy);
    }

    Words(String message, String advice) {
      this(message, Remedy.of(advice));
    }

    Words(String message) {
      this(message, Remedy.NONE);
    }

    String sentence() {
      return remedy.equals(Remedy.NONE) ? message : message + separator + remedy.text();
    }
  }

  /**
   * A line of {@code status}, which is safe to print.
   *
   * @param problem the first of the problems that the line tells of
   * @param sentence the line without its label
   */
  public record Line(Problem problem, String sentence) {
    /** Returns the sentence, preceded by the label of its severity. */
    public String labelled() {
      return label(problem) + sentence;
    }
  }

  /** Returns the words in capitals that precede an alarm, unless its message has such words. */
  public static String label(Problem problem) {
    return switch (problem.severity()) {
      case NOTICE, WARNING -> "";
      case UNKNOWN -> "NOT KNOWN: ";
      case CRITICAL ->
          switch (problem.kind()) {
            case RESET_COMING, LEASE_LOST, LEASE_AT_RISK -> "";
            case STORAGE_OUTAGE -> "STORAGE OUTAGE: ";
            case STORAGE_FULL -> "STORAGE FULL: ";
            default -> problem.kind().isDowntime() ? "GUESTS DOWN: " : NOT_PROTECTED;
          };
    };
  }

  /**
   * Returns a line for each problem in the given order, except that all guests without leases share
   * the line of the first such guest.
   */
  public static List<Line> lines(List<Problem> problems) {
    List<Problem> withoutLeases =
        problems.stream().filter(it -> it.kind() == ProblemKind.GUEST_WITHOUT_LEASES).toList();
    List<Line> lines = new ArrayList<>();
    for (Problem problem : problems) {
      if (problem.kind() != ProblemKind.GUEST_WITHOUT_LEASES) {
        lines.add(new Line(problem, oneLine(sentence(problem))));
      } else if (problem.equals(withoutLeases.getFirst())) {
        lines.add(
            new Line(
                problem, oneLine(reportedBy(problem) + withoutLeases(withoutLeases).sentence())));
      }
    }
    return lines;
  }

  /** Joins the lines of a message, a remedy or a sentence, and escapes its control characters. */
  public static String oneLine(String text) {
    return Printable.line(text.strip().replace("\n", "; "));
  }

  /** Says what is wrong, why, and what to do. Control characters of the fields are not escaped. */
  public static String sentence(Problem problem) {
    return words(problem).sentence();
  }

  /** Says what is wrong, and why. Control characters of the fields are not escaped. */
  public static String message(Problem problem) {
    return words(problem).message();
  }

  /**
   * Says what to do, and on which host. Where the advice is part of the cause, the remedy is the
   * command that tells more, which {@link #sentence} leaves out.
   */
  public static Remedy remedy(Problem problem) {
    Remedy remedy = words(problem).remedy();
    if (remedy.equals(Remedy.NONE)) {
      Remedy details = Remedy.of("for details, run");
      String guest = problem.get(Field.GUEST);
      remedy =
          problem.kind().isDowntime() && !guest.isEmpty()
              ? details.run("leasehold why", guest)
              : details.run(CHECK).run(LOG);
    }
    // The remedy for a connection names each of its two hosts itself.
    return problem.reporter().isPresent() && problem.kind() != ProblemKind.MIGRATION_FAILS
        ? remedy.on(problem.reporter().get())
        : remedy;
  }

  /**
   * Says in one line what is wrong.
   *
   * @param alike the problems of one incident that have the same kind; at least one
   */
  public static String summary(List<Problem> alike) {
    Problem first = alike.getFirst();
    if (first.kind() == ProblemKind.GUEST_WITHOUT_LEASES) {
      return oneLine(reportedBy(first) + withoutLeases(alike).message());
    }
    if (first.kind() == ProblemKind.DISK_UNAVAILABLE && alike.size() > 1) {
      HolderNames guests = new HolderNames();
      alike.stream().map(Problem::subject).distinct().forEach(guests::addGuest);
      return oneLine(
          guests.describe("cannot use its disks on ", "cannot use their disks on ")
              + first.get(Field.STORAGE));
    }
    boolean areSeveral = first.kind() == ProblemKind.GUEST_HALTED && alike.size() > 1;
    return oneLine((areSeveral ? alike.size() + " guests are halted; " : "") + message(first));
  }

  /** Names the host that "this host" means in the words of a problem that another host found. */
  private static String reportedBy(Problem problem) {
    return problem.reporter().map(host -> "on " + host + ": ").orElse("");
  }

  /** A problem's own remedy replaces that of its kind, unless the latter quotes it. */
  private static Words words(Problem problem) {
    Words usual = wordsOfKind(problem);
    String remedy = problem.get(Field.REMEDY);
    boolean isQuoted =
        problem.kind() == ProblemKind.IMAGE_DENIED || problem.kind() == ProblemKind.OTHER;
    String message = reportedBy(problem) + usual.message();
    return remedy.isEmpty() || isQuoted
        ? new Words(message, usual.separator(), usual.remedy())
        : new Words(message, remedy);
  }

  private static Words wordsOfKind(Problem problem) {
    String guest = problem.get(Field.GUEST);
    String host = problem.get(Field.HOST);
    String file = problem.get(Field.FILE);
    String store = problem.get(Field.STORE);
    String cause = problem.get(Field.CAUSE);
    if (problem.kind() == ProblemKind.STORAGE_OUTAGE && problem.get(Field.UNTIL).isEmpty()) {
      return new Words(cause, CHECK_STORAGE);
    }
    return switch (problem.kind()) {
      case STORAGE_SPLIT ->
          new Words(
              "STORAGE SPLIT: host %s has renewed its lease in %s, but this host does not see that: the two write to different replicas. Guests keep running, but none is started and no host is fenced"
                  .formatted(host, store),
              ". ",
              Remedy.of(
                  "Do not resynchronize the storage or fence that host yet, because either discards"
                      + " the writes of one host; follow storage_split in troubleshooting.md"));
      case RESET_COMING ->
          new Words(
              "THIS HOST IS RESET at %s at the latest, and nothing can stop that"
                  .formatted(time(problem, Field.UNTIL)),
              ": ",
              Remedy.of("move its guests to other hosts, with virsh migrate or with")
                  .run("leasehold drain"));
      case LEASE_LOST -> new Words(lost(problem) + cause + where(problem), CHECK_STORAGE);
      case LEASE_AT_RISK, RENEWAL_FAILED ->
          new Words("AT RISK: " + cause + where(problem), CHECK_STORAGE);
      case JOIN_FAILED ->
          new Words(
              (problem.isAlarming() ? "no guest" : "no other guest")
                  + " can be started: "
                  + StoreText.reworded(cause));
      case NOT_READY -> new Words("NOT READY: " + cause + where(problem));
      case STORE_MISSING ->
          new Words(
              "no guest can be started: " + cause + where(problem),
              "mount the directory again; if its files are lost, end all guests that have leases"
                  + " there, on all hosts");
      case STORAGE_SLOW ->
          new Words(
              "the storage is slow: a read takes more than a few seconds", "check the storage");
      case NO_WATCHDOG ->
          new Words(
              "NO WATCHDOG resets this host if its storage fails and a guest hangs, which may then"
                  + " write over another host's data",
              Remedy.of("find the cause and its remedy").run(CHECK));
      case GUEST_WITHOUT_LEASES -> withoutLeases(List.of(problem));
      case DISK_WITHOUT_LEASE ->
          new Words(
              "guest %s writes to the disk behind %s, which can have no lease, because nothing says which storage it is"
                  .formatted(guest, cause),
              "define that storage as a <disk> with a path, or give the guest a <lease> element. If"
                  + " it has a path that no other host reaches, add that to local_directories in"
                  + " leasehold.conf");
      case HOST_UNPROTECTED ->
          new Words(
              "libvirt on host %s starts guests without leases, even guests that run on other hosts"
                  .formatted(host),
              Remedy.of("start no guest there, and fix what this command finds there").run(CHECK));
      case HOST_IGNORES_LEASE ->
          new Words(
              "guest %s has a network disk, and host %s could start it a second time, because it takes no leases for such disks"
                  .formatted(guest, host),
              "replace libvirt's sanlock plugin there by Leasehold with lock_manager = \"lockd\"");
      case SPLIT_BRAIN ->
          new Words(
              "SPLIT BRAIN: guest %s runs on this host, but %s. Both may be writing to the disk"
                  .formatted(guest, cause),
              ": ",
              Remedy.of(
                      "end one of them now, which discards its memory, and then check the disk. To"
                          + " end this one, run on its host")
                  .run("virsh suspend", guest)
                  .run(OldCopy.command(guest)));
      case GUEST_LACKS_LEASE ->
          new Words(
              "guest %s lacks a lease: %s".formatted(guest, cause),
              "do not start it on another host");
      case GUEST_LEASES_LIMITED ->
          new Words(
              "guest %s has its leases only while its CPUs run, because %s".formatted(guest, cause),
              "do not start it on another host while it has a process here");
      case HOLDER_STUCK ->
          new Words(
              problem.get(Field.HOLDER) + " does not end",
              "only its end or a reset of this host frees its leases");
      case HOST_ID_CONFLICT ->
          new Words(
              "the record of this host's id was overwritten" + where(problem),
              "check that no two hosts have the same host id, and that nobody has initialized the"
                  + " lockspace");
      case HOST_SILENT ->
          new Words(
              "host %s is unresponsive: its heartbeat on the storage has stopped%s"
                  .formatted(host, where(problem)),
              "check that host, and its path to the storage");
      case FENCE_FAILED ->
          new Words(cause, "check that host, and confirm it as fenced only if its power is off");
      case DUPLICATE_UUID -> new Words("guest %s is a copy: %s".formatted(guest, cause));
      case NAMESAKE ->
          new Words(
              "guest %s is defined a second time, with the same disks: %s".formatted(guest, cause),
              "do not start it here, never delete it with its storage, and correct the playbook"
                  + " that has defined it. Leasehold puts this definition aside when it brings"
                  + " the guest here");
      case NAMESAKE_HAS_RUN ->
          new Words(
              "two guests with the name %s have run on the same disks: %s".formatted(guest, cause),
              "check the data, shut the wrong guest down, and remove it on its host with \"virsh"
                  + " undefine --keep-nvram --keep-tpm UUID\", or with \"leasehold guests UUID"
                  + " --forget\" if that host is gone");
      case LATE_WRITES ->
          problem.time(Field.UNTIL).isPresent()
              ? new Words(
                  "%s; this host is reset at %s unless those writes are ruled out before then"
                      .formatted(lateWrites(problem), time(problem, Field.UNTIL)),
                  CHECK_STORAGE)
              : new Words(
                  lateWrites(problem)
                      + ", also when another host has the lease: there is no watchdog that resets"
                      + " this host in time",
                  ". ",
                  Remedy.of("Power it off before its guests are started elsewhere"));
      case GUEST_DOWN ->
          new Words("guest %s, %s, is DOWN: %s".formatted(guest, describeLoss(problem), cause));
      case GUEST_NOT_SHUT_DOWN ->
          new Words(
              "guest %s on host %s has not shut down: %s"
                  .formatted(guest, problem.get(Field.HOST), cause));
      case GUEST_HALTED -> new Words("guest %s is halted, because %s".formatted(guest, cause));
      case DISK_UNAVAILABLE ->
          new Words(
              "guest %s cannot use its disk %s: %s".formatted(guest, file, cause), CHECK_STORAGE);
      case IMAGE_DENIED ->
          new Words(
              "guest %s gets I/O errors, because the owner or the mode of its image %s has changed"
                  .formatted(guest, file),
              new Remedy(
                  "run this, on the file server if that squashes root",
                  Optional.empty(),
                  Optional.ofNullable(problem.fields().get(Field.REMEDY))));
      case IMAGE_REMOVED ->
          new Words(
              "the image %s of guest %s was removed, renamed or replaced, so the guest's data may be lost when it stops"
                  .formatted(file, guest),
              "do not stop it, but rename the original back, or back the guest up from inside");
      case RULE_BROKEN ->
          new Words(
              "guest %s runs on %s, although %s".formatted(guest, host, cause), mendRule(problem));
      case NO_CARRIER ->
          new Words(
              "%s of host %s has no carrier, so guests there cannot reach that network"
                  .formatted(cause, host),
              "check its cable and its switch port");
      case GUESTS_DOWN -> new Words("host " + host + " " + cause);
      case HOST_DRAINED ->
          new Words(
              cause.isEmpty()
                  ? "host %s is drained, and takes no guests".formatted(host)
                  : "host %s takes no new guests, but %s".formatted(host, cause),
              Remedy.of("after its maintenance, run there").run("leasehold drain --end"));
      case HOST_OFFLINE ->
          new Words(
              "host %s is offline, and was last seen at %s"
                  .formatted(
                      host,
                      problem.time(Field.SINCE).map(ClockTime::withDate).orElse(UNKNOWN_TIME)),
              Remedy.of("bring that host back")
                  .onlyIf("it is gone for good")
                  .run("leasehold retire", host));
      case DEFINITION_NOT_KEPT ->
          new Words(
              "guest %s would not fail over if this host died: its definition cannot be saved in %s: %s"
                  .formatted(guest, store, cause),
              "once that is fixed, the daemon saves it by itself");
      case RECORD_INCOMPLETE ->
          new Words(
              "guest %s would lose something in a failover or a restart: %s"
                  .formatted(guest, cause),
              "if the guest needs that, keep a copy of its definition and its files");
      case GUEST_RECORD_DAMAGED ->
          new Words(
              file + " is refused: " + cause + ". This host does not start its guest by itself",
              "start that guest with virsh, and only on the host where it ran last, because no"
                  + " outdated definition is recognised now. Or move the file out of the store;"
                  + " keep it, because it may have the only copy of UEFI variables or TPM state");
      case HOST_LOSS_NOT_COVERED ->
          new Words(
              "if host %s died now, these HA guests %s not fail over: %s"
                  .formatted(host, cause.isEmpty() ? "would" : "might", problem.get(Field.HOLDER)),
              Remedy.of("to see why, run").run(CHECK));
      case HOST_WITHOUT_HA ->
          new Words(
              "host %s keeps no records, so its guests do not fail over and it takes none: %s"
                  .formatted(host, cause),
              Remedy.of("run there").run(CHECK));
      case HOST_UNFIT ->
          new Words("host %s takes no guests in a failover or a drain: %s".formatted(host, cause));
      case MIGRATION_FAILS ->
          new Words(
              cause + " (as of the last try, which is repeated every five minutes)",
              problem.remedy());
      case FAILOVER_FAILS ->
          new Words(
              "failover does not work: " + cause,
              Remedy.of("to see which guests are affected, run").run(CHECK));
      case STORAGE_OUTAGE ->
          new Words(
              (problem.isUnreachable()
                      ? "the storage of %s is away for all hosts, and has not answered since %s;"
                          + " the guests keep running, but %s"
                      : "the storage of %s has not answered since %s; the guests of this host keep"
                          + " running, but %s")
                  .formatted(store, since(problem), stopTimes(problem)),
              "bring the storage back");
      case STORAGE_FULL ->
          new Words(
              "the storage of %s is full, so %s renew its leases; guests %s"
                  .formatted(
                      store,
                      problem.isUnreachable() ? "no host can" : "this host cannot",
                      stopTimes(problem)),
              "free some space there now, or raise the quota");
      case STORAGE_NEARLY_FULL ->
          new Words(
              "the storage of %s is running out of space: %s".formatted(store, cause),
              "free some space there, because a full ZFS or Btrfs stops all guests");
      case OUTAGE_NOT_SURVIVED ->
          new Words(
              host.isEmpty()
                  ? "an outage of the storage of %s would stop the guests: %s"
                      .formatted(store, cause)
                  : "a split of the storage of %s may go undetected: %s".formatted(store, cause));
      case STORE_NOT_SHARED ->
          new Words(
              cause,
              "set disk_lease_dir in leasehold.conf to a directory that all hosts share, or to"
                  + " another one if this host is alone");
      case LEASES_HIDDEN ->
          new Words(
              cause + ", but guest " + guest + " has a disk on storage that hosts share",
              "set disk_lease_dir in leasehold.conf to a directory there, the same on all hosts");
      case LIBVIRT_UNPROTECTED,
          LIBVIRT_DENIED,
          STORAGE_UNSUITABLE,
          MOUNT_OPTIONS_MISSING,
          NO_ROOM_FOR_LEASES,
          SETUP_FLAW ->
          new Words(cause);
      case SETTINGS_PENDING ->
          new Words(
              "the cluster's %s has changed; %s"
                  .formatted(problem.get(Field.SETTINGS).replace(" ", " and "), cause));
      case SETTING_NOT_APPLIED ->
          new Words(
              "the new %s is not in effect, and the daemon still uses %s%s"
                  .formatted(
                      problem.get(Field.SETTINGS),
                      problem.get(Field.VALUE),
                      cause.isEmpty() ? "" : " (" + cause + ")"),
              Remedy.of("to apply it, shut down or move this host's guests, then")
                  .run("systemctl stop leasehold && systemctl start leasehold"));
      case LIBVIRT_SOCKET_LOST -> new Words("no guest can be started: " + cause);
      case SERVICE_UNAVAILABLE ->
          new Words(
              "the daemon runs without %s, and tries again: %s"
                  .formatted(problem.get(Field.SERVICE), cause),
              "once that is fixed, the daemon needs no restart");
      case CONFIGURATION_IGNORED ->
          new Words(
              "the configuration is ignored since %s, and the daemon keeps using the last valid one: %s"
                  .formatted(since(problem), cause),
              "correct the file, which the daemon then reads by itself");
      case CONFIGURATION_PENDING -> new Words("the configuration is valid again: " + cause);
      case JOURNAL_UNWRITABLE ->
          new Words(
              "no other guest can be started: " + cause,
              "check that its file system is writable and has free space");
      case NOTIFY_FAILS ->
          new Words(
              "a notification has failed (" + cause + "), so alarms may reach nobody",
              Remedy.of("to see why, run as root").run("leasehold test-notify"));
      case DAEMON_ENDING ->
          new Words(
              "the daemon %s at %s, and keeps running for %s"
                  .formatted(cause, since(problem), problem.get(Field.HOLDER)));
      case DAEMON_DOWN -> new Words(cause, Remedy.of("start it").run("systemctl start leasehold"));
      case DAEMON_UNREACHABLE -> new Words("the daemon of this host cannot be queried: " + cause);
      case STORE_UNREADABLE -> new Words(cause, "check the storage of the lease directory");
      case LEASES_UNREAD ->
          new Words(
              "guests may be down: not all leases have been read yet",
              "\"leasehold status\" reads them all");
      case GUESTS_STOPPED, RECORD_FAILS, FOREIGN_FILES, JOURNAL_LOST, OTHER -> new Words(cause);
    };
  }

  /**
   * Gives both bounds, because the later one holds only while the other hosts renew their promises.
   */
  private static String stopTimes(Problem problem) {
    // Only a host that renews can want the disks, and so refuse a promise.
    if (problem.isUnreachable() && problem.time(Field.EARLIEST).isPresent()) {
      return "are stopped if that lasts until " + time(problem, Field.UNTIL);
    }
    String latest = "are stopped at " + time(problem, Field.UNTIL) + " at the latest";
    if (problem.get(Field.EARLIEST).equals(problem.get(Field.UNTIL))) {
      return latest;
    }
    return problem.time(Field.EARLIEST).isPresent()
        ? "may have to be stopped as early as " + time(problem, Field.EARLIEST) + ", and " + latest
        : "may have to be stopped at any time, and " + latest;
  }

  /**
   * Returns the remedy of confirming a host as fenced, which frees its disks sooner.
   *
   * @param operand the host as {@link ShellWord#ofHost} names it
   */
  public static Remedy confirmFenced(String operand) {
    return Remedy.NONE.onlyIf("you know that it is off").run("leasehold fenced", operand);
  }

  private static String lost(Problem problem) {
    return problem
        .time(Field.SINCE)
        .map(at -> "LEASES LOST since " + ClockTime.of(at, Instant.now()) + ": ")
        .orElse("LEASES LOST: ");
  }

  /** Names the lockspace of a problem, unless it is that of this host's lease store. */
  private static String where(Problem problem) {
    String name = problem.get(Field.LOCKSPACE);
    if (name.isEmpty()) {
      return "";
    }
    return StoreAddress.isStore(name)
        ? " (in " + problem.get(Field.STORE) + ")"
        : " (lockspace " + name + ")";
  }

  /** Says that a problem has ended. It needs only the kind and the fields of the subject. */
  public static String end(Problem problem) {
    return reportedBy(problem) + endOfKind(problem);
  }

  private static String endOfKind(Problem problem) {
    String subject = problem.subject();
    String in = subject.isEmpty() ? "" : " in " + subject;
    String lockspace = problem.get(Field.LOCKSPACE);
    if (!lockspace.isEmpty() && !StoreAddress.isStore(lockspace)) {
      return "the problem %s is over, or this host no longer uses lockspace %s"
          .formatted(problem.kind().text(), lockspace);
    }
    return switch (problem.kind()) {
      case RENEWAL_FAILED, LEASE_AT_RISK, STORAGE_OUTAGE ->
          "this host renews its leases" + in + " again";
      case JOIN_FAILED -> "guests of this host can get leases" + in + " again";
      case LEASE_LOST ->
          "guests of this host can get leases%s again; those that are not restarted automatically stay stopped until you start them"
              .formatted(in);
      case STORAGE_FULL, STORAGE_NEARLY_FULL ->
          "the storage of " + subject + " has free space again";
      case STORAGE_SPLIT -> "the split of the storage from host " + subject + " has ended";
      case NO_WATCHDOG -> "the warning that this host has no watchdog is over";
      case CONFIGURATION_IGNORED -> "the configuration is valid again";
      case SERVICE_UNAVAILABLE -> "the daemon no longer lacks " + subject;
      case LIBVIRT_UNPROTECTED -> "libvirt no longer starts guests without leases";
      case GUEST_WITHOUT_LEASES -> "guest " + subject + " no longer runs without leases";
      case GUEST_DOWN -> "guest " + subject + " no longer waits for a restart";
      case GUEST_NOT_SHUT_DOWN -> "the wait for the shutdown of guest " + subject + " is over";
      case GUEST_HALTED -> "guest " + subject + " is no longer halted";
      case RULE_BROKEN -> "guest " + subject + " no longer has to be moved for a rule";
      case DISK_UNAVAILABLE ->
          "guest " + subject + " can use its disks again, or no longer runs on that host";
      case HOST_SILENT -> "host " + subject + " is back, or was fenced or retired";
      case HOST_OFFLINE -> "host " + subject + " is back, or was retired";

      case HOST_LOSS_NOT_COVERED ->
          "host " + subject + " no longer runs HA guests that would not fail over";
      case HOST_UNFIT -> "host " + subject + " can take guests again";
      case HOST_DRAINED -> "host " + subject + " is no longer drained";
      default ->
          "the problem %s%s is over"
              .formatted(problem.kind().text(), subject.isEmpty() ? "" : " of " + subject);
    };
  }

  private static String describeLoss(Problem problem) {
    String host = "host " + problem.get(Field.HOST);
    return switch (problem.get(Field.END)) {
      case "exited", "unrecorded" -> "which ran on " + host;
      case "halted" -> "halted on " + host;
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

  private static Words withoutLeases(List<Problem> problems) {
    HolderNames guests = new HolderNames();
    problems.forEach(problem -> guests.addGuest(problem.get(Field.GUEST)));
    return new Words(
        guests.describe("runs", "run")
            + " here without leases, and can be started on other hosts at the same time",
        "fix what \"leasehold check\" finds. With lock_manager = \"lockd\" a guest then gets its"
            + " leases by itself; with libvirt's sanlock plugin it has to be restarted, and its"
            + " network disks get none");
  }

  private static String since(Problem problem) {
    return time(problem, Field.SINCE);
  }

  private static String time(Problem problem, Field field) {
    return problem.time(field).map(time -> ClockTime.of(time, time)).orElse(UNKNOWN_TIME);
  }

  private static Remedy mendRule(Problem problem) {
    if (problem.get(Field.VALUE).isEmpty()) {
      return Remedy.of("no host that would keep the rules can take it now; to see them, run")
          .run("leasehold ha");
    }
    Stream<String> options =
        Stream.of(problem.get(Field.OPTIONS).split(" ")).filter(it -> !it.isEmpty());
    Stream<String> move = Stream.of(problem.get(Field.GUEST), problem.get(Field.VALUE));
    return Remedy.of("move it")
        .run("leasehold migrate", Stream.concat(move, options).toArray(String[]::new));
  }
}
