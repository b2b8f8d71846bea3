// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.verdict;

import dev.leasehold.cluster.Heartbeat;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.Printable;
import dev.leasehold.console.area.LockspaceImage.Slot;
import dev.leasehold.console.json.Json;
import dev.leasehold.daemon.verdict.HostAge.Known;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.lease.Clock;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.ShellWord;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Function;
import java.util.function.Predicate;

/**
 * One host id of a lockspace, by what was seen of its record: the verdict of its {@link Heartbeat},
 * as commands, the status page and the metrics show it.
 *
 * @param signed the owner name in its record, as it is there
 * @param generation of its delta lease
 * @param timestamp of its last renewal, by its own clock; 0 if it has left
 * @param ioTimeout N of that host in seconds
 * @param fault what is wrong with its record
 */
public record SeenHost(
    long hostId,
    String signed,
    long generation,
    long timestamp,
    int ioTimeout,
    State state,
    HostAge age,
    Optional<String> fault) {

  /** What is known of it. */
  public enum State {
    /** It renews. */
    ALIVE,
    /** It does not, although it has had the time. */
    SILENT,
    /** It has been silent for so long that its leases may be taken. */
    DEAD,
    /** It was not watched long enough to say. */
    UNKNOWN,
    /** It has given its host id back. */
    LEFT,
    /** Its record fails its checks. */
    DAMAGED;

    /** In one word. */
    public String text() {
      return name().toLowerCase(Locale.ROOT);
    }
  }

  /**
   * As whoever reads the lockspace sees it.
   *
   * @param unchanged for how long its record has not changed
   * @param fireTimeout W in seconds
   * @param respite see {@link Heartbeat#respite}
   */
  public static SeenHost of(
      Slot slot, Duration unchanged, Known known, int fireTimeout, Duration respite) {
    LeaderRecord record = slot.record();
    HostAge age =
        HostAge.of(
            Heartbeat.Mark.of(record), unchanged, known, record.ioTimeout(), fireTimeout, respite);
    return new SeenHost(
        slot.hostId(),
        record.resourceName().toString(),
        record.ownerGeneration(),
        record.timestamp(),
        record.ioTimeout(),
        slot.fault().isPresent() ? State.DAMAGED : record.isFree() ? State.LEFT : state(age),
        age,
        slot.fault());
  }

  private static State state(HostAge age) {
    return switch (age.heartbeat().liveness()) {
      case ALIVE -> State.ALIVE;
      case UNKNOWN -> State.UNKNOWN;
      case LATE -> age.heartbeat().wasSeen() ? State.ALIVE : State.UNKNOWN;
      case UNRESPONSIVE -> State.SILENT;
      case DEAD, FENCED -> State.DEAD;
      case LEFT -> State.LEFT;
    };
  }

  /**
   * As the daemon's engine has it. Time in which nobody looked makes no host silent or dead.
   *
   * @param ownIoTimeout that of this host, for hosts that do not tell theirs
   * @param bootNanos now
   */
  public static SeenHost of(HostView host, int ownIoTimeout, long bootNanos) {
    HostAge now = HostAge.of(Heartbeat.of(host, ownIoTimeout, bootNanos));
    long lastCheck = Duration.ofSeconds(host.lastCheck()).toNanos();
    HostAge looked = HostAge.of(Heartbeat.of(host, ownIoTimeout, lastCheck)).undecided();
    State state =
        switch (host.state()) {
          case FREE -> State.LEFT;
          case DEAD -> State.DEAD;
          case UNKNOWN, LIVE, FAIL -> state(looked);
        };
    return new SeenHost(
        host.hostId(),
        host.ownerName().toString(),
        host.generation(),
        host.timestamp(),
        now.heartbeat().timing().ioTimeout(),
        state,
        host.state() == HostState.DEAD ? now : now.undecided(),
        Optional.empty());
  }

  /**
   * All hosts of a lockspace that this host has joined; none before it was looked at.
   *
   * @param clock of the engine
   */
  public static List<SeenHost> all(LeaseManager manager, LockspaceView lockspace, Clock clock) {
    long boot = clock.bootNanos();
    try {
      return manager.lockspaces().hosts(lockspace.spec().name(), OptionalLong.empty()).stream()
          .filter(host -> host.timestamp() != 0 || host.ownerName().length() != 0)
          .map(host -> of(host, lockspace.ioTimeout(), boot))
          .toList();
    } catch (LeaseException e) {
      return List.of();
    }
  }

  /** Which start of the host it is. */
  public Member member() {
    return new Member(hostId, generation);
  }

  /** Its name for people. */
  public String name() {
    return HostNames.shown(signed);
  }

  /** Whether it shows no sign of life. */
  public boolean isSilent() {
    return state == State.SILENT || state == State.DEAD;
  }

  /** When it was last renewed, in words. */
  public String renewed(String moreThan) {
    String ago = age.age() + " s ago";
    return switch (state) {
      case LEFT, DAMAGED -> "-";
      case UNKNOWN -> "not known";
      case ALIVE, SILENT, DEAD ->
          switch (age.known()) {
            case EXACTLY -> ago;
            case SEEN -> "seen " + ago;
            case AT_LEAST -> moreThan + ago;
          };
    };
  }

  /**
   * Since when, and until when, it shows no sign of life.
   *
   * @param free for example {@code its disks are free}
   * @param hosts all of the lockspace
   */
  public String silence(String free, List<SeenHost> hosts, Instant now) {
    return age.silence(free, now)
        + successor(hosts).map(one -> "; " + joinedSince(one.hostId)).orElse("");
  }

  /** That there is a {@link #successor}. */
  public static String joinedSince(long hostId) {
    return "one of that name has joined since, as host id " + hostId;
  }

  /** One of the same name that lives: mostly the same one, which has joined again since. */
  public Optional<SeenHost> successor(List<SeenHost> hosts) {
    return hosts.stream()
        .filter(other -> other.state == State.ALIVE && other.name().equals(name()))
        .findFirst();
  }

  /** When others can take the disks of one that is silent, for a table; else empty. */
  public String free(Instant now) {
    boolean isByTime = age.deadAfter() != 0 && age.deadAfter() != HostAge.NEVER;
    return isSilent() && isByTime ? " (" + age.free("its disks are free", now) + ")" : "";
  }

  /** What frees the disks of a silent host sooner. */
  public String fenced() {
    return fenced(name(), hostId);
  }

  static String fenced(String host, long hostId) {
    return "if you know that it is off: leasehold fenced " + ShellWord.ofHost(host, hostId);
  }

  /**
   * What to do with the disks of a host that is dead. Time frees its leases, and only its watchdog
   * ends its guests.
   *
   * @param start what somebody wants to do
   * @param hosts all of the lockspace
   */
  public String afterDeath(String start, List<SeenHost> hosts) {
    if (age.deadAfter() == 0) {
      return start;
    }
    String off =
        "make sure that host "
            + Printable.line(name())
            + " is off (without a watchdog its guests may still run)"
            + (start.isEmpty() ? "" : ", then " + start);
    return successor(hosts).isEmpty()
        ? off
        : "if that is the same one, "
            + (start.isEmpty() ? "nothing is to be done" : start)
            + "; else "
            + off;
  }

  /**
   * What is to be known of silent hosts that had guests.
   *
   * @param hosts all of a lockspace
   * @param isOwn whether one is this host, now or before
   * @param guests whose disks one keeps
   * @param remedy what frees the disks sooner, while it is not dead
   */
  public static List<StatusVerdict> gone(
      List<SeenHost> hosts,
      Predicate<SeenHost> isOwn,
      Function<SeenHost, HolderNames> guests,
      Function<SeenHost, String> remedy,
      Instant now) {
    return hosts.stream()
        .filter(host -> host.isSilent() && !isOwn.test(host))
        .filter(host -> host.age.age() < HostStanding.NEWS.toSeconds())
        .filter(host -> !guests.apply(host).isEmpty())
        .map(host -> host.gone(guests.apply(host), hosts, remedy.apply(host), now))
        .toList();
  }

  /**
   * Whether a lease that it has shows that its holder is down. Nobody takes a shared one from a
   * dead host: it stays when the guest runs elsewhere.
   */
  public boolean isDownWith(boolean shared) {
    return !(shared && age.isDead());
  }

  /**
   * What is to be known of a silent host that had guests. Once its leases are lost they are down,
   * and whoever looks after them has nothing more urgent to do.
   */
  private StatusVerdict gone(HolderNames guests, List<SeenHost> hosts, String remedy, Instant now) {

    String words =
        "host "
            + Printable.line(name())
            + " "
            + silence("the disks of " + guests.words() + " are free", hosts, now);
    boolean isBack = successor(hosts).isPresent();
    String start = "start " + guests.them() + (isBack ? "" : " on another host");
    String then = age.isDead() ? afterDeath(start, hosts) : isBack ? "" : remedy;
    return age.isLost()
        ? StatusVerdict.critical("GUESTS DOWN: " + words, then)
        : StatusVerdict.warning(words, then);
  }

  /** The shape is in docs/cli.md. */
  public Json json(Instant now) {
    boolean isWatched = age.known() != Known.EXACTLY && state != State.ALIVE;
    boolean isByTime = isSilent() && age.deadAfter() != HostAge.NEVER;
    return new Json()
        .put("host_id", hostId)
        .put("name", name())
        .put("raw_name", signed)
        .put("state", state)
        .put("renewed_seconds_ago", seconds(Known.EXACTLY))
        .put("seen_seconds_ago", seconds(Known.SEEN))
        .put("silent_seconds", isWatched ? age.age() : 0)
        .put(
            "free_at",
            isByTime ? age.deadAt(now).truncatedTo(ChronoUnit.SECONDS) : Optional.empty())
        .putUnsigned("generation", generation)
        .putUnsigned("timestamp", timestamp)
        .put("io_timeout", ioTimeout);
  }

  private Optional<Long> seconds(Known how) {
    return Optional.of(age.age())
        .filter(_ -> age.known() == how && state != State.LEFT && state != State.DAMAGED);
  }
}
