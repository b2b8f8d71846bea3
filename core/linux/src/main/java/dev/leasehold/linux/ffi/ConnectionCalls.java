// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

import static dev.leasehold.linux.ffi.NativeFunction.callInt;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;

/**
 * The kernel's list of TCP connections (sock_diag(7)). No call waits: the kernel answers while it
 * is asked.
 */
public final class ConnectionCalls {
  private static final int AF_INET = 2;
  private static final int AF_INET6 = 10;
  private static final int AF_NETLINK = 16;
  private static final int SOCK_RAW = 3;
  private static final int NETLINK_SOCK_DIAG = 4;
  private static final int TCP = 6;

  // Types and flags of messages.
  private static final int ERROR = 2;
  private static final int DONE = 3;
  private static final int BY_FAMILY = 20;
  private static final int DESTROY = 21;
  private static final int REQUEST_ALL = 0x301;
  private static final int REQUEST_AND_ANSWER = 0x5;

  // Bytes of struct nlmsghdr and of struct inet_diag_sockid, and offsets in the latter.
  private static final int HEADER = 16;
  private static final int ID = 48;
  private static final int PORT = 2;
  private static final int ADDRESS = 20;
  private static final int COOKIE = 40;

  /** The most bytes that the kernel puts into one answer. */
  private static final int ROOM = 32_768;

  /** A mask with one bit for each state of TCP. */
  public static final int ALL_STATES = 0xFFF;

  private ConnectionCalls() {}

  /**
   * Finds the connections to a port of another host.
   *
   * @param address the host's address, 4 or 16 bytes
   * @param states a bit for each state of TCP that is wanted
   * @param destroy whether to destroy the connections that are found, which drops their unsent data
   * @param found gets the kernel's cookie of each connection, which is never reused
   * @return zero, or the negative errno; with {@code destroy} also if a connection could not be
   *     destroyed
   */
  public static int find(byte[] address, int port, int states, boolean destroy, Set<Long> found) {
    int socket =
        callInt("socket", AF_NETLINK, SOCK_RAW | OpenFlags.CLOSE_ON_EXEC, NETLINK_SOCK_DIAG);
    if (socket < 0) {
      return socket;
    }
    try {
      int family = address.length == 4 ? AF_INET : AF_INET6;
      byte[] wanted = ByteBuffer.allocate(ID).putShort(PORT, (short) port).array();
      List<byte[]> ids = new ArrayList<>();
      int result = ask(socket, request(BY_FAMILY, REQUEST_ALL, family, states, wanted), ids);
      for (byte[] id : ids) {
        // Not every kernel filters the connections by port.
        if (Arrays.equals(id, PORT, PORT + 2, wanted, PORT, PORT + 2)
            && Arrays.equals(id, ADDRESS, ADDRESS + address.length, address, 0, address.length)) {
          found.add(ByteBuffer.wrap(id).getLong(COOKIE));
          if (destroy) {
            byte[] request = request(DESTROY, REQUEST_AND_ANSWER, family, states, id);
            result = Math.min(result, ask(socket, request, new ArrayList<>()));
          }
        }
      }
      return result;
    } finally {
      FileSystemCalls.close(socket);
    }
  }

  /** Builds a request: struct nlmsghdr and struct inet_diag_req_v2. */
  private static byte[] request(int type, int flags, int family, int states, byte[] id) {
    ByteBuffer request = ByteBuffer.allocate(HEADER + 8 + ID).order(ByteOrder.nativeOrder());
    request.putInt(request.capacity()).putShort((short) type).putShort((short) flags).putLong(0);
    request.put((byte) family).put((byte) TCP).putShort((short) 0).putInt(states).put(id);
    return request.array();
  }

  /** Reads the answer up to its last message, which has the result. */
  private static int ask(int socket, byte[] request, List<byte[]> ids) {
    byte[] bytes = new byte[ROOM];
    ByteBuffer answer = ByteBuffer.wrap(bytes).order(ByteOrder.nativeOrder());
    int size = SocketCalls.send(socket, request, 0, request.length);
    while (size >= 0) {
      size = SocketCalls.receive(socket, bytes, 0, ROOM);
      for (int at = 0; at < size; at += (answer.getInt(at) + 3) & ~3) {
        int type = answer.getShort(at + 4);
        if (type == DONE || type == ERROR) {
          return answer.getInt(at + HEADER);
        }
        ids.add(Arrays.copyOfRange(bytes, at + HEADER + 4, at + HEADER + 4 + ID));
      }
    }
    return size;
  }
}
