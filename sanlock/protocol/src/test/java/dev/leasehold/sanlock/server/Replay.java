// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.sanlock.Recording;
import dev.leasehold.sanlock.wire.ArraySource;
import dev.leasehold.sanlock.wire.ByteSource;
import dev.leasehold.sanlock.wire.Header;
import dev.leasehold.sanlock.wire.Octets;
import dev.leasehold.sanlock.wire.ReplyReader;
import dev.leasehold.sanlock.wire.RequestReader;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireMessage;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.function.UnaryOperator;

/**
 * Plays the client of a recorded conversation, with paths below a directory of ours, and compares
 * what the daemon answers.
 */
final class Replay {
  /** The process that acted in the recordings. */
  static final int RECORDED_PID = 23305;

  private final Path dir;
  private final int pid;

  Replay(Path dir, int pid) {
    this.dir = dir;
    this.pid = pid;
  }

  /** An exchange as recorded, and what our daemon answered, in the terms of the recording. */
  record Exchange(WireMessage request, WireMessage expected, WireMessage actual) {}

  /** Plays one connection; the replies are as they came, with the recorded paths. */
  List<Exchange> play(Recording.Connection connection, RawClient client) throws Exception {
    List<Exchange> exchanges = new ArrayList<>();
    ByteSource recorded = new ArraySource(connection.received());
    for (WireMessage request : requests(connection.sent())) {
      client.send(ours(request.encode()));
      Optional<WireCommand> command = WireCommand.ofNumber(request.header().command());
      if (command.isEmpty() && request.header().hasMagic() && !request.header().isTooNew()) {
        // The original is silent, and a newer client would wait for ever.
        assertThat(client.resultOfUnknown()).isEqualTo(-95);
      }
      if (command.isPresent() && isAnswered(request.header(), connection)) {
        WireMessage expected = ReplyReader.read(command.get(), recorded);
        WireMessage actual = client.reply(command.get());
        exchanges.add(new Exchange(request, expected, theirs(command.get(), actual)));
      }
    }
    return exchanges;
  }

  private static boolean isAnswered(Header header, Recording.Connection connection) {
    return header.hasMagic()
        && connection.received().length > 0
        && header.command() != WireCommand.REGISTER.number()
        && (!header.isTooNew() || header.command() == WireCommand.VERSION.number());
  }

  private static List<WireMessage> requests(byte[] sent) throws Exception {
    List<WireMessage> requests = new ArrayList<>();
    ByteSource source = new ArraySource(sent);
    for (int left = sent.length; left >= Header.SIZE; ) {
      Header header = Header.decode(source.take(Header.SIZE), 0);
      Optional<WireCommand> command = WireCommand.ofNumber(header.command());
      requests.add(
          header.hasMagic() && command.isPresent() && !header.isTooNew()
              ? RequestReader.read(command.get(), header, source)
              : new WireMessage(header, List.of()));
      left -= requests.getLast().encode().length;
    }
    return requests;
  }

  private byte[] ours(byte[] message) {
    byte[] copy = withPaths(message, path -> dir + path.substring("/mnt".length()), "/mnt/");
    if (Header.decode(copy, 0).data2() == RECORDED_PID) {
      byte[] header = Header.decode(copy, 0).withData2(pid).encode();
      System.arraycopy(header, 0, copy, 0, Header.SIZE);
    }
    return copy;
  }

  private WireMessage theirs(WireCommand command, WireMessage reply) throws Exception {
    if (command == WireCommand.INQUIRE) {
      Octets text = reply.first(Octets.class);
      Octets mapped = Octets.of(text.toString().replace(dir.toString(), "/mnt"));
      return WireMessage.sized(reply.header(), List.of(mapped));
    }
    byte[] mapped =
        withPaths(
            reply.encode(), path -> "/mnt" + path.substring(dir.toString().length()), dir + "/");
    return ReplyReader.read(command, new ArraySource(mapped));
  }

  /** Replaces paths, which end at their NUL and have room up to the end of their field. */
  private static byte[] withPaths(byte[] message, UnaryOperator<String> map, String prefix) {
    byte[] copy = message.clone();
    byte[] wanted = prefix.getBytes(StandardCharsets.UTF_8);
    for (int at = 0; at + WireDisk.PATH_SIZE <= copy.length; at++) {
      if (Arrays.equals(copy, at, at + wanted.length, wanted, 0, wanted.length)) {
        int end = at;
        while (copy[end] != 0) {
          end++;
        }
        byte[] mapped =
            map.apply(new String(copy, at, end - at, StandardCharsets.UTF_8))
                .getBytes(StandardCharsets.UTF_8);
        Arrays.fill(copy, at, at + WireDisk.PATH_SIZE, (byte) 0);
        System.arraycopy(mapped, 0, copy, at, mapped.length);
        at += WireDisk.PATH_SIZE - 1;
      }
    }
    return copy;
  }

  /** Checks that every reply is the recorded one, byte for byte. */
  static void assertSame(List<Exchange> exchanges) {
    for (Exchange exchange : exchanges) {
      assertThat(exchange.actual()).isEqualTo(exchange.expected());
      assertThat(exchange.actual().encode()).isEqualTo(exchange.expected().encode());
    }
  }
}
