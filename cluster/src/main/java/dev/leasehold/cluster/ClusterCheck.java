// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Findings;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.store.DeadHostStall;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.cluster.store.LockspaceSnapshot;
import dev.leasehold.cluster.store.NewLockspace;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.SafeText;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * The part of {@code leasehold check} that is about the cluster: the lease store, its lockspace,
 * and this host's membership in it. It joins nothing, and blocks on storage.
 *
 * @param hostName the name of this host
 * @param ownHostId returns the host id that this host's daemon has in the lease store now, or 0 if
 *     it has none
 */
public record ClusterCheck(
    HostSystem host, LeaseholdConfig config, String hostName, LongSupplier ownHostId) {
  private static final String NO_GUEST =
      "until then no guest with leases can be started on this host";

  /** Checks the store at an address. */
  public List<CheckResult> examine(StoreAddress address) {
    Findings found = new Findings();
    examine(LeaseStore.at(host, address), found);
    return found.all();
  }

  private void examine(LeaseStore store, Findings found) {
    store.layerFindings().forEach(found::add);
    if (!store.check(config, found)) {
      return;
    }
    try {
      Optional<LockspaceSnapshot> lockspace = store.lockspace();
      if (lockspace.isPresent()) {
        examineLockspace(store, lockspace.get(), found);
      } else {
        examineAbsent(store, found);
      }
    } catch (LeaseException e) {
      String fault = store.address().lockspacePath() + ": " + e.detail() + " (" + e.code() + ")";
      String remedy = NO_GUEST + "; " + remedy(store, e.code());
      found.unsafe(Topic.LOCKSPACE, "the lockspace cannot be used: " + fault, remedy);
    } catch (LeaseFailure e) {
      found.add(refusal(ProblemKind.JOIN_FAILED, e).with(Field.STORE, store.path()));
    }
    found.add(store.checkLeases());
  }

  private static Problem refusal(ProblemKind kind, LeaseFailure why) {
    return Topic.LOCKSPACE.unsafe(kind, why.message(), NO_GUEST);
  }

  private static String remedy(LeaseStore store, ErrorCode fault) {
    return switch (fault) {
      case LEADER_MAGIC, LEADER_CHECKSUM, LEADER_LOCKSPACE, LEADER_SECTORSIZE ->
          "ask \"leasehold status\" on the other hosts first; only if no guest on any host has a"
              + " lease there, "
              + store.replacement();
      case LEADER_VERSION, VERSION_INCOMPAT ->
          "hosts with a later version use it: install that here too. Do not remove or wipe it";
      default ->
          "check the storage, and who may read the lockspace; other hosts may use it, so do not"
              + " remove it";
    };
  }

  private void examineAbsent(LeaseStore store, Findings found) {
    try {
      KnownStore known = new KnownStore(host, store);
      requireShared(known);
      known.requireNew();
      new NewLockspace(host, store.address()).requireNoLeases();
    } catch (LeaseFailure e) {
      found.add(refusal(ProblemKind.JOIN_FAILED, e).with(Field.STORE, store.path()));
      return;
    } catch (StorageException e) {
      // The check of the leases reports this error.
    }
    found.warning(
        Topic.LOCKSPACE,
        "there is no lockspace yet in the lease directory",
        "the first daemon that starts creates it; if other hosts run already, this is not the"
            + " directory that they use");
  }

  private void requireShared(KnownStore known) throws LeaseFailure {
    new StoreSwitch(host, known, config.timing(), _ -> false).requireShared();
  }

  private void examineLockspace(LeaseStore store, LockspaceSnapshot lockspace, Findings found)
      throws LeaseException, LeaseFailure {
    lockspace.first().verifyDelta(StoreAddress.LOCKSPACE);
    KnownStore known = new KnownStore(host, store);
    if (store.address().equals(config.store())) {
      requireShared(known);
      known.requireSame(lockspace.identity());
      known.requireCurrent();
    } else {
      known.requireSame(lockspace.identity());
    }
    found.add(examineHostId(lockspace));
    found.ok(
        Topic.LOCKSPACE,
        "the lockspace is sound; " + lockspace.members().size() + " host ids are taken");
    store.lockspaceFinding().ifPresent(found::add);
    examineSettings(store, lockspace, found);
    store.deadHostStall().ifPresent(stall -> examineStall(stall, lockspace, found));
    examineFencing(lockspace, found);
  }

  private void examineSettings(LeaseStore store, LockspaceSnapshot lockspace, Findings found) {
    Set<Integer> timeouts = new TreeSet<>();
    Map<Key, Set<String>> values = new TreeMap<>();
    List<HostRecord> hosts = new ArrayList<>();
    for (LeaderRecord member : lockspace.members()) {
      timeouts.add(member.ioTimeout());
      published(store, member).ifPresent(hosts::add);
    }
    for (HostRecord record : hosts) {
      record
          .settings()
          .values()
          .forEach((key, value) -> values.computeIfAbsent(key, _ -> new TreeSet<>()).add(value));
    }
    lackingKeys(hosts).forEach(found::add);
    if (timeouts.stream().anyMatch(timeout -> timeout != config.ioTimeout())) {
      found.warning(
          Topic.LOCKSPACE,
          "hosts have io timeouts of %s s, this one is configured for %s"
              .formatted(timeouts, config.ioTimeout()),
          "set it once for all hosts: leasehold settings io_timeout SECONDS. A host takes it when"
              + " it next joins");
    }
    values.remove(Key.IO_TIMEOUT);
    values.values().removeIf(different -> different.size() == 1);
    values.forEach((key, different) ->
        found.warning(
            Topic.CONFIGURATION,
            "the hosts differ in " + key.text() + "; \"leasehold settings\" shows how",
            "set it once for all hosts: leasehold settings %s VALUE; if it is set, see \"leasehold status\" on the host that differs"
                .formatted(key.text())));
  }

  /** Names the hosts that lack a command or an address which other hosts have in their files. */
  static List<CheckResult> lackingKeys(List<HostRecord> hosts) {
    List<CheckResult> found = new ArrayList<>();
    for (Key key : HostSetup.COMPARED) {
      String having = names(hosts, setup -> setup.keys().contains(key));
      String lacking = names(hosts, setup -> !setup.keys().contains(key));
      if (!having.isEmpty() && !lacking.isEmpty()) {
        found.add(
            Topic.CONFIGURATION.warning(
                "%s is set on %s, but not on %s".formatted(key.text(), having, lacking),
                "add it to %s there, and then: systemctl restart leasehold".formatted(key.file())));
      }
    }
    return found;
  }

  /** Names the hosts whose published setup passes a test. */
  private static String names(List<HostRecord> hosts, Predicate<HostSetup> which) {
    return hosts.stream()
        .filter(host -> host.facts().setup().filter(which).isPresent())
        .map(host -> SafeText.escaped(host.name()))
        .sorted()
        .collect(Collectors.joining(", "));
  }

  /** Judges the shortest io timeout that a host has in effect, or that this host is to get. */
  private void examineStall(DeadHostStall stall, LockspaceSnapshot lockspace, Findings found) {
    int shortest =
        lockspace.members().stream()
            .mapToInt(LeaderRecord::ioTimeout)
            .reduce(config.ioTimeout(), Math::min);
    found.add(stall.evaluate(shortest));
    if (config.outages().failsOverFast()) {
      found.warning(
          Topic.OUTAGE,
          "fast failover has no effect in this store, because " + stall.againstFastFailover(),
          "keep the leases on other storage, or run: leasehold settings isolation_tolerance 0");
    }
  }

  private static Optional<HostRecord> published(LeaseStore store, LeaderRecord member) {
    try {
      return HostRecord.readFor(store.records(), member);
    } catch (IOException e) {
      return Optional.empty(); // The daemon reports records that cannot be read.
    }
  }

  private void examineFencing(LockspaceSnapshot lockspace, Findings found) {
    List<Name> others =
        lockspace.members().stream()
            .map(LeaderRecord::resourceName)
            .filter(name -> !HostNames.isRun(name.toString()) && HostNames.fencer(name).isEmpty())
            .filter(name -> !isOwn(name.toString()))
            .toList();
    config
        .fenceCommand()
        .flatMap(_ -> config.unfenced(others, hostName))
        .ifPresent(remedy ->
            found.warning(Topic.LOCKSPACE, "fence_command cannot fence every host", remedy));
  }

  private CheckResult examineHostId(LockspaceSnapshot lockspace) {
    int id = config.hostId().orElse(0);
    if (id == 0) {
      return Topic.HOST_ID.ok("a free host id is found at the start");
    }
    if (id > lockspace.geometry().maxHosts()) {
      return Topic.HOST_ID.warning(
          "host_id = " + id + " is beyond what the lockspace has room for",
          "use one from 1 to " + lockspace.geometry().maxHosts());
    }
    Optional<String> other =
        lockspace.members().stream()
            .filter(member -> member.ownerId() == id)
            .map(member -> member.resourceName().toString())
            .filter(owner -> ownHostId.getAsLong() != id && !isOwn(owner))
            .findFirst();
    if (other.isEmpty()) {
      return Topic.HOST_ID.ok("host id " + id + " is free or this host's own");
    }
    return Topic.HOST_ID.warning(
        "host id %s was taken by %s: this host joins only when that host is certainly gone"
            .formatted(id, HostNames.displayName(other.get()).replaceAll("\\p{Cntrl}", "?")),
        "if that host still exists, give this one another host_id, or \"auto\"");
  }

  private boolean isOwn(String owner) {
    return owner.equals(hostName)
        || owner.endsWith("." + hostName)
        || config.hostName().filter(owner::equals).isPresent();
  }
}
