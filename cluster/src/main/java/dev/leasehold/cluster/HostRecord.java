// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.key.SshKeys;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * What a member publishes about itself in the store that it has joined. The record outlives the
 * membership and even the lockspace, so {@link #isOf} says whether it belongs to a delta lease.
 *
 * @param member the host id and the generation with which the host has joined this store
 * @param owner the owner name in the member's delta lease; a record without it belongs to no delta
 *     lease
 * @param name the display name of the host
 * @param fireTimeout the watchdog fire timeout in seconds: the current one, or the one that the
 *     next daemon will use if that is longer. Other hosts use it to decide when this host is dead
 * @param settings the values with which its daemon was started
 * @param dead the hosts that it has found dead, in a store with Leasehold's format
 * @param isRun whether the member is no daemon, but a {@code leasehold run}, a program with the
 *     library, or another command. Such a record serves only to decide when members are dead
 */
public record HostRecord(
    Member member,
    Optional<String> owner,
    String name,
    HostFacts facts,
    int fireTimeout,
    ClusterSettings settings,
    List<ExpiredRenewal> dead,
    boolean isRun) {

  /**
   * The least fire timeout that is assumed of a member without a record, in seconds. Such a member
   * may run sanlock, and need not know the settings of any other machine.
   */
  public static final int UNPUBLISHED_FIRE_TIMEOUT = Timing.DEFAULT.watchdogFire();

  /** The key of a run's generation, which tells its record from that of a daemon. */
  private static final String RUN_GENERATION = "run_generation";

  private static final String PREFIX = "host-";
  private static final RecordKind KIND = new RecordKind("host", 1);
  private static final int MAX_FIRE_TIMEOUT = 3600;

  /** The most characters of a value. The longest legitimate value is a host name. */
  private static final int MAX_VALUE_LENGTH = 255;

  /**
   * The most characters of a setting that are published. A record with a longer value than {@link
   * #MAX_VALUE_LENGTH} would count as damaged, and its timeout would be ignored.
   */
  private static final int MAX_SETTING_LENGTH = 120;

  /** Keeps only as many dead hosts, and as much of each setting, as are published. */
  public HostRecord {
    Map<Key, String> values = new HashMap<>(settings.values());
    values.replaceAll((_, value) -> published(value));
    settings = new ClusterSettings(values);
    dead = dead.stream().limit(ExpiredRenewal.MAX_PUBLISHED).toList();
  }

  /**
   * Reads the record of the daemon that has, or last had, a host id.
   *
   * @return empty if there is none, as for a run or a host with sanlock's daemon, or if it is
   *     damaged
   * @throws IOException if the storage fails
   */
  public static Optional<HostRecord> read(Records records, long hostId) throws IOException {
    return readOfAnyMember(records, hostId).filter(record -> !record.isRun());
  }

  /**
   * Reads the record of the daemon that has this delta lease; empty if it has published none.
   *
   * @throws IOException if the storage fails
   */
  public static Optional<HostRecord> readFor(Records records, LeaderRecord lease)
      throws IOException {
    return read(records, lease.ownerId())
        .filter(record -> record.isOf(lease.ownerGeneration(), lease.resourceName()));
  }

  /** Like {@link #read}, but also returns the record of a run. */
  static Optional<HostRecord> readOfAnyMember(Records records, long hostId) throws IOException {
    try {
      return readForTakeover(records, hostId);
    } catch (DamagedRecordException e) {
      return Optional.empty();
    }
  }

  /**
   * Reads the record that says for how long to wait for a member; empty if there is none.
   *
   * @throws DamagedRecordException if it is damaged or has an unknown version. Such a record must
   *     not count as missing, because it may have had a longer timeout than a missing one stands
   *     for
   */
  static Optional<HostRecord> readForTakeover(Records records, long hostId) throws IOException {
    try {
      return records.read(nameOf(hostId), KIND, fields -> of(hostId, fields));
    } catch (DamagedRecordException e) {
      if (RetiredHosts.markedGeneration(records, hostId).isPresent()) {
        return Optional.empty();
      }
      throw e;
    }
  }

  /** The intact records of all daemons that have ever been in a store. */
  public static List<HostRecord> readAll(Records records) throws IOException {
    List<HostRecord> all = new ArrayList<>();
    for (String name : records.names(PREFIX)) {
      String hostId = name.substring(PREFIX.length());
      if (hostId.matches("[1-9][0-9]{0,3}")) {
        read(records, Long.parseLong(hostId)).ifPresent(all::add);
      }
    }
    return all;
  }

  private static HostRecord of(long hostId, Fields fields) throws DamagedRecordException {
    for (String key : fields.keys()) {
      if (fields.all(key).stream().anyMatch(value -> value.length() > MAX_VALUE_LENGTH)) {
        throw new DamagedRecordException("one of its values is too long");
      }
    }
    Map<Key, String> settings = new HashMap<>();
    for (Key key : ClusterSettings.KEYS) {
      fields.find(key.text()).ifPresent(value -> settings.put(key, value));
    }
    boolean isRun = fields.find(RUN_GENERATION).isPresent();
    return new HostRecord(
        new Member(
            hostId, fields.get(isRun ? RUN_GENERATION : "generation", Long::parseUnsignedLong)),
        fields.find("owner"),
        fields.text("name"),
        new HostFacts(
            fields.text("version"),
            fields.get("watchdog", Boolean::parseBoolean),
            fields.get("room", Long::parseLong),
            fields.all("address"),
            fields.find("unprotected", Boolean::parseBoolean).orElse(false),
            fields.find("network_leases", Boolean::parseBoolean).orElse(false),
            HostSetup.in(fields),
            fields.all("key"),
            SshKeys.parse(fields.all("ssh"))),
        Math.clamp(fields.get("fire_timeout", Integer::parseInt), 0, MAX_FIRE_TIMEOUT),
        new ClusterSettings(settings),
        fields.all("dead", ExpiredRenewal::parse),
        isRun);
  }

  void write(Records records) throws IOException {
    String generation = Long.toUnsignedString(member.generation());
    Fields fields =
        new Fields()
            .put(isRun ? RUN_GENERATION : "generation", generation)
            .put("name", name)
            .put("version", facts.version())
            .put("watchdog", facts.hasWatchdog())
            .put("room", facts.room())
            .putAll("address", facts.addresses())
            .putAll("key", facts.keys())
            .put("fire_timeout", fireTimeout)
            .putAll("dead", dead.stream().map(ExpiredRenewal::text).toList());
    owner.ifPresent(it -> fields.put("owner", it));
    if (facts.isUnprotected()) {
      fields.put("unprotected", true);
    }
    if (facts.leasesNetworkDisks()) {
      fields.put("network_leases", true);
    }
    facts.ssh().ifPresent(ssh -> fields.putAll("ssh", ssh.values()));
    facts.setup().ifPresent(setup -> setup.addTo(fields));
    settings.values().forEach((key, value) -> fields.put(key.text(), value));
    records.replace(nameOf(member.hostId()), KIND.encode(fields));
  }

  private static String published(String setting) {
    return setting.codePointCount(0, setting.length()) <= MAX_SETTING_LENGTH
        ? setting
        : setting.substring(0, setting.offsetByCodePoints(0, MAX_SETTING_LENGTH));
  }

  /** Whether the host obeys this value of a setting of the cluster. */
  public boolean appliesSetting(Key key, String value) {
    return published(value).equals(settings.values().get(key));
  }

  /**
   * Whether this record belongs to the delta lease of its host id, as far as the record tells.
   * Generations begin again in a lockspace that is created anew, so the owner name must be the
   * same, too. Fencing replaces that name.
   */
  boolean isOf(long generation, Name ownerName) {
    return member.generation() == generation
        && (hasOwner(ownerName) || HostNames.fencer(ownerName).isPresent());
  }

  private boolean hasOwner(Name ownerName) {
    return owner.equals(Optional.of(ownerName.toString()));
  }

  /**
   * The fire timeout to assume of a member, in seconds. A record shortens that time only if it has
   * the member's generation and owner name.
   *
   * @param record the record of the member's host id, which a former member may have left
   * @param generation the generation in the member's delta lease
   * @param ownerName the name in the member's delta lease
   * @param unpublished what to assume if the member has published none, if that is longer than
   *     {@link #UNPUBLISHED_FIRE_TIMEOUT}
   */
  static int fireTimeoutOf(
      Optional<HostRecord> record, long generation, Name ownerName, int unpublished) {
    int stored = record.map(HostRecord::fireTimeout).orElse(0);
    return record
            .filter(it -> it.member().generation() == generation && it.hasOwner(ownerName))
            .isPresent()
        ? stored
        : Math.max(stored, Math.max(unpublished, UNPUBLISHED_FIRE_TIMEOUT));
  }

  /** Whether the host's daemon was started with {@code restart_guests}. */
  public boolean hasFailover() {
    return settings.switchesHaOn();
  }

  static String nameOf(long hostId) {
    return PREFIX + hostId;
  }

  /** This record without the host's room for guests, which changes with each start. */
  HostRecord withoutRoom() {
    return new HostRecord(
        member,
        owner,
        name,
        new HostFacts(
            facts.version(),
            facts.hasWatchdog(),
            0,
            facts.addresses(),
            facts.isUnprotected(),
            facts.leasesNetworkDisks(),
            facts.setup(),
            facts.keys(),
            facts.ssh()),
        fireTimeout,
        settings,
        dead,
        isRun);
  }
}
