// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cli.cluster.Configuration;
import dev.leasehold.cli.cluster.GuestStores;
import dev.leasehold.cli.local.DaemonInquiry;
import dev.leasehold.cli.local.VisibleEffect;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.console.disk.OwnDirectory;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.ha.host.GuestFiles;
import dev.leasehold.ha.host.LibvirtGuestList;
import dev.leasehold.ha.host.ThisMachine;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.placement.Homes;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.PublishedGuests.Listed;
import dev.leasehold.ha.record.Reply;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome;
import dev.leasehold.ha.record.Requests;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.LibvirtFiles;
import dev.leasehold.linux.Signals;
import dev.leasehold.report.hostdaemon.DaemonReport;
import dev.leasehold.report.hostdaemon.DaemonSocket;
import dev.leasehold.report.status.StatusSocket;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/**
 * Writes the requests of a command, and prints their replies. The daemons do the work, so it
 * continues if the command is killed. Only a Ctrl-C cancels it. Not thread-safe.
 */
final class Requester {
  private static final int SIGINT = 2;
  private static final int MAX_INQUIRIES = 6;
  private static final Duration POLL = Duration.ofMillis(250);

  /** Without a terminal, progress is printed only after this time without any other line. */
  private static final Duration PROGRESS_INTERVAL = Duration.ofSeconds(10);

  /** How often the command checks that the host which works on its request is alive. */
  private static final Duration LIVENESS_INTERVAL = Duration.ofSeconds(10);

  /** How long the command waits for a host that does not seem to be alive. */
  private static final Duration ABSENCE = Duration.ofMinutes(1);

  /** How many hosts one stop asks, one after the other. */
  private static final int MAX_HOSTS_OF_STOP = 3;

  /** How long a host that has taken a guest needs to say so in the record. */
  private static final Duration HAND_OVER = Duration.ofSeconds(4);

  private final LeaseholdConfig config;
  private final ThisMachine machine;
  private final Terminal terminal;
  private final GuestStore store;
  private final Requests requests;

  /** The number of the signal that has interrupted the command; 0 if there was none. */
  private final AtomicInteger signal = new AtomicInteger();

  private boolean handlesSignals;
  private String lastLine = "";
  private long lastLineAt = System.nanoTime();

  private Requester(LeaseholdConfig config, Terminal terminal) throws IOException {
    this.config = config;
    this.terminal = terminal;
    this.store = GuestStores.writable(config);
    this.machine = ThisMachine.of(StateDirectory.path(), config, HostPorts.system().networkCards());
    this.requests = store.requests();
  }

  /** Work that makes requests, and returns the command's exit code. */
  @FunctionalInterface
  interface Work {
    int run(Requester host) throws IOException, Failure;
  }

  /**
   * Runs work on a member of a cluster, and turns its faults into messages.
   *
   * @param command the command as the user has typed it, such as {@code leasehold drain}
   */
  static int run(String command, Terminal terminal, Work work) throws Failure {
    OwnDirectory.requireRoot("move, start, stop or change guests");
    LeaseholdConfig config = Configuration.readUsual().config();
    Configuration.requireCluster(config, command);
    try {
      return work.run(new Requester(config, terminal));
    } catch (IOException e) {
      throw GuestStores.failure(
          e,
          "the command cannot continue: %s\nSee \"leasehold status\", and run this again."
              .formatted(Reason.of(e)));
    }
  }

  // ---- requests ----

  /** The daemon of a host, and the name of that host. */
  record Host(String name, Request.Addressee addressee) {}

  /** A request of this command, and what the command has heard of it so far. */
  static final class Asked {
    private final Host host;
    private final Request request;
    private Optional<Request> cancellation = Optional.empty();
    private Optional<Reply> last = Optional.empty();
    private long repliedAt;

    Asked(
        Host host,
        Request.Kind kind,
        UUID subject,
        Optional<String> target,
        Set<Request.Flag> flags) {
      this.host = host;
      this.request = new Request(UUID.randomUUID(), host.addressee(), kind, subject, target, flags);
    }

