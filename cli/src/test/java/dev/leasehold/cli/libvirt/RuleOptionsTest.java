// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cli.SampleGuests;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.ha.placement.FailoverFacts;
import dev.leasehold.ha.record.Bulletin;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.MemoryCapacity;
import dev.leasehold.ha.record.PlacementRules;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.lease.Member;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;

/** The rules of {@code leasehold ha}, for two guests on kvm1, beside the host kvm2.lan. */
class RuleOptionsTest {
  private static final List<GuestRecord> GUESTS =
      Stream.of("app", "db")
          .map(it -> SampleGuests.running(it, new GuestRecord.RecordedLease("/" + it, "/" + it, 5)))
          .toList();

  @TempDir Path home;
  private final List<GuestStore.Offer> offers =
      new ArrayList<>(List.of(offer(1, "kvm1"), offer(2, "kvm2.lan")));
  private GuestStore store;

  private static GuestStore.Offer offer(int id, String host) {
    return new GuestStore.Offer(
        "m" + id,
        host,
        new Member(id, 1),
        SampleGuests.NOW,
        new MemoryCapacity(100, List.of()),
        false,
        Verdicts.of(
            GUESTS.stream().map(it -> Verdicts.StartVerdict.on(it, Optional.empty())).toList()),
        List.of(),
        Optional.empty(),
        List.of(),
        Bulletin.EMPTY);
  }

  @BeforeEach
  void makeTheStore() throws IOException {
    ClusterKey.generate().write(home.resolve("kvm1.key"));
    store = SampleGuests.store(home, "kvm1");
  }

  /** Applies the words after {@code leasehold ha}, and returns the output. */
  private String ha(String words) throws Failure, IOException {
    HaCommand command = CommandLine.populateCommand(new HaCommand(), words.split(" "));
    command.rules.validate(command.subject.isPresent());
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    PrintStream print = new PrintStream(out, true, StandardCharsets.UTF_8);
    Terminal terminal = new Terminal(print, print, false);
    FailoverFacts facts =
        new FailoverFacts(GUESTS, offers, store.policies(), _ -> true, _ -> 0, SampleGuests.NOW);
    if (command.subject.isPresent()) {
      String name = command.subject.get();
      command.rules.applyToGuest(SampleGuests.running(name).uuid(), name, store, facts, terminal);
    } else {
      command.rules.applyToHost(store, facts, terminal);
    }
    return out.toString(StandardCharsets.UTF_8);
  }

  private PlacementRules rulesOf(String guest) throws IOException {
    return store.policy(SampleGuests.running(guest).uuid().toString()).rules();
  }

  @Test
  void anOptionChangesOnlyItsOwnRule() throws Exception {
    assertThat(ha("app --only KVM2.lan,kvm1,kvm1 --together shop"))
        .isEqualTo("Rules of guest app: only on kvm1, kvm2.lan; together in group shop.\n");
    ha("app --together none --apart web");
    assertThat(rulesOf("app"))
        .isEqualTo(new PlacementRules(List.of("kvm1", "kvm2.lan"), "", "web", false));
    assertThat(ha("app --only none --apart none")).isEqualTo("Guest app has no rules.\n");
  }

  @Test
  void aContradictionOrAnUnknownHostChangesNothing() throws Exception {
    ha("app --only kvm1 --together shop");

    assertThatThrownBy(() -> ha("db --only kvm2.lan --together shop"))
        .hasMessageContaining("no host is allowed for all of them");
    assertThatThrownBy(() -> ha("db --only kvm1,kvm9")).hasMessageContaining("no host kvm9");
    assertThat(rulesOf("db")).isEqualTo(PlacementRules.NONE);
  }

  @Test
  void aNewRuleNamesTheMoveThatItNeeds() throws Exception {
    ha("app --apart web");
    assertThat(ha("db --apart web")).contains("leasehold migrate app kvm2.lan");
  }

  @Test
  void aReservationNamesWhoWouldStayDownAndCanBeEndedAfterARetirement() throws Exception {
    assertThat(ha("--reserve KVM2.lan")).contains("guest app would stay down if kvm1 failed");

    offers.removeLast();
    assertThat(ha("--unreserve kvm2.lan")).isEqualTo("Host kvm2.lan takes any guest.\n");
    assertThat(store.policy(PlacementRules.subjectOf("kvm2.lan")).rules().isReserved()).isFalse();
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "--only kvm1",
        "app --reserve kvm1",
        "--reserve kvm1 --unreserve kvm1",
        "app --apart a,b"
      })
  void optionsThatDoNotFitAreRefused(String words) {
    assertThatThrownBy(() -> ha(words)).isInstanceOf(UsageException.class);
  }
}
