// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.server.RealEngine;
import dev.leasehold.sanlock.server.ServerLimits;
import dev.leasehold.sanlock.server.TestServer;
import dev.leasehold.sanlock.wire.Flags;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireHost;
import dev.leasehold.sanlock.wire.WireLockspace;
import dev.leasehold.sanlock.wire.WireResource;
import dev.leasehold.sanlock.wire.WireState;
import java.io.EOFException;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The client with our daemon on real files; module interop asks both daemons every command. */
class SanlockClientTest {
  private static final int MIB = 1 << 20;

  /** Longer than one write takes on a busy machine. */
  private static final int IO_TIMEOUT = 3;

  private static final Name LS = Name.of("LS1");

  private static RealEngine engine;
  private static TestServer server;
  private static SanlockClient client;
  private static WireLockspace lockspace;
  private static String file;

  @BeforeAll
  static void join(@TempDir Path dir) throws Exception {
    for (String name : List.of("ls", "res")) {
      try (RandomAccessFile sparse = new RandomAccessFile(dir.resolve(name).toFile(), "rw")) {
        sparse.setLength(16L * MIB);
      }
    }
    engine = new RealEngine("hostA");
    server = new TestServer(dir, engine.manager(), ServerLimits.DEFAULT);
    client = SanlockClient.at(server.path());
    lockspace =
        new WireLockspace(Name.of("LS1"), 1, 0, WireDisk.of(dir.resolve("ls").toString(), 0));
    file = dir.resolve("res").toString();
    client.ask(WireCommand.WRITE_LOCKSPACE, 0, 0, IO_TIMEOUT, List.of(lockspace));
    add(lockspace);
  }

  private static void add(WireLockspace lockspace) throws IOException, SanlockException {
    client.ask(WireCommand.ADD_LOCKSPACE, 0, IO_TIMEOUT, 0, List.of(lockspace));
  }

  @AfterAll
  static void leave() {
    server.close();
    engine.close();
    assertThat(engine.failures()).isEmpty();
  }

  @AfterEach
  void nobodyHoldsAnything() throws Exception {
    server.awaitConnections(0); // else the next test may find a registration of this one by its pid
    while (!engine.manager().leases().snapshot().leases().isEmpty()) {
      Thread.sleep(5);
    }
  }

  private static WireResource resource(String name, int number) throws Exception {
    WireResource resource =
        WireResource.of(
            Name.of("LS1"), Name.of(name), List.of(WireDisk.of(file, (long) number * MIB)));
    client.ask(WireCommand.WRITE_RESOURCE, 0, 0, 0, List.of(resource));
    return resource;
  }

  private static void refused(ErrorCode code, ThrowingCallable call) {
    assertThatThrownBy(call)
        .isInstanceOfSatisfying(SanlockException.class, e -> assertThat(e.code()).contains(code));
  }

  @Test
  void leases() throws Exception {
    WireResource one = resource("one", 0);
    WireResource two = resource("two", 1);
    try (RegisteredProcess holder = client.register()) {
      holder.acquire(List.of(one, two.withFlags(Flags.RES_SHARED)), 0, "the holder");
      assertThat(holder.inquire())
          .isEqualTo("LS1:one:" + file + ":0:1 LS1:two:" + file + ":" + MIB + ":SH");
      refused(ErrorCode.EEXIST, () -> holder.acquire(List.of(one), 0, ""));
      HolderClient same = client.process((int) ProcessHandle.current().pid());
      assertThat(same.inquire()).startsWith("LS1:one:");
      same.release(List.of(one));
      refused(ErrorCode.EPERM, () -> same.release(List.of(one)));
      holder.releaseAll();
      assertThat(holder.inquire()).isEmpty();
    }
  }

  @Test
  void lockspaces() throws Exception {
    WireDisk nowhere = WireDisk.of("/nowhere", 0);
    refused(ErrorCode.EEXIST, () -> add(lockspace));
    refused(ErrorCode.ENODEV, () -> add(new WireLockspace(Name.of("LS2"), 1, 0, nowhere)));
    assertThat(client.lockspaces()).containsExactly(lockspace);
    while (!joined()) {
      Thread.sleep(20);
    }
    assertThat(client.hosts(LS)).extracting(WireHost::flags).containsExactly(3);
  }

  private static boolean joined() throws IOException {
    try {
      return !client.hosts(LS).isEmpty();
    } catch (SanlockException e) {
      assertThat(e.code()).contains(ErrorCode.EAGAIN);
      return false;
    }
  }

  @Test
  void status() throws Exception {
    List<WireState> status = client.status(0);
    assertThat(status.getFirst().name()).isEqualTo(Name.of("hostA"));
    assertThat(status.getFirst().properties()).containsEntry("version_str", "3.8.5");
    assertThat(status).extracting(state -> state.name().toString()).contains("status", "LS1");
    assertThat(client.renewals(LS)).isNotEmpty();
    assertThat(client.hostStatus(LS)).isNotNull();
    refused(ErrorCode.ENOSPC, () -> client.hostStatus(Name.of("none")));
  }

  @Test
  void nobodyThere(@TempDir Path dir) {
    SanlockClient lonely = SanlockClient.of(Map.of("SANLOCK_RUN_DIR", dir.toString()));
    assertThatThrownBy(lonely::lockspaces).isInstanceOf(IOException.class);
    assertThatThrownBy(() -> client.process(0)).isInstanceOf(IllegalArgumentException.class);
  }

  @Test
  void aRegistrationThatIsClosedIsNoUse() throws Exception {
    RegisteredProcess holder = client.register();
    holder.close();
    holder.close();
    assertThatThrownBy(holder::inquire)
        .isInstanceOf(IOException.class)
        .isNotInstanceOf(EOFException.class);
  }
}
