// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.client;

import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.Octets;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WireOptions;
import dev.leasehold.sanlock.wire.WirePart;
import dev.leasehold.sanlock.wire.WireResource;
import java.io.IOException;
import java.util.List;

/**
 * The leases of one registered process. Thread-safe, but the daemon runs only one command at a time
 * for a holder, and refuses a second one with EBUSY.
 */
@FunctionalInterface
public interface HolderClient {

  /** Sends a request about this holder and reads the reply, whatever its result. */
  WireMessage exchange(WireCommand command, int flags, int data, List<? extends WirePart> parts)
      throws IOException;

  /**
   * Sends a request about this holder.
   *
   * @throws SanlockException if the daemon refuses the request
   */
  default WireMessage ask(WireCommand command, int flags, int data, List<? extends WirePart> parts)
      throws IOException, SanlockException {
    return SanlockException.check(command, exchange(command, flags, data, parts));
  }

  /**
   * Acquires all of these leases or none, and returns when that is decided.
   *
   * @param resources at most 8 resources
   * @param flags the {@link Flags} of ACQUIRE
   * @param ownerName the holder's name from now on, at most 48 bytes
   * @throws SanlockException with ACQUIRE_IDLIVE if a live host holds a lease, EEXIST if this host
   *     holds it, EAGAIN if it is shared or being released here, ENOSPC if the lockspace is not
   *     joined, or another code
   */
  default void acquire(List<WireResource> resources, int flags, String ownerName)
      throws IOException, SanlockException {
    WireOptions named = new WireOptions(Name.of(ownerName), 0, 0);
    ask(WireCommand.ACQUIRE, flags, resources.size(), named.after(resources));
  }

  /**
   * Releases these leases. The holder no longer has them, whatever the result.
   *
   * @throws SanlockException with EPERM if one of the leases was not held, or with the code of an
   *     I/O error, after which the daemon continues the release
   */
  default void release(List<WireResource> resources) throws IOException, SanlockException {
    List<WireResource> named = resources.stream().map(WireResource::withoutDisks).toList();
    ask(WireCommand.RELEASE, 0, named.size(), named);
  }

  /** Releases every lease of the holder. */
  default void releaseAll() throws IOException, SanlockException {
    ask(WireCommand.RELEASE, Flags.RELEASE_ALL, 0, List.of());
  }

  /**
   * Returns the holder's leases as sanlock's state string.
   *
   * @return for example {@code LS1:RA:/dev/vg/leases:1048576:3}; empty if it has no leases
   */
  default String inquire() throws IOException, SanlockException {
    WireMessage reply = ask(WireCommand.INQUIRE, 0, 0, List.of());
    return reply.first(Octets.class).toString().replaceFirst("(?s)\0.*", "");
  }
}
