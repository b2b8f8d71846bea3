// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.BoundedCalls;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.Lockspaces;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.SafeText;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Finds the additional lease stores of version 0.4.0. This version cannot see the leases in such a
 * store, so it grants no new lease until version 0.4.0 has removed all of them.
 *
 * <p>For each lease in an additional store, the lease store has a <i>forwarding record</i>: a lease
 * that names the other store's lockspace. The engine refuses it like any lease of a wrong
 * lockspace, and nothing in this version removes it. So a disk is protected even before a host has
 * seen that a store was added.
 *
 * <p>Thread-safe.
 */
public final class AdditionalStores {
  private static final String WAY_OUT =
      "with version 0.4.0, shut down the guests that have leases there, run \"leasehold stores"
          + " remove DIRECTORY\", and then upgrade";

  /** Says why a lease whose file is a forwarding record cannot be used, and what to do. */
  public static final String FORWARDED =
      "the lease lies in an additional store, which this version cannot use; " + WAY_OUT;

  private static final String ENTRY_PREFIX = "store-";
  private static final RecordKind ENTRY = new RecordKind("store", 1);
  private static final String COPY = "stores";

  /** The longest list that version 0.4.0 writes. Further entries are forged, and are not read. */
  private static final int MAX_ENTRIES = 256;

  /** The most stores that a message names. */
  private static final int MAX_NAMED = 8;

  private final HostSystem host;
  private final LeaseStore store;
  private final BoundedCalls calls;
  private volatile Optional<Listing> last = Optional.empty();
  private volatile Optional<String> fault = Optional.empty();

  /**
   * The result of one read.
   *
   * @param removed the lockspaces of the stores that were removed
   */
  private record Listing(Optional<String> refusal, Set<String> removed) {}

  /** Reads nothing yet. */
  public AdditionalStores(HostSystem host, LeaseStore store) {
    this.host = host;
    this.store = store;
    this.calls = host.calls(ClusterServices.CALL, 1);
  }

  /** Whether a message of the engine names the lockspace of an additional store. */
  public static boolean isNamedIn(String message) {
    return Stream.of(message.split("\\W", -1)).anyMatch(StoreAddress::isAdditional);
  }

  /**
   * Reads the list in the lease store, and this host's copy of it. Blocks on storage.
   *
   * @throws LeaseFailure if there are additional stores, or if the list cannot be read
   */
  public void requireNone() throws LeaseFailure {
    refresh();
    requireNoneFound();
  }

  private void requireNoneFound() throws LeaseFailure {
    Optional<String> why = refusal().or(this::fault);
    if (why.isPresent()) {
      throw LeaseFailure.unavailable(why.get());
    }
  }

  /**
   * Like {@link #requireNone}, but only notes the result.
   *
   * @throws LeaseFailure if the storage hangs
   */
  public void refresh() throws LeaseFailure {
    calls.run(
        store.path(),
        () -> {
          try {
            last = Optional.of(read());
            fault = Optional.empty();
          } catch (IOException e) {
            fault =
                Optional.of(
                    "the records in %s cannot be read, so no new lease is granted: %s; check that storage"
                        .formatted(store.path(), Reason.of(e)));
          }
        });
  }

  /** Names the stores that were found last, and the way out; empty if none was found. */
  public Optional<String> refusal() {
    return last.flatMap(Listing::refusal);
  }

  /** Says why the last read has failed. */
  Optional<String> fault() {
    return fault;
  }

  /** Makes an engine read the list before each new lease in the store, whichever socket asks. */
  public void guard(LeaseManager manager) {
    manager.leases().admitBy(Name.of(LeaseholdConfig.LOCKSPACE), this::admit);
  }

  /**
   * Like {@link #guard}, for a caller that keeps calling {@link #refresh}. A lease then needs no
   * read of its own, as long as the last read has found nothing.
   */
  void guardWhilePolled(LeaseManager manager) {
    manager
        .leases()
        .admitBy(
            Name.of(LeaseholdConfig.LOCKSPACE),
            () -> {
              if (last.isEmpty() || fault.isPresent() || refusal().isPresent()) {
                admit();
              }
            });
  }

