// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.libvirt;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.SshKeys;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.files.EventName;
import dev.leasehold.linux.SystemProgram;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Collectors;

/**
 * Gives this host an ssh key for migrations, and lets the other members of the cluster log in with
 * theirs (docs/decisions/0120-ssh-keys-for-migrations.md). This class only reads root's files.
 * {@link SshKeys#PROGRAM} changes them, outside the daemon's sandbox. One thread may change things,
 * and any thread may call {@link #published}.
 */
final class SshAccess {
  private static final String PROGRAM = "/usr/bin/" + SshKeys.PROGRAM;

  /** The beginning of each of our lines in {@code authorized_keys}, as the program knows it too. */
  private static final String MARK = "restrict,command=\"" + PROGRAM + " serve ";

  /**
   * The file whose time says when the logins were last found up to date. The forced command refuses
   * all logins if that was five minutes ago, or before the last boot.
   */
  private static final String CHECKED = "ssh-logins-checked";

  private static final Duration RESEAL_AFTER = SshKeys.LIFETIME.dividedBy(6);

  private final String host;
  private final Path rootsDirectory;
  private final Path sshdDirectory;
  private final Path runtimeDirectory;
  private final SystemProgram program;
  private final EventLog events;
  private volatile Optional<SshKeys> published = Optional.empty();
  private List<String> sealedWith = List.of();

  /**
   * Creates the access of a host.
   *
   * @param program runs {@link SshKeys#PROGRAM} with the arguments that it gets
   */
  SshAccess(
      String host,
      Path rootsDirectory,
      Path sshdDirectory,
      Path runtimeDirectory,
      SystemProgram program,
      EventLog events) {
    this.host = host;
    this.rootsDirectory = rootsDirectory;
    this.sshdDirectory = sshdDirectory;
    this.runtimeDirectory = runtimeDirectory;
    this.program = program;
    this.events = events;
  }

  /** Creates the access of the real host. */
  static SshAccess here(String host, EventLog events) {
    SystemProgram outsideSandbox =
        arguments -> {
          List<String> command =
              new ArrayList<>(List.of("systemd-run", "--quiet", "--wait", "--collect", PROGRAM));
          command.addAll(List.of(arguments));
          return SystemProgram.within(60).run(command.toArray(String[]::new));
        };
    Path home = Path.of(System.getProperty("user.home"));
    return new SshAccess(
        host,
        home.resolve(".ssh"),
        Path.of("/etc/ssh"),
        Path.of("/run/leasehold"),
        outsideSandbox,
        events);
  }

  /** The keys for this host's record; empty until it has some. Does not block. */
  Optional<SshKeys> published() {
    return published;
  }

  /** Removes this host's key and the logins of the other hosts, if it has any. */
  void end() throws IOException {
    if (Files.exists(ours("")) || !admitted().isEmpty()) {
      run("forget", List.of());
    }
  }

  /**
   * Brings this host's key, and what it knows of the other hosts, up to date.
   *
   * @param members what the records of the members say, which may be forged; empty if they have not
   *     been read yet. The other hosts then keep their logins for a while, as across a restart of
   *     the daemon
   */
  void update(ClusterKey key, Optional<List<SshKeys>> members, Instant now) throws IOException {
    String loginKey = loginKey(key.ids().getFirst());
    SshKeys own = publish(key, loginKey, published.map(SshKeys::admitted).orElse(""), now);
    if (members.isEmpty()) {
      return;
    }
    // The host keys of absent hosts stay, so that a guest can migrate to a host as soon as it is
    // back. They let nobody log in.
    List<String> knownBefore = linesOf(ours("known_hosts"));
    Map<String, String> known = new TreeMap<>();
    knownBefore.forEach(line -> known.put(line.replaceFirst(" .*", ""), line));
    Map<String, String> logins = new TreeMap<>();
    List<SshKeys> all = new ArrayList<>(members.get());
    all.sort(Comparator.comparingLong(SshKeys::sealedAt));
    all.add(own);
    Map<String, String> loginKeys = new TreeMap<>();
    for (SshKeys keys : all) {
      Optional<String> voucher = keys.voucher(key, now);
      if (voucher.isPresent()) {
        String name = keys.host().toLowerCase(Locale.ROOT);
        known.put(name, name + " " + keys.hostKey());
        logins.put(name, MARK + voucher.get() + "\" " + keys.loginKey() + " " + name);
        loginKeys.put(name, keys.loginKey());
      }
    }
    replace("admit", admitted(), List.copyOf(logins.values()));
    Files.writeString(runtimeDirectory.resolve(CHECKED), now + "\n");
    replace("know", knownBefore, List.copyOf(known.values()));
    byte[] text = loginKeys.toString().getBytes(StandardCharsets.UTF_8);
    SshKeys _ = publish(key, loginKey, UUID.nameUUIDFromBytes(text).toString(), now);
  }

