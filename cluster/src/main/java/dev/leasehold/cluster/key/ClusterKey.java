// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.key;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.ParsedFiles;
import dev.leasehold.cluster.config.PrivateDirectory;
import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.linux.Account;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import javax.crypto.AEADBadTagException;
import javax.crypto.Cipher;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.SecretKeySpec;

/**
 * The cluster key of this host. During a change of the key there are two, the new one and the old
 * one. Data is then sealed once with each of them, so a host that has either can open it.
 *
 * <p>To seal is to encrypt and authenticate with the JDK's AES-256-GCM and a random nonce. Sealed
 * data has one byte with the number of copies. Each copy has the id of its key (8 bytes), the nonce
 * (12 bytes), and the ciphertext with its tag (16 bytes). Immutable.
 */
public final class ClusterKey {
  /** The name of the file that has the key. */
  public static final String FILE_NAME = "cluster.key";

  /** The path of this host's key. */
  public static final Path FILE = PrivateDirectory.find(ConfigFiles.LEASEHOLD, FILE_NAME);

  /** The command that brings the key from another host to this one. */
  public static final String FETCH = "ssh HOST leasehold key export | leasehold key import";

  /** An upper bound on the length of {@link #text}, even with two keys. */
  public static final int MAX_TEXT_LENGTH = 1024;

  private static final String LABEL = "leasehold-key-1";
  private static final int MAX_KEYS = 2;
  private static final int KEY_BYTES = 32;
  private static final int ID_BYTES = 8;
  private static final int NONCE_BYTES = 12;
  private static final int TAG_BYTES = 16;
  private static final int OVERHEAD = ID_BYTES + NONCE_BYTES + TAG_BYTES;
  private static final Pattern SECRET = Pattern.compile("[0-9a-f]{64}");
  private static final HexFormat HEX = HexFormat.of();
  private static final SecureRandom RANDOM = new SecureRandom();
  private static final ParsedFiles<ClusterKey> FILES = new ParsedFiles<>(InstantSource.system());

  /** The keys of this host, the newest first. */
  private final List<SecretKeySpec> keys;

  private final List<String> ids;

  private ClusterKey(List<SecretKeySpec> keys) {
    this.keys = List.copyOf(keys);
    this.ids = keys.stream().map(ClusterKey::idOf).toList();
  }

  /** Creates a random key. */
  public static ClusterKey generate() {
    return new ClusterKey(List.of(new SecretKeySpec(random(KEY_BYTES), "AES")));
  }

  /**
   * Begins a change of the key: returns a new random key, with the newest present key as the old
   * one.
   */
  public ClusterKey withNewKey() {
    return new ClusterKey(List.of(generate().keys.getFirst(), keys.getFirst()));
  }

  /** Ends a change of the key: returns only the newest key. */
  public ClusterKey withoutOldKey() {
    return new ClusterKey(keys.subList(0, 1));
  }

  /** The ids of the keys, the newest first. An id has 16 hexadecimal digits, and is no secret. */
  public List<String> ids() {
    return ids;
  }

  private static String idOf(SecretKeySpec key) {
    try {
      MessageDigest digest = MessageDigest.getInstance("SHA-256");
      digest.update(LABEL.getBytes(StandardCharsets.UTF_8));
      return HEX.formatHex(digest.digest(key.getEncoded()), 0, ID_BYTES);
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("this Java has no SHA-256", e);
    }
  }

  // ---- the file ----

  /** The secret as text, one line for each key. */
  public String text() {
    return keys.stream()
        .map(key -> LABEL + " " + idOf(key) + " " + HEX.formatHex(key.getEncoded()) + "\n")
        .collect(Collectors.joining());
  }

  /**
   * Parses the result of {@link #text}; empty if the text has another form, or a wrong or missing
   * character.
   */
  public static Optional<ClusterKey> parse(String text) {
    List<SecretKeySpec> keys = new ArrayList<>();
    List<String> ids = new ArrayList<>();
    for (String line : text.strip().lines().toList()) {
      String[] tokens = line.strip().split(" ", -1);
      if (tokens.length != 3 || !tokens[0].equals(LABEL) || !SECRET.matcher(tokens[2]).matches()) {
        return Optional.empty();
      }
      ids.add(tokens[1]);
      keys.add(new SecretKeySpec(HEX.parseHex(tokens[2]), "AES"));
    }
    return keys.isEmpty() || keys.size() > MAX_KEYS
        ? Optional.empty()
        : Optional.of(new ClusterKey(keys)).filter(key -> key.ids.equals(ids));
  }

  /** Whether this host has a file for the key, whatever is in it. */
  public static boolean exists(Path file) {
    return !Files.notExists(file);
  }

  /**
   * Reads the key of this host.
   *
   * @throws ClusterKeyException if the file is missing or damaged, or if other users can use it
   */
  public static ClusterKey read(Path file) throws ClusterKeyException {
    return FILES.read(file, ClusterKey::readAnew);
  }

