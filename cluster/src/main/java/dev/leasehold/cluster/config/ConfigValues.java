// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import dev.leasehold.linux.Account;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Checks the values of the configuration files, and fills in the defaults. */
final class ConfigValues {
  private static final int DEFAULT_IO_TIMEOUT = 10;
  private static final int DEFAULT_MIN_HOSTS = 14;

  /**
   * The form that a text value must have. An empty text always passes.
   *
   * @param longest the most bytes
   * @param pattern the regular expression that the text must match
   * @param expected the form in words, for messages
   */
  private record Form(int longest, String pattern, String expected) {}

  /**
   * The forms by key. A socket's path has at most 107 bytes. The path of a lease or lockspace has
   * at most 1023 bytes, including the file name that is appended to the directory.
   */
  private static final Map<Key, Form> FORMS =
      Map.of(
          Key.DISK_LEASE_DIR,
          new Form(1023 - 1 - 32, "/.*", "an absolute path of at most 990 bytes"),
          Key.HOST_NAME,
          new Form(47, "\\P{Cntrl}*", "at most 47 bytes without control characters"),
          Key.VIRTLOCKD_SOCKET,
          new Form(107, "/.*", "an absolute path of at most 107 bytes, or \"\" for none"),
          Key.SANLOCK_SOCKET,
          new Form(
              107,
              "/(.*/)?sanlock\\.sock",
              "an absolute path of at most 107 bytes that ends in /sanlock.sock, where clients"
                  + " expect it, or \"\" for none"),
          Key.MIGRATE_URI,
          new Form(Integer.MAX_VALUE, "[^-].*\\{host}.*", "a libvirt URI that contains {host}"),
          Key.WITNESS_LISTEN,
          new Form(
              Integer.MAX_VALUE,
              "([0-9.]+:|\\[[0-9a-fA-F:.]+\\]:)?[0-9]{1,5}",
              "\"PORT\", \"ADDRESS:PORT\" with an IP address, or \"\""),
          Key.METRICS_LISTEN,
          new Form(
              Integer.MAX_VALUE, "unix:/.+|.+:[0-9]{1,5}", "\"HOST:PORT\", \"unix:PATH\" or \"\""));

  private final Map<Key, ConfigFiles.Found> found;

  ConfigValues(Map<Key, ConfigFiles.Found> found) {
    this.found = new HashMap<>(found);
  }

  LeaseholdConfig config() throws ConfException {
    for (Map.Entry<Key, ConfigFiles.Found> one : found.entrySet()) {
      check(one.getKey(), one.getValue());
    }
    for (Map.Entry<Key, Form> one : FORMS.entrySet()) {
      Form form = one.getValue();
      String text = text(one.getKey()).orElse("");
      if (!text.isEmpty()
          && (text.getBytes(StandardCharsets.UTF_8).length > form.longest()
              || !Pattern.compile(form.pattern(), Pattern.DOTALL).matcher(text).matches())) {
        throw fault(one.getKey(), "\"" + text + "\": expected " + form.expected());
      }
    }
    boolean auto = flag(Key.AUTO_DISK_LEASES, true);
    int fire = number(Key.WATCHDOG_FIRE_TIMEOUT).orElse(60);
    return new LeaseholdConfig(
        auto,
        text(Key.DISK_LEASE_DIR)
            .map(path -> path.replaceAll("(?<=.)/+$", ""))
            .orElse(LeaseholdConfig.DEFAULT_DIRECTORY),
        set(Key.HOST_ID),
        flag(Key.REQUIRE_LEASE_FOR_DISKS, !auto),
        set(Key.IO_TIMEOUT).orElse(DEFAULT_IO_TIMEOUT),
        account(Key.USER, name -> Account.ofUser(name).map(Account::uid)),
        account(Key.GROUP, name -> Account.group(name).stream().boxed().findFirst()),
        LostLeaseAction.valueOf(enumName(Key.LOST_LEASE_ACTION, "poweroff")),
        gracePeriod(fire),
        WatchdogChoice.valueOf(enumName(Key.WATCHDOG, "auto")),
        text(Key.WATCHDOG_DEVICE).orElse(LeaseholdConfig.DEFAULT_WATCHDOG_DEVICE),
        fire,
        text(Key.HOST_NAME).filter(name -> !name.isEmpty()),
        number(Key.MIN_HOSTS).orElse(DEFAULT_MIN_HOSTS),
        served(Key.SANLOCK_SOCKET, "/run/sanlock/sanlock.sock"),
        served(Key.VIRTLOCKD_SOCKET, "/run/libvirt/virtlockd-sock"),
        text(Key.LIBVIRT_URI).orElse("qemu:///system"),
        text(Key.FENCE_COMMAND).filter(command -> !command.isBlank()),
        list(Key.FENCE_HOSTS),
        text(Key.NOTIFY_MAIL).filter(address -> !address.isEmpty()),
        text(Key.NOTIFY_COMMAND).filter(command -> !command.isBlank()),
        served(Key.METRICS_LISTEN, ""),
        list(Key.METRICS_NAMES),
        restarts(),
        list(Key.LOCAL_DIRECTORIES),
        outages(),
        maintenance());
  }

