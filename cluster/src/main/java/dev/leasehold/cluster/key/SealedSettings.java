// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.key;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.Records;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;

/**
 * The {@link ClusterSettings} in the lease store, as one host believes and writes them. A host that
 * has the cluster key obeys only a record that is sealed with it, and that is newer than its own
 * copy. The seal is a further field, so hosts without the key can read the record.
 *
 * <p>The methods block on storage.
 *
 * @param key empty if this host has no cluster key
 */
public record SealedSettings(Records records, Optional<ClusterKey> key) {
  private static final String KEY_ID = "key";
  private static final String SEAL = "seal";

  /** Reads this host's cluster key, if it has one. */
  @FunctionalInterface
  public interface KeySource {
    /** Returns the key as it is now. */
    Optional<ClusterKey> read() throws ClusterKeyException;
  }

  /**
   * What a host takes of the record.
   *
   * @param refusal what the host ignores, why, and what to do
   */
  public record Accepted(ClusterSettings settings, Optional<String> refusal) {}

  /** Opens the settings with the key in a file, which need not exist. */
  public static SealedSettings of(Records records, Path keyFile) throws ClusterKeyException {
    return new SealedSettings(records, ClusterKey.find(keyFile));
  }

  /** Returns the ids of the keys with which the record claims to be sealed. They may be forged. */
  public static List<String> claimedKeyIds(Records records) throws IOException {
    return read(records).map(it -> it.all(KEY_ID)).orElse(List.of()).stream()
        .filter(it -> it.matches("[0-9a-f]{16}"))
        .toList();
  }

  /** Reads the record, which may be forged. */
  public static Optional<Fields> read(Records records) throws IOException {
    return records.read(ClusterSettings.RECORD, ClusterSettings.KIND);
  }

  /** Decides which settings a host has from now on, if it has had {@code copy} so far. */
  public Accepted acceptedOver(ClusterSettings copy) throws IOException {
    return acceptedOver(copy, read(records));
  }

  /** Like {@link #acceptedOver(ClusterSettings)}, for a record that was just {@link #read}. */
  public Accepted acceptedOver(ClusterSettings copy, Optional<Fields> record) throws IOException {
    if (record.isEmpty()) {
      return new Accepted(copy, Optional.empty());
    }
    ClusterSettings found = ClusterSettings.of(record.get());
    if (key.isEmpty()) {
      return withoutKey(found.withSerial(0), copy);
    }
    boolean isSealed = isAuthentic(record.get(), key.get());
    // The mutes are read only from a record that is accepted, so they are not compared.
    boolean isCopied = found.equals(copy.withMutes(List.of()));
    if (isSealed && (isCopied || found.serial() > copy.serial())) {
      return new Accepted(found.withMutesOf(record.get()), Optional.empty());
    }
    if (found.values().equals(copy.values()) && (isSealed || record.get().all(SEAL).isEmpty())) {
      return new Accepted(copy, Optional.empty());
    }
    String changes = String.join(", ", found.changesFrom(copy).values());
    return new Accepted(
        copy,
        Optional.of(
            "this host ignores the cluster's settings in %s%s, because they are %s. Check \"leasehold key\", and find out who has written them. To replace them, set any value on a host whose settings are right: leasehold settings KEY VALUE"
                .formatted(
                    records.describe(ClusterSettings.RECORD),
                    changes.isEmpty() ? "" : " (" + changes + ")",
                    isSealed
                        ? "older than those that it has seen"
                        : "not sealed with its cluster key")));
  }

  /**
   * Accepts all settings but a value that switches HA on, and a change of the mail address or of
   * the encryption of migrations. Only root may set those, and a host without the key cannot tell
   * who has written the record.
   */
  private static Accepted withoutKey(ClusterSettings found, ClusterSettings copy) {
    ClusterSettings taken =
        found.withValueOf(Key.NOTIFY_MAIL, copy).withValueOf(Key.MIGRATION_STREAM, copy);
    if (found.switchesHaOn()) {
      taken = taken.withValueOf(Key.RESTART_GUESTS, copy);
    }
    List<String> ignored =
        found.changesFrom(taken).keySet().stream()
            .map(it -> "%s = \"%s\"".formatted(it.text(), found.values().getOrDefault(it, "")))
            .toList();
    if (ignored.isEmpty()) {
      return new Accepted(found.equals(copy.withSerial(0)) ? copy : found, Optional.empty());
    }
    return new Accepted(
        taken,
        Optional.of(
            "this host ignores the cluster's %s, because this host has no cluster key. Bring it from a host that has it: %s"
                .formatted(String.join(" and ", ignored), ClusterKey.FETCH)));
  }

  /**
   * Seals a record that has no seal, if it says what this host obeys anyway. Such a record was
   * written before the cluster had a key.
   */
  public void sealIfEqual(ClusterSettings copy, Optional<Fields> record) throws IOException {
    if (key.isPresent()
        && !copy.equals(ClusterSettings.NONE)
        && record.isPresent()
        && record.get().all(SEAL).isEmpty()
        && ClusterSettings.of(record.get()).values().equals(copy.values())) {
      restore(copy);
    }
  }

  /**
   * Writes the settings that root has chosen, as the successor of those that they were derived
   * from, and returns them.
   */
  public ClusterSettings change(ClusterSettings before, ClusterSettings after, Instant now)
      throws IOException {
    // The clock orders the changes of two hosts that have not seen each other's.
    ClusterSettings next =
        after.withSerial(key.isEmpty() ? 0 : Math.max(before.serial() + 1, now.toEpochMilli()));
    restore(next);
    return next;
  }

  /**
   * Writes settings that this host has accepted earlier. A host that knows newer ones refuses them.
   */
  public void restore(ClusterSettings settings) throws IOException {
    Fields fields =
        settings.withSerial(key.isEmpty() ? 0 : Math.max(1, settings.serial())).fields();
    retiredValue().ifPresent(value -> fields.put(Key.RETIRED, value));
    if (key.isPresent()) {
      fields.putAll(KEY_ID, key.get().ids());
      fields.put(SEAL, HexFormat.of().formatHex(key.get().messageTags().of(sealedPart(fields))));
    }
    records.replace(ClusterSettings.RECORD, ClusterSettings.KIND.encode(fields));
  }

  /**
   * Reads the value of {@link Key#RETIRED}, which a new record must keep: without it, hosts of
   * version 0.7.0 would stop taking the second lease of each disk.
   */
  private Optional<String> retiredValue() throws IOException {
    try {
      return read(records)
          .filter(record -> key.isEmpty() || isAuthentic(record, key.get()))
          .flatMap(record -> record.find(Key.RETIRED))
          .filter(List.of("path", "canonical", "device")::contains);
    } catch (DamagedRecordException e) {
      return Optional.empty();
    }
  }

  private static boolean isAuthentic(Fields record, ClusterKey key) {
    String seal = String.join("", record.all(SEAL));
    return seal.matches("[0-9a-f]{%d}".formatted(2 * MessageTags.BYTES))
        && key.messageTags().areAuthentic(sealedPart(record), HexFormat.of().parseHex(seal));
  }

  /**
   * Returns the bytes that the seal covers: all other fields, also those that only a later version
   * knows.
   */
  private static byte[] sealedPart(Fields record) {
    Fields rest = new Fields();
    record.keys().stream()
        .filter(it -> !it.equals(SEAL))
        .forEach(it -> rest.putAll(it, record.all(it)));
    return ClusterSettings.KIND.encode(rest);
  }
}
