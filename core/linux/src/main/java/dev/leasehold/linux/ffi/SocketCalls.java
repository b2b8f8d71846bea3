// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

import static dev.leasehold.linux.ffi.NativeFunction.callInt;
import static dev.leasehold.linux.ffi.NativeFunction.callLong;
import static dev.leasehold.linux.ffi.NativeFunction.struct;
import static dev.leasehold.linux.ffi.OpenFlags.CLOSE_ON_EXEC;
import static dev.leasehold.linux.ffi.OpenFlags.NON_BLOCKING;
import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.List;

/**
 * System calls for sockets that do not wait for the other end. Every result is zero or positive, or
 * the negative errno.
 */
public final class SocketCalls {

  /** The maximum length of a socket's path in bytes, without the closing NUL. */
  public static final int MAX_PATH = 107;

  private static final int AF_UNIX = 1;
  private static final int AF_INET = 2;
  private static final int AF_INET6 = 10;
  private static final int SOCK_STREAM = 1;
  private static final int SOCK_DGRAM = 2;
  private static final int MSG_PEEK = 0x2;
  private static final int MSG_DONTWAIT = 0x40;
  private static final int MSG_NOSIGNAL = 0x4000;
  private static final int MSG_CMSG_CLOEXEC = 0x4000_0000;
  private static final int SHUT_RD = 0;
  private static final int SHUT_WR = 1;

  private static final int SOL_SOCKET = 1;
  private static final int SO_TYPE = 3;
  private static final int SO_REUSEPORT = 15;
  private static final int SO_PEERCRED = 17;
  private static final int SO_PEERSEC = 31;
  private static final int SO_ACCEPTCONN = 30;
  private static final int SO_DOMAIN = 39;
  private static final int SO_ATTACH_REUSEPORT_CBPF = 51;
  private static final int SO_PEERGROUPS = 59;
  private static final int SO_PEERPIDFD = 77;
  private static final int SO_PASSRIGHTS = 83;
  private static final int SCM_RIGHTS = 1;
  private static final int SOL_IPV6 = 41;
  private static final int IPV6_V6ONLY = 26;
  private static final short BPF_RETURN = 6;
  private static final int INITIAL_GROUPS = 64;
  private static final int ERANGE = 34;

  private static final int F_SETFD = 2;
  private static final int F_GETFL = 3;
  private static final int F_SETFL = 4;
  private static final int F_DUPFD_CLOEXEC = 1030;
  private static final int FD_CLOEXEC = 1;

  // Sizes in bytes on 64-bit machines.

  private static final int MSGHDR = 56;
  private static final int CMSGHDR = 16;

  private SocketCalls() {}

  /** socket(2) for a stream: a descriptor, closed on exec. */
  public static int socket() {
    return callInt("socket", AF_UNIX, SOCK_STREAM | NON_BLOCKING | CLOSE_ON_EXEC, 0);
  }

  /** socketpair(2) of connected local stream sockets, closed on exec: both into {@code ends}. */
  public static int socketPair(int[] ends) {
    return callInt("socketpair", AF_UNIX, SOCK_STREAM | CLOSE_ON_EXEC, 0, ends);
  }

  /**
   * bind(2) to a path of at most {@link #MAX_PATH} bytes. The file gets the permissions that
   * fchmod(2) gave the socket, less the umask.
   */
  public static int bind(int socket, String path) {
    byte[] address = address(path);
    return callInt("bind", socket, address, address.length);
  }

  /** connect(2); EAGAIN while the other end's queue is full. */
  public static int connect(int socket, String path) {
    byte[] address = address(path);
    return callInt("connect", socket, address, address.length);
  }

  /** struct sockaddr_un. */
  private static byte[] address(String path) {
    byte[] bytes = path.getBytes(StandardCharsets.UTF_8);
    if (bytes.length == 0 || bytes.length > MAX_PATH || path.indexOf('\0') >= 0) {
      throw new IllegalArgumentException("a socket's path has 1 to 107 bytes without a NUL");
    }
    byte[] address = new byte[2 + bytes.length + 1];
    ByteBuffer.wrap(address).order(ByteOrder.nativeOrder()).putShort((short) AF_UNIX).put(bytes);
    return address;
  }

