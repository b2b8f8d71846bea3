// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import dev.leasehold.cli.view.GuestTable;
import dev.leasehold.cli.view.View;
import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.DiskMode;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.disk.OwnDirectory;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.daemon.guard.GuardMain;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.SystemProgram;
import dev.leasehold.linux.Threads;
import dev.leasehold.report.Report;
import dev.leasehold.report.json.Json;
import dev.leasehold.report.json.ReportJson;
import dev.leasehold.report.status.Detail;
import dev.leasehold.report.status.StatusDocument;
import dev.leasehold.run.local.LocalRuns;
import dev.leasehold.run.local.RunEntry;
import dev.leasehold.run.local.RunRecord;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/**
 * {@code leasehold warm-up}, which help does not list. It runs the common commands once, so that
 * the JVM's start-up cache (docs/decisions/0004-launcher.md) gets the classes that later starts
 * need. Start it with {@code LEASEHOLD_STATE_DIR} and {@code LEASEHOLD_RUNTIME_DIR} in a temporary
 * directory.
 */
@Command(name = WarmUpCommand.NAME)
final class WarmUpCommand extends Subcommand {
  static final String NAME = "warm-up";

  /** The commands that are run against a daemon with a private lease directory. */
  private static final String WITH_DAEMON =
      """
      sanlock client init -s __LIBVIRT__DISKS__:0:DIR/__LIBVIRT__DISKS__:0 -o 1
      sanlock client add_lockspace -s __LIBVIRT__DISKS__:1:DIR/__LIBVIRT__DISKS__:0 -o 1
      run --lease-dir DIR --disk DIR/disk -- true
      sanlock client status -D
      sanlock client host_status -s __LIBVIRT__DISKS__
      status --lease-dir DIR
      why --lease-dir DIR DIR/disk
      sanlock client rem_lockspace -s __LIBVIRT__DISKS__:1:DIR/__LIBVIRT__DISKS__:0
      sanlock client shutdown -f 1 -w 1
      """;

  @Parameters(index = "0", paramLabel = "FILE")
  String disk = "";

  @Override
  public int run(Terminal terminal) throws Failure {
    PrintStream nowhere =
        new PrintStream(OutputStream.nullOutputStream(), false, StandardCharsets.UTF_8);
    Terminal quiet = new Terminal(nowhere, nowhere, true);
    CompletableFuture<Void> daemon = start(() -> useDaemon(quiet));
    CompletableFuture<Void> migration = start(() -> migrate(terminal));
    // The script cannot be executed, so "leasehold run" returns instead of replacing this process.
    int _ = Main.run(List.of("run", "--disk", disk, "--", script()), quiet);
    List<Disk> disks = List.of(new Disk(disk, DiskMode.EXCLUSIVE, Disk.fileAt(disk)));
    try (RunEntry _ = LocalRuns.HERE.enter(RunRecord.local("sleep", disks))) {
      for (String line : List.of("--help", "status", "status --all", "status --json")) {
        runReadOnly(quiet, line.split(" "));
      }
      runReadOnly(quiet, "why", "--json", disk);
      runReadOnly(quiet, "why", disk);
      passReport(quiet);
    }
    var _ = SystemProgram.REAL.run("true"); // "check" and "setup" run systemctl.
    daemon.join();
    migration.join();
    return ExitCode.OK.number();
  }

  /**
   * Does what a command does with a daemon's report. The daemon of the warm-up has no store and no
   * guests to report.
   */
  private static void passReport(Terminal quiet) throws Failure {
    StatusDocument status = View.of(LeaseDirectories.none(), Detail.STATUS, quiet).report();
    Report.Builder sample = new Report.Builder("kvm1");
    sample.addActiveGuest("web1");
    try {
      var _ = Json.parse(Json.line(status), StatusDocument.class);
      var _ = GuestTable.of(ReportJson.parse(Json.line(sample.build())).guests(), Instant.EPOCH);
    } catch (IOException e) {
      throw new Failure(ExitCode.INTERNAL, "warm-up: " + Reason.of(e), e);
    }
  }

  /**
   * Plays a migration, which also parses a leasehold.conf, as most commands of root do. A failure
   * is only reported, because the cache is of use without a migration, too.
   */
  private static void migrate(Terminal terminal) {
    try {
      OwnDirectory.make(StateDirectory.path());
      MigrationWarmUp.play(
          Files.createTempDirectory(StateDirectory.path(), "migration").toAbsolutePath());
    } catch (IOException | ConfException | LeaseFailure | Failure e) {
      terminal.printError("warm-up: the migration has failed: " + Reason.of(e));
    }
  }

  private static CompletableFuture<Void> start(Runnable work) {
    return CompletableFuture.runAsync(work, task -> Thread.ofPlatform().daemon().start(task));
  }

  /** Runs a daemon and its clients in SANLOCK_RUN_DIR; does nothing if that is not set. */
  private static void useDaemon(Terminal quiet) {
    String place = System.getenv("SANLOCK_RUN_DIR");
    if (place == null) {
      return;
    }
    // The leases get a subdirectory, apart from the daemon's own files.
    Path leases = Path.of(place, "leases");
    try {
      Files.createDirectories(leases);
      Files.createFile(leases.resolve("disk"));
      Files.createFile(leases.resolve(LeaseDirectory.LOCKSPACE));
      GuardMain.startInThisProcess(Path.of(place).toAbsolutePath());
    } catch (IOException e) {
      quiet.printError("warm-up: " + Reason.of(e));
      return;
    }
    Account us = Account.current();
    String options = " -D -w 0 -L -1 -S -1 -U " + us.uid() + " -G " + us.gid();
    CompletableFuture<Void> daemon = start(() -> use(quiet, "sanlock daemon" + options));
    while (!daemon.isDone() && use(quiet, "sanlock client gets") != 0) {
      Threads.sleep(200);
    }
    WITH_DAEMON.replace("DIR", leases.toString()).lines().forEach(line -> use(quiet, line));
    daemon.join();
  }

  private static int use(Terminal quiet, String line) {
    return Main.run(List.of(line.split(" ", -1)), quiet);
  }

  /**
   * Runs a read-only command. Code that is not run here costs tens of milliseconds at later starts.
   */
  private static void runReadOnly(Terminal quiet, String... line) throws Failure {
    int code = Main.run(List.of(line), quiet);
    // The exit code NO is acceptable: "status" returns it, for example, if libvirt uses virtlockd.
    if (code != ExitCode.OK.number() && code != ExitCode.NO.number()) {
      throw new Failure(
          ExitCode.INTERNAL, "warm-up: " + String.join(" ", line) + " ended with " + code);
    }
  }

  /** Writes a script whose interpreter does not exist, and returns its path. */
  private static String script() throws Failure {
    Path script = StateDirectory.path().resolve("script");
    try {
      OwnDirectory.make(StateDirectory.path());
      Files.writeString(script, "#!/nowhere\n");
      Files.setPosixFilePermissions(script, PosixFilePermissions.fromString("rwx------"));
      return script.toString();
    } catch (IOException e) {
      throw new Failure(ExitCode.CANNOT_CREATE, script + ": " + Reason.of(e), e);
    }
  }
}
