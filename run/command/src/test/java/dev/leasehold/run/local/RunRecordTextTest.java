// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.run.local;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.console.disk.Disk;
import dev.leasehold.console.disk.DiskMode;
import dev.leasehold.engine.port.Processes.ProcessId;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class RunRecordTextTest {
  static final RunRecord RUN =
      new RunRecord(
          new Origin("boot-1", 3, 4026531836L),
          new ProcessId(4242, 99),
          "kvm1.0123456789ab",
          "/srv/leases",
          7,
          10,
          1_700_000_000,
          RunRecord.Phase.HELD,
          Optional.of(new ProcessId(4300, 100)),
          "sh -c 'echo \\n a'\r\nb",
          List.of(
              new Disk("/a b", DiskMode.EXCLUSIVE, Optional.of("file 8:1 12")),
              new Disk("/c", DiskMode.SHARED, Optional.empty())),
          RunRecord.Peer.WDMD);

  @Test
  void comesBackAsItWas() {
    assertThat(RunRecordText.decode(RunRecordText.encode(RUN))).contains(RUN);
    RunRecord joining = RUN.claiming(9);
    assertThat(RunRecordText.decode(RunRecordText.encode(joining))).contains(joining);
  }

  /** Else a run that was started before an upgrade and one after it would write to one disk. */
  @Test
  void otherVersionsReadItAndAreRead() {
    String text =
        """
        leasehold-run 1
        boot boot-1
        suspended 3
        pidns 4026531836
        supervisor 4242 99
        owner kvm1.0123456789ab
        lease-dir /srv/leases
        host-id 7
        io-timeout 10
        since 1700000000
        phase HELD
        command 4300 100
        command-line sh -c 'echo \\\\n a'\\r\\nb
        disk EXCLUSIVE /a b
        file file 8:1 12
        disk SHARED /c
        file none
        watchdog wdmd
        end
        """;
    assertThat(RunRecordText.encode(RUN)).isEqualTo(text);
    assertThat(RunRecordText.decode(text.replace("host-id 7\n", "host-id 7\ngeneration 0\n")))
        .as("an unknown line is skipped")
        .contains(RUN);
  }

  @Test
  void whatIsNotWholeIsNotBelieved() {
    String text = RunRecordText.encode(RUN);
    for (int length = 0; length < text.length() - 1; length++) {
      assertThat(RunRecordText.decode(text.substring(0, length))).isEmpty();
    }
    assertThat(RunRecordText.decode(text.replace("leasehold-run 1", "leasehold-run 2"))).isEmpty();
    assertThat(RunRecordText.decode(text.replace("host-id 7", "host-id x"))).isEmpty();
    assertThat(RunRecordText.decode(text.replace("phase HELD", "phase SLEEPING"))).isEmpty();
    assertThat(RunRecordText.decode(text.replace("owner ", "owner a\nowner "))).isEmpty();
    assertThat(RunRecordText.decode(text.replace("since ", "since -"))).isEmpty();
    assertThat(RunRecordText.decode(text.replace("since ", "since 999999"))).isEmpty();
    assertThat(RunRecordText.decode(text.replace("supervisor ", "supervisor -"))).isEmpty();
  }
}