  private static void check(Key key, ConfigFiles.Found found) throws ConfException {
    ConfValue value = found.value();
    KeyType type = key.type();
    if (value.shown().contains("\uFFFD")) { // the replacement character
      throw new ConfException(
          found.place(), key.text() + " has text that is not UTF-8; save the file as UTF-8");
    }
    if (type.accepts().test(value)) {
      return;
    }
    // Only the values of libvirt's file can still be made plain here.
    ConfValue plain = type.plain(value);
    String remedy =
        plain.equals(value)
            ? "expected " + type.accepted()
            : "libvirt reads this file too, and needs a plain number: write " + plain.shown();
    String shown = key.isPrivate() ? "" : " = " + value.shown();
    throw new ConfException(found.place(), key.text() + shown + ": " + remedy);
  }

  private RestartPolicy restarts() {
    return new RestartPolicy(
        RestartPolicy.Scope.of(text(Key.RESTART_GUESTS).orElse("none")),
        list(Key.RESTART_FIRST),
        duration(Key.RESTART_WAIT, Duration.ZERO),
        number(Key.RESTART_RESERVE).orElse(RestartPolicy.DEFAULT.reserve()),
        number(Key.MEMORY_OVERCOMMIT).orElse(RestartPolicy.DEFAULT.overcommit()));
  }

  private MaintenanceSettings maintenance() {
    MaintenanceSettings defaultValue = MaintenanceSettings.DEFAULT;
    return new MaintenanceSettings(
        duration(Key.REBOOT_WAIT, defaultValue.rebootWait()),
        text(Key.MIGRATE_URI).filter(uri -> !uri.isEmpty()).orElse(defaultValue.migrateUri()),
        found.containsKey(Key.MIGRATE_OPTIONS)
            ? list(Key.MIGRATE_OPTIONS)
            : defaultValue.migrateOptions(),
        text(Key.MIGRATION_STREAM).equals(Optional.of("plain")));
  }

  private OutageSettings outages() {
    OutageSettings defaultValue = OutageSettings.DEFAULT;
    return new OutageSettings(
        duration(Key.OUTAGE_TOLERANCE, defaultValue.tolerance()),
        duration(Key.ISOLATION_TOLERANCE, defaultValue.isolation()),
        served(Key.WITNESS_LISTEN, defaultValue.listen().orElseThrow()));
  }

  private int gracePeriod(int fire) throws ConfException {
    int seconds = number(Key.GRACE_PERIOD).orElse(Math.min(40, fire));
    ConfigFiles.Found timeout = found.get(Key.WATCHDOG_FIRE_TIMEOUT);
    if (timeout == null || timeout.place().equals(ClusterSettings.SOURCE)) {
      return Math.min(seconds, fire); // The cluster's settings must not make this file invalid.
    }
    if (seconds > fire) {
      throw fault(
          Key.GRACE_PERIOD,
          "%s is longer than watchdog_fire_timeout, %s: the host would be reset first"
              .formatted(seconds, fire));
    }
    return seconds;
  }

  /** The address at which a socket or the metrics are served; empty if the key is set to "". */
  private Optional<String> served(Key key, String defaultValue) {
    return Optional.of(text(key).orElse(defaultValue)).filter(place -> !place.isEmpty());
  }

  private List<String> list(Key key) {
    return value(key, ConfValue.Items.class).flatMap(items -> items.texts().stream()).toList();
  }

  /**
   * Resolves a user or group as libvirt does: first as a name, then as a number. A leading "+"
   * forces a number.
   */
  private OptionalInt account(Key key, Function<String, Optional<Integer>> lookUp)
      throws ConfException {
    Optional<String> name = text(key);
    if (name.isEmpty()) {
      return OptionalInt.empty();
    }
    Optional<Integer> known = name.filter(text -> !text.startsWith("+")).flatMap(lookUp);
    try {
      int id = known.isPresent() ? known.get() : Integer.parseInt(name.get());
      if (id >= 0) {
        return OptionalInt.of(id);
      }
    } catch (NumberFormatException e) {
      // The fault is thrown below.
    }
    throw fault(
        key,
        "\"%s\": this host has no such %s; expected a name, \"+NUMBER\" or a number in quotes"
            .formatted(name.get(), key.text()));
  }

  private Duration duration(Key key, Duration defaultValue) {
    return Duration.ofSeconds(number(key).orElse((int) defaultValue.toSeconds()));
  }

  private boolean flag(Key key, boolean defaultValue) {
    return number(key).orElse(defaultValue ? 1 : 0) == 1;
  }

  /**
   * The value of a numeric key for which 0 selects the default; empty if the value is 0 or the key
   * is not set.
   */
  private OptionalInt set(Key key) {
    return number(key).orElse(0) == 0 ? OptionalInt.empty() : number(key);
  }

  private OptionalInt number(Key key) {
    return value(key, ConfValue.IntegerValue.class)
        .mapToInt(number -> (int) number.value())
        .findFirst();
  }

  private Optional<String> text(Key key) {
    return value(key, ConfValue.Text.class).map(ConfValue.Text::value).findFirst();
  }

  /** The key's value, or else {@code defaultValue}, in upper case: the name of an enum constant. */
  private String enumName(Key key, String defaultValue) {
    return text(key).orElse(defaultValue).toUpperCase(Locale.ROOT);
  }

  private <V extends ConfValue> Stream<V> value(Key key, Class<V> kind) {
    return Optional.ofNullable(found.get(key)).stream()
        .map(place -> place.value())
        .filter(kind::isInstance)
        .map(kind::cast);
  }

  private ConfException fault(Key key, String message) {
    ConfigFiles.Found place = found.get(key);
    if (place == null) {
      throw new IllegalStateException("the default of " + key + " is refused: " + message);
    }
    return new ConfException(place.place(), key.text() + " = " + message);
  }
}
