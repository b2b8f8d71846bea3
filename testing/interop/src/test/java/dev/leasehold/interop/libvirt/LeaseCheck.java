// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cli.view.StatusCommand;
import dev.leasehold.cli.view.WhyCommand;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.CommandLines;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.ondisk.BallotArea;
import dev.leasehold.ondisk.DeltaSector;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.lang.foreign.MemorySegment;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Who holds the leases of some disks, as three witnesses have it: the lease files, read with our
 * library; {@code leasehold status}; {@code leasehold why} of each disk. They must agree. Not
 * thread-safe.
 */
final class LeaseCheck {
  private static final String LOCKSPACE = "__LIBVIRT__DISKS__";
  private static final Duration SOON = Duration.ofMinutes(5);
  private static final Pattern LEASE = Pattern.compile("(?m)^ {6}\"lease\": \"(\\w+)\",?$");
  private static final Pattern HOLDER =
      Pattern.compile("\"mode\": \"(\\w+)\",\\s+\"holds\": (true|false),\\s+\"host_id\": (\\d+),");

  private final Path directory;
  private final Map<String, String> disks = new LinkedHashMap<>();
  private String counted = "ab";

  LeaseCheck(LibvirtLab lab) {
    this.directory = lab.leases();
  }

  /** From now on this disk is looked at. */
  String watch(String disk) {
    disks.put(LeaseName.ofPath(disk), disk);
    return disk;
  }

  /** Of the watched disks exactly these are held at this moment. */
  @SafeVarargs
  final void exactly(Stream<Held>... expected) {
    check(together(expected), _ -> false);
  }

  /**
   * The same while leases are cleaned up: a cleanup owns a lease that is held shared until it has
   * looked who shares it, as the rules have it.
   */
  @SafeVarargs
  final void exactlyBesideCleanup(Stream<Held>... expected) {
    Set<Held> wanted = together(expected);
    Set<String> shared =
        wanted.stream().filter(Held::shared).map(Held::disk).collect(Collectors.toSet());
    check(wanted, held -> !held.shared() && shared.contains(held.disk()));
  }

  private void check(Set<Held> wanted, Predicate<Held> ignored) {
    assertThat(without(ignored, onDisk())).as("the lease files").isEqualTo(wanted);
    assertThat(without(ignored, inStatus())).as("leasehold status").isEqualTo(wanted);
    for (String disk : disks.values()) {
      boolean held = wanted.stream().anyMatch(one -> one.disk().equals(disk));
      String answer = ask(new WhyCommand(), disk).text();
      // A disk without a lease is not called free while a QEMU has a file lock on it.
      // Neither is a path that has no lease file, and that exists only inside the lab's hosts.
      boolean isUnknown = answer.contains("\"leases\": []") && !Files.exists(Path.of(disk));
      String unheld = isUnknown || answer.contains("has a file lock") ? "null" : "false";
      assertThat(answer).as("why %s", disk).contains("\"in_use\": " + (held ? "true" : unheld));
    }
  }

  private static Set<Held> without(Predicate<Held> ignored, Set<Held> found) {
    found.removeIf(ignored);
    return found;
  }

  /** Of the watched disks exactly these are held in a moment, for example when a process ended. */
  @SafeVarargs
  final void soon(Stream<Held>... expected) {
    Set<Held> wanted = together(expected);
    awaitOnDisk(wanted);
    exactly(wanted.stream());
  }

  private void awaitOnDisk(Set<Held> wanted) {
    long end = System.nanoTime() + SOON.toNanos();
    while (!onDisk().equals(wanted) && System.nanoTime() < end) {
      LibvirtLab.pause(50);
    }
  }

  /** As {@link #exactly}, by the lease files alone: for many leases one after the other. */
  @SafeVarargs
  final void onDiskExactly(Stream<Held>... expected) {
    assertThat(onDisk()).as("the lease files").isEqualTo(together(expected));
  }

  /** As {@link #noneSoon}, by the lease files alone. */
  void noneOnDiskSoon() {
    awaitOnDisk(Set.of());
    onDiskExactly();
  }

  /** What a live host has, in a moment; nothing is said of the other one, which is dead. */
  @SafeVarargs
  final void soonOf(String host, Stream<Held>... expected) {
    counted = host;
    soon(expected);
  }

  /** Waits until the lease of a disk names the guest that has it: a moment after the grant. */
  void awaitNamed(String disk, String guest) {
    LibvirtLab.eventually(
        "the lease of " + disk + " names " + guest,
        SOON,
        () -> ask(new WhyCommand(), disk).text().contains("\"holder\": \"guest " + guest + "\""));
  }

