// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.Finding;
import dev.leasehold.cluster.fault.Finding.Topic;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.guests.domain.LibvirtFiles;
import dev.leasehold.guests.failover.GuestStore.Offer;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Says which guests would not be restarted on another host if this host died now, and why. */
public final class FailoverCheck {
  private final LeaseholdConfig config;
  private final GuestStore store;
  private final ThisMachine machine;
  private final Instant now;

  /** The free memory that is left on each other host, in MiB. */
  private final Map<Offer, Long> room = new HashMap<>();

  FailoverCheck(LeaseholdConfig config, GuestStore store, ThisMachine machine, Instant now) {
    this.config = config;
    this.store = store;
    this.machine = machine;
    this.now = now;
  }

  /**
   * Checks the guests that run on this host. There are no findings without {@code restart_guests}.
   * Blocks on storage.
   *
   * @param state the state directory
   */
  public static List<Finding> of(LeaseholdConfig config, HostSystem host, Path state, Instant now) {
    if (!config.restarts().isOn()) {
      return List.of();
    }
    try {
      GuestStore store = GuestStore.of(host, state, config.diskLeaseDir());
      GuestStore.Survey survey = store.survey();
      List<String> foreignKeys = survey.foreignKeys();
      List<Finding> findings = new ArrayList<>();
      if (!foreignKeys.isEmpty()) {
        findings.add(Finding.warning(Topic.RESTARTS, store.mismatch(foreignKeys), ""));
      }
      ThisMachine machine = ThisMachine.of(state, config);
      List<String> names = LibvirtFiles.names(ConfigFiles.RUNNING_GUESTS);
      findings.addAll(
          new FailoverCheck(config, store, machine, now)
              .play(
                  survey.offers(),
                  names.stream().flatMap(name -> GuestFiles.of(name).stream()).toList()));
      return findings;
    } catch (ClusterKeyException e) {
      return List.of(
          Finding.warning(Topic.RESTARTS, "failover does not work: " + Reason.of(e), ""));
    } catch (IOException e) {
      return List.of(
          Finding.warning(
              Topic.RESTARTS,
              "it is not known which guests would run again: " + Reason.of(e),
              "run this as root, with the lease directory mounted"));
    }
  }

  List<Finding> play(List<Offer> offers, List<GuestFiles> guests) throws IOException {
    for (Offer offer : offers) {
      if (!offer.machine().equals(machine.id())
          && offer.isFresh(now)
          && store.pausedUntil(now, offer.machine()).isEmpty()) {
        room.put(offer, offer.room());
      }
    }
    if (room.isEmpty()) {
      return List.of(
          Finding.warning(
              Topic.RESTARTS,
              "no other host would start the guests of this one",
              "see that they run, have restart_guests in leasehold.conf, and have no pause"));
    }
    List<Finding> findings = new ArrayList<>();
    Comparator<GuestFiles> order = Comparator.comparingInt(it -> config.restarts().rank(it.name()));
    for (GuestFiles guest : guests.stream().sorted(order).toList()) {
      obstacle(guest).ifPresent(findings::add);
    }
    findings.addFirst(
        Finding.ok(
            Topic.RESTARTS,
            "if this host died now, %d of its %d guests would run again on other hosts"
                .formatted(guests.size() - findings.size(), guests.size())));
    return findings;
  }

  private Optional<Finding> obstacle(GuestFiles guest) throws IOException {
    String name = ShellWord.of(guest.name());
    if (!config.restarts().wants(guest.autostart())) {
      return stays(guest, "it is not marked", "if it is to: virsh autostart " + name);
    }
    if (guest.status().isSuspended() || guest.disks().isEmpty()) {
      return stays(guest, "it is paused, or has no disk with a lease for itself", "");
    }
    Optional<GuestRecord> record =
        store
            .record(guest.uuid())
            .filter(it -> it.run().machine().equals(machine.id()) && it.run().pid() == guest.pid());
    if (record.isEmpty()) {
      return stays(guest, "its definition is not kept", "\"leasehold status\" says why");
    }
    if (store.pausedUntil(now, machine.id(), guest.uuid().toString()).isPresent()) {
      return stays(guest, "restarts are paused", "\"leasehold guests\" says until when");
    }
    if (!guest.unfit().isEmpty()) {
      return stays(guest, guest.unfit(), "");
    }
    if (!record.get().guest().unfit().isEmpty()) {
      return stays(guest, record.get().guest().unfit(), "\"leasehold status\" says why");
    }
    if (!record.get().isWhole()) {
      return stays(guest, "a snapshot or block job is changing its disks", "");
    }
    if (!record.get().guest().bound().isEmpty()) {
      return stays(guest, "it has " + record.get().guest().bound(), "");
    }
    Optional<String> link =
        PathLinks.refusal(
            guest.domain(), record.get().guest().paths(), Path.of(config.diskLeaseDir()));
    if (link.isPresent()) {
      return stays(guest, link.get(), "");
    }
    if (record.get().recentRestarts(now).size() >= Restarter.MOST_RESTARTS) {
      return stays(guest, "it has had its restarts for this hour", "");
    }
    if (!record.get().run().watchdog() && config.fenceCommand().isEmpty()) {
      return stays(
          guest,
          "this host has no watchdog, so others wait until somebody says that it is off",
          "load a driver (modprobe softdog), or set fence_command");
    }
    return place(guest);
  }

  private Optional<Finding> place(GuestFiles guest) {
    List<Map.Entry<Offer, Long>> hosts =
        room.entrySet().stream()
            .filter(
                host -> !ThisMachine.conflicts(host.getKey().guests(), guest.uuid(), guest.name()))
            .toList();
    if (hosts.isEmpty()) {
      return stays(
          guest,
          "each other host has another guest with its name or its UUID",
          "undefine or rename that one; a guest need not be defined there");
    }
    Optional<Map.Entry<Offer, Long>> best =
        hosts.stream()
            .filter(host -> host.getKey().networks().containsAll(guest.networks()))
            .max(Map.Entry.comparingByValue());
    if (best.isEmpty()) {
      return stays(
          guest,
          "no other host has " + String.join(" and ", guest.networks()),
          "make and start that on the other hosts");
    }
    long spare = Math.max(0, best.get().getValue());
    if (spare < guest.memory()) {
      return stays(
          guest,
          "it needs %d MiB, and no other host has more than %d left"
              .formatted(guest.memory(), spare),
          "make room there, or name the guests that count most in restart_first");
    }
    best.get().setValue(spare - guest.memory());
    return Optional.empty();
  }

  private static Optional<Finding> stays(GuestFiles guest, String why, String remedy) {
    return Optional.of(
        Finding.warning(
            Topic.RESTARTS, "guest " + guest.name() + " would not run again: " + why, remedy));
  }
}
