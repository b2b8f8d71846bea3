// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import dev.leasehold.cluster.StoreSplitNotes;
import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.console.FailureMessages;
import dev.leasehold.daemon.config.DaemonAccount;
import dev.leasehold.daemon.config.DaemonOption;
import dev.leasehold.daemon.config.DaemonOptions;
import dev.leasehold.daemon.config.Environment;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.events.ProblemRegistry;
import dev.leasehold.daemon.files.JournalFile;
import dev.leasehold.daemon.guard.GuardClient;
import dev.leasehold.daemon.guard.GuardState;
import dev.leasehold.daemon.journal.DaemonRecovery;
import dev.leasehold.daemon.journal.LostJournal;
import dev.leasehold.daemon.libvirt.UnprotectedGuests;
import dev.leasehold.daemon.log.DaemonLog;
import dev.leasehold.daemon.log.LogListener;
import dev.leasehold.daemon.restart.RestartTask;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.service.OpenServices;
import dev.leasehold.daemon.service.Service;
import dev.leasehold.daemon.shutdown.GracefulShutdown;
import dev.leasehold.daemon.startup.ConfigurationFiles;
import dev.leasehold.daemon.startup.EventSetup;
import dev.leasehold.daemon.startup.HeapTrimmer;
import dev.leasehold.daemon.startup.RunDirectory;
import dev.leasehold.daemon.status.DaemonView;
import dev.leasehold.daemon.systemd.KeptSockets;
import dev.leasehold.daemon.systemd.KeptWdmd;
import dev.leasehold.daemon.systemd.OutageFiles;
import dev.leasehold.daemon.systemd.RuntimeWatchdog;
import dev.leasehold.daemon.watchdog.HostWatchdog;
import dev.leasehold.daemon.watchdog.WatchdogPorts;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.libvirt.leases.DiskLeases;
import dev.leasehold.libvirt.leases.RevertWatch;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.FileCredentials;
import dev.leasehold.linux.HostLimits;
import dev.leasehold.linux.HostName;
import dev.leasehold.linux.LinuxPorts;
import dev.leasehold.linux.ServiceManager;
import dev.leasehold.linux.Signals;
import dev.leasehold.linux.SystemProgram;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.socket.InheritedDescriptors;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.linux.watchdog.KernelWatchdogs;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.Report;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/**
 * One daemon, from its start to its end, in the order of sanlock's daemon (docs/spec/algorithms.md
 * 7.4): run directory and lock, own name, user, memory, engine, services.
 *
 * <p>The daemon ends by SIGTERM, SIGINT or SIGHUP, but not while anybody has leases ({@link
 * GracefulShutdown}), or by a command of a service, which is refused while lockspaces are joined
 * (7.5). However it ends, the next daemon resumes the leases that are in use ({@link
 * DaemonRecovery}).
 */
final class Daemon {
  private static final int REALTIME_PRIORITY = 1;
  private static final String SANLOCK_VERSION = "3.8.5";
  private static final Duration POLL_INTERVAL = Duration.ofMillis(20);
  private static final int LAST_POLLS = 150;

  /** How long the ending daemon waits for its last events to be delivered. Renewals continue. */
  private static final Duration LAST_EVENTS = Duration.ofSeconds(5);

  private static final Duration GUESTS_INTERVAL = Duration.ofSeconds(5);
  private static final Duration PROBLEMS_INTERVAL = Duration.ofSeconds(2);

  private final ConfigurationFiles configuration;
  private final DaemonOptions options;
  private final Environment environment;

  private final InheritedDescriptors inheritedDescriptors;
  private final DaemonLog log;
  private final Runnable whenReady;
  private final ServiceManager service;
  private final CompletableFuture<Void> ended = new CompletableFuture<>();
  private final CompletableFuture<GracefulShutdown> gracefulShutdown = new CompletableFuture<>();
  private final CompletableFuture<DaemonView> survey = new CompletableFuture<>();
  private final OpenServices services = new OpenServices();
  private boolean handlesSignals;

