// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging.walk;

import dev.leasehold.packaging.walk.Guest.State;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;

/**
 * Takes one guest after the other through random operations of libvirt, with QEMU's image locks
 * off, while other hosts try to start the same guest and faults strike.
 *
 * <p>After each step, a start on another host must be refused without changing a byte, every
 * flushed pattern must be in the images, {@code qemu-img check} must find no errors, and each host
 * must have the leases of the images that it has open. The walk chooses only operations that
 * succeed without a lock manager, so a command that fails is a finding, too. {@link
 * HighAvailability} and {@link Variables} have the further checks of a walk with HA.
 *
 * <p>Each guest has a seed of its own, so that a finding late in a long walk can be replayed
 * quickly. A seed repeats the choices, but not the timing of races and faults.
 */
public final class RandomWalk {
  /** Writes do harm mostly while an image grows, so a guest is replaced after so many steps. */
  private static final int STEPS_PER_GUEST = 30;

  private final Settings settings;
  private final History history = new History();
  private final Cluster cluster;
  private final Checks checks;
  private final List<Operation> operations;
  private final List<String> findings = new ArrayList<>();
  private int stepsDone;

  /** Prepares a walk; nothing is booted yet. */
  public RandomWalk(Settings settings) {
    this.settings = settings;
    cluster = new Cluster(settings, history);
    checks = new Checks(cluster);
    List<String> names = settings.operations();
    operations =
        Operation.all().stream()
            .filter(operation -> names.isEmpty() || names.contains(operation.name()))
            .toList();
    if (!names.isEmpty() && operations.size() != names.size()) {
      throw new IllegalArgumentException(
          "the operations are " + Operation.all().stream().map(Operation::name).toList());
    }
  }

  /** The entry for {@code testing/lab/walk.sh}. Exits with 1 if there is a finding. */
  public static void main(String[] arguments) throws IOException {
    System.exit(new RandomWalk(Settings.fromSystemProperties()).run().isEmpty() ? 0 : 1);
  }

  /** Boots the hosts, walks, and returns a report with history and logs for each finding. */
  public List<String> run() throws IOException {
    System.out.printf(
        "random walk: seed=%d steps=%d suite=%s hosts=%d ha=%b%n",
        settings.seed(), settings.steps(), settings.suite(), settings.hosts(), settings.ha());
    try (cluster) {
      cluster.boot();
      long begin = System.nanoTime();
      for (long seed = settings.seed();
          stepsDone < settings.steps() && findings.size() < settings.maxFindings();
          seed++) {
        walkOneGuest(seed);
      }
      System.out.printf(
          "random walk: %d steps, %.2f s per step, %d findings%n",
          stepsDone, secondsSince(begin) / stepsDone, findings.size());
    }
    return findings;
  }

  private void walkOneGuest(long seed) throws IOException {
    // The first numbers of Random are alike for neighbouring seeds.
    Random random = new Random(new SplittableRandom(seed).nextLong());
    Host host = cluster.hosts().get(random.nextInt(settings.hosts()));
    Guest guest = new Guest(cluster, random, "g" + seed, Cluster.IMAGES, host);
    // libvirt takes no internal snapshots of a guest with such variables, so some guests have none.
    if (settings.ha() && seed % 3 != 0) {
      guest.variables = Optional.of(new Variables(guest));
    }
    Instant begin = Instant.now();
    history.clear();
    guest.install();
    try {
      for (int i = 0; i < STEPS_PER_GUEST && stepsDone < settings.steps(); i++) {
        step(guest);
      }
      // Only a closed image shows whether its lazy refcounts and bitmaps are right.
      guest.undefineEverywhere();
      guest.state = State.OFF;
      checks.assertData(guest);
      checks.awaitLeases(guest);
    } catch (Finding finding) {
      report(finding, guest, seed, begin);
    }
    guest.remove();
  }

