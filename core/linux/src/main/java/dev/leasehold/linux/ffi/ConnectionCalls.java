// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

import static dev.leasehold.linux.ffi.NativeFunction.callInt;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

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
  private static final int COOKIE = 40;

  // Offsets in struct inet_diag_msg.
  private static final int STATE = 1;
  private static final int REPEATS = 3;
  private static final int ID_IN_ANSWER = 4;
  private static final int SEND_QUEUE = 60;
  private static final int INODE = 68;

  /** The most bytes that the kernel puts into one answer. */
  private static final int BUFFER_SIZE = 32_768;

  /** A mask with one bit for each state of TCP. */
  private static final int ALL_STATES = 0xFFF;

  /** The kernel's number for the TCP state of a socket that waits for connections. */
  public static final int LISTEN = 10;

  private ConnectionCalls() {}

  /** One connection, as the kernel has described it in a struct inet_diag_msg. Immutable. */
  public static final class Connection {
    private final byte[] bytes;

    private Connection(byte[] bytes) {
      this.bytes = bytes;
    }

    /** The kernel's number for the connection, which is never reused. */
    public long cookie() {
      return ByteBuffer.wrap(bytes).getLong(ID_IN_ANSWER + COOKIE);
    }

    /** The kernel's number for the TCP state of the connection, such as {@link #LISTEN}. */
    public int state() {
      return bytes[STATE];
    }

    /** Returns the TCP port that the connection has on this host. */
    public int ownPort() {
      return Short.toUnsignedInt(ByteBuffer.wrap(bytes).getShort(ID_IN_ANSWER));
    }

    /** The inode of its socket, as in {@code /proc/PID/fd}; 0 once the socket is closed. */
    public long inode() {
      return unsigned(INODE);
    }

    /** The bytes that the other end has not acknowledged. The FIN of a close counts as one byte. */
    public long unacknowledged() {
      return unsigned(SEND_QUEUE);
    }

    /**
     * Returns how many packets in a row the kernel has sent again, or has sent to ask whether the
     * other end has room for more data, without getting an answer. Any answer resets this to 0.
     */
    public int unanswered() {
      return Byte.toUnsignedInt(bytes[REPEATS]);
    }

    private long unsigned(int offset) {
      return Integer.toUnsignedLong(
          ByteBuffer.wrap(bytes).order(ByteOrder.nativeOrder()).getInt(offset));
    }

    private byte[] id() {
      return Arrays.copyOfRange(bytes, ID_IN_ANSWER, ID_IN_ANSWER + ID);
    }
  }

  /**
   * Lists the connections of IPv4 and of IPv6.
   *
   * @param states a bit for each state of TCP that is wanted
   * @return zero, or the negative errno if the list may be incomplete
   */
  public static int list(int states, List<Connection> found) {
    int ofIpv4 = ask(request(BY_FAMILY, REQUEST_ALL, AF_INET, states, new byte[ID]), found);
    int ofIpv6 = ask(request(BY_FAMILY, REQUEST_ALL, AF_INET6, states, new byte[ID]), found);
    return ofIpv6 == -Errno.ENOENT ? ofIpv4 : Math.min(ofIpv4, ofIpv6); // A kernel may lack IPv6.
  }

  /**
   * Destroys a connection, which drops its unsent data.
   *
   * @return zero, or the negative errno
   */
  public static int destroy(Connection connection) {
    byte[] request =
        request(DESTROY, REQUEST_AND_ANSWER, connection.bytes[0], ALL_STATES, connection.id());
    return ask(request, new ArrayList<>());
  }

  private static int ask(byte[] request, List<Connection> found) {
    int socket =
        callInt("socket", AF_NETLINK, SOCK_RAW | OpenFlags.CLOSE_ON_EXEC, NETLINK_SOCK_DIAG);
    if (socket < 0) {
      return socket;
    }
    try (ScopedFd _ = new ScopedFd(socket)) {
      return ask(socket, request, found);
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
  private static int ask(int socket, byte[] request, List<Connection> found) {
    byte[] bytes = new byte[BUFFER_SIZE];
    ByteBuffer answer = ByteBuffer.wrap(bytes).order(ByteOrder.nativeOrder());
    int size = SocketCalls.send(socket, request, 0, request.length);
    while (size >= 0) {
      size = SocketCalls.receive(socket, bytes, 0, BUFFER_SIZE);
      for (int at = 0; at < size; at += (answer.getInt(at) + 3) & ~3) {
        int type = answer.getShort(at + 4);
        if (type == DONE || type == ERROR) {
          return answer.getInt(at + HEADER);
        }
        found.add(
            new Connection(
                Arrays.copyOfRange(bytes, at + HEADER, at + HEADER + INODE + Integer.BYTES)));
      }
    }
    return size;
  }
}
