// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.cli.local.DaemonInquiry;
import dev.leasehold.cli.local.Reports;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.naming.LocalDisks;
import dev.leasehold.cluster.naming.NetworkDisks;
import dev.leasehold.console.ClockTime;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.TimedFileAccess;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.DiskArguments;
import dev.leasehold.console.disk.DiskLeaseNames;
import dev.leasehold.console.disk.DiskMode;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.ha.host.DefinitionFiles;
import dev.leasehold.ha.host.DiskAliases;
import dev.leasehold.ha.host.DiskIdentities;
import dev.leasehold.ha.host.DiskSuccession;
import dev.leasehold.ha.host.GuestFiles;
import dev.leasehold.ha.record.DiskOwnership;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.RunningGuest;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.libvirt.domain.DomainDisk;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.report.Report;
import dev.leasehold.report.status.Detail;
import dev.leasehold.report.status.LeaseQuery;
import dev.leasehold.run.local.LocalRuns;
import dev.leasehold.run.local.RunRecord;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;

/**
 * What {@code why} is asked about: a disk, a lease file, or a guest.
 *
 * @param operand the operand as it was given
 * @param lease the name of the lease, if the operand is a disk or a lease file
 * @param disk the absolute path, if the operand may be a disk
 */
record WhySubject(LeaseDirectory directory, String operand, String lease, Optional<String> disk) {
  static final String OPERAND = "DISK|GUEST";

  /**
   * At most this many subjects are taken from the records of {@code leasehold run}, which any user
   * can write.
   */
  private static final int MAX_RUN_SUBJECTS = 4;

  /**
   * The interpretations of the operand, in the order in which they are tried; a disk may have
   * several names. A path in a lease directory that has a lease's name is that lease, and any other
   * path is a disk.
   */
  static List<WhySubject> all(String operand, Optional<String> leaseDir) throws Failure {
    LeaseDirectory named = LeaseDirectories.toInspect(leaseDir, DaemonInquiry::uses);
    if (NetworkDisks.is(operand)) {
      return List.of(ofDisk(named, operand, NetworkDisks.ofTyped(operand)));
    }
    List<String> names = DiskArguments.allNames(OPERAND, operand);
    String path = names.getFirst();
    int slash = path.lastIndexOf('/');
    String file = path.substring(slash + 1);
    String directory = path.substring(0, Math.max(1, slash));
    if (LeaseName.is(file)
        && ((!named.isDefault() && named.path().equals(directory))
            || in(directory, named).store().hasLockspace())) {
      return List.of(new WhySubject(in(directory, named), operand, file, Optional.empty()));
    }
    Optional<String> target = TimedFileAccess.call(() -> Disk.fileAt(path), Optional.empty());
    Disk disk = new Disk(path, DiskMode.EXCLUSIVE, target);
    List<WhySubject> all = new ArrayList<>();
    for (RunRecord run : LocalRuns.HERE.all()) {
      LeaseDirectory its =
          run.isLocal() ? LeaseDirectories.none() : in(run.leaseDirectory(), named);
      run.disks().stream()
          .filter(disk::isSameAs)
          .forEach(held -> all.add(ofDisk(its, operand, held.path())));
    }
    return Stream.concat(
            all.stream().distinct().limit(MAX_RUN_SUBJECTS),
            names.stream().map(name -> ofDisk(named, operand, name)))
        .distinct()
        .toList();
  }

  /** Gets a report with the leases of this subject. */
  View search(Terminal terminal) throws Failure {
    List<String> leases = new ArrayList<>(ownLeases());
    definedDisks().forEach(it -> leases.addAll(leasesOf(it)));
    LeaseQuery query = new LeaseQuery(leases, Optional.of(operand).filter(_ -> !isPath()));
    return View.of(Reports.of(directory), Detail.QUERY, query, terminal);
  }

  private static WhySubject ofDisk(LeaseDirectory directory, String operand, String disk) {
    return new WhySubject(directory, operand, Disk.leaseName(disk), Optional.of(disk));
  }

  private static LeaseDirectory in(String path, LeaseDirectory named) {
    return named.path().equals(path)
        ? named
        : new LeaseDirectory(path, LeaseDirectory.Origin.NAMED);
  }

  /** Returns the clause which says that the subject has no lease. */
  String nobody() {
    return directory.isDefault()
        ? "no run of this machine uses it"
        : "nobody ever took a lease on it in " + directory.displayPath();
  }

