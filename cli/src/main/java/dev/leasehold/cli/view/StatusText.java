// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.report.OutageText;
import dev.leasehold.report.Report;
import dev.leasehold.report.StoreText;
import dev.leasehold.report.hostdaemon.DaemonSocket;
import dev.leasehold.report.hostdaemon.DaemonSpace;
import dev.leasehold.report.hostdaemon.DaemonSpace.Health;
import dev.leasehold.report.hostdaemon.DaemonWatchdog;
import dev.leasehold.report.status.StatusDocument;
import dev.leasehold.report.verdict.SeenHost;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The lines of {@code status}. */
public final class StatusText {
  private static final String NOT_CURRENT = "NOT CURRENT";

  private static final String NOBODY =
      "none configured: nothing resets this host if a process cannot be killed";

  private StatusText() {}

  /**
   * Returns the headline, the problems, the hosts and the guests.
   *
   * @param all whether the lockspace, the host ids and the leases follow
   */
  static String of(View view, boolean all) {
    StatusDocument report = view.report();
    Instant now = HostPorts.clock().wallTime();
    String headline = report.verdict().line() + "\n";
    String problems = ProblemLines.of(report.incidents(), report.verdict(), all, now);
    if (!view.hasStore()) {
      return problems.isEmpty() ? headline : headline + "\n" + problems;
    }
    boolean isCurrent = view.fault().isEmpty();
    String noHosts = isCurrent && !view.directory().isDefault() ? "no hosts\n" : "";
    return Stream.of(
            headline,
            problems,
            notCurrent(view.staleness()),
            HostTable.of(view, now).orElse(noHosts),
            view.clusterReport()
                .map(it -> GuestTable.inStatus(it, all, report.guestsLeftOut(), isCurrent, now))
                .orElse(""),
            all ? "" : otherHolders(view),
            thisHost(view, all),
            all ? HostTable.ofIds(view, now).orElse("") : "",
            all ? leases(view) : "")
        .filter(part -> !part.isEmpty())
        .collect(Collectors.joining("\n"));
  }

  /**
   * Lists the holders that only their leases tell of: runs, and the guests of hosts with only
   * locks. Leases that could hide such a holder are counted.
   */
  private static String otherHolders(View view) {
    Set<String> recorded =
        view.clusterReport().filter(GuestTable::isInStatus).stream()
            .flatMap(report -> report.guests().stream())
            .filter(guest -> guest.uuid().isPresent() || guest.state() != GuestState.STOPPED)
            .map(Report.Guest::name)
            .collect(Collectors.toSet());
    Table table = new Table("HOST", "DISK", "USED BY");
    List<LeaseLine> leases = view.leases(false);
    for (LeaseLine lease : leases) {
      for (Holding holding : view.holders(lease)) {
        HolderLine holder = holding.holder();
        if (holder.label().filter(it -> it.guest() && recorded.contains(it.name())).isEmpty()) {
          table.row(
              holder.isLocal() ? "here" : holding.hostName().orElse("-"),
              lease.title() + (holder.shared() ? " (shared)" : ""),
              holding.who().orElse("-"));
        }
      }
    }
    long damaged = leases.stream().filter(lease -> lease.fault().isPresent()).count();
    int unread = view.store().leaseCount() - view.store().leases().size();
    boolean lacksGuests = unread > 0 && recorded.isEmpty() && view.report().guestsLeftOut() == 0;
    return table.text().orElse("")
        + (damaged == 0 ? "" : "damaged leases: " + damaged + "; --all lists them\n")
        + (lacksGuests ? "leases that were not read: " + unread + "\n" : "");
  }

