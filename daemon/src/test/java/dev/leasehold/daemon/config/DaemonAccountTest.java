// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class DaemonAccountTest {
  /** The default is no mistake on a host without VDSM. */
  @Test
  void anOperatorWhoIsNobodyIsSaid() throws Exception {
    DaemonOptions.Builder options = new DaemonOptions.Builder();
    options.set(DaemonOption.OPERATOR, "operator", "root");
    options.set(
        DaemonOption.OPERATOR,
        "operator",
        "60001"); // as the log names a user who is not in /etc/passwd
    options.set(DaemonOption.OPERATOR, "operator", "nobody-of-that-name");
    List<String> said = new ArrayList<>();
    assertThat(DaemonAccount.operators(options.build(), said::add)).contains(0, 60_001);
    assertThat(said).singleElement().asString().contains("operator = nobody-of-that-name");
  }
}
