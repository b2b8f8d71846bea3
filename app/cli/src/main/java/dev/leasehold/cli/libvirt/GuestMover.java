// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Terminal;
import dev.leasehold.guests.failover.Drain.Tenant;
import dev.leasehold.guests.failover.GuestFiles;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestRecord.End;
import dev.leasehold.guests.failover.GuestStore;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.BooleanSupplier;

/**
 * Moves one running guest to another host with {@code virsh}. The guest is defined there if it is
 * defined here, and takes its autostart setting along. Its definition here stays, because libvirt
 * would delete the metadata of its snapshots and checkpoints with it. Each method returns why the
 * guest has not moved, and is empty if it has. An instance is used for one move.
 */
final class GuestMover {
  private static final Duration POLL = Duration.ofMillis(500);

  /** How long a guest has to shut down. libvirt-guests allows as much. */
  private static final Duration SHUTDOWN = Duration.ofMinutes(5);

  /** How long the other hosts have to start a guest that was handed over to them. */
  private static final Duration HAND_OVER = Duration.ofMinutes(3);

  /** How long the daemon has to release the leases of a guest, and to record its end. */
  private static final Duration RELEASE = Duration.ofSeconds(30);

  private final LeaseholdConfig config;
  private final Optional<GuestStore> store;
  private final Terminal terminal;
  private final String name;
  private final UUID uuid;
  private final String here;
  private final boolean isPersistent;

  /**
   * Prepares the move of a guest that runs here.
   *
   * @param store empty in a cluster without HA
   */
  GuestMover(Tenant guest, LeaseholdConfig config, Optional<GuestStore> store, Terminal terminal) {
    this.config = config;
    this.store = store;
    this.terminal = terminal;
    this.name = guest.name();
    this.uuid = guest.uuid();
    this.here = config.libvirtUri();
    this.isPersistent = GuestFiles.uuidOf(name).equals(Optional.of(uuid));
  }

  /** Migrates the guest while it runs. */
  Optional<String> migrate(String host, BooleanSupplier isCalledOff) throws IOException {
    String there = config.maintenance().uriOf(host);
    Path xml = Files.createTempFile("leasehold-guest", ".xml");
    try {
      List<String> arguments =
          new ArrayList<>(
              List.of(
                  "migrate",
                  "--live",
                  "--verbose",
                  "--domain",
                  uuid.toString(),
                  "--desturi",
                  there));
      if (isPersistent) {
        arguments.add("--persistent");
        if (hasOlderDefinition()) {
          Files.writeString(xml, definition());
          arguments.addAll(List.of("--persistent-xml", xml.toString()));
        }
      }
      arguments.addAll(config.maintenance().optionsFor(host));
      Optional<String> failure = watch(arguments, host, isCalledOff);
      // virsh also fails if it loses its connection after the switch-over.
      if (failure.isPresent() && (process().isPresent() || !runsOn(there))) {
        return failure;
      }
      moveAutostart(host);
      return Optional.empty();
    } finally {
      Files.delete(xml);
    }
  }

  private Optional<String> watch(List<String> arguments, String host, BooleanSupplier isCalledOff)
      throws IOException {
    try (VirshRun virsh = VirshRun.start(here, arguments)) {
      do {
        terminal.progress("migrating %s to %s: %s %%".formatted(name, host, virsh.percent()));
        if (isCalledOff.getAsBoolean()) {
          if (process().filter(it -> it.status().migrates()).isPresent()) {
            // libvirt refuses this once the guest switches over, and the migration then completes.
            var _ = VirshRun.failureOf(here, "domjobabort", uuid.toString());
          } else {
            virsh.stop();
          }
        }
      } while (virsh.isStillRunning());
      return virsh.failure();
    }
  }

  /** Shuts the guest down, and starts it from its definition on another host. */
  Optional<String> restartOn(String host) throws IOException {
    String there = config.maintenance().uriOf(host);
    Path xml = Files.createTempFile("leasehold-guest", ".xml");
    try {
      Files.writeString(xml, definition());
      // The guest is not shut down unless the other host answers, and accepts the definition.
      Optional<String> failure =
          isPersistent
              ? VirshRun.failureOf(there, "define", xml.toString())
              : VirshRun.failureOf(there, "uri");
      if (failure.isEmpty()) {
        failure = shutDown();
      }
      if (failure.isPresent()) {
        return failure;
      }
      terminal.progress("starting " + name + " on " + host);
      failure = start(there, xml);
      if (failure.isPresent() && !runsOn(there)) {
        return Optional.of(failure.get() + "; " + takeBack(xml));
      }
      moveAutostart(host);
      return Optional.empty();
    } finally {
      Files.delete(xml);
    }
  }

  /** Shuts the guest down, and notes in its record that another host is to start it. */
  Optional<String> handOver() throws IOException {
    GuestStore records = store.orElseThrow();
    Optional<GuestRecord.Run> run = records.record(uuid).map(GuestRecord::run);
    Path xml = Files.createTempFile("leasehold-guest", ".xml");
    try {
      Files.writeString(xml, definition());
      Optional<String> failure = shutDown();
      if (failure.isPresent()) {
        return failure;
      }
      try {
        if (await("the record of " + name, RELEASE, () -> offer(records, run))
            && await("another host to start " + name, HAND_OVER, () -> hasLeft(records, run))) {
          disableAutostart();
          return Optional.empty();
        }
        failure = Optional.of("no other host has started it; \"leasehold status\" there says why");
      } catch (IOException e) {
        failure = Optional.of("its record cannot be changed: " + Reason.of(e));
      }
      return Optional.of(failure.get() + "; " + takeBack(xml));
    } finally {
      Files.delete(xml);
    }
  }

