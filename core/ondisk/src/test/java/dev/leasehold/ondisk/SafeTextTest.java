// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class SafeTextTest {
  /** Half of one could be no name: a run with such a command line would not be started. */
  @Test
  void aTextIsCutBetweenCharacters() {
    String text = "aé😀b";

    assertThat(SafeText.start(text, 2)).isEqualTo("a");
    assertThat(SafeText.start(text, 6)).isEqualTo("aé");
    assertThat(SafeText.start(text, 7)).isEqualTo("aé😀");
    assertThat(SafeText.start(text, 48)).isEqualTo(text);
  }
}