  /**
   * getsockname(2).
   *
   * @param path a buffer of {@link #MAX_PATH} + 1 bytes that receives the socket's path; it begins
   *     with NUL if the socket has none
   */
  public static int name(int socket, byte[] path) {
    ByteBuffer address = struct(2 + path.length);
    int result = callInt("getsockname", socket, address, new int[] {address.capacity()});
    address.get(2, path);
    return result;
  }

  /**
   * setsockopt(2) SO_PASSRIGHTS, Linux 6.16: no process can send descriptors to this socket, or to
   * the connections that are made to it from now on. ENOPROTOOPT on an older kernel.
   */
  public static int refuseDescriptors(int socket) {
    return callInt("setsockopt", socket, SOL_SOCKET, SO_PASSRIGHTS, new int[] {0}, Integer.BYTES);
  }

  /** Whether descriptors can be sent to a socket although this kernel could refuse them. */
  public static boolean couldRefuseDescriptors(int socket) {
    return option(socket, SO_PASSRIGHTS) == 1;
  }

  /**
   * Binds a UDP socket that only reserves its address. No other user can bind that address while
   * the socket is open. The same user can bind one more socket to it with SO_REUSEPORT, and that
   * socket then gets all datagrams (SO_ATTACH_REUSEPORT_CBPF, socket(7)).
   *
   * @return a descriptor, closed on exec; EADDRINUSE if any socket has the address already
   */
  public static int reserveUdp(InetSocketAddress address) {
    // The family must be that of the JDK's sockets, which is IPv6 wherever the kernel has it.
    int fd = callInt("socket", AF_INET6, SOCK_DGRAM | CLOSE_ON_EXEC, 0);
    boolean hasIpv6 = fd >= 0;
    if (!hasIpv6) {
      fd = callInt("socket", AF_INET, SOCK_DGRAM | CLOSE_ON_EXEC, 0);
    }
    if (fd < 0) {
      return fd;
    }
    if (hasIpv6) {
      int _ = callInt("setsockopt", fd, SOL_IPV6, IPV6_V6ONLY, new int[] {0}, Integer.BYTES);
    }
    // A socket that has a program before it is bound joins no other sockets, so it is the first.
    int result = preferSecondSocket(fd);
    if (result == 0) {
      ByteBuffer name = hasIpv6 ? ipv6Address(address) : ipv4Address(address);
      result = callInt("bind", fd, name, name.capacity());
    }
    if (result < 0) {
      FileSystemCalls.close(fd);
    }
    return result < 0 ? result : fd;
  }

  /**
   * Sets SO_REUSEPORT on a socket that only reserves a port, and has the kernel deliver all
   * datagrams to the next socket that binds that port, which is the daemon's.
   */
  private static int preferSecondSocket(int socket) {
    int _ = callInt("setsockopt", socket, SOL_SOCKET, SO_REUSEPORT, new int[] {1}, Integer.BYTES);
    try (Arena arena = Arena.ofConfined()) {
      // One struct sock_filter, which means "return 1", and the struct sock_fprog that lists it.
      byte[] filter = struct(8).putShort(0, BPF_RETURN).putInt(4, 1).array();
      long filters = arena.allocateFrom(JAVA_BYTE, filter).address();
      ByteBuffer program = struct(16).putShort(0, (short) 1).putLong(8, filters);
      return callInt(
          "setsockopt", socket, SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, program, program.capacity());
    }
  }

  /** struct sockaddr_in. */
  private static ByteBuffer ipv4Address(InetSocketAddress address) {
    return withPort(struct(16).putShort(0, (short) AF_INET), address)
        .put(4, address.getAddress().getAddress(), 0, Integer.BYTES);
  }

  /** struct sockaddr_in6. An IPv4 address is mapped, and 0.0.0.0 becomes all addresses. */
  private static ByteBuffer ipv6Address(InetSocketAddress address) {
    ByteBuffer name = withPort(struct(28).putShort(0, (short) AF_INET6), address);
    InetAddress host = address.getAddress();
    if (host instanceof Inet6Address ipv6) {
      return name.put(8, host.getAddress()).putInt(24, ipv6.getScopeId());
    }
    return host.isAnyLocalAddress()
        ? name
        : name.putShort(18, (short) -1).put(20, host.getAddress());
  }

  private static ByteBuffer withPort(ByteBuffer name, InetSocketAddress address) {
    return name.put(2, (byte) (address.getPort() >> 8)).put(3, (byte) address.getPort());
  }

