// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * The snapshots that {@code virsh snapshot-list} shows for a guest. Their data is in the images,
 * but libvirt keeps the list on one host, as a file for each snapshot. Immutable.
 *
 * @param snapshots in the order in which libvirt can take them: each one after its parent
 */
public record SnapshotList(List<Snapshot> snapshots) {
  /** XML cannot contain this character, so it separates the snapshots in {@link #toBytes}. */
  private static final String SEPARATOR = "\0";

  /** No record has room for more snapshots, and ordering them takes quadratic time. */
  private static final int MAX_SNAPSHOTS = 1000;

  /**
   * One snapshot.
   *
   * @param parent the name of its parent; empty if it has none
   * @param created when it was taken, in seconds since 1970
   * @param isCurrent whether the guest's present state descends directly from this snapshot
   * @param xml the {@code <domainsnapshot>}, for {@code virsh snapshot-create --redefine}
   */
  public record Snapshot(String name, String parent, long created, boolean isCurrent, String xml) {
    Snapshot withXml(String other) {
      return new Snapshot(name, parent, created, isCurrent, other);
    }

    /** This snapshot as a child of another one, or of none if that name is empty. */
    private Snapshot withParent(String other) {
      if (other.equals(parent)) {
        return this;
      }
      XmlElement root = XmlElement.parse(xml).orElseThrow();
      XmlElement parentsName = new XmlElement("name", Map.of(), other, List.of());
      XmlElement changed =
          root.withChildren(
              Stream.concat(
                  root.without("parent").children().stream(),
                  Stream.of(new XmlElement("parent", Map.of(), "", List.of(parentsName)))
                      .filter(_ -> !other.isEmpty())));
      return new Snapshot(name, other, created, isCurrent, changed.toXml());
    }

