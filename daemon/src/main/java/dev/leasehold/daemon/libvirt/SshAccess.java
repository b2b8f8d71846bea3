// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.libvirt;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.SshFiles;
import dev.leasehold.cluster.key.SshKeys;
import dev.leasehold.cluster.state.AtomicFile;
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
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Gives this host an ssh key for migrations, and lets the other members of the cluster log in with
 * theirs (docs/decisions/0139-a-user-for-migrations.md). One thread may change things, and any
 * thread may call {@link #published}.
 */
final class SshAccess {
  private static final Duration RESEAL_AFTER = SshKeys.LIFETIME.dividedBy(6);
  private static final DateTimeFormatter EXPIRY = DateTimeFormatter.ofPattern("uuuuMMddHHmmss");

  /** The releases of OpenSSH before 9.1, which take an expiry only in local time. */
  private static final Pattern WITHOUT_UTC = Pattern.compile("OpenSSH_([1-8]\\.|9\\.0)");

  private final String host;
  private final SshFiles files;
  private final Path sshdDirectory;
  private final SystemProgram programs;
  private final EventLog events;
  private volatile Optional<SshKeys> published = Optional.empty();
  private List<String> sealedWith = List.of();
  private Optional<Boolean> takesUtc = Optional.empty();

  /**
   * The lines of {@code authorized_keys} that this daemon has last recorded, by host. The file
   * cannot tell them, because {@code leasehold key} may have deleted it since.
   */
  private Optional<Map<String, String>> recorded = Optional.empty();

  /** Creates the access of a host. */
  SshAccess(
      String host, SshFiles files, Path sshdDirectory, SystemProgram programs, EventLog events) {
    this.host = host;
    this.files = files;
    this.sshdDirectory = sshdDirectory;
    this.programs = programs;
    this.events = events;
  }

  /** Creates the access of the real host. */
  static SshAccess here(String host, EventLog events) {
    return new SshAccess(
        host, SshFiles.HERE, Path.of("/etc/ssh"), SystemProgram.within(60), events);
  }

  /** The keys for this host's record; empty until it has some. Does not block. */
  Optional<SshKeys> published() {
    return published;
  }

  /** Removes this host's key and the logins of the other hosts, if it has any. */
  void end() throws IOException {
    admit(List.of());
    for (Path file : List.of(files.key(), files.publicKey(), files.knownHosts())) {
      Files.deleteIfExists(file);
    }
  }

  /**
   * Brings this host's key, and what it knows of the other hosts, up to date.
   *
   * @param members what the records of the members say, which may be forged; empty if they have not
   *     been read yet. The other hosts then keep their logins until those expire
   * @param addresses this host's addresses, the most likely first
   */
  void update(ClusterKey key, Optional<List<SshKeys>> members, List<String> addresses, Instant now)
      throws IOException {
    if (!Files.isDirectory(files.client())) {
      admit(List.of()); // The user was removed with its logins, which is an event.
      throw new IOException(
          "%s is missing; run: %s add-user".formatted(files.client(), SshKeys.PROGRAM));
    }
    String loginKey = loginKey(key.ids().getFirst());
    List<String> from =
        addresses.isEmpty()
            ? List.of("127.0.0.1")
            : addresses.stream().limit(SshKeys.MAX_ADDRESSES).toList();
    SshKeys own = publish(key, loginKey, from, published.map(SshKeys::admitted).orElse(""), now);
    if (members.isEmpty()) {
      return;
    }
    Map<String, SshKeys> valid = new TreeMap<>();
    members.get().stream()
        .filter(keys -> keys.isValid(key, now))
        .sorted(Comparator.comparingLong(SshKeys::sealedAt))
        .forEach(keys -> valid.put(nameOf(keys), keys));
    valid.put(nameOf(own), own);
    admit(valid.values().stream().map(keys -> loginOf(keys, keys.equals(own))).toList());
    // The host keys of absent hosts stay, so that a guest can migrate to a host as soon as it is
    // back. They let nobody log in.
    Map<String, String> known = new TreeMap<>();
    linesOf(files.knownHosts()).forEach(line -> known.put(line.replaceFirst(" .*", ""), line));
    valid.forEach((name, keys) -> known.put(name, name + " " + keys.hostKey()));
    replace(files.knownHosts(), List.copyOf(known.values()));
    String logins =
        valid.values().stream()
            .map(it -> it.loginKey() + it.addresses())
            .collect(Collectors.joining());
    UUID digest = UUID.nameUUIDFromBytes(logins.getBytes(StandardCharsets.UTF_8));
    SshKeys _ = publish(key, loginKey, from, digest.toString(), now);
  }

  private static String nameOf(SshKeys keys) {
    return keys.host().toLowerCase(Locale.ROOT);
  }

  /** Returns a line of {@code authorized_keys}. A host logs in to itself to test its sshd. */
  private String loginOf(SshKeys keys, boolean isOwn) {
    String from = String.join(",", keys.addresses()) + (isOwn ? ",127.0.0.0/8,::1" : "");
    return "restrict,port-forwarding,from=\"%s\",expiry-time=\"%s\",command=\"virt-ssh-helper qemu:///system\" %s %s"
        .formatted(from, forSshd(keys.expiry()), keys.loginKey(), nameOf(keys));
  }

  private String forSshd(Instant time) {
    if (takesUtc.isEmpty()) {
      takesUtc =
          programs
              .run("sh", "-c", "ssh -V 2>&1")
              .map(it -> !WITHOUT_UTC.matcher(it.toString()).find());
    }
    return takesUtc.orElse(true)
        ? EXPIRY.format(time.atZone(ZoneOffset.UTC)) + "Z"
        : EXPIRY.format(time.atZone(ZoneId.systemDefault()));
  }

  /**
   * Returns the public key with which this host logs in. Each cluster key gets a new one, because
   * whoever has stolen the cluster key from this host has its ssh key, too. The host keys are
   * forgotten then, because the thief may have sealed his own.
   */
  private String loginKey(String clusterKeyId) throws IOException {
    if (!Files.exists(files.key())
        || linesOf(files.publicKey()).stream()
            .noneMatch(line -> line.endsWith(" " + clusterKeyId))) {
      Files.deleteIfExists(files.knownHosts());
      // A host in FIPS mode has no Ed25519.
      if (!createKey("ed25519", clusterKeyId) && !createKey("ecdsa", clusterKeyId)) {
        throw new IOException("ssh-keygen is missing, or cannot write " + files.key());
      }
    }
    return keyIn(files.publicKey())
        .orElseThrow(() -> new IOException(files.publicKey() + " has no key"));
  }

  private boolean createKey(String type, String comment) throws IOException {
    Files.deleteIfExists(files.key());
    Files.deleteIfExists(files.publicKey());
    String file = files.key().toString();
    return programs
            .run("ssh-keygen", "-q", "-t", type, "-N", "", "-C", comment, "-f", file)
            .isPresent()
        && programs.run("sync", file, files.publicKey().toString()).isPresent();
  }

  private SshKeys publish(
      ClusterKey key, String loginKey, List<String> addresses, String admitted, Instant now)
      throws IOException {
    Optional<String> hostKey = keyIn(sshdDirectory.resolve("ssh_host_ed25519_key.pub"));
    if (hostKey.isEmpty()) {
      hostKey = keyIn(sshdDirectory.resolve("ssh_host_ecdsa_key.pub"));
    }
    String sshdKey =
        hostKey.orElseThrow(
            () -> new IOException(sshdDirectory + " has no Ed25519 or ECDSA key of sshd"));
    Optional<SshKeys> current =
        published.filter(it ->
            sealedWith.equals(key.ids())
                && it.age(now).compareTo(RESEAL_AFTER) < 0
                && List.of(it.loginKey(), it.hostKey(), it.addresses(), it.admitted())
                    .equals(List.of(loginKey, sshdKey, addresses, admitted)));
    published =
        current.or(() -> SshKeys.seal(key, host, now, loginKey, sshdKey, addresses, admitted));
    sealedWith = key.ids();
    return published.orElseThrow(
        () -> new IOException("ssh cannot use the name or the keys of host " + host));
  }

  /** Replaces the logins, and records each change but that of an expiry. */
  private void admit(List<String> lines) throws IOException {
    if (recorded.isEmpty()) {
      recorded = Optional.of(byHost(linesOf(files.authorizedKeys())));
    }
    replace(files.authorizedKeys(), lines);
    Map<String, String> before = recorded.orElseThrow();
    Map<String, String> after = byHost(lines);
    recorded = Optional.of(after);
    Map<String, Object> facts = new TreeMap<>();
    facts.put("added", hostsIn(after, it -> !before.containsKey(it)));
    facts.put(
        "changed",
        hostsIn(after, it -> before.containsKey(it) && !before.get(it).equals(after.get(it))));
    facts.put("removed", hostsIn(before, it -> !after.containsKey(it)));
    facts.values().removeIf(""::equals);
    if (!facts.isEmpty()) {
      List<String> changes = new ArrayList<>();
      facts.forEach((change, hosts) -> changes.add(change + " for " + hosts));
      String message = "ssh logins to this host's libvirt were " + String.join(", and ", changes);
      events.ofCluster(EventName.SSH_LOGINS_CHANGED, facts, message);
    }
  }

  /** Returns logins without their expiry. A login ends with its host's name. */
  private static Map<String, String> byHost(List<String> lines) {
    Map<String, String> logins = new TreeMap<>();
    for (String line : lines) {
      logins.put(
          line.substring(line.lastIndexOf(' ') + 1), line.replaceFirst("expiry-time=[^,]*", ""));
    }
    return logins;
  }

  private static String hostsIn(Map<String, String> logins, Predicate<String> isWanted) {
    return logins.keySet().stream().filter(isWanted).collect(Collectors.joining(", "));
  }

  /** sshd reads the logins with the rights of their user, and must never see half of them. */
  private static void replace(Path file, List<String> lines) throws IOException {
    if (!linesOf(file).equals(lines)) {
      String text = lines.stream().map(line -> line + "\n").collect(Collectors.joining());
      AtomicFile.replace(file, text.getBytes(StandardCharsets.ISO_8859_1), 0644);
    }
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
