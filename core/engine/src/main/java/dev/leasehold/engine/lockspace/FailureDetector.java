// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.outage.OutagePort;
import dev.leasehold.engine.outage.PromiseMessage.RenewalAnswer;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.HostSighting;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.LeaderRecord;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.function.LongFunction;

/**
 * Finds within seconds that another host has fallen <em>silent</em>: its daemon sends no datagram,
 * its kernel answers no ping, and it does not renew its lease (docs/decisions/0140). Such a host
 * may be fenced at once. The verdict frees no lease, and changes none of the leases' times.
 *
 * <p>The heartbeats are the questions and answers of {@link SplitWatch}. A host that misses an
 * answer is <em>hurried</em>: it renews once a second, to show on the storage that it lives. If
 * this host gets no datagram from another host, then that host gets no answer from this one, and so
 * both are hurried. Each answer says whether its sender is <em>prepared</em> to do that.
 *
 * <p>The detector does nothing unless {@link OutagePort#fences} is true. Times are boot-time
 * nanoseconds. Thread-safe; no port but the clock is called under the lock.
 */
final class FailureDetector {
  /**
   * The pause between two renewals of a host that has lost contact with another host. A shorter
   * pause would show nothing more, because a lease's timestamp counts whole seconds.
   */
  static final Duration HURRIED_PAUSE = Duration.ofSeconds(1);

  /** A heartbeat is missed if the last answer is older than this, since each round takes 1 s. */
  private static final Duration MISSED = Duration.ofMillis(1500);

  /**
   * How long a host must have sent nothing. It is hurried after at most 2 s, which leaves it 3 s
   * for a renewal.
   */
  private static final Duration SILENCE = Duration.ofSeconds(5);

  /** A suspicion that is not confirmed this long after the host's last datagram is dropped. */
  private static final Duration SUSPICION = Duration.ofSeconds(10);

  /** A verdict ends this long after the host's last datagram, so that the pings end, too. */
  private static final Duration VERDICT = Duration.ofMinutes(2);

  /**
   * How long a host stays hurried after the last answer. This outlasts any suspicion against it,
   * and lets it see at once when a third host has been fenced.
   */
  private static final Duration HURRY = Duration.ofSeconds(30);

  /** A renewal is prompt if it succeeds within this time. */
  private static final Duration PROMPT = Duration.ofSeconds(1);

  /**
   * For this long all renewals of both hosts must have been prompt. After a fault of the switch or
   * of the storage, hosts come back at different times, and may lose their link again.
   */
  private static final Duration CALM = Duration.ofSeconds(60);

  /** How often it is tried whether a healthy host answers a ping. */
  private static final Duration PING_CHECK = Duration.ofSeconds(60);

  /** How soon a healthy host is pinged again after a lost ping, which may have been chance. */
  private static final Duration PING_RETRY = Duration.ofSeconds(5);

  private static final Duration PING_TIMEOUT = Duration.ofMillis(500);

  // A verdict needs so many lost pings and unchanged reads of the suspect's lease. Elapsed time is
  // not enough, because it also passes while this host is frozen and observes nothing.
  private static final int MIN_LOST_PINGS = 4;
  private static final int MIN_UNCHANGED_READS = 3;

  private enum State {
    /** The host's silence would prove nothing. Only its next answer ends this state. */
    UNPREPARED,
    /** The host's last answer has said that it would renew at once if it were cut off. */
    PREPARED,
    /** The host has missed a heartbeat, and is being pinged and watched on the storage. */
    SUSPECTED,
    /** The host has sent no datagram, has answered no ping, and has not renewed. */
    SILENT
  }

  /** A host that has answered. */
  private static final class Peer {
    private final Member member;
    private State state = State.UNPREPARED;
    private long answeredAt;
    private long heardAt;

    /**
     * Whether the host answers pings while it is healthy. If it does not, a firewall may be
     * dropping them, and a lost ping says nothing about the host.
     */
    private boolean answersPings;

    private boolean isBeingPinged;
    private long pingDue;

    // The evidence of the present suspicion.
    private Optional<LeaderRecord> record = Optional.empty();
    private int unchangedReads;
    private int lostPings;

