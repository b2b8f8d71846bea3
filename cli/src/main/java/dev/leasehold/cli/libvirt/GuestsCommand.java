// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import dev.leasehold.cli.cluster.Configuration;
import dev.leasehold.cli.cluster.GuestStores;
import dev.leasehold.cli.local.Audited;
import dev.leasehold.cli.local.VisibleEffect;
import dev.leasehold.cli.view.GuestTable;
import dev.leasehold.cli.view.StatusText;
import dev.leasehold.cli.view.View;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Bounds;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.ha.host.DiskSuccession;
import dev.leasehold.ha.host.GuestFiles;
import dev.leasehold.ha.host.ThisMachine;
import dev.leasehold.ha.ports.FirmwareChoice;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.domain.Hardware;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Guest;
import dev.leasehold.report.json.Json;
import dev.leasehold.report.status.Detail;
import dev.leasehold.report.status.GuestHistory;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/**
 * {@code leasehold guests}: shows the guests of the cluster, and pauses or cancels their failover.
 */
@Command(
    name = "guests",
    header = "show the state and the host of each guest; pause its failover",
    description =
        """
        Shows each guest's state, the host that has it or had it last, whether its
        disks are protected from split brain, and whether it can fail over. A host that
        has only locks lists its own guests. GUEST is a name or a UUID. Needs root.
        """,
    footer =
        """
          leasehold guests
              Shows the state and the host of each guest.
          leasehold guests --pause 2h
              Pauses failover for two hours, before work on this host.
          leasehold guests web1 --xml | virsh define /dev/stdin
              Gives this host the newest definition of web1.
        """)
public final class GuestsCommand extends Subcommand implements Audited {
  private static final String MISSING = "GUEST is missing: give the name or the UUID of a guest";
  private static final Pattern UUID_TEXT =
      Pattern.compile("\\p{XDigit}{8}(-\\p{XDigit}{4}){3}-\\p{XDigit}{12}");
  private static final long MAX_PAUSE = 366L * 86_400;

  /**
   * The greatest age of a current report. A daemon that has joined reads the records for each
   * query.
   */
  private static final Duration CURRENT = Duration.ofSeconds(10);

  @Option(
      names = "--pause",
      paramLabel = "TIME",
      description =
          "Pause failover for this time, such as 30m or 2h; 0 ends the pause. With GUEST, that"
              + " guest is not restarted. Without GUEST, this host's guests are not restarted"
              + " elsewhere, and no guest is restarted on this host.")
  Optional<Duration> pause = Optional.empty();

  @Option(
      names = "--forget",
      description =
          "Make the cluster forget the host and the disks of GUEST, which must run nowhere. Until"
              + " its next start by hand, it does not fail over, and no definition of it is refused"
              + " as outdated, so that start may give up newer images. Its UEFI variables and its"
              + " TPM state are kept.")
  boolean forget;

  @Option(
      names = "--firmware",
      paramLabel = "recorded|local|placed",
      description =
          "Let the next start of GUEST on this host, within an hour, use UEFI variables and TPM"
              + " state that may not be the newest: \"recorded\" for those in its record, \"local\""
              + " for this host's own, \"placed\" for only those files that somebody has put on"
              + " this host, as from a backup. That start discards any newer state. GUEST must run"
              + " nowhere.")
  Optional<FirmwareChoice> firmware = Optional.empty();

  @Option(
      names = "--force-resume",
      description =
          "Resume GUEST, which is paused on this host, although a failed migration may have left"
              + " its memory stale. If it has run on another host since, this destroys data on its"
              + " disks. It is refused if the leases prove that.")
  boolean forceResume;

  @Option(
      names = "--end-copy",
      description =
          "End GUEST, which is paused on this host and may run on another, and discard its memory."
              + " Unlike virsh destroy and kill -9, this neither writes to its disks nor takes them"
              + " from the running guest. HA does not restart it.")
  boolean endCopy;

  @Option(names = "--xml", description = "Print the newest definition of GUEST, for virsh define.")
  boolean xml;

  @Option(names = "--json", description = JSON_HELP)
  boolean json;

  @Parameters(index = "0", arity = "0..1", paramLabel = "GUEST")
  Optional<String> guestName = Optional.empty();

  @Override
  public boolean asksForChange() {
    return pause.isPresent() || forget || firmware.isPresent() || forceResume || endCopy;
  }

  @Override
  public List<String> namedGuests() {
    return guestName.stream().toList();
  }

