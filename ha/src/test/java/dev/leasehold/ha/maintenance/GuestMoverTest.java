// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.maintenance;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.ha.host.OpenImages;
import dev.leasehold.ha.maintenance.Drain.HostedGuest;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Pause;
import dev.leasehold.libvirt.client.DomainState;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.domain.DomainStatus;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A cold move from kvm1 to kvm2 on a fake clock. The guest shuts down at once. */
class GuestMoverTest implements Clock, Pause {
  private static final Member KVM2 = new Member(2, 1);
  private static final GuestRecord ON_KVM1 = SampleRecords.of("moved-cold");
  private static final GuestRecord BEGUN =
      ON_KVM1.ended(End.DRAINED).attempted(List.of(), List.of(), Optional.of(KVM2));
  private static final GuestRecord GIVEN_UP =
      BEGUN.attempted(List.of(), List.of(), Optional.empty());
  private static final GuestRecord ON_KVM2 =
      GuestRecord.of(
          ON_KVM1.guest(),
          new GuestRecord.Run(
              "m2", "kvm2", KVM2, true, 60, 43, Instant.EPOCH, Instant.EPOCH, false, End.NONE),
          List.of());

  /** How far kvm2 has come with its start of the guest. */
  private record Stage(GuestRecord record, boolean hasLeases, DomainState state) {}

  private static final Stage WITH_LEASES = new Stage(BEGUN, true, DomainState.PAUSED);
  private static final Stage RECORDED = new Stage(ON_KVM2, true, DomainState.PAUSED);
  private static final Stage RUNNING = new Stage(ON_KVM2, true, DomainState.RUNNING);
  private static final Stage FAILED = new Stage(GIVEN_UP, false, DomainState.START_FAILED);

  @TempDir Path home;
  private GuestStore store;
  private Duration elapsed = Duration.ZERO;
  private StoragePace pace = StoragePace.FAST;
  private Stage stage;
  private Stage afterFiveMinutes;
  private boolean isReplacedInShutdown;
  private final List<String> created = new ArrayList<>();

  @Test
  void aGuestIsTakenBackWithTheChainThatItHad() throws Exception {
    assertThat(move(FAILED, FAILED).orElseThrow()).endsWith("it was restarted here");
    assertThat(created).singleElement().asString().contains("<backingStore></backingStore>");
  }

  @Test
  void aGuestIsNotTakenBackOntoAnImageThatWasReplacedDuringItsShutdown() throws Exception {
    isReplacedInShutdown = true;

    assertThat(move(FAILED, FAILED).orElseThrow()).contains(image() + " was removed or replaced");
    assertThat(created).isEmpty();
  }

  @Test
  void aSlowStartThatHasTheLeasesIsWaitedFor() throws Exception {
    assertThat(move(WITH_LEASES, RUNNING)).isEmpty();
  }

  @Test
  void onSlowStorageTheNewHostHasMoreTimeToGetTheLeases() throws Exception {
    pace = new StoragePace(Duration.ofSeconds(6), Duration.ofSeconds(6), false);
    assertThat(move(new Stage(BEGUN, false, DomainState.UNKNOWN), RUNNING)).isEmpty();
  }

  @Test
  void theGuestIsTakenBackOnceAHangingStartIsGivenUp() throws Exception {
    assertThat(move(WITH_LEASES, FAILED).orElseThrow()).endsWith("it was restarted here");
    assertThat(elapsed).hasMinutes(5);
  }

  @Test
  void aStartThatHangsAfterItHasReplacedTheRecordIsWaitedFor() throws Exception {
    assertThat(move(RECORDED, FAILED).orElseThrow()).endsWith("it was restarted here");
  }

  @Test
  void aStartThatNeverEndsIsWaitedForOnlyTenMoreMinutes() throws Exception {
    assertThat(move(WITH_LEASES, WITH_LEASES).orElseThrow()).contains("may be DOWN");
    assertThat(elapsed.toMinutes()).isEqualTo(13);
  }

