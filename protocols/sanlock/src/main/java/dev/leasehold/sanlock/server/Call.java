// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.Header;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WirePart;
import dev.leasehold.sanlock.wire.WireResource;
import java.util.List;

/**
 * A request that is being carried out.
 *
 * @param client whose connection it came in on
 * @param target whose leases it is about; for a command that is about nobody's, the client
 */
record Call(Client client, Client target, WireMessage request) {

  Header header() {
    return request.header();
  }

  /** Whether the request has a flag. */
  boolean has(int flag) {
    return Flags.has(header().flags(), flag);
  }

  WireLockspace lockspace() {
    return request.first(WireLockspace.class);
  }

  WireResource resource() {
    return request.first(WireResource.class);
  }

  /** It was done. */
  Answer.Reply done() {
    return result(0);
  }

  Answer.Reply result(int result) {
    return new Answer.Reply(WireMessage.result(header(), result));
  }

  /**
   * It was done, and this came of it.
   *
   * @param data2 in the header
   */
  Answer with(int data2, List<? extends WirePart> parts) {
    return reply(0, data2, parts);
  }

  /** A reply that has a body, whatever its result. */
  Answer reply(int result, int data2, List<? extends WirePart> parts) {
    return new Answer.Reply(WireMessage.sized(header().reply(result).withData2(data2), parts));
  }
}