  @Override
  public int run(Terminal terminal) throws Failure {
    long asked =
        Stream.of(pause.isPresent(), forget, firmware.isPresent(), forceResume, endCopy, xml, json)
            .filter(it -> it)
            .count();
    if (asked > 1) {
      throw new UsageException(
          "give only one of --pause, --forget, --firmware, --force-resume, --end-copy, --xml and"
              + " --json");
    }
    Bounds.check("--pause", pause, 0, MAX_PAUSE);
    if (forget || firmware.isPresent()) {
      String guest = requireName();
      String command = "leasehold guests " + (forget ? "--forget" : "--firmware");
      return Requester.run(command, terminal, cluster -> requestRemedy(guest, cluster));
    }
    LeaseholdConfig config = Configuration.readUsual().config();
    if (forceResume) {
      terminal.print(ForcedResume.resume(requireName(), config));
      return ExitCode.OK.number();
    }
    if (endCopy) {
      terminal.print(CopyEnd.end(requireName(), config));
      return ExitCode.OK.number();
    }
    if (pause.isPresent() || xml) {
      Configuration.requireCluster(config, "leasehold guests " + (xml ? "--xml" : "--pause"));
    } else if (!Configuration.isMember(config)) {
      listOwnGuests(config, terminal);
      return ExitCode.OK.number();
    }
    try {
      if (pause.isPresent()) {
        execute(config, Optional.empty(), terminal);
      } else {
        LeaseDirectory leases = LeaseDirectory.ofDaemon(config.diskLeaseDir());
        View view = View.of(leases, xml ? Detail.HOSTS : Detail.GUESTS, terminal);
        if (xml || !drawReport(view, config, terminal)) {
          view.read(() -> execute(config, view.report().report(), terminal));
        }
      }
    } catch (IOException e) {
      throw GuestStores.failure(e, config);
    }
    return ExitCode.OK.number();
  }

  /** Asks this host's daemon to forget a guest, or to note a choice of its firmware state. */
  private int requestRemedy(String guest, Requester cluster) throws IOException, Failure {
    GuestStore store = cluster.store();
    UUID uuid = forget ? one(called(guest, store.records())).uuid() : uuidOf(guest, store);
    return cluster.ask(
        cluster.daemonOf(cluster.machine().name()),
        forget ? Request.Kind.FORGET : Request.Kind.CHOOSE_FIRMWARE,
        uuid,
        Optional.empty(),
        firmware.map(GuestsCommand::flagsOf).orElse(Set.of()));
  }

  private static Set<Request.Flag> flagsOf(FirmwareChoice choice) {
    return switch (choice) {
      case RECORDED -> Set.of();
      case LOCAL -> Set.of(Request.Flag.LOCAL);
      case PLACED -> Set.of(Request.Flag.PLACED);
    };
  }

  /** Finds a guest that is to start on this host, and whose record may be unreadable. */
  private UUID uuidOf(String guest, GuestStore store) throws IOException, Failure {
    Optional<UUID> known = uuidInLibvirt(guest);
    if (known.isPresent()) {
      return known.get();
    }
    if (UUID_TEXT.matcher(guest).matches()) {
      return UUID.fromString(guest);
    }
    List<GuestRecord> records = GuestRecord.called(guest, store.records());
    if (records.isEmpty()) {
      throw new Failure(
          ExitCode.NO_INPUT,
          "libvirt has no guest %s on this host, and the cluster has no readable record of it\nDefine the guest here, or give its UUID."
              .formatted(Printable.line(guest)));
    }
    return one(records).uuid();
  }

  /** Returns the records of the guests with a name or a UUID, and fails if there is none. */
  private static List<GuestRecord> called(String guest, List<GuestRecord> records) throws Failure {
    List<GuestRecord> found = GuestRecord.called(guest, records);
    if (found.isEmpty()) {
      throw new Failure(
          ExitCode.NO_INPUT,
          "there is no record of a guest %s%n\"leasehold guests\" shows those that are known."
              .formatted(Printable.line(guest)));
    }
    return found;
  }

  private static String machineId(LeaseholdConfig config) throws IOException {
    return ThisMachine.of(StateDirectory.path(), config, HostPorts.system().networkCards()).id();
  }

  /** The UUID of the guest that runs or is defined under a name on this host. */
  static Optional<UUID> uuidInLibvirt(String name) {
    return name.contains("/")
        ? Optional.empty()
        : GuestFiles.of(name).map(GuestFiles::uuid).or(() -> GuestFiles.uuidOf(name));
  }

