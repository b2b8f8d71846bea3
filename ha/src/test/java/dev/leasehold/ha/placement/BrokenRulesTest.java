// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.placement;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;

class BrokenRulesTest {
  /** An administrator runs any one of the commands that are shown, and then looks again. */
  @Test
  void eachBrokenRuleIsReportedAndItsRemediesAreAcceptedAndComeToAnEnd() {
    int moves = 0;
    for (int seed = 0; seed < 500; seed++) {
      Random random = new Random(seed);
      SampleSite site = SampleSite.random(random);
      for (int round = 0; site.hasSolution(); round++) {
        List<Problem> problems = BrokenRules.of(site.facts());
        assertThat(problems.isEmpty()).as("seed %d", seed).isEqualTo(site.keepsRules());
        List<Problem> warnings = problems.stream().filter(Problem::needsAttention).toList();
        if (warnings.isEmpty()) {
          break;
        }
        assertThat(round).as("seed %d", seed).isLessThan(12);
        Problem warning = warnings.get(random.nextInt(warnings.size()));
        assertThat(follow(warning, site)).as("seed %d: %s", seed, warning).isTrue();
        moves++;
      }
    }
    assertThat(moves).isGreaterThan(200);
  }

  /** Makes the move that a problem names, and returns false if that move is refused. */
  private static boolean follow(Problem problem, SampleSite site) {
    String guest = problem.get(Field.GUEST);
    String host = problem.get(Field.VALUE);
    Terms terms =
        new Terms(Terms.Way.LIVE, problem.get(Field.OPTIONS).contains("--ignore-rules"), true);
    Placement.Choice choice =
        new Placement(site.facts()).choose(site.guest(guest), terms, it -> it.host().equals(host));
    choice.target().ifPresent(it -> site.move(guest, (int) it.member().hostId()));
    return choice.target().isPresent();
  }

  @Test
  void aGuestOnAForbiddenHostIsNotJoinedThere() {
    SampleSite site = new SampleSite(2);
    site.runs("a", 1, it -> it.withTogether("shop").withOnly(List.of("kvm2")));
    site.runs("b", 2, it -> it.withTogether("shop"));

    assertThat(describe(site)).containsExactly("a to kvm2");
  }

  @Test
  void theGuestThatIsAwayMovesOnceAHostTakesIt() {
    SampleSite site = new SampleSite(2);
    site.runs("ns1", 1, it -> it.withApart("dns"));
    site.runs("ns2", 1, it -> it.withApart("dns"));
    site.setHome("ns2", 2);
    assertThat(describe(site)).containsExactly("ns2 to kvm2");

    site.change("m2", it -> it.withDrained(true));
    assertThat(describe(site)).containsExactly("notice of ns2");
  }

  private static List<String> describe(SampleSite site) {
    return BrokenRules.of(site.facts()).stream()
        .map(it ->
            it.needsAttention()
                ? it.get(Field.GUEST) + " to " + it.get(Field.VALUE)
                : "notice of " + it.get(Field.GUEST))
        .toList();
  }
}
