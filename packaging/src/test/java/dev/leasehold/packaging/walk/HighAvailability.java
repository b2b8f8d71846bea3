// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging.walk;

import dev.leasehold.packaging.walk.Guest.State;
import dev.leasehold.packaging.walk.Session.Result;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * What must be true in a walk with HA: a guest that should run has exactly one QEMU, also after a
 * crash or a power cut, and a guest that was stopped or suspended on purpose is not started.
 */
final class HighAvailability {
  /** The host of the guest loses its power between two operations. {@link Fault} does that. */
  static final Operation POWER_CUT = new Operation("power-cut", 3, Guest::hasHa, _ -> {});

  static final List<Operation> OPERATIONS =
      List.of(
          POWER_CUT,
          new Operation(
              "crash", 6, guest -> guest.isLive() && guest.hasHa(), HighAvailability::crash));

  /** A guest that was restarted so often within an hour stays down. */
  private static final int MAX_RESTARTS = 3;

  /** The operations that may end or suspend a running guest, if only for a moment. */
  private static final Pattern MAY_STOP =
      Pattern.compile("shutdown|destroy.*|crash|save|managedsave|suspend|revert|migrate.*");

  /**
   * The operations after whose interruption no host can know which images have the data. libvirt
   * asks for the lease of a backup's file before its status file says that this is a backup.
   */
  private static final Pattern CHANGES_DISKS =
      Pattern.compile("snapshot-(disks|memory)|commit-.*|pull|copy|attach|detach|backup-.*");

  /** The reasons with which a guest that was lost in such an operation stays down. */
  private static final Pattern LEFT_TO_A_PERSON =
      Pattern.compile("the images with its newest data|may have written to its disks");

  /** The state of a guest that has never run, and so has no record. */
  private static final String NO_RECORD = "no record";

  /**
   * What {@code leasehold guests} says about a guest.
   *
   * @param host the name of the host that has the guest, or had it last
   * @param text the whole row, with the reason why the guest is down
   */
  private record Row(String state, String host, String text) {
    boolean isLive() {
      return Set.of("running", "paused").contains(state);
    }

    boolean isDown() {
      return Set.of("stopped", "failed", NO_RECORD).contains(state);
    }
  }

  private HighAvailability() {}

  /** Checks a guest after a step. It waits for the cluster's view only in some steps. */
  static void assertRunsOnceOrNotAtAll(Step step) {
    Guest guest = step.guest;
    guest.isLost &= !guest.isLive();
    // The wait takes up to two seconds. Without it, the next operation races with the record.
    if (step.oneIn(guest.isLive() ? 5 : 2)) {
      awaitRowOfModel(guest, step.otherHost);
    }
    List<Host> expected = guest.isLive() ? List.of(guest.host) : List.of();
    guest.cluster.awaitNoProblem(() ->
        Optional.of(qemuHosts(guest))
            .filter(hosts -> !hosts.equals(expected))
            .map(hosts -> "the guest has a QEMU on %s, and not on %s".formatted(hosts, expected)));
  }

  /** Waits until the record has the guest's last change, which it may get some seconds late. */
  static void awaitRecord(Guest guest) {
    awaitCurrentXml(guest);
    awaitRowOfModel(guest, guest.host);
  }

  /**
   * Waits until the record of an undefined guest that had a snapshot has caught up. Otherwise the
   * guest's start on another host would bring that snapshot back.
   */
  static void awaitEndOfSnapshots(Guest guest, Host next) {
    if (guest.hasHa() && guest.hadSnapshot) {
      guest.cluster.await(
          "the guest's last host has recorded that it is undefined",
          () -> {
            Row row = row(guest, next);
            return !Set.of("running", "paused", "stopped").contains(row.state())
                || row.host().equals(next.toString());
          });
    }
    guest.hadSnapshot = false;
  }

  private static void awaitCurrentXml(Guest guest) {
    if (guest.isLive()) {
      String mark = guest.newName("mark") + "-end";
      guest.virsh("desc", "--live " + mark);
      String xml = "leasehold guests %s --xml".formatted(guest.name);
      guest.cluster.await(
          "the record is current", () -> guest.host.inspect(xml).out().contains(mark));
    }
  }

  private static void awaitRowOfModel(Guest guest, Host observer) {
    guest.cluster.awaitNoProblem(() ->
        Optional.of(row(guest, observer))
            .filter(row -> !fitsModel(row, guest))
            .map(row ->
                "the guest is %s on %s, but %s shows: %s"
                    .formatted(guest.state, guest.host, observer, row.text())));
  }

  private static boolean fitsModel(Row row, Guest guest) {
    if (!guest.isLive()) {
      return row.isDown() && (guest.isLost || !row.state().equals("failed"));
    }
    return row.state().equalsIgnoreCase(guest.state.name())
        && row.host().equals(guest.host.toString());
  }

