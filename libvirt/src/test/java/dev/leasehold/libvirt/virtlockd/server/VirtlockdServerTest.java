// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.server;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.libvirt.virtlockd.rpc.LockCall;
import dev.leasehold.libvirt.virtlockd.rpc.RpcError;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.socket.SocketFile;
import dev.leasehold.linux.socket.UnixSockets;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The socket of a daemon that cannot start, and the limit of connections. */
class VirtlockdServerTest {
  private static final String CAUSE = "leasehold.conf, line 3";

  private final UnixSockets sockets = new UnixSockets();
  private Path socket;
  private VirtlockdServer server;

  @BeforeEach
  void listenForOneConnection(@TempDir Path directory) throws IOException {
    socket = directory.resolve("virtlockd-sock");
    server =
        VirtlockdServer.refusing(
            sockets.listen(SocketFile.ownedByUs(socket)),
            CAUSE,
            Account.current().uid(),
            1,
            (_, _) -> {});
    server.start();
  }

  @AfterEach
  void close() {
    server.close();
    sockets.close();
  }

  @Test
  void aDaemonThatCannotStartRefusesEachCallWithItsCause() throws IOException {
    try (LibvirtClient libvirt = new LibvirtClient(sockets, socket)) {
      for (LockCall call :
          List.of(
              new LockCall.Register(LibvirtClient.uuid("web"), "web", 1, 42, 0),
              new LockCall.Restrict(0),
              new LockCall.AcquireResource("", "/srv/web", 0))) {
        RpcError refusal = libvirt.call(call).orElseThrow();
        assertThat(refusal.code()).isEqualTo(RpcError.SYSTEM_ERROR);
        assertThat(refusal.message()).contains(CAUSE);
      }
    }
  }

  @Test
  void aConnectionBeyondTheLimitIsClosedAndTheEarlierOneIsStillServed() throws IOException {
    try (LibvirtClient first = new LibvirtClient(sockets, socket);
        LibvirtClient second = new LibvirtClient(sockets, socket)) {
      assertThatThrownBy(() -> second.acquire("/srv/db")).isInstanceOf(IOException.class);
      assertThat(first.acquire("/srv/web")).isPresent();
    }
  }
}