  private static ClusterKey readAnew(Path file) throws ClusterKeyException {
    byte[] text;
    Set<PosixFilePermission> permissions;
    int owner;
    try (InputStream in = Files.newInputStream(file)) {
      text = in.readNBytes(MAX_TEXT_LENGTH);
      permissions = Files.getPosixFilePermissions(file);
      owner = (int) Files.getAttribute(file, "unix:uid");
    } catch (NoSuchFileException e) {
      throw new ClusterKeyException(
          ("this host has no cluster key (%s). Bring it from a host that has it: %s. If no host"
                  + " has one yet, make a cluster: leasehold setup --cluster DIRECTORY")
              .formatted(file, FETCH));
    } catch (IOException e) {
      throw new ClusterKeyException(
          "the cluster key %s cannot be read: %s; only root may read it"
              .formatted(file, Reason.of(e)));
    }
    if (owner != 0 && owner != Account.current().uid()) {
      throw new ClusterKeyException(
          ("the cluster key %1$s is not used, because it belongs to user %2$s: chown root %1$s;"
                  + " then change the key, unless you trust that user: leasehold key new --stolen")
              .formatted(file, Account.name(owner)));
    }
    if (!PosixFilePermissions.toString(permissions).endsWith("------")) {
      throw new ClusterKeyException(
          ("the cluster key %1$s is not used, because other users have access to it: chmod 600"
                  + " %1$s; then change the key, if somebody may have read it: leasehold key new"
                  + " --stolen")
              .formatted(file));
    }
    return parse(new String(text, StandardCharsets.UTF_8))
        .orElseThrow(() ->
            new ClusterKeyException(
                "the cluster key %s is damaged. Bring it again from another host: %s"
                    .formatted(file, FETCH)));
  }

  /**
   * Makes this the key of this host, and returns when it is on stable storage. If the file is a
   * link, the link stays and its target is written.
   */
  public void write(Path file) throws IOException {
    Files.createDirectories(file.toAbsolutePath().resolveSibling("."));
    AtomicFile.replace(storedIn(file), text().getBytes(StandardCharsets.UTF_8), 0600);
  }

  /** Returns the target of a key's link, which may be missing, or the file if it is no link. */
  public static Path storedIn(Path file) {
    try {
      return file.resolveSibling(Files.readSymbolicLink(file));
    } catch (IOException e) {
      return file;
    }
  }

  /** Returns the authenticator for messages between hosts, which uses this key. */
  public MessageTags messageTags() {
    return new MessageTags(keys);
  }

  // ---- sealing ----

  /** The most bytes that data of this length has when it is sealed. */
  public static int sealedLength(int length) {
    return 1 + MAX_KEYS * (length + OVERHEAD);
  }

  /**
   * Encrypts and authenticates data.
   *
   * @param context what the data is for. It is not stored, and the data opens only in this context
   */
  public byte[] seal(byte[] context, byte[] data) {
    ByteBuffer sealed = ByteBuffer.allocate(1 + keys.size() * (data.length + OVERHEAD));
    sealed.put((byte) keys.size());
    for (SecretKeySpec key : keys) {
      byte[] nonce = random(NONCE_BYTES);
      sealed.put(HEX.parseHex(idOf(key))).put(nonce);
      try {
        cipher(Cipher.ENCRYPT_MODE, key, nonce, context).doFinal(ByteBuffer.wrap(data), sealed);
      } catch (GeneralSecurityException e) {
        throw new IllegalStateException("this Java cannot encrypt with AES-GCM", e);
      }
    }
    return sealed.array();
  }

  /**
   * Checks and decrypts sealed data.
   *
   * @throws DamagedRecordException if this host has none of its keys, or if the data was changed or
   *     was sealed in another context
   */
  public byte[] open(byte[] context, byte[] sealed) throws DamagedRecordException {
    List<String> copies = idsIn(sealed);
    int length = (sealed.length - 1) / copies.size();
    for (SecretKeySpec key : keys) {
      int copy = copies.indexOf(idOf(key));
      if (copy >= 0) {
        int nonceAt = 1 + copy * length + ID_BYTES;
        byte[] nonce = Arrays.copyOfRange(sealed, nonceAt, nonceAt + NONCE_BYTES);
        try {
          return cipher(Cipher.DECRYPT_MODE, key, nonce, context)
              .doFinal(sealed, nonceAt + NONCE_BYTES, length - ID_BYTES - NONCE_BYTES);
        } catch (AEADBadTagException e) {
          throw new DamagedRecordException(
              "it was changed, or was written under another name or in another cluster");
        } catch (GeneralSecurityException e) {
          throw new IllegalStateException("this Java cannot decrypt with AES-GCM", e);
        }
      }
    }
    throw new DamagedRecordException("this host does not have its key " + copies.getFirst());
  }

  /**
   * The ids of the keys with which data claims to be sealed. They are not authenticated, and may be
   * forged.
   *
   * @throws DamagedRecordException if the bytes do not have the shape of sealed data
   */
  public static List<String> idsIn(byte[] sealed) throws DamagedRecordException {
    int count = sealed.length == 0 ? 0 : sealed[0];
    int length = count < 1 || count > MAX_KEYS ? 0 : (sealed.length - 1) / count;
    if (length < OVERHEAD || sealed.length != 1 + count * length) {
      throw new DamagedRecordException("it is cut off, or is not sealed with a cluster key");
    }
    return IntStream.range(0, count)
        .mapToObj(copy -> HEX.formatHex(sealed, 1 + copy * length, 1 + copy * length + ID_BYTES))
        .toList();
  }

  private static Cipher cipher(int mode, SecretKeySpec key, byte[] nonce, byte[] context)
      throws GeneralSecurityException {
    Cipher cipher = Cipher.getInstance("AES/GCM/NoPadding");
    cipher.init(mode, key, new GCMParameterSpec(TAG_BYTES * Byte.SIZE, nonce));
    cipher.updateAAD(context);
    return cipher;
  }

  private static byte[] random(int length) {
    byte[] bytes = new byte[length];
    RANDOM.nextBytes(bytes);
    return bytes;
  }

  /** Like {@link #read}, but empty if this host has no key. */
  public static Optional<ClusterKey> find(Path file) throws ClusterKeyException {
    return exists(file) ? Optional.of(read(file)) : Optional.empty();
  }
}
