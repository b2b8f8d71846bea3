// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.journal;

import dev.leasehold.cluster.KnownStore;
import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.console.Failure;
import dev.leasehold.console.FailureMessages;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.area.LeaseReader;
import dev.leasehold.console.area.LockspaceAreaReader;
import dev.leasehold.console.area.LockspaceImage;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.daemon.files.JournalFile;
import dev.leasehold.daemon.files.JournalText;
import dev.leasehold.daemon.files.ResetKind;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.holder.Restrictions;
import dev.leasehold.engine.port.Processes;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceState;
import dev.leasehold.lease.DeltaHold;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Timing;
import dev.leasehold.libvirt.RunningGuest;
import dev.leasehold.libvirt.leases.DiskLeases;
import dev.leasehold.linux.LinuxPorts;
import dev.leasehold.ondisk.HolderNote;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.storage.Storage;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * Rebuilds the previous daemon's journal if it is missing or unreadable. Guests of that daemon may
 * still run, and any host could take their disks if this host joined as if it had no leases. The
 * leases themselves tell who holds them (docs/internals/holder-note.md).
 *
 * <p>This covers only the lease store: what clients of the sanlock socket have joined is not known.
 */
public final class LostJournal {
  private static final Duration TIMEOUT = Duration.ofSeconds(10);

  private final LeaseDirectory directory;
  private final Path state;
  private final Storage storage;
  private final Processes processes;
  private final StringBuilder lines = new StringBuilder();
  private final Map<ProcessId, HolderId> holders = new HashMap<>();
  private final Map<HolderId, Integer> slots = new HashMap<>();

  /**
   * Creates the rebuilder, without reading the storage yet.
   *
   * @param leaseDirectory the lease store of this host
   * @param state the state directory, where this host remembers its store
   */
  public LostJournal(String leaseDirectory, Path state, LinuxPorts ports) {
    this.directory = new LeaseDirectory(leaseDirectory, LeaseDirectory.Origin.NAMED);
    this.state = state;
    this.storage = ports.storage();
    this.processes = ports.processes();
  }

  /**
   * Makes sure that there is a readable journal, if a daemon of this boot has left any leases.
   *
   * @param leases the rebuilder for this host's lease directory, if this daemon is in charge of it
   * @param guarded whether the guard knows of holders of the previous daemon
   * @return what was wrong with the journal, in words for an administrator
   * @throws IOException if guests may have leases and nothing tells which. Their guard ends them
   *     when the leases are lost, after which a start succeeds
   */
  public static Optional<String> restore(
      Path journal, Optional<LostJournal> leases, String bootId, boolean guarded)
      throws IOException {
    JournalFile file = new JournalFile(journal);
    Optional<String> fault = Optional.empty();
    try {
      if (file.read().filter(found -> found.bootId().equals(bootId)).isPresent()) {
        return Optional.empty();
      }
    } catch (IOException e) {
      fault = Optional.of(FailureMessages.describe(e));
    }
    String why = fault.orElse(journal + " is missing");
    Optional<String> lines = Optional.empty();
    if (leases.isPresent() && (fault.isEmpty() || !hasUnrecoverableState(journal))) {
      lines = leases.get().rebuilt();
    }
    if (lines.isEmpty() && guarded) {
      throw DaemonRecovery.unknownHolders(why);
    }
    if (fault.isPresent()) {
      Path aside = journal.resolveSibling(journal.getFileName() + ".unreadable");
      Files.move(journal, aside, StandardCopyOption.REPLACE_EXISTING);
      why += "; it is " + aside + " now";
    }
    if (lines.isPresent()) {
      file.replace(lines.get());
      return Optional.of(
          why + ". Who has leases was read from " + leases.get().directory.path() + " instead");
    }
    return fault.isPresent()
        ? Optional.of(why + ". No guest has leases of the previous daemon")
        : Optional.empty();
  }

