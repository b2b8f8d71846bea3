// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon;

import dev.leasehold.cluster.StoreSplitNotes;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.console.report.Problem;
import dev.leasehold.console.report.Problem.Field;
import dev.leasehold.console.report.ProblemKind;
import dev.leasehold.console.report.Report;
import dev.leasehold.daemon.config.DaemonAccount;
import dev.leasehold.daemon.config.DaemonOption;
import dev.leasehold.daemon.config.DaemonOptions;
import dev.leasehold.daemon.config.Environment;
import dev.leasehold.daemon.config.OwnName;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.events.Notifier;
import dev.leasehold.daemon.events.Troubles;
import dev.leasehold.daemon.guard.DaemonGuard;
import dev.leasehold.daemon.journal.EventBook;
import dev.leasehold.daemon.journal.LostJournal;
import dev.leasehold.daemon.journal.Restart;
import dev.leasehold.daemon.libvirt.UnprotectedGuests;
import dev.leasehold.daemon.log.DaemonLog;
import dev.leasehold.daemon.log.LogListener;
import dev.leasehold.daemon.log.SlowQueue;
import dev.leasehold.daemon.log.WhyNot;
import dev.leasehold.daemon.restart.RestartSite;
import dev.leasehold.daemon.restart.SelfRestart;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.service.Service;
import dev.leasehold.daemon.shutdown.OrderlyEnd;
import dev.leasehold.daemon.startup.ConfigurationFiles;
import dev.leasehold.daemon.startup.HeapTrimmer;
import dev.leasehold.daemon.startup.RunDirectory;
import dev.leasehold.daemon.systemd.KeptSockets;
import dev.leasehold.daemon.watchdog.ArmedWatchdog;
import dev.leasehold.daemon.watchdog.Watchdogs;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EngineConfig.Setting;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.guests.leases.DiskLeases;
import dev.leasehold.lease.Clock;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.FileRights;
import dev.leasehold.linux.HostLimits;
import dev.leasehold.linux.HostName;
import dev.leasehold.linux.LinuxPorts;
import dev.leasehold.linux.ServiceManager;
import dev.leasehold.linux.Signals;
import dev.leasehold.linux.Threads;
import dev.leasehold.linux.socket.HandedOver;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.linux.watchdog.WatchdogFacts;
import dev.leasehold.linux.watchdog.Wdmd;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaseFormat;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * One daemon, from its start to its end, in the order of sanlock's daemon (docs/spec/algorithms.md
 * 7.4): run directory and lock, own name, user, memory, engine, services.
 *
 * <p>The daemon ends by SIGTERM, SIGINT or SIGHUP, but not while anybody has leases ({@link
 * OrderlyEnd}), or by a command of a service, which is refused while lockspaces are joined (7.5).
 * However it ends, the next daemon resumes the leases that are in use ({@link Restart}).
 */
final class Daemon {
  private static final int REALTIME_PRIORITY = 1;
  private static final String SANLOCK_VERSION = "3.8.5";
  private static final Duration POLL_INTERVAL = Duration.ofMillis(20);
  private static final int LAST_POLLS = 150;

  private static final Duration OWN_DISK = Duration.ofSeconds(2);

  /** How long the ending daemon waits for its last events to be delivered. Renewals continue. */
  private static final Duration LAST_EVENTS = Duration.ofSeconds(5);

  /** The most events that may wait for the disk, or for {@code notify_command}. */
  private static final int MOST_EVENTS = 1000;

  private static final String CONFIGURATION = "files";
  private static final String SPACE = "space";
  private static final String RESTART = "restart";
  private static final String FIRE_TIMEOUT = "fire timeout";
  private static final String WATCHDOG_DEVICE = "watchdog device";
  private static final Duration RESTART_POLL = Duration.ofSeconds(2);
  private static final Duration NEXT_TRY = Duration.ofSeconds(5);

  private final ConfigurationFiles configuration;
  private final DaemonOptions options;
  private final Environment environment;

  private final HandedOver handedOver;
  private final DaemonLog log;
  private final Runnable whenReady;
  private final ServiceManager service;
  private final CompletableFuture<Void> ended = new CompletableFuture<>();
  private final Deque<Service> open = new ConcurrentLinkedDeque<>();