  /** Whether the subject is a disk that does not exist. */
  boolean isMissing() {
    return disk.isPresent()
        && !NetworkDisks.is(disk.get())
        && TimedFileAccess.call(() -> Files.notExists(Path.of(disk.get())), false);
  }

  /** Whether the operand has a slash, and so cannot be the name of a guest. */
  boolean isPath() {
    return operand.contains("/");
  }

  /**
   * Explains this subject if it is a local guest, or a local disk that a guest uses. They have no
   * leases, so the verdict comes from libvirt's files.
   */
  Optional<Explanation> local() {
    LocalDisks local = LastStart.localDisks();
    if (local.directories().isEmpty()) {
      return Optional.empty();
    }
    Optional<Domain> guest =
        isPath()
            ? Optional.empty()
            : GuestFiles.of(operand)
                .map(GuestFiles::domain)
                .or(() -> GuestFiles.definitionOf(operand));
    List<String> disks =
        guest
            .map(it -> GuestDisks.isLocal(it, local) ? GuestDisks.exclusive(it) : List.<String>of())
            .orElse(disk.filter(local::isLocal).stream().toList());
    Optional<RunningGuest> user =
        RunningGuest.allWriters(ConfigFiles.RUNNING_GUESTS).stream()
            .filter(it -> !Collections.disjoint(it.disks(), disks))
            .findFirst();
    if (user.isEmpty()) {
      if (guest.isEmpty() || disks.isEmpty()) {
        return Optional.empty();
      }
      String words = guest() + " can start: its disks are local, and need no lease";
      WhyAnswer free = WhyAnswer.ok(words, WhyCommand.start(operand, true, false));
      return Optional.of(Explanation.ofLocal(free, /* isInUse= */ false));
    }
    if (user.get().name().equals(operand)) {
      WhyAnswer runs = WhyAnswer.ok(guest() + " runs on this host, and has only local disks", "");
      WhyAnswer verdict =
          WhyCommand.unavailableDisk(operand, Reports.problemsOfDaemon()).orElse(runs);
      return Optional.of(Explanation.ofLocal(verdict, /* isInUse= */ true));
    }
    String what = guest.isPresent() ? "a disk of " + guest() : description();
    WhyAnswer taken =
        WhyAnswer.critical(
            "%s is in use by guest %s on this host"
                .formatted(what, Printable.line(user.get().name())),
            "end that guest first");
    return Optional.of(Explanation.ofLocal(taken, /* isInUse= */ guest.isEmpty()));
  }

  /** Whether libvirt knows a guest of that name on this host. */
  boolean isDefinedGuest() {
    return definedLeases().isPresent();
  }

  String description() {
    return disk.map(path -> "disk " + Printable.line(path)).orElse("lease " + lease);
  }

  /** For example {@code guest web1}. */
  String guest() {
    return "guest " + Printable.line(operand);
  }

  /** Whether the operand means a guest, and not a disk. */
  boolean isGuest(View view) {
    return !ofGuest(view).isEmpty()
        || isDefinedGuest()
        || (view.lease(lease).isEmpty() && view.recordedGuests().isKnown(operand));
  }

  /** The lease of the disk, or the leases of the guest. */
  List<LeaseLine> leases(View view) {
    return telling(ownLeases(), view)
        .map(line -> List.of(disk.map(line::withDisk).orElse(line)))
        .orElseGet(() -> ofGuest(view));
  }

  /** The names of the leases that the operand has as a disk or as a lease file. */
  private List<String> ownLeases() {
    return disk.filter(_ -> isPath()).map(this::leasesOf).orElse(List.of(lease));
  }

  /** The names of all leases of a disk, that of its path first. */
  List<String> leasesOf(String path) {
    return DiskLeaseNames.known(path, directory);
  }

  /**
   * Picks the lease that tells the most about a disk. That is the lease of its path, unless
   * somebody has the disk only under another path.
   */
  private static Optional<LeaseLine> telling(List<String> leases, View view) {
    return leases.stream()
        .flatMap(name -> view.lease(name).stream())
        .filter(line -> line.fault().isPresent() || !view.holders(line).isEmpty())
        .findFirst()
        .or(() -> view.lease(leases.getFirst()));
  }

  /** The holders of one of the {@link #leases}: all for a disk, and only itself for a guest. */
  List<Holding> users(LeaseLine line, View view) {
    boolean isDisk = ownLeases().contains(line.name());
    return view.holders(line).stream().filter(it -> isDisk || it.isGuest(operand)).toList();
  }

