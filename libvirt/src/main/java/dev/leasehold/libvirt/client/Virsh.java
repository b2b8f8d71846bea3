// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import dev.leasehold.libvirt.domain.Cpu;
import dev.leasehold.libvirt.domain.DomainCapabilities;
import dev.leasehold.libvirt.domain.HostNeeds.Emulation;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.IntPredicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Calls the real libvirt. Each call is one child process that runs {@code virsh}, so a call that
 * hangs can be killed, and libvirt's library never runs in the process that renews leases.
 */
public final class Virsh implements Libvirt {
  /** The deadline of most calls. libvirt takes some seconds to probe an unknown emulator. */
  private static final Duration CALL = Duration.ofSeconds(30);

  /** The deadline of a start, which may have to load terabytes of memory. */
  private static final Duration START = Duration.ofHours(1);

  /** The deadline of {@link #endCopy}, in which libvirt waits for up to 40 s for QEMU's exit. */
  private static final Duration END_OF_COPY = Duration.ofMinutes(1);

  /** How often a call that waits asks whether it is to give up. */
  private static final Duration TICK = Duration.ofSeconds(1);

  private static final int MAX_OUTPUT_CHARS = 4 << 20;
  private static final String INPUT = "/dev/stdin";

  /** Stands in a command for an option that is not given. */
  private static final Object OMITTED = new Object();

  /** Only the end of the output counts, because it begins with the guest's name. */
  private static final Pattern STATE =
      Pattern.compile("state\\.state=(\\d{1,4})\\n +state\\.reason=(\\d{1,4})\\n{1,3}\\z");

  private final String uri;
  private final List<String> virsh;
  private final LibvirtDaemon daemon;
  private final Optional<Path> mark;
  private volatile Availability availability = Availability.DORMANT;

  Virsh(String program, String uri, LibvirtDaemon daemon, Optional<Path> mark) {
    this.daemon = daemon;
    this.uri = uri;
    this.virsh = List.of(program, "--quiet", "--connect", uri);
    this.mark = mark;
  }

  /** Returns the libvirt at a URI, for a command. */
  public static Virsh at(String uri) {
    return new Virsh("virsh", uri, LibvirtDaemon.ofThisHost(), Optional.empty());
  }

  /**
   * Returns the libvirt of this host, for a daemon.
   *
   * @param mark a file in a directory that is empty after a boot. It tells the next daemon whether
   *     libvirt was stopped
   */
  public static Libvirt ofThisHost(String uri, Path mark) {
    return new Virsh("virsh", uri, LibvirtDaemon.ofThisHost(), Optional.of(mark));
  }

  @Override
  public Subscription subscribe(Listener listener) {
    return VirshEvents.start(virsh, daemon, mark, listener, now -> availability = now);
  }

  // ---- questions ----

  @Override
  public DomainState state(UUID guest) throws LibvirtException {
    Matcher found;
    try {
      found = STATE.matcher(call("domstats", "--state", guest));
    } catch (LibvirtException e) {
      if (isUnknownGuest(e)) {
        return DomainState.UNKNOWN;
      }
      throw e;
    }
    DomainState state =
        found.find()
            ? stateOf(Integer.parseInt(found.group(1)), Integer.parseInt(found.group(2)))
            : DomainState.UNKNOWN;
    return state == DomainState.PAUSED_BY_IO_ERROR && lacksSpace(guest)
        ? DomainState.PAUSED_BY_LACK_OF_SPACE
        : state;
  }

  @Override
  public boolean hasOtherCalled(String name, UUID guest) throws LibvirtException {
    try {
      return !call("domuuid", "--domain=" + name).contains(guest.toString());
    } catch (LibvirtException e) {
      if (isUnknownGuest(e)) {
        return false;
      }
      throw e;
    }
  }

  private static boolean isUnknownGuest(LibvirtException e) {
    return e.isRefusal() && e.message().matches("(failed to get domain|Domain not found).*");
  }

