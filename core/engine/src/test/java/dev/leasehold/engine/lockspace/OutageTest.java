// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.engine.HostState;
import dev.leasehold.engine.outage.OutagePolicy;
import dev.leasehold.engine.outage.OutagePort;
import dev.leasehold.engine.outage.PromiseMessage.Answer;
import dev.leasehold.engine.outage.PromiseMessage.AnswerKind;
import dev.leasehold.engine.outage.PromiseMessage.Question;
import dev.leasehold.engine.outage.WitnessNotes;
import dev.leasehold.engine.resource.fake.Fault;
import dev.leasehold.lease.DeltaHold;
import dev.leasehold.lease.HostPublications;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Timing;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HostEvent;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.OutageTerms;
import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;

/** The rules of docs/internals/outage-design.md that the simulator's clusters do not reach. */
class OutageTest {
  /** Some seconds more than 8 N + W, for an io timeout of 1. */
  private static final double USUAL_TIME = 75;

  /** A host that tolerates an outage of 15 minutes, and has no network. */
  private record LonePort(boolean isAnnounced) implements OutagePort {
    LonePort() {
      this(false);
    }

    @Override
    public Optional<OutagePolicy> policy() {
      return Optional.of(
          new OutagePolicy(Optional.empty(), Duration.ofMinutes(15), isAnnounced, Duration.ZERO));
    }

    @Override
    public void send(Question question) {}

    @Override
    public Optional<WitnessNotes> loadNotes() {
      return Optional.empty();
    }

    @Override
    public void saveNotes(WitnessNotes notes) {}
  }

  private static void convert(Lab lab) {
    for (long hostId = 1; hostId <= Geometry.SECTOR_512.maxHosts(); hostId++) {
      lab.overwrite(hostId, record -> record.inLeaseholdFormat(Optional.empty()));
    }
  }

  /** A run with an engine of its own never promises, so as a witness it would stop all guests. */
  @Test
  void aRunIsNoWitness() {
    Lab.run(lab -> {
      convert(lab);
      TestHost host = lab.host("kvm1");
      host.lockspaces.outages().use(Lab.NAME, Lab.PATH, new LonePort());
      host.join(1, 1);
      loneHost(lab, "kvm2.0123456789ab").join(2, 1);
      loneHost(lab, "kvm3").join(3, 1);
      lab.sleep(10);
      assertThat(lab.record(1).outageTerms().orElseThrow().witnesses()).containsExactly(3L);
    });
  }

  private static TestHost loneHost(Lab lab, String name) {
    TestHost host = lab.host(name);
    host.lockspaces.outages().use(Lab.NAME, Lab.PATH, new LonePort());
    return host;
  }

  /** A host that has joined under host id 1, states its terms, and then loses the storage. */
  private static TestHost cutOffOwner(Lab lab) throws LeaseException {
    TestHost owner = loneHost(lab, "owner");
    owner.join(1, 1);
    owner.holders.inUse = true;
    lab.sleep(10);
    lab.storage.always(op -> op.host().equals("owner"), Fault.EIO);
    lab.sleep(3);
    return owner;
  }

  private static HostState stateOfOwner(TestHost observer) {
    return observer.membership().table().view(1, observer.clock.bootNanos()).state();
  }

  /** Both hosts have chosen host id 1, and the write of the loser lands on the winner's terms. */
  @Test
  void aLateClaimDoesNotShortenTheTimeOfAHostThatIsCutOff() {
    Lab.run(lab -> {
      convert(lab);
      TestHost loser = loneHost(lab, "loser");
      lab.storage.once(Lab.writes("loser"), Fault.HANG);
      assertThat(TestHost.codeOf(() -> loser.join(1, 1))).isEqualTo(ErrorCode.AIO_TIMEOUT);
      TestHost owner = cutOffOwner(lab);
      assertThat(lab.record(1).isClaim()).isFalse();
      lab.storage.unhang();
      lab.sleep(3);
      assertThat(lab.record(1).isClaim()).isTrue();
      loser.join(2, 1);
      lab.sleep(USUAL_TIME);
      assertThat(owner.heard("lost")).isEmpty();
      assertThat(stateOfOwner(loser)).isNotEqualTo(HostState.DEAD);
    });
  }

