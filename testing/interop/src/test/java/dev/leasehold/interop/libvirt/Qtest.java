// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.BufferedReader;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;

/**
 * A connection in QEMU's qtest protocol, which reads and writes the registers of a guest's devices
 * as the guest's own drivers would. Not thread-safe.
 */
final class Qtest implements AutoCloseable {
  private final SocketChannel channel;
  private final BufferedReader answers;

  private Qtest(SocketChannel channel) {
    this.channel = channel;
    this.answers = new BufferedReader(Channels.newReader(channel, US_ASCII));
  }

  /** Connects to a guest's QEMU, which gets its qtest socket at the first call. */
  static Qtest of(LibvirtLab lab, String host, String guest) throws IOException {
    String socket = "/var/lib/libvirt/qemu/%s.qtest".formatted(guest);
    if (!lab.monitor(host, guest, "info chardev").contains(socket)) {
      String chardev = "chardev-add socket,id=qtest,server=on,wait=off,path=" + socket;
      assertThat(lab.monitor(host, guest, chardev)).isBlank();
      assertThat(lab.monitor(host, guest, "object_add qtest,id=qtest,chardev=qtest,log=none"))
          .isBlank();
    }
    return new Qtest(SocketChannel.open(UnixDomainSocketAddress.of(lab.file(host, socket))));
  }

  /** Sends a command that must succeed, and returns the value in its answer. */
  String ask(String line) throws IOException {
    channel.write(US_ASCII.encode(line + "\n"));
    String answer = answers.readLine();
    assertThat(answer).as("QEMU's answer to %s", line).startsWith("OK");
    return answer.substring(2).strip();
  }

  @Override
  public void close() throws IOException {
    channel.close();
  }
}
