// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.testkit;

/**
 * How a test recognizes that a disk is refused because somebody holds its lease. {@code virsh} has
 * one exit code for all failures, and libvirt's "resource busy" also stands for other refusals,
 * such as that of a stale memory state. The engine's {@code CulpritTest} asserts the whole wording.
 */
public final class InUse {
  /** A part of each refusal for a disk that somebody holds exclusively. */
  public static final String EXCLUSIVELY = "is in use by";

  /** A part of each refusal for a disk that others share. */
  public static final String SHARED = "is in shared use by";

  private InUse() {}

  /** Returns a part of the refusal for a disk that this guest holds exclusively. */
  public static String byGuest(String name) {
    return EXCLUSIVELY + " guest " + name;
  }

  /** Returns a part of the refusal for a disk that this guest shares. */
  public static String sharedByGuest(String name) {
    return SHARED + " guest " + name;
  }

  /** Returns a part of the refusal for a disk that a process with this command line holds. */
  public static String byProcess(String command) {
    return EXCLUSIVELY + " " + command;
  }

  /** Returns a part of the refusal for a disk that a process with this command line shares. */
  public static String sharedByProcess(String command) {
    return SHARED + " " + command;
  }
}