  /** Translates {@code virDomainState} and its reasons, which are part of libvirt's public API. */
  private static DomainState stateOf(int state, int reason) {
    return switch (state) {
      case 1, 2 -> DomainState.RUNNING;
      case 3 ->
          switch (reason) {
            case 5 -> DomainState.PAUSED_BY_IO_ERROR;
            case 6 -> DomainState.PAUSED_BY_WATCHDOG;
            case 10 -> DomainState.PANICKED;
            default -> DomainState.PAUSED;
          };
      case 4, 7 -> DomainState.PAUSED; // The guest is shutting down, or has suspended itself.
      case 5 ->
          switch (reason) {
            case 1 -> DomainState.SHUT_DOWN;
            case 2, 5, 7 -> DomainState.ENDED_BY_COMMAND;
            case 4 -> DomainState.MIGRATED;
            case 6 -> DomainState.START_FAILED;
            case 3 -> DomainState.CRASHED;
            // That includes 8, which a destroy leaves if it overtakes libvirt's reconnect.
            default -> DomainState.UNKNOWN;
          };
      case 6 -> DomainState.PANICKED;
      default -> DomainState.UNKNOWN;
    };
  }

  private boolean lacksSpace(UUID guest) {
    try {
      return call("domblkerror", guest).lines().anyMatch(line -> line.endsWith(": no space"));
    } catch (LibvirtException e) {
      return false; // This call needs QEMU's monitor, which hangs when the storage does.
    }
  }

  @Override
  public String persistentXml(UUID guest) throws LibvirtException {
    return call("dumpxml", "--security-info", "--inactive", guest);
  }

  @Override
  public String migratableXml(UUID guest) throws LibvirtException {
    return call("dumpxml", "--security-info", "--migratable", guest);
  }

  @Override
  public DomainCapabilities limits(Emulation guest) throws LibvirtException {
    return DomainCapabilities.parse(ask("", about("domcapabilities", "--emulatorbin", guest)))
        .orElse(DomainCapabilities.UNKNOWN);
  }

  @Override
  public boolean hasCpu(Emulation guest) throws LibvirtException {
    List<String> command = about("hypervisor-cpu-compare", "--emulator", guest);
    command.add("--file=" + INPUT);
    Output output = new Output();
    try {
      run(command, guest.cpu(), output, CALL, () -> false);
      return true;
    } catch (LibvirtException e) {
      if (e.isRefusal() && (output.text() + e.message()).contains(" is incompatible ")) {
        return false;
      }
      throw e;
    }
  }

  @Override
  public List<String> featuresOf(String model) throws LibvirtException {
    String cpu = new Cpu(model, "", List.of(), List.of()).toXml();
    // cpu-baseline takes only the CPU of a host, which has an architecture instead of a mode.
    String ofHost = cpu.replaceFirst("<cpu[^>]*>", "<cpu><arch>" + Cpu.ARCH + "</arch>");
    return cpuIn(feed(ofHost, "cpu-baseline", INPUT, "--features")).required();
  }

  /** Returns the best CPU for a guest that has only the features which all given CPUs have. */
  public Cpu baseline(List<Cpu> cpus) throws LibvirtException {
    String all = cpus.stream().map(Cpu::toXml).collect(Collectors.joining());
    return cpuIn(feed(all, "hypervisor-cpu-baseline", INPUT));
  }

  private static Cpu cpuIn(String answer) throws LibvirtException {
    return Cpu.parse(answer)
        .orElseThrow(() -> LibvirtException.refused("libvirt has named no CPU"));
  }

  /**
   * {@inheritDoc} libvirt has no call that only checks a definition. But it refuses a line break in
   * a guest's name only after it has checked all else (docs/spec/libvirt-capabilities.md).
   */
  @Override
  public Optional<String> objectionTo(String hardware) throws LibvirtException {
    Optional<String> refusal =
        refusalWithBadName(hardware).filter(it -> !it.contains("invalid char in name"));
    // libvirt's daemon may speak another language, so its answer for a faultless guest is compared.
    String faultless =
        "<domain type='qemu'><memory>1024</memory><os><type>hvm</type></os></domain>";
    return refusal.isEmpty() || refusal.equals(refusalWithBadName(faultless))
        ? Optional.empty()
        : refusal;
  }

