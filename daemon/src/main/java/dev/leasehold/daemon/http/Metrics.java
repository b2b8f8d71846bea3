// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.console.Printable;
import dev.leasehold.daemon.files.DaemonEvent;
import dev.leasehold.daemon.files.EventName;
import dev.leasehold.daemon.status.DaemonView;
import dev.leasehold.engine.EngineSnapshot;
import dev.leasehold.engine.LeaseListener;
import dev.leasehold.engine.LockspaceState;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.RenewalRecord;
import dev.leasehold.engine.resource.AcquireRequest;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.Refusal;
import dev.leasehold.ha.rules.GuestState;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.linux.io.IoCounts;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.Report;
import dev.leasehold.report.verdict.SeenHost;
import io.prometheus.metrics.core.metrics.Counter;
import io.prometheus.metrics.core.metrics.CounterWithCallback;
import io.prometheus.metrics.core.metrics.Gauge;
import io.prometheus.metrics.core.metrics.Histogram;
import io.prometheus.metrics.core.metrics.Info;
import io.prometheus.metrics.expositionformats.PrometheusTextFormatWriter;
import io.prometheus.metrics.model.registry.PrometheusRegistry;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.time.Instant;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * All metrics; a test checks docs/reference/metrics.md against this list. Gauges are set at each
 * scrape. The counters of renewals and acquisitions are fed by the engine while this listens.
 * Thread-safe.
 */
final class Metrics implements LeaseListener {
  private static final double NANOS = 1e9;

  /** The most subjects that get a series for one kind, because their names can be forged. */
  private static final int MAX_SUBJECTS = 50;

  private final DaemonView daemon;
  private final PrometheusRegistry registry = new PrometheusRegistry();
  private final PrometheusTextFormatWriter writer =
      PrometheusTextFormatWriter.builder().setIncludeCreatedTimestamps(false).build();

  private final Gauge problems =
      gauge(
          "leasehold_problem",
          "1 for each problem; leasehold status says what to do.",
          "kind",
          "subject",
          "severity",
          "muted");
  private final Gauge watchdog =
      gauge("leasehold_watchdog_protects", "1 if a watchdog resets this host when it must.");
  private final Gauge isProtected =
      gauge(
          "leasehold_protected",
          "0 if guests of this host are in danger, or none can be started: leasehold status says"
              + " why.");
  private final Gauge guestsDown =
      gauge(
          "leasehold_guests_down", "Guests with high availability that should run, but are down.");
  private final Gauge guests =
      gauge("leasehold_guests", "Guests of the cluster by their state.", "state");
  private final Gauge guestsBlocked =
      gauge(
          "leasehold_guests_without_failover",
          "Guests with high availability that no other host could start now.");
  private final Gauge offline =
      gauge("leasehold_host_offline", "1 for each host that is gone, and was not retired.", "host");
  private final Gauge joined =
      gauge("leasehold_lockspace_joined", "1 if joined, 0 while joining or leaving.", "lockspace");
  private final Gauge ioTimeout =
      gauge("leasehold_io_timeout_seconds", "The io timeout of the lockspace.", "lockspace");
  private final Gauge remaining =
      gauge(
          "leasehold_lease_remaining_seconds",
          "How long the leases are still good without another renewal; 0: lost.",
          "lockspace");
  private final Gauge age =
      gauge(
          "leasehold_renewal_age_seconds",
          "Time since the last renewal that reached the storage.",
          "lockspace");
  private final Gauge readTime =
      gauge("leasehold_renewal_read_seconds", "Read time of the last renewal.", "lockspace");
  private final Gauge writeTime =
      gauge("leasehold_renewal_write_seconds", "Write time of the last renewal.", "lockspace");
  private final Gauge hosts =
      gauge("leasehold_hosts", "Hosts of the lockspace by state.", "lockspace", "state");
  private final Gauge missing =
      gauge(
          "leasehold_host_missing",
          "1 for each host without a heartbeat. The leases of a dead host may be taken.",
          "lockspace",
          "host",
          "state");
  private final Gauge leases =
      gauge("leasehold_leases_held", "Leases that this host holds.", "lockspace", "mode");
  private final Gauge survives =
      gauge(
          "leasehold_outage_survivable",
          "1 if the guests would outlive an outage of the storage.",
          "store");
  private final Gauge outageLeft =
      gauge(
          "leasehold_outage_remaining_seconds",
          "During an outage: how long the guests are kept at most.",
          "store");
  private final Gauge promises =
      gauge(
          "leasehold_witness_promises",
          "1 if that host promises to wait for this one, 0 if not.",
          "store",
          "host");
  private final Gauge holders =
      gauge("leasehold_holders", "Processes that are registered, with leases or without.");
  private final Gauge memory =
      gauge("leasehold_jvm_memory_used_bytes", "Memory of the JVM in use.", "area");
  private final Gauge threads = gauge("leasehold_jvm_threads", "Platform threads of the JVM.");
  private final Gauge collections =
      gauge("leasehold_jvm_gc_seconds", "Time spent collecting garbage since the start.");
  private final Gauge uptime = gauge("leasehold_uptime_seconds", "Time since the JVM started.");
  private final Counter renewals =
      counter("leasehold_renewals", "Renewals by outcome: ok or failed.", "lockspace", "outcome");
  private final Counter acquires =
      counter(
          "leasehold_acquires",
          "Requests for leases; reason is \"granted\", or the code of the refusal.",
          "reason");
  private final Histogram acquireTime =
      Histogram.builder()
          .name("leasehold_acquire_seconds")
          .help("How long granted requests for leases took.")
          .classicOnly()
          .classicUpperBounds(0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.5, 1, 5, 30, 120)
          .register(registry);

