// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.sanlock.Recording;
import java.io.ByteArrayOutputStream;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Every recorded message is read, and written again to the same bytes. */
class GoldenMessagesTest {

  static List<String> names() {
    return Recording.names();
  }

  @Test
  void theRecordingsAreThere() {
    assertThat(names()).hasSize(57);
  }

  @ParameterizedTest
  @MethodSource("names")
  void everyMessageComesBackByteForByte(String name) throws Exception {
    comesBack(name, Recording.read(name));
  }

  static List<String> namesOfFive() {
    return Recording.namesOfFive();
  }

  @ParameterizedTest
  @MethodSource("namesOfFive")
  void soDoesEveryMessageOfSanlockFive(String name) throws Exception {
    comesBack(name, Recording.readOfFive(name));
  }

  private static void comesBack(String name, Recording recording) throws Exception {
    for (Recording.Connection connection : recording.connections()) {
      List<WireMessage> requests = requests(connection.sent());
      assertThat(encoded(requests)).as("requests").isEqualTo(hex(connection.sent()));
      assertThat(replies(requests, connection.received()))
          .as("replies")
          .isEqualTo(hex(masked(name, connection.received())));
    }
  }

  /** Reads requests as a daemon does: what is no request is dropped by 32 bytes. */
  static List<WireMessage> requests(byte[] sent) throws Exception {
    List<WireMessage> requests = new ArrayList<>();
    ByteSource source = new ArraySource(sent);
    int left = sent.length;
    while (left >= Header.SIZE) {
      Header header = Header.decode(source.take(Header.SIZE), 0);
      Optional<WireCommand> command =
          header.hasMagic() ? WireCommand.ofNumber(header.command()) : none();
      WireMessage request =
          command.isPresent() && !header.isTooNew()
              ? RequestReader.read(command.get(), header, source)
              : new WireMessage(header, List.of());
      requests.add(request);
      left -= request.encode().length;
    }
    // The notice that ends an event connection.
    if (left > 0) {
      assertThat(source.take(left)).isEqualTo(new byte[] {1, 0, 0, 0});
    }
    return requests;
  }

  private static Optional<WireCommand> none() {
    return Optional.empty();
  }

  private static String encoded(List<WireMessage> requests) {
    ByteArrayOutputStream all = new ByteArrayOutputStream();
    requests.forEach(request -> all.writeBytes(request.encode()));
    if (requests.getFirst().header().command() == WireCommand.REG_EVENT.number()
        && isEnded(requests)) {
      all.writeBytes(new byte[] {1, 0, 0, 0});
    }
    return hex(all.toByteArray());
  }

  private static boolean isEnded(List<WireMessage> requests) {
    return requests.getFirst().all(WireLockspace.class).stream()
        .anyMatch(lockspace -> lockspace.name().toString().equals("LS1"));
  }

  private static String replies(List<WireMessage> requests, byte[] received) throws Exception {
    ByteArrayOutputStream all = new ByteArrayOutputStream();
    ByteSource source = new ArraySource(received);
    for (WireMessage request : requests) {
      Optional<WireCommand> command = WireCommand.ofNumber(request.header().command());
      if (all.size() < received.length && command.isPresent() && isAnswered(request)) {
        all.writeBytes(ReplyReader.read(command.get(), source).encode());
      }
    }
    if (all.size() < received.length) {
      assertThat(received.length - all.size()).isEqualTo(EventMessage.SIZE);
      EventMessage event = EventMessage.decode(source.take(EventMessage.SIZE), 0);
      assertThat(event.isValid()).isTrue();
      all.writeBytes(event.encode());
    }
    return hex(all.toByteArray());
  }

  private static boolean isAnswered(WireMessage request) {
    Header header = request.header();
    return header.hasMagic()
        && header.command() != WireCommand.REGISTER.number()
        && (!header.isTooNew() || header.command() == WireCommand.VERSION.number());
  }

  /**
   * Zeroes what the original leaves unset (docs/spec/wire.md 2: padding holes are ignored on
   * input): four bytes of the lockspace in GET_LOCKSPACES.
   */
  private static byte[] masked(String name, byte[] received) {
    byte[] copy = received.clone();
    if (name.equals("get_lockspaces")) {
      Arrays.fill(copy, Header.SIZE + 60, Header.SIZE + 64, (byte) 0);
    }
    return copy;
  }

  private static String hex(byte[] bytes) {
    return HexFormat.of().formatHex(bytes);
  }
}
