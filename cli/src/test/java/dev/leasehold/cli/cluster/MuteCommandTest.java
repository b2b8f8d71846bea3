// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.fault.Mute;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.console.Failure;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** How {@code leasehold mute} changes the list of mutes. */
class MuteCommandTest {
  private static final Instant NOW = Instant.parse("2027-01-02T10:00:00Z");

  private static Problem down(int number) {
    return ProblemKind.GUEST_DOWN
        .problem()
        .with(Field.GUEST, "web" + number)
        .with(Field.SINCE, NOW);
  }

  private static Mute mute(int number) {
    return Mute.of(down(number), NOW);
  }

  private static MuteCommand command(Optional<String> subject) {
    MuteCommand command = new MuteCommand();
    command.givenKind = "guest_down";
    command.givenSubject = subject;
    return command;
  }

  @Test
  void theSubjectMayBeLeftOutOnlyIfItIsClear() throws Failure {
    MuteCommand command = command(Optional.empty());
    assertThat(command.changed(List.of(mute(1), mute(2)), List.of(down(1)), NOW))
        .containsExactly(mute(2), mute(1));
    assertThatThrownBy(() -> command.changed(List.of(), List.of(down(1), down(2)), NOW))
        .hasMessageContainingAll("web1", "web2");
    assertThatThrownBy(() -> command.changed(List.of(), List.of(), NOW))
        .hasMessageContaining("no problem guest_down");
  }

  @Test
  void theEndOfAMuteLeavesTheOthers() throws Failure {
    MuteCommand command = command(Optional.of("web1"));
    command.end = true;
    assertThat(command.changed(List.of(mute(1), mute(2)), List.of(), NOW)).containsExactly(mute(2));
  }

  @Test
  void onlyUnusedMutesMakeRoom() throws Failure {
    MuteCommand command = command(Optional.of("web99"));
    List<Mute> many = IntStream.range(0, 99).mapToObj(MuteCommandTest::mute).toList();
    assertThat(command.changed(many, List.of(down(0), down(99)), NOW))
        .contains(mute(0), mute(98), mute(99))
        .doesNotContain(mute(1));
    List<Problem> all = IntStream.range(0, 100).mapToObj(MuteCommandTest::down).toList();
    assertThatThrownBy(() -> command.changed(many, all, NOW)).hasMessageContaining("no room");
  }
}