  private Optional<String> refusalWithBadName(String hardware) throws LibvirtException {
    try {
      define(hardware.replaceFirst(">", "><name>leasehold-check&#10;only</name>"));
      return Optional.empty();
    } catch (LibvirtException e) {
      if (!e.isRefusal()) {
        throw e;
      }
      return Optional.of(e.message());
    }
  }

  /** Returns a text that names the versions of libvirt and QEMU. */
  public String versions() throws LibvirtException {
    return call("version", "--daemon");
  }

  /**
   * Returns the hardware of a guest with all that this libvirt adds to it. libvirt has no call for
   * that, so a guest without disks is defined for a moment. One virsh makes all three calls, and
   * completes them even if this process is killed.
   */
  public String completed(String hardware) throws LibvirtException {
    String name = "leasehold-check-" + UUID.randomUUID();
    // libvirt deletes the state of a TPM with its guest, and before 8.9 it has no option against
    // that.
    String withoutTpm = hardware.replaceAll("<tpm[ >].*?</tpm>", "");
    return feed(
        withoutTpm.replaceFirst(">", "><name>" + name + "</name>"),
        "define %s; dumpxml %s; undefine %2$s --keep-nvram".formatted(INPUT, name));
  }

  private static List<String> about(String verb, String emulatorOption, Emulation guest) {
    return Stream.of(
            verb,
            "--virttype=" + guest.type(),
            emulatorOption + "=" + guest.emulator(),
            "--arch=" + guest.arch(),
            "--machine=" + guest.machine())
        .filter(word -> !word.endsWith("="))
        .collect(Collectors.toCollection(ArrayList::new));
  }

  @Override
  public Set<String> secrets() throws LibvirtException {
    return secretList().stream().flatMap(List::stream).collect(Collectors.toSet());
  }

  /** Returns the UUID and the usage of each secret. */
  private List<List<String>> secretList() throws LibvirtException {
    return call("secret-list")
        .lines()
        .map(line -> List.of(line.strip().split(" +", 3)))
        .map(uuidTypeUsage -> List.of(uuidTypeUsage.getFirst(), uuidTypeUsage.getLast()))
        .toList();
  }

  /**
   * Returns the value of the secret with a UUID or a usage, in Base64; empty if there is no such
   * secret.
   *
   * @throws LibvirtException also if the secret is private
   */
  public Optional<String> secretValue(String name) throws LibvirtException {
    for (List<String> secret : secretList()) {
      if (secret.contains(name)) {
        return Optional.of(call("secret-get-value", secret.getFirst()).strip());
      }
    }
    return Optional.empty();
  }

  @Override
  public Set<String> activePools() throws LibvirtException {
    return call("pool-list", "--name").lines().map(String::strip).collect(Collectors.toSet());
  }

  /** Whether a guest has memory that was saved with {@code virsh managedsave}. */
  public boolean hasSavedMemory(UUID guest) throws LibvirtException {
    return call("list", "--all", "--with-managed-save", "--uuid").contains(guest.toString());
  }

  // ---- changes ----

  @Override
  public void define(String xml) throws LibvirtException {
    feed(xml, "define", INPUT);
  }

  @Override
  public void undefine(UUID guest, boolean hasTpm) throws LibvirtException {
    call(
        "undefine",
        guest,
        "--keep-nvram",
        "--managed-save",
        "--snapshots-metadata",
        "--checkpoints-metadata",
        hasTpm ? "--keep-tpm" : OMITTED);
  }

  @Override
  public List<String> checkpoints(UUID guest) throws LibvirtException {
    List<String> all = new ArrayList<>();
    for (String name : names("checkpoint-list", guest)) {
      all.add(call("checkpoint-dumpxml", guest, "--no-domain", "--checkpointname=" + name));
    }
    return all;
  }

  @Override
  public void redefineCheckpoint(UUID guest, String xml) throws LibvirtException {
    feed(xml, "checkpoint-create", guest, INPUT, "--redefine");
  }

  @Override
  public void forgetCheckpoint(UUID guest, String name) throws LibvirtException {
    call("checkpoint-delete", guest, "--metadata", "--checkpointname=" + name);
  }

