// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.cluster.config.RestartPolicy;
import dev.leasehold.ha.control.GuestScheduler;
import dev.leasehold.ha.placement.Placement;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.Namesake;
import dev.leasehold.ha.record.PlacementRules;
import dev.leasehold.ha.record.Reply;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.rules.GuestReason;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.Timing;
import dev.leasehold.libvirt.client.Halt;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.report.status.MonitorLine;
import dev.leasehold.simulator.disk.DiskFaults;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Plays one scenario file in a {@link World}. The file lists what an administrator does and what
 * goes wrong, and below each line, indented, what the hosts then log. {@code scenarios/README.md}
 * describes the commands.
 */
public final class Scenario implements World.Driver {
  private static final String INDENT = "    ";

  /** The time that passes after each line, unless that line is a {@code wait}. */
  private static final long AFTER_LINE = 5 * World.SECOND;

  private static final Pattern TRANSITION =
      Pattern.compile("guest \\S+: ([a-z ]+ -> [a-z ]+)(:.*)?");

  private final List<String> lines;
  private final World world;
  private final Map<String, SimDefinition> guests = new TreeMap<>();
  private final List<String> heard = new ArrayList<>();
  private final Set<String> transitions = new TreeSet<>();
  private final Set<GuestReason> reasons = EnumSet.noneOf(GuestReason.class);
  private final SimCommands commands;

  /** What is to happen when the work on a request next reaches a step. */
  private final Map<String, String> ambushes = new TreeMap<>();

  /** For each host, the delays of its next writes and removals of guests' files, in seconds. */
  private final Map<String, Deque<Long>> delays = new TreeMap<>();

  private boolean hasBooted;
  private List<Placement.Choice> forecast = List.of();

  /**
   * What has become of a scenario.
   *
   * @param text the file as it would be with the log that the hosts have really written
   * @param violation the invariant of {@link Vm} that did not hold
   * @param knownFailures the details of the first time of each
   * @param transitions each as {@code running -> stopped}
   */
  record Result(
      String text,
      Optional<String> violation,
      Map<KnownFailure, String> knownFailures,
      Set<String> transitions,
      Set<GuestReason> reasons) {}

  private Scenario(String text) {
    this.lines = text.lines().filter(line -> !line.startsWith(INDENT)).toList();
    RestartPolicy restarts =
        new RestartPolicy(
            RestartPolicy.Scope.ALL,
            setting("restart_first").orElse(List.of()),
            Duration.ofSeconds(numericSetting("restart_wait").orElse(0)),
            0,
            numericSetting("memory_overcommit").orElse(100));
    World.Settings settings =
        new World.Settings(
            new Timing(10, 60), Duration.ofMillis(500), restarts, setting("outages").isPresent());
    this.world = new World(1, false, settings, this);
    this.commands = world.commands();
  }

  private Optional<Integer> numericSetting(String name) {
    return setting(name).map(it -> Integer.parseInt(it.getFirst()));
  }

  private Optional<List<String>> setting(String name) {
    return lines.stream()
        .map(line -> List.of(line.split(" +")))
        .filter(it -> it.size() > 1 && it.subList(0, 2).equals(List.of("set", name)))
        .map(it -> it.subList(2, it.size()))
        .findFirst();
  }