  /**
   * Returns the public key with which this host logs in. Each cluster key gets a new one, because
   * whoever has stolen the cluster key from this host has its ssh key, too.
   */
  private String loginKey(String clusterKeyId) throws IOException {
    Path file = ours("key.pub");
    if (!Files.exists(ours("key"))
        || linesOf(file).stream().noneMatch(line -> line.endsWith(" " + clusterKeyId))) {
      run("new-key", List.of(clusterKeyId));
    }
    return keyIn(file).orElseThrow(() -> new IOException(file + " has no key"));
  }

  private SshKeys publish(ClusterKey key, String loginKey, String admitted, Instant now)
      throws IOException {
    Optional<String> hostKey = keyIn(sshdDirectory.resolve("ssh_host_ed25519_key.pub"));
    if (hostKey.isEmpty()) {
      hostKey = keyIn(sshdDirectory.resolve("ssh_host_ecdsa_key.pub"));
    }
    String sshdKey =
        hostKey.orElseThrow(
            () -> new IOException(sshdDirectory + " has no Ed25519 or ECDSA key of sshd"));
    Optional<SshKeys> current =
        published.filter(
            it ->
                sealedWith.equals(key.ids())
                    && it.age(now).compareTo(RESEAL_AFTER) < 0
                    && List.of(it.loginKey(), it.hostKey(), it.admitted())
                        .equals(List.of(loginKey, sshdKey, admitted)));
    published = current.or(() -> SshKeys.seal(key, host, now, loginKey, sshdKey, admitted));
    sealedWith = key.ids();
    return published.orElseThrow(
        () -> new IOException("ssh cannot use the name or the keys of host " + host));
  }

  private List<String> admitted() throws IOException {
    return linesOf(rootsDirectory.resolve("authorized_keys")).stream()
        .filter(line -> line.startsWith(MARK))
        .toList();
  }

  private void replace(String action, List<String> present, List<String> wanted)
      throws IOException {
    if (!present.equals(wanted)) {
      run(action, wanted);
    }
  }

  private void run(String action, List<String> arguments) throws IOException {
    List<String> all = new ArrayList<>(List.of(action));
    all.addAll(arguments);
    List<String> before = admitted();
    boolean hasFailed = program.run(all.toArray(String[]::new)).isEmpty();
    recordLogins(before, admitted());
    if (hasFailed) {
      throw new IOException(
          "\"%s %s\" has failed to change %s, and the journal says why"
              .formatted(SshKeys.PROGRAM, action, rootsDirectory));
    }
  }

  /** Records how the lines of {@code authorized_keys} have changed, if they have. */
  private void recordLogins(List<String> before, List<String> after) {
    Map<String, Object> facts = new TreeMap<>();
    facts.put("added", hostsOnlyIn(after, before));
    facts.put("removed", hostsOnlyIn(before, after));
    facts.values().removeIf(""::equals);
    if (!facts.isEmpty()) {
      List<String> changes = new ArrayList<>();
      facts.forEach((change, hosts) -> changes.add(change + " for " + hosts));
      String message =
          "ssh logins as root to this host's libvirt were " + String.join(", and ", changes);
      events.ofCluster(EventName.SSH_LOGINS_CHANGED, facts, message);
    }
  }

  /** Names the hosts of the logins that the others lack. A login ends with its host's name. */
  private static String hostsOnlyIn(List<String> logins, List<String> others) {
    return logins.stream()
        .filter(line -> !others.contains(line))
        .map(line -> line.substring(line.lastIndexOf(' ') + 1))
        .collect(Collectors.joining(", "));
  }

  private Path ours(String name) {
    return rootsDirectory.resolve("leasehold").resolve(name);
  }

  /** Returns the type and the Base64 of the public key in a file, without its comment. */
  private static Optional<String> keyIn(Path file) throws IOException {
    return linesOf(file).stream().findFirst().map(it -> it.replaceFirst("^(\\S+ \\S+).*", "$1"));
  }

  private static List<String> linesOf(Path file) throws IOException {
    try {
      return Files.readAllLines(file, StandardCharsets.ISO_8859_1);
    } catch (NoSuchFileException e) {
      return List.of();
    }
  }
}
