// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.sanlock.wire.WireCommand;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** How many connections there are, and for whom. */
class LimitsTest {
  private static final Duration SECOND = Duration.ofSeconds(1);

  @TempDir Path dir;
  private final Scripted engine = new Scripted();

  private TestServer server(int all, Duration idle) throws IOException {
    return new TestServer(
        dir,
        engine.manager(),
        OtherLimits.withTimes(
            OtherLimits.withConnections(ServerLimits.DEFAULT, all, all - 1), idle, SECOND, SECOND));
  }

  @Test
  void anIdleConnectionMakesRoomAndAHolderDoesNot() throws Exception {
    try (TestServer server = server(3, Duration.ZERO);
        RawClient holder = server.connect().register();
        RawClient idle = server.connect()) {
      assertThat(holder.isAlive()).isTrue();
      server.awaitConnections(
          2); // it asks for nothing: who has just been answered may count as busy
      try (RawClient third = server.connect()) {
        assertThat(third.isAlive()).isTrue();
        try (RawClient fourth = server.connect()) {
          assertThat(fourth.isAlive()).isTrue();
          assertThat(idle.isClosedByDaemon()).isTrue();
          assertThat(holder.isAlive()).isTrue();
        }
      }
    }
  }

  @Test
  void aUserDoesNotPushOutAConnectionOfRoots() throws Exception {
    try (TestServer server = server(3, Duration.ZERO);
        RawClient root = server.connect()) {
      assertThat(root.isAlive()).isTrue();
      // These ask for nothing: who has just been answered may count as busy for a moment.
      try (RawClient idle = connectedAs(server, 60_001, 2);
          RawClient other = connectedAs(server, 60_001, 3);
          RawClient user = server.connectAs(60_002)) {
        assertThat(user.isAlive()).isTrue();
        assertThat(idle.isClosedByDaemon()).isTrue();
        assertThat(other.isAlive()).isTrue();
        assertThat(root.isAlive()).isTrue();
      }
    }
  }

  private static RawClient connectedAs(TestServer server, int uid, int connections)
      throws Exception {
    RawClient client = server.connectAs(uid);
    server.awaitConnections(connections);
    return client;
  }

  @Test
  void whenAllAreInUseANewOneIsRefusedAndTheOthersContinue() throws Exception {
    try (TestServer server = server(3, Duration.ofHours(1))) {
      List<RawClient> holders = new ArrayList<>();
      for (int i = 0; i < 3; i++) {
        holders.add(server.connect().register());
        assertThat(holders.getLast().isAlive()).isTrue();
      }
      long start = System.nanoTime();
      for (int i = 0; i < 20; i++) {
        try (RawClient more = server.connect()) {
          assertThat(more.isClosedByDaemon()).isTrue();
        }
      }
      long seconds = Duration.ofNanos(System.nanoTime() - start).toSeconds();
      for (RawClient holder : holders) {
        holder.send(WireCommand.INQUIRE, 0, 0, -1);
        assertThat(holder.result(WireCommand.INQUIRE)).isZero();
      }
      // Said once a second, not twenty times.
      assertThat(server.daemon().lines().stream().filter(line -> line.contains("refused")).count())
          .isBetween(1L, seconds + 2);
      holders.forEach(RawClient::close);
    }
  }

  @Test
  void slotsAreGivenOutFromTheLowest() throws Exception {
    try (TestServer server = server(10, SECOND);
        RawClient one = server.connect();
        RawClient two = server.connect()) {
      assertThat(one.isAlive()).isTrue();
      assertThat(two.isAlive()).isTrue();
      one.hangUp();
      server.awaitConnections(1);
      try (RawClient three = server.connect()) {
        three.send(WireCommand.STATUS, 0, 2, 0);
        assertThat(three.reply(WireCommand.STATUS).toString()).contains("ci=2 ").contains("ci=3 ");
      }
    }
  }

  @Test
  void aThousandClientsAreServedAtOnce() throws Exception {
    try (TestServer server = server(2000, SECOND)) {
      List<RawClient> clients = new ArrayList<>();
      for (int i = 0; i < 1100; i++) {
        clients.add(server.connect().register());
      }
      for (RawClient client : clients) {
        client.send(WireCommand.INQUIRE, 0, 0, -1);
      }
      for (RawClient client : clients) {
        assertThat(client.result(WireCommand.INQUIRE)).isZero();
      }
      clients.forEach(RawClient::close);
      engine.awaitCalls("unregister", 1100);
      server.awaitConnections(0);
    }
  }
}