  /** listen(2). */
  public static int listen(int socket, int backlog) {
    return callInt("listen", socket, backlog);
  }

  /** accept4(2): a descriptor, closed on exec; EAGAIN if no connection is waiting. */
  public static int accept(int socket) {
    return callInt("accept4", socket, 0, 0, NON_BLOCKING | CLOSE_ON_EXEC);
  }

  /** recv(2): bytes received, 0 at the end; EAGAIN if there is nothing yet. */
  public static int receive(int socket, byte[] into, int offset, int length) {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment buffer = arena.allocate(length);
      long result = callLong("recv", socket, buffer.address(), length, MSG_DONTWAIT);
      if (result > 0) {
        MemorySegment.copy(buffer, JAVA_BYTE, 0, into, offset, (int) result);
      }
      return (int) result;
    }
  }

  /** send(2), without a signal if the other end is gone: bytes sent; EAGAIN if there is no room. */
  public static int send(int socket, byte[] from, int offset, int length) {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment buffer = arena.allocate(length);
      MemorySegment.copy(from, offset, buffer, JAVA_BYTE, 0, length);
      return (int) callLong("send", socket, buffer.address(), length, MSG_DONTWAIT | MSG_NOSIGNAL);
    }
  }

  /** shutdown(2) of the receiving direction. A listening socket then refuses connections. */
  public static int shutdownInput(int socket) {
    return callInt("shutdown", socket, SHUT_RD);
  }

  /** shutdown(2) of the sending direction. */
  public static int shutdownOutput(int socket) {
    return callInt("shutdown", socket, SHUT_WR);
  }

  /**
   * Sends one datagram, as sd_notify(3) does.
   *
   * @param path of the socket; a first {@code @} stands for the abstract name space
   * @param descriptors whose copies the receiver gets (SCM_RIGHTS)
   * @return bytes sent
   */
  public static int datagram(String path, String text, int... descriptors) {
    if (path.getBytes(StandardCharsets.UTF_8).length > MAX_PATH) {
      return -Errno.EINVAL;
    }
    int fd = callInt("socket", AF_UNIX, SOCK_DGRAM | CLOSE_ON_EXEC, 0);
    if (fd < 0) {
      return fd;
    }
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment address = arena.allocateFrom(JAVA_BYTE, address(path));
      if (path.startsWith("@")) {
        address.set(JAVA_BYTE, 2, (byte) 0);
      }
      MemorySegment message = message(arena, text, rights(arena, descriptors));
      message.set(JAVA_LONG, 0, address.address());
      // In the abstract name space, a closing NUL would be part of the name.
      message.set(JAVA_INT, 8, (int) address.byteSize() - 1);
      return callInt("sendmsg", fd, message.address(), MSG_NOSIGNAL | MSG_DONTWAIT);
    } finally {
      FileSystemCalls.close(fd);
    }
  }

  /** Sends one byte with copies of up to 253 descriptors; EAGAIN if there is no room. */
  public static int sendDescriptor(int socket, int... descriptors) {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment message = message(arena, ".", rights(arena, descriptors));
      return callInt("sendmsg", socket, message.address(), MSG_NOSIGNAL | MSG_DONTWAIT);
    }
  }

  /**
   * Returns a copy of the next descriptor that {@link #sendDescriptor} has sent, closed on exec,
   * and leaves the message in the socket; negative if there is none.
   */
  public static int peekDescriptor(int socket) {
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment rights = rights(arena, -Errno.EAGAIN);
      long message = message(arena, ".", rights).address();
      int result = callInt("recvmsg", socket, message, MSG_PEEK | MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
      return result < 0 ? result : rights.get(JAVA_INT, CMSGHDR);
    }
  }

  /** Drops the next message, and so closes its descriptors; not positive if there is none. */
  public static int discardDescriptors(int socket) {
    try (Arena arena = Arena.ofConfined()) {
      return callInt("recvmsg", socket, message(arena, ".", rights(arena)).address(), MSG_DONTWAIT);
    }
  }

  /** struct msghdr: address and its length, parts and their number, control data and its length. */
  private static MemorySegment message(Arena arena, String text, MemorySegment control) {
    MemorySegment body = arena.allocateFrom(text, StandardCharsets.UTF_8);
    MemorySegment iovec = arena.allocateFrom(JAVA_LONG, body.address(), body.byteSize() - 1);
    MemorySegment message = arena.allocate(MSGHDR, Long.BYTES);
    message.set(JAVA_LONG, 16, iovec.address());
    message.set(JAVA_LONG, 24, 1);
    message.set(JAVA_LONG, 32, control.address());
    message.set(JAVA_LONG, 40, control.byteSize());
    return message;
  }

  /** struct cmsghdr and the descriptors, as CMSG_SPACE(3) has it. */
  private static MemorySegment rights(Arena arena, int... descriptors) {
    if (descriptors.length == 0) {
      return MemorySegment.NULL;
    }
    long length = CMSGHDR + (long) descriptors.length * Integer.BYTES;
    long space = (length + Long.BYTES - 1) / Long.BYTES * Long.BYTES;
    MemorySegment control = arena.allocate(space, Long.BYTES);
    control.set(JAVA_LONG, 0, length);
    control.set(JAVA_INT, 8, SOL_SOCKET);
    control.set(JAVA_INT, 12, SCM_RIGHTS);
    MemorySegment.copy(descriptors, 0, control, JAVA_INT, CMSGHDR, descriptors.length);
    return control;
  }

  /**
   * getsockopt(2) SO_PEERCRED and SO_PEERGROUPS: the process that connected, as it was then.
   *
   * @param ids gets its pid, 0 where that is of another namespace, its uid, its gid, and its
   *     supplementary groups. The groups are left out if the kernel does not report them, which
   *     only reduces rights
   */
  public static int peer(int socket, List<Integer> ids) {
    int result = option(socket, SO_PEERCRED, 3, ids);
    int _ = result < 0 ? result : option(socket, SO_PEERGROUPS, INITIAL_GROUPS, ids);
    return result;
  }

  /**
   * getsockopt(2) SO_PEERSEC: the security label of the other end.
   *
   * @param label receives the label, followed by zeros
   */
  public static int peerLabel(int socket, byte[] label) {
    return callInt("getsockopt", socket, SOL_SOCKET, SO_PEERSEC, label, new int[] {label.length});
  }

  /**
   * getsockopt(2) SO_PEERPIDFD, Linux 6.5: a pidfd of the process that connected, which no reuse of
   * its number can mislead.
   *
   * @return the descriptor, closed on exec; ENOPROTOOPT on an older kernel
   */
  public static int peerPidfd(int socket) {
    return option(socket, SO_PEERPIDFD);
  }

  /** Whether a descriptor is a local stream socket that connections can be accepted from. */
  public static boolean isListener(int descriptor) {
    return option(descriptor, SO_DOMAIN) == AF_UNIX
        && option(descriptor, SO_TYPE) == SOCK_STREAM
        && option(descriptor, SO_ACCEPTCONN) == 1;
  }

  private static int option(int socket, int option) {
    int[] value = {0};
    int result =
        callInt("getsockopt", socket, SOL_SOCKET, option, value, new int[] {Integer.BYTES});
    return result < 0 ? result : value[0];
  }

  /**
   * @param room how many numbers are expected; the call is repeated if there are more
   */
  private static int option(int socket, int option, int room, List<Integer> numbers) {
    int[] values = new int[room];
    int[] length = {room * Integer.BYTES};
    int result = callInt("getsockopt", socket, SOL_SOCKET, option, values, length);
    int count = length[0] / Integer.BYTES;
    if (result == -ERANGE && count > room) {
      return option(socket, option, count, numbers);
    }
    for (int i = 0; i < count && result >= 0; i++) {
      numbers.add(values[i]);
    }
    return result;
  }

  /** fcntl(2): another descriptor of the same socket, closed on exec. */
  public static int duplicate(int descriptor) {
    return callInt("fcntl", descriptor, F_DUPFD_CLOEXEC, 0);
  }

  /** fcntl(2): makes an inherited descriptor non-blocking and closed on exec. */
  public static int adoptDescriptor(int descriptor) {
    int flags = callInt("fcntl", descriptor, F_GETFL);
    int result = flags < 0 ? flags : callInt("fcntl", descriptor, F_SETFL, flags | NON_BLOCKING);
    return result < 0 ? result : keepOnExec(descriptor, false);
  }

  /** fcntl(2): whether a program started by exec(3) inherits the descriptor. */
  public static int keepOnExec(int descriptor, boolean keep) {
    return callInt("fcntl", descriptor, F_SETFD, keep ? 0 : FD_CLOEXEC); // There is no other flag.
  }
}
