// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

/**
 * Why a guest cannot be started on another host, in words for people.
 *
 * @param cause a clause such as {@code network backup is not active}
 * @param remedy what to do; empty if there is no advice
 * @param isDoubt whether this is only a forecast that libvirt will refuse the guest, so that a
 *     failover or a migration is tried all the same. Any other obstacle is a veto
 */
public record FailoverObstacle(String cause, String remedy, boolean isDoubt) {
  /** The obstacle of a host whose libvirt hangs, or refuses connections. */
  public static final FailoverObstacle LIBVIRT_UNRESPONSIVE =
      new FailoverObstacle("libvirt does not answer", "see why \"virsh list\" fails there");

  /** The obstacle of a host whose libvirt was stopped, which Leasehold does not undo. */
  public static final FailoverObstacle LIBVIRT_STOPPED =
      new FailoverObstacle("libvirt is stopped", "start libvirtd or virtqemud there");

  /** Creates a veto. */
  public FailoverObstacle(String cause, String remedy) {
    this(cause, remedy, false);
  }

  /** Returns this obstacle as a {@linkplain #isDoubt doubt}. */
  public FailoverObstacle asDoubt() {
    return new FailoverObstacle(cause, remedy, true);
  }

  /** Splits a text of the form {@code CAUSE; REMEDY}. */
  public static FailoverObstacle of(String message) {
    int end = message.indexOf("; ");
    return end < 0
        ? new FailoverObstacle(message, "")
        : new FailoverObstacle(message.substring(0, end), message.substring(end + 2));
  }

  /** Returns the cause and the remedy as one text. */
  public String message() {
    return remedy.isEmpty() ? cause : cause + "; " + remedy;
  }

  /** The obstacle of a host on which a storage pool of the guest is missing or stopped. */
  public static FailoverObstacle inactivePool(String name) {
    return new FailoverObstacle(
        "storage pool " + name + " is not active",
        "define pool " + name + " on that host, start it, and enable its autostart");
  }
}
