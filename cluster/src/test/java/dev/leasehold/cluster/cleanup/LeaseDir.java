// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.cleanup;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.cluster.store.EngineClaim;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.cluster.store.StoreEntry;
import dev.leasehold.engine.AutoHostId;
import dev.leasehold.engine.Engine;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.EnginePorts;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LockspaceFormat;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.NoWatchdog;
import dev.leasehold.linux.VirtualTasks;
import dev.leasehold.linux.io.LinuxStorage;
import dev.leasehold.linux.process.LinuxProcesses;
import dev.leasehold.ondisk.AreaImages;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.storage.NewFile;
import dev.leasehold.storage.Publication;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.function.UnaryOperator;

/** A lease directory on the build's disk, and hosts that have joined it. */
final class LeaseDir implements AutoCloseable {
  static final Name LOCKSPACE = Name.of(LeaseholdConfig.LOCKSPACE);
  private static final int IO_TIMEOUT = 3;

  final LinuxStorage storage = new LinuxStorage();
  private final Path directory;
  private final List<Throwable> failures = Collections.synchronizedList(new ArrayList<>());
  private final List<Runnable> hosts = new ArrayList<>();

  LeaseDir() throws IOException {
    directory =
        Files.createTempDirectory(Files.createDirectories(Path.of("target")), "cleanup")
            .toAbsolutePath();
  }

  String path() {
    return directory.toString();
  }

  Path file(String name) {
    return directory.resolve(name);
  }

  static String lease(String disk) {
    return LeaseName.ofPath(disk);
  }

  /** A host of its own with an io timeout of three seconds; the first one makes the lockspace. */
  LeaseManager host(String name) throws LeaseException {
    LinuxClock clock = new LinuxClock();
    VirtualTasks tasks = new VirtualTasks(clock, (task, failure) -> failures.add(failure));
    LinuxProcesses processes = new LinuxProcesses(tasks);
    EnginePorts ports =
        new EnginePorts(clock, tasks, storage, processes, new NoWatchdog(), new Random());
    LeaseManager manager =
        Engine.start(ports, EngineConfig.of(Name.of(name)).withIoTimeout(IO_TIMEOUT));
    hosts.add(manager::close);
    String path = file(LeaseholdConfig.LOCKSPACE).toString();
    if (!Files.exists(Path.of(path))) {
      manager.lockspaces().createLockspace(format(path));
    }
    manager
        .lockspaces()
        .addLockspace(
            LOCKSPACE, path, 0, AutoHostId.ANY, JoinOptions.DEFAULT.withIoTimeout(IO_TIMEOUT));
    return manager;
  }

  private static LockspaceFormat format(String path) {
    return new LockspaceFormat(LOCKSPACE, path, 0, Geometry.SECTOR_512, IO_TIMEOUT);
  }

  /** An exclusive lease for a disk, made if it is missing. */
  LeaseRequest request(String disk) {
    ResourceLocation where =
        ResourceLocation.of(
            ResourceId.of(LeaseholdConfig.LOCKSPACE, lease(disk)),
            DiskLocation.of(file(lease(disk)).toString()));
    return LeaseRequest.of(where, HoldMode.EXCLUSIVE).creating(CreatePolicy.DEFAULT).forDisk(disk);
  }

  /** A lease that was never held, as sanlock initialises one. */
  void makeFree(String name) {
    var image = AreaImages.resource(LOCKSPACE, Name.of(name), Geometry.SECTOR_512, 2000);
    if (storage.publish(file(name).toString(), NewFile.of(image), Duration.ofMinutes(5))
        instanceof Publication.Created(var store)) {
      store.close();
    } else {
      throw new IllegalStateException("not made: " + name);
    }
  }

  void age(String name, Duration age) throws IOException {
    Files.setLastModifiedTime(file(name), FileTime.from(Instant.now().minus(age)));
  }

  CleanupOptions options(UnaryOperator<CleanupOptions> change) {
    return change.apply(CleanupOptions.ALL);
  }

  LeaseStore store() {
    return LeaseStore.at(
        new LinuxHost(storage, new LinuxClock(), directory), new StoreAddress(path()));
  }

  StoreEntry entry(String name) throws IOException {
    return store().inspect(name).orElseThrow();
  }

  Cleaner cleaner(CleanupOptions options, KnownDisks disks) {
    return new Cleaner(store(), options, disks, Duration.ofMinutes(5), Clock.systemUTC());
  }

  /** A whole cleanup by this host. */
  CleanupReport clean(LeaseManager manager, CleanupOptions options, KnownDisks disks)
      throws Exception {
    Cleaner cleaner = cleaner(options, disks);
    if (cleaner.survey(Set::of) > 0) {
      cleaner.remove(hostId(manager), claims(manager), done -> {});
    }
    return cleaner.report();
  }

  static long hostId(LeaseManager manager) {
    return manager.lockspaces().find(LOCKSPACE).orElseThrow().spec().hostId();
  }

  /** For as many leases as a cleanup takes at once. */
  static List<Claim> claims(LeaseManager manager) throws LeaseException {
    List<Claim> claims = new ArrayList<>();
    while (claims.size() < Cleaner.WIDTH) {
      claims.add(new EngineClaim(manager));
    }
    return claims;
  }

  @Override
  public void close() throws IOException {
    for (Runnable host : hosts.reversed()) {
      host.run();
    }
    try (var paths = Files.walk(directory)) {
      for (Path path : paths.sorted(Comparator.reverseOrder()).toList()) {
        Files.delete(path);
      }
    }
    if (!failures.isEmpty()) {
      throw new AssertionError("tasks failed", failures.getFirst());
    }
  }
}
