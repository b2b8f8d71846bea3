// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.ProblemKind;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** The probe of kvm2, in a cluster of three hosts. */
class MigrationProbeTest {
  private static final Problem OF_KVM3 = ProblemKind.MIGRATION_FAILS.ofHost("kvm3");

  private final Set<String> members = new HashSet<>(Set.of("kvm1", "kvm2", "kvm3"));
  private final Set<String> ready = new HashSet<>(members);
  private final Set<String> exchanged = new HashSet<>(members);
  private final Set<String> refusing = new HashSet<>();
  private final List<String> logins = new ArrayList<>();
  private long now;
  private final MigrationProbe probe =
      new MigrationProbe("kvm2", this::logIn, exchanged::contains, () -> now);

  @Test
  void onlyTheNextReadyHostIsTriedAndRarely() {
    pass(20 * 60);
    assertThat(logins).containsExactly("kvm3", "kvm3");

    ready.remove("kvm3");
    pass(5);
    ready.remove("kvm1");
    pass(3600);
    assertThat(logins).containsExactly("kvm3", "kvm3", "kvm1");
  }

  @Test
  void aLoginWaitsForTheExchangeOfKeysButNotForEver() {
    exchanged.clear();
    pass(115);
    assertThat(logins).isEmpty();
    pass(10);
    assertThat(logins).containsExactly("kvm3");
  }

  @Test
  void aHostThatDiesIsNoProblem() {
    refusing.add("kvm3");
    pass(55);
    ready.remove("kvm3");
    pass(300);
    ready.add("kvm3");
    pass(55);
    assertThat(probe.problems()).isEmpty();
  }

  @Test
  void aProblemOutlastsARebootAndEndsWithALogin() {
    refusing.add("kvm3");
    pass(600);
    assertThat(probe.problems()).containsExactly(OF_KVM3);
    assertThat(logins).as("fail2ban allows four failures in ten minutes").hasSize(3);

    ready.remove("kvm3");
    refusing.clear();
    pass(600);
    assertThat(probe.problems()).containsExactly(OF_KVM3);

    ready.add("kvm3");
    pass(5);
    assertThat(probe.problems()).isEmpty();
  }

  @Test
  void aProblemEndsWithItsHost() {
    refusing.add("kvm3");
    pass(65);
    members.remove("kvm3");
    ready.remove("kvm3");
    pass(5);
    assertThat(probe.problems()).isEmpty();
  }

  @Test
  void aNewDaemonEndsAnEarlierProblemOnlyAfterALogin() {
    assertThat(probe.mayPersist(OF_KVM3)).isTrue();
    pass(5);
    assertThat(probe.mayPersist(OF_KVM3)).isFalse();
  }

  private Optional<Problem> logIn(String host) {
    logins.add(host);
    return refusing.contains(host)
        ? Optional.of(ProblemKind.MIGRATION_FAILS.ofHost(host))
        : Optional.empty();
  }

  private void pass(int seconds) {
    for (int i = 0; i < seconds; i += 5) {
      probe.update(members, ready);
      now += Duration.ofSeconds(5).toNanos();
    }
  }
}