  /** Lists the guests of a host that has only locks, and so keeps no records. */
  private void listOwnGuests(LeaseholdConfig config, Terminal terminal) throws Failure {
    LeaseDirectory leases = LeaseDirectory.ofDaemon(config.diskLeaseDir());
    View view = View.of(leases, Detail.HOSTS, terminal);
    Optional<Report> report = view.report().report();
    if (report.isEmpty()) {
      throw new Failure(
          ExitCode.UNAVAILABLE,
          "this host's daemon does not list its guests\n\"leasehold status\" says why.");
    }
    List<Guest> rows =
        report.get().guests().stream()
            .filter(it -> guestName.isEmpty() || matchesName(it, guestName.get()))
            .toList();
    if (guestName.isPresent() && rows.isEmpty()) {
      throw new Failure(
          ExitCode.NO_INPUT,
          "no guest %s holds leases on this host%n\"leasehold guests\" shows those that are known."
              .formatted(Printable.line(guestName.get())));
    }
    new Listing(rows, List.of(), Optional.empty(), view.staleness()).print(config, json, terminal);
  }

  /**
   * Lists the guests of the daemon's report.
   *
   * @return false if the caller has to read the guest records. That is so if the daemon has not
   *     read them lately, or if the report lacks the named guest
   * @throws Failure if the records would have to be read, and the storage does not answer
   */
  private boolean drawReport(View view, LeaseholdConfig config, Terminal terminal) throws Failure {
    Optional<Report> report = view.report().report();
    Optional<Instant> readAt = view.report().guestsReadAt();
    Instant now = HostPorts.clock().wallTime();
    if (!view.store().hangs() && readAt.filter(at -> at.plus(CURRENT).isAfter(now)).isEmpty()) {
      return false;
    }
    Optional<String> name = guestName;
    List<Guest> rows = view.report().guests();
    if (name.isPresent()) {
      // A named guest on shared storage is looked up in the records, which say more.
      rows =
          rows.stream()
              .filter(
                  it -> it.uuid().isPresent() || it.localDisk().isPresent() || view.store().hangs())
              .filter(it -> matchesName(it, name.get()))
              .toList();
    }
    Optional<String> staleness = view.store().staleness(readAt.or(view.store()::readAt), now);
    if (name.isPresent() && rows.isEmpty()) {
      if (view.store().hangs()) {
        throw new Failure(
            ExitCode.IO_ERROR,
            "this host's daemon knows no guest %s, and %s%n\"leasehold guests\" shows those that are known."
                .formatted(Printable.line(name.get()), staleness.orElseThrow()));
      }
      return false;
    }
    for (Problem problem :
        report.map(it -> it.problemsOf(ProblemKind.FAILOVER_FAILS)).orElse(List.of())) {
      terminal.printError(
          "guests may be missing here: " + Printable.line(problem.get(Problem.Field.CAUSE)));
    }
    List<GuestHistory> histories = view.report().histories();
    new Listing(rows, histories, readAt, staleness).print(config, json, terminal);
    return true;
  }

  private static boolean matchesName(Guest guest, String nameOrUuid) {
    return guest.name().equals(nameOrUuid)
        || guest.uuid().filter(it -> it.toString().equalsIgnoreCase(nameOrUuid)).isPresent();
  }

