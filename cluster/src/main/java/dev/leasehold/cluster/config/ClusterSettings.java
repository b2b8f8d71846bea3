// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import dev.leasehold.cluster.fault.Mute;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.engine.outage.OutagePolicy;
import java.io.IOException;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * The settings that must be the same on all hosts. They are kept once, as a record in the lease
 * store, and override a host's own files (docs/reference/configuration.md). Each host keeps a copy,
 * from which its daemon starts: a daemon must be able to start while the storage hangs. Only what
 * {@code SealedSettings} has accepted may get into that copy.
 *
 * @param values the values by their keys, as a person writes them, without quotes
 * @param fireTimeoutBeforeFast the {@code watchdog_fire_timeout} in seconds that {@link
 *     #withIsolation} has replaced; empty if that key was unset
 * @param serial rises with each sealed change; 0 for settings that were never sealed
 * @param mutes the problems that root has muted, oldest first
 */
public record ClusterSettings(
    Map<Key, String> values, OptionalInt fireTimeoutBeforeFast, long serial, List<Mute> mutes) {
  /** The keys that a cluster can set. */
  public static final List<Key> KEYS =
      List.of(
          Key.IO_TIMEOUT,
          Key.WATCHDOG_FIRE_TIMEOUT,
          Key.RESTART_GUESTS,
          Key.REBOOT_WAIT,
          Key.OUTAGE_TOLERANCE,
          Key.ISOLATION_TOLERANCE,
          Key.RESTART_FIRST,
          Key.RESTART_WAIT,
          Key.MEMORY_OVERCOMMIT,
          Key.MIGRATION_STREAM,
          Key.NOTIFY_MAIL);

  /** The settings of a cluster that sets nothing. */
  public static final ClusterSettings NONE = new ClusterSettings(Map.of());

  /** The name of the record. */
  public static final String RECORD = "settings";

  /**
   * The topic of the records in which a host keeps, on its own disk, what it knows of its cluster.
   */
  public static final String MEMORY = "cluster";

  /** Where a value comes from, in messages that would otherwise name a file and a line. */
  static final String SOURCE = "the cluster's settings";

  /** The format of the record. */
  public static final RecordKind KIND = new RecordKind("settings", 1);

  private static final String SERIAL = "serial";
  private static final String MUTE = "mute";
  private static final String STORE_FIELD = "primary_store";
  private static final String BEFORE_FAST = "fire_timeout_before_fast_failover";

  /** The form of {@code restart_first}, which must fit into a record of a lease device. */
  private static final Pattern GUEST_NAMES = Pattern.compile("[^\\p{Cc}/]{0,800}");

  /** Copies the collections. */
  public ClusterSettings {
    values = Collections.unmodifiableMap(new TreeMap<>(values));
    mutes = List.copyOf(mutes);
  }

  /** Creates settings that remember no former watchdog timeout. */
  public ClusterSettings(Map<Key, String> values) {
    this(values, OptionalInt.empty(), 0, List.of());
  }

  /**
   * Reads the settings from the records of the lease store, without a check of their seal.
   *
   * @throws DamagedRecordException also if a value is not one that its key takes
   */
  public static ClusterSettings read(Records store) throws IOException {
    return store.read(RECORD, KIND, ClusterSettings::of).orElse(NONE);
  }

  /** Returns a configuration's value for each key that a cluster can set. */
  public static ClusterSettings allOf(LeaseholdConfig config) {
    Map<Key, String> all = new HashMap<>();
    all.put(Key.IO_TIMEOUT, Integer.toString(config.ioTimeout()));
    all.put(Key.WATCHDOG_FIRE_TIMEOUT, Integer.toString(config.watchdogFireTimeout()));
    all.put(Key.RESTART_GUESTS, config.restarts().guests().name().toLowerCase(Locale.ROOT));
    all.put(Key.REBOOT_WAIT, Long.toString(config.maintenance().rebootWait().toSeconds()));
    all.put(Key.OUTAGE_TOLERANCE, Long.toString(config.outages().tolerance().toSeconds()));
    all.put(Key.ISOLATION_TOLERANCE, Long.toString(config.outages().isolation().toSeconds()));
    all.put(Key.RESTART_FIRST, ListSyntax.GUESTS.format(config.restarts().first()));
    all.put(Key.RESTART_WAIT, Long.toString(config.restarts().groupWait().toSeconds()));
    all.put(Key.MEMORY_OVERCOMMIT, Integer.toString(config.restarts().overcommit()));
    all.put(Key.MIGRATION_STREAM, config.maintenance().isStreamPlain() ? "plain" : "encrypted");
    all.put(Key.NOTIFY_MAIL, config.notifyMail().orElse(""));
    return new ClusterSettings(all);
  }

  /** Parses the fields of a record, except for its mutes: see {@link #withMutesOf}. */
  public static ClusterSettings of(Fields fields) throws DamagedRecordException {
    ClusterSettings settings = NONE;
    try {
      for (Key key : KEYS) {
        settings = settings.with(key, fields.find(key.text()).map(it -> fromRecord(key, it)));
      }
      ClusterSettings former = NONE.with(Key.WATCHDOG_FIRE_TIMEOUT, fields.find(BEFORE_FAST));
      return new ClusterSettings(
          settings.values,
          former.fireTimeout(),
          fields.find(SERIAL, Long::parseLong).orElse(0L),
          List.of());
    } catch (ConfException e) {
      throw new DamagedRecordException(e.message());
    }
  }

  /**
   * Converts a value to its form in the record. Spaces separate the names of {@code restart_first}
   * there, so a space inside a name is stored as a slash, which libvirt allows in no name. Version
   * 0.7.0 passes that form on unchanged, whereas it would drop commas.
   */
  private static String forRecord(Key key, String value) {
    if (key != Key.RESTART_FIRST) {
      return value;
    }
    return ListSyntax.GUESTS.parse(value).stream()
        .map(name -> name.replace(' ', '/'))
        .collect(Collectors.joining(" "));
  }

  /** The reverse of {@link #forRecord}. */
  private static String fromRecord(Key key, String value) {
    return key == Key.RESTART_FIRST ? value.replace(' ', ',').replace('/', ' ') + "," : value;
  }

  /** Replaces the settings in the records of the lease store, without a seal. */
  public void write(Records store) throws IOException {
    store.replace(RECORD, KIND.encode(fields()));
  }

  /** Returns the fields of the record. */
  public Fields fields() {
    Fields fields = new Fields();
    values.forEach((key, value) -> fields.put(key.text(), forRecord(key, value)));
    fireTimeoutBeforeFast.ifPresent(seconds -> fields.put(BEFORE_FAST, seconds));
    mutes.forEach(mute -> fields.put(MUTE, mute.text()));
    return serial == 0 ? fields : fields.put(SERIAL, serial);
  }

  /**
   * Reads this host's copy of the settings; {@link #NONE} if the copy is missing, is damaged, or
   * belongs to a cluster with another lease store.
   */
  public static ClusterSettings remembered(Records memory, String store) {
    try {
      return readCopy(memory, store);
    } catch (IOException e) {
      return NONE; // The daemon rewrites the copy, or reports why it cannot.
    }
  }

  /** Like {@link #remembered}, but fails if the copy is damaged or cannot be read. */
  public static ClusterSettings readCopy(Records memory, String store) throws IOException {
    Optional<Fields> copy =
        memory.read(RECORD, KIND).filter(it -> it.all(STORE_FIELD).contains(store));
    return copy.isEmpty() ? NONE : of(copy.get()).withMutesOf(copy.get());
  }

  /** Saves these settings as this host's copy, from which its next daemon starts. */
  public void remember(Records memory, String store) throws IOException {
    if (!equals(remembered(memory, store))) {
      memory.replace(RECORD, KIND.encode(fields().put(STORE_FIELD, store)));
    }
  }

  /** Returns these settings with another serial number. */
  public ClusterSettings withSerial(long number) {
    return new ClusterSettings(values, fireTimeoutBeforeFast, number, mutes);
  }

  /** Returns these settings with other mutes. */
  public ClusterSettings withMutes(List<Mute> others) {
    return new ClusterSettings(values, fireTimeoutBeforeFast, serial, others);
  }

  /** Returns these settings with the mutes of a record, which must be known to be authentic. */
  public ClusterSettings withMutesOf(Fields record) {
    return withMutes(record.all(MUTE).stream().map(Mute::parse).flatMap(Optional::stream).toList());
  }

  /**
   * Describes each value that differs from earlier settings, as in "reboot_wait is 60 instead of
   * 300".
   */
  public Map<Key, String> changesFrom(ClusterSettings earlier) {
    Map<Key, String> changes = new TreeMap<>();
    for (Key key : KEYS) {
      if (!Objects.equals(values.get(key), earlier.values.get(key))) {
        String before = earlier.values.getOrDefault(key, "unset");
        String now = values.getOrDefault(key, "unset");
        changes.put(key, "%s is %s instead of %s".formatted(key.text(), now, before));
      }
    }
    return changes;
  }

  /** The cluster's {@code restart_guests}, if it sets one. */
  public Optional<String> restartGuests() {
    return Optional.ofNullable(values.get(Key.RESTART_GUESTS));
  }

  /** The cluster's {@code notify_mail}, if it sets one. */
  public Optional<String> notifyMail() {
    return Optional.ofNullable(values.get(Key.NOTIFY_MAIL));
  }

  /** Whether these settings make the hosts take part in failover. */
  public boolean switchesHaOn() {
    return !restartGuests().orElse("none").equals("none");
  }

  /** Returns these settings with the value that other settings have for a key. */
  public ClusterSettings withValueOf(Key key, ClusterSettings other) {
    Map<Key, String> next = new HashMap<>(values);
    next.compute(key, (_, _) -> other.values.get(key));
    return new ClusterSettings(next, fireTimeoutBeforeFast, 0, mutes);
  }

  /**
   * These settings with one value changed.
   *
   * @param value empty to unset the key
   * @throws ConfException if the key does not take that value
   */
  public ClusterSettings with(Key key, Optional<String> value) throws ConfException {
    Map<Key, String> next = new HashMap<>(values);
    next.remove(key);
    if (value.isPresent()) {
      ConfValue parsed = parsed(key, value.get());
      if (!key.type().accepts().test(parsed)) {
        throw new ConfException(
            SOURCE, key.text() + " = " + parsed.shown() + ": expected " + key.type().accepted());
      }
      next.put(key, normalized(parsed));
    }
    return new ClusterSettings(
        next,
        key == Key.WATCHDOG_FIRE_TIMEOUT ? OptionalInt.empty() : fireTimeoutBeforeFast,
        0,
        mutes);
  }

  /**
   * These settings with another {@code isolation_tolerance}, and with the watchdog timeout that
   * suits it. A fast failover shortens that timeout, and its end restores the former one, unless
   * somebody has set the timeout in between.
   *
   * @param value empty to unset the key
   * @throws ConfException if the key does not take that value
   */
  public ClusterSettings withIsolation(Optional<String> value) throws ConfException {
    ClusterSettings next = with(Key.ISOLATION_TOLERANCE, value);
    int fast = OutageSettings.FAST_FIRE_TIMEOUT;
    int now = fireTimeout().orElse(Integer.MAX_VALUE);
    boolean isShortened = failsOverFast() && now == fast;
    if (next.failsOverFast() == isShortened) {
      return next;
    }
    if (isShortened) {
      return next.with(
          Key.WATCHDOG_FIRE_TIMEOUT,
          fireTimeoutBeforeFast.stream().mapToObj(Integer::toString).findAny());
    }
    String shorter = Integer.toString(Math.min(now, fast));
    return new ClusterSettings(
        next.with(Key.WATCHDOG_FIRE_TIMEOUT, Optional.of(shorter)).values, fireTimeout(), 0, mutes);
  }

  /** Whether the cluster sets an {@code isolation_tolerance} that means a fast failover. */
  public boolean failsOverFast() {
    return OutagePolicy.isFast(isolation());
  }

  /** The cluster's {@code isolation_tolerance}; zero if it is unset. */
  public Duration isolation() {
    return Duration.ofSeconds(number(Key.ISOLATION_TOLERANCE).orElse(0));
  }

  /**
   * Converts a valid value to the form in which hosts publish it, so that the two can be compared.
   */
  private static String normalized(ConfValue parsed) throws ConfException {
    return switch (parsed) {
      case ConfValue.IntegerValue(long number, boolean _) -> Long.toString(number);
      case ConfValue.Text(String text) -> text;
      case ConfValue.Items names -> guestNames(names.texts());
    };
  }

  private static String guestNames(List<String> names) throws ConfException {
    if (!GUEST_NAMES.matcher(String.join(" ", names)).matches()) {
      throw new ConfException(
          SOURCE,
          "restart_first: expected at most 800 characters, without control characters and"
              + " slashes; * in a name stands for any text");
    }
    return ListSyntax.GUESTS.format(names);
  }

  static ConfValue parsed(Key key, String value) {
    return key.type().plain(new ConfValue.Text(value));
  }

  /** The cluster's {@code watchdog_fire_timeout} in seconds, if it sets one. */
  public OptionalInt fireTimeout() {
    return number(Key.WATCHDOG_FIRE_TIMEOUT);
  }

  /** The cluster's {@code io_timeout} in seconds; empty if it is unset, or 0 for the usual one. */
  public OptionalInt ioTimeout() {
    return number(Key.IO_TIMEOUT).stream().filter(seconds -> seconds > 0).findFirst();
  }

  private OptionalInt number(Key key) {
    String value = values.get(key);
    return value == null ? OptionalInt.empty() : OptionalInt.of(Integer.parseInt(value));
  }
}
