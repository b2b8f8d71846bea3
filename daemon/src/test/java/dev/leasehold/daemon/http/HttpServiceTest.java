// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.LeaseSession;
import dev.leasehold.engine.LockspaceFormat;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.resource.AcquireOptions;
import dev.leasehold.engine.resource.CreatePolicy;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.testkit.JsonReader;
import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.Slow;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** Metrics, data and page of a real engine with a lockspace and a lease. */
class HttpServiceTest {
  private static final Path SOURCES = Path.of(System.getProperty("leasehold.root"));
  private static final Path SHIPPED = SOURCES.resolve("packaging/src/main/files/monitoring");
  private static final Pattern NAME = Pattern.compile("leasehold_[a-z_]+");
  private static final String SIGNED = "3f1c2b00-9a8d-4c5e-8f00-0123456789ab.kvm1.examp";

  /** Seconds. On a busy machine a transfer takes some now and then. */
  private static final int IO_TIMEOUT = 5;

  private static Path directory;
  private static LeaseManager manager;
  private static TestHost host;
  private static HttpService service;
  private static LeaseSession session;

  @BeforeAll
  static void start() throws Exception {
    directory = Files.createTempDirectory(Path.of("/var/tmp"), "lh");
    host =
        new TestHost(
            directory,
            1,
            EngineConfig.of(Name.ofOwner(SIGNED))
                .withNodeName("kvm1.example")
                .withIoTimeout(IO_TIMEOUT),
            false);
    manager = host.manager();
    service = host.service(ListenAddress.parse("127.0.0.1:0"));
    service.start();
    String area = directory.resolve("ls").toString();
    Name name = Name.of("__LIBVIRT__DISKS__");
    manager
        .lockspaces()
        .createLockspace(new LockspaceFormat(name, area, 0, Geometry.SECTOR_512, 0));
    manager
        .lockspaces()
        .addLockspace(
            LockspaceSpec.of(name.toString(), 1, area),
            JoinOptions.DEFAULT.withOnLoss(JoinOptions.OnLoss.TELL_THEN_KILL));
    session = manager.session(HolderLabel.guest("web1", Optional.empty()));
    for (String disk : List.of("web1", "data")) {
      session.acquire(
          LeaseRequest.of(
                  ResourceLocation.of(
                      ResourceId.of(name.toString(), disk),
                      DiskLocation.of(directory.resolve(disk).toString())),
                  HoldMode.EXCLUSIVE)
              .creating(CreatePolicy.DEFAULT)
              .forDisk("/srv/vm/<b>" + disk + ".qcow2"));
    }
    String told = get("/metrics");
    while (!told.contains("leasehold_events_total{event=\"lockspace_joined\"} 1.0\n")
        || !told.contains("leasehold_acquire_seconds_count 2\n")) {
      Thread.sleep(5); // the engine tells of it a moment later
      told = get("/metrics");
    }
  }

  @AfterAll
  static void end() throws Exception {
    if (session != null) {
      session.close();
    }
    if (service != null) {
      service.close();
    }
    host.close();
    try (Stream<Path> paths = Files.walk(directory)) {
      for (Path path : paths.sorted(Comparator.reverseOrder()).toList()) {
        Files.delete(path);
      }
    }
  }

  private static HttpURLConnection open(String path, String method) throws Exception {
    var address = service.listening();
    var connection =
        (HttpURLConnection)
            URI.create("http://127.0.0.1:" + address.getPort() + path).toURL().openConnection();
    connection.setRequestMethod(method);
    connection.setReadTimeout(300_000);
    return connection;
  }