  /** Registers all metrics. Transfers and events are counted elsewhere, and read at each scrape. */
  Metrics(DaemonView daemon) {
    this.daemon = daemon;
    Info.builder()
        .name("leasehold_info")
        .help("Always 1; the labels describe the running daemon.")
        .labelNames("version", "host")
        .register(registry)
        .setLabelValues(daemon.version(), daemon.manager().config().shownHostName());
    CounterWithCallback.builder()
        .name("leasehold_io")
        .help("Reads and writes of lease areas by their outcome at the deadline.")
        .labelNames("kind", "operation", "outcome")
        .callback(this::transfers)
        .register(registry);
    CounterWithCallback.builder()
        .name("leasehold_events")
        .help("Events by name; see docs/guide/troubleshooting.md.")
        .labelNames("event")
        .callback(this::events)
        .register(registry);
  }

  private void transfers(CounterWithCallback.Callback counter) {
    IoCounts io = daemon.context().ports().counts();
    io.forEach(
        (key, count) -> counter.call((double) count, key.kind(), key.operation(), key.outcome()));
  }

  private void events(CounterWithCallback.Callback counter) {
    Stream.of(
            Stream.of(EventName.values()).map(EventName::text),
            Stream.of(ProblemKind.values()).map(ProblemKind::text),
            Stream.of(DaemonEvent.RESOLVED))
        .flatMap(names -> names)
        .forEach(name -> counter.call((double) daemon.context().events().count(name), name));
  }

  private Gauge gauge(String name, String help, String... labels) {
    return Gauge.builder().name(name).help(help).labelNames(labels).register(registry);
  }

  private Counter counter(String name, String help, String... labels) {
    return Counter.builder().name(name).help(help).labelNames(labels).register(registry);
  }

  @Override
  public void renewed(Name lockspace, long timestamp) {
    renewals.labelValues(lockspace.toString(), "ok").inc();
  }

  @Override
  public void renewalFailed(Name lockspace, LeaseException why, Duration remaining) {
    renewals.labelValues(lockspace.toString(), "failed").inc();
  }

  @Override
  public void acquireEnded(AcquireRequest request, Optional<Refusal> refusal, Duration took) {
    if (isCleanup(request)) {
      return; // a cleanup tries every lease, and its refusals are not those of guests
    }
    acquires.labelValues(refusal.map(why -> why.code().name()).orElse("granted")).inc();
    if (refusal.isEmpty()) {
      acquireTime.observe(took.toNanos() / NANOS);
    }
  }

  private static boolean isCleanup(AcquireRequest request) {
    return request.options().label().filter(label -> label.name().equals(Claim.HOLDER)).isPresent();
  }

  /** All metrics in the text format of Prometheus. */
  synchronized byte[] text() {
    EngineSnapshot state = daemon.manager().state();
    // Drop the labels of lockspaces and hosts that are gone.
    List.of(joined, ioTimeout, remaining, age, readTime, writeTime, hosts, missing, leases)
        .forEach(Gauge::clear);
    watchdog.set(state.watchdogProtects() ? 1 : 0);
    Report report = daemon.context().report().get();
    setProblems(daemon.standing(state, report).problems(daemon.clock().wallTime()));
    for (LockspaceView view : state.lockspaces()) {
      set(view);
      setHosts(view, state.lockspaces().size());
    }
    for (LeaseSnapshot lease : state.resources().leases()) {
      String mode = lease.mode() == HoldMode.SHARED ? "shared" : "exclusive";
      leases.labelValues(lease.where().id().lockspace().toString(), mode).inc();
    }
    holders.set(state.resources().holders().size());
    setOutages(report);
    setGuests(report);
    jvm();
    ByteArrayOutputStream text = new ByteArrayOutputStream();
    try {
      writer.write(text, registry.scrape());
    } catch (IOException e) {
      throw new UncheckedIOException(e); // cannot happen: it writes to memory
    }
    return text.toByteArray();
  }

