// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.lockspace;

import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.outage.OutagePolicy;
import dev.leasehold.engine.outage.OutagePort;
import dev.leasehold.engine.outage.PromiseMessage;
import dev.leasehold.engine.outage.PromiseMessage.Question;
import dev.leasehold.engine.outage.SplitNotes;
import dev.leasehold.engine.outage.SplitNotes.StaleRecord;
import dev.leasehold.engine.outage.WitnessNotes;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.fake.Fault;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** A {@link Lab} in Leasehold's format, whose physical hosts have a network and keep notes. */
final class WitnessLab {
  static final Name SECOND_NAME = Name.of("LS2");
  static final String SECOND_PATH = "/srv/second/__LIBVIRT__DISKS__";

  interface Body {
    void run(WitnessLab site) throws Exception;
  }

  final Lab lab;

  /** The daemons that cannot reach any storage. */
  final Set<String> away = new HashSet<>();

  /** The machines whose own disks are full. */
  final Set<String> full = new HashSet<>();

  /** The machines that lack the cluster key, and so neither ask nor answer. */
  final Set<String> withoutKey = new HashSet<>();

  Duration tolerance = Duration.ofMinutes(15);
  Duration isolation = Duration.ZERO;

  private final List<TestHost> all = new ArrayList<>();
  private final List<TestHost> running = new ArrayList<>();
  private final Map<String, WitnessNotes> notes = new HashMap<>();

  private WitnessLab(Lab lab) {
    this.lab = lab;
    lab.storage.create(SECOND_PATH, Lab.area(SECOND_NAME, 1));
    for (String path : List.of(Lab.PATH, SECOND_PATH)) {
      MemorySegment area = MemorySegment.ofArray(lab.storage.content(path));
      for (long hostId = 1; hostId <= Geometry.SECTOR_512.maxHosts(); hostId++) {
        long at = Geometry.SECTOR_512.deltaOffset(hostId);
        LeaderRecord.decode(area, at).inLeaseholdFormat(Optional.empty()).encode(area, at);
      }
    }
    lab.storage.faults(op -> away.contains(op.host()) ? Fault.EIO : Fault.NONE);
  }

  static void run(Body body) {
    Lab.run(lab -> {
      WitnessLab site = new WitnessLab(lab);
      try {
        body.run(site);
      } finally {
        lab.storage.heal();
        site.all.forEach(TestHost::end);
      }
    });
  }

  /** Starts a daemon on the machine that the first letter of its name stands for. */
  TestHost daemon(String name) {
    String machine = name.substring(0, 1);
    TestHost host = new TestHost(lab, name, EngineConfig.of(Name.ofOwner(machine)));
    host.clock.isBareMetal();
    host.lockspaces.outages().use(Lab.NAME, Lab.PATH, new Port(host, machine, Lab.NAME));
    host.lockspaces.outages().use(SECOND_NAME, SECOND_PATH, new Port(host, machine, SECOND_NAME));
    all.add(host);
    running.add(host);
    return host;
  }

  /** Starts a daemon that asks the other hosts for their renewals. */
  TestHost splitWatcher(String name) {
    TestHost host = daemon(name);
    host.lockspaces.outages().detectSplits(_ -> Optional.of(new NoSplitNotes()));
    return host;
  }

  /** Starts a daemon, and joins the first lockspace. */
  TestHost member(String name, long hostId, int ioTimeout) throws LeaseException {
    TestHost host = daemon(name);
    host.join(hostId, ioTimeout);
    return host;
  }

  /** From now on the daemon reaches neither the storage, the network nor its notes. */
  void kill(TestHost host) {
    running.remove(host);
    away.add(host.name);
  }

  /** Kills a daemon, and starts one that resumes its delta lease in the background. */
  TestHost restart(TestHost old, String name) {
    Resumption.Joined noted = old.lockspaces.resumption(_ -> true).getFirst();
    kill(old);
    TestHost host = daemon(name);
    JoinOptions.Former former = new JoinOptions.Former(new ProcessId(4711, 1), noted);
    beginJoin(host, noted.spec().hostId(), noted.options().resumingFrom(former));
    return host;
  }

  void beginJoin(TestHost host, long hostId, JoinOptions options) {
    lab.time.start("join", () -> TestHost.codeOf(() -> host.join(hostId, options)));
  }

  static HostState stateOf(long hostId, TestHost observer) {
    return observer.membership().table().view(hostId, observer.clock.bootNanos()).state();
  }

  private static final class NoSplitNotes implements SplitNotes {
    @Override
    public Set<StaleRecord> load() {
      return Set.of();
    }

    @Override
    public void save(Set<StaleRecord> records) {}
  }

  private final class Port implements OutagePort {
    private final TestHost own;
    private final String machine;
    private final Name lockspace;

    Port(TestHost own, String machine, Name lockspace) {
      this.own = own;
      this.machine = machine;
      this.lockspace = lockspace;
    }

    @Override
    public Optional<OutagePolicy> policy() {
      return Optional.of(new OutagePolicy(Optional.empty(), tolerance, false, isolation));
    }

    @Override
    public void send(Question question) {
      broadcast(question);
    }

    @Override
    public void sendRenewalQuestion(PromiseMessage.RenewalQuestion question) {
      broadcast(question);
    }

    private void broadcast(PromiseMessage question) {
      for (TestHost other : List.copyOf(running)) {
        boolean haveKey =
            !withoutKey.contains(machine) && !withoutKey.contains(other.name.substring(0, 1));
        if (haveKey && running.contains(own) && !other.equals(own)) {
          other
              .lockspaces
              .outages()
              .receive(lockspace, question)
              .ifPresent(answer -> own.lockspaces.outages().receive(lockspace, answer));
        }
      }
    }

    @Override
    public Optional<WitnessNotes> loadNotes() {
      return Optional.ofNullable(notes.get(machine + lockspace));
    }

    @Override
    public void saveNotes(WitnessNotes saved) throws IOException {
      if (full.contains(machine) || !running.contains(own)) {
        throw new IOException("the notes cannot be written");
      }
      notes.put(machine + lockspace, saved);
    }
  }
}