  /** A late write of the host id's former owner, or of a conversion, brings an old record back. */
  @Test
  void anOlderGenerationSaysNothingOfTheTermsOfItsSuccessor() {
    Name space = Name.of("space");
    LeaderRecord older =
        LeaderRecord.freshDelta(space, Geometry.SECTOR_512, 10)
            .deltaAcquired(1, Name.ofOwner("former"), 5, 10)
            .inLeaseholdFormat(Optional.empty());
    assertThat(Timing.DEFAULT.unresponsiveSince(1, 1, older, 0)).isZero();
    assertThat(Duration.ofNanos(Timing.DEFAULT.unresponsiveSince(1, 2, older, 0)).plusSeconds(80))
        .isGreaterThan(Duration.ofSeconds(OutageTerms.MAX_SECONDS));
  }

  /** So a virtual machine that was reset gets its own host id and leases back as soon as ever. */
  @Test
  void aHostThatAWitnessHasFoundDeadIsWaitedForByTheUsualTime() {
    Lab.run(lab -> {
      convert(lab);
      TestHost _ = cutOffOwner(lab);
      LeaderRecord last = lab.record(1);
      AtomicBoolean isPublished = new AtomicBoolean();
      HostPublications witness =
          new HostPublications() {
            @Override
            public int fireTimeoutOf(long hostId) {
              return 0;
            }

            @Override
            public boolean isReadSince(long hostId, long bootNanos) {
              return true;
            }

            @Override
            public boolean isFoundDead(long hostId, LeaderRecord record) {
              return isPublished.get() && record.equals(last);
            }
          };
      TestHost stranger = loneHost(lab, "stranger");
      stranger.lockspaces.waitBy(Lab.NAME, Lab.PATH, witness);
      stranger.join(2, 1);
      lab.sleep(USUAL_TIME);
      assertThat(stateOfOwner(stranger)).isNotEqualTo(HostState.DEAD);
      isPublished.set(true);
      assertThat(stateOfOwner(stranger)).isEqualTo(HostState.DEAD);

      TestHost successor = loneHost(lab, "successor");
      successor.lockspaces.waitBy(Lab.NAME, Lab.PATH, witness);
      long begun = lab.time.bootNanos();
      successor.join(1, 1);
      assertThat(lab.since(begun)).isBetween(68.0, USUAL_TIME);
    });
  }

  /** Else one renewal, which was under way at the farewell, would end the doubt. */
  @Test
  void aLateClaimIsNoneOfTheRenewalsThatEndADoubt() {
    Lab.run(lab -> {
      LeaderRecord free = lab.record(1).inLeaseholdFormat(Optional.empty());
      LeaderRecord joined = free.deltaAcquired(1, Name.ofOwner("owner"), 5, 1);
      Witness witness = new Witness(2, lab.host("witness").clock);
      witness.doubt(Set.of(1L));
      witness.observe(1, joined.deltaRenewed(10, 1, HostEvent.NONE));
      witness.observe(1, free.deltaAcquired(1, Name.ofOwner("loser"), 11, 1));
      witness.observe(1, joined.deltaRenewed(12, 1, HostEvent.NONE));
      assertThat(witness.doubted()).containsExactly(1L);
      witness.observe(1, joined.deltaRenewed(14, 1, HostEvent.NONE));
      assertThat(witness.doubted()).isEmpty();
    });
  }

  /** The renewal that ends an outage may have begun long ago, and is followed by another one. */
  @Test
  void anOutageIsToldToBeOverOnlyOnce() {
    Lab.run(lab -> {
      convert(lab);
      TestHost host = loneHost(lab, "kvm1");
      host.join(1, 1);
      lab.sleep(10);
      lab.storage.once(Lab.writes("kvm1"), Fault.HANG);
      lab.sleep(30);
      lab.storage.unhang();
      lab.sleep(10);
      assertThat(host.heard("lost")).isEmpty();
      assertThat(host.heard("outOfRisk")).hasSize(1);
    });
  }