    /** Whether a stop was refused in a way that a start or a move of the guest would explain. */
    boolean mayHaveMissedGuest() {
      return last.flatMap(Reply::failure)
          .filter(it ->
              it.code() == RequestOutcome.Code.BUSY || it.code() == RequestOutcome.Code.NOT_STOPPED)
          .isPresent();
    }

    boolean hasSucceeded() {
      return last.filter(it -> it.isFinal() && it.failure().isEmpty()).isPresent();
    }
  }

  /** Finds the daemon of a host that is alive, and waits a moment for one that is joining. */
  Host daemonOf(String host) throws IOException, Failure {
    String id = machineOf(host);
    for (long since = System.nanoTime(); ; pause("host " + host)) {
      Optional<GuestStore.Offer> offer =
          facts().liveOffers().stream().filter(it -> it.machine().equals(id)).findFirst();
      if (offer.isPresent()) {
        return new Host(offer.get().host(), Request.Addressee.of(offer.get()));
      }
      if (isOver(since, LIVENESS_INTERVAL)) {
        throw new Failure(
            ExitCode.NO,
            "host %s is offline, or its daemon takes no requests, so nothing was changed\nSee \"leasehold status\"."
                .formatted(Printable.line(host)));
      }
    }
  }

  /** Like {@link #daemonOf(String)}, but reads the store only if these facts lack that daemon. */
  Host daemonOf(String host, FailoverFacts facts) throws IOException, Failure {
    List<GuestStore.Offer> offers =
        facts.liveOffers().stream().filter(it -> it.host().equalsIgnoreCase(host)).toList();
    return offers.size() == 1 && offers.getFirst().obstacle().isEmpty()
        ? new Host(offers.getFirst().host(), Request.Addressee.of(offers.getFirst()))
        : daemonOf(host);
  }

  /** Like {@link #ask(Asked)}, for a request that is yet to be made. */
  int ask(
      Host host, Request.Kind kind, UUID subject, Optional<String> target, Set<Request.Flag> flags)
      throws IOException, Failure {
    return ask(new Asked(host, kind, subject, target, flags));
  }

  /** Writes a request, prints its outcomes as they come, and returns the command's exit code. */
  int ask(Asked asked) throws IOException, Failure {
    follow(List.of(asked), this::print);
    if (!asked.request.has(Request.Flag.DRY_RUN)) {
      awaitEffect();
    }
    return exitCode(asked.hasSucceeded());
  }

  /**
   * Like {@link #ask(Asked)}, for the host that runs a guest or is starting it, or else for this
   * host. A stop that finds the guest on its way to another host follows it there.
   */
  int askItsHost(String guest, Request.Kind kind, Set<Request.Flag> flags)
      throws IOException, Failure {
    Optional<UUID> process = processCalled(guest);
    UUID uuid = process.isPresent() ? process.get() : requireRecord(guest).uuid();
    String host = hostInCharge(uuid, kind);
    for (int hosts = 1; ; hosts++) {
      Asked asked = new Asked(daemonOf(host), kind, uuid, Optional.empty(), flags);
      int exitCode = ask(asked);
      if (kind != Request.Kind.STOP
          || hosts == MAX_HOSTS_OF_STOP
          || isInterrupted()
          || !asked.mayHaveMissedGuest()) {
        return exitCode;
      }
      Optional<String> next = awaitOtherHost(uuid, host);
      if (next.isEmpty()) {
        return exitCode;
      }
      host = next.get();
      printLine("host %s is now asked to stop guest %s".formatted(host, guest));
    }
  }

  private String hostInCharge(UUID guest, Request.Kind kind) throws IOException {
    Optional<GuestRecord> record = store.record(guest);
    Optional<GuestFiles> process = filesCalled(guest.toString());
    // A stop goes to this host if the guest has a process here, unless that process is still
    // arriving by migration: only the source can cancel a migration.
    boolean isOwn =
        process
            .filter(it ->
                kind == Request.Kind.STOP && !it.status().is(DomainStatus.Operation.MIGRATION_IN))
            .isPresent();
    if (isOwn || record.isEmpty()) {
      return machine.name();
    }
    FailoverFacts facts = facts();
    return facts.runs(record.get())
        ? record.get().run().host()
        : facts.hostStarting(record.get()).orElse(machine.name());
  }