  /**
   * The leases of the guest that the operand names: those of its definition on this host, and all
   * that it ever had. The list is empty if the operand is a disk.
   */
  private List<LeaseLine> ofGuest(View view) {
    if (isPath() || view.lease(lease).isPresent()) {
      return List.of();
    }
    Map<String, LeaseLine> leases = new TreeMap<>();
    view.leases(true).stream()
        .filter(one -> one.lastNoteOf(operand).isPresent() && one.identityOf().isEmpty())
        .forEach(one -> leases.put(one.name(), one));
    for (String path : definedDisks()) {
      telling(leasesOf(path), view).ifPresent(one -> leases.put(one.name(), one.withDisk(path)));
    }
    return List.copyOf(leases.values());
  }

  private List<String> definedDisks() {
    return isPath()
        ? List.of()
        : GuestDisks.ofGuest(operand).orElse(List.of()).stream().map(DomainDisk::path).toList();
  }

  /**
   * Reads the guest's failover record, which exists with {@code restart_guests}. The daemon's
   * report lacks that record, because it is sealed, and only root may see it.
   *
   * @throws Failure if the storage does not answer
   */
  Optional<GuestRecord> lastRun(View view) throws Failure {
    return readRecords(view, store -> readRecord(store, view));
  }

  /** A verdict if a disk of the guest belongs to a guest that this host does not define. */
  Optional<WhyAnswer> foreignDisk(Optional<GuestRecord> lastRun, View view) throws Failure {
    Optional<Domain> defined = isPath() ? Optional.empty() : GuestFiles.definitionOf(operand);
    if (defined.isEmpty()) {
      return Optional.empty();
    }
    DiskOwnership rule = new DiskOwnership(defined.get().uuid(), operand, lastRun);
    List<String> disks =
        GuestDisks.exclusive(defined.get()).stream().filter(it -> !rule.hasRunWith(it)).toList();
    if (disks.isEmpty()) {
      return Optional.empty();
    }
    String here = view.clusterReport().map(it -> it.host().name()).orElse("");
    return readRecords(view, store -> ownerAmong(store.records(), rule, disks, here))
        .map(refusal -> WhyAnswer.critical(Printable.line(refusal), ""));
  }

  private Optional<String> ownerAmong(
      List<GuestRecord> records, DiskOwnership rule, List<String> disks, String here) {
    DiskAliases aliases = new DiskAliases(Path.of(directory.path()));
    return disks.stream()
        .flatMap(disk ->
            aliases.usersOf(disk, records).stream()
                .filter(it -> rule.isRival(it) && !isKnownOn(here, it))
                .map(owner -> rule.refusal(owner, disk)))
        .findFirst();
  }

  private static boolean isKnownOn(String here, GuestRecord other) {
    return DiskOwnership.isKnownHere(
        other, GuestFiles.isDefined(other.uuid()), other.run().host().equals(here));
  }

  private interface RecordQuery<T> {
    Optional<T> ask(GuestStore store) throws IOException;
  }

  private <T> Optional<T> readRecords(View view, RecordQuery<T> query) throws Failure {
    AtomicReference<Optional<T>> answer = new AtomicReference<>(Optional.empty());
    if (!isPath() && !directory.isDefault()) {
      try {
        view.read(() ->
            answer.set(
                query.ask(
                    GuestStore.of(
                        HostPorts.system(), StateDirectory.path(), view.directory().path()))));
      } catch (IOException e) {
        if (Reason.isNoAnswer(e)) {
          String message =
              "the record of guest %s cannot be read: %s; check the storage"
                  .formatted(operand, Reason.of(e));
          throw new Failure(ExitCode.IO_ERROR, Printable.line(message), e);
        }
        // This user or this host has no key, so no record can be compared.
      }
    }
    return Objects.requireNonNull(answer.get());
  }

  private Optional<GuestRecord> readRecord(GuestStore store, View view) throws IOException {
    Optional<UUID> uuid =
        GuestFiles.uuidOf(operand).or(() -> reported(view).flatMap(Report.Guest::uuid));
    return uuid.isPresent()
        ? store.record(uuid.get())
        : GuestRecord.called(operand, store.records()).stream().findFirst();
  }

  /** The guest in the daemon's report, if the daemon has a record of it. */
  private Optional<Report.Guest> reported(View view) {
    Optional<UUID> defined = GuestFiles.uuidOf(operand);
    return view.report().guests().stream()
        .filter(guest -> guest.name().equals(operand) && guest.uuid().isPresent())
        .filter(guest -> defined.isEmpty() || defined.equals(guest.uuid()))
        .findFirst();
  }

