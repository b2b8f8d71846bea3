// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.files;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.cluster.store.HistoryArea;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.zip.DeflaterOutputStream;
import java.util.zip.InflaterInputStream;

/**
 * The events of all hosts in the lease store, compressed and sealed with the cluster key
 * (docs/spec/history.md). Each host writes only its own part. The history is for people: it can be
 * outdated or incomplete, so no decision may read it. The methods block on storage.
 *
 * @param cluster the identity of the store's lockspace
 */
public record SealedHistory(HistoryArea area, ClusterKey key, UUID cluster) {

  /** The name of the event that marks a gap. No daemon logs or notifies it. */
  public static final String GAP = "history_gap";

  private static final RecordKind KIND = new RecordKind("history", 1);

  /** The most characters of a part's events. */
  private static final int MAX_CHARS = EventFile.MAX_CHARS * 3 / 8;

  /**
   * The events of one host.
   *
   * @param written when the part was published, by that host's clock
   * @param lines as in the {@link EventFile}, oldest first
   */
  public record Part(String host, Instant written, List<String> lines) {
    /** Returns the events that this version understands. */
    public List<DaemonEvent> events() {
      return lines.stream().flatMap(line -> EventFile.event(line).stream()).toList();
    }
  }

  /** Returns the id of a host's part. It follows from the name, because host ids change hands. */
  public static UUID idOf(String host) {
    return UUID.nameUUIDFromBytes(host.getBytes(StandardCharsets.UTF_8));
  }

  /** Returns the mark for events that are missing. */
  public static DaemonEvent gap(Instant at, String message) {
    return new DaemonEvent(at, GAP, "-", Map.of(DaemonEvent.QUIET, "gap"), message);
  }

  /**
   * Reads a part; empty if there is none.
   *
   * @throws DamagedRecordException if it was not sealed for this id and cluster with a known key
   */
  public Optional<Part> read(UUID id) throws IOException {
    Optional<byte[]> sealed = area.read(id);
    return sealed.isEmpty() ? Optional.empty() : Optional.of(open(id, sealed.get()));
  }

  private Part open(UUID id, byte[] sealed) throws IOException {
    byte[] packed = key.open(contextOf(id), sealed);
    try (InputStream in = new InflaterInputStream(new ByteArrayInputStream(packed))) {
      Fields fields = KIND.decode(in.readNBytes(4 * MAX_CHARS));
      return new Part(
          fields.text("host"), fields.get("written", StoredTime::parse), fields.all("event"));
    }
  }

  /**
   * Adds to a host's part the events that it lacks, and drops the oldest ones that do not fit.
   * Writes nothing if the part is complete and has the present keys.
   *
   * @param own the lines of the events that the host still has, oldest first; at least one
   * @return the record as it is stored now
   */
  public byte[] publish(String host, List<String> own, Instant now) throws IOException {
    UUID id = idOf(host);
    List<String> lines = own.stream().distinct().toList();
    try {
      Optional<byte[]> stored = area.read(id);
      if (stored.isPresent()) {
        Part before = open(id, stored.get());
        lines = continued(before, own);
        if (lines.equals(before.lines()) && ClusterKey.idsIn(stored.get()).equals(key.ids())) {
          return stored.get();
        }
      }
    } catch (DamagedRecordException e) {
      // The part is forged, or its key is gone. The host's own events replace it.
    }
    byte[] sealed = sealNewest(host, lines, now);
    area.replace(id, sealed);
    return sealed;
  }

  /** Joins the lines by their order and not by their times, because a clock can be set back. */
  private static List<String> continued(Part before, List<String> own) {
    Set<String> all = new LinkedHashSet<>(before.lines());
    List<String> rest = own.stream().dropWhile(line -> !all.contains(line)).toList();
    if (rest.isEmpty()) {
      String message =
          "events of host %s may be missing here: it was reinstalled, or could not publish them"
              .formatted(before.host());
      all.add(EventFile.line(gap(before.written(), message)));
    }
    all.addAll(rest.isEmpty() ? own : rest);
    return List.copyOf(all);
  }

  private byte[] sealNewest(String host, List<String> lines, Instant now) throws IOException {
    for (int count = lines.size(); ; count = count * 7 / 8) {
      List<String> kept = new ArrayList<>(lines.subList(lines.size() - count, lines.size()));
      if (count < lines.size()) {
        String dropped = lines.get(lines.size() - count - 1);
        Instant at = EventFile.event(dropped).map(DaemonEvent::at).orElse(now);
        String message = "earlier events of host " + host + " are no longer in the lease store";
        kept.addFirst(EventFile.line(gap(at, message)));
      }
      if (kept.stream().mapToInt(String::length).sum() <= MAX_CHARS) {
        ByteArrayOutputStream packed = new ByteArrayOutputStream();
        try (OutputStream out = new DeflaterOutputStream(packed)) {
          out.write(
              KIND.encode(
                  new Fields().put("host", host).put("written", now).putAll("event", kept)));
        }
        byte[] sealed = key.seal(contextOf(idOf(host)), packed.toByteArray());
        if (count == 0 || sealed.length <= area.maxBytes()) {
          return sealed;
        }
      }
    }
  }

  private byte[] contextOf(UUID id) {
    return ("leasehold history " + cluster + " " + id).getBytes(StandardCharsets.UTF_8);
  }
}
