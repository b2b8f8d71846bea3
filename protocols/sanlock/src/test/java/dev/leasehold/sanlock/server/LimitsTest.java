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

  private TestServer door(int all, Duration idle) throws IOException {
    return new TestServer(
        dir,
        engine.manager(),
        OtherLimits.withTimes(
            OtherLimits.withConnections(ServerLimits.DEFAULT, all, all - 1), idle, SECOND, SECOND));
  }

  @Test
  void anIdleConnectionMakesRoomAndAHolderDoesNot() throws Exception {
    try (TestServer door = door(3, Duration.ZERO);
        RawClient holder = door.connect().register();
        RawClient idle = door.connect()) {
      assertThat(holder.isAlive()).isTrue();
      door.awaitConnections(2); // it asks for nothing: who has just been answered may count as busy
      try (RawClient third = door.connect()) {
        assertThat(third.isAlive()).isTrue();
        try (RawClient fourth = door.connect()) {
          assertThat(fourth.isAlive()).isTrue();
          assertThat(idle.isClosedByDaemon()).isTrue();
          assertThat(holder.isAlive()).isTrue();
        }
      }
    }
  }

  @Test
  void aUserDoesNotPushOutAConnectionOfRoots() throws Exception {
    try (TestServer door = door(3, Duration.ZERO);
        RawClient root = door.connect()) {
      assertThat(root.isAlive()).isTrue();
      // These ask for nothing: who has just been answered may count as busy for a moment.
      try (RawClient idle = connectedAs(door, 60_001, 2);
          RawClient other = connectedAs(door, 60_001, 3);
          RawClient user = door.connectAs(60_002)) {
        assertThat(user.isAlive()).isTrue();
        assertThat(idle.isClosedByDaemon()).isTrue();
        assertThat(other.isAlive()).isTrue();
        assertThat(root.isAlive()).isTrue();
      }
    }
  }

  private static RawClient connectedAs(TestServer door, int uid, int connections) throws Exception {
    RawClient client = door.connectAs(uid);
    door.awaitConnections(connections);
    return client;
  }

  @Test
  void whenAllAreInUseANewOneIsRefusedAndTheOthersGoOn() throws Exception {
    try (TestServer door = door(3, Duration.ofHours(1))) {
      List<RawClient> holders = new ArrayList<>();
      for (int i = 0; i < 3; i++) {
        holders.add(door.connect().register());
        assertThat(holders.getLast().isAlive()).isTrue();
      }
      long start = System.nanoTime();
      for (int i = 0; i < 20; i++) {
        try (RawClient more = door.connect()) {
          assertThat(more.isClosedByDaemon()).isTrue();
        }
      }
      long seconds = Duration.ofNanos(System.nanoTime() - start).toSeconds();
      for (RawClient holder : holders) {
        holder.send(WireCommand.INQUIRE, 0, 0, -1);
        assertThat(holder.result(WireCommand.INQUIRE)).isZero();
      }
      // Said once a second, not twenty times.
      assertThat(door.daemon().lines().stream().filter(line -> line.contains("refused")).count())
          .isBetween(1L, seconds + 2);
      holders.forEach(RawClient::close);
    }
  }

  @Test
  void slotsAreGivenOutFromTheLowest() throws Exception {
    try (TestServer door = door(10, SECOND);
        RawClient one = door.connect();
        RawClient two = door.connect()) {
      assertThat(one.isAlive()).isTrue();
      assertThat(two.isAlive()).isTrue();
      one.hangUp();
      door.awaitConnections(1);
      try (RawClient three = door.connect()) {
        three.send(WireCommand.STATUS, 0, 2, 0);
        assertThat(three.reply(WireCommand.STATUS).toString()).contains("ci=2 ").contains("ci=3 ");
      }
    }
  }

  @Test
  void aThousandClientsAreServedAtOnce() throws Exception {
    try (TestServer door = door(2000, SECOND)) {
      List<RawClient> clients = new ArrayList<>();
      for (int i = 0; i < 1100; i++) {
        clients.add(door.connect().register());
      }
      for (RawClient client : clients) {
        client.send(WireCommand.INQUIRE, 0, 0, -1);
      }
      for (RawClient client : clients) {
        assertThat(client.result(WireCommand.INQUIRE)).isZero();
      }
      clients.forEach(RawClient::close);
      engine.awaitCalls("unregister", 1100);
      door.awaitConnections(0);
    }
  }
}
