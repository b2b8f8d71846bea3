// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.domain;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * The snapshots that {@code virsh snapshot-list} shows for a guest. Their data is in the images,
 * but libvirt keeps the list on one host, as a file for each snapshot. Immutable.
 *
 * @param snapshots in the order in which libvirt can take them: each one after its parent
 */
public record SnapshotList(List<Snapshot> snapshots) {
  /** XML cannot contain this character, so it separates the snapshots in {@link #bytes}. */
  private static final String SEPARATOR = "\0";

  /** No record has room for more snapshots, and ordering them takes quadratic time. */
  private static final int MOST_SNAPSHOTS = 1000;

  /**
   * One snapshot.
   *
   * @param parent the name of its parent; empty if it has none
   * @param isCurrent whether the guest's present state descends directly from this snapshot
   * @param xml the {@code <domainsnapshot>}, for {@code virsh snapshot-create --redefine}
   */
  public record Snapshot(String name, String parent, boolean isCurrent, String xml) {
    Snapshot withXml(String other) {
      return new Snapshot(name, parent, isCurrent, other);
    }

    private static Optional<Snapshot> parse(String xml) {
      return XmlElement.parse(xml)
          .filter(root -> root.name().equals("domainsnapshot"))
          .map(
              root ->
                  new Snapshot(
                      root.textOf("name"),
                      root.textOf("parent", "name"),
                      root.textOf("active").strip().equals("1"),
                      xml));
    }
  }

  /** Copies the list. */
  public SnapshotList {
    snapshots = List.copyOf(snapshots);
  }

  /** Returns libvirt's directory for the snapshots of a guest, whether it exists or not. */
  public static Path directoryOf(String guest) {
    return Path.of("/var/lib/libvirt/qemu/snapshot", guest);
  }

  /**
   * Returns the snapshot files of a directory in the form that {@link #parse} takes. The result is
   * empty if there are none, or if they have more than {@code mostBytes} together.
   */
  public static Optional<byte[]> bytes(Path directory, int mostBytes) {
    StringBuilder all = new StringBuilder();
    for (String name : LibvirtFiles.names(directory)) {
      LibvirtFiles.read(directory, name).ifPresent(xml -> all.append(xml).append(SEPARATOR));
      if (all.length() > mostBytes) {
        return Optional.empty();
      }
    }
    return Optional.of(all.toString().getBytes(StandardCharsets.UTF_8))
        .filter(bytes -> bytes.length > 0 && bytes.length <= mostBytes);
  }

  /** Returns these snapshots in the form that {@link #parse} takes. */
  public byte[] toBytes() {
    StringBuilder all = new StringBuilder();
    snapshots.forEach(snapshot -> all.append(snapshot.xml()).append(SEPARATOR));
    return all.toString().getBytes(StandardCharsets.UTF_8);
  }

  /** Parses the result of {@link #bytes}, and leaves out whatever is no snapshot. */
  public static SnapshotList parse(byte[] bytes) {
    List<Snapshot> waiting = new ArrayList<>();
    for (String xml :
        new String(bytes, StandardCharsets.UTF_8).split(SEPARATOR, MOST_SNAPSHOTS + 1)) {
      Snapshot.parse(xml).ifPresent(waiting::add);
    }
    List<Snapshot> ordered = new ArrayList<>();
    Set<String> unplaced = new HashSet<>(waiting.stream().map(Snapshot::name).toList());
    while (!waiting.isEmpty()) {
      // If the parents form a cycle, any snapshot is taken, and libvirt refuses those whose
      // parents it lacks.
      Snapshot next =
          waiting.stream()
              .min(Comparator.comparing(snapshot -> unplaced.contains(snapshot.parent())))
              .orElseThrow();
      waiting.remove(next);
      unplaced.remove(next.name());
      ordered.add(next);
    }
    return new SnapshotList(ordered);
  }
}
