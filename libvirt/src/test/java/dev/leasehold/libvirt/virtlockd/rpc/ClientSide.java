// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.rpc;

import dev.leasehold.testkit.LockdCall;
import java.util.List;

/** libvirt's half of the protocol: it writes calls, and reads errors. */
public final class ClientSide {
  private ClientSide() {}

  public static LockdCall of(LockCall call) {
    return switch (call) {
      case LockCall.Register(var uuid, var name, var id, var pid, var flags) ->
          LockdCall.register(uuid, name, id, pid, flags);
      case LockCall.Restrict(var flags) -> new LockdCall(2, List.of(flags));
      case LockCall.AcquireResource(var path, var name, var flags) ->
          LockdCall.acquire(path, name, flags);
      case LockCall.ReleaseResource(var path, var name, var flags) ->
          LockdCall.release(path, name, flags);
      case LockCall.CreateLockspace(var path) -> new LockdCall(8, List.of(path));
    };
  }

  public static RpcHeader header(int procedure, int serial) {
    return new RpcHeader(
        RpcHeader.LOCK_PROGRAM,
        RpcHeader.LOCK_VERSION,
        procedure,
        RpcHeader.CALL,
        serial,
        RpcHeader.OK);
  }

  public static Message message(LockCall call, int serial) {
    return new Message(header(of(call).procedure(), serial), of(call).payload());
  }

  /**
   * Reads an error.
   *
   * @throws XdrException if it is none that the daemon would write
   */
  public static RpcError error(byte[] payload) throws XdrException {
    XdrReader in = new XdrReader(payload);
    int code = in.number();
    int domain = in.number();
    String message = after(in, 1).text();
    String prefix = after(in, 2, 0, 1).text().replace("%s", "");
    String text = after(in, 1).text();
    if (!message.equals(prefix + text)) {
      throw new XdrException("an error whose message is composed otherwise");
    }
    return new RpcError(code, domain, prefix, text, after(in, 0).number());
  }

  /** These numbers must come first: whether optional values are there, and the level. */
  private static XdrReader after(XdrReader in, int... numbers) throws XdrException {
    for (int number : numbers) {
      int found = in.number();
      if (found != number) {
        throw new XdrException(found + " where " + number + " should be");
      }
    }
    return in;
  }
}