  private void setProblems(List<Problem> all) {
    isProtected.set(all.stream().anyMatch(Problem::isDanger) ? 0 : 1);
    guestsDown.set((double) all.stream().filter(it -> it.kind() == ProblemKind.GUEST_DOWN).count());
    problems.clear();
    Map<ProblemKind, Integer> counts = new EnumMap<>(ProblemKind.class);
    for (Problem problem : all) {
      boolean isNamed = counts.merge(problem.kind(), 1, Integer::sum) <= MAX_SUBJECTS;
      problems
          .labelValues(
              problem.kind().text(),
              isNamed ? Printable.line(problem.subject()) : "(others)",
              problem.severity().name().toLowerCase(Locale.ROOT),
              Boolean.toString(problem.isMuted()))
          .inc();
    }
  }

  private void set(LockspaceView view) {
    String name = view.spec().name().toString();
    boolean in = view.state() == LockspaceState.JOINED;
    joined.labelValues(name).set(in && !view.dead() ? 1 : 0);
    ioTimeout.labelValues(name).set(view.ioTimeout());
    if (!in) {
      return;
    }
    remaining.labelValues(name).set(view.remaining().toNanos() / NANOS);
    long now = daemon.clock().monotonicSeconds();
    age.labelValues(name).set((double) Math.max(0, now - view.lastSuccess()));
    List<RenewalRecord> history = daemon.renewals(view);
    if (!history.isEmpty()) {
      readTime.labelValues(name).set(history.getLast().readTime().toNanos() / NANOS);
      writeTime.labelValues(name).set(history.getLast().writeTime().toNanos() / NANOS);
    }
  }

  private void setHosts(LockspaceView view, int lockspaces) {
    String lockspace = view.spec().name().toString();
    List<SeenHost> seen = daemon.hosts(view);
    for (String each : List.of("alive", "unknown", "silent", "dead", "damaged", "left")) {
      long count = seen.stream().filter(host -> stateLabel(host).equals(each)).count();
      hosts.labelValues(lockspace, each).set((double) count);
    }
    daemon.named(view, seen, lockspaces).stream()
        .filter(host -> host.isUnresponsive() && host.successor(seen).isEmpty())
        .forEach(host -> missing.labelValues(lockspace, host.name(), stateLabel(host)).set(1));
  }

  /** Alert rules of users match these values, so two of them differ from those of the tables. */
  private static String stateLabel(SeenHost host) {
    return Map.of("unresponsive", "silent", "down", "dead")
        .getOrDefault(host.stateText(), host.stateText());
  }

  /**
   * Returns the metric label of a state. A guest that is being stopped or moved counts as running,
   * so that the number of running guests does not drop while a host is drained.
   */
  private static String stateLabel(GuestState state) {
    return state.runs() ? "running" : state.name().toLowerCase(Locale.ROOT);
  }

  private void setGuests(Report report) {
    for (GuestState state : EnumSet.complementOf(EnumSet.of(GuestState.DELETED))) {
      String label = stateLabel(state);
      long count =
          report.guests().stream().filter(it -> stateLabel(it.state()).equals(label)).count();
      guests.labelValues(label).set((double) count);
    }
    guestsBlocked.set(
        (double) report.guests().stream().filter(it -> it.ha() == Report.Guest.Ha.BLOCKED).count());
    offline.clear();
    report.offline().forEach(host -> offline.labelValues(host.name()).set(1));
  }

  private void setOutages(Report report) {
    List.of(survives, outageLeft, promises).forEach(Gauge::clear);
    for (Report.Outage outage : report.outages()) {
      survives.labelValues(outage.store()).set(outage.obstacle().isEmpty() ? 1 : 0);
      outage
          .witnesses()
          .forEach(
              it -> promises.labelValues(outage.store(), it.host()).set(it.promises() ? 1 : 0));
    }
    for (Problem outage :
        report.problems().stream().filter(it -> it.kind().stopsRenewals()).toList()) {
      Instant until = StoredTime.parse(outage.get(Problem.Field.UNTIL));
      outageLeft
          .labelValues(outage.get(Problem.Field.STORE))
          .set((double) Duration.between(daemon.clock().wallTime(), until).toSeconds());
    }
  }

  private void jvm() {
    var beans = ManagementFactory.getMemoryMXBean();
    memory.labelValues("heap").set((double) beans.getHeapMemoryUsage().getUsed());
    memory.labelValues("other").set((double) beans.getNonHeapMemoryUsage().getUsed());
    threads.set(ManagementFactory.getThreadMXBean().getThreadCount());
    long millis =
        ManagementFactory.getGarbageCollectorMXBeans().stream()
            .mapToLong(bean -> Math.max(0, bean.getCollectionTime()))
            .sum();
    collections.set(millis / 1000.0);
    uptime.set(ManagementFactory.getRuntimeMXBean().getUptime() / 1000.0);
  }
}
