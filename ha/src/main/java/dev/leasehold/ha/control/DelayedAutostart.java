// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.engine.port.Tasks;
import dev.leasehold.ha.ports.GuestEvent;
import dev.leasehold.ha.ports.GuestNote;
import dev.leasehold.ha.ports.GuestNotes;
import dev.leasehold.ha.ports.GuestProcess;
import dev.leasehold.ha.ports.GuestStarts;
import dev.leasehold.ha.ports.LocalDefinitions;
import dev.leasehold.ha.record.Definition;
import dev.leasehold.ha.record.PathLinks;
import dev.leasehold.ha.rules.AutostartRules;
import dev.leasehold.ha.worker.ProcessGate;
import dev.leasehold.ha.worker.Restarter;
import dev.leasehold.libvirt.leases.Guest;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiPredicate;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * Starts the guests that have autostart enabled on a host that has only locks, once after each
 * boot, when their storage is there. libvirt tries each guest only once, and answers nobody while
 * it waits for leases, so its own attempt is refused. In a cluster, {@link AutostartRules} decides
 * instead, because a guest may have moved.
 *
 * <p>One task calls {@link #startDue}. Any task may call the other methods.
 */
public final class DelayedAutostart {
  private final Host host;

  /** The guests that this boot has yet to start. */
  private final Map<UUID, GuestNote> due = new ConcurrentHashMap<>();

  /** The guests for which libvirt's own autostart has asked, and was made to give up. */
  private final Set<UUID> asked = ConcurrentHashMap.newKeySet();

  /** The guests whose wait for their storage was logged. Only {@link #startDue} uses this. */
  private final Set<String> warnedOf = new HashSet<>();

  /** The guest that {@link #startDue} is starting. */
  private volatile Optional<UUID> starting = Optional.empty();

  /** Why that start was refused. libvirt sometimes drops the reason from its error. */
  private volatile Optional<String> refusal = Optional.empty();

  /**
   * The ports to this host.
   *
   * @param hasJoined whether this host has joined its store
   * @param libvirtAsks whether libvirt is configured to ask for the leases of all disks
   * @param hasProcess whether the guest with a UUID and a name has a process
   * @param delay libvirt's {@code auto_start_delay}
   * @param isEnding whether the daemon is about to exit
   */
  public record Host(
      BooleanSupplier hasJoined,
      BooleanSupplier libvirtAsks,
      GuestNotes notes,
      LocalDefinitions definitions,
      GuestStarts starts,
      BiPredicate<UUID, String> hasProcess,
      Tasks tasks,
      Duration delay,
      BooleanSupplier isEnding,
      Consumer<GuestEvent> events,
      Consumer<String> warning) {}

  /** Takes over the notes of the previous daemon, or lists the autostarts after a boot. */
  public DelayedAutostart(Host host) throws IOException {
    this.host = host;
    due.putAll(host.notes().readAll(host.definitions(), host.warning()));
    due.values().removeIf(it -> it.autostart().isEmpty());
  }

  /** Refuses the process of libvirt's own autostart, and admits any other. */
  public void admit(Guest guest) throws LeaseFailure {
    if (!host.starts().hasLibvirtAnswered()) {
      asked.add(guest.uuid());
      AutostartRules.refuseLibvirtsStart(guest, due.getOrDefault(guest.uuid(), GuestNote.NONE));
    } else if (!isOwnStart(guest)) {
      // A person has taken charge of the guest.
      finish(guest.uuid());
      host.definitions().noteStart(guest.uuid());
    }
  }

  private boolean isOwnStart(Guest guest) {
    return starting.equals(Optional.of(guest.uuid()));
  }

  /**
   * Refuses a start of this class that would get a file of the host through a forged link or
   * header, because no start by Leasehold may do that (SECURITY.md). Other starts are not checked.
   *
   * @param process empty if libvirt's status file cannot be read
   */
  public void checkFiles(Guest guest, Optional<GuestProcess> process) throws LeaseFailure {
    if (!isOwnStart(guest)) {
      return;
    }
    try {
      GuestProcess described = process.orElseThrow(() -> ProcessGate.unreadableStatus(guest));
      ProcessGate.refuseForeignFiles(described, List.of(), List.of());
      List<PathLinks> _ = described.links(Optional.empty());
    } catch (LeaseFailure e) {
      refusal = Optional.of(e.message());
      throw e;
    }
  }

  /** Whether a guest has yet to be started. */
  public boolean isPending() {
    return !due.isEmpty();
  }

  /** Starts the guests that can be started now, one after the other. Blocks during each start. */
  public void startDue() {
    if (!host.starts().hasLibvirtAnswered()) {
      return; // libvirt's autostart is not over, and a process may be one that is to be refused.
    }
    List<Map.Entry<UUID, GuestNote>> inOrder =
        due.entrySet().stream()
            .sorted(Comparator.comparing(it -> it.getValue().autostart().orElseThrow().name()))
            .toList();
    for (Map.Entry<UUID, GuestNote> guest : inOrder) {
      GuestNote.Autostart autostart = guest.getValue().autostart().orElseThrow();
      if (host.hasProcess().test(guest.getKey(), autostart.name())) {
        finish(guest.getKey());
      } else if (due.containsKey(guest.getKey()) && canStart(guest.getKey(), autostart)) {
        start(guest.getKey(), autostart);
      }
    }
  }

  private boolean canStart(UUID uuid, GuestNote.Autostart guest) {
    return !host.isEnding().getAsBoolean()
        && host.starts().canCallLibvirt()
        && (!guest.needsLeases() || getsLeases(uuid))
        && hasStorage(guest.name());
  }

  /** A site that names its leases in the guests' definitions has libvirt ask for only those. */
  private boolean getsLeases(UUID guest) {
    return host.hasJoined().getAsBoolean()
        && (asked.contains(guest) || host.libvirtAsks().getAsBoolean());
  }

  private boolean hasStorage(String guest) {
    boolean isMissing = host.definitions().lacksStorage(guest);
    if (isMissing && warnedOf.add(guest)) {
      host.warning()
          .accept(
              "the autostart of guest %s waits for a mount or a device with its disks; make that available, and the guest starts"
                  .formatted(guest));
    }
    return !isMissing;
  }

  private void start(UUID uuid, GuestNote.Autostart guest) {
    Optional<Definition.Local> defined =
        host.definitions().find(uuid, guest.name()).filter(guest::appliesTo);
    refusal = Optional.empty();
    starting = Optional.of(uuid);
    try {
      if (defined.isPresent()) {
        String name = defined.get().name();
        List<String> leftOut = host.starts().autostart(uuid, name);
        if (!leftOut.isEmpty()) {
          host.events().accept(Restarter.started(uuid, name, Restarter.AT_BOOT, leftOut));
        }
        host.tasks().sleep(host.delay());
      }
    } catch (IOException e) {
      if (host.isEnding().getAsBoolean()) {
        return; // The daemon's own exit may have ended the start, so the next daemon repeats it.
      }
      host.events()
          .accept(AutostartRules.skipped(uuid, guest, refusal.orElse(Restarter.messageOf(e))));
    } finally {
      starting = Optional.empty();
    }
    finish(uuid);
  }

  private void finish(UUID guest) {
    GuestNote note = due.remove(guest);
    try {
      if (note != null) {
        host.notes().write(guest, note, note.withAutostart(Optional.empty()));
      }
    } catch (IOException e) {
      host.warning()
          .accept(
              "a restart of the daemon may start guest %s again: %s"
                  .formatted(guest, Reason.of(e)));
    }
  }
}
