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
 * @param client the connection on which it arrived
 * @param target the client whose leases it concerns; {@code client} if it concerns no holder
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

  /** A reply that reports success and has no body. */
  Answer.Reply done() {
    return result(0);
  }

  Answer.Reply result(int result) {
    return new Answer.Reply(WireMessage.result(header(), result));
  }

  /**
   * A reply that reports success and has a body.
   *
   * @param data2 the value for the reply's header
   */
  Answer with(int data2, List<? extends WirePart> parts) {
    return reply(0, data2, parts);
  }

  /** A reply that has a body, whatever its result. */
  Answer reply(int result, int data2, List<? extends WirePart> parts) {
    return new Answer.Reply(WireMessage.sized(header().reply(result).withData2(data2), parts));
  }
}
