// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.key;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * The public ssh keys of one host, as it publishes them in its host record
 * (docs/decisions/0139-a-user-for-migrations.md). Nothing here may be believed before {@link
 * #isValid} has said so.
 *
 * @param sealedAt seconds since 1970, by that host's clock
 * @param loginKey the key with which the host logs in, as its type and its Base64
 * @param hostKey the key of its sshd, in the same form
 * @param addresses the IP addresses from which the host logs in; at least one
 * @param admitted a digest of the logins that the host lets in, which include its own. Two hosts
 *     with the same digest let each other in
 */
public record SshKeys(
    String host,
    long sealedAt,
    String loginKey,
    String hostKey,
    List<String> addresses,
    String admitted,
    String seal) {
  /** The program that logs in with these keys. */
  public static final String PROGRAM = "leasehold-ssh";

  /** For how long a seal is valid. The writer of the store can replay it only within this time. */
  public static final Duration LIFETIME = Duration.ofHours(1);

  /** The most addresses that a host publishes, so that its record stays small. */
  public static final int MAX_ADDRESSES = 16;

  /** No value has a character that would mean something in one of ssh's files. */
  private static final Pattern SHAPE =
      Pattern.compile(
          "\\w[\\w.-]{0,254}\n\\d{1,12}\n"
              + "([a-z0-9-]{1,32} [A-Za-z0-9+/=]{1,200}\n){2}"
              + "[0-9a-f-]{0,36}\n[0-9a-f]{%d}".formatted(2 * MessageTags.BYTES)
              + "(\n[0-9a-f.:]{2,45}){1,%d}".formatted(MAX_ADDRESSES));

  /** How many values come before the addresses. */
  private static final int VALUES = 6;

  /** Copies the addresses. */
  public SshKeys {
    addresses = List.copyOf(addresses);
  }

  /** Seals the keys of this host; empty if one of the values cannot be published. */
  public static Optional<SshKeys> seal(
      ClusterKey key,
      String host,
      Instant now,
      String loginKey,
      String hostKey,
      List<String> addresses,
      String admitted) {
    long at = now.getEpochSecond();
    byte[] message = new SshKeys(host, at, loginKey, hostKey, addresses, admitted, "").sealedPart();
    String seal = HexFormat.of().formatHex(key.messageTags().of(message));
    return parse(new SshKeys(host, at, loginKey, hostKey, addresses, admitted, seal).values());
  }

  /** Parses the result of {@link #values}; empty if the values have another form. */
  public static Optional<SshKeys> parse(List<String> values) {
    if (values.stream().anyMatch(value -> value.contains("\n"))
        || !SHAPE.matcher(String.join("\n", values)).matches()) {
      return Optional.empty();
    }
    long at = Long.parseLong(values.get(1));
    List<String> addresses = values.subList(VALUES, values.size());
    return Optional.of(
        new SshKeys(
            values.get(0),
            at,
            values.get(2),
            values.get(3),
            addresses,
            values.get(4),
            values.get(5)));
  }

  /** Returns the values for a record. */
  public List<String> values() {
    return Stream.concat(
            Stream.of(host, Long.toString(sealedAt), loginKey, hostKey, admitted, seal),
            addresses.stream())
        .toList();
  }

  /** Returns when the seal expires. */
  public Instant expiry() {
    return Instant.ofEpochSecond(sealedAt).plus(LIFETIME);
  }

  /** Returns how far the seal lies from a time, in either direction. */
  public Duration age(Instant now) {
    return Duration.between(Instant.ofEpochSecond(sealedAt), now).abs();
  }

  /** Whether a cluster key vouches for these keys, and the seal has not expired. */
  public boolean isValid(ClusterKey key, Instant now) {
    return age(now).compareTo(LIFETIME) <= 0
        && key.messageTags().areAuthentic(sealedPart(), HexFormat.of().parseHex(seal));
  }

  private byte[] sealedPart() {
    String from = String.join(",", addresses);
    return String.join(
            "\n", "leasehold ssh 2", host, "" + sealedAt, loginKey, hostKey, from, admitted)
        .getBytes(StandardCharsets.UTF_8);
  }
}
