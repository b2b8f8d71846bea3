// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.spi;

import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.util.Optional;

/** The joined lockspaces. Thread-safe, no I/O. */
public interface LockspaceDirectory {

  /** The lockspace of that name if it is joined, also if it is failing. */
  Optional<MemberLockspace> joined(Name name);

  /**
   * The lockspace of that name, ready to grant leases.
   *
   * @throws LeaseException ENOSPC (-28) if it is not joined or is failing, or if our host lease has
   *     run out
   */
  MemberLockspace usable(Name name) throws LeaseException;
}
