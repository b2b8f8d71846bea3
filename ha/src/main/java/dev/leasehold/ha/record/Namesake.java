// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * A definition on this host that has the name of a recorded guest, but another UUID. A playbook
 * makes such a definition when it does not find a guest that has moved away. libvirt then refuses
 * the recorded guest on this host. {@link #kind} is the one rule for what happens to a namesake.
 *
 * @param guest the record of the guest whose name the definition has
 * @param uuid the UUID in the definition
 * @param disks all disks that the definition would write to, with or without a lease
 */
public record Namesake(
    GuestRecord guest,
    UUID uuid,
    Definition.Local definition,
    List<String> disks,
    boolean hasProcess,
    boolean hasSavedMemory) {
  private static final String REMOVE =
      "rename the other guest, or undefine it with --keep-nvram --keep-tpm";

  /** What a namesake is. All kinds but the first are left alone, and keep the guest away. */
  public enum Kind {
    /** The namesake has no data of its own, and is put aside when the guest arrives. */
    HARMLESS,
    /** The namesake has run on the guest's disks, so a person must choose between them. */
    HAS_RUN,
    /** The namesake has a disk that is not the guest's, or no disk at all. */
    OTHER_DISKS,
    /** libvirt has saved memory under the namesake's name. */
    SAVED_MEMORY,
    /**
     * The namesake has a process or a record of its own, or the recorded guest is deleted,
     * forgotten or bound to its host.
     */
    OTHER_GUEST
  }

  /**
   * Classifies this namesake. A guest is recorded before its CPUs run, so a namesake without a
   * recorded run has never run. Does no I/O.
   *
   * @param records any records, among which is that of the namesake if it has one
   */
  public Kind kind(List<GuestRecord> records) {
    Optional<GuestRecord> own =
        records.stream().filter(it -> it.uuid().equals(uuid) && it.hasRun()).findAny();
    // The paths of a guest that is bound to its host may lead to other disks on this host.
    if (!guest.isListed() || !guest.guest().hostBinding().isEmpty()) {
      return Kind.OTHER_GUEST;
    }
    if (own.filter(it -> it.isListed() && (writesTo(it, guest) || writesTo(guest, it)))
        .isPresent()) {
      return Kind.HAS_RUN;
    }
    // A playbook does not know of the disks and the snapshots that the guest has got since.
    if (disks.isEmpty() || !imagesOf(guest).containsAll(disks)) {
      return Kind.OTHER_DISKS;
    }
    if (hasSavedMemory) {
      return Kind.SAVED_MEMORY;
    }
    return hasProcess || own.isPresent() ? Kind.OTHER_GUEST : Kind.HARMLESS;
  }

  private static boolean writesTo(GuestRecord writer, GuestRecord other) {
    return !Collections.disjoint(disksOf(writer), imagesOf(other));
  }

  private static List<String> disksOf(GuestRecord record) {
    return Stream.concat(record.guest().disks().stream(), record.guest().unleasedDisks().stream())
        .toList();
  }

  private static List<String> imagesOf(GuestRecord record) {
    return Stream.concat(disksOf(record).stream(), record.guest().backingImages().stream())
        .toList();
  }

  /** Says why the guest cannot come to this host; empty if this namesake is harmless. */
  public Optional<FailoverObstacle> obstacle(List<GuestRecord> records) {
    return switch (kind(records)) {
      case HARMLESS -> Optional.empty();
      case HAS_RUN -> veto(", and has run on its disks", "run \"leasehold status\" on that host");
      case OTHER_DISKS -> veto(", but other disks", REMOVE);
      case SAVED_MEMORY ->
          veto(
              ", and saved memory",
              "if nobody needs that memory, discard it there with \"virsh managedsave-remove\"");
      case OTHER_GUEST -> veto("", REMOVE);
    };
  }

  private static Optional<FailoverObstacle> veto(String detail, String remedy) {
    return Optional.of(new FailoverObstacle("another guest here has its name" + detail, remedy));
  }

  /** Like {@link #obstacle}, but reads the namesake's record from the storage. */
  public Optional<FailoverObstacle> readObstacle(GuestRecords store) throws IOException {
    Optional<GuestRecord> own = store.record(uuid);
    return own.isEmpty() && store.hasFile(uuid)
        ? veto(", and a record that cannot be read", REMOVE)
        : obstacle(own.stream().toList());
  }

  /** Fails unless this namesake may be put aside now. Blocks on storage. */
  public void requireHarmless(GuestRecords store) throws IOException {
    Optional<FailoverObstacle> obstacle = readObstacle(store);
    if (obstacle.isPresent()) {
      throw new IOException(obstacle.get().message());
    }
  }

  /** Returns the line that tells an administrator that this namesake was put aside. */
  public String putAsideMessage() {
    return "guest %s is coming to this host, so its namesake with the UUID %s was put aside"
        .formatted(definition.name(), uuid);
  }

  /**
   * Returns the problems to report for the namesakes on a host. The failover check reports the
   * kinds that are mere obstacles.
   *
   * @param finder returns that host's namesake of a guest
   */
  public static List<Problem> problems(
      List<GuestRecord> records, String machine, Function<GuestRecord, Optional<Namesake>> finder) {
    List<Problem> found = new ArrayList<>();
    for (GuestRecord record : records) {
      if (livesElsewhere(record, machine)) {
        finder.apply(record).flatMap(it -> it.problem(records)).ifPresent(found::add);
      }
    }
    return found;
  }

  /**
   * Whether a guest lives on another host. On its own host only an administrator can have replaced
   * it, even if its record does not say yet that it was deleted.
   */
  public static boolean livesElsewhere(GuestRecord record, String machine) {
    return record.isListed() && record.hasRun() && !record.run().machine().equals(machine);
  }

  private Optional<Problem> problem(List<GuestRecord> records) {
    return switch (kind(records)) {
      case HARMLESS -> Optional.of(as(ProblemKind.NAMESAKE));
      case HAS_RUN -> Optional.of(as(ProblemKind.NAMESAKE_HAS_RUN));
      case OTHER_DISKS, SAVED_MEMORY, OTHER_GUEST -> Optional.empty();
    };
  }

  private Problem as(ProblemKind kind) {
    return kind.problem()
        .with(Problem.Field.GUEST, definition.name())
        .because(
            "its UUID is %s on host %s, and %s on this host"
                .formatted(guest.uuid(), guest.run().host(), uuid));
  }
}
