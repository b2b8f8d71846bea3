// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.Name;
import java.io.EOFException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Sizes, fields and limits of the messages. */
class ShapesTest {
  private static final WireDisk DISK = WireDisk.of("/mnt/res", 1 << 20);
  private static final WireResource RESOURCE =
      WireResource.of(Name.of("LS1"), Name.of("RA"), List.of(DISK));
  private static final WireLockspace LOCKSPACE =
      new WireLockspace(Name.of("LS1"), 7, Flags.ALIGN_1M, WireDisk.of("/mnt/ls", 0));
  private static final WireIndex INDEX = WireIndex.of(Name.of("LS1"), WireDisk.of("/mnt/rx", 0));

  /** A body of each shape, of the size that docs/spec/wire.md 2 and 3 give. */
  private static List<? extends WirePart> sample(BodyShape shape) {
    return switch (shape) {
      case NONE -> List.of();
      case LOCKSPACE -> List.of(LOCKSPACE);
      case LOCKSPACE_EVENT -> List.of(LOCKSPACE, new WireHostEvent(2, 1, 0x1234, 0x5678));
      case LOCKSPACE_HOST -> List.of(LOCKSPACE, new WireHost(2, 3, 0, 0, 0));
      case LOCKSPACE_RECORD ->
          List.of(LOCKSPACE, new WireRecord(LeaderRecord.ofHost(2, 3, Name.of("hostB"))));
      case RESOURCE -> List.of(RESOURCE.withoutDisks());
      case RESOURCE_DISKS -> List.of(RESOURCE);
      case ACQUIRE ->
          new WireOptions(Name.of("guest"), 0, 0)
              .after(List.of(RESOURCE, RESOURCE.withFlags(Flags.RES_SHARED)));
      case RELEASE -> List.of(RESOURCE.withoutDisks());
      case KILLPATH -> List.of(new WireProgram(Octets.of("/bin/x"), Octets.of("a b")));
      case DISK -> List.of(DISK);
      case VALUE -> List.of(RESOURCE.withoutDisks(), Octets.of("value"));
      case INDEX -> List.of(INDEX);
      case INDEX_ENTRY -> List.of(INDEX, WireEntry.of(Name.of("R1"), 1 << 21));
    };
  }

  private static int size(BodyShape shape) {
    return switch (shape) {
      case NONE -> 0;
      case LOCKSPACE, INDEX -> 1104;
      case LOCKSPACE_EVENT -> 1136;
      case LOCKSPACE_HOST -> 1136;
      case LOCKSPACE_RECORD -> 1304;
      case RESOURCE, RELEASE -> 128;
      case RESOURCE_DISKS -> 1168;
      case ACQUIRE -> 2 * 1168 + 56;
      case KILLPATH -> 256;
      case DISK -> 1040;
      case VALUE -> 133;
      case INDEX_ENTRY -> 1168;
    };
  }

  private static int count(BodyShape shape) {
    return shape == BodyShape.ACQUIRE ? 2 : shape == BodyShape.RELEASE ? 1 : 0;
  }

  @ParameterizedTest
  @EnumSource(WireCommand.class)
  void everyRequestHasItsSizeAndComesBackAsItWas(WireCommand command) throws Exception {
    BodyShape shape = command.shape();
    WireMessage request = WireMessage.request(command, 0, count(shape), -1, sample(shape));
    byte[] bytes = request.encode();
    assertThat(bytes).hasSize(Header.SIZE + size(shape));
    assertThat(request.header().length()).isEqualTo(bytes.length);
    ByteSource source = new ArraySource(bytes);
    Header header = Header.decode(source.take(Header.SIZE), 0);
    assertThat(header).isEqualTo(request.header());
    assertThat(RequestReader.read(command, header, source)).isEqualTo(request);
    assertThatThrownBy(() -> source.take(1)).isInstanceOf(EOFException.class);
  }

  @ParameterizedTest
  @EnumSource(WireCommand.class)
  void aBodyThatEndsTooEarlyIsNoBody(WireCommand command) {
    byte[] bytes =
        WireMessage.request(command, 0, count(command.shape()), 0, sample(command.shape()))
            .encode();
    for (int cut = Header.SIZE; cut < bytes.length; cut += 7) {
      ByteSource source = new ArraySource(Arrays.copyOf(bytes, cut));
      assertThatThrownBy(() -> read(command, source)).isInstanceOf(EOFException.class);
    }
  }

  private static WireMessage read(WireCommand command, ByteSource source)
      throws IOException, MalformedRequestException {
    return RequestReader.read(command, Header.decode(source.take(Header.SIZE), 0), source);
  }

