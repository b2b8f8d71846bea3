// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.virtlockd.rpc;

import java.util.Optional;
import java.util.UUID;

/** The arguments of a call (docs/spec/libvirt-lockd.md 3). Flags are as sent, not yet checked. */
public sealed interface LockCall {
  /** ACQUIRE: several owners may hold it so. */
  int SHARED = 1;

  /** ACQUIRE: the file is made and removed with the lock. */
  int AUTOCREATE = 2;

  /** The flag bits; 0 for a procedure without. */
  default int flags() {
    return 0;
  }

  /** The flag bits that the procedure knows. */
  default int knownFlags() {
    return 0;
  }

  /**
   * The owner of locks.
   *
   * @param uuid of the guest
   * @param name of the guest
   * @param id of the guest, unsigned
   * @param pid of its process
   */
  record Register(UUID uuid, String name, int id, int pid, int flags) implements LockCall {}

  /** No further call on this connection. */
  record Restrict(int flags) implements LockCall {}

  /** A lock: {@code path} is the lockspace, empty for the default one. */
  record AcquireResource(String path, String name, int flags) implements LockCall {
    @Override
    public int knownFlags() {
      return SHARED | AUTOCREATE;
    }

    /** Whether others may hold it at the same time. */
    public boolean shared() {
      return (flags & SHARED) != 0;
    }

    /** Whether the original would make the file. */
    public boolean autocreate() {
      return (flags & AUTOCREATE) != 0;
    }
  }

  /** A lock no more. */
  record ReleaseResource(String path, String name, int flags) implements LockCall {}

  /** A lockspace; it may exist. */
  record CreateLockspace(String path) implements LockCall {}

  /**
   * Reads the arguments of a procedure. What follows them is ignored.
   *
   * @return empty if libvirt uses no procedure of that number
   * @throws XdrFault if they are not there
   */
  static Optional<LockCall> decode(int procedure, byte[] payload) throws XdrFault {
    XdrReader in = new XdrReader(payload);
    return Optional.ofNullable(
        switch (procedure) {
          case 1 -> new Register(in.uuid(), in.text(), in.number(), in.number(), in.number());
          case 2 -> new Restrict(in.number());
          case 6 -> new AcquireResource(in.text(), in.text(), in.number());
          case 7 -> new ReleaseResource(in.text(), in.text(), in.number());
          case 8 -> new CreateLockspace(in.text());
          default -> null;
        });
  }
}