    Peer(Member member, long now) {
      this.member = member;
      this.pingDue = now;
    }

    boolean isAccused() {
      return state == State.SUSPECTED || state == State.SILENT;
    }

    void acquit() {
      if (isAccused()) {
        state = State.UNPREPARED;
      }
    }
  }

  private final Clock clock;
  private final Tasks tasks;
  private final Map<Long, Peer> peers = new TreeMap<>();
  private boolean isEnabled;

  /** When the renewal that is under way has begun. */
  private OptionalLong renewingSince = OptionalLong.empty();

  /** Since when all renewals have been prompt; empty unless the last one was. */
  private OptionalLong promptSince = OptionalLong.empty();

  FailureDetector(Clock clock, Tasks tasks) {
    this.clock = clock;
    this.tasks = tasks;
  }

  // ---- verdicts ----

  /**
   * Whether a host may be fenced at once, as {@link dev.leasehold.engine.outage.Outages#isSilent}
   * defines it.
   */
  synchronized boolean isSilent(Member host) {
    Peer peer = peers.get(host.hostId());
    return peer != null && peer.member.equals(host) && peer.state == State.SILENT && isCalm();
  }

  /** Whether this host must renew now and often, because it has lost a host that may fence it. */
  synchronized boolean isHurried() {
    return peers.values().stream().anyMatch(it -> hasJustStopped(it.answeredAt));
  }

  /** Whether this host would renew at once and promptly if it lost the host with this id. */
  synchronized boolean isPreparedFor(long hostId) {
    Peer peer = peers.get(hostId);
    return peer != null && !isOver(peer.answeredAt, MISSED) && isCalm();
  }

  private boolean isCalm() {
    return promptSince.stream().anyMatch(since -> isOver(since, CALM))
        && renewingSince.stream().noneMatch(since -> isOver(since, PROMPT));
  }

  private boolean hasJustStopped(long lastDatagram) {
    return isOver(lastDatagram, MISSED) && !isOver(lastDatagram, HURRY);
  }

  private boolean isOver(long since, Duration time) {
    return clock.bootNanos() - since > time.toNanos();
  }

  // ---- the network ----

  /**
   * Takes an answer to the latest question. An answer to an earlier question is only {@link
   * #heard}: it may have been delayed, and so must not keep this host from hurrying.
   */
  synchronized void answered(RenewalAnswer answer) {
    if (!isEnabled) {
      return;
    }
    long now = clock.bootNanos();
    Peer peer = peers.get(answer.witness().hostId());
    if (peer == null || !peer.member.equals(answer.witness())) {
      peer = new Peer(answer.witness(), now);
      peers.put(answer.witness().hostId(), peer);
    }
    peer.answeredAt = now;
    peer.heardAt = now;
    peer.state = answer.isPrepared() ? State.PREPARED : State.UNPREPARED;
  }

  /** Takes any other datagram of a host as its heartbeat. A replay can only delay a fence. */
  synchronized void heard(long hostId) {
    Peer peer = peers.get(hostId);
    if (peer != null) {
      peer.heardAt = clock.bootNanos();
      peer.acquit();
    }
  }

  /**
   * Suspects the hosts that have not answered the last round, and starts the pings that are due.
   * Call this before each round of questions.
   *
   * @param asked the hosts that are still members
   */
  void beginRound(OutagePort port, List<Long> asked) {
    for (Peer peer : peersToPing(port.fences(), asked)) {
      tasks.start("ping host " + peer.member.hostId(), () -> ping(port, peer));
    }
  }

  private synchronized List<Peer> peersToPing(boolean fences, List<Long> asked) {
    isEnabled = fences;
    peers.keySet().retainAll(asked);
    List<Peer> due = new ArrayList<>();
    for (Peer peer : peers.values()) {
      if (peer.state == State.PREPARED && isOver(peer.answeredAt, MISSED)) {
        peer.state = peer.answersPings ? State.SUSPECTED : State.UNPREPARED;
        peer.record = Optional.empty();
        peer.unchangedReads = 0;
        peer.lostPings = 0;
      }
      if (isOver(peer.heardAt, peer.state == State.SILENT ? VERDICT : SUSPICION)) {
        peer.acquit();
      }
      boolean isCheckDue = peer.state == State.PREPARED && clock.bootNanos() - peer.pingDue >= 0;
      if (!peer.isBeingPinged && (peer.isAccused() || isCheckDue)) {
        peer.isBeingPinged = true;
        due.add(peer);
      }
    }
    return due;
  }