  @Test
  void impossibleNumbersAreRefusedBeforeAnythingIsReadForThem() {
    refused(ErrorCode.E2BIG, WireCommand.ACQUIRE, 0, 9, 32 + 9 * 1168 + 56);
    refused(ErrorCode.E2BIG, WireCommand.ACQUIRE, 0, -1, 32);
    refused(ErrorCode.E2BIG, WireCommand.RELEASE, 0, 1025, 32);
    refused(ErrorCode.E2BIG, WireCommand.RELEASE, Flags.RELEASE_ALL, -1, -1);
  }

  private static void refused(
      ErrorCode code, WireCommand command, int flags, int data, int length) {
    Header header = Header.request(command, flags, 0, data, -1).withLength(length);
    assertThatThrownBy(() -> RequestReader.read(command, header, new ArraySource(new byte[0])))
        .isInstanceOfSatisfying(
            MalformedRequestException.class,
            e -> {
              assertThat(e.code()).isEqualTo(code);
              assertThat(e.unread()).isEqualTo(Integer.toUnsignedLong(length) - Header.SIZE);
            });
  }

  @ParameterizedTest
  @ValueSource(ints = {0, 5, -1, Integer.MAX_VALUE})
  void aResourceHasOneToFourDisks(int disks) {
    WireResource wrong =
        new WireResource(Name.of("L"), Name.of("R"), 0, 0, 0, 0, 0, disks, List.of());
    byte[] body = WireMessage.request(WireCommand.READ_RESOURCE, 0, 0, 0, List.of(wrong)).encode();
    Header header = Header.request(WireCommand.READ_RESOURCE, 0, 5 * 1040 + 128, 0, 0);
    ByteSource source = new ArraySource(body);
    ThrowingCallable reading =
        () -> {
          source.take(Header.SIZE);
          RequestReader.read(WireCommand.READ_RESOURCE, header, source);
        };
    assertThatThrownBy(reading)
        .isInstanceOfSatisfying(
            MalformedRequestException.class,
            e -> {
              assertThat(e.code()).isEqualTo(ErrorCode.ERANGE);
              assertThat(e.unread()).isEqualTo(5 * 1040);
              assertThat(e.resource()).contains(wrong);
            });
  }

  @Test
  void aValueHasTheRestOfTheStatedLength() {
    byte[] resource =
        WireMessage.request(WireCommand.GET_LVB, 0, 0, 0, sample(BodyShape.RESOURCE)).encode();
    byte[] body = Arrays.copyOfRange(resource, Header.SIZE, resource.length);
    assertThat(valueCode(body, 159)).isEqualTo(ErrorCode.EINVAL);
    assertThat(valueCode(body, 0)).isEqualTo(ErrorCode.EINVAL);
    assertThat(valueCode(body, 160 + 4097)).isEqualTo(ErrorCode.E2BIG);
    assertThat(valueCode(body, -1)).isEqualTo(ErrorCode.E2BIG);
    assertThat(valueCode(body, 160)).isEqualTo(ErrorCode.OK);
  }

  private static ErrorCode valueCode(byte[] body, int length) {
    Header header = Header.request(WireCommand.SET_LVB, 0, 0, 0, 0).withLength(length);
    try {
      RequestReader.read(WireCommand.SET_LVB, header, new ArraySource(body));
      return ErrorCode.OK;
    } catch (MalformedRequestException e) {
      return e.code();
    } catch (IOException e) {
      throw new AssertionError(e);
    }
  }

  @Test
  void whatReleaseReadsGoesByItsFlags() throws Exception {
    byte[] three = new byte[3 * 128];
    Header all = Header.request(WireCommand.RELEASE, Flags.RELEASE_ALL, three.length, 3, -1);
    ByteSource source = new ArraySource(three);
    RequestReader.read(WireCommand.RELEASE, all, source);
    assertThatThrownBy(() -> source.take(1)).isInstanceOf(EOFException.class);
    assertThat(taken(Flags.RELEASE_ORPHAN | Flags.RELEASE_RENAME, three)).isEqualTo(128);
    assertThat(taken(Flags.RELEASE_RENAME, three)).isEqualTo(256);
    assertThat(taken(Flags.RELEASE_RENAME | Flags.RELEASE_ALL, new byte[0])).isZero();
  }

