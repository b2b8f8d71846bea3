// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.interop.FaultFs;
import dev.leasehold.testkit.JvmCommand;
import dev.leasehold.testkit.LateAnswers;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.TestScripts;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.MappingIterator;
import tools.jackson.databind.json.JsonMapper;

/** The lab of {@code testing/lab/pair}, in a directory of its own, gone with this object. */
final class LibvirtLab implements AutoCloseable {
  private static final Path SCRIPT =
      Path.of(System.getProperty("leasehold.root"), "testing", "lab", "pair", "lab.sh");
  private static final long LIMIT_SECONDS = 1200;
  private static final Duration TIMEOUT = Duration.ofMinutes(5);

  /** The lease directory, as the hosts see it. */
  static final String LEASES = "/var/lib/libvirt/sanlock";

  /** The shared directory of images, as the hosts see it. */
  static final String IMAGES = "/var/lib/libvirt/images";

  /**
   * The hosts' io timeout in seconds. With 1 a transfer that a busy machine delays is a failure,
   * and a daemon that is started again comes too late for its guests.
   */
  private static final int IO_TIMEOUT = 3;

  /**
   * Limits how many labs are up at a time, so a test must not have two. The daemons and guests of a
   * lab use a tenth of a processor even while its test waits. With more labs than keep two
   * processors busy, each is up for longer, and all of them together end later.
   */
  private static final Semaphore LABS = new Semaphore(4, true);

  /** The line of {@code leasehold.conf} that {@link #keepPage} needs. */
  static final String STATUS_PAGE = "metrics_listen = '127.0.0.1:9654'\n";

  private final Path directory;
  private final Map<String, String> settings;
  private boolean ownDirectory;
  private boolean hasPermit;

  /** How a command ended. */
  record Result(int code, String output) {
    Result succeeded() {
      // A summary shows only the first line of a failure, and a command says last what went wrong.
      List<String> lines = output.lines().toList();
      String end = String.join(" | ", lines.subList(Math.max(0, lines.size() - 3), lines.size()));
      assertThat(code).as("%s%nThe whole output:%n%s", end, output).isZero();
      return this;
    }

    Result failed() {
      assertThat(code).as(output).isNotZero();
      return this;
    }
  }

  /** Skips the test unless the programs of the lab, and these further ones, are installed. */
  static void require(String... more) {
    Stream<String> ofTheLab =
        Stream.of(
            "libvirtd",
            "virsh",
            "qemu-system-x86_64",
            "qemu-img",
            "virt-sanlock-cleanup",
            "python3",
            "sanlock",
            "unshare",
            "nsenter",
            "ip",
            "pgrep");
    Needs.programs(Stream.concat(ofTheLab, Stream.of(more)).toArray(String[]::new));
  }

  /**
   * A lab that is not up yet.
   *
   * @param directory with a short path: sockets lie in it
   */
  LibvirtLab(Path directory, Map<String, String> settings) throws IOException {
    this.directory = directory;
    this.settings = settings;
    // QEMU's user must reach the sockets of migrations.
    Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
    Files.writeString(
        leasehold(directory),
        "#!/bin/sh\nexec '" + String.join("' '", JvmCommand.leasehold(List.of())) + "' \"$@\"\n");
    Files.setPosixFilePermissions(
        leasehold(directory), PosixFilePermissions.fromString("rwxr-xr-x"));
  }

  /** The command that runs ours, for a shell on a host. */
  Path leasehold() {
    return leasehold(directory);
  }

  /** The same, of a lab in that directory. */
  static Path leasehold(Path directory) {
    return directory.resolve("leasehold");
  }

  /** A lab with hosts of these kinds, up; its directory is made, and gone with it. */
  static LibvirtLab up(HostKind a, HostKind b) throws IOException {
    return up(a, b, IO_TIMEOUT);
  }

  /**
   * The same.
   *
   * @param ioTimeout seconds; a daemon that is started again has eight times that, also where the
   *     machine is busy
   */
  static LibvirtLab up(HostKind a, HostKind b, int ioTimeout) throws IOException {
    return up(a, b, Map.of("IO_TIMEOUT", Integer.toString(ioTimeout)));
  }

  /** The same, with these settings of {@code lab.sh}. */
  static LibvirtLab up(HostKind a, HostKind b, Map<String, String> more) throws IOException {
    Path directory = Files.createTempDirectory("lh");
    Map<String, String> settings = new HashMap<>(more);
    a.configure(settings, "a", leasehold(directory).toString());
    b.configure(settings, "b", leasehold(directory).toString());
    return up(directory, settings, a.mode() + "," + b.mode());
  }