  /**
   * Marks the guest's record as drained, so that another host starts the guest. Returns false and
   * changes nothing while the daemon has not yet recorded the guest's shutdown.
   */
  private boolean offer(GuestStore records, Optional<GuestRecord.Run> run) throws IOException {
    Optional<GuestStore.Kept> last =
        records
            .kept(uuid)
            .filter(it -> isOf(it.record(), run) && it.record().run().end() == End.ON_PURPOSE);
    if (last.isPresent()) {
      records.keep(last.get().record().ended(End.DRAINED), last.get().archive());
    }
    return last.isPresent();
  }

  /**
   * Whether another host runs the guest. Its record is written before the start is complete, and is
   * put back if the start fails, so the new record must last for a while.
   */
  private boolean hasLeft(GuestStore records, Optional<GuestRecord.Run> run) throws IOException {
    Condition isBack = () -> records.record(uuid).map(it -> isOf(it, run)).orElse(true);
    return !isBack.holds() && !await("the start of " + name, Duration.ofSeconds(10), isBack);
  }

  private static boolean isOf(GuestRecord record, Optional<GuestRecord.Run> run) {
    return run.filter(
            it -> it.machine().equals(record.run().machine()) && it.pid() == record.run().pid())
        .isPresent();
  }

  private Optional<String> shutDown() throws IOException {
    Optional<String> failure = VirshRun.failureOf(here, "shutdown", uuid.toString());
    if (failure.isEmpty()
        && !await("the shutdown of " + name, SHUTDOWN, () -> process().isEmpty())) {
      return Optional.of(
          "it has not shut down within %d minutes; if it does so later, it stays off"
              .formatted(SHUTDOWN.toMinutes()));
    }
    return failure;
  }

  /**
   * Starts the guest. Any saved memory is older than the run that has just ended, and is discarded.
   * The start is repeated while it is refused because this host is still releasing the leases.
   */
  private Optional<String> start(String uri, Path xml) throws IOException {
    long end = HostPorts.clock().bootNanos() + RELEASE.toNanos();
    while (true) {
      Optional<String> failure =
          isPersistent
              ? VirshRun.failureOf(uri, "start", "--force-boot", uuid.toString())
              : VirshRun.failureOf(uri, "create", xml.toString());
      if (failure.filter(words -> words.contains(" is in use by ")).isEmpty()
          || HostPorts.clock().bootNanos() > end) {
        return failure;
      }
      HostPorts.pause().sleep(POLL);
    }
  }

  /** Starts the guest here again, and returns a clause that says whether that has worked. */
  private String takeBack(Path xml) throws IOException {
    return start(here, xml)
        .map(failure -> "it cannot be started here either, and may be DOWN: " + failure)
        .orElse("it was restarted here");
  }

  /**
   * Whether the definition here is older than the running guest. That happens when a guest has
   * migrated here without its definition, and this host still has a definition from an earlier
   * stay.
   */
  private boolean hasOlderDefinition() throws IOException {
    List<String> below = process().map(GuestFiles::below).orElse(List.of());
    if (!Collections.disjoint(GuestFiles.definedDisks(name), below)) {
      return true;
    }
    Optional<GuestRecord> record = store.isPresent() ? store.get().record(uuid) : Optional.empty();
    return record
        .flatMap(
            it ->
                GuestFiles.definitionOf(name)
                    .flatMap(defined -> it.refusal(name, defined))
                    .or(() -> it.olderHardware(name)))
        .isPresent();
  }

  /**
   * The newest definition of the guest: its persistent definition, unless the running guest is
   * newer.
   */
  private String definition() throws IOException {
    String which = isPersistent && !hasOlderDefinition() ? "--inactive" : "--migratable";
    return VirshRun.outputOf(here, "dumpxml", "--security-info", which, uuid.toString())
        .orElseThrow(() -> new IOException("virsh cannot read the definition of guest " + name));
  }

  private void moveAutostart(String host) throws IOException {
    if (!isPersistent) {
      return;
    }
    String there = config.maintenance().uriOf(host);
    Optional<String> failure =
        GuestFiles.hasAutostart(name)
            ? VirshRun.failureOf(there, "autostart", uuid.toString())
            : VirshRun.failureOf(there, "autostart", "--disable", uuid.toString());
    if (failure.isPresent()) {
      terminal.say(
          "the autostart setting of guest %s has not moved to %s: %s\nSet it there with \"virsh autostart\"."
              .formatted(name, host, failure.get()));
    } else {
      disableAutostart();
    }
  }

  private void disableAutostart() throws IOException {
    if (GuestFiles.hasAutostart(name)) {
      VirshRun.failureOf(here, "autostart", "--disable", uuid.toString())
          .ifPresent(
              failure -> terminal.say("guest " + name + " keeps autostart here: " + failure));
    }
  }

  private Optional<GuestFiles> process() {
    return GuestFiles.of(name).filter(guest -> guest.uuid().equals(uuid));
  }

  private boolean runsOn(String uri) throws IOException {
    return VirshRun.outputOf(uri, "domstate", uuid.toString())
        .filter(state -> List.of("running", "paused").contains(state.strip()))
        .isPresent();
  }

  @FunctionalInterface
  private interface Condition {
    boolean holds() throws IOException;
  }

  private boolean await(String what, Duration limit, Condition condition) throws IOException {
    long end = HostPorts.clock().bootNanos() + limit.toNanos();
    while (!condition.holds()) {
      if (HostPorts.clock().bootNanos() > end) {
        return false;
      }
      terminal.progress("waiting for " + what);
      HostPorts.pause().sleep(POLL);
    }
    return true;
  }
}