  /**
   * @param configuration the settings, and the files from which they were read
   * @param inheritedDescriptors the descriptors that systemd has handed over
   * @param whenReady called once when clients can connect
   */
  Daemon(
      ConfigurationFiles configuration,
      InheritedDescriptors inheritedDescriptors,
      DaemonLog log,
      Runnable whenReady) {
    this.inheritedDescriptors = inheritedDescriptors;
    this.configuration = configuration;
    this.options = configuration.settings().options();
    this.environment = configuration.settings().environment();

    this.log = log;
    this.whenReady = whenReady;
    this.service = new ServiceManager(environment.variables(), log::warn);
  }

  /**
   * Runs the daemon until it is ended.
   *
   * @throws IOException if it cannot start, with a message for an administrator
   */
  void run() throws IOException {
    Account account = DaemonAccount.of(options);
    if (environment.privileged()) {
      HostLimits.raise().forEach(log::warn);
    }
    try (RunDirectory directory = RunDirectory.lock(environment.runDirectory())) {
      if (ConfigurationFiles.isNeeded(environment)) {
        // A signal must not end a daemon that guests wait for, so it is obeyed after the start.
        handleSignals();
      }
      keepConfiguration();
      if (environment.privileged() && isRoot(Account.current())) {
        act(account);
      }
      if (options.is(DaemonOption.MLOCK_LEVEL)) {
        HostLimits.lockMemory().forEach(log::warn);
      }
      if (options.is(DaemonOption.HIGH_PRIORITY)) {
        HostLimits.highPriority(REALTIME_PRIORITY).forEach(log::warn);
      }
      serve(account, directory);
    }
  }

  /**
   * Switches to the daemon's account. Root also joins the groups of the user sanlock, because VDSM
   * checks that this process has them.
   */
  private void act(Account account) throws IOException {
    if (isRoot(account)) {
      try {
        FileCredentials.joinGroups(DaemonAccount.DEFAULT, account.gid());
      } catch (IOException e) {
        log.warn(FailureMessages.describe(e));
      }
    } else {
      FileCredentials.reachFilesAs(account);
    }
  }

  private static boolean isRoot(Account account) {
    return account.uid() == Account.ROOT.uid();
  }

  private void keepConfiguration() {
    try {
      configuration.keep();
    } catch (IOException e) {
      log.warn(
          "no copy of the valid configuration was saved, so a mistake in it would keep the next"
              + " daemon from starting: "
              + FailureMessages.describe(e));
    }
  }

  private void serve(Account account, RunDirectory directory) throws IOException {
    Set<Integer> operators = DaemonAccount.operators(options, log::warn);
    LinuxPorts ports = new LinuxPorts(this::taskFailed);
    EventLog events = new EventSetup(configuration.settings(), log).open(ports.clock());
    ProblemRegistry problems = new ProblemRegistry(events);
    directory
        .foreignFilesWarning()
        .ifPresent(why ->
            problems.begin("run directory", ProblemKind.FOREIGN_FILES.problem().because(why)));
    try (UnixSockets sockets = new UnixSockets()) {
      KeptSockets kept = new KeptSockets(service, inheritedDescriptors, sockets, log::warn);
      DaemonRecovery recovery = recover(ports, kept, events, problems);
      OutageFiles files = new OutageFiles(kept, recovery.manager());
      DaemonContext context =
          new DaemonContext(
              options,
              environment,
              account,
              operators,
              ports,
              kept,
              recovery,
              log,
              events,
              () -> trackedReport(problems),
              () -> ended.complete(null));
      survey.complete(ServiceWiring.view(context, configuration.settings()));
      try {
        startParts(context, directory, problems);
        ready(context.manager());
        ended.join();
        awaitCommands(context.manager(), ports.tasks());
      } finally {
        service.stopping();
        files.keepForSuccessor();
        services.close();
        events.flush(LAST_EVENTS);
        context.watchdog().flush();
      }
    }
    log.info("ended");
  }