  /**
   * @param configuration the settings, with the services in the order in which they are opened
   * @param handedOver the descriptors that systemd has handed over
   * @param whenReady called once when clients can connect
   */
  Daemon(
      ConfigurationFiles configuration, HandedOver handedOver, DaemonLog log, Runnable whenReady) {
    this.handedOver = handedOver;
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
      if (environment.isSubstitute()) {
        // Offer the directory, so that a regular daemon can take over from the substitute.
        var _ = directory.offer();
      }
      soon(Threads.supply("leasehold-own-disk", this::provideForEvents))
          .filter(why -> !why.isEmpty())
          .ifPresent(log::warn);
      keepConfiguration();
      DaemonGuard guard = new DaemonGuard(environment, options.grace(), log::warn);
      if (environment.privileged() && isRoot(Account.current())) {
        act(account);
      }
      if (options.is(DaemonOption.MLOCK_LEVEL)) {
        HostLimits.lockMemory().forEach(log::warn);
      }
      if (options.is(DaemonOption.HIGH_PRIORITY)) {
        HostLimits.highPriority(REALTIME_PRIORITY).forEach(log::warn);
      }
      serve(account, directory, guard);
    }
  }

  /**
   * Switches to the daemon's account. Root also joins the groups of the user sanlock, because VDSM
   * checks that this process has them.
   */
  private void act(Account account) throws IOException {
    if (isRoot(account)) {
      try {
        FileRights.joinGroups(DaemonAccount.DEFAULT, account.gid());
      } catch (IOException e) {
        log.warn(WhyNot.words(e));
      }
    } else {
      FileRights.reachFilesAs(account);
    }
  }

  private static boolean isRoot(Account account) {
    return account.uid() == Account.ROOT.uid();
  }

  /**
   * Creates the directory of the events file. Returns a warning for the log, or an empty string.
   */
  private String provideForEvents() {
    Path directory = environment.events().getParent();
    if (directory != null && !directory.equals(environment.runDirectory())) {
      try {
        Files.createDirectories(directory.resolveSibling("."));
        return RunDirectory.provide(directory).orElse("");
      } catch (IOException e) {
        return "events are not kept: " + WhyNot.words(e);
      }
    }
    return "";
  }

  private void keepConfiguration() {
    try {
      configuration.keep();
    } catch (IOException e) {
      log.warn(
          "no copy of the valid configuration was saved, so a mistake in it would keep the next"
              + " daemon from starting: "
              + WhyNot.words(e));
    }
  }

  private void serve(Account account, RunDirectory directory, DaemonGuard guard)
      throws IOException {
    Set<Integer> operators = DaemonAccount.operators(options, log::warn);
    LinuxPorts ports = new LinuxPorts(this::taskFailed);
    EventLog events = events(ports.clock());
    try (UnixSockets sockets = new UnixSockets()) {
      KeptSockets kept = new KeptSockets(service, handedOver, sockets, log::warn);
      Path journal = environment.runDirectory().resolve(Restart.JOURNAL);
      Optional<String> lost = restore(journal, ports);
      Restart restart = new Restart(journal, ports, events, log::error);
      ArmedWatchdog armed = chooseFireTimeout(kept, restart);
      Optional<Problem> keptDevice = chooseDevice(kept, restart, armed);
      Watchdogs watchdogs = new Watchdogs(options, kept, ports.clock(), log, events);
      Watchdog watchdog =
          restart.gate(watchdogs.chosen(), watchdogs, options.watchdogFireTimeout());
      watchdogs.takeOver(watchdog, ports.tasks());
      LeaseManager manager =
          ports.engine(engineConfig(restart.hostName()), watchdog, guard.beside(restart.journal()));
      manager.addListener(new LogListener(log));
      events.follow(manager);
      StoreSplitNotes.install(
          manager, new LinuxHost(ports.storage(), ports.clock(), environment.stateDirectory()));
      restart.recover(manager);
      guard.follow(manager, restart, ports.tasks());
      HeapTrimmer.start(ports.tasks());
      Troubles known = new Troubles(events);
      known.note("settings", notApplied(manager.config().hostName()));
      known.note(WATCHDOG_DEVICE, keptDevice.stream().toList());
      DaemonContext context =
          new DaemonContext(
              options,
              environment,
              account,
              operators,
              manager,
              ports,
              watchdog,
              kept,
              restart,
              log,
              events,
              () -> report(manager, known),
              () -> ended.complete(null));
      try {

        manager.addListener(known);
        directory
            .strange()
            .ifPresent(
                words ->
                    known.begin(
                        "run directory", ProblemKind.FOREIGN_FILES.problem().because(words)));
        lost.ifPresent(
            words -> known.begin("journal", ProblemKind.JOURNAL_LOST.problem().because(words)));
        startServices(context, known);
        kept.closeRest();
        OrderlyEnd end = new OrderlyEnd(context, directory, known, this::retireServices);
        configuration.mistake().ifPresent(mistake -> reportIgnored(context, known, mistake));
        RestartSite site =
            new RestartSite(
                context, configuration, end, watchdogs, armed, () -> List.copyOf(open).reversed());
        known.note(FIRE_TIMEOUT, site.keptFireTimeout().stream().toList());
        // This is a platform thread, because file calls would block the carrier of a virtual one.
        Threads.start("leasehold-restart", () -> restartWhenDue(context, site, known));
        Signals.handle(end::signalled, log::error);
        UnprotectedGuests guests =
            new UnprotectedGuests(
                DiskLeases.World.GUESTS,
                () -> manager.leases().snapshot(),
                LastStart.localDisks(),
                known,
                events);
        ports.tasks().start("looks", () -> watch(restart, known, guests, ports.tasks()));
        ready(manager);
        if (environment.isSubstitute()) {
          end.begin("was killed and not started again, so this process replaced it");
        }
        ended.join();
        awaitCommands(manager, ports.tasks());
      } finally {
        service.stopping();
        while (!open.isEmpty()) {
          open.pop().close();
        }
        guard.end();
        events.flush(LAST_EVENTS);
        watchdog.end().ifPresent(log::error);
      }
    }
    log.info("ended");
  }

  /** Chooses the watchdog timeout that this daemon obeys, and puts it into the options. */
  private ArmedWatchdog chooseFireTimeout(KeptSockets kept, Restart restart) {
    int configured = options.watchdogFireTimeout();
    int ofFiles = options.filesFireTimeout();
    boolean resumes = restart.hostName().isPresent();
    ArmedWatchdog armed =
        ArmedWatchdog.choose(
            environment.runDirectory(),
            () ->
                resumes
                    ? Watchdogs.runningFireTimeout(
                        options, kept.sockets(), Wdmd.SOCKET, WatchdogFacts.WATCHDOGS)
                    : Watchdogs.usableFireTimeout(options, kept),
            ofFiles,
            resumes,
            log::warn);
    if (armed.seconds() != configured) {
      log.warn(
          "watchdog_fire_timeout stays %s s, although %s s are configured; \"leasehold status\" says why"
              .formatted(armed.seconds(), configured));
    }
    options.put(DaemonOption.FILES_FIRE_TIMEOUT, ofFiles);
    options.put(DaemonOption.WATCHDOG_FIRE_TIMEOUT, armed.seconds());
    return armed;
  }

  /**
   * Chooses the watchdog device that this daemon uses, and puts it into the options.
   *
   * @return a problem if that is not the configured watchdog
   */
  private Optional<Problem> chooseDevice(KeptSockets kept, Restart restart, ArmedWatchdog armed) {
    if (restart.isDeviceRunning() && Watchdogs.hasWdmdTakenDevice(options, armed.device(), kept)) {
      restart.deviceWasTaken();
    }
    Optional<Problem> notApplied =
        restart.isDeviceRunning()
            ? Watchdogs.keepDevice(options, armed.device())
            : Optional.empty();
    options.text(DaemonOption.WATCHDOG_DEVICE).ifPresent(path -> armed.noteDevice(path, log::warn));
    return notApplied;
  }

  /** Returns a problem if this daemon has kept the host name of the previous daemon. */
  private List<Problem> notApplied(Name signature) {
    Optional<String> name = options.text(DaemonOption.OUR_HOST_NAME);
    return name.isPresent() && !OwnName.of(name).sameName(signature)
        ? List.of(Troubles.notApplied(Key.HOST_NAME, HostNames.shown(signature)))
        : List.of();
  }

  /** Restores the previous daemon's journal if it is lost, and returns what was wrong with it. */
  private Optional<String> restore(Path journal, LinuxPorts ports) throws IOException {
    Optional<String> directory =
        options.text(DaemonOption.LEASE_DIRECTORY).filter(_ -> environment.ownsState());
    return LostJournal.restore(
        journal,
        directory.map(path -> new LostJournal(path, environment.stateDirectory(), ports)),
        ports.processes().bootId(),
        () -> DaemonGuard.isAlive(environment.runDirectory()));
  }

  /**
   * Waits briefly for a result from the host's own disk. A disk that hangs must not delay the
   * start, because nobody renews the leases until this daemon does.
   */
  private <T> Optional<T> soon(CompletableFuture<T> result) {
    try {
      return Optional.of(result.get(OWN_DISK.toMillis(), TimeUnit.MILLISECONDS));
    } catch (TimeoutException e) {
      log.warn("the disk of " + environment.events() + " hangs: events are kept when it answers");
    } catch (ExecutionException | InterruptedException e) {
      log.warn("events are not kept: " + e.getMessage());
    }
    return Optional.empty();
  }

  private EventLog events(Clock clock) {
    EventLog events = new EventLog(clock, log::say);
    CompletableFuture<EventBook> book =
        Threads.supply("leasehold-own-disk", () -> new EventBook(environment.events(), log::warn));
    soon(book).ifPresent(found -> events.resume(found.events()));
    events.handTo(
        new SlowQueue<>(
            "leasehold-events",
            MOST_EVENTS,
            _ -> true,
            (event, leftOut) -> book.join().keep(event, leftOut)));
    Optional<String> command = options.text(DaemonOption.NOTIFY_COMMAND);
    if (command.isPresent()) {
      String host = options.text(DaemonOption.OUR_HOST_NAME).orElseGet(HostName::current);
      Notifier notifier = new Notifier(command.get(), host, clock, log::warn);
      events.handTo(
          new SlowQueue<>(
              "leasehold-notify", MOST_EVENTS, event -> event.name().wakes(), notifier));
    }
    return events;
  }

  /**
   * @param former the owner name of the previous daemon, if there are leases to resume, because its
   *     delta leases carry that name
   */
  private EngineConfig engineConfig(Optional<Name> former) {
    return EngineConfig.of(
            former.orElseGet(() -> OwnName.of(options.text(DaemonOption.OUR_HOST_NAME))))
        .withNodeName(HostName.current())
        .withIoTimeout(options.number(DaemonOption.IO_TIMEOUT))
        .withWatchdog(options.watchdogFireTimeout(), options.grace())
        .with(
            Setting.UNPUBLISHED_FIRE_TIMEOUT, options.number(DaemonOption.UNPUBLISHED_FIRE_TIMEOUT))
        .with(Setting.SET_BITMAP, options.number(DaemonOption.SET_BITMAP_SECONDS))
        .with(Setting.RENEWAL_HISTORY_SIZE, options.number(DaemonOption.RENEWAL_HISTORY_SIZE))
        .with(Setting.FORMAT_IO_TIMEOUT, options.number(DaemonOption.WRITE_INIT_IO_TIMEOUT))
        .with(Setting.SHARED_RETRIES, options.number(DaemonOption.SH_RETRIES))
        .withFormat(
            options.is(DaemonOption.CREATE_NEW_DISK_VERSION)
                ? LeaseFormat.SANLOCK_5
                : LeaseFormat.SANLOCK_3)
        .with(
            Setting.RENEWAL_READ_EXTEND,
            Math.max(-1, options.number(DaemonOption.RENEWAL_READ_EXTEND_SEC)))
        .withZone(ZoneId.systemDefault());
  }

  private void startServices(DaemonContext context, Troubles troubles) throws IOException {
    boolean needed =
        !context.restart().isDecided() // the holders are unknown while storage hangs
            || !context.manager().leases().snapshot().holdersOf(_ -> true).isEmpty();
    for (Service.Maker maker : configuration.settings().makers()) {
      Service made = maker.make(context);
      try {
        start(made);
      } catch (IOException e) {
        if (!needed && made.isNeeded()) {
          throw e;
        }
        // The holders need their renewals more than this service, so the daemon starts without it.
        String name = made.name();
        troubles.begin(
            name,
            ProblemKind.SERVICE_UNAVAILABLE
                .problem()
                .with(Field.SERVICE, name)
                .because(WhyNot.words(e)));
        context.tasks().start("service " + name, () -> startLater(context, maker, troubles));
      }
    }
  }

  private void start(Service made) throws IOException {
    open.push(made);
    try {
      made.start();
    } catch (IOException e) {
      open.remove(made);
      made.close();
      throw e;
    }
    log.debug("the service " + made.name() + " has started");
  }

  private void startLater(DaemonContext context, Service.Maker maker, Troubles troubles) {
    while (!ended.isDone()) {
      context.tasks().sleep(NEXT_TRY);
      Service made = maker.make(context);
      try {
        start(made);
        troubles.over(made.name(), "the daemon serves " + made.name() + " again");
        return;
      } catch (IOException e) {
        // The problem is already reported.
      }
    }
  }

  private static void reportIgnored(DaemonContext context, Troubles troubles, String mistake) {
    Instant now = context.clock().wallTime();
    troubles.begin(
        CONFIGURATION,
        ProblemKind.CONFIGURATION_IGNORED.problem().with(Field.SINCE, now).because(mistake));
  }

  /** Lets the daemon restart itself when that is due, and reports what waits for a restart. */
  private void restartWhenDue(DaemonContext context, RestartSite site, Troubles troubles) {
    SelfRestart restart =
        new SelfRestart(site, RecordDirectory.runtime(environment.runDirectory(), 1024));
    boolean wasMended = false;
    while (!ended.isDone()) {
      // The event comes before the poll, which may end the daemon.
      boolean isMended = site.areFilesMended();
      if (isMended && !wasMended) {
        troubles.over(CONFIGURATION, "the configuration is valid again" + remedyAfterMend(site));
      } else if (wasMended && !isMended) {
        configuration.presentMistake().ifPresent(it -> reportIgnored(context, troubles, it));
      }
      wasMended = isMended;
      troubles.note(RESTART, restart.poll());
      troubles.note(FIRE_TIMEOUT, site.keptFireTimeout().stream().toList());
      context.tasks().sleep(RESTART_POLL);
    }
  }

  private static String remedyAfterMend(RestartSite site) {
    return site.whyOnlyByHand().map(_ -> ": " + SelfRestart.BY_HAND).orElse("");
  }

  /** Polls for problems that no event announces: unprotected guests and an unwritable journal. */
  private void watch(Restart restart, Troubles known, UnprotectedGuests guests, Tasks tasks) {
    Optional<String> told = Optional.empty();
    while (!ended.isDone()) {
      if (environment.ownsState() && restart.isDecided()) {
        guests.poll();
      }
      Optional<String> fault = restart.fault();
      if (!fault.equals(told)) {
        told = fault;
        fault.ifPresentOrElse(
            words -> known.begin(SPACE, ProblemKind.JOURNAL_UNWRITABLE.problem().because(words)),
            () -> known.over(SPACE, "guests can be started again"));
      }
      tasks.sleep(NEXT_TRY);
    }
  }

  private Report report(LeaseManager manager, Troubles troubles) {
    Report.Builder report = new Report.Builder(HostName.current());
    manager.leases().snapshot().holdersOf(LeaseSnapshot::granted).stream()
        .filter(holder -> holder.label().guest())
        .forEach(holder -> report.addActiveGuest(holder.label().name()));
    options.watchdogOff().ifPresent(report::watchdogOff);
    troubles.problems().forEach(report::addProblem);
    open.forEach(each -> each.report(report));
    return report.build();
  }

  private void ready(LeaseManager manager) {
    String names =
        String.join(", ", List.copyOf(open).reversed().stream().map(Service::name).toList());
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

  private void retireServices() {
    List.copyOf(open).forEach(Service::retire);
  }

  /** Logs a task that ended with an exception. That is a bug, and must not go unnoticed. */
  private void taskFailed(String task, Throwable failure) {
    log.error("internal error in the task " + task + ": " + failure);
    for (StackTraceElement frame : failure.getStackTrace()) {
      log.debug("  at " + frame);
    }
  }
}