  /**
   * Whether a damaged journal names lockspaces that cannot be rebuilt, or cannot be read at all.
   */
  private static boolean hasUnrecoverableState(Path journal) {
    try {
      return Files.readString(journal, StandardCharsets.ISO_8859_1)
          .lines()
          .filter(line -> line.startsWith("lockspace "))
          .anyMatch(line -> !StoreAddress.isStore(line.split(" ", -1)[1]));
    } catch (IOException e) {
      return true;
    }
  }

  /**
   * The text of the rebuilt journal.
   *
   * @return empty if no daemon of this boot of the host has left anything
   * @throws IOException if the storage fails
   */
  Optional<String> rebuilt() throws IOException {
    List<OwnLease> held = readStore();
    held.forEach(one -> process(one.holder()).ifPresent(this::remember));
    if (held.stream().anyMatch(one -> one.holder().shared())) {
      rememberGuests();
    }
    held.forEach(one -> lines.append(JournalText.lease(snapshot(one))));
    return Optional.of(lines.toString()).filter(text -> !text.isEmpty());
  }

  /**
   * Adds the journal lines of the store's lockspace, if this host is a member, and returns the
   * leases that this host holds there.
   */
  private List<OwnLease> readStore() throws IOException {
    Optional<KnownStore.Self> self =
        KnownStore.at(HostPorts.system(state), directory.address())
            .self(processes.bootId())
            .filter(found -> !HostNames.isRun(found.signature().toString()));
    if (self.isEmpty()) {
      return List.of();
    }
    try (LockspaceAreaReader reader = LockspaceAreaReader.open(directory, storage)) {
      LockspaceImage.Slot slot = reader.read().slot(self.get().member().hostId());
      if (slot.fault().isPresent()) {
        throw new IOException(
            "%s: the record of this host, host id %s, cannot be used: %s"
                .formatted(directory.lockspacePath(), slot.hostId(), slot.fault().get()));
      }
      if (!slot.isHeld() || !isOurs(slot.record(), self.get())) {
        return List.of();
      }
      Member member = self.get().member();
      lines.append(
          JournalText.program(processes.bootId(), processes.self(), self.get().signature()));
      lines.append(lockspace(directory, slot.record(), member));
      LeaseReader leases = new LeaseReader(directory, storage);
      List<OwnLease> held = new ArrayList<>();
      for (String name : storage.list(directory.path(), TIMEOUT)) {
        if (LeaseName.is(name)) {
          LeaseLine lease = read(leases, name, reader);
          lease.holders().stream()
              .filter(holder -> isOf(member, holder))
              .forEach(holder -> held.add(new OwnLease(member, lease, holder)));
        }
      }
      return List.copyOf(held);
    } catch (Failure e) {
      throw new IOException(e.message(), e);
    } catch (StorageException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  private static boolean isOurs(LeaderRecord record, KnownStore.Self self) {
    return record.ownerGeneration() == self.member().generation()
        && record.resourceName().equals(self.signature());
  }

  /**
   * Returns the journal lines of a lockspace. The record's timestamp is by CLOCK_MONOTONIC, and is
   * taken as a time of the boot-time clock. That is safe, because after a suspend the real renewal
   * was later by the boot-time clock.
   */
  private static String lockspace(LeaseDirectory directory, LeaderRecord record, Member member) {
    long renewed = Duration.ofSeconds(record.timestamp()).toNanos();
    Timing timing = new Timing(Timing.DEFAULT.orOwn(record.ioTimeout()), 0);
    OptionalLong validUntil =
        record.outageTerms().stream()
            .mapToLong(terms -> renewed + timing.reliableFor(terms.shortTime()).toNanos())
            .findAny();
    return JournalText.lockspace(
        new Resumption.Joined(
                LockspaceSpec.of(
                    LeaseDirectory.LOCKSPACE, member.hostId(), directory.lockspacePath()),
                JoinOptions.DEFAULT.withIoTimeout(record.ioTimeout()),
                new DeltaHold(member, record.timestamp(), renewed),
                false,
                false,
                false)
            .validUntil(validUntil),
        ResetKind.NONE,
        Optional.empty());
  }

  /** A lease that this host holds, according to its file. */
  private record OwnLease(Member member, LeaseLine lease, HolderLine holder) {}

  /**
   * Reads a lease. A damaged lease has no holder, so the read is repeated in case the storage only
   * hung.
   */
  private static LeaseLine read(LeaseReader leases, String name, LockspaceAreaReader lockspace)
      throws Failure {
    LeaseLine lease = leases.read(name);
    if (lease.fault().isEmpty()) {
      return lease;
    }
    LockspaceImage _ = lockspace.read(); // fails if the storage does not answer
    return leases.read(name);
  }

  private static boolean isOf(Member member, HolderLine holder) {
    return holder.hostId() == member.hostId() && holder.generation() == member.generation();
  }

  private static Optional<HolderNote> process(HolderLine holder) {
    return holder.note().filter(note -> note.pid() > 0 && note.pid() <= Integer.MAX_VALUE);
  }

  private static ProcessId id(HolderNote note) {
    return new ProcessId(Math.toIntExact(note.pid()), note.pidStart());
  }

  private void remember(HolderNote note) {
    remember(id(note), new HolderLabel(note.holderName(), note.guest(), note.guestUuid()));
  }

  private void remember(ProcessId process, HolderLabel label) {
    if (!holders.containsKey(process)) {
      HolderId made = new HolderId(holders.size() + 1L);
      holders.put(process, made);
      HolderSnapshot holder =
          new HolderSnapshot(
              made,
              process,
              Lifetime.PROCESS,
              label,
              Restrictions.NONE,
              Optional.empty(),
              false,
              false,
              0,
              "");
      lines.append(JournalText.holder(holder));
    }
  }

  /**
   * Adds all running guests but the local ones as possible sharers, because a shared lease's note
   * names only one of its holders.
   */
  private void rememberGuests() {
    for (RunningGuest guest : RunningGuest.allWriters(DiskLeases.World.GUESTS)) {
      if (guest.hasOnlyLocalImages(LastStart.localDisks())) {
        continue;
      }
      Optional<Processes.Handle> found = processes.find(guest.pid());
      if (found.isPresent()) {
        remember(found.get().id(), new HolderLabel(guest.name(), true, Optional.empty()));
        found.get().close();
      }
    }
  }

  /**
   * The journal entry of a lease. Its sharers are not known, so a shared lease goes to all known
   * holders until the last of them ends. A lease without a known holder is kept as an orphan, which
   * is safe.
   */
  private LeaseSnapshot snapshot(OwnLease held) {
    LeaseLine lease = held.lease();
    HolderLine holder = held.holder();
    Optional<ProcessId> noted = process(holder).map(LostJournal::id);
    List<LeaseSnapshot.Share> shares =
        holders.entrySet().stream()
            .filter(one -> holder.shared() || noted.filter(one.getKey()::equals).isPresent())
            .map(one -> share(one.getValue(), one.getKey()))
            .toList();
    return new LeaseSnapshot(
        directory.address().lease(lease.name()),
        shares.isEmpty() ? ResourceState.ORPHAN : ResourceState.HELD,
        holder.shared() ? HoldMode.SHARED : HoldMode.EXCLUSIVE,
        held.member(),
        Optional.empty(),
        holder.note().map(note -> Instant.ofEpochSecond(note.acquiredAt())),
        lease.disk(),
        Optional.empty(),
        shares);
  }

  private LeaseSnapshot.Share share(HolderId holder, ProcessId process) {
    int slot = slots.merge(holder, 0, (last, _) -> last + 1);
    return new LeaseSnapshot.Share(holder, process.pid(), slot, false);
  }
}
