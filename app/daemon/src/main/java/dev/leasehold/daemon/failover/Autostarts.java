// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.guests.domain.LibvirtFiles;
import dev.leasehold.guests.failover.Restarter.AtBoot;
import dev.leasehold.guests.leases.Guest;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Lets libvirt do its autostart, but refuses the guests that have moved to another host, and those
 * that the rules of failover restart. libvirt answers nobody until its autostart has ended, so a
 * start that arrives before libvirt's first answer is an autostart.
 *
 * <p>libvirt tries each guest once, and waits only briefly for the storage here. The guests that it
 * has failed to start are tried once more by {@link #catchUp}, which reports a failure.
 * Thread-safe.
 */
final class Autostarts {
  /**
   * How long libvirt's whole autostart waits until this host has joined its stores. A join usually
   * takes two io timeouts, and systemd gives libvirt 90 s to start.
   */
  static final Duration WAIT = Duration.ofSeconds(45);

  /**
   * libvirt answers nobody during its autostart. For this long, that silence is not reported as a
   * fault.
   */
  private static final Duration LONGEST = Duration.ofMinutes(10);

  /** libvirt creates a file of this name among its status files when it begins its autostart. */
  private static final String MARKER = "autostarted";

  private static final String ALWAYS = ".xml";
  private static final String ONCE = ".xml.once";

  /** The port through which the autostart reaches the cluster and libvirt. */
  interface Site {
    /** Returns the time of a clock that never jumps, in nanoseconds. */
    long nanos();

    /** Whether libvirt has answered this daemon at least once. */
    boolean hasLibvirtAnswered();

    /** Ranks a guest as {@code restart_first} does; the lowest rank is started first. */
    int rank(String guest);

    /** Decides what to do with a defined guest, and reports it if the guest has moved. */
    AtBoot judge(String guest) throws IOException;

    /**
     * Starts a guest unless it has a process, and reports a failure.
     *
     * @return false if libvirt cannot be called now, or if the daemon is ending
     */
    boolean start(String guest);
  }

  private final Site site;
  private final Path file;
  private final Path links;
  private final long createdAt;

  /**
   * The names of libvirt's autostart links whose guests have neither run nor been refused for good.
   */
  private final Set<String> pending = new ConcurrentSkipListSet<>();

  /** The processes of libvirt's autostart. */
  private final Set<Guest> admitted = ConcurrentHashMap.newKeySet();

  private volatile Optional<String> caughtUp = Optional.empty();
  private volatile Optional<Long> firstAskedAt = Optional.empty();

  /**
   * Notes the guests that libvirt is going to autostart, if it has not run since the boot.
   *
   * @param file keeps that list for the next daemon, in a directory that is empty after a boot
   * @param links libvirt's directory of autostart links
   * @param running libvirt's directory of status files
   */
  Autostarts(Site site, Path file, Path links, Path running) throws IOException {
    this.site = site;
    this.file = file;
    this.links = links;
    this.createdAt = site.nanos();
    if (Files.exists(file)) {
      Files.readAllLines(file).stream().filter(Autostarts::isLink).forEach(pending::add);
    } else if (LibvirtFiles.changed(running, MARKER).isEmpty()) {
      pending.addAll(linksIn(links));
    }
    save();
  }

  /** The directory is part of libvirt's configuration, which only root can write. */
  private static List<String> linksIn(Path directory) throws IOException {
    try (Stream<Path> links = Files.list(directory)) {
      return links
          .map(link -> String.valueOf(link.getFileName()))
          .filter(Autostarts::isLink)
          .toList();
    } catch (NoSuchFileException e) {
      return List.of();
    }
  }

  private static boolean isLink(String name) {
    return name.endsWith(ALWAYS) || name.endsWith(ONCE);
  }

  private static String guestOf(String link) {
    return link.substring(0, link.length() - (link.endsWith(ONCE) ? ONCE : ALWAYS).length());
  }

  private synchronized void save() {
    String lines = pending.stream().map(link -> link + "\n").collect(Collectors.joining());
    try {
      AtomicFile.replace(file, lines.getBytes(StandardCharsets.UTF_8), 0600);
    } catch (IOException e) {
      // Only the next daemon needs the file, and a full /run must not end the failover.
    }
  }

  private boolean isPending(String guest) {
    return Stream.of(ALWAYS, ONCE).anyMatch(suffix -> pending.contains(guest + suffix));
  }

  /** Notes that a guest is about to run, so that it is not started again if it ends soon. */
  void hasRun(String guest) {
    forget(guest);
  }

  private void forget(String guest) {
    if (pending.removeAll(Set.of(guest + ALWAYS, guest + ONCE))) {
      save();
    }
  }

  /** See {@link dev.leasehold.guests.leases.DiskLeases.Witness#admits}. Blocks on storage. */
  boolean admits(Guest guest) throws LeaseFailure {
    String name = guest.name();
    if (!isPending(name) || site.hasLibvirtAnswered()) {
      if (!isAutostart(guest)) {
        forget(name); // A person or a failover has taken charge of the guest.
      }
      return true;
    }
    long askedAt = firstAskedAt.orElseGet(site::nanos);
    firstAskedAt = Optional.of(askedAt);
    AtBoot verdict;
    try {
      verdict = site.judge(name);
    } catch (IOException e) {
      verdict = AtBoot.LATER; // If the fault lasts, catchUp() reports it.
    }
    if (verdict == AtBoot.STARTS) {
      admitted.add(guest);
      return true;
    }
    if (verdict != AtBoot.LATER) {
      forget(name);
    }
    if (verdict == AtBoot.LATER && site.nanos() - askedAt < WAIT.toNanos()) {
      return false;
    }
    throw LeaseFailure.unavailable(
        "the autostart of guest %s is refused, because %s; see \"leasehold guests\""
            .formatted(name, causeOf(verdict)));
  }

  private static String causeOf(AtBoot verdict) {
    return switch (verdict) {
      case MOVED -> "this host is not known to be the last one that has run it";
      case LOST -> "it has HA, so Leasehold restarts it";
      default -> "its last host is not known yet; Leasehold starts it once that is known";
    };
  }

  /** Whether a process is that of an autostart, by libvirt or by {@link #catchUp}. */
  boolean isAutostart(Guest guest) {
    return admitted.contains(guest) || caughtUp.equals(Optional.of(guest.name()));
  }

  /**
   * Whether libvirt may be busy with its autostart, so that it is no fault if it does not answer.
   */
  boolean mayBeUnderWay() {
    return !site.hasLibvirtAnswered()
        && (firstAskedAt.isPresent() || !pending.isEmpty())
        && site.nanos() - firstAskedAt.orElse(createdAt) < LONGEST.toNanos();
  }

  /**
   * Starts the guests that libvirt's autostart has left, each once. A guest whose record or leases
   * cannot be read waits, and does not hold up the others.
   *
   * @return whether a guest still waits
   */
  boolean catchUp() throws IOException {
    Optional<IOException> fault = Optional.empty();
    List<String> due =
        pending.stream()
            .filter(_ -> site.hasLibvirtAnswered())
            .sorted(Comparator.comparingInt(link -> site.rank(guestOf(link))))
            .toList();
    for (String link : due) {
      // libvirt removes the link of "autostart --once" even if the start has failed.
      boolean isOnce = link.endsWith(ONCE);
      String name = guestOf(link);
      try {
        boolean isWanted = isPending(name) && (isOnce || Files.exists(links.resolve(link)));
        if (!isWanted || catchUp(name)) {
          forget(name);
        }
      } catch (IOException | RuntimeException e) {
        fault = Optional.of(new IOException("guest " + name + ": " + Reason.of(e), e));
      }
    }
    if (fault.isPresent()) {
      throw fault.get();
    }
    return !pending.isEmpty();
  }

  /** Returns whether the guest needs no further attempt. */
  private boolean catchUp(String guest) throws IOException {
    AtBoot verdict = site.judge(guest);
    if (verdict != AtBoot.STARTS) {
      return verdict != AtBoot.LATER;
    }
    caughtUp = Optional.of(guest);
    try {
      return site.start(guest);
    } finally {
      caughtUp = Optional.empty();
    }
  }
}