  private static String get(String path) throws Exception {
    HttpURLConnection connection = open(path, "GET");
    assertThat(connection.getResponseCode()).isEqualTo(200);
    return new String(connection.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
  }

  /** It asks for every lease, and most are in use: that is no refusal of a guest. */
  @Test
  void whatACleanupAsksForIsNotCounted() throws Exception {
    LeaseRequest held =
        LeaseRequest.of(
            ResourceLocation.of(
                ResourceId.of("__LIBVIRT__DISKS__", "web1"),
                DiskLocation.of(directory.resolve("web1").toString())),
            HoldMode.EXCLUSIVE);
    try (LeaseSession other = manager.session(HolderLabel.NONE)) {
      for (String who : List.of("leasehold cleanup", "somebody")) {
        AcquireOptions options =
            AcquireOptions.DEFAULT.withoutWaiting().named(HolderLabel.command(who));
        assertThatThrownBy(() -> other.acquire(List.of(held), options))
            .isInstanceOf(LeaseException.class);
      }
    }
    // Events are told in order: when the second is there, the first was not counted.
    String metrics = get("/metrics");
    while (!metrics.contains("leasehold_acquires_total{reason=\"EEXIST\"}")) {
      metrics = get("/metrics");
    }
    assertThat(metrics).contains("leasehold_acquires_total{reason=\"EEXIST\"} 1.0\n");
  }

  @Test
  void metricsSayWhatIs() throws Exception {
    String space = "{lockspace=\"__LIBVIRT__DISKS__\"";
    String metrics = get("/metrics");
    assertThat(metrics)
        .contains("leasehold_info{host=\"kvm1.example\",version=\"1.2.3\"} 1\n")
        .contains("leasehold_lockspace_joined" + space + "} 1.0\n")
        .contains("leasehold_leases_held" + space + ",mode=\"exclusive\"} 2.0\n")
        .contains("leasehold_hosts" + space + ",state=\"alive\"} 1.0\n")
        .contains("leasehold_acquires_total{reason=\"granted\"} 2.0\n")
        .contains("leasehold_acquire_seconds_count 2\n")
        .contains("leasehold_events_total{event=\"lockspace_joined\"} 1.0\n")
        .contains(
            "leasehold_io_total{kind=\"device\",operation=\"read\",outcome=\"unknown\"} 0.0\n")
        .containsPattern(
            "leasehold_io_total\\{kind=\"file\",operation=\"write\",outcome=\"done\"} [1-9]")
        .contains("leasehold_watchdog_protects 0.0\n", "leasehold_protected 1.0\n");
    Matcher remaining =
        Pattern.compile("leasehold_lease_remaining_seconds\\S+ (\\S+)").matcher(metrics);
    assertThat(remaining.find()).isTrue();
    assertThat(Double.parseDouble(remaining.group(1))).isBetween(1.0, 8.0 * IO_TIMEOUT);
  }

  @Test
  void everyMetricIsDocumentedAndUsedNamesExist() throws Exception {
    TreeSet<String> real = new TreeSet<>();
    get("/metrics")
        .lines()
        .filter(line -> line.startsWith("# TYPE "))
        .forEach(line -> real.add(line.split(" ")[2]));
    real.add("leasehold_renewals_total");
    real.add("leasehold_host_missing"); // there only if one is
    real.add("leasehold_host_offline"); // likewise
    real.add("leasehold_problem"); // likewise
    // These are there only for the store of guests; StorageOutageRuns sees their values.
    real.addAll(
        List.of(
            "leasehold_outage_remaining_seconds",
            "leasehold_outage_survivable",
            "leasehold_witness_promises"));
    String document = Files.readString(SOURCES.resolve("docs/reference/metrics.md"));
    TreeSet<String> documented = new TreeSet<>();
    document
        .lines()
        .filter(line -> line.startsWith("| `leasehold_"))
        .forEach(line -> documented.add(line.substring(3, line.indexOf('`', 3))));
    assertThat(documented).isEqualTo(real);
    for (String file : List.of("leasehold-dashboard.json", "leasehold-alerts.yml")) {
      String text = Files.readString(SHIPPED.resolve(file));
      Matcher used = NAME.matcher(text);
      while (used.find()) {
        String name = used.group().replaceAll("_(bucket|count|sum)$", "");
        assertThat(real).as(file).contains(name);
      }
    }
  }

  /** What Prometheus itself says of our output, and of the rules that are shipped. */
  @Test
  void prometheusAcceptsOutputAndRules() throws Exception {
    Needs.programs("promtool");
    Path metrics = Files.writeString(directory.resolve("metrics"), get("/metrics"));
    assertThat(promtool(metrics, "check", "metrics")).isEmpty();
    Path rules = SHIPPED.resolve("leasehold-alerts.yml");
    assertThat(promtool(metrics, "check", "rules", rules.toString())).contains("SUCCESS");
  }

  /** When the shipped rules fire, and when not yet. */
  @Test
  @Slow
  void alertsFireWhenTheyShould() throws Exception {
    String text = Files.readString(SHIPPED.resolve("leasehold-alerts.yml"));
    Path cases = played("leasehold-alerts", text);
    Matcher names = Pattern.compile("- alert: (\\w+)").matcher(text);
    while (names.find()) {
      assertThat(cases).content().contains("alertname: " + names.group(1));
    }
  }

  /** Every query of the dashboard is one, and the numbers at its top are right. */
  @Test
  @Slow
  void theDashboardCounts() throws Exception {
    Map<?, ?> dashboard =
        (Map<?, ?>) JsonReader.read(Files.readString(SHIPPED.resolve("leasehold-dashboard.json")));
    StringBuilder rules = new StringBuilder("groups:\n  - name: dashboard\n    rules:\n");
    for (Object one : (List<?>) dashboard.get("panels")) {
      Map<?, ?> panel = (Map<?, ?>) one;
      String name = panel.get("title").toString().toLowerCase(Locale.ROOT);
      for (Object target : (List<?>) panel.get("targets")) {
        String part = ((Map<?, ?>) target).get("refId").toString().replace("A", "");
        rule(rules, name + part, (Map<?, ?>) target);
      }
    }
    for (Object mark : (List<?>) ((Map<?, ?>) dashboard.get("annotations")).get("list")) {
      rule(rules, ((Map<?, ?>) mark).get("name").toString(), (Map<?, ?>) mark);
    }
    var _ = played("leasehold-dashboard", rules.toString());
  }

  private static void rule(StringBuilder rules, String name, Map<?, ?> query) {
    rules.append("      - record: dashboard:").append(name.replaceAll("[^a-zA-Z]+", "_"));
    String expression = query.get("expr").toString().replace("$host", ".*");
    rules.append("\n        expr: '").append(expression).append("'\n");
  }

  /**
   * Has Prometheus play rules.
   *
   * @return the cases, which are among the resources
   */
  private static Path played(String name, String rules) throws Exception {
    Needs.programs("promtool");
    Files.writeString(directory.resolve(name + ".yml"), rules);
    Path cases = directory.resolve(name + "-test.yml");
    try (var in = HttpServiceTest.class.getResourceAsStream(name + "-test.yml")) {
      Files.write(cases, java.util.Objects.requireNonNull(in).readAllBytes());
    }
    assertThat(promtool(cases, "test", "rules", cases.toString())).contains("SUCCESS");
    return cases;
  }

  private static String promtool(Path input, String... arguments) throws Exception {
    List<String> line = new java.util.ArrayList<>(List.of("/usr/bin/promtool"));
    line.addAll(List.of(arguments));
    Process process =
        new ProcessBuilder(line).redirectErrorStream(true).redirectInput(input.toFile()).start();
    String said =
        new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8).strip();
    assertThat(process.waitFor()).as(said).isZero();
    return said;
  }

