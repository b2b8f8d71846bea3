// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Slow;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** {@code leasehold retire} with real daemons. */
@Execution(ExecutionMode.CONCURRENT)
@Slow
class RetireTest {
  @Test
  void aHostThatHasDiedIsFencedAndThenNamedNowhereUntilItJoinsAgain() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      String dir = box.leases().toString();
      GuestHost.of(box, "host_name = \"one\"").daemon();
      GuestHost two = GuestHost.of(box.otherMachine("two"), "host_name = \"two\"");
      Cli daemon = two.daemon();
      String[] status = {"status", "--all", "--lease-dir", dir};
      String both = "(?s).*cluster of (one and two|two and one) since.*";
      box.pollUntil(out -> out.matches(both), status);
      assertThat(box.start("retire", "two", "--yes", "--lease-dir", dir).expect(75).err())
          .contains("host two is alive");

      daemon.signal("KILL");
      box.pollUntil(out -> out.matches("(?s).*\n[0-9]+ +(unresponsive|down) .*"), status);
      assertThat(box.start("retire", "two", "--yes", "--lease-dir", dir).expect(0).out())
          .contains("the leases of two are free", "Host two is retired");
      assertThat(box.pollUntil(out -> out.contains("cluster of one since"), status))
          .doesNotContain("fenced by");
      assertThat(StatusOutputs.hostRows(box.query("status", "--all", "--lease-dir", dir).out()))
          .hasSize(1);
      box.start("retire", "two", "--lease-dir", dir).expect(66);

      two.daemon();
      box.pollUntil(out -> out.matches(both), status);
    }
  }
}
