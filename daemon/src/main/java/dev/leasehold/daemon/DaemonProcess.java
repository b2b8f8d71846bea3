// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.leasehold.console.FailureMessages;
import dev.leasehold.daemon.config.BadOptionException;
import dev.leasehold.daemon.config.DaemonAccount;
import dev.leasehold.daemon.config.DaemonOption;
import dev.leasehold.daemon.config.DaemonOptions;
import dev.leasehold.daemon.guard.GuardClient;
import dev.leasehold.daemon.journal.DaemonRecovery;
import dev.leasehold.daemon.log.DaemonLog;
import dev.leasehold.daemon.log.LogLine;
import dev.leasehold.daemon.restart.SuccessorCheck;
import dev.leasehold.daemon.startup.Background;
import dev.leasehold.daemon.startup.ConfigurationFiles;
import dev.leasehold.daemon.startup.Settings;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.HostLimits;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.SystemLog;
import dev.leasehold.linux.socket.InheritedDescriptors;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Path;
import java.time.Duration;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * Runs this process as a daemon: sets up its log, puts it into the background, and gives its exit
 * code.
 */
public final class DaemonProcess {
  private static final String LOG_FILE = "/var/log/sanlock.log";
  private static final int EVERYTHING = 7;
  private static final Duration LOG_FLUSH_TIMEOUT = Duration.ofSeconds(1);
  private static final int CANNOT_START = 1;

  private DaemonProcess() {}

  /**
   * Runs a daemon, in this process or in a background process, as the settings say.
   *
   * @param source reads the daemon's settings
   * @param files the files that the source reads
   * @return the exit code: 0 after an orderly end, or at once if it runs in the background; 1 if it
   *     cannot start
   * @throws BadOptionException if there is a mistake in the files, and no guest needs this daemon
   */
  public static int run(Settings.Source source, List<Path> files) throws BadOptionException {
    if (System.getenv().containsKey(SuccessorCheck.DRY_RUN)) {
      return dryRun(ConfigurationFiles.read(source, files).settings());
    }
    int seen = ConfigurationFiles.content(files);
    BooleanSupplier changed = () -> ConfigurationFiles.content(files) != seen;
    ConfigurationFiles configuration;
    try {
      configuration = ConfigurationFiles.read(source, files);
    } catch (BadOptionException e) {
      refuse(e, changed);
      throw e;
    }
    Settings settings = configuration.settings();
    boolean background = Background.isInside(settings.environment());
    if (!settings.options().is(DaemonOption.FOREGROUND) && !background) {
      return Background.launch();
    }
    if (background) {
      HostLimits.leaveTerminal();
    }
    DaemonLog log = log(settings, background);
    Optional<InheritedDescriptors> inheritedDescriptors = Optional.empty();
    try {
      inheritedDescriptors = Optional.of(inheritedDescriptors());
      new Daemon(
              configuration,
              inheritedDescriptors.get(),
              log,
              background ? Background::ready : () -> {})
          .run();
      return 0;
    } catch (IOException | RuntimeException e) {
      String message = FailureMessages.describe(e);
      log.error("the daemon cannot start: " + message);
      if (background) {
        Background.report(message);
      } else if (inheritedDescriptors.isPresent()
          && !ConfigurationFiles.isNeeded(settings.environment())) {
        RefusingDaemon.serve(message, inheritedDescriptors.get(), log, changed);
      }
      return CANNOT_START;
    } finally {
      log.flush(LOG_FLUSH_TIMEOUT);
    }
  }

  /** Checks what a start needs besides the settings, and changes nothing. */
  private static int dryRun(Settings settings) throws BadOptionException {
    try {
      Account _ = DaemonAccount.of(settings.options());
      DaemonRecovery.requireReadableJournal(settings.environment().runDirectory());
      GuardClient.dryRun();
      return 0;
    } catch (IOException e) {
      throw new BadOptionException(FailureMessages.describe(e));
    }
  }

  private static InheritedDescriptors inheritedDescriptors() throws IOException {
    return InheritedDescriptors.of(System.getenv(), ProcessHandle.current().pid());
  }

  /** Refuses clients for a while. The caller prints the mistake when this process exits. */
  private static void refuse(BadOptionException mistake, BooleanSupplier changed) {
    DaemonLog log = new DaemonLog(new LinuxClock(), ZoneId.systemDefault(), List.of());
    try {
      RefusingDaemon.serve(mistake.message(), inheritedDescriptors(), log, changed);
    } catch (IOException e) {
      log.warn(FailureMessages.describe(e));
    }
  }

  @SuppressWarnings("SystemOut") // standard error is where a daemon in the foreground logs
  private static DaemonLog log(Settings settings, boolean background) {
    DaemonOptions options = settings.options();
    ZoneId zone =
        options.is(DaemonOption.LOGFILE_USE_UTC) ? ZoneOffset.UTC : ZoneId.systemDefault();
    List<Consumer<LogLine>> sinks = new ArrayList<>();
    boolean journal = settings.environment().logsToJournal() && !background;
    if (!background) {
      PrintStream stream = System.err;
      int min = Math.min(settings.leastUrgent(), EVERYTHING);
      // The journal of systemd adds the time by itself (sd-daemon(3)).
      Function<LogLine, String> text =
          line -> journal ? "<" + line.priority() + ">" + line.message() : line.text(zone);
      sinks.add(upTo(min, line -> stream.println(text.apply(line))));
    }
    int toFile = options.number(DaemonOption.LOGFILE_PRIORITY);
    if (toFile >= 0) {
      try {
        // PrintStream ignores a full disk. That is acceptable, because the line is also
        // kept in memory.
        PrintStream file = new PrintStream(new FileOutputStream(LOG_FILE, true), true, UTF_8);
        sinks.add(upTo(toFile, line -> file.println(line.text(zone))));
      } catch (IOException e) {
        // The daemon runs without its log file.
      }
    }
    int toSystem = options.number(DaemonOption.SYSLOG_PRIORITY);
    if (!journal && toSystem >= 0) {
      SystemLog log = new SystemLog("sanlock"); // This is the tag that sanlock's daemon uses.
      sinks.add(upTo(toSystem, line -> log.write(line.priority(), line.withoutDate())));
    }
    return new DaemonLog(new LinuxClock(), zone, sinks);
  }

  private static Consumer<LogLine> upTo(int leastUrgent, Consumer<LogLine> sink) {
    return line -> {
      if (line.priority() <= leastUrgent) {
        sink.accept(line);
      }
    };
  }
}