    private static Optional<Snapshot> parse(String xml) {
      return XmlElement.parse(xml)
          .filter(root -> root.name().equals("domainsnapshot"))
          .map(root ->
              new Snapshot(
                  root.textOf("name"),
                  root.textOf("parent", "name"),
                  HostNeeds.number(root.textOf("creationTime")),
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
   * Reads the snapshots in a directory. If they have more than {@code maxCharacters} together, or
   * are too many, only those are read that libvirt has written last.
   */
  public static SnapshotList read(Path directory, int maxCharacters) {
    Map<String, Instant> written = new TreeMap<>();
    for (String name : LibvirtFiles.names(directory)) {
      LibvirtFiles.written(directory, name).ifPresent(time -> written.put(name, time));
    }
    List<String> newest =
        written.entrySet().stream()
            .sorted(Map.Entry.<String, Instant>comparingByValue().reversed())
            .limit(MAX_SNAPSHOTS)
            .map(Map.Entry::getKey)
            .toList();
    Map<String, String> texts = new TreeMap<>();
    long sum = 0;
    for (String name : newest) {
      String xml = LibvirtFiles.read(directory, name).orElse("");
      sum += xml.length();
      if (sum > maxCharacters) {
        break;
      }
      texts.put(name, xml);
    }
    return of(texts.values().stream());
  }

  /**
   * Returns the current snapshot and the newest others, as far as they fit into {@code maxBytes}.
   * libvirt refuses a snapshot whose parent it lacks. So such a snapshot gets its nearest remaining
   * ancestor as its parent, as after {@code virsh snapshot-delete --metadata}.
   */
  public SnapshotList newest(int maxBytes) {
    Map<String, String> parents = new HashMap<>();
    snapshots.forEach(it -> parents.put(it.name(), it.parent()));
    // Of the snapshots of one second, a child is newer than its parent.
    List<Snapshot> byAge =
        snapshots.stream()
            .sorted(Comparator.comparing(Snapshot::isCurrent).thenComparingLong(Snapshot::created))
            .toList();
    Set<String> kept = new HashSet<>();
    long sum = 0;
    for (Snapshot snapshot : byAge.reversed()) {
      sum += sizeOf(snapshot);
      if (sum <= maxBytes) {
        kept.add(snapshot.name());
      }
    }
    List<Snapshot> fitting = new ArrayList<>();
    sum = 0;
    for (Snapshot snapshot : snapshots) {
      if (kept.contains(snapshot.name())) {
        String ancestor =
            Stream.iterate(snapshot.parent(), it -> parents.getOrDefault(it, ""))
                .limit(MAX_SNAPSHOTS)
                .filter(it -> it.isEmpty() || kept.contains(it))
                .findFirst()
                .orElse("");
        Snapshot adopted = snapshot.withParent(ancestor);
        // The name of the new parent may be longer, and a forged list may repeat a name.
        sum += sizeOf(adopted);
        if (sum > maxBytes) {
          break;
        }
        fitting.add(adopted);
      }
    }
    return new SnapshotList(fitting);
  }

  /** Returns the names of the snapshots, in their order. */
  public List<String> names() {
    return snapshots.stream().map(Snapshot::name).toList();
  }

  /** Whether this list has a snapshot, and not only another one of the same name. */
  public boolean has(Snapshot wanted) {
    return snapshots.stream()
        .anyMatch(it -> it.name().equals(wanted.name()) && it.created() == wanted.created());
  }

  /**
   * Adds the snapshots that were taken on a host while its libvirt lacked this list. They descend
   * from the current snapshot of this list. A new snapshot replaces an older snapshot of the same
   * name.
   *
   * @param arrival when the guest came to that host. Older snapshots that only that host lists are
   *     left from an earlier stay, and have been deleted since
   */
  public SnapshotList withTakenSince(Instant arrival, SnapshotList ofHost) {
    SnapshotList taken =
        new SnapshotList(
            ofHost.snapshots.stream()
                .filter(it -> !has(it) && it.created() >= arrival.getEpochSecond())
                .toList());
    if (taken.snapshots.isEmpty()) {
      return this;
    }
    String current =
        snapshots.stream().filter(Snapshot::isCurrent).map(Snapshot::name).findAny().orElse("");
    Map<String, Snapshot> all = new LinkedHashMap<>();
    for (Snapshot it : snapshots) {
      all.put(it.name(), new Snapshot(it.name(), it.parent(), it.created(), false, it.xml()));
    }
    for (Snapshot it : taken.snapshots) {
      Snapshot child = taken.names().contains(it.parent()) ? it : it.withParent(current);
      all.merge(it.name(), child, (namesake, _) -> it.withParent(namesake.parent()));
    }
    return new SnapshotList(List.copyOf(all.values()));
  }

  /**
   * Whether a part of an internal snapshot may lie in the file of the UEFI variables. A migration
   * carries only the present content of that file.
   */
  public boolean reachesIntoVariables() {
    return snapshots.stream()
        .flatMap(it -> XmlElement.parse(it.xml()).stream())
        .filter(root -> root.all("disks", "disk").anyMatch(it -> it.is("snapshot", "internal")))
        .flatMap(root -> root.all("domain", "os", "nvram"))
        .anyMatch(it -> it.is("format", "qcow2"));
  }

  private static int sizeOf(Snapshot snapshot) {
    return (snapshot.xml() + SEPARATOR).getBytes(StandardCharsets.UTF_8).length;
  }

  /** Returns these snapshots in the form that {@link #parse} takes. */
  public byte[] toBytes() {
    StringBuilder all = new StringBuilder();
    snapshots.forEach(snapshot -> all.append(snapshot.xml()).append(SEPARATOR));
    return all.toString().getBytes(StandardCharsets.UTF_8);
  }

  /** Parses the result of {@link #toBytes}, and leaves out whatever is no snapshot. */
  public static SnapshotList parse(byte[] bytes) {
    return of(
        Stream.of(new String(bytes, StandardCharsets.UTF_8).split(SEPARATOR, MAX_SNAPSHOTS + 1)));
  }

  private static SnapshotList of(Stream<String> texts) {
    List<Snapshot> waiting =
        new ArrayList<>(texts.flatMap(xml -> Snapshot.parse(xml).stream()).toList());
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
