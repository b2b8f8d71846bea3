// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.leasehold.cluster.cleanup.CleanupOptions;
import dev.leasehold.cluster.cleanup.CleanupReport;
import dev.leasehold.cluster.cleanup.Item;
import dev.leasehold.cluster.cleanup.Item.Outcome;
import dev.leasehold.cluster.cleanup.KnownDisks;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Bounds;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.ha.host.GuestFiles;
import dev.leasehold.ha.maintenance.DeletedGuests;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.report.json.Json;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code leasehold cleanup}: removes the leases that no guest uses. */
@Command(
    name = "cleanup",
    header = "remove the leases that no guest uses",
    description =
        """
        Removes the files of leases that no guest on any host holds. Each lease is
        acquired exclusively, cleared on the disk, and removed. A guest that is being
        started at that moment, on any host, gets the lease or a new one.

        A lease is created again when its disk is used again, but its record of the
        disk's last user is lost. A definition from before an external snapshot is then
        no longer refused. The leases of a guest whose memory is saved are kept, because
        its restore needs that record.

        The command works through this host's daemon if that has joined the lease
        directory. Otherwise it joins by itself, which takes two io timeouts. It also
        removes incomplete lease files that are more than an hour old.

        It also removes the record of a guest that was deleted more than 30 days ago.
        A record with UEFI variables or TPM state is kept while a disk of that guest
        may still exist.

        The exit code is 0 if no removal failed. A lease that is in use does not count
        as a failure.
        """,
    footer =
        """
          leasehold cleanup --dry-run --verbose
              Says what would be removed.
          leasehold cleanup --older-than 7d
              Removes leases that were not used for a week.
        """)
public final class CleanupCommand extends Subcommand {
  private static final long DEFAULT_AGE = 600;
  private static final long OLDEST = 100L * 365 * 86_400;

  @Option(names = "--lease-dir", paramLabel = "DIR", description = Configuration.LEASE_DIR_HELP)
  Optional<String> leaseDir = Optional.empty();

  @Mixin final Configuration configuration = new Configuration();

  @Option(
      names = "--older-than",
      paramLabel = "AGE",
      description =
          "Remove only leases that were last acquired, released or created at least this long ago:"
              + " a number with s, m, h or d. Default: 10m. Leave some minutes if a host runs"
              + " libvirt's sanlock plugin, because a start there fails if its lease is removed at"
              + " that very moment.")
  Duration age = Duration.ofSeconds(DEFAULT_AGE);

  @Option(
      names = "--only-gone",
      description =
          "Remove only leases of disks that are known and do not exist any more. The disk is known"
              + " if Leasehold held the lease last, or a guest defined on this host has it.")
  boolean onlyGone;

  @Option(
      names = "--dry-run",
      description = "Show what would be removed according to the lease files, and change nothing.")
  boolean dryRun;

  @Option(
      names = "--io-timeout",
      paramLabel = "SECONDS",
      description =
          "The io timeout for joining, 1 to 255. It overrides io_timeout of the configuration.")
  Optional<Duration> givenIoTimeout = Optional.empty();

  @Option(names = "--verbose", description = "Print one line for each lease.")
  boolean verbose;

  @Option(names = "--quiet", description = "Print only failures.")
  boolean quiet;

  @Option(names = "--json", description = JSON_HELP)
  boolean json;

  @Override
  public int run(Terminal terminal) throws Failure {
    Bounds.check("--older-than", age, 0, OLDEST);
    Bounds.check("--io-timeout", givenIoTimeout, 1, 255);
    if (quiet && verbose) {
      throw new UsageException("--quiet and --verbose: choose one of them");
    }
    ConfigFiles files = configuration.read();
    files.remarks().forEach(terminal::printError);
    int ioTimeout =
        givenIoTimeout.map(it -> (int) it.toSeconds()).orElse(files.config().ioTimeout());
    String path = Configuration.directory(leaseDir, files);
    LeaseDirectory store = new LeaseDirectory(path, LeaseDirectory.Origin.NAMED);
    CleanupOptions options = new CleanupOptions(age, onlyGone, dryRun);
    CleanupReport report = new CleanupRun(files, store, ioTimeout, terminal).run(options);
    boolean failed = report.count(Outcome.FAILED) > 0;
    if (!json) {
      report.items().stream()
          .filter(item -> verbose || item.outcome() == Outcome.FAILED)
          .forEach(item -> terminal.print(line(item)));
      if (!quiet) {
        terminal.print(summary(report));
      }
    }
    List<DeletedGuests.Result> deleted = List.of();
    try {
      deleted = cleanRecords(GuestStores.writable(store.path(), files.config()), terminal);
    } catch (ClusterKeyException | AccessDeniedException e) {
      // Leases are cleaned up without the key, too. A host that has it removes the records.
    } catch (IOException e) {
      terminal.printError(
          "the records of deleted guests are not cleaned up: %s\nFix that, and run this again."
              .formatted(Printable.line(Reason.of(e))));
      failed = true;
    }
    if (json) {
      terminal.print(Json.indented(json(path, report, deleted)));
    }
    return (failed ? ExitCode.IO_ERROR : ExitCode.OK).number();
  }