  /** Waits a moment for the record to name another host than the one that was asked to stop. */
  private Optional<String> awaitOtherHost(UUID guest, String asked) throws IOException {
    for (long since = System.nanoTime(); !isOver(since, HAND_OVER); pause("the guest's record")) {
      String host = hostInCharge(guest, Request.Kind.STOP);
      if (!host.equalsIgnoreCase(asked)) {
        return Optional.of(host);
      }
    }
    return Optional.empty();
  }

  /**
   * Writes all requests at once, so that none of them depends on this command any longer, and waits
   * for their final replies. Each new outcome is passed on as it comes.
   *
   * @throws Failure if a daemon has stopped replying, once the other daemons have finished
   */
  void follow(List<Asked> all, Consumer<RequestOutcome> shown) throws IOException, Failure {
    handleSignals();
    for (Asked asked : all) {
      requests.submit(asked.request);
      asked.repliedAt = System.nanoTime();
    }
    awaitEffect(); // This makes this host's daemon look for requests at once.
    List<Asked> open = new ArrayList<>(all);
    Map<Host, Long> aliveAt = new HashMap<>();
    all.forEach(it -> aliveAt.put(it.host, System.nanoTime()));
    long checkedAt = System.nanoTime();
    Optional<Failure> failure = Optional.empty();
    while (!open.isEmpty()) {
      HostPorts.pause().sleep(POLL);
      if (isInterrupted()) {
        cancel(open);
      }
      if (isOver(checkedAt, LIVENESS_INTERVAL)) {
        aliveAt.replaceAll((host, at) -> isAlive(host) ? System.nanoTime() : at);
        checkedAt = System.nanoTime();
      }
      Map<Host, Map<UUID, Reply>> replies = new HashMap<>();
      for (Asked asked : List.copyOf(open)) {
        if (takeReply(asked, replies.computeIfAbsent(asked.host, this::repliesOf), shown)) {
          open.remove(asked);
        } else if (isOver(aliveAt.getOrDefault(asked.host, checkedAt), ABSENCE)
            || isOver(asked.repliedAt, Request.VALIDITY)) {
          failure = Optional.of(unanswered(asked));
          open.remove(asked);
        }
      }
      open.stream()
          .map(Requester::progressOf)
          .filter(it -> !it.isEmpty())
          .findFirst()
          .ifPresent(this::progress);
    }
    terminal.endProgress();
    if (failure.isPresent()) {
      throw failure.get();
    }
  }

  /** Passes the new outcomes of a request on, and returns whether that request has ended. */
  private boolean takeReply(Asked asked, Map<UUID, Reply> replies, Consumer<RequestOutcome> shown) {
    int count = asked.last.map(it -> it.outcomes().size()).orElse(0);
    Reply reply = replies.get(asked.request.id());
    if (reply != null && reply.outcomes().size() >= count) {
      reply.outcomes().stream().skip(count).forEach(shown);
      asked.last = Optional.of(reply);
      asked.repliedAt = System.nanoTime();
      return reply.isFinal();
    }
    if (asked.last.isEmpty()
        && asked.cancellation.filter(it -> replies.containsKey(it.id())).isPresent()) {
      printLine("The request was cancelled before it had begun.");
      return true;
    }
    return false;
  }

  private static String progressOf(Asked asked) {
    return asked
        .last
        .map(Reply::progress)
        .orElse("waiting for host " + asked.host.name() + " to take the request");
  }