  private static int taken(int flags, byte[] body) throws Exception {
    Header header = Header.request(WireCommand.RELEASE, flags, 0, 0, -1);
    List<Integer> taken = new ArrayList<>();
    ByteSource source = new ArraySource(body);
    RequestReader.read(
        WireCommand.RELEASE,
        header,
        count -> {
          taken.add(count);
          return source.take(count);
        });
    return taken.stream().mapToInt(Integer::intValue).sum();
  }

  @Test
  void aPathEndsAtItsNulAndCannotBeUsedWithoutOne() {
    byte[] raw = new byte[WireDisk.SIZE];
    Arrays.fill(raw, 0, WireDisk.PATH_SIZE, (byte) 'x');
    WireDisk whole = WireDisk.read(Layout.reading(raw, 0));
    assertThat(whole.path().length()).isEqualTo(WireDisk.PATH_SIZE);
    assertThat(whole.usablePath()).isEmpty();
    raw[3] = 0;
    assertThat(WireDisk.read(Layout.reading(raw, 0)).usablePath()).contains("xxx");
    raw[1] = (byte) 0xFF;
    assertThat(WireDisk.read(Layout.reading(raw, 0)).usablePath()).isEmpty();
    assertThatThrownBy(() -> WireDisk.of("x".repeat(1024), 0))
        .isInstanceOf(IllegalArgumentException.class);
    assertThat(WireDisk.of("x".repeat(1023), 0).usablePath()).isPresent();
  }

  @Test
  void namesOf48BytesAndWhatFollowsTheirNulAreKept() throws Exception {
    byte[] raw = new byte[128];
    new Random(3).nextBytes(raw);
    WireResource resource = WireResource.read(Layout.reading(raw, 0)).withoutDisks();
    Layout out = Layout.writing();
    resource.write(out);
    assertThat(out.array()).isEqualTo(raw);
  }

  private static WireState state(byte[] bytes) throws IOException {
    ByteSource source = new ArraySource(bytes);
    return WireState.read(source.take(WireState.SIZE), source);
  }

  @Test
  void aStateRecordHasItsTextWithANul() throws Exception {
    WireState state = WireState.of(WireState.CLIENT, -1, 0, Name.of("status"), "ci=3 fd=9 x=");
    byte[] bytes = state.encode();
    assertThat(bytes).hasSize(80 + 13);
    assertThat(state(bytes)).isEqualTo(state);
    assertThat(state.properties()).containsEntry("ci", "3").containsEntry("x", "").hasSize(3);
    WireState lockspace =
        WireState.of(WireState.LOCKSPACE, 0, 1, Name.of("LS1"), "list=add").with(LOCKSPACE);
    assertThat(state(lockspace.encode())).isEqualTo(lockspace);
    WireState resource =
        WireState.of(WireState.RESOURCE, 9, 4, Name.of("RA"), "list=held").with(RESOURCE);
    assertThat(state(resource.encode())).isEqualTo(resource);
  }

  @Test
  void anAnswerToSomethingElseIsNoAnswer() {
    byte[] reply = WireMessage.result(Header.request(WireCommand.STATUS, 0, 0, 0, 0), 0).encode();
    assertThatThrownBy(() -> ReplyReader.read(WireCommand.ACQUIRE, new ArraySource(reply)))
        .isInstanceOf(IOException.class)
        .hasMessageContaining("not to ACQUIRE");
    byte[] large =
        WireMessage.result(Header.request(WireCommand.INQUIRE, 0, 0, 0, 0), 0)
            .header()
            .withLength(-1)
            .encode();
    assertThatThrownBy(() -> ReplyReader.read(WireCommand.INQUIRE, new ArraySource(large)))
        .isInstanceOf(IOException.class);
  }

  @Test
  void anyBytesAreEitherARequestOrRefused() {
    long seed = 20251;
    Random random = new Random(seed);
    for (int i = 0; i < 20_000; i++) {
      WireCommand command = WireCommand.values()[random.nextInt(WireCommand.values().length)];
      byte[] body = new byte[random.nextInt(6000)];
      random.nextBytes(body);
      Header header =
          new Header(
              Header.MAGIC,
              1,
              command.number(),
              random.nextInt(16),
              random.nextInt(),
              0,
              random.nextInt(12) - 2,
              0);
      try {
        WireMessage read = RequestReader.read(command, header, new ArraySource(body));
        assertThat(read.encode().length)
            .as("seed %d, round %d", seed, i)
            .isLessThanOrEqualTo(Header.SIZE + body.length);
      } catch (EOFException | MalformedRequestException e) {
        // Refused.
      } catch (IOException | RuntimeException e) {
        throw new AssertionError("seed " + seed + ", round " + i + ", " + command, e);
      }
    }
  }
}