  /** Removes the records of deleted guests that are due, and says so. */
  private List<DeletedGuests.Result> cleanRecords(GuestStore store, Terminal terminal)
      throws IOException {
    List<DeletedGuests.Result> results =
        new DeletedGuests(store, KnownDisks::isGone, guest -> GuestFiles.isDefined(guest.uuid()))
            .clean(HostPorts.clock().wallTime(), dryRun);
    if (!json && !quiet) {
      results.stream()
          .filter(it -> it.keepReason().isEmpty() || verbose)
          .forEach(it -> terminal.print(line(it)));
    }
    return results;
  }

  private String line(DeletedGuests.Result result) {
    String verb = result.keepReason().isPresent() ? "Kept" : dryRun ? "Would remove" : "Removed";
    GuestRecord guest = result.record();
    String why = result.keepReason().map(reason -> ": " + reason).orElse("");
    String text =
        "%s the record of the deleted guest %s (%s)%s."
            .formatted(verb, guest.guest().name(), guest.uuid(), why);
    return Printable.line(text) + "\n";
  }

  private String line(Item item) {
    String disk = item.disk().map(path -> "  disk " + path).orElse("");
    String gone = item.diskState() == Item.DiskState.GONE ? " (does not exist)" : "";
    String message = item.message().isEmpty() ? "" : ": " + item.message();
    return Printable.line(item.name() + "  " + outcome(item.outcome()) + disk + gone + message)
        + "\n";
  }

  private String outcome(Outcome outcome) {
    return switch (outcome) {
      case REMOVED -> dryRun ? "would be removed" : "removed";
      case LEFTOVER_REMOVED -> dryRun ? "leftover, would be removed" : "leftover, removed";
      case IN_USE -> "in use";
      case RECENT -> "kept, recent";
      case KEPT -> "kept";
      case FAILED -> "FAILED";
    };
  }

  private String summary(CleanupReport report) {
    long removed = report.count(Outcome.REMOVED);
    long gone = report.removedWithoutDisk();
    StringBuilder text = new StringBuilder(dryRun ? "Would remove " : "Removed ");
    text.append(removed).append(removed == 1 ? " lease" : " leases");
    if (gone > 0) {
      text.append(" (").append(gone).append(" of disks that do not exist any more)");
    }
    append(text, report.count(Outcome.LEFTOVER_REMOVED), "leftovers");
    text.append(", ").append(report.bytesFreed() >> 20).append(" MiB");
    append(text, report.count(Outcome.IN_USE), "in use");
    append(text, report.count(Outcome.RECENT), "too recent");
    append(text, report.count(Outcome.KEPT), "kept");
    append(text, report.count(Outcome.FAILED), "failed");
    return text.append(".\n").toString();
  }

  private static void append(StringBuilder text, long count, String what) {
    if (count > 0) {
      text.append(", ").append(count).append(' ').append(what);
    }
  }

  private CleanupJson json(String store, CleanupReport report, List<DeletedGuests.Result> deleted) {
    Map<String, Number> counts = new LinkedHashMap<>();
    for (Outcome outcome : Outcome.values()) {
      counts.put(outcome.name().toLowerCase(Locale.ROOT), report.count(outcome));
    }
    return new CleanupJson(
        store,
        dryRun,
        counts,
        report.removedWithoutDisk(),
        report.bytesFreed(),
        report.items().stream().map(CleanupCommand::json).toList(),
        deleted.stream().map(CleanupCommand::json).toList());
  }

  private static DeletedJson json(DeletedGuests.Result result) {
    return new DeletedJson(
        result.record().guest().name(),
        result.record().uuid(),
        result.keepReason().isEmpty() ? Outcome.REMOVED : Outcome.KEPT,
        result.keepReason());
  }

  private static FileJson json(Item item) {
    return new FileJson(
        item.name(),
        item.outcome(),
        item.disk(),
        item.diskState(),
        item.bytes(),
        Optional.of(item.message()).filter(message -> !message.isEmpty()));
  }

  record CleanupJson(
      String leaseDir,
      boolean dryRun,
      Map<String, Number> counts,
      long removedWithoutDisk,
      long bytesFreed,
      List<FileJson> files,
      @JsonInclude(JsonInclude.Include.NON_EMPTY) List<DeletedJson> deletedGuests) {}

  record DeletedJson(String name, UUID uuid, Outcome outcome, Optional<String> words) {}

  record FileJson(
      String name,
      Outcome outcome,
      Optional<String> disk,
      Item.DiskState diskState,
      long bytes,
      Optional<String> words) {}
}