  @Override
  public Map<String, List<Bitmap>> bitmaps(UUID guest) throws LibvirtException {
    return Bitmap.byNode(askQemu(guest, Bitmap.QUERY));
  }

  @Override
  public void removeBitmaps(UUID guest, List<Bitmap> bitmaps) throws LibvirtException {
    askQemu(guest, Bitmap.removalOf(bitmaps));
  }

  private String askQemu(UUID guest, String command) throws LibvirtException {
    // Without --pretty the answer would be one line, which may be too long.
    String answer = call("qemu-monitor-command", guest, "--pretty", command);
    if (!answer.contains("\"return\":")) {
      throw LibvirtException.refused("QEMU answers " + answer.replaceAll("[\\s\\p{Cc}]+", " "));
    }
    return answer;
  }

  @Override
  public void setAutostart(UUID guest, boolean isEnabled) throws LibvirtException {
    call("autostart", guest, isEnabled ? OMITTED : "--disable");
  }

  @Override
  public void redefineSnapshot(UUID guest, String xml, boolean isCurrent) throws LibvirtException {
    feed(xml, "snapshot-create", guest, INPUT, "--redefine", isCurrent ? "--current" : OMITTED);
  }

  @Override
  public List<String> snapshotNames(UUID guest) throws LibvirtException {
    return names("snapshot-list", guest);
  }

  /** Lists a guest's snapshots or checkpoints, each one after its parent. */
  private List<String> names(String verb, UUID guest) throws LibvirtException {
    return call(verb, guest, "--topological", "--name")
        .lines()
        .filter(it -> !it.isEmpty())
        .toList();
  }

  @Override
  public void forgetSnapshot(UUID guest, String name) throws LibvirtException {
    call("snapshot-delete", guest, "--metadata", "--snapshotname=" + name);
  }

  @Override
  public void findVolume(String pool, String volume) throws LibvirtException {
    try {
      call("vol-path", "--pool=" + pool, "--vol=" + volume);
    } catch (LibvirtException e) {
      if (!e.isRefusal()) {
        throw e;
      }
      call("pool-refresh", "--pool=" + pool);
    }
  }

  @Override
  public void create(String xml, BooleanSupplier isGivenUp) throws LibvirtException {
    run(words("create", INPUT), xml, new Output(), START, isGivenUp);
  }

  @Override
  public void start(UUID guest, boolean discardsMemory, BooleanSupplier isGivenUp)
      throws LibvirtException {
    List<String> command = words("start", guest, discardsMemory ? "--force-boot" : OMITTED);
    run(command, "", new Output(), START, isGivenUp);
  }

  @Override
  public String savedXml(UUID guest) throws LibvirtException {
    return call("managedsave-dumpxml", "--security-info", guest);
  }

  @Override
  public void restore(Path memory, String xml, BooleanSupplier isGivenUp) throws LibvirtException {
    run(words("restore", memory, "--xml", INPUT), xml, new Output(), START, isGivenUp);
  }

  @Override
  public void discardMemory(UUID guest) throws LibvirtException {
    call("managedsave-remove", guest);
  }

  @Override
  public void suspend(UUID guest) throws LibvirtException {
    call("suspend", guest);
  }

  @Override
  public void resume(UUID guest) throws LibvirtException {
    call("resume", guest);
  }

  @Override
  public void shutdown(UUID guest) throws LibvirtException {
    call("shutdown", guest);
  }

  @Override
  public void destroy(UUID guest) throws LibvirtException {
    call("destroy", guest);
  }

  @Override
  public void endCopy(Guest guest, IntPredicate signal) throws LibvirtException {
    requireAvailable();
    // virt-ssh-helper connects its input and output to the socket of libvirtd or of virtqemud.
    ProcessBuilder command =
        new ProcessBuilder("timeout", END_OF_COPY.toSeconds() + "s", "virt-ssh-helper", uri);
    Process helper;
    try {
      helper = command.redirectError(ProcessBuilder.Redirect.DISCARD).start();
    } catch (IOException e) {
      throw LibvirtException.unanswered("virt-ssh-helper cannot be run: " + Reason.of(e));
    }
    try {
      new EmptyMigration(helper.getInputStream(), helper.getOutputStream()).end(uri, guest, signal);
    } finally {
      helper.destroy();
    }
  }

