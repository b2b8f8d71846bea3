// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.maintenance;

import dev.leasehold.libvirt.client.LibvirtException;

/**
 * Why a guest has not migrated.
 *
 * @param message a clause for people
 * @param isTemporary whether a later migration may work. Such a guest is never moved cold instead
 */
public record MigrationFailure(String message, boolean isTemporary) {
  static MigrationFailure temporary(String message) {
    return new MigrationFailure(message, true);
  }

  static MigrationFailure lasting(String message) {
    return new MigrationFailure(message, false);
  }

  /**
   * Classifies an error of libvirt, of which virsh passes on only the words. A fault of the network
   * is temporary, and so is a refusal because of a snapshot that was taken during the move.
   */
  static MigrationFailure of(LibvirtException error) {
    String message = error.message();
    return error.isRefusal()
        ? new MigrationFailure(
            message, HostConnections.isBlamedBy(message) || message.contains(" snapshots"))
        : temporary("no connection: " + message);
  }
}
