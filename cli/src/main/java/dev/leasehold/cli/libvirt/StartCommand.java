// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cli.local.Audited;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.placement.Placement;
import dev.leasehold.ha.placement.Terms;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.Request;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code leasehold start GUEST [HOST]}: starts a stopped or lost guest on any host. */
@Command(
    name = "start",
    header = "start a guest that is stopped or lost, on any host",
    description =
        """
        Starts a guest that provably runs nowhere, with the checks of a failover, even
        if it has no HA or its host is down. Without HOST, it starts on its last host,
        or else where a failover would put it. A guest with local disks starts only on
        the host that defines it. Needs root and a cluster.
        """,
    footer =
        """
          leasehold start web1 kvm2
              Starts web1 on kvm2.
        """)
public final class StartCommand extends Subcommand implements Audited {
  @Option(
      names = "--ignore-rules",
      description = "Allow a guest to break a rule to stay together or apart.")
  boolean ignoresRules;

  @Parameters(index = "0", paramLabel = "GUEST")
  String guest = "";

  @Parameters(index = "1", arity = "0..1", paramLabel = "HOST")
  Optional<String> target = Optional.empty();

  @Override
  public List<String> namedGuests() {
    return List.of(guest);
  }

  @Override
  public int run(Terminal terminal) throws Failure {
    return Requester.run("leasehold start", terminal, this::start);
  }

  private int start(Requester host) throws IOException, Failure {
    Optional<LocalGuest> local = host.localGuest(guest, target);
    if (local.isPresent()) {
      return startOn(host, local.get().uuid(), local.get().host());
    }
    Optional<UUID> process = host.processCalled(guest);
    if (process.isPresent()) {
      return startActive(host, process.get(), host.machine().name());
    }
    GuestRecord record = host.requireRecord(guest);
    if (host.runs(record)) {
      return startActive(host, record.uuid(), record.run().host());
    }
    String chosen = target.isPresent() ? target.get() : choose(record, host.facts());
    return startOn(host, record.uuid(), chosen);
  }

  /** Leaves the answer to the host of an active guest, because a stop may be pending there. */
  private int startActive(Requester host, UUID uuid, String where) throws IOException, Failure {
    if (target.isPresent() && !target.get().equalsIgnoreCase(where)) {
      host.printLine("guest %s is active on %s already".formatted(guest, where));
      return host.exitCode(false);
    }
    return startOn(host, uuid, where);
  }

  private int startOn(Requester host, UUID uuid, String where) throws IOException, Failure {
    Set<Request.Flag> flags = ignoresRules ? Set.of(Request.Flag.IGNORE_RULES) : Set.of();
    return host.ask(host.daemonOf(where), Request.Kind.START, uuid, Optional.empty(), flags);
  }

  private String choose(GuestRecord record, FailoverFacts facts) throws Failure {
    Terms terms = new Terms(Terms.Way.START, ignoresRules, false);
    Placement.Choice choice = new Placement(facts).choose(record, terms, _ -> true);
    if (choice.target().isEmpty()) {
      throw new Failure(
          ExitCode.NO,
          "no host can start guest %s: %s"
              .formatted(
                  record.guest().name(),
                  Printable.line(choice.obstacle().orElseThrow().message())));
    }
    return choice.target().get().host();
  }
}
