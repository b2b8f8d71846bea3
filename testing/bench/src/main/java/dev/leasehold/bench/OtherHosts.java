// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.bench;

import dev.leasehold.cluster.Cluster;
import dev.leasehold.cluster.HostFacts;
import dev.leasehold.cluster.PromiseNetwork;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.disk.StateDirectory;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.AcquireResult;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.ha.record.Bulletin;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestRecord.Run;
import dev.leasehold.ha.record.GuestRecord.Traits;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.Home;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.Member;
import dev.leasehold.linux.LinuxPorts;
import dev.leasehold.linux.NoWatchdog;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * Plays the other hosts of a large cluster for {@code testing/bench/ha}, in one process. Each joins
 * with the real engine, publishes its record, and renews its offer once a minute. Their guests have
 * no process. Each has a lease that its host holds, and a copy of the record of a real guest.
 */
public final class OtherHosts {
  private static final Duration OFFER = Duration.ofMinutes(1);
  private static final long FREE_MEMORY_MIB = 256 << 10;

  private final LinuxPorts ports = new LinuxPorts((_, failure) -> failure.printStackTrace());
  private final String leases;
  private final Path states;
  private final GuestStore store;
  private final List<Host> hosts = new ArrayList<>();

  /** One of the other hosts, with the holder of the leases of all its guests. */
  private record Host(Member member, LeaseholdConfig config, LeaseManager engine, HolderId holder) {
    /** Acquires the lease of a disk, and returns the name of that lease. */
    String acquire(String disk) throws LeaseException {
      String name = LeaseName.ofPath(disk);
      LeaseRequest request =
          LeaseRequest.of(config.store().lease(name), HoldMode.EXCLUSIVE)
              .creating(config.creation())
              .forDisk(disk);
      if (engine
              .leases()
              .acquire(holder, new AcquireRequest(List.of(request), AcquireOptions.DEFAULT))
          instanceof AcquireResult.Refused(Refusal refusal)) {
        throw new LeaseException(refusal.code(), refusal.message());
      }
      return name;
    }
  }

  private OtherHosts(String leases, Path states) {
    this.leases = leases;
    this.states = states;
    this.store = GuestStore.of(HostPorts.system(), StateDirectory.path(), leases);
  }

  /**
   * Runs until it is killed, on a host that has joined and has the cluster key. Arguments: the
   * lease directory, the first and the last host id, the number of guests, and a directory for the
   * state of the hosts.
   */
  public static void main(String[] args) throws Exception {
    OtherHosts others = new OtherHosts(args[0], Path.of(args[4]));
    others.join(Integer.parseInt(args[1]), Integer.parseInt(args[2]));
    others.addGuests(Integer.parseInt(args[3]));
    System.out.println("ready");
    others.offerForEver();
  }

  private void join(int firstId, int lastId) throws Exception {
    List<Cluster> clusters = new ArrayList<>();
    for (int id = firstId; id <= lastId; id++) {
      String text =
          """
          disk_lease_dir = "%s"
          host_id = %d
          host_name = "%s"
          restart_guests = "all"
          watchdog_fire_timeout = %s
          """
              .formatted(leases, id, nameOf(id), System.getenv("WDMD_FIRE"));
      LeaseholdConfig config =
          ConfigFiles.of(
                  ConfFile.parse("leasehold.conf", text.getBytes(StandardCharsets.UTF_8)),
                  ConfFile.empty("qemu-sanlock.conf"))
              .config();
      LeaseManager engine = ports.engine(EngineConfig.of(Name.of(nameOf(id))), new NoWatchdog());
      Cluster cluster =
          new Cluster(
              engine,
              HostPorts.system(states.resolve(nameOf(id))),
              ports.tasks(),
              config,
              () -> new HostFacts("bench", true, FREE_MEMORY_MIB),
              PromiseNetwork.NONE,
              Optional::empty,
              (_, line) -> System.out.println(line));
      cluster.start();
      clusters.add(cluster);
      int pid = Math.toIntExact(ProcessHandle.current().pid());
      HolderId holder =
          engine.leases().register(pid, Lifetime.PROCESS, HolderLabel.command("bench"));
      hosts.add(new Host(new Member(id, 1), config, engine, holder));
    }
    for (Cluster cluster : clusters) {
      cluster.awaitJoin();
    }
  }

  private static String nameOf(long hostId) {
    return "kvm" + hostId;
  }

  private void addGuests(int count) throws IOException, LeaseException {
    GuestStore.RecordWithArchive real = store.kept(store.records().getFirst().uuid()).orElseThrow();
    for (int i = 0; i < count; i++) {
      Host host = hosts.get(i % hosts.size());
      String name = host.acquire("/var/lib/libvirt/images/copy" + i + ".raw");
      // A guest can fail over only if its record has a lease for each disk of its definition.
      RecordedLease lease = new RecordedLease(name, real.record().guest().disks().getFirst(), 1);
      store.keep(copy(real.record(), "copy" + i, host.member(), lease), real.archive());
    }
  }

  private static GuestRecord copy(GuestRecord real, String name, Member host, RecordedLease lease) {
    Traits guest = real.guest();
    Run run = real.run();
    return new GuestRecord(
        new Traits(
            UUID.randomUUID(),
            name,
            guest.wantsRestart(),
            guest.definition(),
            guest.memory(),
            guest.disks(),
            guest.unleasedDisks(),
            guest.backingImages(),
            guest.formerDisks(),
            guest.identities(),
            guest.paths(),
            guest.hostBinding(),
            guest.unfitReason(),
            guest.digest()),
        new Run(
            nameOf(host.hostId()),
            nameOf(host.hostId()),
            host,
            run.watchdog(),
            run.fireTimeout(),
            RunId.ofPid(run.pid()),
            run.since(),
            run.disksSince(),
            run.paused(),
            run.end(),
            Optional.empty(),
            false),
        List.of(lease),
        List.of(),
        false,
        Optional.empty(),
        Optional.empty(),
        Home.PRESENT_HOST,
        Optional.empty());
  }

  private void offerForEver() throws IOException, InterruptedException {
    Verdicts verdicts =
        Verdicts.of(
            store.records().stream()
                .map(guest -> Verdicts.StartVerdict.on(guest, Optional.empty()))
                .toList());
    for (int turn = 0; ; turn++) {
      Member host = hosts.get(turn % hosts.size()).member();
      String name = nameOf(host.hostId());
      store.offer(
          new GuestStore.Offer(
              name,
              name,
              host,
              Instant.now(),
              new MemoryCapacity(FREE_MEMORY_MIB, List.of()),
              false,
              verdicts,
              store.keyIds(),
              Optional.empty(),
              List.of(),
              Bulletin.EMPTY));
      Thread.sleep(OFFER.dividedBy(hosts.size()));
    }
  }
}
