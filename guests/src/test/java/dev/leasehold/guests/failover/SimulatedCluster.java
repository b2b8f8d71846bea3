// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.guests.failover.GuestRecord.RecordedLease;
import dev.leasehold.guests.failover.Restarter.Leader;
import dev.leasehold.guests.failover.Restarter.Life;
import dev.leasehold.lease.Member;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.IntStream;

/**
 * Hosts with real restarters, on one thread and by one seed. Leases, libvirt and time are models.
 * Inside every call of a restarter's port the world may go on, so that hosts are slow, die in the
 * middle of a start, and race with each other and with an administrator.
 */
final class SimulatedCluster {
  private static final int LOST = 80;
  private static final int DEAD = 140;
  private static final int ROOM = 4;

  private final Random dice;
  private final List<Host> hosts = new ArrayList<>();
  private final List<Vm> guests = new ArrayList<>();
  private final Map<String, Leader> leases = new HashMap<>();
  private final Map<UUID, GuestRecord> records = new TreeMap<>();
  private final Map<UUID, Member> claims = new HashMap<>();
  private boolean faults = true;
  private int depth;
  private long second;

  /** How many guests were started again. */
  int restarts;

  /** A host has lost its power in the middle of a call. */
  private static final class PowerCut extends Error {
    private static final long serialVersionUID = 1L;

    PowerCut() {
      super(null, null, false, false);
    }
  }

  private static final class Vm {
    private final int number;
    private final UUID uuid;
    private final List<String> disks;
    private Optional<Host> on = Optional.empty();

    /** Its last run has ended with its host or its leases, and nobody has done anything since. */
    private boolean lost;

    private final List<Long> restartedAt = new ArrayList<>();

    Vm(int number, int disks) {
      this.number = number;
      this.uuid = new UUID(0, number);
      this.disks = IntStream.range(0, disks).mapToObj(i -> number + "-" + i).toList();
    }
  }

  SimulatedCluster(long seed) {
    dice = new Random(seed);
    dice.nextLong(); // the first numbers of near seeds are alike
    int count = 2 + dice.nextInt(3);
    IntStream.rangeClosed(1, count).forEach(id -> hosts.add(new Host(id, dice.nextInt(4) > 0)));
    for (int i = 0; i < ROOM * (count - 1); i++) {
      Vm guest = new Vm(i, 1 + dice.nextInt(2));
      guests.add(guest);
      var _ = hosts.get(i % count).start(guest, Optional.empty());
    }
  }

  /** A quarter of an hour of faults; then one host may stay dead, and every lost guest must run. */
  void play() {
    while (second < 900) {
      step();
    }
    faults = false;
    hosts.forEach(Host::mend);
    boolean oneStaysDead = hosts.getFirst().watchdog && dice.nextBoolean();
    if (oneStaysDead) {
      hosts.getFirst().cut();
    }
    long end = second + 3600 + 900; // a guest may have had its restarts for this hour
    while (second < end && guests.stream().anyMatch(guest -> guest.lost)) {
      step();
    }
    assertThat(guests.stream().filter(guest -> guest.lost).map(guest -> guest.number))
        .as("lost guests that do not run again")
        .isEmpty();
  }

  private void step() {
    second += 2;
    depth++;
    if (faults) {
      strike();
    }
    hosts.forEach(Host::tick);
    hosts.stream().filter(Host::works).forEach(host -> host.daemon.work());
    depth--;
  }

  private void strike() {
    Host host = hosts.get(dice.nextInt(hosts.size()));
    Vm guest = guests.get(dice.nextInt(guests.size()));
    // Most happens while somebody is at work.
    switch (dice.nextInt(depth > 1 ? 60 : 400)) {
      case 0 -> host.cut();
      case 1 -> host.storage = false;
      case 2 -> host.frozen = host.powered;
      case 3 -> {
        if (dice.nextInt(3) == 0) {
          hosts.forEach(Host::cut);
        }
      }
      case 4, 5, 6, 7, 8, 9 -> host.mend();
      case 10, 11, 12 -> guest.on.filter(Host::works).ifPresent(on -> on.stop(guest));
      case 13, 14, 15 -> {
        // By hand; it may be stopped again at once.
        if (host.works() && guest.on.isEmpty() && hosts.stream().allMatch(it -> !it.frozen)) {
          if (host.start(guest, Optional.empty()).isEmpty() && dice.nextBoolean()) {
            host.stop(guest);
          }
        }
      }
      case 16 -> host.saidOff = !host.powered;
      default -> {}
    }
  }