  /** Starts the engine on the real ports, with the leases of the previous daemon. */
  private DaemonRecovery recover(
      LinuxPorts ports, KeptSockets kept, EventLog events, ProblemRegistry problems)
      throws IOException {
    Path run = environment.runDirectory();
    // The connection to the guard ends only with this process, which may still renew until then.
    GuardClient guard =
        new GuardClient(
            run, options.is(DaemonOption.MLOCK_LEVEL), options.is(DaemonOption.HIGH_PRIORITY));
    Path journal = run.resolve(JournalFile.HOLDERS);
    restore(journal, ports, guard.found())
        .ifPresent(
            why -> problems.begin("journal", ProblemKind.JOURNAL_LOST.problem().because(why)));
    return new DaemonRecovery(
        new JournalFile(journal),
        new WatchdogPorts(
            guard,
            new KeptWdmd(kept),
            KernelWatchdogs.HOST,
            new RuntimeWatchdog(
                    SystemProgram.within(10),
                    KernelWatchdogs.HOST,
                    ports.clock()::monotonicSeconds,
                    query -> ports.tasks().start("systemd's watchdog", query))
                ::wants,
            JournalFile.recordsIn(run),
            ports.clock(),
            ports.tasks(),
            log::error),
        ports.processes(),
        options.watchdog(),
        events,
        (formerName, watchdog, notes) -> {
          LeaseManager manager =
              ports.engine(
                  options.engineConfig(formerName, watchdog.fireTimeout()), watchdog, notes);
          manager.addListener(new LogListener(log));
          manager.addListener(problems);
          events.follow(manager);
          LinuxHost host =
              new LinuxHost(ports.storage(), ports.clock(), environment.stateDirectory());
          StoreSplitNotes.install(manager, host);
          if (configuration
              .settings()
              .leases()
              .flatMap(it -> it.config().virtlockdSocket())
              .isPresent()) {
            RevertWatch.prepare(manager);
          }
          return manager;
        });
  }

  /** Starts the services and the background tasks, and begins to obey signals. */
  private void startParts(DaemonContext context, RunDirectory directory, ProblemRegistry problems)
      throws IOException {
    warnOfWatchdog(context);
    HeapTrimmer.start(context.tasks());
    new ServiceWiring(context, services.starter(context, problems), survey.join())
        .start(configuration.settings());
    context.kept().closeRest();
    GracefulShutdown end = new GracefulShutdown(context, directory, problems, services::retire);
    RestartTask restarts = new RestartTask(context, configuration, end, services, problems);
    Threads.start("leasehold-restart", () -> restarts.run(ended::isDone));
    gracefulShutdown.complete(end);
    handleSignals();
    UnprotectedGuests guests =
        new UnprotectedGuests(
            DiskLeases.World.GUESTS, () -> context.resources(), LastStart.localDisks(), problems);
    context.tasks().start("unprotected guests", () -> watch(context, guests));
    Threads.start("leasehold-problems", () -> track(context, problems));
  }

  private void handleSignals() {
    if (!handlesSignals) {
      handlesSignals = true;
      Signals.handle(number -> gracefulShutdown.join().signalled(number), log::error);
    }
  }

  private void warnOfWatchdog(DaemonContext context) {
    context
        .watchdogOff()
        .ifPresent(setting -> log.warn("NO WATCHDOG (" + setting + "): " + HostWatchdog.NO_RESET));
    if (context.watchdog().fireTimeout() != options.watchdogFireTimeout()) {
      log.warn(
          "watchdog_fire_timeout stays %s s, although %s s are configured; \"leasehold status\" says why"
              .formatted(context.watchdog().fireTimeout(), options.watchdogFireTimeout()));
    }
  }