  /** Kills the guest's QEMU. Its host must restart the guest, unless that was suspended. */
  private static void crash(Step step) {
    Guest guest = step.guest;
    awaitRecord(guest);
    String pid = "$(</run/libvirt/qemu/%s.pid)".formatted(guest.name);
    String killed = guest.host.shell("p=%s; kill -9 $p; echo $p".formatted(pid));
    if (guest.state == State.RUNNING && guest.restarts < MAX_RESTARTS) {
      guest.restarts++;
      guest.cluster.await(
          "the guest is restarted on its host",
          () ->
              guest.host.inspect("p=%s && [ $p != %s ]".formatted(pid, killed)).ok()
                  && guest.host.tryVirsh("domstate " + guest.name).out().equals("running"));
      step.remark("restarted");
    } else {
      guest.cluster.await(
          "the guest is reported as failed", () -> row(guest, guest.host).state().equals("failed"));
      step.remark("stays down");
      guest.state = State.OFF;
      guest.isLost = true;
    }
  }

  /** Waits until no failover of the guest is to come, and returns the guest's row then. */
  private static Row awaitOutcome(Guest guest, Host observer) {
    Row[] last = new Row[1];
    guest.cluster.awaitNoProblem(() -> {
      Row row = row(guest, observer);
      last[0] = row;
      List<String> hosts = qemuHosts(guest).stream().map(Host::toString).toList();
      return row.isDown() || (row.isLive() && hosts.contains(row.host()))
          ? Optional.empty()
          : Optional.of(
              "the guest has a QEMU on %s, and %s shows: %s"
                  .formatted(hosts, observer, row.text()));
    });
    return last[0];
  }

  /** Confirms a host without power as fenced, and waits until the others have taken its guest. */
  static void fence(Guest guest, Host off) {
    Host survivor =
        guest.cluster.hosts().stream().filter(host -> host != off).findFirst().orElseThrow();
    // The command refuses for as long as the host's last heartbeat is recent.
    guest.cluster.await(
        off + " is confirmed as fenced",
        () -> survivor.tryShell("leasehold fenced --yes " + off).ok());
    awaitOutcome(guest, survivor);
  }

  /**
   * Checks what has become of a guest after a power cut in an operation, and then keeps HA from
   * starting the guest while {@link Fault#recover} repairs it.
   *
   * @param before the state of the guest before the operation
   */
  static void assertOutcomeOfPowerCut(Step step, Operation operation, State before) {
    Guest guest = step.guest;
    guest.cluster.hosts().forEach(guest.cluster::awaitJoin);
    boolean shouldRun =
        before == State.RUNNING
            && guest.restarts < MAX_RESTARTS
            && !step.hasRivalWon()
            && !MAY_STOP.matcher(operation.name()).matches();

    Row row = awaitOutcome(guest, guest.host);
    step.remark("then " + row.text());
    boolean mustRun =
        shouldRun
            && !(CHANGES_DISKS.matcher(operation.name()).matches()
                && LEFT_TO_A_PERSON.matcher(row.text()).find());
    if (mustRun && (!row.state().equals("running") || qemuHosts(guest).size() != 1)) {
      throw new Finding(
          "the guest must run once, but has a QEMU on %s: %s"
              .formatted(qemuHosts(guest), row.text()));
    }
    if (operation == POWER_CUT && before != State.RUNNING && !qemuHosts(guest).isEmpty()) {
      throw new Finding(
          "the guest was %s on purpose, and is started: %s".formatted(before, row.text()));
    }
    if (row.state().equals("failed")) {
      guest.host.shell("leasehold guests %s --forget".formatted(guest.name));
    }
    String json = guest.host.inspect("leasehold guests --json " + guest.name).out();
    Matcher restarts = Pattern.compile("\"restarts\": ?\\[([^]]*)]").matcher(json);
    guest.restarts = restarts.find() ? restarts.group(1).split("\"", -1).length / 2 : 0;
  }

  private static Row row(Guest guest, Host observer) {
    Result shown = observer.inspect("leasehold guests " + guest.name);
    if (shown.out().contains("there is no record of a guest")) {
      return new Row(NO_RECORD, "", NO_RECORD);
    }
    Matcher row =
        Pattern.compile("(?m)^%s +(.+?) +(kvm\\d) .*".formatted(guest.name)).matcher(shown.out());
    return row.find()
        ? new Row(row.group(1), row.group(2), row.group().replaceAll(" +", " "))
        : new Row("", "", shown.out());
  }

  /** Asks the kernel, and not libvirt, for the host of each QEMU process of the guest. */
  private static List<Host> qemuHosts(Guest guest) {
    String processes = "pgrep -f '^[^ ]*qemu-system[^ ]* -name guest=%s,'".formatted(guest.name);
    return guest.cluster.hosts().stream()
        .flatMap(host ->
            host.inspect(processes).out().lines().filter(it -> it.matches("\\d+")).map(_ -> host))
        .toList();
  }
}