  private Life life(Member member) {
    Host host = hosts.get((int) member.hostId() - 1);
    long silent = second - host.renewed;
    if (member.generation() < host.generation) {
      return Life.REPLACED;
    }
    return host.saidOff
        ? Life.OFF
        : silent >= DEAD ? Life.DEAD : silent > 30 ? Life.SILENT : Life.LIVES;
  }

  private final class Host {
    private final int id;
    private final boolean watchdog;
    private long generation = 1;
    private long renewed;
    private boolean powered = true;
    private boolean joined = true;
    private boolean storage = true;
    private boolean frozen;
    private boolean saidOff;
    private Daemon daemon;

    Host(int id, boolean watchdog) {
      this.id = id;
      this.watchdog = watchdog;
      this.daemon = new Daemon(this);
    }

    Member member() {
      return new Member(id, generation);
    }

    boolean works() {
      return powered && joined && storage && !frozen && second - renewed < LOST;
    }

    long room() {
      return ROOM - guests.stream().filter(guest -> guest.on.equals(Optional.of(this))).count();
    }

    void mend() {
      powered = true;
      storage = true;
      frozen = false;
    }

    void cut() {
      lose();
      powered = false;
      frozen = false;
    }

    private void lose() {
      joined = false;
      daemon = new Daemon(this);
      for (Vm guest : guests) {
        if (guest.on.equals(Optional.of(this))) {
          guest.on = Optional.empty();
          guest.lost = true;
        }
      }
    }

    void tick() {
      long silent = second - renewed;
      // Without a watchdog the guests of a daemon that stands still run on.
      if (joined && silent >= (frozen ? DEAD - 2 : LOST) && (watchdog || !frozen)) {
        frozen = false;
        lose();
      }
      if (!joined && powered && storage && !frozen && (silent >= DEAD || saidOff)) {
        generation++;
        joined = true;
        saidOff = false;
        renewed = second;
      }
      if (works()) {
        renewed = second;
      }
    }

    void stop(Vm guest) {
      guest.on = Optional.empty();
      giveBack(guest.disks);
    }

    private void giveBack(List<String> disks) {
      disks.forEach(
          disk -> leases.compute(disk, (_, was) -> new Leader(was.owner(), was.lver(), true)));
    }

    /** As libvirt and the daemon do it together; says why not. */
    Optional<String> start(Vm guest, Optional<GuestRecord> begun) {
      List<RecordedLease> got = new ArrayList<>();
      for (String disk : guest.disks) {
        Leader was = leases.getOrDefault(disk, new Leader(member(), 0, true));
        if (!was.free() && !life(was.owner()).isOver()) {
          giveBack(got.stream().map(RecordedLease::name).toList());
          return Optional.of("in use");
        }
        leases.put(disk, new Leader(member(), was.lver() + 1, false));
        got.add(new RecordedLease(disk, disk, was.lver() + 1));
        if (begun.isPresent()) {
          if (!Restarter.follows(begun.get(), got)) {
            giveBack(got.stream().map(RecordedLease::name).toList());
            return Optional.of("somebody else has had it");
          }
          if (faults && dice.nextInt(12) == 0) {
            cut();
            throw new PowerCut();
          }
          if (faults && dice.nextInt(12) == 0) {
            giveBack(got.stream().map(RecordedLease::name).toList());
            return Optional.of("QEMU has failed");
          }
        }
      }
      assertThat(guest.on).as("guest %s runs twice", guest.number).isEmpty();
      if (begun.isPresent()) {
        assertThat(guest.lost).as("guest %s was stopped on purpose", guest.number).isTrue();
        guest.restartedAt.add(second);
        restarts++;
      }
      guest.on = Optional.of(this);
      guest.lost = false;
      keep(guest, got);
      return Optional.empty();
    }

    private void keep(Vm guest, List<RecordedLease> got) {
      Instant now = Instant.ofEpochSecond(second);
      records.put(
          guest.uuid,
          new GuestRecord(
              new GuestRecord.Traits(
                  guest.uuid,
                  "g" + guest.number,
                  true,
                  Definition.UNKNOWN,
                  1,
                  guest.disks,
                  List.of(),
                  List.of(),
                  List.of(),
                  List.of(),
                  List.of(),
                  "",
                  "",
                  0),
              new GuestRecord.Run(
                  "m" + id,
                  "h" + id,
                  member(),
                  watchdog,
                  60,
                  1,
                  now,
                  now,
                  false,
                  GuestRecord.End.NONE),
              got,
              Optional.ofNullable(records.get(guest.uuid))
                  .map(GuestRecord::restarts)
                  .orElse(List.of()),
              false,
              Optional.empty()));
    }
  }

