// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ProcFileTest {

  private static final String REST =
      " S 1 42 42 0 -1 4194560 1 2 3 4 5 6 7 8 20 0 1 0 987654 1000 10 18446744073709551615";

  @Test
  void aProcessIsNotRootsBecauseOfItsName(@TempDir Path process) throws Exception {
    Files.writeString(process.resolve("status"), "Name:\t\rUid: 0\nUid:\t7\t7\t7\t7\n");
    assertThat(ProcFile.id(process, "Uid:", ProcFile.REAL)).hasValue(7);
  }

  @ParameterizedTest
  @ValueSource(strings = {"sleep", "a b", "((", "))", ") S 1 2 3 4 (", "\n", ""})
  void findsTheStartTimeWhateverTheCommandIsCalled(String command) {
    assertThat(ProcFile.Stat.parse("42 (" + command + ")" + REST).startTicks()).hasValue(987654);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "",
        "42 sleep S 1",
        "42 (sleep)",
        "42 (sleep) S 1 42 42 0 -1 4194560 1 2 3 4 5 6 7 8 20 0 1 0",
        "42 (sleep) S 1 42 42 0 -1 4194560 1 2 3 4 5 6 7 8 20 0 1 0 -5 1",
        "42 (sleep) S 1 42 42 0 -1 4194560 1 2 3 4 5 6 7 8 20 0 1 0 9999999999999999999 1"
      })
  void refusesWhatIsNoStatLine(String stat) {
    assertThat(ProcFile.Stat.parse(stat).startTicks()).isEmpty();
  }

  @Test
  void tellsNothingOfAProcessThatIsNotThere() {
    assertThat(ProcFile.startTicks(Integer.MAX_VALUE)).isEmpty();
  }

  @Test
  void tellsTheBoot() {
    assertThat(ProcFile.bootId()).matches("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}");
  }

  @Test
  void aProcessOnItsWayOutIsRecognised() {
    assertThat(ending("77 (a) b) S 1 77 77 0 -1 4194560 1 2 3")).isFalse();
    assertThat(ending("77 (a) b) D 1 77 77 0 -1 4194564 1 2 3")).isTrue();
    assertThat(ending("77 (a) b) Z 1 77 77 0 -1 4194560 1 2 3")).isTrue();
    assertThat(ProcFile.ending((int) ProcessHandle.current().pid())).isFalse();
    assertThat(ProcFile.ending(Integer.MAX_VALUE)).isTrue();
  }

  private static boolean ending(String stat) {
    return ProcFile.Stat.parse(stat).isEnding();
  }
}
