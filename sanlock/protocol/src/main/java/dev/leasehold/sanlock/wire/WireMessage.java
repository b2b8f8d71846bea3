// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

import java.util.List;

/**
 * A message in either direction: a header, and the structures that its command has, one after the
 * other (docs/spec/wire.md 1.2, 3). The header need not state its true length.
 */
public record WireMessage(Header header, List<? extends WirePart> parts) implements WirePart {

  /** Copies the list. */
  public WireMessage {
    parts = List.copyOf(parts);
  }

  /** A message whose header states its true length. */
  public static WireMessage sized(Header header, List<? extends WirePart> parts) {
    int length = new WireMessage(header, parts).encode().length;
    return new WireMessage(header.withLength(length), parts);
  }

  /** A request. */
  public static WireMessage request(
      WireCommand command, int flags, int data, int data2, List<? extends WirePart> parts) {
    return sized(Header.request(command, flags, 0, data, data2), parts);
  }

  /** A reply that has only a result, and no body. */
  public static WireMessage result(Header request, int result) {
    return new WireMessage(request.reply(result), List.of());
  }

  /** The result of a reply: negative for an error. */
  public int result() {
    return header.data();
  }

  @Override
  public void write(Layout out) {
    header.write(out);
    parts.forEach(part -> part.write(out));
  }

  /** All structures of a kind. */
  public <T extends WirePart> List<T> all(Class<T> kind) {
    return parts.stream().filter(kind::isInstance).map(kind::cast).toList();
  }

  /**
   * The first structure of a kind.
   *
   * @throws IllegalStateException if the message has no such structure
   */
  public <T extends WirePart> T first(Class<T> kind) {
    return all(kind).stream()
        .findFirst()
        .orElseThrow(() -> new IllegalStateException("no " + kind.getSimpleName() + " in " + this));
  }
}