  /** Restores the previous daemon's journal if it is lost, and returns what was wrong with it. */
  private Optional<String> restore(Path journal, LinuxPorts ports, GuardState guard)
      throws IOException {
    Optional<String> directory =
        options.text(DaemonOption.LEASE_DIRECTORY).filter(_ -> environment.ownsState());
    return LostJournal.restore(
        journal,
        directory.map(path -> new LostJournal(path, environment.stateDirectory(), ports)),
        ports.processes().bootId(),
        guard.guardsMoreThan(Set.of(), ports.processes()));
  }

  private void watch(DaemonContext context, UnprotectedGuests guests) {
    while (!ended.isDone() && environment.ownsState()) {
      if (context.recovery().isDecided()) {
        guests.poll();
      }
      context.tasks().sleep(GUESTS_INTERVAL);
    }
  }

  /** Polls for problems. This needs a platform thread, because some services read local files. */
  private void track(DaemonContext context, ProblemRegistry registry) {

    while (!ended.isDone()) {
      try {
        Report raw = report(context, registry);
        context.events().poll(raw, survey.join().problems(raw), it -> mayPersist(it, raw, context));
      } catch (RuntimeException | Error e) {
        taskFailed("problems", e);
        Problem blind = ProblemKind.SERVICE_UNAVAILABLE.problem().because("internal error: " + e);
        context.problems().begin(blind.with(Problem.Field.SERVICE, "alarms"));
        context.events().incidents().update();
      }
      context.tasks().sleep(context.untilNextTick(PROBLEMS_INTERVAL));
    }
  }

  /** A daemon that is still recovering, or that is closing its services, lacks some problems. */
  private boolean mayPersist(Problem problem, Report raw, DaemonContext context) {
    return ended.isDone()
        || !context.recovery().isDecided()
        || context.events().mayPersist(problem)
        || services.all().stream().anyMatch(it -> it.mayPersist(problem, raw));
  }

  private Report trackedReport(ProblemRegistry problems) {
    DaemonView view = survey.join();
    Report raw = report(view.context(), problems);
    return raw.with(raw.guests(), view.context().problems().shown(view.problems(raw)));
  }

  private Report report(DaemonContext context, ProblemRegistry problems) {
    Report.Builder report = new Report.Builder(HostName.current());
    context.resources().holdersOf(LeaseSnapshot::granted).stream()
        .filter(holder -> holder.label().guest())
        .forEach(holder -> report.addActiveGuest(holder.label().name()));
    context.watchdogOff().ifPresent(report::watchdogOff);
    problems.report(report);
    Problem unwritable = ProblemKind.JOURNAL_UNWRITABLE.problem();
    context.recovery().fault().map(unwritable::because).ifPresent(report::addProblem);
    services.all().reversed().forEach(each -> each.report(report));
    return report.build();
  }

  private void ready(LeaseManager manager) {
    String names = String.join(", ", services.all().stream().map(Service::name).toList());
    Name name = manager.config().hostName();
    log.info("ready as " + name + " at " + environment.runDirectory() + ", services: " + names);
    // The wording and priority are those of sanlock's daemon, because scripts search the log for
    // this line.
    log.warn(
        "sanlock daemon started %s host %s (%s)"
            .formatted(SANLOCK_VERSION, name, HostName.current()));
    service.ready("serving " + names);
    whenReady.run();
  }

  /** Waits a few seconds for running commands, so that their clients get an answer. */
  private static void awaitCommands(LeaseManager manager, Tasks tasks) {
    for (int i = 0; i < LAST_POLLS; i++) {
      if (manager.leases().snapshot().holders().stream().noneMatch(one -> one.commandActive())) {
        return;
      }
      tasks.sleep(POLL_INTERVAL);
    }
  }

  /** Logs a task that ended with an exception. That is a bug, and must not go unnoticed. */
  private void taskFailed(String task, Throwable failure) {
    log.error(Reason.ofBug("the task " + task, failure));
  }
}