  /** None of the watched disks is held. */
  void noneSoon() {
    soon();
  }

  @SafeVarargs
  private static Set<Held> together(Stream<Held>... expected) {
    Set<Held> all = new HashSet<>();
    for (Stream<Held> some : expected) {
      some.forEach(all::add);
    }
    return all;
  }

  private Set<Held> onDisk() {
    Set<Held> found = new HashSet<>();
    MemorySegment hosts = bytes(directory.resolve(LOCKSPACE));
    disks.forEach((name, disk) -> {
      Path file = directory.resolve(name);
      contentIfThere(file).ifPresent(lease -> found.addAll(holders(disk, name, lease, hosts)));
    });
    found.removeIf(held -> !counted.contains(held.host()));
    return found;
  }

  /** By docs/spec/algorithms.md 3.2 and 3.7; a file that is no lease fails the test. */
  private static List<Held> holders(
      String disk, String name, MemorySegment lease, MemorySegment hosts) {
    LeaderRecord leader = LeaderRecord.decode(lease, 0);
    if (leader.isCleared()) {
      return List.of(); // a cleanup is about to remove it
    }
    try {
      leader.verifyPaxos(Name.of(LOCKSPACE), Name.of(name), 0);
    } catch (LeaseException e) {
      throw new AssertionError("the lease of " + disk + ": " + e.detail(), e);
    }
    BallotArea area = new BallotArea(lease, Geometry.SECTOR_512, leader.numHosts());
    List<Held> found = new ArrayList<>();
    long owner = leader.ownerId();
    boolean givenBack = leader.writeId() != owner && area.dblock(owner).isReleased();
    if (!leader.isFree() && !givenBack && joined(hosts, owner, leader.ownerGeneration())) {
      found.add(new Held(disk, false, Held.hostOf(owner)));
    }
    area.sharedHosts()
        .hostIds()
        .filter(id -> joined(hosts, id, area.hostSector(id).mode().generation()))
        .forEach(id -> found.add(new Held(disk, true, Held.hostOf(id))));
    return found;
  }

  private static boolean joined(MemorySegment hosts, long hostId, long generation) {
    LeaderRecord host = DeltaSector.decode(hosts, Geometry.SECTOR_512.deltaOffset(hostId)).leader();
    return !host.isFree() && host.ownerGeneration() == generation;
  }

  private static Optional<MemorySegment> contentIfThere(Path file) {
    try {
      return Optional.of(MemorySegment.ofArray(Files.readAllBytes(file)));
    } catch (NoSuchFileException e) {
      return Optional.empty();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static MemorySegment bytes(Path file) {
    try {
      return MemorySegment.ofArray(Files.readAllBytes(file));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Others that run in the same lab have leases of their own there. */
  private Set<Held> inStatus() {
    Answer answer = ask(new StatusCommand());
    assertThat(answer.code()).as(answer.text()).isZero();
    Set<Held> found = new HashSet<>();
    List<MatchResult> leases = LEASE.matcher(answer.text()).results().toList();
    for (int i = 0; i < leases.size(); i++) {
      int end = i + 1 < leases.size() ? leases.get(i + 1).start() : answer.text().length();
      String disk = disks.get(leases.get(i).group(1));
      if (disk != null) {
        HOLDER
            .matcher(answer.text().substring(leases.get(i).end(), end))
            .results()
            .filter(holder -> holder.group(2).equals("true"))
            .map(holder -> held(disk, holder))
            .filter(held -> counted.contains(held.host()))
            .forEach(found::add);
      }
    }
    return found;
  }

  private static Held held(String disk, MatchResult holder) {
    return new Held(
        disk, holder.group(1).equals("shared"), Held.hostOf(Long.parseLong(holder.group(3))));
  }

  private record Answer(int code, String text) {}

  /** The command itself, without the price of a JVM. */
  private Answer ask(Subcommand command, String... operands) {
    ByteArrayOutputStream text = new ByteArrayOutputStream();
    PrintStream out = new PrintStream(text, true, StandardCharsets.UTF_8);
    List<String> arguments = new ArrayList<>(List.of("--lease-dir", directory.toString()));
    arguments.addAll(List.of("--no-wait", "--json"));
    arguments.addAll(List.of(operands));
    try {
      int code = CommandLines.run(command, arguments, new Terminal(out, System.err, false));
      return new Answer(code, text.toString(StandardCharsets.UTF_8));
    } catch (Failure e) {
      throw new AssertionError(e);
    }
  }
}
