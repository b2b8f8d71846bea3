// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.rpc;

import java.util.Optional;
import java.util.UUID;

/** The arguments of a call (docs/spec/libvirt-lockd.md 3). Flags are as sent, not yet checked. */
public sealed interface LockCall {
  /** ACQUIRE: the lock is shared, so several owners may hold it. */
  int SHARED = 1;

  /** ACQUIRE: the file is made and removed with the lock. */
  int AUTOCREATE = 2;

  /** The flag bits of the call; 0 for a procedure that has no flags. */
  default int flags() {
    return 0;
  }

  /** The flag bits that the procedure knows. */
  default int knownFlags() {
    return 0;
  }

  /**
   * Registers the owner of the connection's locks.
   *
   * @param uuid the guest's UUID
   * @param name the guest's name
   * @param id the guest's id, unsigned
   * @param pid the guest's process id
   */
  record Register(UUID uuid, String name, int id, int pid, int flags) implements LockCall {}

  /** Forbids further calls on this connection. */
  record Restrict(int flags) implements LockCall {}

  /** Acquires a lock. {@code path} is the lockspace, empty for the default one. */
  record AcquireResource(String path, String name, int flags) implements LockCall {
    @Override
    public int knownFlags() {
      return SHARED | AUTOCREATE;
    }

    /** Whether others may hold the lock at the same time. */
    public boolean shared() {
      return (flags & SHARED) != 0;
    }

    /** Whether virtlockd would create the lock file. */
    public boolean autocreate() {
      return (flags & AUTOCREATE) != 0;
    }
  }

  /** Releases a lock. */
  record ReleaseResource(String path, String name, int flags) implements LockCall {}

  /** Creates a lockspace, which may exist already. */
  record CreateLockspace(String path) implements LockCall {}

  /**
   * Reads the arguments of a procedure. What follows them is ignored.
   *
   * @return empty if libvirt uses no procedure of that number
   * @throws XdrException if the arguments are incomplete or malformed
   */
  static Optional<LockCall> decode(int procedure, byte[] payload) throws XdrException {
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
