// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.http;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.area.LeaseLine;
import dev.leasehold.console.area.LeaseReader;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.daemon.status.DaemonView;
import dev.leasehold.daemon.status.StatusProvider;
import dev.leasehold.engine.EngineConfig;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.Name;
import dev.leasehold.report.LossReport;
import dev.leasehold.report.ProblemText;
import dev.leasehold.report.Report;
import dev.leasehold.report.Report.Guest.Ha;
import dev.leasehold.report.json.Json;
import dev.leasehold.report.status.Detail;
import dev.leasehold.report.status.LeaseQuery;
import dev.leasehold.report.status.StatusDocument;
import dev.leasehold.report.status.StatusSocket.Question;
import dev.leasehold.report.status.StoreReport;
import dev.leasehold.report.verdict.HostAge;
import dev.leasehold.report.verdict.SeenHost;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** What a daemon answers to commands, with a live host, a vanished host, and hanging storage. */
@Order(1) // This class mostly waits, so it begins first and runs beside the others.
@Execution(ExecutionMode.CONCURRENT)
@Slow
class StatusProviderTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(5);

  @TempDir Path dir;
  private final List<TestHost> hosts = new ArrayList<>();

  @AfterEach
  void end() {
    hosts.forEach(TestHost::close);
  }

  private TestHost join(int id) throws Exception {
    // On a busy machine a transfer takes seconds now and then.
    TestHost host =
        new TestHost(dir, id, EngineConfig.of(Name.of("kvm" + id)).withIoTimeout(3), true);
    hosts.add(host);
    var _ = host.join();
    return host;
  }

  private static String firstLine(List<Problem> problems) {
    return problems.isEmpty() ? "" : ProblemText.lines(problems).getFirst().labelled();
  }

  /** Returns the answer as a command has it after its way through the socket. */
  private StatusDocument ask(StatusProvider daemon, Detail detail) throws IOException {
    return ask(daemon, detail, LeaseQuery.NOTHING);
  }

  private StatusDocument ask(StatusProvider daemon, Detail detail, LeaseQuery query)
      throws IOException {
    String line = new Question(dir.toString(), detail, query).line();
    StatusDocument answer =
        daemon.answer(Question.parse(line).orElseThrow(), () -> {}).orElseThrow();
    return Json.parse(Json.line(answer), StatusDocument.class);
  }

  /** Asks again if a busy machine has made the storage seem to hang. */
  private StatusDocument askUntilRead(StatusProvider daemon, Detail detail) {
    return askUntilRead(daemon, detail, LeaseQuery.NOTHING);
  }

  private StatusDocument askUntilRead(StatusProvider daemon, Detail detail, LeaseQuery query) {
    List<StatusDocument> answers = new ArrayList<>();
    Waiting.until(
        "a read",
        TIMEOUT,
        () -> answers.add(ask(daemon, detail, query)) && !answers.getLast().store().hangs());
    return answers.getLast();
  }

  private static List<String> holders(StatusDocument answer) {
    return answer.store().leases().stream()
        .flatMap(lease ->
            lease.holders().stream()
                .map(it ->
                    "%s %d %s"
                        .formatted(lease.title(), it.hostId(), it.label().orElseThrow().name())))
        .toList();
  }

  @Test
  void theAnswerIsAsNewAsTheQuestionAndHasTheVerdictOfThePage() throws Exception {
    TestHost other = join(2);
    TestHost here = join(1);
    StatusProvider daemon = here.statusProvider();
    var _ = here.guest("db", "/srv/db");
    assertThat(holders(askUntilRead(daemon, Detail.STATUS))).containsExactly("/srv/db 1 db");

    HolderId web = other.guest("web", "/srv/web");
    Waiting.until("the note of the holder", TIMEOUT, () -> hasNote("/srv/web"));
    assertThat(holders(askUntilRead(daemon, Detail.STATUS)))
        .containsExactlyInAnyOrder("/srv/db 1 db", "/srv/web 2 web");
    assertThat(holders(askUntilRead(daemon, Detail.HOSTS))).containsExactly("/srv/db 1 db");
    assertThat(
            daemon.answer(new Question("/elsewhere", Detail.STATUS, LeaseQuery.NOTHING), () -> {}))
        .isEmpty();

    other.freeze(true);
    String down = "GUESTS DOWN: host kvm2 is down; the disks of guest web are free since ";
    Waiting.until(
        "the death of " + web,
        TIMEOUT,
        () -> firstLine(askUntilRead(daemon, Detail.VERDICT).problems()).startsWith(down));
    assertThat(firstLine(daemon.pageForUser(0, true).get().problems())).startsWith(down);
    assertThat(askUntilRead(daemon, Detail.VERDICT).problems()).noneMatch(Problem::isDanger);
    LeaseQuery ofWeb = new LeaseQuery(List.of(LeaseName.ofPath("/root/web")), Optional.of("web"));
    StatusDocument found = askUntilRead(daemon, Detail.QUERY, ofWeb);
    assertThat(holders(found)).contains("/srv/web 2 web");
    assertThat(found.store().hosts().getLast())
        .matches(host -> host.isUnresponsive() && host.age().known() == HostAge.Known.SEEN);

    // The page's own requests have the leases read, without any command.
    StatusProvider ofPage = here.statusProvider();
    Waiting.until(
        "an answer to the page that names the guest",
        TIMEOUT,
        () -> firstLine(ofPage.pageForUser(0, true).get().problems()).startsWith(down));

    assertThat(here.statusProvider().pageForUser(0, /* isVisible= */ false).get().problems())
        .map(Problem::kind)
        .contains(ProblemKind.LEASES_UNREAD);
  }

  @Test
  void inALargeClusterStatusOnlyCountsTheGuestsThatRunWellElsewhere() throws Exception {
    TestHost here = join(1);
    StatusProvider daemon = here.statusProvider();
    here.reportsRunning("own", "kvm1", Ha.ON);
    here.reportsRunning("well", "kvm2", Ha.ON);
    here.reportsRunning("blocked", "kvm2", Ha.BLOCKED);
    assertThat(askUntilRead(daemon, Detail.STATUS).guests()).hasSize(3);

    createLeaseFiles(201);
    StatusDocument status = askUntilRead(daemon, Detail.STATUS);
    assertThat(status.guests())
        .extracting(Report.Guest::name)
        .containsExactlyInAnyOrder("own", "blocked");
    assertThat(status.guestsLeftOut()).isEqualTo(1);
    assertThat(askUntilRead(daemon, Detail.ALL_LEASES).guests()).hasSize(3);
  }

  @Test
  void inAnOutageOfALargeClusterStatusOnlyCountsTheUnknownGuestsOfOtherHosts() throws Exception {
    TestHost here = join(1);
    here.reportsRunning("own", "kvm1", Ha.ON);
    for (int i = 0; i < 201; i++) {
      here.reportsUnknown("other" + i, "kvm2");
    }
    createLeaseFiles(202);
    assertThat(askUntilRead(here.statusProvider(), Detail.STATUS).guests()).hasSize(202);

    here.freeze(true);
    StatusDocument status = ask(here.statusProvider(), Detail.STATUS);
    here.freeze(false);
    assertThat(status.store().hangs()).isTrue();
    assertThat(status.guests()).extracting(Report.Guest::name).containsExactly("own");
    assertThat(status.guestsLeftOut()).isEqualTo(201);
  }

  private List<LeaseLine> search(StatusProvider daemon, String lease, Optional<String> guest) {
    return askUntilRead(daemon, Detail.QUERY, new LeaseQuery(List.of(lease), guest))
        .store()
        .leases();
  }

  @Test
  void aSearchReadsOnlyListedLeasesAndAllOfThemOnlyForAGuest() throws Exception {
    TestHost here = join(1);
    StatusProvider daemon = here.statusProvider();
    String web = LeaseName.ofPath("/srv/web");
    var _ = here.guest("web", "/srv/web");
    Waiting.until("the note of the holder", TIMEOUT, () -> hasNote("/srv/web"));
    here.endGuest();
    createLeaseFiles(20);
    here.openedLeases().clear();

    assertThat(search(daemon, web, Optional.of("a.img")))
        .singleElement()
        .matches(lease -> lease.name().equals(web));
    Files.createDirectory(dir.resolve("below"));
    Files.createFile(dir.resolve("below").resolve(LeaseName.ofPath("/secret")));
    assertThat(search(daemon, "below/" + LeaseName.ofPath("/secret"), Optional.empty())).isEmpty();
    assertThat(here.openedLeases()).containsOnly(web);

    assertThat(search(daemon, LeaseName.ofPath("/root/web"), Optional.of("web")))
        .singleElement()
        .matches(lease -> lease.holders().isEmpty() && lease.lastNoteOf("web").isPresent());

    // The storage hangs after the hosts were read. The lease must not seem absent, and so free.
    here.slowDown(Duration.ofSeconds(10));
    StoreReport stuck =
        ask(daemon, Detail.QUERY, new LeaseQuery(List.of(web), Optional.empty())).store();
    assertThat(stuck.hangs()).isTrue();
  }

  /** A lease counts as free if the host of its holder is not listed. */
  @Test
  void afterALongScanAHostThatHasNotJoinedStillListsTheHosts() throws Exception {
    var _ = join(2).guest("web", "/srv/web");
    TestHost here = new TestHost(dir, 1, EngineConfig.of(Name.of("kvm1")), true);
    hosts.add(here);
    here.cannotJoin("its host id is in use");
    createLeaseFiles(110);
    here.slowDown(Duration.ofMillis(100));

    StoreReport store = askUntilRead(here.statusProvider(), Detail.ALL_LEASES).store();

    assertThat(store.hosts()).extracting(SeenHost::name).containsExactly("kvm2");
  }

  @Test
  void aReportDoesNotSayThatAllIsWellBeforeItHasReadTheLeasesOfALostHost() throws Exception {
    TestHost other = join(2);
    TestHost here = join(1);
    var _ = other.guest("web", "/srv/web");
    other.freeze(true);
    StatusProvider daemon = here.statusProvider();
    Waiting.until(
        "the loss of the guest",
        TIMEOUT,
        () -> firstLine(askUntilRead(daemon, Detail.VERDICT).problems()).startsWith("GUESTS DOWN"));

    assertThat(ask(here.statusProvider(), Detail.HOSTS).problems())
        .map(Problem::kind)
        .containsAnyOf(ProblemKind.LEASES_UNREAD, ProblemKind.GUESTS_DOWN);
  }

  /** A lockspace that was created anew gives the same host ids and generations again. */
  @Test
  void aLossOfThisHostDoesNotMakeTheRecordOfAnotherHostItsOwn() throws Exception {
    long generation = join(2).manager().lockspaces().all().getFirst().generation();
    LossReport loss =
        new LossReport(
            TestHost.SPACE,
            dir.resolve(TestHost.SPACE).toString(),
            Optional.of(new Member(2, generation)),
            Instant.now(),
            Optional.empty(),
            "its record was destroyed",
            List.of());

    assertThat(ownHostIds("kvm1", loss)).isEmpty();
    assertThat(ownHostIds("kvm2", loss)).containsExactly(2L);
  }

  private Set<Long> ownHostIds(String name, LossReport loss) throws Exception {
    TestHost here = new TestHost(dir, 1, EngineConfig.of(Name.of(name)), true, loss);
    hosts.add(here);
    return askUntilRead(here.statusProvider(), Detail.HOSTS).store().own();
  }

  private void createLeaseFiles(int count) throws IOException {
    for (int i = 0; i < count; i++) {
      Files.createFile(dir.resolve("%032x".formatted(i)));
    }
  }

  private boolean hasNote(String disk) {
    LeaseReader reader =
        new LeaseReader(new LeaseDirectory(dir.toString(), false), HostPorts.storage());
    return reader.read(LeaseName.ofPath(disk)).disk().isPresent();
  }

  @Test
  void storageThatHangsLeavesWhatIsKnownWithItsAge() throws Exception {
    TestHost here = join(1);
    StatusProvider daemon = here.statusProvider(Optional.of(here.readsRecordOf("web")));
    var _ = here.guest("db", "/srv/db");

    here.freeze(true);
    Instant frozen = Instant.now();
    // The first answer comes before the engine has missed a renewal.
    StatusDocument answer = ask(daemon, Detail.STATUS);

    StoreReport store = answer.store();
    assertThat(store.staleness(store.readAt(), Instant.now()).orElseThrow())
        .matches("the storage of .* does not answer; last read at .*, [0-9]+ s ago");
    assertThat(store.readAt().orElseThrow())
        .isBefore(frozen.plusSeconds(2)); // It has whole seconds.
    assertThat(store.hosts()).extracting(SeenHost::name).containsExactly("kvm1");
    assertThat(answer.problems()).anyMatch(Problem::needsAttention);

    assertThat(daemon.pageForListener())
        .containsPattern("does not answer; last read at [^\"]*, 1[0-9]{3} s ago");
  }

  @Test
  void onlyRootGetsTheHostsForActionsAndTheEvents() throws Exception {
    TestHost here = join(1);
    StatusProvider daemon = here.statusProvider(Optional.of(here.readsRecordOf("web")));
    Waiting.until(
        "an event",
        TIMEOUT,
        () -> Json.line(daemon.pageForUser(0, true).get()).contains("lockspace_joined"));

    assertThat(daemon.pageForListener()).contains("\"cluster\":[]", "\"events\":[]");
    assertThat(Json.line(daemon.pageForUser(107, true).get()))
        .contains("\"name\":\"web\"", "\"cluster\":[]", "\"events\":[]");
    assertThat(Json.line(daemon.pageForUser(0, true).get()))
        .contains("\"awaits_fencing\":true,\"memory_mib\":9,\"used_mib\":1", "lockspace_joined");
  }

  @Test
  void aDaemonWithoutALeaseStoreFindsTheProblemsOfItsClientsLockspaces() throws Exception {
    TestHost here = join(1);
    DaemonView daemon = here.statusProvider().daemon();
    DaemonView survey = new DaemonView(daemon.context(), Path.of("/unused/lockspace"), "1");
    Report raw = new Report.Builder("kvm1").build();
    Waiting.until("a healthy host", TIMEOUT, () -> survey.problems(raw).isEmpty());

    here.freeze(true);
    Problem risk = ProblemKind.LEASE_AT_RISK.problem().with(Field.STORE, dir);
    Waiting.until(
        "the risk", TIMEOUT, () -> survey.problems(raw).stream().anyMatch(risk::isSameAs));
  }
}
