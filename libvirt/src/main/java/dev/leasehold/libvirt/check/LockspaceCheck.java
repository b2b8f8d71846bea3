// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.libvirt.check.Finding.Topic;
import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.libvirt.conf.Place;
import dev.leasehold.libvirt.disklease.KnownDirectory;
import dev.leasehold.libvirt.disklease.LeaseDevices;
import dev.leasehold.libvirt.disklease.LeaseFailure;
import dev.leasehold.libvirt.disklease.NewLockspace;
import dev.leasehold.libvirt.disklease.PlaceList;
import dev.leasehold.libvirt.naming.LeaseName;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.Block;
import dev.leasehold.storage.BlockStore;
import dev.leasehold.storage.Outcome;
import dev.leasehold.storage.StorageException;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

/** The lockspace: sound, and this host's place in it. */
record LockspaceCheck(Surroundings host, LeaseholdConfig config, Place place, Findings found) {
  private static final int ENOENT = 2;
  private static final int HEAD = 4096;
  private static final Duration TIMEOUT = Duration.ofSeconds(10);
  private static final String NO_GUEST =
      "until then no guest with leases can be started on this host";

  private KnownDirectory known() {
    return new KnownDirectory(PlaceList.stateOf(place, host.state()), place.path(), host.root());
  }

  void look() {
    String path = place.lockspacePath();
    try (BlockStore store = host.storage().openReadOnly(path, TIMEOUT)) {
      look(store);
    } catch (StorageException e) {
      if (e.errno() == ENOENT) {
        none();
      } else {
        unreadable(String.valueOf(e.getMessage()));
      }
    } catch (LeaseException e) {
      String words = path + ": " + e.detail() + " (" + e.code() + ")";
      boolean isDevice = LeaseDevices.is(place.path());
      switch (e.code()) {
        case LEADER_MAGIC, LEADER_CHECKSUM, LEADER_LOCKSPACE, LEADER_SECTORSIZE ->
            unusable(
                words,
                "ask \"leasehold status\" on the other hosts first; only if no guest on any host"
                    + " has a lease there, "
                    + (isDevice
                        ? "make a new lease device, and change over to it"
                        : "remove the file and all leases, and they are made anew"));
        case LEADER_VERSION, VERSION_INCOMPAT ->
            unusable(
                words,
                "hosts with a later version use it: install that here too. Do not "
                    + (isDevice ? "wipe the device" : "remove the file"));
        default -> unreadable(words);
      }
    }
  }

  private void none() {
    if (!place.isFirst()) {
      found.warning(
          Topic.LOCKSPACE,
          "the cluster's lockspace is not there, so no guest with a lease there can be started",
          "mount the right storage");
      return;
    }
    try {
      known().requireShared();
      known().requireNew();
    } catch (LeaseFailure e) {
      found.unsafe(Topic.LOCKSPACE, e.words(), NO_GUEST);
      return;
    }
    long leases = leases();
    if (leases > 0) {
      found.unsafe(Topic.LOCKSPACE, NewLockspace.withoutLockspace(place.path(), leases), NO_GUEST);
    } else {
      found.warning(
          Topic.LOCKSPACE,
          "there is no lockspace yet in the lease directory",
          "the first daemon that starts makes it; if other hosts run already, this is not the"
              + " directory that they use");
    }
  }

  private long leases() {
    try {
      return host.storage().list(place.path(), TIMEOUT).stream().filter(LeaseName::is).count();
    } catch (StorageException e) {
      return 0; // The look at the leases says what is wrong.
    }
  }

  /** Other hosts may well use it: nobody is to remove it for that. */
  private void unreadable(String words) {
    unusable(
        words,
        "look at the storage, and at who may read the file; other hosts may use it, so do not"
            + " remove it");
  }

  private void unusable(String words, String remedy) {
    found.unsafe(
        Topic.LOCKSPACE, "the lockspace cannot be used: " + words, NO_GUEST + "; " + remedy);
  }

