// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import dev.leasehold.cluster.config.ConfFile.Syntax;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.Records;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * The merged contents of {@code leasehold.conf} and {@code qemu-sanlock.conf}: a key that the first
 * does not set is looked up in the second. The files are read once, and each value keeps its file
 * and line.
 */
public final class ConfigFiles {
  /** The path of {@code leasehold.conf}. */
  public static final Path LEASEHOLD =
      Path.of(System.getenv().getOrDefault("LEASEHOLD_CONF", "/etc/leasehold/leasehold.conf"));

  /** The directory with libvirt's configuration and guests; tests use another one. */
  public static final Path LIBVIRT =
      Path.of(System.getenv().getOrDefault("LEASEHOLD_LIBVIRT_DIR", "/etc/libvirt"));

  /** The directory in which libvirt records its running guests. */
  public static final Path RUNNING_GUESTS =
      System.getenv().containsKey("LEASEHOLD_LIBVIRT_DIR")
          ? LIBVIRT.resolve("running")
          : Path.of("/run/libvirt/qemu");

  /** The directory in which libvirt keeps a log for each guest. */
  public static final Path GUEST_LOGS =
      RUNNING_GUESTS.startsWith(LIBVIRT)
          ? LIBVIRT.resolve("log")
          : Path.of("/var/log/libvirt/qemu");

  /** The path of {@code qemu-sanlock.conf}, the file of libvirt's sanlock plugin. */
  public static final Path QEMU_SANLOCK = LIBVIRT.resolve("qemu-sanlock.conf");

  /**
   * A value, and where it was set.
   *
   * @param place {@code FILE:LINE}, or {@link ClusterSettings#SOURCE}
   */
  record Found(String place, ConfValue value) {}

  private final Map<Key, Found> found = new EnumMap<>(Key.class);
  private final List<String> remarks = new ArrayList<>();
  private final LeaseholdConfig config;

  /**
   * The same files without the cluster's settings; empty if this object does not include such
   * settings.
   */
  private final Optional<ConfigFiles> alone;

  /** Copies {@code files}, and lets the cluster's settings override their values. */
  private ConfigFiles(ConfigFiles files, ClusterSettings cluster) {
    alone = Optional.of(files);
    found.putAll(files.found);
    remarks.addAll(files.remarks);
    cluster.values().forEach(this::override);
    LeaseholdConfig merged = files.config;
    try {
      merged = new ConfigValues(found).config();
    } catch (ConfException e) {
      found.clear();
      found.putAll(files.found);
      remarks.add("the cluster's settings are ignored on this host: " + e.message());
    }
    config = merged;
  }

  private void override(Key key, String text) {
    ConfValue value = ClusterSettings.parsed(key, text);
    Found own = found.put(key, new Found(ClusterSettings.SOURCE, value));
    if (own != null && !own.value().equals(value)) {
      remarks.add(
          "%s: %s is ignored: the cluster has set it to %s (leasehold settings); remove the line"
              .formatted(own.place(), key.text(), text));
    }
  }

  /** Merges the files. The {@code ignored} keys have their defaults in {@link #config}. */
  private ConfigFiles(
      Optional<ConfFile> commands, ConfFile ours, ConfFile original, Set<Key> ignored)
      throws ConfException {
    alone = Optional.empty();
    if (commands.isPresent()) {
      takeCommands(commands.get());
    }
    take(ours, false);
    take(original, true);
    Map<Key, Found> used = new HashMap<>(found);
    used.keySet().removeAll(ignored);
    config = new ConfigValues(used).config();
  }

  /**
   * Reads Leasehold's file, the plugin's file, and the {@link #privateFileOf private file} if this
   * user may read it. Each may be missing.
   *
   * @throws ConfException with the file, the line, the key and the accepted values
   */
  public static ConfigFiles read(Path ours, Path original) throws ConfException {
    return read(ours, ConfFile.readOwnOrEmpty(ours), original);
  }

  /**
   * Reads the other files. The private file must be read after {@code ours}, or a command that
   * {@link PrivateCommands} moves right now could be missed in both.
   */
  private static ConfigFiles read(Path path, ConfFile ours, Path original) throws ConfException {
    Path commands = privateFileOf(path);
    return new ConfigFiles(
        Files.isReadable(commands) ? ConfFile.read(commands, Syntax.LEASEHOLD) : Optional.empty(),
        ours,
        ConfFile.readOrEmpty(original),
        Set.of());
  }

  /** Returns the file of a configuration that has the commands, which may contain secrets. */
  public static Path privateFileOf(Path ours) {
    return PrivateDirectory.find(ours, privateNameOf(ours));
  }

  /** Returns the name of the {@linkplain #privateFileOf private file} of a configuration. */
  public static String privateNameOf(Path ours) {
    return ours.getFileName() + ".private";
  }

  /** Like {@link #read}, but Leasehold's file must exist, because the user has named it. */
  public static ConfigFiles readNamed(Path ours, Path original) throws ConfException {
    ConfFile file =
        ConfFile.read(ours, Syntax.LEASEHOLD)
            .orElseThrow(() -> new ConfException(ours.toString(), "there is no such file"));
    return read(ours, file, original);
  }