  @Override
  public void abortJob(UUID guest) throws LibvirtException {
    call("domjobabort", guest);
  }

  @Override
  public Migration migrate(
      UUID guest,
      String destination,
      Path runningXml,
      Optional<String> persistentXml,
      List<String> options)
      throws LibvirtException {
    List<String> command = new ArrayList<>(List.of("migrate", "--live", "--verbose"));
    command.addAll(words("--domain", guest, "--desturi", destination));
    command.addAll(List.of("--xml", runningXml.toString()));
    persistentXml.ifPresent(
        _ -> command.addAll(List.of("--persistent", "--persistent-xml", INPUT)));
    command.addAll(options);
    VirshProcess process = launch(command, persistentXml.orElse(""), new Output());
    return new Migration() {
      @Override
      public boolean isDone() throws LibvirtException {
        boolean hasEnded = process.awaitEnd(TICK.dividedBy(10));
        if (hasEnded) {
          process.requireSuccess();
        }
        return hasEnded;
      }

      @Override
      public int percent() {
        return process.percent();
      }

      @Override
      public void cutOff() {
        process.kill();
      }
    };
  }

  // ---- the processes ----

  /** Runs a command, and returns its output. */
  private String call(Object... command) throws LibvirtException {
    return feed("", command);
  }

  /** Like {@link #call}, for a command that reads a text from {@link #INPUT}. */
  private String feed(String input, Object... command) throws LibvirtException {
    return ask(input, words(command));
  }

  private static List<String> words(Object... command) {
    return Stream.of(command).filter(word -> !word.equals(OMITTED)).map(Object::toString).toList();
  }

  private String ask(String input, List<String> command) throws LibvirtException {
    Output output = new Output();
    run(command, input, output, CALL, () -> false);
    if (output.isTooLong()) {
      throw LibvirtException.refused("the answer of libvirt is longer than 4 MiB");
    }
    return output.text();
  }

  private void run(
      List<String> command, String input, Output output, Duration limit, BooleanSupplier isGivenUp)
      throws LibvirtException {
    long begun = System.nanoTime();
    VirshProcess process = launch(command, input, output);
    try {
      while (!process.awaitEnd(TICK)) {
        Duration waited = Duration.ofNanos(System.nanoTime() - begun);
        // A libvirt that is being stopped may still finish the call, and virsh notices its end.
        if (waited.compareTo(limit) >= 0
            || availability == Availability.UNRESPONSIVE
            || isGivenUp.getAsBoolean()) {
          throw LibvirtException.unanswered(
              "libvirt at %s has not answered \"%s\" within %d s"
                  .formatted(uri, command.getFirst(), waited.toSeconds()));
        }
      }
      process.requireSuccess();
    } finally {
      process.kill();
    }
  }

  /**
   * Starts virsh. A daemon's call ends with that daemon: a start that still waited for its
   * connection would otherwise reach the next daemon, which would take it for a person's start.
   */
  private VirshProcess launch(List<String> command, String input, Output output)
      throws LibvirtException {
    requireAvailable();
    List<String> prefix = mark.isPresent() ? VirshProcess.BOUND_TO_THREAD : VirshProcess.DETACHED;
    return new VirshProcess(
        Stream.of(prefix, virsh, command).flatMap(List::stream).toList(), input, output::add);
  }

  private void requireAvailable() throws LibvirtException {
    Availability now = availability;
    if (now.isUnavailable()) {
      throw LibvirtException.unanswered(
          now == Availability.STOPPED ? "libvirt is stopped" : "libvirt does not answer");
    }
  }

  /** The standard output of one call, which another thread reads. Thread-safe. */
  private static final class Output {
    private final StringBuilder text = new StringBuilder();

    synchronized void add(String line) {
      if (!isTooLong()) {
        text.append(line).append('\n');
      }
    }

    synchronized boolean isTooLong() {
      return text.length() > MAX_OUTPUT_CHARS;
    }

    synchronized String text() {
      return text.toString();
    }
  }
}
