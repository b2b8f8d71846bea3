// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.KillPath;
import dev.leasehold.engine.holder.Restrictions;
import java.util.Optional;

/**
 * One holder's part in a lease. The token keeps the kill program and the restrictions that the
 * holder had at the acquisition; they apply when another host requests the lease (docs/spec/wire.md
 * 4.2, 4.3). Guarded by the table's lock.
 */
final class Token {
  static final int NO_SLOT = -1;

  final Resource resource;
  final HolderId holder;
  final int pid;
  final boolean persistent;
  final Optional<KillPath> killPath;
  final Restrictions restrictions;

  /**
   * Whether the lease is to become an orphan for a moment, so that the holder's successor can adopt
   * it.
   */
  boolean hasSuccessor;

  /** The holder's slot once the lease is granted. */
  int slot = NO_SLOT;

  Token(Resource resource, HolderSnapshot holder, boolean persistent) {
    this.resource = resource;
    this.holder = holder.id();
    this.pid = holder.process().pid();
    this.persistent = persistent;
    this.killPath = holder.killPath();
    this.restrictions = holder.restrictions();
  }

  boolean granted() {
    return slot != NO_SLOT;
  }

  GrantedLease view() {
    return resource.heldBy(this);
  }
}