  /** A lab with our daemon on both hosts and these settings of {@code lab.sh}, up. */
  static LibvirtLab up(Map<String, String> settings) throws IOException {
    return up(Files.createTempDirectory("lh"), settings, "lockd");
  }

  private static LibvirtLab up(Path directory, Map<String, String> settings, String modes)
      throws IOException {
    LibvirtLab lab = new LibvirtLab(directory, settings);
    lab.ownDirectory = true;
    try {
      lab.up(modes);
    } catch (AssertionError | RuntimeException e) {
      lab.close();
      throw e;
    }
    return lab;
  }

  /** A lab with our daemon on both hosts, with options, up; its directory is gone with it. */
  static LibvirtLab configured(Path directory, UnaryOperator<String> options) throws IOException {
    Map<String, String> settings = new HashMap<>();
    for (String host : List.of("a", "b")) {
      settings.put(
          "LOCKD_CMD_" + host.toUpperCase(Locale.ROOT),
          leasehold(directory) + " daemon " + options.apply(host));
    }
    return up(directory, settings, "lockd");
  }

  /** Builds and starts both hosts, once few enough other labs are up. */
  void up(String modes) {
    LABS.acquireUninterruptibly();
    hasPermit = true;
    run("up", modes).succeeded();
  }

  /** Runs the lab script. */
  Result run(String... arguments) {
    return run(Map.of(), arguments);
  }

