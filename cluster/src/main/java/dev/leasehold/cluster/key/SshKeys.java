// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.key;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * The public ssh keys of one host, as it publishes them in its host record
 * (docs/decisions/0120-ssh-keys-for-migrations.md). Nothing here may be believed before {@link
 * #voucher} has said so.
 *
 * @param sealedAt seconds since 1970, by that host's clock
 * @param loginKey the key with which the host logs in, as its type and its Base64
 * @param hostKey the key of its sshd, in the same form
 * @param admitted a digest of the login keys that the host lets in, which include its own. Two
 *     hosts with the same digest let each other in
 */
public record SshKeys(
    String host, long sealedAt, String loginKey, String hostKey, String admitted, String seal) {
  /** The program that uses and installs these keys. */
  public static final String PROGRAM = "leasehold-ssh";

  /** For how long a seal is valid. The writer of the store can replay it only within this time. */
  public static final Duration LIFETIME = Duration.ofHours(1);

  /** No value has a character that would mean something in one of ssh's files. */
  private static final Pattern SHAPE =
      Pattern.compile(
          "\\w[\\w.-]{0,254}\n\\d{1,12}\n"
              + "([a-z0-9-]{1,32} [A-Za-z0-9+/=]{1,200}\n){2}"
              + "[0-9a-f-]{0,36}\n[0-9a-f]{%d}".formatted(2 * MessageTags.BYTES));

  private static final int VALUES = 6;

  /** Seals the keys of this host; empty if its name or one of its keys cannot be published. */
  public static Optional<SshKeys> seal(
      ClusterKey key, String host, Instant now, String loginKey, String hostKey, String admitted) {
    long at = now.getEpochSecond();
    byte[] message = new SshKeys(host, at, loginKey, hostKey, admitted, "").sealedPart();
    String seal = HexFormat.of().formatHex(key.messageTags().of(message));
    return parse(new SshKeys(host, at, loginKey, hostKey, admitted, seal).values());
  }

  /** Parses the result of {@link #values}; empty if the values have another form. */
  public static Optional<SshKeys> parse(List<String> values) {
    if (values.size() != VALUES
        || values.stream().anyMatch(value -> value.contains("\n"))
        || !SHAPE.matcher(String.join("\n", values)).matches()) {
      return Optional.empty();
    }
    long at = Long.parseLong(values.get(1));
    return Optional.of(
        new SshKeys(values.get(0), at, values.get(2), values.get(3), values.get(4), values.get(5)));
  }

  /** Returns the values for a record. */
  public List<String> values() {
    return List.of(host, Long.toString(sealedAt), loginKey, hostKey, admitted, seal);
  }

  /** Returns how far the seal lies from a time, in either direction. */
  public Duration age(Instant now) {
    return Duration.between(Instant.ofEpochSecond(sealedAt), now).abs();
  }

  /**
   * Returns the id of the newest cluster key that vouches for these keys; empty if the seal is
   * forged, was made with another key, or has expired.
   */
  public Optional<String> voucher(ClusterKey key, Instant now) {
    byte[] tags = HexFormat.of().parseHex(seal);
    if (age(now).compareTo(LIFETIME) > 0 || !key.messageTags().areAuthentic(sealedPart(), tags)) {
      return Optional.empty();
    }
    boolean isNewest = key.withoutOldKey().messageTags().areAuthentic(sealedPart(), tags);
    return Optional.of(isNewest ? key.ids().getFirst() : key.ids().getLast());
  }

  private byte[] sealedPart() {
    return String.join("\n", "leasehold ssh 1", host, "" + sealedAt, loginKey, hostKey, admitted)
        .getBytes(StandardCharsets.UTF_8);
  }
}