  private void admit() throws LeaseException {
    try {
      refresh();
      // Without its lockspace the engine refuses the lease anyway, and has the better advice.
      if (fault.isEmpty()
          || refusal().isPresent()
          || calls.get(store.path(), store::hasLockspace)) {
        requireNoneFound();
      }
    } catch (LeaseFailure e) {
      throw ErrorCode.EPERM.fault(e.message());
    }
  }

  /**
   * Leaves the lockspaces of additional stores that the engine has resumed from the journal. Each
   * is renewed for as long as a guest has a lease there. But if its store was removed, those guests
   * are killed, because other hosts can have their disks.
   */
  void leaveResumed(Lockspaces lockspaces) {
    Set<String> removed = last.map(Listing::removed).orElse(Set.of());
    for (LockspaceView view : lockspaces.all()) {
      String name = view.spec().name().toString();
      try {
        if (StoreAddress.isAdditional(name) && view.state() == LockspaceState.JOINED) {
          boolean onlyIfUnused = !removed.contains(name);
          lockspaces.startRemoveLockspace(view.spec(), onlyIfUnused);
        }
      } catch (LeaseException e) {
        // A guest still has a lease there. The next round tries again.
      }
    }
  }

  /**
   * Drops this host's copy of the list once all stores in it are removed. A host that has missed
   * the removal would otherwise refuse every other lease store, which has no entry for them.
   */
  void forgetRemoved() throws LeaseFailure {
    Set<String> removed = last.map(Listing::removed).orElse(Set.of());
    if (removed.isEmpty()) {
      return;
    }
    calls.run(
        "the copy of the list of stores",
        () -> {
          Set<String> remembered = remembered().keySet();
          try {
            if (!remembered.isEmpty() && removed.containsAll(remembered)) {
              host.memory(ClusterSettings.MEMORY).remove(COPY);
            }
          } catch (IOException e) {
            // The next round tries again.
          }
        });
  }

  private Listing read() throws IOException {
    Map<String, String> found = remembered();
    Set<String> removed = new HashSet<>();
    Records records = store.records();
    List<String> listed =
        records.names(ENTRY_PREFIX).stream()
            .map(name -> name.substring(ENTRY_PREFIX.length()))
            .filter(StoreAddress::isAdditional)
            .toList();
    if (listed.size() > MAX_ENTRIES) {
      throw new IOException("there are too many records " + records.describe(ENTRY_PREFIX) + "*");
    }
    for (String lockspace : listed) {
      try {
        Optional<Fields> entry = records.read(ENTRY_PREFIX + lockspace, ENTRY);
        if (entry.isPresent() && entry.get().text("stage").equals("REMOVED")) {
          found.remove(lockspace);
          removed.add(lockspace);
        } else if (entry.isPresent()) {
          found.put(lockspace, SafeText.start(entry.get().text("path"), 200));
        }
      } catch (DamagedRecordException e) {
        found.put(
            lockspace, "that of the damaged record " + records.describe(ENTRY_PREFIX + lockspace));
      }
    }
    if (found.isEmpty()) {
      return new Listing(Optional.empty(), removed);
    }
    String paths =
        found.values().stream()
            .limit(MAX_NAMED)
            .map(SafeText::clean)
            .collect(Collectors.joining(", "));
    String refusal =
        "no new lease is granted, because this version cannot use the cluster's additional stores: %s; %s"
            .formatted(paths, WAY_OUT);
    if (!listed.containsAll(found.keySet())) {
      refusal += ". If this host is to be in another cluster now: " + KnownStore.FORGET;
    }
    return new Listing(Optional.of(refusal), removed);
  }

  /**
   * Returns the paths in this host's copy of the list, by their lockspaces. A lease store that was
   * created anew has neither the list nor the forwarding records.
   */
  private Map<String, String> remembered() {
    Map<String, String> paths = new TreeMap<>();
    try {
      Optional<Fields> copy =
          host.memory(ClusterSettings.MEMORY).read(COPY, new RecordKind(COPY, 1));
      for (String line : copy.orElseGet(Fields::new).all("store")) {
        String[] words = line.split(" ", 2);
        paths.put(words[0], words[words.length - 1]);
      }
    } catch (IOException e) {
      // A copy that cannot be read counts as lost, as it did in version 0.4.0.
    }
    return paths;
  }
}