  @Test
  void theGuestIsTakenBackOnceTheLeasesOfADeadStarterAreFree() throws Exception {
    Stage dead = new Stage(BEGUN, false, DomainState.PAUSED);

    assertThat(move(WITH_LEASES, dead).orElseThrow()).endsWith("it was restarted here");
    assertThat(elapsed).isLessThan(Duration.ofMinutes(7));
  }

  @Test
  void aGuestThatIsForgottenMeanwhileHasNotMovedAndStaysOff() throws Exception {
    Stage forgotten = new Stage(BEGUN.forgotten(), true, DomainState.PAUSED);

    assertThat(move(WITH_LEASES, forgotten).orElseThrow()).endsWith("and stays off");
  }

  /** Returns why the guest has not moved. */
  private Optional<String> move(Stage first, Stage later) throws Exception {
    ClusterKey.generate().write(home.resolve("kvm1.key"));
    store =
        new GuestStore(
            RecordDirectory.readableByAll(home.resolve("records")),
            home.resolve("kvm1.key"),
            home.resolve("kvm1"),
            () -> Optional.of(new UUID(1, 1)));
    enter(first);
    DomainStatus status =
        DomainStatus.parse(
                "<domstatus state='running' pid='%d'>%s</domstatus>"
                    .formatted(ProcessHandle.current().pid(), definition("<backingStore/>")),
                home)
            .orElseThrow();
    afterFiveMinutes = later;
    Libvirt libvirt =
        (Libvirt)
            Proxy.newProxyInstance(
                Libvirt.class.getClassLoader(),
                new Class<?>[] {Libvirt.class},
                (_, method, arguments) -> answer(method.getName(), arguments));
    GuestMover mover =
        new GuestMover(
            new HostedGuest(ON_KVM1.uuid(), ON_KVM1.guest().name(), 42, 1, false),
            "m1",
            ConfigFiles.of(ConfFile.empty("l"), ConfFile.empty("q")).config(),
            Optional.of(store),
            new GuestMover.Ports(
                this,
                this,
                _ -> libvirt,
                () -> pace,
                home,
                (_, links) -> new OpenImages(status, links, home),
                _ -> {},
                System.err::println));
    try (InputStream _ = Files.newInputStream(Files.writeString(image(), "data"))) {
      return mover.handOver(ON_KVM1, "kvm2", Optional::empty);
    }
  }

  private Path image() {
    return home.resolve("disk.qcow2");
  }

  private String definition(String chain) {
    return ("<domain type='qemu'><name>g</name><uuid>%s</uuid><devices><disk type='file'><driver"
            + " type='qcow2'/><source file='%s'/>%s<target"
            + " dev='vda'/></disk></devices></domain>")
        .formatted(ON_KVM1.uuid(), image(), chain);
  }

  /** Answers for both hosts: kvm2 is asked for the guest's state, and kvm1 for all else. */
  private Object answer(String call, Object[] arguments) throws IOException {
    if (call.equals("shutdown") && isReplacedInShutdown) {
      Files.move(
          Files.createTempFile(home, "new", ""), image(), StandardCopyOption.REPLACE_EXISTING);
    }
    if (call.equals("create") && stage.hasLeases()) {
      throw LibvirtException.refused("its disk is in use by a guest on host kvm2");
    }
    if (call.equals("create")) {
      created.add((String) arguments[0]);
    }
    return call.equals("state") ? stage.state() : definition("");
  }

  private void enter(Stage next) {
    stage = next;
    try {
      store.keep(next.record(), GuestArchive.EMPTY);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Each poll takes five seconds, so that the test reads the record less often. */
  @Override
  public boolean sleep(Duration duration) {
    elapsed = elapsed.plusSeconds(5);
    if (elapsed.equals(Duration.ofMinutes(5))) {
      enter(afterFiveMinutes);
    }
    return true;
  }

  @Override
  public boolean isCancelled() {
    return false;
  }

  @Override
  public long monotonicSeconds() {
    return elapsed.toSeconds();
  }

  @Override
  public long bootNanos() {
    return elapsed.toNanos();
  }

  @Override
  public Instant wallTime() {
    return Instant.EPOCH.plus(elapsed);
  }
}