  /** Of one generation of a host. */
  private final class Daemon implements Restarter.Site {
    private final Host host;
    private final Restarter restarter;
    private final Deque<GuestRecord> chosen = new ArrayDeque<>();
    private final Set<String> busy = new HashSet<>();

    Daemon(Host host) {
      this.host = host;
      this.restarter = new Restarter(this, "m" + host.id, _ -> 0);
    }

    void work() {
      try {
        if (busy.add("look")) {
          try {
            Map<Member, Life> all = new HashMap<>();
            hosts.forEach(other -> all.put(other.member(), life(other.member())));
            chosen.addAll(restarter.look(new Restarter.Cluster(host.member(), all)));
            assertThat(chosen.size()).isLessThanOrEqualTo(Restarter.AT_ONCE);
          } catch (IOException e) {
            // It looks again.
          } finally {
            busy.remove("look");
          }
        }
        if (!chosen.isEmpty() && dice.nextBoolean()) {
          restarter.attempt(chosen.poll());
        }
      } catch (PowerCut e) {
        // Its successor knows nothing of it.
      }
    }

    /** Time passes, and then the call is made, fails, or never returns. */
    private void call() throws IOException {
      if (faults && depth < 3 && dice.nextInt(8) == 0) {
        IntStream.rangeClosed(0, dice.nextInt(6)).forEach(_ -> step());
      }
      if (!equals(host.daemon)) {
        throw new PowerCut();
      }
      if (!host.works() || (faults && dice.nextInt(60) == 0)) {
        throw new IOException("the storage does not answer");
      }
    }

    @Override
    public long nanos() {
      return second * 1_000_000_000L;
    }

    @Override
    public Instant now() {
      return Instant.ofEpochSecond(second);
    }

    @Override
    public int fireTimeout() {
      return 60;
    }

    @Override
    public String shown(Instant at) {
      return at.toString();
    }

    @Override
    public List<GuestRecord> records() throws IOException {
      call();
      return List.copyOf(records.values());
    }

    @Override
    public Optional<GuestRecord> record(UUID guest) throws IOException {
      call();
      return Optional.ofNullable(records.get(guest));
    }

    @Override
    public boolean replace(GuestRecord before, GuestRecord after) throws IOException {
      call();
      return records.replace(before.uuid(), before, after);
    }

    @Override
    public Optional<Leader> leader(String lease) throws IOException {
      call();
      return Optional.ofNullable(leases.get(lease));
    }

    @Override
    public Policy policy(String guestOrMachine) {
      return Policy.USUAL;
    }

    @Override
    public Map<String, Policy> policies() {
      return Map.of();
    }

    @Override
    public List<GuestStore.Offer> offers() throws IOException {
      call();
      List<GuestStore.Offer> offers = new ArrayList<>();
      for (int i = 0; i < hosts.size(); i++) {
        offers.add(SampleOffers.of("m" + (i + 1), hosts.get(i).member(), now(), List.of()));
      }
      return offers;
    }

    @Override
    public boolean endedOnPurpose(GuestRecord guest) {
      return false;
    }

    @Override
    public long room() {
      return host.room();
    }

    @Override
    public void wanted(Member silent) {}

    @Override
    public Optional<Restarter.Start> claim(GuestRecord record) throws IOException {
      call();
      Member me = host.member();
      Member other = claims.get(record.uuid());
      if (other != null && !life(other).isOver()) {
        return Optional.empty();
      }
      claims.put(record.uuid(), me);
      return Optional.of(
          new Restarter.Start() {
            @Override
            public Optional<String> run(GuestRecord begun) {
              try {
                call();
              } catch (IOException e) {
                return Optional.of("no lease");
              }
              Vm guest = guests.get((int) begun.uuid().getLeastSignificantBits());
              return host.start(guest, Optional.of(begun));
            }

            @Override
            public void close() {
              if (Daemon.this.equals(host.daemon)) {
                claims.remove(record.uuid(), me);
              }
            }
          });
    }

    @Override
    public void restarted(GuestRecord record) {
      Vm guest = guests.get((int) record.uuid().getLeastSignificantBits());
      // A restart is counted from its beginning, which may be a minute earlier.
      assertThat(guest.restartedAt.stream().filter(at -> second - at < 3600 - 120))
          .hasSizeLessThanOrEqualTo(Restarter.MOST_RESTARTS);
    }

    @Override
    public void notRestarted(GuestRecord guest, String why) {}

    @Override
    public void settled(GuestRecord guest) {}
  }
}