  /**
   * Says what protects this host's guests if the storage fails. With {@code all}, the lines also
   * have the state of the daemon and of its lockspaces.
   */
  private static String thisHost(View view, boolean all) {
    LeaseDirectory directory = view.directory();
    if (directory.isDefault()) {
      return line(
          "lease directory", "none: runs of this machine, seen in " + directory.displayPath());
    }
    boolean belongsToDaemon = directory.origin() == LeaseDirectory.Origin.DAEMON;
    boolean isJoined = view.store().here().isPresent();
    String whose = belongsToDaemon ? " (of this host's daemon)" : "";
    StringBuilder text =
        new StringBuilder(line("lease directory", directory.displayPath() + whose));
    text.append(line("watchdog", watchdog(view)));
    // The daemon's watchdog does not protect a "leasehold run" that holds its own leases.
    if (isJoined
        && view.report().daemon().watchdog().filter(DaemonWatchdog::isEffective).isPresent()) {
      text.append(runs(view, false, "no watchdog", ""));
    }
    text.append(runs(view, true, "own watchdog", "wdmd, "));
    for (Report.Outage outage : view.report().report().map(Report::outages).orElse(List.of())) {
      if (outage.store().equals(directory.path())) {
        String outlook = all ? OutageText.outlook(outage) : OutageText.briefOutlook(outage);
        text.append(line("storage outage", outlook));
        outage.note().ifPresent(note -> text.append(line("note", Printable.line(note))));
      }
    }
    if (all) {
      text.append(line(isJoined ? "this host" : "daemon", daemon(view)));
      String resumed = view.report().daemon().resumed();
      text.append(isJoined && !resumed.isEmpty() ? line("daemon", resumed) : "");
      for (DaemonSpace space : view.report().daemon().lockspaces()) {
        if (!view.store().here().equals(Optional.of(space))) {
          text.append(line("also in", nameOf(space) + ": " + health(space)));
        }
      }
    }
    // An empty directory may be the mount point of a share that is not mounted.
    if (view.fault().isEmpty() && (all || view.store().lockspace().isEmpty())) {
      text.append(line("lockspace", view.store().lockspace().orElse(missingLockspace(view))));
    }
    return text.toString();
  }

  /**
   * Returns the line that gives the reason and the age of a stale table; empty for a current table.
   */
  public static String notCurrent(Optional<String> staleness) {
    return staleness.map(message -> NOT_CURRENT + ": " + message + "\n").orElse("");
  }

  private static String line(String label, String message) {
    return String.format("%-17s%s%n", label, message);
  }

  /** The daemon's state in the directory, or why it could not be queried. */
  private static String daemon(View view) {
    StatusDocument.DaemonState daemon = view.report().daemon();
    if (!daemon.answers()) {
      String socket = Printable.line(DaemonSocket.of(System.getenv()).toString());
      return daemon.whyMute().orElse("none answers") + " at " + socket;
    }
    return view.store().here().map(StatusText::health).orElse("has not joined this directory");
  }

  /** Describes the state of a lockspace. Its incident says what follows from a bad state. */
  private static String health(DaemonSpace space) {
    String id = "host id " + space.hostId();
    long ago = space.unrenewed().toSeconds();
    if (space.health() == Health.WELL) {
      String lost = space.lostAt(HostPorts.clock().wallTime());
      return id + ", renewed " + ago + " s ago, its leases are good until " + lost;
    }
    String state = space.health().name().replace('_', ' ') + ": " + id;
    return space.health() == Health.JOINING ? state : state + ", not renewed for " + ago + " s";
  }

  /**
   * What resets this host for the leases of a directory: safety rule 3 of docs/internals/design.md.
   */
  private static String watchdog(View view) {
    StatusDocument.DaemonState daemon = view.report().daemon();
    if (daemon.watchdog().isPresent()) {
      return view.store().here().isPresent()
          ? daemon.watchdog().get().description()
          : "not armed, since the daemon has not joined this directory";
    }
    // A daemon that does not answer may have joined any lease directory.
    if (daemon.whyMute().isPresent()) {
      return "not known, since the daemon did not answer";
    }
    return NOBODY;
  }

  /** Names a lockspace for people. The lockspace of a lease store is named by the store's path. */
  private static String nameOf(DaemonSpace space) {
    return Printable.line(
        StoreAddress.isStore(space.name())
            ? StoreText.path(space.name(), space.path())
            : space.name());
  }

