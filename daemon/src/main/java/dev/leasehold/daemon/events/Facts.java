// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.engine.HostView;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.TakeOver;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.spi.LateWriter;
import dev.leasehold.lease.LostOwner;
import dev.leasehold.libvirt.leases.LossProgram;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.StoreText;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Builds the fields and the sentences of events. */
public final class Facts {

  private Facts() {}

  static Map<String, Object> holder(int pid, HolderLabel label) {
    Map<String, Object> facts = new LinkedHashMap<>();
    facts.put("pid", pid);
    if (!label.describe().isEmpty()) {
      facts.put("holder", label.describe());
    }
    return facts;
  }

  /**
   * What is done to a process whose leases are lost, as in {@code guest web1 is being powered off}.
   *
   * @param action the signal or the program, as the engine reports it
   */
  static String message(HolderSnapshot holder, String action) {
    String name = holder.label().describe();
    String pid = "process " + holder.process().pid();
    String who = holder.label().guest() ? name : pid + (name.isEmpty() ? "" : " (" + name + ")");
    String what =
        switch (action) {
          case "SIGTERM" -> "is told to end";
          case "SIGKILL" -> "is killed";
          default ->
              holder.killPath().map(LossProgram::describe).orElse("is told to end by a program");
        };
    return who + " " + what + ", because its leases are lost";
  }

  static Map<String, Object> lateWriter(LateWriter writer) {
    Map<String, Object> facts = new LinkedHashMap<>();
    facts.put("pid", writer.pid());
    if (!writer.where().isEmpty()) {
      facts.put("storage", writer.where());
    }
    return facts;
  }

  /**
   * Says whose writes may still land, where, and what follows from that.
   *
   * @param reset the time of day at which the watchdog resets this host; empty without a watchdog
   */
  public static String message(LateWriter writer, Optional<String> reset) {
    Problem problem = problem(writer);
    return reset
        .map(at -> ProblemText.lateWritesUntilReset(problem, at))
        .orElseGet(() -> ProblemText.sentence(problem));
  }

  /** Describes a stopped holder whose writes may still reach the storage. */
  public static Problem problem(LateWriter writer) {
    return ProblemKind.LATE_WRITES
        .problem()
        .with(Field.HOLDER, writer.who())
        .with(Field.PID, writer.pid())
        .with(Field.STORAGE, writer.where());
  }

  static Map<String, Object> host(HostView host) {
    return host(host.hostId(), host.generation(), HostNames.displayName(host.ownerName()));
  }

  /** For example {@code host kvm2 (host id 2)}. */
  static String name(HostView host) {
    return "host " + HostNames.displayName(host.ownerName()) + " (host id " + host.hostId() + ")";
  }

  static Map<String, Object> host(long hostId, long generation, String name) {
    Map<String, Object> facts = new LinkedHashMap<>();
    facts.put("host_id", hostId);
    facts.put("generation", generation);
    if (!name.isEmpty()) {
      facts.put("host", name);
    }
    return facts;
  }

  /** The lease, its file, and the disk that it protects where that is known. */
  static Map<String, Object> lease(LeaseRequest lease) {
    Map<String, Object> facts = new LinkedHashMap<>();
    facts.put("lease", lease.where().id().resource().toString());
    Stream<String> files = lease.where().disks().stream().map(it -> place(it.path(), it.offset()));
    facts.put("file", files.collect(Collectors.joining(", ")));
    lease.diskPath().ifPresent(path -> facts.put("disk", path));
    return facts;
  }

  /** Names a lockspace for people: a lease store by its path, and any other by its file. */
  static String store(LockspaceSpec lockspace) {
    return place(StoreText.path(lockspace.name().toString(), lockspace.path()), lockspace.offset());
  }

  static String place(String path, long offset) {
    return offset == 0 ? path : path + ":" + Long.toUnsignedString(offset);
  }

  static Map<String, Object> takeOver(TakeOver takeOver) {
    LostOwner from = takeOver.from();
    Map<String, Object> facts = lease(takeOver.lease());
    String name = from.name().map(HostNames::displayName).orElse("");
    facts.putAll(host(from.leader().ownerId(), from.leader().ownerGeneration(), name));
    facts.putAll(holder(takeOver.pid(), takeOver.label()));
    return facts;
  }

  /** For example {@code disk /srv/a.qcow2 taken from host kvm2 (host id 2) for guest web1 …}. */
  static String message(TakeOver takeOver) {
    LostOwner from = takeOver.from();
    String host =
        from.name().map(name -> HostNames.displayName(name) + " ").orElse("")
            + "(host id "
            + from.leader().ownerId()
            + ")";
    String end =
        switch (from.end()) {
          case DEAD -> "is dead";
          case LEFT -> "has left without releasing it";
          case JOINED_ANEW -> "has rejoined since";
        };
    String label = takeOver.label().describe();
    String us = (label.isEmpty() ? "" : label + ", ") + "pid " + takeOver.pid();
    return "%s taken from host %s, which %s, for %s"
        .formatted(takeOver.lease().described(), host, end, us);
  }
}
