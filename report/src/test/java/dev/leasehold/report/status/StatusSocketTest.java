// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.report.status;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.report.status.StatusSocket.Question;
import org.junit.jupiter.api.Test;

class StatusSocketTest {
  @Test
  void commandsAndDaemonsOfDifferentFormatsDoNotTalk() {
    Question question = new Question("/l", Detail.STATUS, LeaseQuery.NOTHING);
    assertThat(Question.parse(question.line())).hasValue(question);
    assertThat(Question.parse("STATUS\0/l\0\0\0\n")).isEmpty();
    assertThat(Question.parse("STATUS\0/l\0\0\0other\0\n")).isEmpty();
  }
}
