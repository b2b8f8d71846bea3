// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

/**
 * The unsolicited message that the daemon sends on an event connection: 80 bytes (docs/spec/wire.md
 * 4.19).
 *
 * @param header command 1, length 80
 * @param event the event as the other host sent it; the host id is our own
 * @param fromHostId the sender's host id
 * @param fromGeneration the sender's generation
 */
public record EventMessage(Header header, WireHostEvent event, long fromHostId, long fromGeneration)
    implements WirePart {

  /** Bytes of the message. */
  public static final int SIZE = 80;

  private static final int COMMAND = 1;

  /** A message to be sent. */
  public static EventMessage of(WireHostEvent event, long fromHostId, long fromGeneration) {
    Header header = Header.of(COMMAND).withLength(SIZE);
    return new EventMessage(header, event, fromHostId, fromGeneration);
  }

  /** Reads the 80 bytes at {@code offset}. */
  public static EventMessage decode(byte[] bytes, int offset) {
    Layout in = Layout.reading(bytes, offset + Header.SIZE);
    return new EventMessage(
        Header.decode(bytes, offset), WireHostEvent.read(in), in.u64(), in.u64());
  }

  @Override
  public void write(Layout out) {
    header.write(out);
    event.write(out);
    out.u64(fromHostId).u64(fromGeneration);
  }

  /** Whether the header is that of an event message. */
  public boolean isValid() {
    return header.hasMagic() && header.command() == COMMAND && header.length() == SIZE;
  }
}
