// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.lease.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What somebody who can write to the share can do to requests and replies. */
class RequestsTest {
  private static final UUID CLUSTER = new UUID(1, 1);
  private static final Instant UNTIL = SampleRecords.THEN;
  private static final Request STOP = request("m1");

  @TempDir Path share;
  @TempDir Path host;
  private final ClusterKey key = ClusterKey.generate();

  private static Request request(String machine) {
    return new Request(
        SampleRecords.uuid(machine),
        new Request.Addressee(machine, SampleRecords.KVM1, UNTIL),
        Request.Kind.STOP,
        SampleRecords.uuid("web"),
        Optional.of("kvm2"),
        EnumSet.allOf(Request.Flag.class));
  }

  private Requests requests(ClusterKey itsKey, UUID cluster) throws IOException {
    itsKey.write(host.resolve("key"));
    return new GuestStore(
            RecordDirectory.readableByAll(share),
            host.resolve("key"),
            host.resolve("state"),
            () -> Optional.of(cluster))
        .requests();
  }

  private Requests requests() throws IOException {
    return requests(key, CLUSTER);
  }

  @Test
  void aRequestWithoutTheSealOfThisClusterIsLeftOut() throws IOException {
    requests(ClusterKey.generate(), CLUSTER).submit(request("other key"));
    requests(key, new UUID(2, 2)).submit(request("other cluster"));
    Request unsealed = request("unsealed");
    Files.write(
        share.resolve(Requests.REQUEST + unsealed.id()),
        new RecordKind("request", 1).encode(unsealed.fields()));
    requests().submit(STOP);
    assertThat(requests().pending()).containsExactly(STOP);
  }

  @Test
  void aRenamedOrDamagedRequestIsLeftOut() throws IOException {
    requests().submit(STOP);
    Path file = share.resolve(Requests.REQUEST + STOP.id());
    byte[] sealed = Files.readAllBytes(file);
    Files.copy(file, share.resolve(Requests.REQUEST + new UUID(3, 3)));
    assertThat(requests().pending()).containsExactly(STOP);

    Files.write(file, Arrays.copyOf(sealed, sealed.length / 2));
    assertThat(requests().pending()).isEmpty();
    sealed[sealed.length / 2] ^= 1;
    Files.write(file, sealed);
    assertThat(requests().pending()).isEmpty();
  }

  @Test
  void aDirectoryWithTheNameOfARequestHidesNoOtherRequest() throws IOException {
    Files.createDirectory(share.resolve(Requests.REQUEST + new UUID(0, 0)));
    requests().submit(STOP);
    assertThat(requests().pending()).containsExactly(STOP);
  }

  @Test
  void aRequestIsValidForOneGenerationUntilItExpires() {
    Request.Addressee daemon = STOP.addressee();
    Instant before = UNTIL.minusSeconds(1);
    assertThat(daemon.isValid(Optional.of(SampleRecords.KVM1), before)).isTrue();
    assertThat(daemon.isValid(Optional.of(SampleRecords.KVM1), UNTIL)).isFalse();
    assertThat(daemon.isValid(Optional.of(new Member(1, 2)), before)).isFalse();
    assertThat(daemon.isValid(Optional.empty(), before)).isFalse();
  }

  @Test
  void aReplyCountsOnlyForItsRequestAndFromItsAddressee() throws IOException {
    requests().publish("m1", List.of(new Reply(new UUID(3, 3), List.of(), "", true)));
    requests().publish("m2", List.of(new Reply(STOP.id(), List.of(), "", true)));
    assertThat(requests().replyTo(STOP)).isEmpty();

    Files.write(
        share.resolve(Requests.REPLIES + "m1"),
        Files.readAllBytes(share.resolve(Requests.REPLIES + "m2")));
    assertThatThrownBy(() -> requests().replyTo(STOP)).isInstanceOf(DamagedRecordException.class);
  }

  @Test
  void eachCauseIsStoredAsACodeAndMakesItsClause() throws IOException {
    List<RequestOutcome> outcomes =
        Stream.of(MoveCause.Code.values())
            .map(it -> MoveCause.Code.BACKUP.of().and(it.of("wéb =1\n%s", "", " ")))
            .map(Code.STAYS.of("web")::because)
            .toList();
    Reply reply = new Reply(STOP.id(), outcomes, "", false);
    requests().publish("m1", List.of(reply));
    assertThat(requests().replyTo(STOP)).contains(reply);
    assertThat(outcomes).allSatisfy(it -> assertThat(it.message()).doesNotContain("["));
  }

  @Test
  void eachOutcomeComesBackAsItWasWrittenAndMakesItsSentence() throws IOException {
    List<RequestOutcome> outcomes =
        Stream.of(Code.values()).map(it -> it.of("wéb =1\n%s", "", " ", "d", "e")).toList();
    Reply reply = new Reply(STOP.id(), outcomes, "", false);
    requests().publish("m1", List.of(reply));
    assertThat(requests().replyTo(STOP)).contains(reply);
    assertThat(outcomes)
        .allSatisfy(it -> assertThat(it.message()).doesNotStartWith(it.code() + " "));
  }
}