  /** Pings a host once, and again for as long as it is suspected or silent. */
  private void ping(OutagePort port, Peer peer) {
    long begun;
    boolean isAnswered;
    do {
      begun = clock.bootNanos();
      isAnswered = port.ping(peer.member.hostId(), PING_TIMEOUT);
      long left = begun + PING_TIMEOUT.toNanos() - clock.bootNanos();
      if (!isAnswered && left > 0) {
        tasks.sleep(Duration.ofNanos(left)); // A ping without a route fails at once.
      }
    } while (pinged(peer, begun, isAnswered));
  }

  /** Takes the result of a ping, and returns whether another ping is needed. */
  private synchronized boolean pinged(Peer peer, long begun, boolean isAnswered) {
    if (isAnswered) {
      peer.answersPings = true;
      peer.acquit();
    } else if (peer.heardAt - begun > 0) {
      peer.answersPings = false; // Its datagrams arrive, so something drops only the pings.
    } else {
      peer.lostPings++;
    }
    peer.pingDue = clock.bootNanos() + (isAnswered ? PING_CHECK : PING_RETRY).toNanos();
    // No round ends the accusation of a host that has left, or after this host has left.
    peer.isBeingPinged =
        peer.isAccused() && peers.containsValue(peer) && !isOver(peer.heardAt, VERDICT);
    return peer.isBeingPinged;
  }

  // ---- the storage ----

  /** Notes that this host begins a renewal. */
  synchronized void renewing() {
    renewingSince = OptionalLong.of(clock.bootNanos());
  }

  /**
   * Notes the end of a renewal, and judges the suspected hosts by its read of the lockspace.
   *
   * @param sightings returns what that read has shown of a host id
   */
  synchronized void renewed(boolean hasSucceeded, LongFunction<Optional<HostSighting>> sightings) {
    long begun = renewingSince.orElseThrow();
    renewingSince = OptionalLong.empty();
    if (!hasSucceeded || isOver(begun, PROMPT)) {
      promptSince = OptionalLong.empty();
    } else if (promptSince.isEmpty()) {
      promptSince = OptionalLong.of(begun);
    }
    for (Peer peer : peers.values()) {
      if (peer.isAccused()) {
        judge(peer, sightings.apply(peer.member.hostId()).map(HostSighting::record), begun);
      }
    }
  }

  private void judge(Peer peer, Optional<LeaderRecord> record, long readAt) {
    if (record.isEmpty()
        || !isCalm()
        || hasRenewed(peer, record.get())
        || (peer.state == State.SUSPECTED && isAnotherMissing(peer))) {
      peer.acquit();
      return;
    }
    if (peer.record.isPresent()) {
      peer.unchangedReads++;
    }
    peer.record = record;
    if (readAt - peer.heardAt >= SILENCE.toNanos()
        && !isOver(peer.heardAt, SUSPICION)
        && peer.unchangedReads >= MIN_UNCHANGED_READS
        && peer.lostPings >= MIN_LOST_PINGS) {
      peer.state = State.SILENT;
    }
  }

  private static boolean hasRenewed(Peer peer, LeaderRecord record) {
    return record.ownerGeneration() != peer.member.generation()
        || peer.record.filter(before -> before.timestamp() != record.timestamp()).isPresent();
  }

  /**
   * Several hosts that go missing together have more likely lost a switch than their power. That
   * still holds for the last of them when the ports of the others are back.
   */
  private boolean isAnotherMissing(Peer peer) {
    return peers.values().stream()
        .anyMatch(other -> !other.member.equals(peer.member) && hasJustStopped(other.heardAt));
  }
}
