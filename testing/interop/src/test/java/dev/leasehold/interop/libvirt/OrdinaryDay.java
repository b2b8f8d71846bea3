// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Two hosts with our daemon and no watchdog, guests that write to their disks all the time, and
 * somebody who looks all the time whether two of them write to one disk. {@link #close} fails if
 * that ever happened, whatever else a scene has looked at.
 *
 * <p>The io timeout is {@value #IO_TIMEOUT} s, so that a host that does not renew counts as dead
 * after {@link #DEAD}.
 */
final class OrdinaryDay implements AutoCloseable {
  static final int IO_TIMEOUT = 5;
  private static final int FIRE_TIMEOUT = 10;

  /** From the last renewal of a host to the moment at which others may take its disks. */
  static final Duration DEAD = Duration.ofSeconds(8 * IO_TIMEOUT + FIRE_TIMEOUT);

  static final String LEASES = "/var/lib/libvirt/sanlock";

  static final Duration LONG = Duration.ofMinutes(5);

  /** Between two looks at who writes; a guest writes 18 times a second. */
  private static final long POLL_MILLIS = 300;

  /** Between two starts that must be refused. Each start takes libvirt some processor time. */
  private static final long START_INTERVAL_MILLIS = 4000;

  /**
   * A boot sector that writes the disk's second sector with each tick of the clock: xor ax,ax; mov
   * es,ax; L: sti; hlt; mov ax,0x301; mov bx,0x7c00; mov cx,2; mov dx,0x80; int 0x13; jmp L.
   */
  private static final byte[] WRITES =
      HexFormat.of().parseHex("31c08ec0fbf4b80103bb007cb90200ba8000cd13ebee");

  private static final Pattern DISK = Pattern.compile("/var/lib/libvirt/images/[^\"]+");
  private static final Pattern WRITTEN = Pattern.compile("(?m)^write_bytes: (\\d+)$");

  private final Path directory;
  private final LibvirtLab lab;
  private final Map<Path, Long> written = new HashMap<>();
  private final List<String> violations = new CopyOnWriteArrayList<>();
  private volatile Set<Writer> writers = Set.of();
  private volatile boolean over;
  private final Thread watch = new Thread(this::watch, "who writes");

  /** A guest's process that has written to its disk since the last look. */
  private record Writer(String host, String disk) {
    boolean isOf(String guest) {
      return disk.endsWith("/" + guest + ".raw");
    }
  }

  private OrdinaryDay(Path directory, LibvirtLab lab) {
    this.directory = directory;
    this.lab = lab;
  }

  /** Both hosts are up, and have joined. */
  static OrdinaryDay begin() throws IOException {
    LibvirtLab.require();
    Path directory = Files.createTempDirectory("lh");
    for (String host : List.of("a", "b")) {
      Files.write(
          configuration(directory, host),
          List.of(
              "io_timeout = " + IO_TIMEOUT,
              "watchdog_fire_timeout = " + FIRE_TIMEOUT,
              "grace_period = 3",
              "watchdog = \"none\""));
    }
    OrdinaryDay day =
        new OrdinaryDay(
            directory,
            LibvirtLab.configured(directory, host -> "--leases " + configuration(directory, host)));
    day.watch.start();
    return day;
  }

  private static Path configuration(Path directory, String host) {
    return directory.resolve(host + ".conf");
  }

  /** Of the daemon of a host. */
  Path runDirectory(String host) {
    return directory.resolve("lab/" + host + "/run/sanlock");
  }

  /** The hosts, for everything that has no method here. */
  LibvirtLab lab() {
    return lab;
  }

  /** A guest that is defined on both hosts and writes to its disk while it runs; its disk. */
  String guest(String name) throws IOException {
    String disk = lab.disk(name + ".raw");
    writes(disk);
    lab.define("a", name, disk);
    lab.define("b", name, disk);
    return disk;
  }

  /** Whoever boots from this disk writes to it all the time. */
  void writes(String disk) throws IOException {
    try (FileChannel image = FileChannel.open(lab.image(disk), StandardOpenOption.WRITE)) {
      image.write(ByteBuffer.wrap(WRITES), 0);
    }
  }

  /** Starts a guest and waits until it writes. */
  void start(String host, String guest) {
    lab.start(host, guest).succeeded();
    awaitWrites(host, guest);
  }

  /** Destroys the guests of both hosts, and waits until their leases are released. */
  void destroyGuests() {
    for (String host : List.of("a", "b")) {
      lab.sh(host, "for guest in $(virsh list --name); do virsh destroy $guest; done");
      lab.await(
          host,
          "the release of all leases",
          () -> !lab.on(host, "sanlock", "client", "status").output().contains("\nr "));
    }
  }

  void awaitWrites(String host, String guest) {
    LibvirtLab.eventually(guest + " writes on host " + host, LONG, () -> isWriting(host, guest));
  }

  /** Whether a guest has just written. */
  private boolean isWriting(String host, String guest) {
    return writers.stream().anyMatch(one -> one.host.equals(host) && one.isOf(guest));
  }

  /** Nobody gets the guest's disk on that host, now or while others may just not know yet. */
  void isRefusedForLong(String host, String guest) {
    untilHostsCountAsDead(() ->
        assertThat(lab.start(host, guest).output())
            .as("host a says: " + lab.log("a"))
            .contains("is in use"));
  }

  /** Repeats a check, the last time when a host that stopped renewing now would be dead. */
  private static void untilHostsCountAsDead(Runnable check) {
    long end = System.nanoTime() + DEAD.plusSeconds(5).toNanos();
    for (long left = end - System.nanoTime(); left > 0; left = end - System.nanoTime()) {
      check.run();
      LibvirtLab.pause(Math.clamp((end - System.nanoTime()) / 1_000_000, 1, START_INTERVAL_MILLIS));
    }
    check.run();
  }

  /** The daemon of a host is gone, as by {@code kill -9}; nobody starts it again. */
  void killDaemon(String host) {
    lab.run("stop-svc", host, "virtlockd", "KILL").succeeded();
  }

  void startDaemon(String host) {
    lab.run("start-svc", host, "virtlockd").succeeded();
  }

  private void watch() {
    Set<Writer> before = Set.of();
    while (!over) {
      Set<Writer> now = scan();
      // Twice in a row: one may have ended, and the other begun, between two looks.
      for (Writer one : now) {
        for (Writer other : now) {
          if (!one.host.equals(other.host)
              && one.disk.equals(other.disk)
              && before.containsAll(Set.of(one, other))) {
            violations.add("guests of both hosts write to " + one.disk);
          }
        }
      }
      before = now;
      writers = now;
      LibvirtLab.pause(POLL_MILLIS);
    }
  }

  /**
   * Reads all counters in quick succession. If a migration switched over between the readings of
   * its two processes, both would seem to have written in this scan and in the next.
   */
  private Set<Writer> scan() {
    Map<Path, String> hosts = new HashMap<>();
    for (String host : List.of("a", "b")) {
      qemusOf(host).forEach(process -> hosts.put(process, host));
    }
    hosts.keySet().removeIf(process -> !hasWritten(process));
    Set<Writer> found = new HashSet<>();
    hosts.forEach((process, host) ->
        DISK.matcher(read(process, "cmdline"))
            .results()
            .forEach(disk -> found.add(new Writer(host, disk.group()))));
    return found;
  }

  /**
   * Only QEMU's worker threads write to disks. Its main thread dirties pages of other files, even
   * while it waits for an incoming migration, so its bytes do not count.
   */
  private boolean hasWritten(Path process) {
    Matcher all = WRITTEN.matcher(read(process, "io"));
    Matcher main = WRITTEN.matcher(read(process, "task/" + process.getFileName() + "/io"));
    if (!all.find() || !main.find()) {
      return false;
    }
    long now = Math.max(0, Long.parseLong(all.group(1)) - Long.parseLong(main.group(1)));
    Long before = written.put(process, now);
    return before != null && now > before;
  }

  private static String read(Path process, String file) {
    try {
      return Files.readString(process.resolve(file));
    } catch (IOException e) {
      return ""; // The process has ended.
    }
  }

  /** Lists QEMU's processes in the host's own /proc, which is much shorter than this machine's. */
  private List<Path> qemusOf(String host) {
    try {
      String init = Files.readString(lab.file(host, "/pid")).strip();
      try (Stream<Path> processes = Files.list(Path.of("/proc", init, "root/proc"))) {
        return processes.filter(OrdinaryDay::isQemu).toList();
      }
    } catch (IOException | UncheckedIOException e) {
      return List.of(); // The host is down.
    }
  }

  private static boolean isQemu(Path process) {
    try {
      return Character.isDigit(process.getFileName().toString().charAt(0))
          && Files.readString(process.resolve("comm")).startsWith("qemu-system");
    } catch (IOException e) {
      return false;
    }
  }

  @Override
  public void close() throws IOException {
    over = true;
    try {
      watch.join();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    lab.close();
    assertThat(new ArrayList<>(violations)).as("two guests have written to one disk").isEmpty();
  }
}