  /** A witness that is restarted assumes a promise of the short time that the record states. */
  @Test
  void noPromiseCountsForLongerThanTheShortTime() {
    Lab.run(lab -> {
      TestHost.HostClock clock = lab.host("kvm1").clock;
      Member own = new Member(1, 1);
      long begun = clock.bootNanos();
      LeaseTerm term = new LeaseTerm(new Timing(10, 60), clock);
      OutageTerms terms = new OutageTerms(16, 980, Set.of(2L));
      term.confirmed(new DeltaHold(own, clock.monotonicSeconds(), begun, Optional.of(terms)));
      lab.sleep(1);
      assertThat(term.asking(7)).hasSeconds(16);
      Answer answer = new Answer(own, 2, 7, AnswerKind.PROMISED, Duration.ofSeconds(80));
      assertThat(term.onAnswer(answer)).isTrue();
      lab.sleep(10);
      assertThat(term.prolong()).isTrue();
      assertThat(Duration.ofNanos(term.runsOut() - begun)).hasSeconds(17);
    });
  }

  /** A host that tolerates an outage of 15 minutes, and reaches one other host. */
  private record LinkedPort(TestHost own, TestHost other) implements OutagePort {
    @Override
    public Optional<OutagePolicy> policy() {
      return new LonePort().policy();
    }

    @Override
    public void send(Question question) {
      other
          .lockspaces
          .outages()
          .receive(Lab.NAME, question)
          .ifPresent(answer -> own.lockspaces.outages().receive(Lab.NAME, answer));
    }

    @Override
    public Optional<WitnessNotes> loadNotes() {
      return Optional.empty();
    }

    @Override
    public void saveNotes(WitnessNotes notes) {}
  }

  /** The host that leaves is overdue, but the other one has renewed later, and asks rarely. */
  @Test
  void aHostThatLeavesEarlyInAnOutageSaysFarewell() {
    Lab.run(lab -> {
      convert(lab);
      TestHost leaving = lab.host("kvm1");
      TestHost staying = lab.host("kvm2");
      leaving.lockspaces.outages().use(Lab.NAME, Lab.PATH, new LinkedPort(leaving, staying));
      staying.lockspaces.outages().use(Lab.NAME, Lab.PATH, new LinkedPort(staying, leaving));
      leaving.join(1, 10);
      lab.sleep(17);
      staying.join(2, 10);
      lab.sleep(104);

      lab.storage.always(_ -> true, Fault.EIO);
      lab.sleep(20);
      leaving.lockspaces.removeLockspace(Lab.spec(1), true);
      lab.sleep(200);

      assertThat(staying.heard("lost")).isEmpty();
    });
  }

  /** The leases of its guests cannot be released, so it never leaves the lockspace. */
  @Test
  void aHostThatShutsDownWithLeasesSaysFarewell() {
    Lab.run(lab -> {
      convert(lab);
      TestHost leaving = lab.host("kvm1");
      TestHost staying = lab.host("kvm2");
      leaving.lockspaces.outages().use(Lab.NAME, Lab.PATH, new LinkedPort(leaving, staying));
      staying.lockspaces.outages().use(Lab.NAME, Lab.PATH, new LinkedPort(staying, leaving));
      leaving.join(1, 1);
      staying.join(2, 1);
      lab.sleep(10);
      lab.storage.always(_ -> true, Fault.EIO);
      lab.sleep(10);

      leaving.lockspaces.outages().depart();
      lab.sleep(5);
      staying.lockspaces.outages().use(Lab.NAME, Lab.PATH, new LonePort());
      lab.sleep(30);

      assertThat(staying.heard("lost")).isEmpty();
    });
  }

  /** The storage answers reads, so each attempt to renew begins a write with new terms. */
  @Test
  void anAnnouncedOutageNeedsNoNetworkAfterTheAnnouncementHasEnded() {
    Lab.run(lab -> {
      convert(lab);
      TestHost host = lab.host("kvm1");
      host.lockspaces.outages().use(Lab.NAME, Lab.PATH, new LonePort(true));
      host.join(1, 1);
      loneHost(lab, "kvm2").join(2, 1);
      lab.sleep(10);
      lab.storage.always(Lab.writes("kvm1"), Fault.EIO);
      lab.sleep(10);

      host.lockspaces.outages().use(Lab.NAME, Lab.PATH, new LonePort(false));
      lab.sleep(30);
      assertThat(host.heard("lost")).isEmpty();

      lab.storage.heal();
      lab.sleep(6);
      assertThat(lab.record(1).outageTerms().orElseThrow().witnesses()).containsExactly(2L);
    });
  }
}
