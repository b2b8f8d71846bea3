// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.key;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.util.Arrays;
import java.util.List;
import javax.crypto.KDF;
import javax.crypto.Mac;
import javax.crypto.SecretKey;
import javax.crypto.spec.HKDFParameterSpec;

/**
 * Authenticates messages between hosts with the cluster key. A message has room for two tags, one
 * for each key during a change of the key, so its size is fixed. A tag is HMAC-SHA-256 cut to 128
 * bits, under a key that HKDF derives from the cluster key. Immutable.
 */
public final class MessageTags {
  private static final int TAG_BYTES = 16;
  private static final int TAGS = 2;

  /** The length of the tags of a message, in bytes. */
  public static final int BYTES = TAGS * TAG_BYTES;

  private static final String MAC = "HmacSHA256";
  private static final int MAC_KEY_BYTES = 32;
  private static final byte[] PURPOSE = "leasehold messages 1".getBytes(StandardCharsets.UTF_8);

  private final List<SecretKey> keys;

  MessageTags(List<? extends SecretKey> clusterKeys) {
    this.keys = clusterKeys.stream().map(MessageTags::derive).toList();
  }

  private static SecretKey derive(SecretKey clusterKey) {
    try {
      return KDF.getInstance("HKDF-SHA256")
          .deriveKey(
              MAC,
              HKDFParameterSpec.ofExtract().addIKM(clusterKey).thenExpand(PURPOSE, MAC_KEY_BYTES));
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("this Java has no HKDF", e);
    }
  }

  /** The {@link #BYTES} that are to follow a message. */
  public byte[] of(byte[] message) {
    return ByteBuffer.allocate(BYTES)
        .put(tag(keys.getFirst(), message))
        .put(tag(keys.getLast(), message))
        .array();
  }

  /** Whether one of the tags was made for this message with one of this host's keys. */
  public boolean areAuthentic(byte[] message, byte[] tags) {
    for (SecretKey key : keys) {
      byte[] expected = tag(key, message);
      for (int at = 0; at + TAG_BYTES <= tags.length; at += TAG_BYTES) {
        if (MessageDigest.isEqual(expected, Arrays.copyOfRange(tags, at, at + TAG_BYTES))) {
          return true;
        }
      }
    }
    return false;
  }

  private static byte[] tag(SecretKey key, byte[] message) {
    try {
      Mac mac = Mac.getInstance(MAC);
      mac.init(key);
      return Arrays.copyOf(mac.doFinal(message), TAG_BYTES);
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("this Java has no HMAC-SHA-256", e);
    }
  }
}
