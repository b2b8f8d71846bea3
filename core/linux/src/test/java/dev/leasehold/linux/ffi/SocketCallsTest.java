// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.ffi;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class SocketCallsTest {

  private static final int ENOPROTOOPT = 92;

  private final int[] ends = new int[2];

  @BeforeEach
  void connect() {
    assertThat(SocketCalls.socketPair(ends)).isZero();
  }

  @AfterEach
  void disconnect() {
    FileSystemCalls.close(ends[0]);
    FileSystemCalls.close(ends[1]);
  }

  @Test
  void tellsThePeersProcessAndUser() throws IOException {
    int uid = (Integer) Files.getAttribute(Path.of("/proc/self"), "unix:uid");
    int gid = (Integer) Files.getAttribute(Path.of("/proc/self"), "unix:gid");
    List<Integer> ids = new ArrayList<>();
    assertThat(SocketCalls.peer(ends[0], ids)).isZero();
    assertThat(ids).startsWith((int) ProcessHandle.current().pid(), uid, gid);
  }

  @Test
  void tellsThePeerOfNoSocketAsAnError() throws IOException {
    Path file = Files.createTempFile("leasehold", ".test");
    int fd = FileSystemCalls.open(file.toString(), OpenFlags.READ_ONLY, 0);
    assertThat(SocketCalls.peer(fd, new ArrayList<>())).isEqualTo(-88); // ENOTSOCK
    FileSystemCalls.close(fd);
    Files.delete(file);
  }

  @Test
  void pinsThePeerByPidfd() {
    int pidfd = SocketCalls.peerPidfd(ends[0]);
    assumeKernelHasPeerPidfd(pidfd);
    assertThat(pidfd).isPositive();
    assertThat(PollCalls.readable(pidfd)).as("this process has ended").isZero();
    FileSystemCalls.close(pidfd);
  }

  private static void assumeKernelHasPeerPidfd(int result) {
    Assumptions.assumeTrue(result != -ENOPROTOOPT, "needs SO_PEERPIDFD, Linux 6.5");
  }
}