  private void step(Guest guest) {
    long begin = System.nanoTime();
    stepsDone++;
    Operation operation = chooseOperation(guest);
    Step step = new Step(guest, checks);
    String title =
        "%4d %s %s on %s: %s"
            .formatted(stepsDone, guest.name, guest.state, guest.host, operation.name());
    history.note(title);
    try {
      perform(operation, step);
      guest.assertState();
      if (settings.ha()) {
        HighAvailability.assertRunsOnceOrNotAtAll(step);
      }
      guest.inactiveUntilResumed &= guest.state == State.PAUSED;
      if (guest.state == State.RUNNING) {
        guest.writePattern();
      }
      if (guest.isLive() && step.hasRivals) {
        step.rivals.assertSecondStartIsRefused(guest);
      }
      checks.assertData(guest);
      checks.awaitLeases(guest);
      // The write comes last, so that the next operation races with the recording of the variables.
      if (guest.state == State.RUNNING) {
        guest.writeVariablesOn(guest.host);
      } else if (guest.state == State.PAUSED) {
        guest.variables.ifPresent(it -> it.assertNewest(guest.host));
      }
    } finally {
      System.out.printf("%s [%s] %.2f s%n", title, step.remarks(), secondsSince(begin));
    }
  }

  private Operation chooseOperation(Guest guest) {
    List<Operation> lots = new ArrayList<>();
    for (Operation operation : operations) {
      for (int i = 0; i < operation.weight() && operation.isPossible().test(guest); i++) {
        lots.add(operation);
      }
    }
    if (lots.isEmpty()) {
      throw new IllegalArgumentException("no chosen operation fits a guest that is " + guest.state);
    }
    return guest.anyOf(lots);
  }

  /** Performs the operation, perhaps with a fault, and brings the guest into a known state. */
  private void perform(Operation operation, Step step) {
    Optional<Fault> fault = Fault.choose(step, operation);
    fault.ifPresent(chosen -> {
      step.remark(chosen.toString());
      history.note("  " + chosen);
    });
    boolean powerCut = fault.filter(Fault::isPowerCut).isPresent();
    State before = step.guest.state;
    if (powerCut && settings.ha()) {
      HighAvailability.awaitRecord(step.guest);
    }
    Set<Integer> recordedVariables = step.guest.patternsOfVariables();
    step.expectLossOfGuest(powerCut);
    Optional<CompletableFuture<Fault>> strike = fault.map(chosen -> chosen.begin(step.guest));
    boolean brokenOff = false;
    try {
      operation.action().accept(step);
    } catch (Finding finding) {
      if (fault.filter(chosen -> chosen.excuses(finding)).isEmpty()) {
        throw finding;
      }
      step.remark("BROKEN OFF: " + finding.getMessage().replace('\n', ' '));
      brokenOff = true;
    } finally {
      strike.ifPresent(Cluster::resultOf);
      step.finishRace();
    }
    if (powerCut && settings.ha()) {
      // The power cut may have lost what this very operation has written to the variables.
      step.guest.variables.ifPresent(it -> it.allow(recordedVariables));
      HighAvailability.assertOutcomeOfPowerCut(step, operation, before);
    }
    if (brokenOff || powerCut) {
      Fault.recover(step);
    }
  }

  private void report(Finding finding, Guest guest, long seed, Instant since) throws IOException {
    String summary =
        "FINDING in step %d; replay it with seed=%d: %s"
            .formatted(stepsDone, seed, finding.getMessage());
    StringBuilder report = new StringBuilder(summary + "\n\n== history\n" + history.text());
    for (Host host : cluster.hosts()) {
      String logs =
          """
          journalctl -q -o short-precise --since @%d -u leasehold -u libvirtd | tail -n 150
          grep -sv '^-\\|\\\\$' /var/log/libvirt/qemu/%s.log | tail -n 15\
          """
              .formatted(since.getEpochSecond(), guest.name);
      report.append("\n\n== logs of %s\n%s".formatted(host, host.inspect(logs).out()));
    }
    Path file = settings.directory().resolve("finding-" + seed + ".txt");
    Files.writeString(file, report + "\n");
    System.out.println(summary + "\nHistory and logs: " + file);
    findings.add(report.toString());
  }

  private static double secondsSince(long nanos) {
    return (System.nanoTime() - nanos) / 1e9;
  }
}
