// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import java.io.IOException;
import java.util.Collections;
import java.util.Optional;

/**
 * Reads and writes the sealed file of a {@link Policy}, and keeps a copy of the newest policy on
 * this host. A serial number alone would not be enough: if a refused policy counted as missing,
 * whoever can write to the storage could end a pause, or give HA to a guest that must not have it.
 *
 * <p>A copy counts only while this host has one of the keys that it had when it made the copy. So
 * the replacement of a stolen key also discards the copies of policies that the thief may have
 * forged. Thread-safe.
 */
record PolicyRecords(SerialMemory serials) {
  /**
   * The record kind of a policy. It is called "pause", although a policy has more than the pause.
   */
  private static final RecordKind KIND = new RecordKind("pause", 1);

  /** The newest policy that this host has seen under one name. */
  private record Copy(long serial, Policy policy) {}

  /**
   * Reads a policy from the storage; empty if there is none, and this host has never seen one.
   *
   * @throws DamagedRecordException if the file is refused, or was removed. The caller then uses
   *     {@link #lastSeen}
   */
  Optional<Policy> read(SealedFiles files, String name) throws IOException {
    // The copy is read first, so that a simultaneous write does not make the file look outdated.
    Optional<Copy> copy = copy(files, name);
    Optional<byte[]> head = files.head(name);
    if (head.isEmpty()) {
      if (copy.isPresent()) {
        throw new DamagedRecordException("it was removed");
      }
      return Optional.empty();
    }
    Fields fields = KIND.decode(head.get());
    Policy policy = Policy.of(fields);
    long serial = SerialMemory.serialIn(fields);
    if (copy.isPresent() && serial < copy.get().serial()) {
      throw new DamagedRecordException("it is older than a policy that this host has seen");
    }
    remember(files, name, new Copy(serial, policy));
    return Optional.of(policy);
  }

  /**
   * Replaces a policy on the storage. The caller must read the present policy first, so that the
   * new serial number exceeds that of the present policy.
   */
  void write(SealedFiles files, String name, Policy policy) throws IOException {
    long serial = SerialMemory.after(copy(files, name).map(Copy::serial).orElse(0L));
    files.write(name, KIND.encode(policy.fields().put("serial", serial)), new byte[0]);
    remember(files, name, new Copy(serial, policy));
  }

  /** The newest policy that this host has seen under a name. Does not touch the storage. */
  Optional<Policy> lastSeen(SealedFiles files, String name) {
    Optional<Copy> copy = copy(files, name);
    // The copy is noted under the present keys, so that it outlives a change of the key.
    copy.ifPresent(it -> remember(files, name, it));
    return copy.map(Copy::policy);
  }

  private Optional<Copy> copy(SealedFiles files, String name) {
    Optional<Fields> fields =
        serials
            .recall(files.cluster(), name)
            .filter(it -> !Collections.disjoint(it.all("keys"), files.key().ids()));
    try {
      return fields.isEmpty()
          ? Optional.empty()
          : Optional.of(
              new Copy(fields.get().get("serial", Long::parseLong), Policy.of(fields.get())));
    } catch (DamagedRecordException e) {
      return Optional.empty(); // The next read of the policy replaces the damaged copy.
    }
  }

  private synchronized void remember(SealedFiles files, String name, Copy next) {
    if (copy(files, name).filter(it -> it.serial() > next.serial()).isEmpty()) {
      Fields content = next.policy().fields().putAll("keys", files.key().ids());
      serials.replace(files.cluster(), name, next.serial(), content);
    }
  }
}
