// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.bench;

import dev.leasehold.interop.SanlockDaemon;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * Measures the memory and processor time of both daemons at rest, and how long they take to start
 * and to join.
 */
final class SocketUsageBench {
  private final BenchFixture fixture;
  private final List<String> leasehold;
  private final Report report;
  private final SocketBench.Sizes sizes;
  private final int ioTimeout;

  SocketUsageBench(
      BenchFixture fixture,
      List<String> leasehold,
      Report report,
      SocketBench.Sizes sizes,
      int ioTimeout) {
    this.fixture = fixture;
    this.leasehold = leasehold;
    this.report = report;
    this.sizes = sizes;
    this.ioTimeout = ioTimeout;
  }

  /**
   * The results of one daemon. Times are in seconds, and resident memory is in MiB.
   *
   * @param cpuOne the processor time per renewal with one lockspace
   * @param cpuMany the processor time per renewal with many lockspaces
   */
  private record Found(
      double start,
      double idle,
      double joinOne,
      double cpuOne,
      double joinMany,
      double cpuMany,
      double spaces,
      double leases) {}

  void run() throws Exception {
    Found ours = measure("o", true);
    Found theirs = measure("c", false);
    report.line("");
    report.line("%-44s %12s %12s %8s", "Daemon", "ours", "C", "ours/C");
    row("start until the socket answers, s", ours.start, theirs.start);
    row("resident idle, MiB", ours.idle, theirs.idle);
    row("join 1 lockspace, s", ours.joinOne, theirs.joinOne);
    row("join " + sizes.lockspaces() + " at once, s", ours.joinMany, theirs.joinMany);
    row("cpu per renewal, 1 lockspace, us", ours.cpuOne * 1e6, theirs.cpuOne * 1e6);
    row("cpu per renewal, many lockspaces, us", ours.cpuMany * 1e6, theirs.cpuMany * 1e6);
    row("resident, many lockspaces, MiB", ours.spaces, theirs.spaces);
    row("resident, and " + sizes.leases() + " leases, MiB", ours.leases, theirs.leases);
    report.target("our daemon idle, MiB / 200", ours.idle / 200, 1.0);
    report.target("many joins at once / one join, ours", ours.joinMany / ours.joinOne, 1.2);
    report.target("memory with many lockspaces", ours.spaces / theirs.spaces, 0.7);
  }

  private void row(String what, double ours, double theirs) {
    report.line("%-44s %12.3f %12.3f %8.2f", what, ours, theirs, ours / theirs);
  }

  private SanlockDaemon start(String name, boolean our) throws Exception {
    return our
        ? fixture.daemon(SocketBench.command(leasehold, name + "-usage"))
        : fixture.daemon(name + "-usage");
  }

  private Found measure(String name, boolean our) throws Exception {
    if (our) {
      start(name + "-first", true).close(); // lets the launcher build, outside the measured time
    }
    long begin = System.nanoTime();
    SanlockDaemon daemon = start(name, our);
    double started = (System.nanoTime() - begin) / 1e9;
    CClient client = fixture.client(daemon);
    double idle = resident(daemon);

    Path one = fixture.namedLockspace(name + "one", ioTimeout);
    String space = name + "one";
    double joinOne = client.call("join %s 1 %s %d".formatted(space, one, ioTimeout))[0] / 1e9;
    double cpuOne = cpuPerRenewal(client, daemon, 1);

    Path dir = one.resolveSibling(name + "many");
    for (int i = 0; i < sizes.lockspaces(); i++) {
      fixture.namedLockspace(name + "many/many" + i, ioTimeout);
    }
    double joinMany =
        client.call("joins %d many 1 %s %d".formatted(sizes.lockspaces(), dir, ioTimeout))[0] / 1e9;
    double cpuMany = cpuPerRenewal(client, daemon, sizes.lockspaces() + 1);
    double spaces = resident(daemon);

    Path holding = fixture.lockspace(name + "holding", ioTimeout);
    client.call("join %s 1 %s %d".formatted(BenchFixture.SPACE, holding, ioTimeout));
    client.call("register");
    List<Path> leases = new ArrayList<>();
    for (int i = 0; i < sizes.leases(); i++) {
      leases.add(fixture.lease(name + "u" + i, BenchFixture.ALL_HOSTS));
    }
    client.call("hold " + BenchFixture.SPACE + BenchFixture.arguments(leases));
    double held = resident(daemon);
    client.close();
    daemon.crash();
    return new Found(started, idle, joinOne, cpuOne, joinMany, cpuMany, spaces, held);
  }

  private double cpuPerRenewal(CClient client, SanlockDaemon daemon, int lockspaces)
      throws Exception {
    long pid = daemon.process().pid();
    long before = client.call("cpu " + pid)[0];
    Thread.sleep(sizes.seconds() * 1000L); // the period of the measurement
    long used = client.call("cpu " + pid)[0] - before;
    double renewals = sizes.seconds() / (2.0 * ioTimeout); // docs/spec/algorithms.md 1.1
    return used / 1e9 / (lockspaces * renewals);
  }

  /** Returns the resident memory in MiB of the daemon and its children, such as the guard. */
  private static double resident(SanlockDaemon daemon) {
    double sum = resident(daemon.process().pid());
    for (ProcessHandle child : daemon.process().descendants().toList()) {
      sum += resident(child.pid());
    }
    return sum;
  }

  private static double resident(long pid) {
    Path status = Path.of("/proc/" + pid + "/status");
    try {
      return Files.readAllLines(status).stream()
          .filter(line -> line.startsWith("VmRSS:"))
          .mapToDouble(line -> Long.parseLong(line.replaceAll("[^0-9]", "")) / 1024.0)
          .sum();
    } catch (IOException e) {
      return 0; // A child has exited meanwhile.
    }
  }
}