  /** Writes a cancellation for each request that has none yet. */
  private void cancel(List<Asked> open) throws IOException {
    Map<Host, Host> renewed = new HashMap<>();
    for (Asked asked : open) {
      if (asked.cancellation.isEmpty()) {
        Host host = renewed.computeIfAbsent(asked.host, this::addressedAnew);
        Request cancellation =
            new Asked(host, Request.Kind.CANCEL, asked.request.id(), Optional.empty(), Set.of())
                .request;
        requests.submit(cancellation);
        asked.cancellation = Optional.of(cancellation);
      }
    }
    if (!renewed.isEmpty()) {
      awaitEffect();
    }
  }

  /** Gives the address of a daemon a later expiry, because its requests may have taken long. */
  private Host addressedAnew(Host host) {
    try {
      return daemonOf(host.name());
    } catch (IOException | Failure e) {
      return host; // A host that is offline must not keep the others from being told.
    }
  }

  private Map<UUID, Reply> repliesOf(Host host) {
    try {
      return requests.repliesOf(host.addressee().machine());
    } catch (IOException e) {
      return Map.of(); // The read is repeated, until the command says that it has no reply.
    }
  }

  private boolean isAlive(Host host) {
    try {
      DaemonReport report = daemon();
      return FailoverInquiry.isAlive(host.addressee().member(), report, config);
    } catch (IOException e) {
      return false;
    }
  }

  private Failure unanswered(Asked asked) throws IOException {
    requests.remove(asked.request.id());
    return new Failure(
        ExitCode.NO,
        "the daemon of host %s %s\n\"leasehold guests\" shows what has become of the guests."
            .formatted(
                asked.host.name(),
                asked.last.isPresent() ? "has stopped replying" : "has not replied"));
  }

  private static boolean isOver(long since, Duration time) {
    return System.nanoTime() - since >= time.toNanos();
  }

  /** Installs the signal handler only once, because two handlers would count one Ctrl-C twice. */
  private void handleSignals() {
    if (!handlesSignals) {
      handlesSignals = true;
      Signals.handle(this::interrupt);
    }
  }

  private void interrupt(int number) {
    if (number == SIGINT && signal.compareAndSet(0, number)) {
      terminal.printError(
          "cancelling: a migration is aborted, and a cold move is completed first\n"
              + "A second Ctrl-C ends only this command, and the daemon continues.");
    } else {
      // A closed terminal is no reason to abort a migration.
      Runtime.getRuntime().halt(ExitCode.SIGNALLED + number);
    }
  }

  boolean isInterrupted() {
    return signal.get() != 0;
  }

  int exitCode(boolean hasSucceeded) {
    return isInterrupted()
        ? ExitCode.SIGNALLED + signal.get()
        : (hasSucceeded ? ExitCode.OK : ExitCode.NO).number();
  }

  // ---- the cluster ----

  boolean isHere(String host) {
    return machine.name().equalsIgnoreCase(host);
  }

  /** Returns the UUID of a guest that has a process on this host, given its name or its UUID. */
  Optional<UUID> processCalled(String guest) {
    return filesCalled(guest).map(GuestFiles::uuid);
  }

  private static Optional<GuestFiles> filesCalled(String guest) {
    return LibvirtFiles.names(ConfigFiles.RUNNING_GUESTS).stream()
        .flatMap(name -> GuestFiles.of(name).stream())
        .filter(it -> it.name().equals(guest) || it.uuid().toString().equals(guest))
        .findFirst();
  }

  /**
   * Finds a guest without leases in this host's libvirt or in the offers; see {@link
   * LocalGuest#find}.
   */
  Optional<LocalGuest> localGuest(String guest, Optional<String> host) throws IOException, Failure {
    LibvirtGuestList libvirt =
        new LibvirtGuestList(
            ConfigFiles.LIBVIRT.resolve("qemu"), ConfigFiles.RUNNING_GUESTS, config.localDisks());
    List<Listed> own = libvirt.read(HostPorts.clock().wallTime());
    return LocalGuest.find(
        guest, host, LocalGuest.byHost(store.offers(), machine.name(), own), store.records());
  }