  /** Runs the lab script with more settings. */
  Result run(Map<String, String> more, String... arguments) {
    List<String> command = new ArrayList<>();
    command.add("bash");
    command.add(SCRIPT.toString());
    command.addAll(List.of(arguments));
    try {
      Path output = Files.createTempFile(directory, "out-", "");
      ProcessBuilder builder =
          new ProcessBuilder(command)
              .redirectErrorStream(true)
              .redirectInput(Path.of("/dev/null").toFile())
              .redirectOutput(output.toFile());
      builder.environment().put("LC_ALL", "C.UTF-8");
      builder.environment().remove("LEASEHOLD_STATE_DIR"); // each host has its own
      builder.environment().put("LAB", directory.resolve("lab").toString());
      builder.environment().put("IO_TIMEOUT", Integer.toString(IO_TIMEOUT));
      builder.environment().put("LOCKD_CMD", leasehold(directory) + " daemon");
      builder.environment().putAll(settings);
      builder.environment().putAll(more);
      Process process = builder.start();
      boolean ended = process.waitFor(LIMIT_SECONDS, TimeUnit.SECONDS);
      if (!ended) {
        process.destroyForcibly();
      }
      String text = Files.readString(output, StandardCharsets.ISO_8859_1);
      Files.delete(output);
      return ended
          ? new Result(process.exitValue(), text)
          : new Result(-1, "no end within " + LIMIT_SECONDS + " s: " + text);
    } catch (IOException e) {
      throw new java.io.UncheckedIOException(e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException(e);
    }
  }

  /** Runs virsh on a host. */
  Result virsh(String host, String... arguments) {
    return run(
        Stream.concat(Stream.of("virsh", host), Stream.of(arguments)).toArray(String[]::new));
  }

  /** A virsh that stays. */
  Virsh session(String host) throws IOException {
    ProcessBuilder builder =
        new ProcessBuilder("bash", SCRIPT.toString(), "virsh", host).redirectErrorStream(true);
    builder.environment().put("LC_ALL", "C.UTF-8");
    builder.environment().put("LAB", directory.resolve("lab").toString());
    return new Virsh(builder.start());
  }

  /** Runs a command on a host. */
  Result on(String host, String... arguments) {
    return run(Stream.concat(Stream.of("on", host), Stream.of(arguments)).toArray(String[]::new));
  }

  /** Runs our command on a host. */
  Result leasehold(String host, String... arguments) {
    return on(
        host,
        Stream.concat(Stream.of(leasehold(directory).toString()), Stream.of(arguments))
            .toArray(String[]::new));
  }

  /** Runs a read-only command on a host with healthy storage, and retries {@link LateAnswers}. */
  Result query(String host, String... arguments) {
    return LateAnswers.retry(() -> leasehold(host, arguments), Result::output);
  }

  /** Runs a shell script on a host, which must succeed, and returns what it has printed. */
  String sh(String host, String script) {
    return on(host, "sh", "-ec", script).succeeded().output().strip();
  }

  /** Runs our command with {@code --json} on a host, and returns each object that it prints. */
  List<JsonNode> json(String host, String arguments) {
    String printed =
        on(host, "sh", "-c", leasehold() + " " + arguments + " --json 2>/run/said").output();
    try (MappingIterator<JsonNode> values =
        new JsonMapper().readerFor(JsonNode.class).readValues(printed)) {
      List<JsonNode> all = values.readAll();
      assertThat(all)
          .as(() -> "leasehold " + arguments + " said: " + sh(host, "cat /run/said"))
          .isNotEmpty();
      return all;
    } catch (JacksonException e) {
      throw new AssertionError("leasehold " + arguments + " has printed no JSON: " + printed, e);
    }
  }

  /** Like {@link #query}, and returns the object that the command prints with {@code --json}. */
  JsonNode queryJson(String host, String arguments) {
    return LateAnswers.retry(() -> json(host, arguments).getFirst(), JsonNode::toString);
  }

  /** Gives a command to the human monitor of a guest's QEMU, and returns the answer. */
  String monitor(String host, String guest, String command) {
    return virsh(host, "qemu-monitor-command", guest, "--hmp", command).succeeded().output();
  }

  /** Makes a cluster key on host a, and brings it to host b. */
  void shareNewKey() {
    leasehold("a", "key", "new").succeeded();
    bringKey();
  }

  /** Brings the cluster key of host a to host b. */
  void bringKey() {
    importKey("b", leasehold("a", "key", "export").succeeded().output());
  }

  void importKey(String host, String key) {
    sh(host, "echo '%s' | %s key import".formatted(key, leasehold()));
  }

  /**
   * Lets a drain migrate guests over sockets, although libvirt takes their images for local ones.
   */
  void allowDrains() throws IOException {
    Path sockets = leases().resolveSibling("sockets");
    String lines =
        """
        migrate_uri = 'qemu+unix:///system?socket=%1$s/{host}'
        migrate_options = '--unsafe --migrateuri unix://%1$s/to-{host}'
        """
            .formatted(sockets);
    for (String host : List.of("a", "b")) {
      Files.createSymbolicLink(
          sockets.resolve("lab" + host), file(host, "/run/libvirt/libvirt-sock"));
      Files.writeString(
          file(host, "/etc/leasehold/leasehold.conf"), lines, StandardOpenOption.APPEND);
    }
  }

  /** Runs {@code interrupt-migration.sh} on a host, and returns what the migration has printed. */
  String interruptMigration(String host, String guest, String to, String word, String commands) {
    return sh(
        host,
        TestScripts.command(
            LibvirtLab.class,
            "interrupt-migration.sh",
            leasehold().toString(),
            guest,
            to,
            word,
            commands));
  }

  /** Returns the program of the file system with faults, for the setting {@code LEASES_FS}. */
  static String faultFs() throws IOException {
    return FaultFs.compiled(SCRIPT.resolveSibling("../faultfs/faultfs.c").normalize()).toString();
  }

  /**
   * Sets what the file system with faults does with all requests of these hosts.
   *
   * @param how {@code hang}, {@code eio} or {@code ok}
   */
  void fault(String how, String mountPoint, String... hosts) {
    for (String host : hosts) {
      sh(
          host,
          "for kind in read write open stat; do echo $kind %s >%s/.fault; done"
              .formatted(how, mountPoint));
    }
  }

  /** Returns where a file of a host's own directories, such as /run, lies on this machine. */
  Path file(String host, String path) {
    return directory.resolve("lab/" + host + path);
  }

  /** Waits for something that needs a host's daemon, and fails at once when that has ended. */
  void await(String host, String what, Waiting.Condition condition) {
    Waiting.whileRunning(
        file(host, "/virtlockd.out"), what + " on host " + host, TIMEOUT, condition);
  }

  /** Waits until the daemon of a host has logged these words. */
  void awaitLog(String host, String message) {
    await(host, "the words \"" + message + "\"", () -> log(host).contains(message));
  }

  /** Waits until the daemon of a host has logged an event of this name. */
  void awaitEvent(String host, String event) {
    await(host, "the event " + event, () -> timesOfEvent(host, event) > 0);
  }

  /** Waits until a host has logged the end of a problem of this kind. */
  void awaitEnd(String host, String kind) {
    awaitEvent(host, "resolved problem=" + kind);
  }

  long timesOfEvent(String host, String event) {
    return log(host).lines().filter(line -> line.contains("event=" + event + " ")).count();
  }

  /** Makes an image and returns its path on the hosts. */
  String disk(String name) {
    return run("disk", name).succeeded().output().strip();
  }

  /** Defines a guest; a disk is {@code path}, {@code path:ro} or {@code path:shared}. */
  void define(String host, String guest, String... disks) {
    define(Map.of(), host, guest, disks);
  }

  void define(Map<String, String> more, String host, String guest, String... disks) {
    run(
            more,
            Stream.concat(Stream.of("define", host, guest), Stream.of(disks))
                .toArray(String[]::new))
        .succeeded();
  }

  Result start(String host, String guest) {
    return virsh(host, "start", guest);
  }

  /** Starts a guest whose disk another one has just left: its lease is given back meanwhile. */
  void startSoon(String host, String guest) {
    eventually(guest + " runs on host " + host, TIMEOUT, () -> start(host, guest).code() == 0);
  }

  void destroy(String host, String guest) {
    virsh(host, "destroy", guest).succeeded();
  }

  String state(String host, String guest) {
    return virsh(host, "domstate", guest).output().strip();
  }

  /** What the daemon of a host has said. */
  String log(String host) {
    return log(host, "virtlockd");
  }

  /** What a daemon of a host has said. */
  String log(String host, String service) {
    try {
      return Files.readString(
          directory.resolve("lab").resolve(host).resolve(service + ".out"),
          StandardCharsets.ISO_8859_1);
    } catch (IOException e) {
      return "no log: " + e;
    }
  }

  /**
   * Saves the data of a host's status page and its {@code leasehold status} in {@code
   * target/pages}, for a person to look at.
   */
  void keepPage(String host, String name) {
    String fetch =
        "import urllib.request as u;"
            + " print(u.urlopen('http://127.0.0.1:9654/status.json').read().decode())";
    // The first answer loads many classes, and may take longer than the server keeps a connection.
    await(host, "the status page", () -> on(host, "python3", "-c", fetch).code() == 0);
    String page = on(host, "python3", "-c", fetch).succeeded().output();
    String status = leasehold(host, "status", "--no-wait").output();
    try {
      Path pages = Files.createDirectories(Path.of("target", "pages"));
      Files.writeString(pages.resolve(name + ".json"), page, StandardCharsets.ISO_8859_1);
      Files.writeString(pages.resolve(name + ".txt"), status, StandardCharsets.ISO_8859_1);
    } catch (IOException e) {
      throw new java.io.UncheckedIOException(e);
    }
  }

  /** Where an image of the hosts is. */
  Path image(String path) {
    return directory.resolve("lab/shared/images").resolve(Path.of(path).getFileName());
  }

  Path leases() {
    return directory.resolve("lab/shared/leases");
  }

  /**
   * Waits for a condition that may come true while no daemon runs, as after a kill or a power cut.
   * Prefer {@link #await}, which fails at once when the daemon has ended.
   */
  static void eventually(String what, Duration limit, BooleanSupplier condition) {
    Waiting.until("this: " + what, limit, condition::getAsBoolean);
  }

  /** Sleeps between two polls. */
  static void pause(long millis) {
    try {
      Thread.sleep(millis);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException(e);
    }
  }

  /** Runs a scene; what the daemons have said is told with its failure. */
  void explained(SideBySide.Story scene) throws Exception {
    try {
      scene.run();
    } catch (AssertionError e) {
      throw new AssertionError(e.getMessage() + "\n" + logs(), e);
    }
  }

  private String logs() {
    StringBuilder text = new StringBuilder();
    for (String log : List.of("a/virtlockd", "a/sanlock", "b/virtlockd", "b/sanlock")) {
      Path file = directory.resolve("lab").resolve(log + ".out");
      if (Files.exists(file)) {
        try {
          List<String> lines = Files.readAllLines(file, StandardCharsets.ISO_8859_1);
          text.append(file).append('\n');
          lines.stream().skip(Math.max(0, lines.size() - 60)).forEach(l -> text.append(l + "\n"));
        } catch (IOException e) {
          throw new java.io.UncheckedIOException(e);
        }
      }
    }
    return text.toString();
  }

  @Override
  public void close() {
    if (hasPermit) {
      hasPermit = false;
      LABS.release();
    }
    // Kills the first process of each host, and so the kernel all others of it.
    run("down").succeeded();
    assertThat(directory.resolve("lab")).doesNotExist();
    if (ownDirectory) {
      delete(directory);
    }
  }

  private static void delete(Path directory) {
    try (Stream<Path> rest = Files.walk(directory)) {
      for (Path path : rest.sorted(java.util.Comparator.reverseOrder()).toList()) {
        Files.delete(path);
      }
    } catch (IOException e) {
      throw new java.io.UncheckedIOException(e);
    }
  }
}
