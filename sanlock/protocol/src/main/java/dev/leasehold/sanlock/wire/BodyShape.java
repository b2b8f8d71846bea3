// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

/**
 * The kind of body that follows the header of a request. It depends on the command, and never on
 * the length that the header states (docs/spec/wire.md 1.4 and 3).
 */
public enum BodyShape {
  /** Nothing. */
  NONE,
  /** A lockspace. */
  LOCKSPACE,
  /** A lockspace and a host event. */
  LOCKSPACE_EVENT,
  /** A lockspace and a host. */
  LOCKSPACE_HOST,
  /** A lockspace and a leader record. */
  LOCKSPACE_RECORD,
  /** A resource without its disks. */
  RESOURCE,
  /** A resource and its disks. */
  RESOURCE_DISKS,
  /** As many resources with disks as the header's data says, then options. */
  ACQUIRE,
  /** Resources without disks; how many depends on flags and data. */
  RELEASE,
  /** A path and an argument string, 128 bytes each. */
  KILLPATH,
  /** A disk. */
  DISK,
  /** A resource without its disks, and as many bytes as the stated length leaves. */
  VALUE,
  /** A resource index. */
  INDEX,
  /** A resource index and one of its entries. */
  INDEX_ENTRY
}