  /** Reads the record of a guest that does not run on this host, and fails if it has none. */
  GuestRecord requireRecord(String guest) throws IOException, Failure {
    Optional<GuestRecord> record = recordCalled(guest);
    if (record.isEmpty()) {
      throw new Failure(
          ExitCode.NO_INPUT,
          "guest %s does not run on this host, and has no record\nSee \"leasehold guests\", or use virsh on the guest's host."
              .formatted(Printable.line(guest)));
    }
    return record.get();
  }

  /**
   * Whether the recorded run of a guest goes on, on a host that is alive. This only chooses the
   * daemon that is asked, and that daemon judges by the guest's process and its leases.
   */
  boolean runs(GuestRecord record) throws IOException {
    return facts().runs(record);
  }

  /** Reads what is known of all guests and hosts. */
  FailoverFacts facts() throws IOException {
    return FailoverInquiry.facts(store, config, daemon());
  }

  /** Returns the id of the machine that has last had a host name. */
  String machineOf(String host) throws IOException, Failure {
    if (isHere(host)) {
      return machine.id();
    }
    Optional<GuestStore.Offer> offer = store.offerOf(host);
    if (offer.isEmpty()) {
      throw new Failure(
          ExitCode.NO_INPUT,
          "the cluster has no host %s\nSee \"leasehold status\".".formatted(Printable.line(host)));
    }
    return offer.get().machine();
  }

  /**
   * Reads the record of the guest that the user has given by its name or its UUID.
   *
   * @throws Failure if several guests have that name
   */
  Optional<GuestRecord> recordCalled(String guest) throws IOException, Failure {
    return GuestsCommand.listed(guest, store.records());
  }

  /** Prints for how long slow storage will pause guests; false if the pause is short. */
  boolean announceLongPause() {
    try {
      Optional<String> warning =
          MigrationPause.warning(StatusSocket.renewals(DaemonSocket.of(System.getenv())));
      warning.ifPresent(this::printLine);
      return warning.isPresent();
    } catch (IOException e) {
      return false; // The request finds out whether the daemon is there.
    }
  }

  void awaitEffect() {
    VisibleEffect.await(config.diskLeaseDir(), terminal);
  }

  ThisMachine machine() {
    return machine;
  }

  GuestStore store() {
    return store;
  }

  /**
   * Reads the homes of all guests. All hosts count as alive, so that a drain can be ended before
   * the daemon has joined.
   */
  Homes homes() throws IOException {
    return new Homes(FailoverInquiry.facts(store, config, _ -> true));
  }

  /**
   * Asks this host's daemon, several times if need be, because a host that moves guests is busy.
   */
  private DaemonReport daemon() throws IOException {
    LeaseDirectory leases = new LeaseDirectory(config.diskLeaseDir(), false);
    for (int tries = 0; tries < MAX_INQUIRIES; tries++) {
      Optional<DaemonReport> report = DaemonInquiry.ask(leases).joined();
      if (report.isPresent()) {
        return report.get();
      }
      pause("the daemon of this host");
    }
    throw new IOException("the daemon of this host does not answer, or has not joined the cluster");
  }

  // ---- the terminal ----

  void print(RequestOutcome outcome) {
    if (outcome.code().severity() == RequestOutcome.Severity.WARNING) {
      terminal.printError(
          outcome.message().lines().map(Printable::line).collect(Collectors.joining("\n")));
    } else {
      printLine(outcome.message());
    }
  }

  private void progress(String line) {
    if (terminal.showsProgress()) {
      terminal.progress(Printable.line(line));
    } else if (!line.equals(lastLine) && isOver(lastLineAt, PROGRESS_INTERVAL)) {
      printLine(line);
    }
  }

  void printLine(String line) {
    lastLine = line;
    lastLineAt = System.nanoTime();
    terminal.print(Printable.line(line) + "\n");
    terminal.flush();
  }

  /** Pauses for a moment, and shows what is waited for. */
  void pause(String waitingFor) {
    progress("waiting for " + waitingFor);
    HostPorts.pause().sleep(POLL.multipliedBy(2));
  }
}
