// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

import dev.leasehold.ondisk.Name;
import java.io.EOFException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;

/** Reads the reply to a request, whose layout depends on the command (docs/spec/wire.md 4). */
public final class ReplyReader {
  /** The most bytes that the body of a reply may have. A longer reply is rejected as corrupt. */
  public static final int MAX_BODY = 64 << 20;

  private final Header header;
  private final ByteSource source;

  private ReplyReader(Header header, ByteSource source) {
    this.header = header;
    this.source = source;
  }

  /**
   * Reads a whole reply; the streams of STATUS, HOST_STATUS and RENEWAL to the end.
   *
   * @throws IOException if the source fails, or the bytes are not a reply to that command
   */
  public static WireMessage read(WireCommand command, ByteSource source) throws IOException {
    Header header = Header.read(source);
    // The late answer to SHUTDOWN_WAIT has no command number.
    boolean answers =
        header.command() == command.number()
            || (command == WireCommand.SHUTDOWN_WAIT && header.command() == 0);
    if (!answers) {
      throw new IOException("an answer to command " + header.command() + ", not to " + command);
    }
    return new WireMessage(header, new ReplyReader(header, source).parts(command));
  }

  private List<? extends WirePart> parts(WireCommand command) throws IOException {
    return switch (command) {
      case INQUIRE -> List.of(octets(stated()));
      case GET_LVB -> List.of(octets(header.data() < 0 ? 0 : stated()));
      case LOG_DUMP -> List.of(octets(bounded(Math.max(0, header.data()))));
      case READ_LOCKSPACE -> List.of(WireLockspace.read(take(WireLockspace.SIZE)));
      case READ_LOCKSPACE_HOST -> {
        Layout in = take(WireLockspace.SIZE + WireHost.SIZE);
        yield List.of(WireLockspace.read(in), WireHost.read(in));
      }
      // The host that owns the lease, and its name.
      case ACQUIRE2 ->
          stated() == 0
              ? List.of()
              : List.of(WireHost.read(take(WireHost.SIZE)), octets(Name.SIZE));
      case READ_RESOURCE -> List.of(WireResource.read(take(WireResource.SIZE)));
      case READ_RESOURCE_OWNERS -> {
        List<WirePart> parts = new ArrayList<>(List.of(WireResource.read(take(WireResource.SIZE))));
        parts.addAll(readList(stated() - WireResource.SIZE, WireHost.SIZE, WireHost::read));
        yield parts;
      }
      case GET_LOCKSPACES -> readList(stated(), WireLockspace.SIZE, WireLockspace::read);
      case GET_HOSTS -> readList(stated(), WireHost.SIZE, WireHost::read);
      case UPDATE_RINDEX, LOOKUP_RINDEX, CREATE_RESOURCE, DELETE_RESOURCE ->
          List.of(WireEntry.read(take(WireEntry.SIZE)));
      case STATUS, HOST_STATUS, RENEWAL -> states();
      default -> List.of();
    };
  }

  private int stated() throws IOException {
    return bounded(header.statedBody());
  }

  private static int bounded(long length) throws IOException {
    if (length > MAX_BODY) {
      throw new IOException("a reply of " + length + " bytes");
    }
    return (int) length;
  }

  private <T> List<T> readList(int length, int size, Function<Layout, T> structure)
      throws IOException {
    List<T> all = new ArrayList<>();
    for (int i = 0; i < length / size; i++) {
      all.add(structure.apply(take(size)));
    }
    return all;
  }

  /**
   * Reads records up to the end of the stream. A daemon that is killed between two records looks
   * like a normal end.
   */
  private List<WireState> states() throws IOException {
    List<WireState> states = new ArrayList<>();
    while (true) {
      byte[] first;
      try {
        first = source.take(WireState.SIZE);
      } catch (EOFException e) {
        return states;
      }
      states.add(WireState.read(first, source));
    }
  }

  private Layout take(int count) throws IOException {
    return Layout.reading(source.take(count), 0);
  }

  private Octets octets(int count) throws IOException {
    return Octets.of(source.take(count));
  }
}