  /** Reads the files at their default paths. */
  public static ConfigFiles readUsual() throws ConfException {
    return read(LEASEHOLD, QEMU_SANLOCK);
  }

  /**
   * Like {@link #readUsual}, but {@link #config} lacks the {@code user} and {@code group} of new
   * files, and the commands in the private file. A command that creates no file need not wait for a
   * name service, which may hang in an incident.
   */
  public static ConfigFiles readUsualWithoutOwner() throws ConfException {
    return new ConfigFiles(
        Optional.empty(),
        ConfFile.readOwnOrEmpty(LEASEHOLD),
        ConfFile.readOrEmpty(QEMU_SANLOCK),
        Set.of(Key.USER, Key.GROUP));
  }

  /** Merges files that were already parsed. */
  public static ConfigFiles of(ConfFile ours, ConfFile original) throws ConfException {
    return new ConfigFiles(Optional.empty(), ours, original, Set.of());
  }

  /**
   * Returns these files, overridden by this host's copy of the cluster's settings.
   *
   * @param state this host's local state directory
   */
  public ConfigFiles withClusterSettings(Path state) {
    return withClusterSettings(
        RecordDirectory.readableByAll(state.resolve(ClusterSettings.MEMORY)));
  }

  /**
   * Like {@link #withClusterSettings(Path)}, but reads this host's copy of the settings from {@code
   * memory}.
   */
  public ConfigFiles withClusterSettings(Records memory) {
    return new ConfigFiles(this, ClusterSettings.remembered(memory, config.diskLeaseDir()));
  }

  /** Returns the values of the files alone, without the cluster's settings that override them. */
  public ConfigFiles withoutClusterSettings() {
    return alone.orElse(this);
  }

  /** The configuration that the files describe. */
  public LeaseholdConfig config() {
    return config;
  }

  /** Whether any key is set: files of nothing but comments configure nothing. */
  public boolean setAnything() {
    return !found.isEmpty();
  }

  /** Returns a sentence for each thing in the files that is odd but not an error. */
  public List<String> remarks() {
    return List.copyOf(remarks);
  }

  /**
   * Returns where a key was set: {@code FILE:LINE}, or the words "the cluster's settings". The
   * result is empty if the key has its default.
   */
  public Optional<String> place(Key key) {
    return Optional.ofNullable(found.get(key)).map(Found::place);
  }

  /**
   * Adds the private file. It may set only the commands, because all users must agree on every
   * other key.
   */
  private void takeCommands(ConfFile file) throws ConfException {
    take(file, false);
    for (Map.Entry<Key, Found> entry : found.entrySet()) {
      if (!entry.getKey().isPrivate()) {
        throw new ConfException(
            entry.getValue().place(), entry.getKey().text() + " belongs in leasehold.conf");
      }
    }
  }

  /**
   * Adds the settings of one file. Mistakes in Leasehold's file are errors. In libvirt's file, what
   * libvirt tolerates is only remarked on: libvirt uses the first of several assignments, and a
   * later version may know keys that we do not.
   */
  private void take(ConfFile file, boolean original) throws ConfException {
    Map<String, Integer> lines = new HashMap<>();
    for (ConfFile.Setting setting : file.settings()) {
      String name = setting.key();
      String place = file.name() + ":" + setting.line();
      Integer before = lines.putIfAbsent(name, setting.line());
      Optional<Key> key = Key.of(name).filter(known -> !original || known.ofTheOriginal());
      if (before != null && !original) {
        throw new ConfException(
            place, name + " is set already in line " + before + "; remove one of the two");
      } else if (before != null) {
        remarks.add(place + ": " + name + " is ignored: the key is set already in line " + before);
      } else if (key.isPresent() && found.containsKey(key.get())) {
        remarks.add(
            place + ": " + name + " is ignored: " + place(key.get()).orElse("") + " overrides it");
      } else if (key.isPresent()) {
        // libvirt's file must mean to us only what it means to libvirt.
        ConfValue value = original ? setting.value() : key.get().type().plain(setting.value());
        found.put(key.get(), new Found(place, value));
      } else if (Key.REMOVED.containsKey(name)) {
        remarks.add(place + ": " + Key.REMOVED.get(name) + "; remove the line");
      } else if (!original) {
        throw new ConfException(place, unknown(name, false));
      } else if (name.equals(Key.OBSOLETE)) {
        remarks.add(place + ": " + name + " is obsolete and has no effect; remove the line");
      } else if (!Key.OF_THE_PLUGIN.contains(name)) {
        remarks.add(place + ": it has no effect here: " + unknown(name, true));
      }
    }
  }

  /** The message for an unknown key, which suggests the nearest key or lists all of them. */
  private static String unknown(String text, boolean original) {
    Optional<String> file = Key.of(text).map(Key::file);
    if (file.isPresent()) {
      return "the key " + text + " belongs in " + file.get() + ": libvirt's plugin has no such key";
    }
    List<String> keys =
        Arrays.stream(Key.values())
            .filter(key -> !original || key.ofTheOriginal())
            .map(Key::text)
            .toList();
    return "unknown key "
        + text
        + Nearest.of(text, keys)
            .map(key -> "; did you mean " + key + "?")
            .orElseGet(() -> "; the keys are " + String.join(", ", keys));
  }
}
