// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.report.hostdaemon.DaemonReader;
import dev.leasehold.report.hostdaemon.DaemonSocket;
import dev.leasehold.report.hostdaemon.ReportSocket;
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
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * Gets the reports on one lease directory for a command. They come from this host's daemon. If that
 * gives none, because it is absent, is sanlock's, has another version or does not use the
 * directory, this process runs the same {@link ReportMaker} itself. Not thread-safe.
 */
public final class Reports {
  /** An alarm is announced if its report takes longer than this, because the storage may hang. */
  private static final long ALARM_SECONDS = 3;

  private final LeaseDirectory directory;
  private final Terminal terminal;
  private final boolean asksDaemon;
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
   */
  public record Reported(LeaseDirectory directory, StatusDocument report) {
    /** Returns the store that was asked about. */
    public StoreReport store() {
      return report.store();
    }
  }

  private Reports(LeaseDirectory directory, Terminal terminal, boolean asksDaemon) {
    this.directory = directory;
    this.terminal = terminal;
    this.asksDaemon = asksDaemon;
    this.maker =
        new ReportMaker(directory, ScanMode.COMMAND, HostPorts.storage(), HostPorts.clock());
  }

  /** Returns the reports for a command that only shows something. */
  public static Reports of(LeaseDirectory directory, Terminal terminal) {
    return new Reports(directory, terminal, /* asksDaemon= */ !directory.isDefault());
  }

  /** Returns the reports for a command that acts on them, and so must read the storage itself. */
  public static Reports fromStorage(LeaseDirectory directory, Terminal terminal) {
    return new Reports(directory, terminal, /* asksDaemon= */ false);
  }

  /** Returns a report from reads that begin now. A store that cannot be read has a fault in it. */
  public Reported ask(Detail detail, LeaseQuery query) throws Failure {
    known = Optional.empty();
    Optional<Reported> reported =
        asksDaemon ? fromDaemon(directory, detail, query) : Optional.empty();
    if (reported.isPresent()) {
      return reported.get();
    }
    LocalHost host = LocalHost.ask(directory);
    boolean isMonitor = detail == Detail.VERDICT;
    HostVerdict verdict = isMonitor ? HostVerdict.ofGuests(host) : HostVerdict.of(host);
    CompletableFuture<Void> alarm =
        CompletableFuture.runAsync(
            () -> announce(verdict, detail),
            CompletableFuture.delayedExecutor(ALARM_SECONDS, TimeUnit.SECONDS));
    try {
      known = Optional.of(new CommandKnowledge(host, verdict, isMonitor));
      return make(known.get(), detail, query);
    } finally {
      alarm.cancel(false);
    }
  }

  /** Reads the hosts again, in the same way as for the last report. */
  public Reported pollHosts() throws Failure {
    return known.isPresent()
        ? make(known.get(), Detail.HOSTS, LeaseQuery.NOTHING)
        : ask(Detail.HOSTS, LeaseQuery.NOTHING);
  }

  private void announce(HostVerdict verdict, Detail detail) {
    if (detail == Detail.STATUS || detail == Detail.ALL_LEASES) {
      verdict
          .danger()
          .ifPresent(
              it -> terminal.printError(it.labelled() + "\nThe storage is still being read."));
    }
  }

  private Reported make(HostKnowledge host, Detail detail, LeaseQuery query) throws Failure {
    try {
      Question question = new Question(directory.path(), detail, query);
      return maker
          .answer(question, host, () -> host, Optional.empty(), () -> {})
          .map(report -> new Reported(directory, report))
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
        store -> StatusSocket.ask(socket, new Question(store, detail, query), DaemonReader.LIMIT);
    long began = System.nanoTime();
    String path = directory.path();
    Optional<StatusDocument> report = ask.apply(path);
    boolean hasDeclined =
        report.isEmpty()
            && System.nanoTime() - began < DaemonReader.LIMIT.toNanos()
            && Files.isWritable(StatusSocket.beside(socket));
    if (hasDeclined && directory.origin() == LeaseDirectory.Origin.NAMED) {
      Optional<String> store =
          ReportSocket.read(ReportSocket.beside(socket), DaemonReader.LIMIT).stores().stream()
              .map(StoreAddress::path)
              .findFirst();
      Optional<String> other = StoreLinks.storeAt(path, store);
      // If the links lead onto storage that hangs, the user is told about the store that hangs.
      report =
          other
              .or(() -> store)
              .filter(it -> !it.equals(path))
              .flatMap(ask)
              .filter(it -> other.isPresent() || it.store().hangs());
    }
    return report.map(
        it -> new Reported(new LeaseDirectory(it.leaseDir(), directory.origin()), it));
  }

  /** Returns the problems that this host's daemon reports, without any access to the storage. */
  public static List<Problem> problemsOfDaemon() {
    Path socket = ReportSocket.beside(DaemonSocket.of(System.getenv()));
    return ReportSocket.read(socket, DaemonReader.LIMIT).problems();
  }
}