  /**
   * Pauses failover, prints a definition, or lists the guests by their records.
   *
   * @param report the daemon's report, with the states of the guests; empty if there is none
   */
  private void execute(LeaseholdConfig config, Optional<Report> report, Terminal terminal)
      throws IOException, Failure {
    GuestStore store = GuestStores.writable(config);
    Instant now = HostPorts.clock().wallTime();
    Optional<String> name = guestName;
    GuestStore.Survey survey = store.survey();
    if (!survey.foreignKeys().isEmpty()) {
      terminal.printError("guests may be missing here: " + store.mismatch(survey.foreignKeys()));
    }
    List<GuestRecord> guests =
        name.isPresent() ? called(name.get(), survey.records()) : survey.records();
    if (pause.isPresent()) {
      Instant until = now.plus(pause.get());
      store.change(
          name.isPresent() ? one(guests).uuid().toString() : machineId(config),
          // To end a pause, set its end to 1970, which is in the past by the clock of every host.
          policy -> policy.withPause(until.equals(now) ? Instant.EPOCH : until));
      String whose =
          name.map(it -> "of guest " + Printable.line(it)).orElse("from and to this host");
      String how =
          until.equals(now) ? "not paused any more" : "paused until " + ClockTime.of(until, now);
      VisibleEffect.await(config.diskLeaseDir(), terminal);
      terminal.print("failover " + whose + " is " + how + "\n");
    } else if (xml) {
      GuestRecord guest = one(called(requireName(), guests));
      if (guest.isForgotten()) {
        terminal.printError(
            ("this definition of guest %s may name older images than it has used last, because its"
                    + " storage was restored or it was forgotten. A start on those discards the"
                    + " newer data.\nIf a host still defines the guest, start it there instead.")
                .formatted(Printable.line(guest.guest().name())));
      }
      Optional<GuestStore.RecordWithArchive> kept = store.kept(guest.uuid());
      terminal.print(
          newestXml(kept.orElseThrow(() -> new IOException("its definition is damaged"))));
    } else if (name.isPresent() && !guests.getFirst().isListed()) {
      throw new Failure(ExitCode.NO_INPUT, notListedReason(guests.getFirst()));
    } else {
      Listing.ofRecords(byName(guests), store.policies(), report, now)
          .print(config, json, terminal);
    }
  }

  private static String notListedReason(GuestRecord record) {
    String cause =
        record.isForgotten()
            ? "was forgotten with --forget"
            : "is stopped, and its last host, %s, has no definition of it"
                .formatted(Printable.line(record.run().host()));
    return "guest %s %s\nIt is listed again once it runs. To print its last definition: leasehold guests %s --xml"
        .formatted(Printable.line(record.guest().name()), cause, record.uuid());
  }

  /** Returns the records of the guests that are neither deleted nor forgotten, sorted by name. */
  static List<GuestRecord> byName(List<GuestRecord> records) {
    return records.stream()
        .filter(GuestRecord::isListed)
        .sorted(Comparator.comparing(guest -> guest.guest().name()))
        .toList();
  }

  /**
   * Returns the definition that a guest ran with, or its persistent definition if only that has the
   * newest hardware or disks, as after {@code virsh setmaxmem --config} or a snapshot of a guest
   * that is shut off.
   */
  private static String newestXml(GuestStore.RecordWithArchive kept) throws IOException {
    Definition definition = kept.record().guest().definition();
    String running = text(kept.archive().xml(GuestArchive.RUNNING));
    String defined = text(kept.archive().xml(GuestArchive.DEFINED));
    boolean isEditPending =
        definition.edited().isAfter(Instant.EPOCH)
            && Hardware.of(defined).equals(definition.hardware())
            && !Hardware.of(running).equals(definition.hardware())
            && GuestFiles.parse(defined.getBytes(StandardCharsets.UTF_8))
                .flatMap(new DiskSuccession(kept.record())::refusalOfArchived)
                .isEmpty();
    List<String> disks = kept.record().guest().disks();
    boolean hasNewerDisks =
        kept.record().run().end() == GuestRecord.End.ON_PURPOSE
            && !defined.isEmpty()
            && disksIn(defined).equals(disks)
            && !disksIn(running).equals(disks);
    return isEditPending || hasNewerDisks || running.isEmpty() ? defined : running;
  }

  private static List<String> disksIn(String xml) {
    return GuestFiles.parse(xml.getBytes(StandardCharsets.UTF_8))
        .map(GuestDisks::exclusive)
        .orElse(List.of());
  }

  private static String text(Optional<byte[]> xml) {
    return new String(xml.orElse(new byte[0]), StandardCharsets.UTF_8);
  }

  /** Finds the guest with a name or a UUID among those that are neither deleted nor forgotten. */
  static Optional<GuestRecord> listed(String guest, List<GuestRecord> records)
      throws UsageException {
    List<GuestRecord> found =
        records.stream().filter(it -> it.isListed() && it.matchesName(guest)).toList();
    return found.isEmpty() ? Optional.empty() : Optional.of(one(found));
  }

  private String requireName() throws UsageException {
    return guestName.orElseThrow(() -> new UsageException(MISSING));
  }

  /** Returns the only record that a name has matched, and fails if there are several. */
  private static GuestRecord one(List<GuestRecord> guests) throws UsageException {
    if (guests.size() > 1) {
      throw new UsageException(
          guests.stream()
              .map(it -> "\n  " + it.uuid() + "  " + describeLocation(it))
              .collect(
                  Collectors.joining("", "several guests have that name; give the UUID:", "")));
    }
    return guests.getFirst();
  }

