// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.libvirt.virtlockd.rpc.Message;
import dev.leasehold.libvirt.virtlockd.rpc.RpcError;
import dev.leasehold.libvirt.virtlockd.rpc.RpcHeader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;

/** The order of the calls and the signals. Tests with the real libvirt check the calls' bytes. */
class EmptyMigrationTest {
  private static final Guest WEB = new Guest(new UUID(1, 2), "web", 4242);
  private static final int[] PROCEDURES = {66, 1, 302, 307};

  private final List<String> steps = new ArrayList<>();
  private final ByteArrayOutputStream replies = new ByteArrayOutputStream();
  private int serial;
  private boolean isAlive = true;

  private RpcHeader nextCall() {
    return new RpcHeader(0x20008086, 1, PROCEDURES[serial], RpcHeader.CALL, serial++, 0);
  }

  private void accepts(int calls) {
    for (int i = 0; i < calls; i++) {
      replies.writeBytes(Message.of(nextCall().reply(RpcHeader.OK)).encode());
    }
  }

  private void refuses() {
    replies.writeBytes(Message.failure(nextCall(), RpcError.rpc("no")).encode());
  }

  private void end() throws LibvirtException {
    ByteArrayOutputStream calls =
        new ByteArrayOutputStream() {
          @Override
          public void flush() {
            steps.add("call " + ByteBuffer.wrap(toByteArray()).getInt(12));
            reset();
          }
        };
    new EmptyMigration(new ByteArrayInputStream(replies.toByteArray()), calls)
        .end("qemu:///system", WEB, signal -> steps.add("signal " + signal) && isAlive);
  }

  @Test
  void qemuIsStoppedBeforeLibvirtEndsIt() throws Exception {
    accepts(4);
    end();
    assertThat(steps).containsExactly("call 66", "call 1", "call 302", "signal 19", "call 307");
  }

  @Test
  void aRefusedMigrationLeavesQemuAlone() {
    accepts(2);
    refuses();
    assertThatThrownBy(this::end).hasMessage("no");
    assertThat(steps).containsExactly("call 66", "call 1", "call 302");
  }

  @Test
  void aLaterProcessOfTheGuestIsNotEnded() {
    accepts(4);
    isAlive = false;
    assertThatThrownBy(this::end).hasMessageContaining("4242 has ended already");
    assertThat(steps).doesNotContain("call 307");
  }

  @Test
  void qemuContinuesAfterARefusedConfirmation() {
    accepts(3);
    refuses();
    assertThatThrownBy(this::end).hasMessage("no");
    assertThat(steps).endsWith("call 307", "signal 18");
  }

  @Test
  void qemuStaysStoppedIfLibvirtMayHaveToldItToEnd() {
    accepts(3);
    assertThatThrownBy(this::end).hasMessageContaining("has not answered");
    assertThat(steps).endsWith("signal 19", "call 307");
  }
}
