// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

import java.lang.foreign.MemorySegment;

/**
 * Changes single fields of a leader record. Not safe for use by several threads at once. The
 * methods of {@link LeaderRecord} that derive a record keep the record consistent; this builder
 * does not.
 */
public final class LeaderBuilder {
  private final MemorySegment bytes = MemorySegment.ofArray(new byte[LeaderRecord.SIZE]);

  /** Begins with a record of zeros. */
  LeaderBuilder() {}

  LeaderBuilder(LeaderRecord from) {
    from.encode(bytes, 0);
  }

  /** Sets magic. */
  public LeaderBuilder magic(int value) {
    return set(LeaderField.MAGIC, value);
  }

  /** Sets version. */
  public LeaderBuilder version(int value) {
    return set(LeaderField.VERSION, value);
  }

  /** Sets flags. */
  public LeaderBuilder flags(int value) {
    return set(LeaderField.FLAGS, value);
  }

  /** Sets sector_size. */
  public LeaderBuilder sectorSize(int value) {
    return set(LeaderField.SECTOR_SIZE, value);
  }

  /** Sets num_hosts. */
  public LeaderBuilder numHosts(long value) {
    return set(LeaderField.NUM_HOSTS, value);
  }

  /** Sets max_hosts. */
  public LeaderBuilder maxHosts(long value) {
    return set(LeaderField.MAX_HOSTS, value);
  }

  /** Sets owner_id. */
  public LeaderBuilder ownerId(long value) {
    return set(LeaderField.OWNER_ID, value);
  }

  /** Sets owner_generation. */
  public LeaderBuilder ownerGeneration(long value) {
    return set(LeaderField.OWNER_GENERATION, value);
  }

  /** Sets lver. */
  public LeaderBuilder lver(long value) {
    return set(LeaderField.LVER, value);
  }

  /** Sets space_name. */
  public LeaderBuilder spaceName(Name value) {
    return name(LeaderField.SPACE_NAME, value);
  }

  /** Sets resource_name. */
  public LeaderBuilder resourceName(Name value) {
    return name(LeaderField.RESOURCE_NAME, value);
  }

  /** Sets timestamp. */
  public LeaderBuilder timestamp(long value) {
    return set(LeaderField.TIMESTAMP, value);
  }

  /** Sets unused1. */
  public LeaderBuilder unused1(long value) {
    return set(LeaderField.UNUSED1, value);
  }

  /** Sets unused2. */
  public LeaderBuilder unused2(int value) {
    return set(LeaderField.UNUSED2, value);
  }

  /** Sets io_timeout. */
  public LeaderBuilder ioTimeout(int value) {
    return set(LeaderField.IO_TIMEOUT, value);
  }

  /** Sets write_id. */
  public LeaderBuilder writeId(long value) {
    return set(LeaderField.WRITE_ID, value);
  }

  /** Sets write_generation. */
  public LeaderBuilder writeGeneration(long value) {
    return set(LeaderField.WRITE_GENERATION, value);
  }

  /** Sets write_timestamp. */
  public LeaderBuilder writeTimestamp(long value) {
    return set(LeaderField.WRITE_TIMESTAMP, value);
  }

  /**
   * Sets a field that is a number.
   *
   * @throws IllegalArgumentException if the field has 16 bits, and the value does not fit
   */
  public LeaderBuilder set(LeaderField field, long value) {
    if ((field == LeaderField.IO_TIMEOUT || field == LeaderField.UNUSED2) && value >>> 16 != 0) {
      throw new IllegalArgumentException("unused2 and io_timeout are 16 bits, got " + value);
    }
    field.write(bytes, 0, value);
    return this;
  }

  private LeaderBuilder name(LeaderField field, Name value) {
    value.encode(bytes, field.offset);
    return this;
  }

  /** The record with the checksum that belongs to its values. */
  public LeaderRecord build() {
    return withChecksum(Checksum.of(bytes, 0, LeaderRecord.CHECKSUM_LENGTH));
  }

  /** The record with a given checksum, right or wrong. */
  public LeaderRecord withChecksum(int checksum) {
    LeaderField.CHECKSUM.write(bytes, 0, checksum);
    return LeaderRecord.decode(bytes, 0);
  }
}