  private static String describeLocation(GuestRecord record) {
    return record.isForgotten()
        ? "forgotten"
        : (record.isDeleted() ? "deleted on host " : "on host ")
            + Printable.line(record.run().host());
  }

  /**
   * The list of guests.
   *
   * @param readAt when the daemon has read the records; empty if this command has read them
   * @param staleness why the records cannot be read now, and how old the rows are
   */
  record Listing(
      List<Guest> guests,
      List<GuestHistory> histories,
      Optional<Instant> readAt,
      Optional<String> staleness) {
    /**
     * Lists guests by their records. A row of the report counts only if it has the UUID and the
     * host of the record, because a guest that is defined anew keeps its name.
     */
    static Listing ofRecords(
        List<GuestRecord> records,
        Map<String, Policy> policies,
        Optional<Report> report,
        Instant now) {
      Map<UUID, Guest> reported = new HashMap<>();
      for (Guest row : report.map(Report::guests).orElse(List.of())) {
        row.uuid().ifPresent(uuid -> reported.put(uuid, row));
      }
      List<Guest> rows = new ArrayList<>();
      List<GuestHistory> histories = new ArrayList<>();
      for (GuestRecord record : records) {
        Guest row = reported.get(record.uuid());
        rows.add(row != null && row.host().equals(record.run().host()) ? row : unreported(record));
        histories.add(
            GuestHistory.of(record, it -> policies.getOrDefault(it, Policy.DEFAULT), now));
      }
      return new Listing(rows, histories, Optional.empty(), Optional.empty());
    }

    void print(LeaseholdConfig config, boolean json, Terminal terminal) {
      Instant now = HostPorts.clock().wallTime();
      Map<UUID, GuestHistory> byUuid = new HashMap<>();
      histories.forEach(history -> byUuid.put(history.uuid(), history));
      List<Guest> rows = new ArrayList<>();
      List<GuestJson> all = new ArrayList<>();
      for (Guest guest : guests) {
        Optional<GuestHistory> history = guest.uuid().map(byUuid::get);
        Optional<Instant> paused = history.flatMap(GuestHistory::pausedUntil);
        Guest row = history.map(it -> withNoteOfRecord(guest, it, now)).orElse(guest);
        rows.add(row);
        List<Instant> restarts = history.map(GuestHistory::restarts).orElse(List.of());
        all.add(new GuestJson(row, history.map(GuestHistory::since), restarts, paused));
      }
      String directory = config.diskLeaseDir();
      if (json) {
        Optional<Instant> asOf = readAt.map(at -> at.truncatedTo(ChronoUnit.SECONDS));
        terminal.print(Json.indented(new ListJson(directory, all, staleness, asOf)));
      } else {
        terminal.printWrapped(
            StatusText.notCurrent(staleness)
                + GuestTable.of(rows, now).orElse("no guest is known in " + directory + "\n"));
      }
    }
  }

  /**
   * Adds to a guest's row what its record says about a failover. The daemon's reason why a guest is
   * down stays, because it says what to do.
   */
  static Guest withNoteOfRecord(Guest guest, GuestHistory history, Instant now) {
    if (history.pausedUntil().isPresent() && guest.state() != GuestState.FAILED) {
      return guest.because(
          "its failover is paused until " + ClockTime.of(history.pausedUntil().get(), now));
    }
    return guest.cause().isEmpty() ? history.unfit().map(guest::because).orElse(guest) : guest;
  }

  /**
   * The row of a guest that the daemon has not seen yet. A record alone can prove that the guest
   * has stopped, but not that it runs.
   */
  private static Guest unreported(GuestRecord record) {
    boolean isStopped = record.run().end() == GuestRecord.End.ON_PURPOSE;
    return new Guest(
        record.guest().name(),
        Optional.of(record.uuid()),
        isStopped ? GuestState.STOPPED : GuestState.UNKNOWN,
        record.run().host(),
        record.isProtected(),
        record.guest().wantsRestart() ? Guest.Ha.ON : Guest.Ha.OFF,
        Optional.empty(),
        isStopped ? "" : "this host's daemon has not joined yet; see \"leasehold status\"");
  }

  record ListJson(
      String leaseDir, List<GuestJson> guests, Optional<String> fault, Optional<Instant> readAt) {}

  record GuestJson(
      @JsonUnwrapped Guest guest,
      Optional<Instant> since,
      List<Instant> restarts,
      Optional<Instant> pausedUntil) {}
}
