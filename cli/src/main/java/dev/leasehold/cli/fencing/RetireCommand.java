// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.fencing;

import dev.leasehold.cli.cluster.Configuration;
import dev.leasehold.cli.cluster.GuestStores;
import dev.leasehold.cli.local.Audited;
import dev.leasehold.cli.local.DaemonInquiry;
import dev.leasehold.cli.local.VisibleEffect;
import dev.leasehold.cli.view.View;
import dev.leasehold.cluster.Heartbeat;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.Liveness;
import dev.leasehold.cluster.RetiredHosts;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.Subcommand;
import dev.leasehold.console.disk.LeaseDirectories;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.ha.maintenance.Retirement;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.report.Report;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code leasehold retire HOST}: removes a host from the cluster for good. */
@Command(
    name = "retire",
    header = "remove a host from the cluster for good",
    description =
        """
        Run this as root on another host, after HOST was drained and shut down. The
        cluster then no longer lists HOST, and no longer warns that it is offline. If
        HOST has died instead, the command first frees its leases, as "leasehold
        fenced" does.

        The command refuses while HOST is alive, and while it is the last host of some
        guest. If the daemon of a retired host is started again, that host joins as
        usual.
        """,
    footer =
        """
          leasehold retire kvm2
              Removes kvm2, which is powered off.
        """)
public final class RetireCommand extends Subcommand implements Audited {
  private static final String OWN_SSH_KEYS =
      "The hosts now remove its ssh key for migrations. If you have given it other logins, remove"
          + " them from /root/.ssh/authorized_keys on each host, before you change the key.\n";

  @Option(names = "--lease-dir", paramLabel = "DIR", description = LeaseDirectories.OPTION_HELP)
  Optional<String> leaseDir = Optional.empty();

  @Option(
      names = "--force",
      description =
          "Retire HOST although it is the last host of stopped guests. They stay down, and"
              + " \"leasehold guests GUEST --xml\" still prints their definitions.")
  boolean force;

  @Option(
      names = "--yes",
      description = "If HOST has died, do not ask whether it is powered off. For scripts.")
  boolean isUnasked;

  @Parameters(index = "0", paramLabel = "HOST")
  String hostName = "";

  @Override
  public int run(Terminal terminal) throws Failure {
    LeaseDirectory directory = LeaseDirectories.withHosts(leaseDir, DaemonInquiry::uses);
    try {
      // Fencing changes the delta leases, so everything is read and checked again after it.
      List<SeenHost> fenced = List.of();
      do {
        fenced = retire(directory, hostName, fenced, terminal);
      } while (!fenced.isEmpty());
      VisibleEffect.await(directory.path(), report -> isForgotten(hostName, report), terminal);
    } catch (IOException e) {
      throw GuestStores.failure(
          e,
          "the records of host %s in %s: %s%nRun this again as root, with the storage mounted."
              .formatted(Printable.line(hostName), directory.displayPath(), Reason.of(e)));
    }
    return ExitCode.OK.number();
  }

  /**
   * Retires the host, or fences it if it has died.
   *
   * @param fenced the result of an earlier call
   * @return the host ids of the host if it has only been fenced; empty if it is retired
   */
  private List<SeenHost> retire(
      LeaseDirectory directory, String name, List<SeenHost> fenced, Terminal terminal)
      throws Failure, IOException {
    View view = FencedCommand.readHosts(directory, terminal);
    List<SeenHost> slots = slotsOf(name, view, fenced);
    GuestStore store = GuestStores.writable(directory.path(), Configuration.readUsual().config());
    Retirement retirement = retirement(name, store, view);
    boolean lives = slots.stream().anyMatch(RetireCommand::isAlive);
    requireRetirable(name, slots, retirement, force);
    Optional<SeenHost> held = slots.stream().filter(slot -> !isGone(slot) && !lives).findFirst();
    if (held.isPresent()) {
      boolean hasProgressed = fenced.isEmpty() || countHeld(slots) < countHeld(fenced);
      requireFenceable(name, held.get(), hasProgressed);
      String operand = operandToFence(name, heldHostIds(slots), isUnasked);
      FencedCommand.fence(view, operand, isUnasked, terminal);
      return slots;
    }
    retirement.execute(store);
    for (SeenHost slot : slots.stream().filter(RetireCommand::isGone).toList()) {
      RetiredHosts.mark(directory.store().records(), slot.member());
    }
    report(Printable.line(name), lives, terminal);
    return List.of();
  }

  /** Whether a host id has been given up, or is fenced. */
  private static boolean isGone(SeenHost slot) {
    return slot.liveness() == Liveness.LEFT
        || slot.age().heartbeat().mark() == Heartbeat.Mark.FENCED;
  }

  private static boolean isAlive(SeenHost slot) {
    return slot.liveness() == Liveness.ALIVE;
  }

  private static boolean isForgotten(String name, Report report) {
    return report.offline().stream().noneMatch(host -> host.name().equalsIgnoreCase(name));
  }

  private static long countHeld(List<SeenHost> slots) {
    return slots.stream().filter(slot -> !isGone(slot)).count();
  }

  /** The host ids that daemons of the host still have. */
  private static List<Long> heldHostIds(List<SeenHost> slots) {
    return slots.stream()
        .filter(slot -> !isGone(slot) && !HostNames.isRun(slot.signed()))
        .map(SeenHost::hostId)
        .toList();
  }

