// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import dev.leasehold.libvirt.domain.DomainCapabilities;
import dev.leasehold.libvirt.domain.HostNeeds.Emulation;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.BooleanSupplier;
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

  /** How often a call that waits asks whether it is to give up. */
  private static final Duration TICK = Duration.ofSeconds(1);

  private static final int MAX_OUTPUT_CHARS = 4 << 20;
  private static final String INPUT = "/dev/stdin";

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
    return VirshEvents.start(
        virsh,
        daemon,
        mark,
        new Listener() {
          @Override
          public void availability(Availability now) {
            availability = now;
            listener.availability(now);
          }

          @Override
          public void refused(String error) {
            listener.refused(error);
          }

          @Override
          public void event(String guest, LifecycleEvent event) {
            listener.event(guest, event);
          }
        });
  }

  // ---- questions ----

  @Override
  public void ping() throws LibvirtException {
    call("uri");
  }

  @Override
  public DomainState state(UUID guest) throws LibvirtException {
    Matcher found;
    try {
      found = STATE.matcher(ask("", List.of("domstats", "--state", guest.toString())));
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
      return !ask("", List.of("domuuid", "--domain=" + name)).contains(guest.toString());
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
      return ask("", List.of("domblkerror", guest.toString()))
          .lines()
          .anyMatch(line -> line.endsWith(": no space"));
    } catch (LibvirtException e) {
      return false; // This call needs QEMU's monitor, which hangs when the storage does.
    }
  }

  @Override
  public String persistentXml(UUID guest) throws LibvirtException {
    return ask("", List.of("dumpxml", "--security-info", "--inactive", guest.toString()));
  }

  @Override
  public String migratableXml(UUID guest) throws LibvirtException {
    return ask("", List.of("dumpxml", "--security-info", "--migratable", guest.toString()));
  }

  @Override
  public DomainCapabilities limits(Emulation guest) throws LibvirtException {
    return DomainCapabilities.parse(ask("", about("domcapabilities", "--emulatorbin", guest)))
        .orElse(new DomainCapabilities(0, List.of(), List.of()));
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
    return ask("", List.of("version", "--daemon"));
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
    return ask(
        withoutTpm.replaceFirst(">", "><name>" + name + "</name>"),
        List.of("define %s; dumpxml %s; undefine %2$s --keep-nvram".formatted(INPUT, name)));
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
    Set<String> names = new HashSet<>();
    for (String line : ask("", List.of("secret-list")).lines().toList()) {
      List<String> uuidTypeUsage = List.of(line.strip().split(" +", 3));
      names.add(uuidTypeUsage.getFirst());
      names.add(uuidTypeUsage.getLast());
    }
    return names;
  }

  /**
   * Returns the value of the secret with a UUID or a usage, in Base64; empty if there is no such
   * secret.
   *
   * @throws LibvirtException also if the secret is private
   */
  public Optional<String> secretValue(String name) throws LibvirtException {
    for (String line : ask("", List.of("secret-list")).lines().toList()) {
      List<String> uuidTypeUsage = List.of(line.strip().split(" +", 3));
      if (uuidTypeUsage.getFirst().equals(name) || uuidTypeUsage.getLast().equals(name)) {
        return Optional.of(ask("", List.of("secret-get-value", uuidTypeUsage.getFirst())).strip());
      }
    }
    return Optional.empty();
  }

  @Override
  public Set<String> activePools() throws LibvirtException {
    return ask("", List.of("pool-list", "--name"))
        .lines()
        .map(String::strip)
        .collect(Collectors.toSet());
  }

  /** Whether a guest has memory that was saved with {@code virsh managedsave}. */
  public boolean hasSavedMemory(UUID guest) throws LibvirtException {
    return ask("", List.of("list", "--all", "--with-managed-save", "--uuid"))
        .contains(guest.toString());
  }

  /** Returns the names of the active networks. */
  public Set<String> activeNetworks() throws LibvirtException {
    return ask("", List.of("net-list", "--name"))
        .lines()
        .map(String::strip)
        .collect(Collectors.toSet());
  }

  /**
   * Whether libvirt knows a network interface of its host, such as a bridge. A libvirt without its
   * driver for interfaces knows none.
   */
  public boolean knowsInterface(String name) throws LibvirtException {
    try {
      call("iface-mac", "--interface=" + name);
      return true;
    } catch (LibvirtException e) {
      if (e.isRefusal()) {
        return false;
      }
      throw e;
    }
  }

  // ---- changes ----

  @Override
  public void define(String xml) throws LibvirtException {
    String _ = ask(xml, List.of("define", INPUT));
  }

  @Override
  public void undefine(UUID guest, boolean hasTpm) throws LibvirtException {
    String _ =
        ask(
            "",
            withFlag(
                hasTpm,
                "--keep-tpm",
                "undefine",
                guest.toString(),
                "--keep-nvram",
                "--managed-save",
                "--snapshots-metadata",
                "--checkpoints-metadata"));
  }

  @Override
  public List<String> checkpoints(UUID guest) throws LibvirtException {
    String names = ask("", List.of("checkpoint-list", guest.toString(), "--topological", "--name"));
    List<String> all = new ArrayList<>();
    for (String name : names.lines().filter(it -> !it.isEmpty()).toList()) {
      String option = "--checkpointname=" + name;
      all.add(ask("", List.of("checkpoint-dumpxml", guest.toString(), "--no-domain", option)));
    }
    return all;
  }

  @Override
  public void redefineCheckpoint(UUID guest, String xml) throws LibvirtException {
    String _ = ask(xml, List.of("checkpoint-create", guest.toString(), INPUT, "--redefine"));
  }

  @Override
  public void forgetCheckpoint(UUID guest, String name) throws LibvirtException {
    call("checkpoint-delete", guest.toString(), "--metadata", "--checkpointname=" + name);
  }

  @Override
  public Map<String, List<Bitmap>> bitmaps(UUID guest) throws LibvirtException {
    return Bitmap.byNode(askQemu(guest, Bitmap.QUERY));
  }

  @Override
  public void removeBitmaps(UUID guest, List<Bitmap> bitmaps) throws LibvirtException {
    String _ = askQemu(guest, Bitmap.removalOf(bitmaps));
  }

  private String askQemu(UUID guest, String command) throws LibvirtException {
    // Without --pretty the answer would be one line, which may be too long.
    String answer = ask("", List.of("qemu-monitor-command", guest.toString(), "--pretty", command));
    if (!answer.contains("\"return\":")) {
      throw LibvirtException.refused("QEMU answers " + answer.replaceAll("[\\s\\p{Cc}]+", " "));
    }
    return answer;
  }

  @Override
  public void setAutostart(UUID guest, boolean isEnabled) throws LibvirtException {
    String _ = ask("", withFlag(!isEnabled, "--disable", "autostart", guest.toString()));
  }

  @Override
  public void redefineSnapshot(UUID guest, String xml, boolean isCurrent) throws LibvirtException {
    String _ =
        ask(
            xml,
            withFlag(
                isCurrent, "--current", "snapshot-create", guest.toString(), INPUT, "--redefine"));
  }

  @Override
  public List<String> snapshotNames(UUID guest) throws LibvirtException {
    return ask("", List.of("snapshot-list", guest.toString(), "--topological", "--name"))
        .lines()
        .filter(it -> !it.isEmpty())
        .toList();
  }

  @Override
  public void forgetSnapshot(UUID guest, String name) throws LibvirtException {
    call("snapshot-delete", guest.toString(), "--metadata", "--snapshotname=" + name);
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
    run(List.of("create", INPUT), xml, new Output(), START, isGivenUp);
  }

  @Override
  public void start(UUID guest, boolean discardsMemory, BooleanSupplier isGivenUp)
      throws LibvirtException {
    List<String> command = withFlag(discardsMemory, "--force-boot", "start", guest.toString());
    run(command, "", new Output(), START, isGivenUp);
  }

  @Override
  public String savedXml(UUID guest) throws LibvirtException {
    return ask("", List.of("managedsave-dumpxml", "--security-info", guest.toString()));
  }

  @Override
  public void restore(Path memory, String xml, BooleanSupplier isGivenUp) throws LibvirtException {
    run(List.of("restore", memory.toString(), "--xml", INPUT), xml, new Output(), START, isGivenUp);
  }

  @Override
  public void discardMemory(UUID guest) throws LibvirtException {
    call("managedsave-remove", guest.toString());
  }

  @Override
  public void suspend(UUID guest) throws LibvirtException {
    call("suspend", guest.toString());
  }

  @Override
  public void resume(UUID guest) throws LibvirtException {
    call("resume", guest.toString());
  }

  @Override
  public void shutdown(UUID guest) throws LibvirtException {
    call("shutdown", guest.toString());
  }

  @Override
  public void destroy(UUID guest) throws LibvirtException {
    call("destroy", guest.toString());
  }

  @Override
  public void abortJob(UUID guest) throws LibvirtException {
    call("domjobabort", guest.toString());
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
    command.addAll(List.of("--domain", guest.toString(), "--desturi", destination));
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

  private static List<String> withFlag(boolean isSet, String flag, String... command) {
    List<String> all = new ArrayList<>(List.of(command));
    if (isSet) {
      all.add(flag);
    }
    return all;
  }

  // ---- the processes ----

  private void call(String... command) throws LibvirtException {
    String _ = ask("", List.of(command));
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
    Availability now = availability;
    if (now.isUnavailable()) {
      throw LibvirtException.unanswered(
          now == Availability.STOPPED ? "libvirt is stopped" : "libvirt does not answer");
    }
    List<String> prefix = mark.isPresent() ? VirshProcess.BOUND_TO_THREAD : VirshProcess.DETACHED;
    return new VirshProcess(
        Stream.of(prefix, virsh, command).flatMap(List::stream).toList(), input, output::add);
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
