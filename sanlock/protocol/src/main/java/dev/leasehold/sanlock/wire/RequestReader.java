// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaderRecord;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Reads the body of a request, whose layout depends on the command (docs/spec/wire.md 1.4, 4). At
 * most 34 KiB are read for a body that is accepted, except for long RELEASE lists.
 */
public final class RequestReader {
  /** The most resources of one ACQUIRE. */
  public static final int MAX_ACQUIRE = 8;

  /** The most resources of one RELEASE; sanlock's array has 8. */
  public static final int MAX_RELEASE = 1024;

  /** The longest lock value that is read at all. */
  public static final int MAX_VALUE = 4096;

  private final Header header;
  private final ByteSource source;
  private long consumed;

  private RequestReader(Header header, ByteSource source) {
    this.header = header;
    this.source = source;
  }

  /**
   * Reads the body that follows a header.
   *
   * @throws MalformedRequestException with E2BIG for too many resources or too long a value, ERANGE
   *     for a resource with a wrong number of disks, or EINVAL if the stated length leaves no room
   *     for a value
   * @throws IOException if the source fails; an EOFException if the body is incomplete
   */
  public static WireMessage read(WireCommand command, Header header, ByteSource source)
      throws MalformedRequestException, IOException {
    return new WireMessage(header, new RequestReader(header, source).parts(command.shape()));
  }

  private List<? extends WirePart> parts(BodyShape shape)
      throws MalformedRequestException, IOException {
    return switch (shape) {
      case NONE -> List.of();
      case LOCKSPACE -> List.of(lockspace());
      case LOCKSPACE_EVENT -> List.of(lockspace(), WireHostEvent.read(take(WireHostEvent.SIZE)));
      case LOCKSPACE_HOST -> List.of(lockspace(), WireHost.read(take(WireHost.SIZE)));
      case LOCKSPACE_RECORD -> List.of(lockspace(), WireRecord.read(take(LeaderRecord.SIZE)));
      case RESOURCE -> List.of(resource());
      case RESOURCE_DISKS -> List.of(resourceWithDisks());
      case ACQUIRE -> acquire();
      case RELEASE -> release();
      case KILLPATH -> List.of(WireProgram.read(take(WireProgram.SIZE)));
      case DISK -> List.of(WireDisk.read(take(WireDisk.SIZE)));
      case VALUE -> value();
      case INDEX -> List.of(WireIndex.read(take(WireIndex.SIZE)));
      case INDEX_ENTRY -> {
        Layout in = take(WireIndex.SIZE + WireEntry.SIZE);
        yield List.of(WireIndex.read(in), WireEntry.read(in));
      }
    };
  }

  private List<WirePart> acquire() throws MalformedRequestException, IOException {
    checkCount(MAX_ACQUIRE);
    List<WireResource> resources = new ArrayList<>();
    for (int i = 0; i < header.data(); i++) {
      resources.add(resourceWithDisks());
    }
    return WireOptions.read(take(WireOptions.SIZE)).after(resources);
  }

  private List<WireResource> release() throws MalformedRequestException, IOException {
    int flags = header.flags();
    if (Flags.has(flags, Flags.RELEASE_ALL)) {
      // libsanlock may send the list of resources although RELEASE_ALL does not need it.
      long sent = Math.min(header.statedBody(), Integer.toUnsignedLong(header.data()) * 128);
      check(sent, (long) MAX_RELEASE * WireResource.SIZE, " bytes");
      for (long left = sent; left > 0; left -= WireResource.SIZE) {
        Layout _ = take((int) Math.min(left, WireResource.SIZE));
      }
      return List.of();
    }
    if (Flags.has(flags, Flags.RELEASE_ORPHAN)) {
      return resources(1);
    }
    if (Flags.has(flags, Flags.RELEASE_RENAME)) {
      return resources(2);
    }
    checkCount(MAX_RELEASE);
    return resources(header.data());
  }

  private List<WireResource> resources(int count) throws IOException {
    List<WireResource> resources = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      resources.add(resource());
    }
    return resources;
  }

  private void checkCount(int max) throws MalformedRequestException {
    check(Integer.toUnsignedLong(header.data()), max, " resources");
  }

  private void check(long number, long max, String what) throws MalformedRequestException {
    if (number > max) {
      throw malformed(
          ErrorCode.E2BIG, number + what + ", at most " + max + " are taken", Optional.empty());
    }
  }

  private WireLockspace lockspace() throws IOException {
    return WireLockspace.read(take(WireLockspace.SIZE));
  }

  private WireResource resource() throws IOException {
    return WireResource.read(take(WireResource.SIZE));
  }

  private WireResource resourceWithDisks() throws MalformedRequestException, IOException {
    WireResource resource = resource();
    if (!resource.hasPossibleDisks()) {
      String count = Integer.toUnsignedString(resource.diskCount());
      String what = "a resource with " + count + " disks, expected 1 to 4";
      throw malformed(ErrorCode.ERANGE, what, Optional.of(resource));
    }
    return resource.readDisks(take(resource.diskCount() * WireDisk.SIZE));
  }

  private List<? extends WirePart> value() throws MalformedRequestException, IOException {
    WireResource resource = resource();
    long length = Integer.toUnsignedLong(header.length()) - Header.SIZE - WireResource.SIZE;
    if (length < 0) {
      throw malformed(ErrorCode.EINVAL, "a length that leaves no value", Optional.of(resource));
    }
    check(length, MAX_VALUE, " bytes");
    return List.of(resource, take((int) length).octets((int) length));
  }

  private Layout take(int count) throws IOException {
    byte[] bytes = source.take(count);
    consumed += count;
    return Layout.reading(bytes, 0);
  }

  private MalformedRequestException malformed(
      ErrorCode code, String message, Optional<WireResource> resource) {
    return new MalformedRequestException(code, message, header.statedBody() - consumed, resource);
  }
}