  @Test
  void theDataOfThePageHasGuestsButNoEvents() throws Exception {
    assertThat(get("/status.json"))
        .contains("\"name\":\"web1\"", "\"protects\":false")
        .contains("\"events\":[]");
  }

  @Test
  void theFilesOfThePageAreServedAndNothingElseOfTheJar() throws Exception {
    Path page = SOURCES.resolve("daemon/src/main/resources/dev/leasehold/daemon/page");
    try (Stream<Path> files = Files.list(page)) {
      for (Path file : files.filter(it -> !it.endsWith("manifest.json")).toList()) {
        assertThat(get("/" + file.getFileName())).isEqualTo(Files.readString(file));
      }
    }
    for (String path : List.of("/none.js", "/%2e%2e/page/index.html", "/%2e%2e/Daemon.class")) {
      assertThat(open(path, "GET").getResponseCode()).as(path).isEqualTo(404);
    }
  }

  @Test
  void nothingCanBeChanged() throws Exception {
    assertThat(open("/status.json", "POST").getResponseCode()).isEqualTo(405);
    assertThat(open("/nowhere", "GET").getResponseCode()).isEqualTo(404);
    assertThat(open("/", "HEAD").getResponseCode()).isEqualTo(200);
  }

  @Test
  void thePageNeedsNothingFromOutside() throws Exception {
    String page = get("/");
    assertThat(page.replace("http://www.w3.org/2000/svg", "")).doesNotContain("http:", "https:");
    assertThat(open("/", "GET").getHeaderField("Content-Security-Policy")).contains("'none'");
  }

