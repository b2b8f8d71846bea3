// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.TakeOver;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.lease.LostOwner;
import dev.leasehold.libvirt.leases.LossProgram;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.StoreText;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Builds the fields and the sentences of events. */
public final class Facts {

  /** The fields of a problem that its events have. */
  private static final List<Field> RECORDED =
      List.of(
          Field.GUEST,
          Field.HOST,
          Field.HOST_ID,
          Field.FILE,
          Field.STORE,
          Field.SERVICE,
          Field.SETTINGS,
          Field.VALUE,
          Field.PID,
          Field.HALT,
          Field.STORAGE,
          Field.REPORTED_BY,
          Field.SINCE);

  private Facts() {}

  static String text(Enum<?> constant) {
    return constant.name().toLowerCase(Locale.ROOT);
  }

  /** Returns the facts that say which problem an event is about. */
  static Map<String, Object> of(Problem problem) {
    Map<String, Object> facts = new LinkedHashMap<>();
    for (Field field : RECORDED) {
      String value = problem.get(field);
      if ((field == Field.PID || field == Field.HOST_ID) && value.matches("[0-9]{1,18}")) {
        facts.put(text(field), Long.valueOf(value));
      } else if (!value.isEmpty()) {
        facts.put(text(field), value);
      }
    }
    return facts;
  }

  /**
   * Returns the problem, or the cause of the incident, that an event is about; empty if this
   * version does not know its kind.
   */
  static Optional<Problem> problem(DaemonEvent event) {
    Map<Field, String> fields = new EnumMap<>(Field.class);
    RECORDED.forEach(field -> fields.put(field, event.fact(text(field))));
    fields.values().removeIf(String::isEmpty);
    fields.put(Field.LOCKSPACE, event.lockspace());
    Severity severity =
        Stream.of(Severity.values())
            .filter(it -> text(it).equals(event.fact(DaemonEvent.SEVERITY)))
            .findFirst()
            .orElse(Severity.WARNING);
    return Stream.of(ProblemKind.values())
        .filter(kind -> kind.text().equals(event.topic()))
        .findFirst()
        .map(kind -> new Problem(kind, severity, fields));
  }

  /** Returns a problem with only those fields that say what it is about. */
  static Problem identity(Problem problem) {
    Map<Field, String> fields = new HashMap<>(problem.fields());
    fields
        .keySet()
        .removeIf(it -> it == Field.SINCE || (it != Field.LOCKSPACE && !RECORDED.contains(it)));
    return new Problem(problem.kind(), problem.severity(), fields);
  }

  /** Adds a lockspace to a problem, unless it is that of the lease store. */
  static Problem in(Name lockspace, Problem problem) {
    return StoreAddress.isStore(lockspace.toString())
        ? problem
        : problem.with(Field.LOCKSPACE, lockspace);
  }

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
    String name = hostName(from).orElse("");
    facts.putAll(host(from.leader().ownerId(), from.leader().ownerGeneration(), name));
    facts.putAll(holder(takeOver.pid(), takeOver.label()));
    return facts;
  }

  /** For example {@code disk /srv/a.qcow2 taken from host kvm2 (host id 2) for guest web1 …}. */
  static String message(TakeOver takeOver) {
    LostOwner from = takeOver.from();
    String host =
        hostName(from).map(name -> name + " ").orElse("")
            + "(host id "
            + from.leader().ownerId()
            + ")";
    String label = takeOver.label().describe();
    String us = (label.isEmpty() ? "" : label + ", ") + "pid " + takeOver.pid();
    return "%s taken from host %s, which %s, for %s"
        .formatted(takeOver.lease().described(), host, fate(from), us);
  }

  /** The name of a lease's former owner; empty if the mark of a fencing has replaced it. */
  private static Optional<String> hostName(LostOwner owner) {
    return owner.name().filter(it -> HostNames.fencer(it).isEmpty()).map(HostNames::displayName);
  }

  private static String fate(LostOwner owner) {
    Optional<String> fencer = owner.name().flatMap(HostNames::fencer);
    if (fencer.isPresent()) {
      return "was confirmed as fenced on " + fencer.get();
    }
    return switch (owner.end()) {
      case DEAD -> "is down";
      case LEFT -> "has left without releasing it";
      case JOINED_ANEW -> "has rejoined since";
    };
  }
}
