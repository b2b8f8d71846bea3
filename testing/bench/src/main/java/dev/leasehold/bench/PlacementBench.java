// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.bench;

import dev.leasehold.ha.placement.BrokenRules;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.placement.FailoverForecast;
import dev.leasehold.ha.placement.Placement;
import dev.leasehold.ha.record.Bulletin;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.PlacementRules;
import dev.leasehold.ha.record.Policy;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.lease.Member;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.UUID;
import java.util.function.LongSupplier;
import java.util.function.UnaryOperator;

/**
 * Measures the placement of a large cluster with rules, for {@code testing/bench/ha placement}. The
 * placement does no I/O, so the records and the offers are made in memory.
 */
public final class PlacementBench {
  private static final int RUNS = 9;
  private static final long HOST_MIB = 512 * 1024;
  private static final Instant NOW = Instant.parse("2027-01-01T00:00:00Z");

  private final Random random = new Random(1);
  private final int hosts;
  private final List<GuestRecord> records = new ArrayList<>();
  private final Map<String, Policy> policies = new HashMap<>();

  private PlacementBench(int hosts, int guests, int rules) {
    this.hosts = hosts;
    for (int i = 0; i < guests; i++) {
      records.add(guest("g" + i, 1 + i % hosts, 1024L << random.nextInt(4)));
    }
    for (int i = 0; i < rules; i++) {
      addRule(i);
    }
  }

  /** Takes the numbers of hosts, guests and rules. */
  public static void main(String[] arguments) {
    int hosts = Integer.parseInt(arguments[0]);
    int rules = Integer.parseInt(arguments[2]);
    FailoverFacts facts = new PlacementBench(hosts, Integer.parseInt(arguments[1]), rules).facts();
    System.out.printf(
        "%d guests on %d hosts, with %d rules (target 1000 ms)%n",
        facts.records().size(), hosts, rules);
    measure(
        "the loss of each host",
        "guests have a target",
        () -> placed(new FailoverForecast(facts).choices()));
    measure(
        "all guests at once",
        "guests have a target",
        () -> placed(new Placement(facts).of(facts.records())));
    measure("the broken rules", "guests should move", () -> BrokenRules.of(facts).size());
  }

  private static long placed(Collection<Placement.Choice> choices) {
    return choices.stream().filter(it -> it.target().isPresent()).count();
  }

  private static void measure(String what, String unit, LongSupplier work) {
    long[] millis = new long[RUNS];
    long result = 0;
    for (int i = 0; i < RUNS; i++) {
      long begun = System.nanoTime();
      result = work.getAsLong();
      millis[i] = Duration.ofNanos(System.nanoTime() - begun).toMillis();
    }
    long first = millis[0];
    Arrays.sort(millis);
    System.out.printf(
        "%s: %d ms at first, %d ms as the median of %d; %d %s%n",
        what, first, millis[RUNS / 2], RUNS, result, unit);
  }

  /** A rule is a group of three guests, or four hosts for one guest. Many are broken already. */
  private void addRule(int number) {
    String group = "group" + number;
    List<String> some = random.ints(4, 1, hosts + 1).mapToObj(it -> "kvm" + it).toList();
    int first = random.nextInt(records.size());
    switch (number % 3) {
      case 0 -> change(first, it -> it.withOnly(some));
      case 1 ->
          List.of(0, 1, 2).forEach(i -> change(first + i * hosts, it -> it.withTogether(group)));
      default ->
          random.ints(3, 0, records.size()).forEach(i -> change(i, it -> it.withApart(group)));
    }
  }

  private void change(int guest, UnaryOperator<PlacementRules> change) {
    String subject = records.get(guest % records.size()).uuid().toString();
    policies.put(subject, policies.getOrDefault(subject, Policy.DEFAULT).withRules(change));
  }

  private FailoverFacts facts() {
    List<GuestStore.Offer> offers = new ArrayList<>();
    Verdicts verdicts =
        Verdicts.of(
            records.stream().map(it -> Verdicts.StartVerdict.on(it, Optional.empty())).toList());
    for (int id = 1; id <= hosts; id++) {
      String name = "kvm" + id;
      long used =
          records.stream()
              .filter(it -> it.run().host().equals(name))
              .mapToLong(it -> it.guest().memory())
              .sum();
      offers.add(
          new GuestStore.Offer(
              name,
              name,
              new Member(id, 1),
              NOW,
              new MemoryCapacity(HOST_MIB, HOST_MIB - used, List.of()),
              false,
              verdicts,
              List.of(),
              Optional.empty(),
              List.of(),
              Bulletin.EMPTY));
    }
    return new FailoverFacts(records, offers, policies, _ -> true, _ -> 0, NOW);
  }

  private GuestRecord guest(String name, int hostId, long memory) {
    String host = "kvm" + hostId;
    String disk = "/images/" + name;
    return new GuestRecord(
        new GuestRecord.Traits(
            new UUID(random.nextLong(), random.nextLong()),
            name,
            true,
            Definition.UNKNOWN,
            memory,
            List.of(disk),
            List.of(),
            List.of(),
            List.of(),
            List.of(),
            List.of(),
            "",
            Optional.empty(),
            0),
        new GuestRecord.Run(
            host,
            host,
            new Member(hostId, 1),
            true,
            60,
            RunId.ofPid(1),
            NOW,
            NOW,
            false,
            GuestRecord.End.NONE,
            Optional.empty(),
            false),
        List.of(new GuestRecord.RecordedLease(disk, disk, 1)),
        List.of(),
        false,
        Optional.empty(),
        Optional.empty(),
        Home.PRESENT_HOST,
        Optional.empty());
  }
}