  private static String leases(View view) {
    if (view.fault().isPresent() && !view.directory().isDefault()) {
      return heldHere(view);
    }
    List<LeaseLine> leases = new ArrayList<>();
    int unnamed = 0;
    for (LeaseLine lease : view.leases(true)) {
      // The row of a disk's path stands for the free leases of its identity. Without a guest's
      // note, they cannot be told from other leases that are known only by their digests.
      boolean isFree = view.state(lease) == LeaseState.FREE;
      if (isFree && lease.identityOf().isPresent()) {
        continue;
      }
      if (isFree && lease.disk().isEmpty() && !LeaseName.isNamed(lease.name())) {
        unnamed++;
      } else {
        leases.add(lease);
      }
    }
    long free = leases.stream().filter(one -> view.state(one) == LeaseState.FREE).count();
    int unread = view.store().leaseCount() - view.store().leases().size();
    String summary =
        "leases: %s, of these free: %s%s%s%n"
            .formatted(
                leases.size(),
                free,
                unnamed > 0 ? "; free and without a known disk: " + unnamed : "",
                unread > 0 ? "; " + unread + " more were not read" : "");
    return leaseTable(view, leases, summary);
  }

  private static String heldHere(View view) {
    String summary = "leases of this host, as its daemon says: " + view.leases(true).size() + "\n";
    return view.report().daemon().answers() ? leaseTable(view, view.leases(false), summary) : "";
  }

  private static String missingLockspace(View view) {
    if (view.store().here().isPresent()) {
      return "NOT THERE ANY MORE";
    }
    return view.directory().origin() == LeaseDirectory.Origin.DAEMON
        ? "not created yet: the daemon creates it when it joins"
        : "not created yet: the first \"leasehold run\" creates it";
  }

  /**
   * A line that counts this host's {@code leasehold run} processes with wdmd, or those without it;
   * empty if there are none.
   */
  private static String runs(View view, boolean watchdog, String label, String message) {
    long runs =
        view.hosts(false).stream()
            .flatMap(host -> view.run(host).stream())
            .filter(run -> run.watchdog() == watchdog)
            .count();
    String them = runs == 1 ? "run" : runs + " runs";
    return runs == 0
        ? ""
        : line(label, message + "for the " + them + " of \"leasehold run\" on this host");
  }

  private static String leaseTable(View view, List<LeaseLine> leases, String summary) {
    Table table = newTable();
    boolean hasShared = false;
    for (LeaseLine lease : leases) {
      hasShared |= view.state(lease) == LeaseState.SHARED;
      List<Holding> holders = view.holders(lease);
      holders.forEach(holding -> row(table, lease, holding, view));
      if (holders.isEmpty()) {
        String why = lease.fault().or(() -> kept(lease, view)).orElse("-");
        table.row(view.state(lease).text(), "-", "-", "-", lease.title(), why);
      }
    }
    String note = hasShared ? "a shared lease names only one of its holders on each host\n" : "";
    return table.text().map(text -> text + "\n").orElse("") + note + summary;
  }

  /** The table of the leases that these hosts hold; empty if they hold none. */
  public static Optional<String> leasesOf(View view, List<SeenHost> hosts) {
    Table table = newTable();
    for (LeaseLine lease : view.leases(true)) {
      view.holders(lease).stream()
          .filter(one -> hosts.stream().anyMatch(host -> host.hostId() == one.holder().hostId()))
          .forEach(holding -> row(table, lease, holding, view));
    }
    return table.text();
  }

  private static Table newTable() {
    return new Table("STATE", "HOST", "PID", "SINCE", "DISK", "HOLDER");
  }

  /**
   * Says who held a lease last whose holder has ended without releasing it, and when others can
   * take it.
   */
  private static Optional<String> kept(LeaseLine lease, View view) {
    return lease.holders().stream()
        .map(view::holding)
        .filter(Holding::isKept)
        .findFirst()
        .map(holding ->
            holding.who().orElse("its process")
                + " has ended"
                + holding.host().map(host -> host.free(holding.now())).orElse(""));
  }

  /** Adds the row of one holder. */
  private static void row(Table table, LeaseLine lease, Holding holding, View view) {
    HolderLine line = holding.holder();
    String mark = holding.host().filter(view::belongsToDaemon).isPresent() ? " here" : "";
    table.row(
        view.state(lease).text(),
        line.isLocal() ? "here" : Long.toUnsignedString(line.hostId()) + mark,
        holding.pid().map(Object::toString).orElse("-"),
        holding.sinceText(),
        lease.title(),
        holding.who().orElse("-"));
  }
}
