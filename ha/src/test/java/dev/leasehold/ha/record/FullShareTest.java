// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.SmallShare;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The records of guests on a share where a growing image takes each block that is freed. */
@NeedsRoot
class FullShareTest {
  private static final GuestRecord WEB = SampleRecords.of("web");

  @TempDir private Path leases;
  @TempDir private Path host;
  @AutoClose private SmallShare share;
  private final ClusterKey key = ClusterKey.generate();
  private GuestStore store;

  @BeforeEach
  void fillTheShare() throws IOException {
    share = new SmallShare(leases);
    Files.createFile(leases.resolve(LeaseholdConfig.LOCKSPACE));
    key.write(host.resolve("key"));
    LinuxHost system = new LinuxHost(new LinuxStorage(), new LinuxClock(), host);
    store =
        new GuestStore(
            LeaseStore.at(system, new StoreAddress(leases.toString()))
                .guestRecords(Claim.Source.NONE),
            host.resolve("key"),
            host.resolve("state"),
            () -> Optional.of(new UUID(1, 1)));
    store.reserveSpace();
    share.fill();
  }

  @Test
  void aStopIsRequestedAndRecordedAfterMoreRoutineWritesThanThereAreSpareFiles()
      throws IOException {
    UUID id = new UUID(2, 2);
    Instant now = SampleRecords.THEN;
    for (int minute = 0; minute < 400; minute++) {
      now = now.plusSeconds(60);
      store.offer(SampleOffers.of("m1", SampleRecords.KVM1, now, key.ids()));
      store.requests().publish("m1", List.of(new Reply(id, List.of(), "" + minute, false)));
      store.requests().remove(id); // This writes the change mark.
      share.fill();
    }
    assertThat(store.offers()).extracting(GuestStore.Offer::at).containsExactly(now);

    Request stop =
        new Request(
            id,
            new Request.Addressee("m1", SampleRecords.KVM1, now),
            Request.Kind.STOP,
            WEB.uuid(),
            Optional.empty(),
            EnumSet.noneOf(Request.Flag.class));
    store.requests().submit(stop);
    assertThat(store.requests().pending()).containsExactly(stop);

    GuestRecord stopped = WEB.ended(GuestRecord.End.ON_PURPOSE);
    store.keep(
        stopped,
        GuestArchive.of(Map.of(GuestArchive.RUNNING, new ByteArrayInputStream(new byte[9]))));
    assertThat(store.kept(WEB.uuid()).orElseThrow().record()).isEqualTo(stopped);

    Reply done = new Reply(id, List.of(), "", true);
    store.requests().publish("m1", List.of(done));
    assertThat(store.requests().replyTo(stop)).contains(done);
  }

  @Test
  void anOfferThatIsShorterThanItsFileIsResealed() throws IOException {
    store.offer(SampleOffers.of("m1", SampleRecords.KVM1, SampleRecords.THEN, key.ids()));
    share.free();
    ClusterKey both = key.withNewKey();

    store.sealAllWith(both);

    assertThat(store.claimedKeyIds()).containsExactlyInAnyOrderElementsOf(both.ids());
  }
}
