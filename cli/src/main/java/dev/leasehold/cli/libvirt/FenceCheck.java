// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.cluster.host.WitnessAddresses;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.cluster.store.LockspaceSnapshot;
import dev.leasehold.console.command.ConfiguredCommand;
import dev.leasehold.lease.Member;
import dev.leasehold.lease.Timing;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.HostName;
import dev.leasehold.linux.Threads;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;

/**
 * The part of {@code leasehold check} that tries power fencing without cutting any power. It asks
 * the fence agent for the power state of each other host, and pings that host. Blocks on the
 * storage and on the agent.
 */
final class FenceCheck {
  private static final int AGENT_SECONDS = 30;
  private static final Duration PING_TIMEOUT = Duration.ofSeconds(2);

  /** The most hosts that are asked, because whoever can write to the lockspace can fill it. */
  private static final int MAX_HOSTS = 64;

  private FenceCheck() {}

  /**
   * Checks the hosts that {@code fence_command} may fence. Returns nothing without that command,
   * and for other users than root, who can neither read its password nor send a ping.
   *
   * @param isOtherLiveHost whether a member is alive, and is not this host
   */
  static List<CheckResult> of(
      LeaseStore store, LeaseholdConfig config, Predicate<Member> isOtherLiveHost) {
    if (config.fenceCommand().isEmpty() || Account.current().uid() != 0) {
      return List.of();
    }
    Optional<String> question = FenceAgent.statusCommand(config.fenceCommand().get());
    List<CheckResult> found = new ArrayList<>();
    if (question.isEmpty()) {
      found.add(
          Topic.FAILOVER.ok(
              "fence_command was not tried: only a single agent of the package fence-agents, with"
                  + " --action=off and without special characters, can safely be asked"));
    }
    List<CompletableFuture<List<CheckResult>>> hosts =
        members(store).stream()
            .filter(it -> isOtherLiveHost.test(new Member(it.ownerId(), it.ownerGeneration())))
            .filter(it -> !HostNames.isRun(it.resourceName().toString()))
            .filter(it -> config.unfenced(List.of(it.resourceName()), HostName.current()).isEmpty())
            .limit(MAX_HOSTS)
            .map(it -> Threads.supply("leasehold-fence-check", () -> ofHost(store, it, question)))
            .toList();
    hosts.forEach(host -> found.addAll(host.join()));
    return List.copyOf(found);
  }

  private static List<LeaderRecord> members(LeaseStore store) {
    try {
      return store.lockspace().map(LockspaceSnapshot::members).orElse(List.of());
    } catch (LeaseException e) {
      return List.of(); // Another check reports a lockspace that cannot be read.
    }
  }

  private static List<CheckResult> ofHost(
      LeaseStore store, LeaderRecord lease, Optional<String> question) {
    String host = HostNames.displayName(lease.resourceName());
    List<String> addresses = addressesOf(store, lease);
    boolean answersPing = WitnessAddresses.ping(addresses, PING_TIMEOUT);
    List<CheckResult> found = new ArrayList<>();
    question.ifPresent(it -> found.add(askAgent(it, lease.ownerId(), host, answersPing)));
    if (!answersPing && !addresses.isEmpty()) {
      found.add(
          Topic.FAILOVER.warning(
              "host %s answers no ping, so it would be fenced only after %d s"
                  .formatted(host, Timing.maxPause(lease.ioTimeout()).toSeconds()),
              "let ICMP echo requests pass between the hosts"));
    }
    return found;
  }

  private static List<String> addressesOf(LeaseStore store, LeaderRecord lease) {
    try {
      return HostRecord.readFor(store.records(), lease)
          .map(it -> it.facts().addresses())
          .orElse(List.of());
    } catch (IOException e) {
      return List.of(); // The daemon reports records that cannot be read.
    }
  }

  private static CheckResult askAgent(
      String question, long hostId, String host, boolean answersPing) {
    String unit = "leasehold-power-%d-%d".formatted(ProcessHandle.current().pid(), hostId);
    try (ConfiguredCommand agent =
        new ConfiguredCommand(unit, question, Map.of("LEASEHOLD_HOST", host))) {
      return judge(host, agent.run(AGENT_SECONDS, () -> false), answersPing);
    } catch (IOException e) {
      return cannotAsk(host, Reason.of(e));
    }
  }

  /** The agent's output is not quoted, because it may contain a secret. */
  static CheckResult judge(String host, ConfiguredCommand.Result answer, boolean answersPing) {
    if (answer.succeeded() && answer.output().equals("Status: ON")) {
      return Topic.FAILOVER.ok("the fence agent says that host " + host + " is on");
    }
    if (!answer.output().equals("Status: OFF")) {
      return cannotAsk(
          host, answer.code().map(it -> "exit code " + it).orElse("no answer in time"));
    }
    return answersPing
        ? Topic.FAILOVER.unsafe(
            ("the fence agent says that host %s is off, but that host answers a ping; a fence would"
                    + " free its disks while its guests write")
                .formatted(host),
            "correct the address or the plug in fence_command, which leads to another machine")
        : Topic.FAILOVER.warning(
            "the fence agent says that host " + host + " is off",
            "if that host is running, correct the address or the plug in fence_command");
  }

  private static CheckResult cannotAsk(String host, String cause) {
    return Topic.FAILOVER.warning(
        "the fence agent cannot read the power state of host %s (%s), so fencing it may fail"
            .formatted(host, cause),
        ("check its address, user and password: run the agent by hand with LEASEHOLD_HOST=%s, and"
                + " with --action=status instead of off")
            .formatted(host));
  }
}