  private void look(BlockStore store) throws LeaseException {
    LeaderRecord first = firstRecord(store);
    String there = first.spaceName().toString();
    if (!there.equals(place.lockspace()) && (Place.isFurther(there) || !place.isFirst())) {
      unusable(
          place.lockspacePath() + " is that of another place",
          "do not remove it; \"leasehold places\" on the other hosts says which is the first");
      return;
    }
    first.verifyDelta(Name.of(place.lockspace()));
    Geometry geometry = Geometry.ofLeader(first.flags(), first.sectorSize());
    Set<Integer> timeouts = new TreeSet<>();
    List<Name> hosts = new ArrayList<>();
    try (Block area = store.block(geometry.alignSize())) {
      if (!(store.read(0, area, TIMEOUT) instanceof Outcome.Done)) {
        unreadable(place.lockspacePath() + " is too short, or the storage did not answer");
        return;
      }
      try {
        known().requireShared();
        Optional<LockspaceIdentity> identity =
            LockspaceIdentity.decode(area.bytes(), geometry.identityOffset());
        if (!place.isFirst() && identity.filter(it -> it.id().equals(place.identity())).isEmpty()) {
          found.warning(
              Topic.LOCKSPACE,
              "it is being removed, so no guest with a lease there can be started",
              "finish that with \"leasehold places remove\", or keep it with \"leasehold places"
                  + " add\"");
          return;
        }
        known().requireSame(identity);
        requireAgreed(identity);
      } catch (LeaseFailure e) {
        found.unsafe(Topic.LOCKSPACE, e.words(), NO_GUEST);
        return;
      }
      for (long id = 1; id <= geometry.maxHosts(); id++) {
        LeaderRecord record = LeaderRecord.decode(area.bytes(), geometry.deltaOffset(id));
        if (record.ownerId() == id && !record.isFree()) {
          hosts.add(record.resourceName());
          timeouts.add(record.ioTimeout());
        }
      }
      ownId(area.bytes(), geometry);
    }
    found.ok(Topic.LOCKSPACE, "the lockspace is sound; " + hosts.size() + " host ids are taken");
    known()
        .withoutSharingBit()
        .ifPresent(words -> found.warning(Topic.LOCKSPACE, words, KnownDirectory.SET_SHARING_BIT));
    if (timeouts.stream().anyMatch(timeout -> timeout != config.ioTimeout())) {
      found.warning(
          Topic.LOCKSPACE,
          "hosts have io timeouts of %s s, this one is configured for %s"
              .formatted(timeouts, config.ioTimeout()),
          "set io_timeout to the same on all hosts: a host waits as long for another as that"
              + " one's says");
    }
    hosts.removeIf(
        name ->
            HostNames.isRun(name.toString())
                || HostNames.fencer(name).isPresent()
                || isOwn(name.toString()));
    Optional<String> unfenced =
        config.fenceCommand().flatMap(_ -> config.unfenced(hosts, host.hostName()));
    if (unfenced.isPresent()) {
      found.warning(
          Topic.LOCKSPACE, "fence_command does not switch off every host", unfenced.get());
    }
  }

  private void requireAgreed(Optional<LockspaceIdentity> identity) throws LeaseFailure {
    try {
      if (place.equals(config.first())) {
        PlaceList.read(place.path()).requireAgreed(config, identity, host.state());
      }
    } catch (IOException e) {
      // The look at the further places says so.
    }
  }

  private static LeaderRecord firstRecord(BlockStore store) throws LeaseException {
    try (Block head = store.block(HEAD)) {
      if (!(store.read(0, head, TIMEOUT) instanceof Outcome.Done)) {
        throw new LeaseException(ErrorCode.EIO, "it is too short, or the storage did not answer");
      }
      return LeaderRecord.decode(head.bytes(), 0);
    }
  }

  private void ownId(MemorySegment area, Geometry geometry) {
    int id = config.hostId().orElse(0);
    if (id == 0) {
      found.ok(Topic.HOST_ID, "a free host id is found at the start");
      return;
    }
    if (id > geometry.maxHosts()) {
      found.warning(
          Topic.HOST_ID,
          "host_id = " + id + " is beyond what the lockspace has room for",
          "use one from 1 to " + geometry.maxHosts());
      return;
    }
    LeaderRecord record = LeaderRecord.decode(area, geometry.deltaOffset(id));
    String owner = record.resourceName().toString();
    if (record.isFree() || host.hostId().getAsLong() == id || isOwn(owner)) {
      found.ok(Topic.HOST_ID, "host id " + id + " is free or this host's own");
    } else {
      found.warning(
          Topic.HOST_ID,
          "host id %s was taken by %s: this host joins only when that one is surely gone"
              .formatted(id, HostNames.shown(owner).replaceAll("\\p{Cntrl}", "?")),
          "if that host still exists, give this one another host_id, or \"auto\"");
    }
  }

  private boolean isOwn(String owner) {
    return owner.equals(host.hostName())
        || owner.endsWith("." + host.hostName())
        || config.hostName().filter(owner::equals).isPresent();
  }
}