  @Test
  void aLocalSocketServesTheSame() throws Exception {
    Path socket = directory.resolve("m.sock");
    for (int round = 0; round < 2; round++) {
      HttpService local = host.service(ListenAddress.parse("unix:" + socket));
      local.start();
      assertThat(ask(socket, "GET /metrics HTTP/1.1"))
          .startsWith("HTTP/1.1 200 ")
          .contains("leasehold_lockspace_joined");
      assertThat(ask(socket, "GET / HTTP/1.0")).containsIgnoringCase("<!doctype html");
      assertThat(ask(socket, "GET /nowhere HTTP/1.1")).startsWith("HTTP/1.1 404 ");
      assertThat(ask(socket, "POST / HTTP/1.1")).startsWith("HTTP/1.1 405 ");
      assertThat(ask(socket, "HEAD / HTTP/1.1")).startsWith("HTTP/1.1 200 ").endsWith("\r\n\r\n");
      assertThat(ask(socket, "nonsense")).startsWith("HTTP/1.1 400 ");
      URI bypass = URI.create("http://127.0.0.1:" + local.listening().getPort() + "/metrics");
      assertThat(((HttpURLConnection) bypass.toURL().openConnection()).getResponseCode())
          .as("the answer to a user who bypasses the socket")
          .isEqualTo(403);
      assertThat(
              java.nio.file.attribute.PosixFilePermissions.toString(
                  Files.getPosixFilePermissions(socket)))
          .isEqualTo("rw-rw----");
      HttpService second = host.service(ListenAddress.parse("unix:" + socket));
      assertThatThrownBy(second::start).hasMessageContaining("somebody listens at");
      second.close();
      local.close();
      assertThat(socket).doesNotExist();
      if (round == 0) { // what a killed daemon leaves
        try (var left =
            java.nio.channels.ServerSocketChannel.open(java.net.StandardProtocolFamily.UNIX)) {
          left.bind(java.net.UnixDomainSocketAddress.of(socket));
        }
        assertThat(socket).exists();
      }
    }
  }

  private static String ask(Path socket, String request) throws Exception {
    try (var channel =
        java.nio.channels.SocketChannel.open(java.net.UnixDomainSocketAddress.of(socket))) {
      channel.write(
          java.nio.ByteBuffer.wrap(
              (request + "\r\nHost: localhost\r\n\r\n").getBytes(StandardCharsets.UTF_8)));
      return new String(
          java.nio.channels.Channels.newInputStream(channel).readAllBytes(),
          StandardCharsets.UTF_8);
    }
  }

  @Test
  void addressesAreRead() {
    assertThat(ListenAddress.parse("unix:/run/x").socket()).contains(Path.of("/run/x"));
    assertThat(ListenAddress.parse("9760")).isEqualTo(new ListenAddress("", 9760));
    assertThat(ListenAddress.parse("[::1]:80")).isEqualTo(new ListenAddress("::1", 80));
    assertThatThrownBy(() -> ListenAddress.parse("host:port"))
        .hasMessageContaining("expected HOST:PORT")
        .extracting(e -> e.getClass().getSimpleName().toLowerCase(Locale.ROOT))
        .isEqualTo("illegalargumentexception");
  }
}