  /** Plays a scenario file, and returns the invariant of {@link Vm} that did not hold. */
  public static Optional<String> violationIn(Path file) {
    try {
      return play(Files.readString(file)).violation();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Plays the text of a scenario file. */
  static Result play(String text) {
    Scenario scenario = new Scenario(text);
    try (World world = scenario.world) {
      StringBuilder played = new StringBuilder();
      for (String line : scenario.lines) {
        played.append(line).append('\n');
        if (!line.isBlank() && !line.startsWith("#") && world.violation().isEmpty()) {
          scenario.playLine(line);
          scenario.heard.forEach(it -> played.append(INDENT).append(it).append('\n'));
          scenario.heard.clear();
        }
      }
      if (!scenario.ambushes.isEmpty()) {
        played.append(INDENT).append("never reached: " + scenario.ambushes.keySet()).append('\n');
      }
      return new Result(
          played.toString(),
          world.violation(),
          world.knownFailures(),
          scenario.transitions,
          scenario.reasons);
    }
  }

  @Override
  public void hears(FailoverHost host, String line) {
    Matcher transition = TRANSITION.matcher(line);
    if (transition.matches()) {
      transitions.add(transition.group(1));
    }
    heard.add(host + ": " + line);
  }

  @Override
  public void reaches(SimMoves.Step step, FailoverHost host, Vm guest) {
    Optional.ofNullable(ambushes.remove(optionOf(step) + "/" + guest))
        .or(() -> Optional.ofNullable(ambushes.remove(optionOf(step))))
        .ifPresent(line ->
            world.scheduler().after(0, () -> Stream.of(line.split("; ")).forEach(this::command)));
  }

  @Override
  public Optional<World.LateWrite> lateWrite(FailoverHost host, Vm guest) {
    return Optional.ofNullable(delays.get(host.toString()))
        .map(Deque::poll)
        .filter(seconds -> seconds > 0)
        .map(seconds -> new World.LateWrite(seconds * World.SECOND, false));
  }

  @Override
  public void afterRound(GuestScheduler controllers) {
    controllers.status().forEach(it -> reasons.add(it.decision().reason()));
  }

  private void playLine(String line) {
    List<String> tokens = List.of(line.split(" +"));
    List<String> rest = tokens.subList(1, tokens.size());
    switch (tokens.getFirst()) {
      case "set", "known-failure" -> {}
      case "settle" -> settle();
      case "hosts" -> rest.forEach(name -> addHost(name, List.of()));
      case "host" -> addHost(rest.getFirst(), rest);
      case "guest" -> addGuest(rest);
      case "wait" -> world.pass(Long.parseLong(rest.getFirst()) * World.SECOND);
      case "defined" -> rest.forEach(this::listDefinitions);
      case "home" -> rest.forEach(this::showHome);
      case "namesakes" -> rest.forEach(name -> listNamesakes(host(name)));
      case "check" -> check(rest);
      case "storage" ->
          world
              .faults()
              .slowDown(
                  number(rest, "reads").orElse(0L) * World.SECOND,
                  number(rest, "writes").orElse(0L) * World.SECOND);
      case "at" -> ambushes.put(rest.getFirst(), String.join(" ", rest.subList(1, rest.size())));
      case "forecast" -> forecast(host(rest.getFirst()));
      case "as-forecast" -> world.rules().requireAsForecast(forecast);
      case "monitor" -> rest.forEach(name -> monitor(host(name)));
      case "mail" -> heard.addAll(world.messages().takeMail());
      case "exit-code" -> heard.add(exitCode());
      case "request-files" -> heard.add(commands.leftovers().toString());
      case "await" -> awaitGuests(Long.parseLong(rest.getLast()));
      default -> {
        for (String text : line.split("; ", -1)) {
          command(text);
          world.pass(World.MILLI);
        }
        world.pass(AFTER_LINE);
      }
    }
  }

  // ---- the cluster at the beginning ----

  private void addHost(String name, List<String> options) {
    FailoverHost host =
        world.addHost(
            name, !options.contains("no-watchdog"), number(options, "memory").orElse(100L));
    host.traits().add(FailoverHost.Trait.STAYS_OFF);
    Stream.of(FailoverHost.Trait.values())
        .filter(it -> options.contains(optionOf(it)))
        .forEach(host.traits()::add);
  }

  /**
   * Adds a guest, and starts it if its line names a host. What the hosts log meanwhile is dropped.
   */
  private void addGuest(List<String> options) {
    if (!hasBooted) {
      hasBooted = true;
      world.hosts().forEach(FailoverHost::boot);
      world.pass(
          90 * World.SECOND); // A host that has just joined leaves guests to their own hosts.
    }
    int disks = options.contains("two-disks") ? 2 : 1;
    String name = value(options, "named").orElse(options.getFirst());
    Vm guest =
        world.addGuest(
            name,
            value(options, "uuid-of").map(it -> definition(it).guest()),
            disks,
            options.contains("uefi"));
    value(options, "disks-of").ifPresent(it -> guest.takeDisksOf(definition(it).guest()));
    Stream.of(Vm.Trait.values())
        .filter(it -> options.contains(optionOf(it)))
        .forEach(guest.traits()::add);
    SimDefinition definition =
        new SimDefinition(guest, name, number(options, "memory").orElse(1L), "");
    guests.put(options.getFirst(), definition);
    if (options.contains("no-ha")) {
      world.records().change(guest.uuid().toString(), it -> it.withHa(Optional.of(false)));
    }
    setRules(guest, options, "");
    value(options, "on")
        .map(this::host)
        .ifPresent(host -> {
          host.files().define(definition);
          if (options.contains("autostart")) {
            host.files().setAutostart(guest.uuid());
          }
          await(host, () -> host.daemon().orElseThrow().libvirt().startByHand(definition));
          guest.firmwareKinds().forEach(guest::writeFirmware);
          world.pass(AFTER_LINE);
          world
              .hosts()
              .forEach(it -> it.daemon().ifPresent(daemon -> daemon.controllers().offerSoon()));
          world.pass(AFTER_LINE);
        });
    heard.removeIf(line -> !line.contains("error"));
  }

  /** Sets those rules of a guest whose names, after a prefix, are among the options. */
  private void setRules(Vm guest, List<String> options, String prefix) {
    Function<String, Optional<String>> given =
        rule -> value(options, prefix + rule).map(it -> it.equals("none") ? "" : it);
    if (Stream.of("only", "together", "apart").anyMatch(it -> given.apply(it).isPresent())) {
      UnaryOperator<PlacementRules> change =
          old ->
              new PlacementRules(
                  given
                      .apply("only")
                      .map(it -> it.isEmpty() ? List.<String>of() : List.of(it.split(",")))
                      .orElse(old.only()),
                  given.apply("together").orElse(old.together()),
                  given.apply("apart").orElse(old.apart()),
                  false);
      world.records().change(guest.uuid().toString(), it -> it.withRules(change));
    }
  }

  private static String optionOf(Enum<?> trait) {
    return trait.name().toLowerCase(Locale.ROOT).replace('_', '-');
  }

  private static Optional<String> value(List<String> tokens, String key) {
    return Optional.of(tokens.indexOf(key)).filter(at -> at >= 0).map(at -> tokens.get(at + 1));
  }

  private static Optional<Long> number(List<String> tokens, String key) {
    return value(tokens, key).map(Long::parseLong);
  }

  private FailoverHost host(String name) {
    return world.hosts().stream()
        .filter(it -> it.toString().equals(name))
        .findFirst()
        .orElseThrow(() -> new IllegalArgumentException("no host " + name));
  }

  private SimDefinition definition(String guest) {
    return Optional.ofNullable(guests.get(guest))
        .orElseThrow(() -> new IllegalArgumentException("no guest " + guest));
  }

  // ---- what is true ----

  /** Logs where guests really run, and what each host that is up says of them. */
  private void check(List<String> names) {
    for (String name : names) {
      Vm guest = definition(name).guest();
      heard.add(name + guest.running().map(it -> " runs on " + it.host()).orElse(" does not run"));
      for (FailoverHost host : world.hosts()) {
        host.daemon().stream()
            .flatMap(it -> it.controllers().scheduler().status().stream())
            .filter(it -> it.record().uuid().equals(guest.uuid()))
            .forEach(it -> {
              String reason = it.decision().message(_ -> "TIME");
              heard.add(
                  "%s lists %s of %s as %s%s"
                      .formatted(
                          host,
                          it.record().guest().name(),
                          it.record().isForgotten() ? "no host" : it.record().run().host(),
                          it.decision().state().displayName(),
                          reason.isEmpty() ? "" : ": " + reason));
            });
      }
    }
  }

  private void monitor(FailoverHost host) {
    MonitorLine line = MonitorLine.of(host.daemon().orElseThrow().controllers().status());
    heard.add(
        "%s exits with %d: %s"
            .formatted(host, line.exitCode(), MessageCheck.withoutTimes(line.text())));
  }

  private void forecast(FailoverHost host) {
    forecast = world.rules().forecast(host);
    for (Placement.Choice choice : forecast) {
      heard.add(
          choice.subject().name()
              + choice
                  .target()
                  .map(it -> " would go to " + it.host())
                  .orElseGet(() -> " would stay down: " + choice.obstacle().orElseThrow().cause()));
    }
  }

  /** Waits until all guests run. The log is dropped, because its order depends on each I/O. */
  private void awaitGuests(long seconds) {
    world.awaitProgress(Duration.ofSeconds(seconds), guest -> guest.running().isEmpty());
    heard.clear();
  }

  /** Checks the end of the file as that of a seed. A host that is off now stays off. */
  private void settle() {
    world.hosts().stream()
        .filter(it -> it.daemon().isEmpty())
        .forEach(FailoverHost::diePermanently);
    new EndCheck(world).settle(0);
    heard.clear();
  }

  /** Says how the command of the last request would end. */
  private String exitCode() {
    return commands
        .replyTo(
            commands.made().reversed().stream()
                .filter(it -> it.kind() != Request.Kind.CANCEL)
                .findFirst()
                .orElseThrow())
        .map(it ->
            it.isFinal() ? it.failure().isPresent() ? "1" : "0" : "none yet: " + it.progress())
        .orElse("no reply");
  }

  private void showHome(String name) {
    GuestRecord record = definition(name).guest().stored().orElseThrow();
    heard.add(
        "%s is on %s, and its home is %s"
            .formatted(name, record.run().host(), world.records().homeOf(record)));
  }

  private void listNamesakes(FailoverHost host) {
    List<GuestRecord> records =
        world.guests().stream().flatMap(it -> it.stored().stream()).toList();
    heard.add(
        host
            + " reports "
            + Namesake.problems(records, host.machine(), host.files()::namesakeOf).stream()
                .map(it -> it.kind().text() + " " + it.subject())
                .toList());
  }

  private void listDefinitions(String name) {
    UUID guest = definition(name).guest().uuid();
    heard.add(
        name
            + " is defined on "
            + world.hosts().stream().filter(it -> it.files().defined(guest).isPresent()).toList());
  }

  // ---- the commands ----

  private void command(String text) {
    int colon = text.indexOf(": ");
    String subject = text.substring(0, colon);
    List<String> tokens = List.of(text.substring(colon + 2).split(" +"));
    if (guests.containsKey(subject)) {
      happenTo(definition(subject).guest(), String.join(" ", tokens));
    } else if (tokens.getFirst().equals("virsh")) {
      virsh(host(subject), tokens.get(1), tokens.subList(2, tokens.size()));
    } else if (tokens.getFirst().equals("leasehold")) {
      leasehold(host(subject), tokens.get(1), tokens.subList(2, tokens.size()));
    } else if (tokens.getFirst().equals("delays")) {
      delays.put(subject, new ArrayDeque<>(tokens.stream().skip(1).map(Long::valueOf).toList()));
    } else {
      happenTo(host(subject), String.join(" ", tokens));
    }
  }

  private void happenTo(Vm guest, String what) {
    switch (what) {
      case "crashes" -> guest.running().orElseThrow().end(End.CRASHED);
      case "ignores shutdowns" -> guest.traits().add(Vm.Trait.IGNORES_SHUTDOWN);
      case "changes its firmware state" -> guest.firmwareKinds().forEach(guest::writeFirmware);
      case "agent connects" -> guest.running().orElseThrow().connectAgent();
      case "panics" -> guest.running().orElseThrow().halt(Optional.of(Halt.PANIC));
      case "fills its storage" -> guest.running().orElseThrow().halt(Optional.of(Halt.NO_SPACE));
      case "has space again" -> guest.running().orElseThrow().halt(Optional.empty());
      case "disk is not mounted" -> guest.traits().add(Vm.Trait.UNMOUNTED_DISK);
      case "disk is mounted" -> guest.traits().remove(Vm.Trait.UNMOUNTED_DISK);
      case "header is forged" -> guest.traits().add(Vm.Trait.FORGED_HEADER);
      case "header is mended" -> guest.traits().remove(Vm.Trait.FORGED_HEADER);
      case "disk hangs" -> guest.traits().add(Vm.Trait.HANGING_DISK);
      case "disk answers" -> guest.traits().remove(Vm.Trait.HANGING_DISK);
      case "firmware files become unreadable" -> guest.traits().add(Vm.Trait.UNREADABLE_FIRMWARE);
      case "lease files are removed" -> guest.losesLeaseFiles();
      case "record is unreadable" -> guest.traits().add(Vm.Trait.UNREADABLE_RECORD);
      case "record is readable" -> guest.traits().remove(Vm.Trait.UNREADABLE_RECORD);
      case "record is unwritable" -> guest.traits().add(Vm.Trait.UNWRITABLE_RECORD);
      case "record is writable" -> guest.traits().remove(Vm.Trait.UNWRITABLE_RECORD);
      case "record is damaged" -> world.records().damage(guest.uuid());
      case "source is left paused" -> sourceOf(guest).halt(Optional.of(Halt.NOT_RESUMED));
      case "source is killed" -> sourceOf(guest).end(End.CRASHED);
      case "source is ended as stale" -> sourceOf(guest).end(End.MIGRATED);
      case "record is copied" -> world.records().copy(guest.uuid());
      case "record is put back" -> world.records().putBack(guest.uuid());
      case "record is removed" -> world.records().remove(guest.uuid());
      default -> throw new IllegalArgumentException("a guest cannot: " + what);
    }
  }

  private void happenTo(FailoverHost host, String what) {
    Supplier<Set<SimLibvirt.Fault>> faults = () -> host.daemon().orElseThrow().libvirt().faults();
    switch (what) {
      case "power off" -> host.reset("power cut");
      case "power on" -> host.boot();
      case "shuts down" -> host.daemon().orElseThrow().shutDown();
      case "freezes" -> host.freeze(3600 * World.SECOND);
      case "freezes for 50 s" -> host.freeze(50 * World.SECOND);
      case "loses the storage" -> world.disk().takeDown(host.id(), DiskFaults.Outage.FAILS);
      case "hangs in writes" -> world.disk().takeDown(host.id(), DiskFaults.Outage.WRITES_HANG);
      case "slows the storage down" -> world.faults().slowDown(2 * World.SECOND, 2 * World.SECOND);
      case "has the storage again" -> world.disk().bringUp(host.id());
      case "daemon restarts" -> host.daemon().orElseThrow().restartControllers(2 * World.SECOND);
      case "daemon stops for a minute" ->
          host.daemon().orElseThrow().restartControllers(60 * World.SECOND);
      case "loses the network" -> host.traits().add(FailoverHost.Trait.NO_NETWORK);
      case "loses its port" -> host.setPort(false);
      case "has its port again" -> host.setPort(true);
      case "is cut off" -> {
        host.traits().add(FailoverHost.Trait.CUT_OFF);
        host.setPort(false);
      }
      case "system disk becomes read-only" -> host.traits().add(FailoverHost.Trait.READ_ONLY_DISK);
      case "is marked as drained" ->
          world.records().change(host.machine(), it -> it.withDrained(true));
      case "Ctrl-C" -> commands.cancelLast();
      case "requests are replayed" -> commands.replayAll();
      case "loses the key" -> host.traits().add(FailoverHost.Trait.NO_KEY);
      case "gets the key" -> host.traits().remove(FailoverHost.Trait.NO_KEY);
      case "reads records slowly" -> host.traits().add(FailoverHost.Trait.SLOW_READS);
      case "hangs in the records" -> host.traits().add(FailoverHost.Trait.HANGING_RECORDS);
      case "has the records again" -> host.traits().remove(FailoverHost.Trait.HANGING_RECORDS);
      case "hangs in removals" -> host.traits().add(FailoverHost.Trait.HANGING_REMOVALS);
      case "caches records" -> host.traits().add(FailoverHost.Trait.CACHED_READS);
      case "libvirt hangs" -> faults.get().add(SimLibvirt.Fault.HANGS);
      case "libvirt forgets why guests end" -> faults.get().add(SimLibvirt.Fault.FORGETS);
      case "libvirt refuses starts" -> faults.get().add(SimLibvirt.Fault.REFUSES_STARTS);
      case "libvirt refuses definitions" -> faults.get().add(SimLibvirt.Fault.REFUSES_DEFINITIONS);
      case "libvirt lacks ports" -> faults.get().add(SimLibvirt.Fault.LACKS_PORTS);
      case "gets another host id" -> host.takeAnotherHostId();
      case "libvirt fails starts late" -> faults.get().add(SimLibvirt.Fault.FAILS_STARTS_LATE);
      case "libvirt fails starts" -> faults.get().add(SimLibvirt.Fault.FAILS_STARTS);
      case "libvirt finds locked images" -> faults.get().add(SimLibvirt.Fault.LOCKED_IMAGES);
      case "libvirt delays starts" -> faults.get().add(SimLibvirt.Fault.DELAYS_STARTS);
      case "libvirt delays starts late" -> faults.get().add(SimLibvirt.Fault.DELAYS_STARTS_LATE);
      case "libvirt is overloaded" -> faults.get().add(SimLibvirt.Fault.OVERLOADED);
      case "libvirt spoils status files" -> faults.get().add(SimLibvirt.Fault.SPOILS_STATUS);
      case "libvirt loses answers" -> faults.get().add(SimLibvirt.Fault.LOSES_ANSWERS);
      case "libvirt works" -> faults.get().clear();
      case "gets UEFI variables from a backup" -> place(host, FirmwareKind.UEFI_VARIABLES);
      case "gets a TPM state from a backup" -> place(host, FirmwareKind.TPM_STATE);
      case "loses its firmware files" -> world.guests().forEach(host.files()::removeFirmware);
      default -> throw new IllegalArgumentException("a host cannot: " + what);
    }
  }

  private void place(FailoverHost host, FirmwareKind kind) {
    world.guests().forEach(it -> host.files().writeFirmware(it.uuid(), kind, HostFiles.PLACED));
  }

  private void virsh(FailoverHost host, String command, List<String> operands) {
    SimDefinition usual = definition(operands.getFirst());
    Vm guest = usual.guest();
    HostFiles files = host.files();
    SimLibvirt libvirt = host.daemon().orElseThrow().libvirt();
    Supplier<SimDefinition> defined = () -> files.defined(guest.uuid()).orElseThrow().definition();
    Supplier<Qemu> running =
        () -> guest.running().filter(it -> it.host().equals(host)).orElseThrow();
    switch (command) {
      case "define" ->
          files.define(
              new SimDefinition(
                  guest, usual.name(), usual.memory(), value(operands, "--loader").orElse("")));
      case "undefine" -> {
        files.undefine(guest.uuid());
        files.removeFirmware(guest);
      }
      case "autostart" -> files.setAutostart(guest.uuid());
      case "setmaxmem" ->
          files.define(
              new SimDefinition(
                  guest,
                  defined.get().name(),
                  Long.parseLong(operands.get(1)),
                  defined.get().loader()));
      case "domrename" -> files.define(defined.get().named(operands.get(1)));
      case "start" -> {
        if (operands.contains("--reset-nvram")) {
          files.writeFirmware(guest.uuid(), FirmwareKind.UEFI_VARIABLES, 0);
          guest.acceptsFirmwareOf(host);
        }
        SimDefinition definition = defined.get();
        await(host, () -> libvirt.startByHand(definition));
      }
      case "create" -> await(host, () -> libvirt.startByHand(usual));
      case "shutdown" -> running.get().end(End.ON_PURPOSE);
      case "destroy" -> {
        guest.wishes().isOverruled();
        libvirt.destroy(libvirt.processOf(guest.uuid()).orElseThrow(), !operands.contains("early"));
      }
      case "suspend" -> running.get().enter(Qemu.Phase.SUSPENDED);
      case "resume" -> libvirt.resume(running.get());
      case "detach-disk" -> await(host, () -> libvirt.detachDisks(running.get()));
      case "blockcopy" -> running.get().beginBlockJob();
      case "migrate" -> {
        FailoverHost target = host(operands.get(1));
        Qemu source = running.get();
        SimLibvirt.MigrationStep last =
            SimLibvirt.MigrationStep.valueOf(
                value(operands, "until").orElse("end").toUpperCase(Locale.ROOT));
        await(
            target,
            () ->
                target
                    .daemon()
                    .orElseThrow()
                    .libvirt()
                    .receive(source, operands.contains("--persistent"), last));
      }
      default -> throw new IllegalArgumentException("virsh cannot: " + command);
    }
  }

  private void leasehold(FailoverHost host, String command, List<String> operands) {
    Share records = world.records();
    Optional<Vm> guest =
        operands.stream().filter(guests::containsKey).findFirst().map(it -> definition(it).guest());
    String subject = guest.map(it -> it.uuid().toString()).orElse(host.machine());
    if (command.equals("fenced") && operands.contains("late")) {
      Duration delay = Duration.ofSeconds(number(operands, "late").orElseThrow());
      host.daemon().orElseThrow().fenceLate(host(operands.getFirst()), delay);
    } else if (command.equals("fenced")) {
      host.daemon().orElseThrow().fence(host(operands.getFirst()));
    } else if (operands.contains("--reserve")) {
      records.change(
          PlacementRules.subjectOf(operands.getLast()),
          it -> it.withRules(rules -> rules.withReserved(true)));
    } else if (command.equals("ha") && operands.get(1).startsWith("--")) {
      setRules(guest.orElseThrow(), operands, "--");
    } else if (command.equals("ha")) {
      records.change(subject, it -> it.withHa(Optional.of(operands.getLast().equals("on"))));
    } else if (operands.contains("--pause")) {
      records.change(
          subject, it -> it.withPause(world.now().plusSeconds(Long.parseLong(operands.getLast()))));
    } else if (operands.contains("--forget") || operands.contains("--firmware")) {
      Request request =
          commands
              .ask(
                  host,
                  operands.contains("--forget")
                      ? Request.Kind.FORGET
                      : Request.Kind.CHOOSE_FIRMWARE,
                  guest.orElseThrow().uuid(),
                  Optional.empty(),
                  operands.contains("local")
                      ? Set.of(Request.Flag.LOCAL)
                      : operands.contains("placed") ? Set.of(Request.Flag.PLACED) : Set.of())
              .orElseThrow();
      while (commands.replyTo(request).filter(Reply::isFinal).isEmpty()
          && world.violation().isEmpty()) {
        world.pass(10 * World.MILLI);
      }
    } else if (operands.contains("--end")) {
      records.change(host.machine(), it -> it.withDrained(false));
    } else if (List.of("drain", "migrate", "start", "stop").contains(command)) {
      request(host, command, guest, operands);
    } else if (command.equals("home")) {
      UUID id = new UUID(0, world.scheduler().now());
      records.change(subject, it -> it.withHome(new Home.Assignment(operands.getLast(), id)));
    } else if (command.equals("run")) {
      await(
          host,
          () ->
              host.daemon()
                  .orElseThrow()
                  .libvirt()
                  .useDisk(
                      guest.orElseThrow(),
                      operands.contains("shared") ? HoldMode.SHARED : HoldMode.EXCLUSIVE,
                      Duration.ofSeconds(number(operands, "for").orElse(1L))));
    } else {
      throw new IllegalArgumentException("leasehold cannot: " + command + " " + operands);
    }
  }

  /** Returns the process from which a guest is migrating. */
  private Qemu sourceOf(Vm guest) {
    return world.hosts().stream()
        .flatMap(it -> it.daemon().stream())
        .flatMap(it -> it.libvirt().leaving(guest).stream())
        .findFirst()
        .orElseThrow();
  }

  /** Writes the request of a command that was typed on a host. */
  private void request(
      FailoverHost host, String command, Optional<Vm> guest, List<String> operands) {
    Set<Request.Flag> flags = EnumSet.allOf(Request.Flag.class);
    flags.removeIf(it -> !operands.contains("--" + optionOf(it)));
    Optional<FailoverHost> named =
        world.hosts().stream().filter(it -> operands.contains(it.toString())).findFirst();
    Optional<String> target = named.map(FailoverHost::toString);
    if (guest.isEmpty()) {
      var _ = commands.drain(host, target, flags);
      return;
    }
    UUID uuid = guest.get().uuid();
    Optional<FailoverHost> running = guest.get().running().map(Qemu::host);
    if (operands.contains("--cancel")) {
      var _ =
          commands.ask(running.orElse(host), Request.Kind.CANCEL, uuid, Optional.empty(), Set.of());
      return;
    }
    var _ =
        switch (command) {
          case "start" ->
              commands.ask(named.orElse(host), Request.Kind.START, uuid, Optional.empty(), flags);
          case "stop" ->
              commands.ask(
                  named.or(() -> running).orElse(host),
                  Request.Kind.STOP,
                  uuid,
                  Optional.empty(),
                  flags);
          default ->
              running.isPresent()
                  ? commands.ask(running.get(), Request.Kind.MOVE, uuid, target, flags)
                  : commands.ask(
                      named.orElse(host), Request.Kind.FETCH, uuid, Optional.empty(), flags);
        };
  }

  /** Runs a command on a host until it has ended, and logs its error. */
  private void await(FailoverHost host, SimDaemon.Work work) {
    AtomicBoolean hasEnded = new AtomicBoolean();
    host.daemon()
        .orElseThrow()
        .spawn(
            "command",
            () -> {
              try {
                work.run();
              } catch (IOException | LeaseException e) {
                host.report("error: " + e.getMessage());
              } finally {
                hasEnded.set(true);
              }
            });
    while (!hasEnded.get() && world.violation().isEmpty()) {
      world.pass(10 * World.MILLI);
    }
  }
}