  /**
   * Names the host for {@link FencedCommand}. A virtual machine leaves a host id behind at each
   * power cut, and its name is then ambiguous, so those host ids are fenced one after the other.
   *
   * @throws Failure if there are several host ids and nobody confirms each of them, because a host
   *     id may belong to another machine of that name, which still has power
   */
  static String operandToFence(String name, List<Long> hostIds, boolean isUnasked) throws Failure {
    if (hostIds.size() <= 1) {
      return name;
    }
    if (isUnasked) {
      throw new Failure(
          ExitCode.LEASE_BUSY,
          ("the name %s has the host ids %s, which may be different machines, so nothing was"
               + " changed%nRun this without --yes, to confirm for each host id that its power is"
               + " off.")
              .formatted(
                  Printable.line(name),
                  hostIds.stream().map(String::valueOf).collect(Collectors.joining(", "))));
    }
    return hostIds.getFirst().toString();
  }

  /**
   * Finds the host ids of a host, which has several after resets and with {@code leasehold run}.
   * Fencing replaces the host's name in its delta lease, but not in its host record.
   */
  private static List<SeenHost> slotsOf(String name, View view, List<SeenHost> fenced)
      throws Failure, IOException {
    Records records = view.directory().store().records();
    List<Long> ids = new ArrayList<>();
    for (SeenHost host : view.hosts(true)) {
      if (host.name().equalsIgnoreCase(name)
          || fenced.stream().anyMatch(it -> it.member().equals(host.member()))
          || HostRecord.read(records, host.hostId())
              .filter(it -> it.member().equals(host.member()) && it.name().equalsIgnoreCase(name))
              .isPresent()) {
        ids.add(host.hostId());
      }
    }
    view.observe(host -> ids.contains(host.hostId()));
    return view.hosts(true).stream().filter(host -> ids.contains(host.hostId())).toList();
  }

  private static Retirement retirement(String name, GuestStore store, View view)
      throws IOException, Failure {
    if (!store.hasRecords()) {
      return Retirement.NOTHING;
    }
    List<GuestStore.Offer> offers = store.offers();
    List<Member> members =
        offers.stream()
            .filter(it -> it.host().equalsIgnoreCase(name))
            .map(GuestStore.Offer::member)
            .toList();
    view.observe(host -> members.contains(host.member()));
    List<Member> alive =
        view.hosts().stream().filter(RetireCommand::isAlive).map(SeenHost::member).toList();
    return Retirement.of(name, offers, store.records(), alive::contains);
  }

  private static void requireRetirable(
      String name, List<SeenHost> slots, Retirement retirement, boolean force) throws Failure {
    String host = Printable.line(name);
    if (slots.isEmpty() && retirement.machines().isEmpty()) {
      throw new Failure(
          ExitCode.NO_INPUT,
          "the cluster has no host %s, or it is retired already%n\"leasehold status --all\" lists the hosts."
              .formatted(host));
    }
    if (slots.stream().anyMatch(RetireCommand::isAlive) && retirement.machines().isEmpty()) {
      throw new Failure(
          ExitCode.LEASE_BUSY,
          ("host %s is alive, so nothing was changed%nOn that host, run \"leasehold drain\" and"
                  + " shut it down. Then run this on another host.%s")
              .formatted(
                  host,
                  countHeld(slots) > slots.stream().filter(RetireCommand::isAlive).count()
                      ? "\n"
                          + "Its former host id need not be retired: it is not listed once its"
                          + " leases are free."
                      : ""));
    }
    if (!retirement.guests().isEmpty() && !(force && retirement.areAllStopped())) {
      StringBuilder list = new StringBuilder();
      for (GuestRecord guest : retirement.guests()) {
        String state = state(guest.wantsFailover(), guest.run().end());
        list.append("\n  %s  %s".formatted(Printable.line(guest.guest().name()), state));
      }
      throw new Failure(
          ExitCode.NO,
          ("host %s is not retired, because it is the last host of these guests:%s%n\"leasehold"
                  + " status\" says what a failover waits for. To bring any other guest here:"
                  + " leasehold migrate GUEST. To leave these guests down, run \"leasehold stop"
                  + " GUEST\" for each that is not stopped, and then: leasehold retire %s --force")
              .formatted(host, list, ShellWord.of(name)));
    }
  }

  /** Describes a guest whose last host is to be retired. */
  static String state(boolean wantsFailover, GuestRecord.End end) {
    if (wantsFailover) {
      return "waits for its failover";
    }
    return switch (end) {
      case ON_PURPOSE, HOST_SHUTDOWN, DRAINED -> "is stopped";
      case NONE, STORE_LOST, CRASHED -> "was not shut down, and does not fail over";
      case MIGRATED, UNKNOWN -> "has ended there, and does not fail over";
    };
  }

  private static void requireFenceable(String name, SeenHost held, boolean mayFence)
      throws Failure {
    if (!mayFence || !held.name().equalsIgnoreCase(name)) {
      throw new Failure(
          ExitCode.LEASE_BUSY,
          "host %s still has the host id %d%nIf its power is off, run \"leasehold fenced %2$d\", and then this command again."
              .formatted(Printable.line(name), held.hostId()));
    }
  }

  private static void report(String name, boolean hasSuccessor, Terminal terminal) {
    terminal.print(
        hasSuccessor
            ? "The earlier installation of host %s is retired. The present one stays.\n"
                .formatted(name)
            : "Host %s is retired. Take the shared storage away from it, so that it cannot join again.\n"
                .formatted(name));
    if (ClusterKey.exists(ClusterKey.FILE)) {
      terminal.print(
          ("Its disk still has the cluster key, which gives root on all hosts to whoever can also"
                  + " write to the storage.\nErase %s there. If you cannot, change the key:"
                  + " leasehold key new --stolen\n"
                  + OWN_SSH_KEYS)
              .formatted(ClusterKey.storedIn(ClusterKey.FILE)));
    }
  }
}
