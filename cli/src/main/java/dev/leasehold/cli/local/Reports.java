// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.report.Report;
import dev.leasehold.report.hostdaemon.DaemonAnswer;
import dev.leasehold.report.hostdaemon.DaemonSocket;
import dev.leasehold.report.status.Detail;
import dev.leasehold.report.status.HostKnowledge;
import dev.leasehold.report.status.LeaseQuery;
import dev.leasehold.report.status.ReportMaker;
import dev.leasehold.report.status.ScanMode;
import dev.leasehold.report.status.StatusDocument;
import dev.leasehold.report.status.StatusSocket;
import dev.leasehold.report.status.StatusSocket.Question;
import dev.leasehold.report.status.StoreReport;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;

/**
 * Gets the reports on one lease directory for a command. They come from this host's daemon. If that
 * gives none, as for the directory of a {@code leasehold run}, this process reads the hosts and the
 * leases itself. Not thread-safe.
 */
public final class Reports {
  private enum Purpose {
    STATUS,
    EXPLANATION,
    ACTION
  }

  private final LeaseDirectory directory;
  private final Purpose purpose;
  private final ReportMaker maker;

  /**
   * The knowledge from which this process has made the last report; empty if the daemon made it.
   */
  private Optional<HostKnowledge> known = Optional.empty();

  /**
   * A report, and the store in it that was asked about.
   *
   * @param directory has the daemon's path of that store, if the command line names it through
   *     links
   * @param hasStore false if the report says only why this host's daemon gives none
   */
  public record Reported(LeaseDirectory directory, StatusDocument report, boolean hasStore) {
    /** Returns the store that was asked about. */
    public StoreReport store() {
      return report.store();
    }
  }

  private Reports(LeaseDirectory directory, Purpose purpose) {
    this.directory = directory;
    this.purpose = purpose;
    this.maker =
        new ReportMaker(directory, ScanMode.COMMAND, HostPorts.storage(), HostPorts.clock());
  }

  /** Returns the reports for {@code status}, which reads no store in place of its daemon. */
  public static Reports forStatus(LeaseDirectory directory) {
    return new Reports(directory, Purpose.STATUS);
  }

  /** Returns the reports for another command that only shows something. */
  public static Reports of(LeaseDirectory directory) {
    return new Reports(directory, Purpose.EXPLANATION);
  }

  /** Returns the reports for a command that acts on them, and so must read the storage itself. */
  public static Reports fromStorage(LeaseDirectory directory) {
    return new Reports(directory, Purpose.ACTION);
  }

  /** Returns a report from reads that begin now. A store that cannot be read has a fault in it. */
  public Reported ask(Detail detail, LeaseQuery query) throws Failure {
    known = Optional.empty();
    if (purpose != Purpose.ACTION && !directory.isDefault()) {
      Optional<Reported> reported = fromDaemon(directory, detail, query);
      if (reported.isPresent()) {
        return reported.get();
      }
    }
    DaemonAnswer daemon = DaemonInquiry.ask(directory);
    List<Problem> problems =
        detail == Detail.VERDICT
            ? DaemonProblems.forMonitor(directory, daemon)
            : DaemonProblems.of(directory, daemon);
    boolean isOwnStatus =
        purpose == Purpose.STATUS && directory.origin() == LeaseDirectory.Origin.DAEMON;
    if (isOwnStatus && daemon instanceof DaemonAnswer.Sanlock && problems.isEmpty()) {
      problems = List.of(DaemonProblems.ofSanlock(directory));
    }
    HostKnowledge host = DirectKnowledge.of(directory, daemon, problems);
    // The storage may hang, and an alarm must not wait for it.
    boolean isUrgent =
        problems.stream()
            .anyMatch(it ->
                it.kind() == ProblemKind.DAEMON_DOWN
                    || (detail == Detail.VERDICT && it.isAlarming()));
    if ((isOwnStatus && daemon.here().isEmpty()) || (purpose == Purpose.STATUS && isUrgent)) {
      StatusDocument report = maker.withoutReading(host);
      return new Reported(directory, report, /* hasStore= */ false);
    }
    known = Optional.of(host);
    return make(host, detail, query);
  }

  /** Reads the hosts again, in the same way as for the last report. */
  public Reported pollHosts() throws Failure {
    return known.isPresent()
        ? make(known.get(), Detail.HOSTS, LeaseQuery.NOTHING)
        : ask(Detail.HOSTS, LeaseQuery.NOTHING);
  }

  private Reported make(HostKnowledge host, Detail detail, LeaseQuery query) throws Failure {
    try {
      Question question = new Question(directory.path(), detail, query);
      return maker
          .answer(question, host, () -> host, Optional.empty(), () -> {})
          .map(report -> new Reported(directory, report, /* hasStore= */ true))
          .orElseThrow(() -> new IOException("the search of its leases has taken too long"));
    } catch (IOException e) {
      throw new Failure(
          ExitCode.IO_ERROR,
          directory.displayPath() + " cannot be read: " + Reason.of(e) + "\nCheck that storage.",
          e);
    }
  }

  /** Asks only the daemon; empty if that gives no report on the directory. */
  static Optional<Reported> fromDaemon(LeaseDirectory directory, Detail detail, LeaseQuery query) {
    Path socket = DaemonSocket.of(System.getenv());
    Function<String, Optional<StatusDocument>> ask =
        store -> StatusSocket.ask(socket, new Question(store, detail, query));
    long began = System.nanoTime();
    String path = directory.path();
    Optional<StatusDocument> report = ask.apply(path);
    boolean hasDeclined =
        report.isEmpty() && System.nanoTime() - began < StatusSocket.LIMIT.toNanos();
    if (hasDeclined && directory.origin() == LeaseDirectory.Origin.NAMED) {
      Optional<String> store =
          reportOfDaemon().flatMap(it -> it.stores().stream().findFirst()).map(StoreAddress::path);
      if (store.isEmpty()) {
        return Optional.empty();
      }
      Optional<String> other = StoreLinks.storeAt(path, store);
      // If the links lead onto storage that hangs, the user is told about the store that hangs.
      report =
          other
              .or(() -> store)
              .filter(it -> !it.equals(path))
              .flatMap(ask)
              .filter(it -> other.isPresent() || it.store().hangs());
    }
    return report.map(it ->
        new Reported(
            new LeaseDirectory(it.leaseDir(), directory.origin()), it, /* hasStore= */ true));
  }

  /** Returns the problems that this host's daemon reports, without any access to the storage. */
  public static List<Problem> problemsOfDaemon() {
    return reportOfDaemon().map(Report::problems).orElse(List.of());
  }

  private static Optional<Report> reportOfDaemon() {
    try {
      return Optional.of(StatusSocket.report(DaemonSocket.of(System.getenv()), StatusSocket.LIMIT));
    } catch (IOException e) {
      return Optional.empty();
    }
  }
}
