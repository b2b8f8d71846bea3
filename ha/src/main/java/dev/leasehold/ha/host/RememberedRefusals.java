// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.libvirt.domain.DomainXml;
import dev.leasehold.libvirt.domain.HostNeeds;
import dev.leasehold.storage.Reason;
import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * The definitions that this host's libvirt has refused for a cause that will recur, the last one of
 * each guest. Such a refusal is a doubt of the failover check until the definition or this host's
 * libvirt changes, or the guest has run here (docs/decisions/0116-a-forecast-warns.md). Blocks on
 * the system disk. Thread-safe.
 */
public final class RememberedRefusals {
  private static final RecordKind KIND = new RecordKind("refusal", 1);

  /**
   * One refusal.
   *
   * @param circumstances a digest of all that must stay the same for the refusal to recur
   */
  private record Refusal(String objection, UUID circumstances, Instant at) {}

  private final Records records;
  private final Function<byte[], String> circumstances;
  private final Consumer<String> warn;
  private final Map<UUID, Refusal> refusals = new ConcurrentHashMap<>();

  /** The guests whose refusals the check has not seen yet. */
  private final Set<UUID> unchecked = ConcurrentHashMap.newKeySet();

  /**
   * Reads the refusals that earlier daemons have kept.
   *
   * @param circumstances see {@link #onThisHost}
   * @param warn is told if the records cannot be read or written
   */
  public RememberedRefusals(
      Records records, Function<byte[], String> circumstances, Consumer<String> warn) {
    this.records = records;
    this.circumstances = circumstances;
    this.warn = warn;
    try {
      for (String name : records.names("")) {
        records
            .read(name, KIND, RememberedRefusals::parse)
            .ifPresent(it -> refusals.put(UUID.fromString(name), it));
      }
    } catch (IOException | IllegalArgumentException e) {
      warn.accept("libvirt's earlier refusals of guests cannot be read: " + Reason.of(e));
    }
  }

  private static Refusal parse(Fields fields) throws DamagedRecordException {
    return new Refusal(
        fields.text("objection"),
        fields.get("circumstances", UUID::fromString),
        fields.get("at", StoredTime::parse));
  }

  /** Describes a definition, and the versions of the files of this host that interpret it. */
  public static String onThisHost(byte[] definition) {
    String xml = DomainXml.parse(definition).map(DomainXml::lastingParts).orElse("");
    String emulator = HostNeeds.parse(xml).map(it -> it.emulation().emulator()).orElse("");
    String settings = ConfigFiles.LIBVIRT.resolve("qemu.conf").toString();
    return xml
        + Stream.of(emulator, settings, "/usr/sbin/libvirtd", "/usr/sbin/virtqemud")
            .map(file -> new File(file).lastModified())
            .toList();
  }

  private UUID digestOf(byte[] definition) {
    return UUID.nameUUIDFromBytes(circumstances.apply(definition).getBytes(StandardCharsets.UTF_8));
  }

  /** Remembers that libvirt has just refused a definition. */
  public void remember(UUID guest, byte[] definition, String objection, Instant now) {
    UUID digest = digestOf(definition);
    unchecked.add(guest);
    refusals.put(guest, new Refusal(objection, digest, now));
    try {
      Fields fields = new Fields().put("objection", objection).put("circumstances", digest);
      records.save(guest.toString(), KIND, fields.put("at", now));
    } catch (IOException e) {
      warn.accept(Reason.of(e));
    }
  }

  /** Forgets the refusal of a guest whose recorded run is on this host, if that run came later. */
  public void noteOwnRun(GuestRecord guest) {
    Refusal refusal = refusals.get(guest.uuid());
    if (refusal != null && guest.run().disksSince().isAfter(refusal.at())) {
      forget(guest.uuid());
    }
  }

  private void forget(UUID guest) {
    refusals.remove(guest);
    try {
      records.remove(guest.toString());
    } catch (IOException e) {
      warn.accept(records.describe(guest.toString()) + " cannot be removed: " + Reason.of(e));
    }
  }

  /**
   * Completes the check's finding about a guest of another host. A new refusal is forgotten if the
   * check has a doubt of its own, because the check also notices when that cause is mended.
   */
  public Optional<FailoverObstacle> orRefusal(
      Optional<FailoverObstacle> found, RecordWithArchive guest) {
    UUID uuid = guest.record().uuid();
    Refusal refusal = refusals.get(uuid);
    if (refusal == null) {
      return found;
    }
    if (unchecked.remove(uuid) && found.filter(FailoverObstacle::isDoubt).isPresent()) {
      forget(uuid);
    }
    if (found.isPresent() || !recurs(refusal, guest.archive())) {
      return found;
    }
    return Optional.of(
        new FailoverObstacle(
                "libvirt has refused it before (" + refusal.objection() + ")",
                "mend the guest's definition and restart the guest; or mend that host, and migrate"
                    + " or start the guest there once")
            .asDoubt());
  }

  private boolean recurs(Refusal refusal, GuestArchive archive) {
    try {
      for (String part : List.of(GuestArchive.RUNNING, GuestArchive.DEFINED)) {
        if (archive.xml(part).map(this::digestOf).equals(Optional.of(refusal.circumstances()))) {
          return true;
        }
      }
    } catch (IOException e) {
      // The check has a veto against a guest whose archive is damaged.
    }
    return false;
  }
}
