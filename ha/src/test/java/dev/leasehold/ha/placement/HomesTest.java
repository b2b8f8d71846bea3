// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.SampleOffers;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.ha.record.Verdicts;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The home of a guest that was first started on kvm1, through real files. kvm3 is dead. */
class HomesTest {
  private static final UUID WEB = SampleRecords.uuid("web");

  @TempDir Path directory;
  private GuestStore store;

  @BeforeEach
  void createCluster() throws IOException {
    ClusterKey.generate().write(directory.resolve("key"));
    store =
        new GuestStore(
            RecordDirectory.readableByAll(directory.resolve("guests")),
            directory.resolve("key"),
            directory.resolve("state"),
            () -> Optional.of(new UUID(1, 1)));
    store.keep(SampleRecords.of("web"), GuestArchive.EMPTY);
    for (int host = 1; host <= 3; host++) {
      joins(host);
    }
  }

  private void joins(int host) throws IOException {
    store.offer(
        SampleOffers.of(host, new MemoryCapacity(1, List.of()), false, Verdicts.of(List.of())));
  }

  private Homes homes() throws IOException {
    return new Homes(
        new FailoverFacts(
            store.records(),
            store.offers(),
            store.policies(),
            it -> it.hostId() != 3,
            _ -> 0,
            SampleRecords.THEN));
  }

  private GuestRecord web() throws IOException {
    return store.record(WEB).orElseThrow();
  }

  private Optional<String> homeAfterMove(int host, boolean isRestart) throws IOException {
    Home home = Home.next(web(), "m" + host, "kvm" + host, isRestart, store::policiesOfMove);
    Definition.Local local =
        new Definition.Local("web", "<domain/>", List.of(), SampleRecords.THEN, false);
    store.keep(web().fetchedBy("m" + host, "kvm" + host, local, home), GuestArchive.EMPTY);
    return homes().of(web());
  }

  private void assign(String host) throws IOException {
    store.change(WEB.toString(), it -> it.withHome(new Home.Assignment(host, UUID.randomUUID())));
  }

  @Test
  void theLastWordOfAPersonCounts() throws IOException {
    assign("KVM3");
    assertThat(homeAfterMove(2, true)).hasValue("kvm3");
    assertThat(homeAfterMove(1, false)).hasValue("kvm1");
    assertThat(homeAfterMove(2, true)).hasValue("kvm1");
    assign("kvm3");
    assertThat(homes().awayFrom("kvm3")).containsExactly(web());
    assertThat(homes().awayFrom("kvm1")).isEmpty();
  }

  @Test
  void aRetiredHostIsNoHomeUntilItsNameIsBack() throws IOException {
    store.removeHost("m1");
    assertThat(homeAfterMove(2, true)).isEmpty();
    assertThat(homes().away()).isEmpty();
    joins(1);
    assertThat(homes().of(web())).hasValue("kvm1");
  }

  @Test
  void aForgottenGuestIsAtHomeWhereItIsStarted() throws IOException {
    assign("kvm3");
    store.keep(web().forgotten(), GuestArchive.EMPTY);
    assertThat(homes().away()).isEmpty();
    assertThat(homeAfterMove(2, false)).hasValue("kvm2");
  }

  @Test
  void aHomeThatTakesNoGuestsSaysWhy() throws IOException {
    assertThat(homes().obstacleOn("kvm1", "m2")).isEmpty();
    assertThat(homes().obstacleOn("kvm3", "m3")).isEmpty();
    assertThat(homes().obstacleOn("kvm3", "m2").orElseThrow()).contains("is offline");
    store.change("m1", it -> it.withPause(SampleRecords.THEN.plusSeconds(1)));
    assertThat(homes().obstacleOn("kvm1", "m2").orElseThrow()).contains("is paused");
    store.change("m1", it -> it.withDrained(true));
    assertThat(homes().obstacleOn("kvm1", "m2").orElseThrow()).endsWith("drain kvm1 --end");
  }

  @Test
  void aGuestCannotGoToAHomeThatIsDrainedOrRetired() throws IOException {
    assertThat(homeAfterMove(2, true)).hasValue("kvm1");
    assertThat(homes().obstacleOf(web(), "m2")).isEmpty();
    store.change("m1", it -> it.withDrained(true));
    assertThat(homes().obstacleOf(web(), "m2"))
        .isPresent()
        .isEqualTo(homes().obstacleOn("kvm1", "m2"));
    store.removeHost("m1");
    assertThat(homes().obstacleOf(web(), "m2").orElseThrow()).endsWith("home web --set HOST");
  }
}
