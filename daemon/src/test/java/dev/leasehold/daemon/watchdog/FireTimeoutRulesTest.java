// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.daemon.files.ResetKind;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Which watchdog timeouts a host takes while its guests run. */
class FireTimeoutRulesTest {
  @Test
  void wdmdKeepsItsTimeout() {
    FireTimeoutRules rules = new FireTimeoutRules(ResetKind.WDMD, 30, 60);

    assertThat(rules.keepReason(15, () -> true).orElseThrow()).startsWith("wdmd keeps its timeout");
    assertThat(rules.keepReason(60, () -> true).orElseThrow()).startsWith("wdmd keeps its timeout");
  }

  @Test
  void aDeviceGetsNoTimeoutThatIsTooShortForARestart() {
    FireTimeoutRules rules = new FireTimeoutRules(ResetKind.DEVICE, 60, 60);

    assertThat(rules.keepReason(15, () -> true)).isEmpty();
    assertThat(rules.keepReason(14, () -> true).orElseThrow()).startsWith("14 s are too short");
    assertThat(new FireTimeoutRules(ResetKind.NONE, 60, 60).keepReason(14, () -> true)).isEmpty();
  }

  /** A host with sanlock waits for the timeout of its own files, which may be the default. */
  @ParameterizedTest
  @CsvSource({
    "15, 60, 60, true",
    "15, 60, 61, false",
    "15, 30, 30, true",
    "15, 30, 31, false",
    "15, 120, 61, false",
    "120, 60, 90, true"
  })
  void besideSanlockTheTimeoutDoesNotRiseAboveWhatSanlockAssumes(
      int armed, int ofFiles, int wanted, boolean isTaken) {
    FireTimeoutRules rules = new FireTimeoutRules(ResetKind.DEVICE, armed, ofFiles);

    assertThat(rules.keepReason(wanted, () -> false).isEmpty()).isEqualTo(isTaken);
    assertThat(rules.keepReason(wanted, () -> true)).isEmpty();
  }
}