  /**
   * A clause that says on which host the guest ran last, after a semicolon; empty if that is not
   * known, or if the guest has never run.
   */
  static String lastHost(Optional<GuestRecord> lastRun, Instant now) {
    if (lastRun.isEmpty() || !lastRun.get().isListed() || !lastRun.get().hasRun()) {
      return "";
    }
    GuestRecord.Run run = lastRun.get().run();
    String crash = run.end() == GuestRecord.End.CRASHED ? ", where its QEMU has crashed" : "";
    return "; it has been on host %s since %s%s"
        .formatted(Printable.line(run.host()), ClockTime.of(run.since(), now), crash);
  }

  /** A verdict if the guest's definition on this host is older than its last run or its data. */
  Optional<WhyAnswer> outdated(Optional<GuestRecord> lastRun, List<LeaseLine> leases, Instant now) {
    return lastRun
        .flatMap(this::outdatedPart)
        .map(description -> WhyAnswer.critical(Printable.line(description), ""))
        .or(() -> NewerImage.of(operand, leases, now));
  }

  private Optional<String> outdatedPart(GuestRecord last) {
    return GuestFiles.definitionOf(operand)
        .flatMap(it -> new DiskSuccession(last).refusal(operand, it))
        .or(() -> DefinitionFiles.read(last.uuid(), operand).flatMap(last::olderHardware))
        .or(() -> replacedBackingFile(last));
  }

  /** A persistent definition seldom lists backing files, so those of the record are compared. */
  private Optional<String> replacedBackingFile(GuestRecord last) {
    return TimedFileAccess.call(
        () ->
            new DiskIdentities(Path.of(directory.path()))
                .replacedBackingFile(last, last.guest().disks(), last.guest().backingImages()),
        Optional.empty());
  }

  /** A verdict if the guest depends on another host, for example by a local disk. */
  Optional<WhyAnswer> boundElsewhere(Optional<GuestRecord> lastRun, String thisHost) {
    String binding = lastRun.map(last -> last.guest().hostBinding()).orElse("");
    String host = lastRun.map(last -> last.run().host()).orElse("");
    if (binding.isEmpty() || host.equals(thisHost)) {
      return Optional.empty();
    }
    String words =
        Printable.line("%s has %s, which stays with host %s".formatted(guest(), binding, host));
    return Optional.of(WhyAnswer.critical(words, "start the guest only on that host"));
  }

  /**
   * The paths of the files that the subject needs for itself. For a guest that is not defined on
   * this host, they are taken from its leases.
   */
  List<String> exclusiveFiles(List<LeaseLine> leases) {
    Optional<List<DomainDisk>> defined = isPath() ? Optional.empty() : GuestDisks.ofGuest(operand);
    Stream<String> ofLeases =
        leases.isEmpty() ? disk.stream() : leases.stream().flatMap(it -> it.disk().stream());
    return defined
        .map(disks -> disks.stream().filter(it -> !it.shared()).map(DomainDisk::path))
        .orElse(ofLeases)
        .filter(path -> path.startsWith("/"))
        .toList();
  }

  /** The names of the guest's leases, if it has a definition on this host. */
  private Optional<List<String>> definedLeases() {
    return Optional.of(operand)
        .filter(_ -> !isPath())
        .flatMap(GuestDisks::ofGuest)
        .map(disks -> disks.stream().map(disk -> Disk.leaseName(disk.path())).toList());
  }

  /** Whether a disk that is wanted has no lease yet. */
  boolean needsNewLease(List<LeaseLine> leases) {
    List<String> names = leases.stream().map(LeaseLine::name).toList();
    Optional<List<String>> wanted = definedLeases();
    return wanted.isPresent() ? !names.containsAll(wanted.get()) : leases.isEmpty();
  }

  /**
   * Whether this holder keeps the guest from one of its disks. The guest may have had other disks
   * before, so its definition counts if this host has one.
   */
  boolean isBlockedBy(LeaseLine wanted, HolderLine holder) {
    Optional<List<DomainDisk>> defined = GuestDisks.ofGuest(operand);
    if (defined.isEmpty()) {
      return !(holder.shared()
          && wanted.lastNoteOf(operand).filter(HolderNote::shared).isPresent());
    }
    return defined.get().stream()
        .filter(disk -> leasesOf(disk.path()).contains(wanted.name()))
        .anyMatch(disk -> !(holder.shared() && disk.shared()));
  }
}
