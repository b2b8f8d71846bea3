// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.restart;

import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.ShellWord;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * What all hosts know of the last run of a guest. It does not say whether the guest runs: its
 * leases do. So a record that is out of date starts nothing, since its lease versions are old.
 *
 * @param leases those of its disks that it had for itself
 * @param restarts when it was started again, the last few times
 * @param starter who has found it lost and has begun to start it; it has not run since
 */
public record GuestRecord(
    Traits guest, Run run, List<Held> leases, List<Instant> restarts, Optional<Member> starter) {

  /** Copies the lists. */
  public GuestRecord {
    leases = List.copyOf(leases);
    restarts = List.copyOf(restarts);
  }

  /**
   * What its definition says.
   *
   * @param wanted whether {@code restart_guests} of its host wants it to be started again
   * @param memory MiB that it takes of a host's free memory
   * @param disks that it alone writes to
   * @param below the images that these are based on
   * @param bound what it has that no other host has; empty if there is nothing
   * @param digest of the definition that is kept with this record
   */
  public record Traits(
      UUID uuid,
      String name,
      boolean wanted,
      boolean autostart,
      long memory,
      List<String> disks,
      List<String> below,
      String bound,
      long digest) {}

  /**
   * Where it ran.
   *
   * @param machine the same at every boot of that host, and another one on each host
   * @param host its name for people
   * @param watchdog whether one resets that host before its leases are free
   * @param since when the guest came to that host
   * @param noted since when it has had these disks in this run
   */
  public record Run(
      String machine,
      String host,
      Member member,
      boolean watchdog,
      int pid,
      Instant since,
      Instant noted) {}

  /** The lease of a disk, in the version that the guest had. */
  public record Held(String name, String disk, long lver) {}

  /** Of the guest. */
  public UUID uuid() {
    return guest.uuid();
  }

  /** Whether definition and leases name the same disks: not so in a snapshot or a block job. */
  boolean isWhole() {
    return leases.stream()
        .map(Held::disk)
        .collect(Collectors.toSet())
        .equals(Set.copyOf(guest.disks()));
  }

  /** Whether that is its name, or its UUID. */
  public boolean isCalled(String name) {
    return guest.name().equals(name) || guest.uuid().toString().equals(name);
  }

  /**
   * Why this host's definition of the guest may not be started, if it would put older data in the
   * place of this run's. Blocks for as long as the disks' storage does.
   *
   * @param name of the guest here
   * @param disks that the definition writes to
   * @param below the images that these are based on
   */
  public Optional<String> refusal(String name, List<String> disks, List<String> below) {
    List<String> newer =
        newerThan(disks, below, GuestFiles.changed(GuestFiles.defined(name))).stream()
            .filter(disk -> !Files.notExists(Path.of(disk)))
            .toList();
    return newer.isEmpty()
        ? Optional.empty()
        : Optional.of(
            ("the definition of guest %s on this host is OLDER than its data: it ran last on host"
                 + " %s, with %s; take that definition: leasehold guests %4$s --xml | virsh define"
                 + " /dev/stdin; or, if this one is meant: leasehold guests %4$s --forget")
                .formatted(name, run.host(), String.join(", ", newer), ShellWord.of(guest.name())));
  }

  /**
   * The disks of this run that an older definition lacks. One that only has more or fewer disks is
   * not older.
   *
   * @param edited when it was changed last, if that is known: who changed it later has meant it
   */
  List<String> newerThan(List<String> disks, List<String> below, Optional<Instant> edited) {
    List<String> others = disks.stream().filter(disk -> !guest.disks().contains(disk)).toList();
    boolean isOlder =
        others.stream().anyMatch(guest.below()::contains)
            || (!others.isEmpty() && edited.filter(run.noted()::isAfter).isPresent());
    return guest.disks().stream()
        .filter(disk -> isOlder && !disks.contains(disk) && !below.contains(disk))
        .toList();
  }
}
