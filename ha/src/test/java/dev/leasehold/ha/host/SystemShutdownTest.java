// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.ha.record.UnfitReason;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class SystemShutdownTest {
  private Optional<List<String>> answer = Optional.empty();
  private long nanos;
  private final SystemShutdown shutdown = new SystemShutdown(_ -> answer, () -> nanos);

  @Test
  void onlyTheWordOfSystemdCountsAndACancelledShutdownIsForgotten() {
    assertThat(shutdown.hasBegun()).isFalse();
    answer = Optional.of(List.of("degraded"));
    assertThat(shutdown.hasBegun()).isFalse();
    answer = Optional.of(List.of("stopping"));
    assertThat(shutdown.hasBegun()).isTrue();
    answer = Optional.of(List.of("running"));
    nanos += Duration.ofSeconds(10).toNanos();
    assertThat(shutdown.hasBegun()).isFalse();
  }

  @Test
  void theShutdownBeginsWhileLogindWaitsForLibvirt() {
    SystemShutdown delayed =
        new SystemShutdown(
            argv -> Optional.of(List.of(argv[0].equals("busctl") ? "b true" : "running")),
            () -> nanos);
    assertThat(delayed.hasBegun()).isTrue();
  }

  @Test
  void afterTheRebootOnlyMemoryOfTheLastRunIsRestored() {
    Instant run = Instant.parse("2026-05-03T10:00:00Z");
    assertThat(RebootStart.of(Optional.of(run.plusSeconds(1)), run)).isEqualTo(RebootStart.RESTORE);
    assertThat(RebootStart.of(Optional.of(run.minusSeconds(1)), run)).isEqualTo(RebootStart.BOOT);
  }

  @Test
  void aTransientGuestIsCreatedAgainOnlyIfItsRecordNamesItsImages() throws IOException {
    GuestRecord fit = SampleRecords.of("transient");
    GuestRecord copying = fit.with(fit.guest().withUnfit(Optional.of(UnfitReason.IN_BLOCK_JOB)));
    GuestRecord switching =
        fit.withLeases(List.of(new GuestRecord.RecordedLease("a", "/overlay", 1)));

    assertThat(RebootStart.of(fit)).isEqualTo(RebootStart.CREATE);
    assertThatThrownBy(() -> RebootStart.of(copying)).isInstanceOf(IOException.class);
    assertThatThrownBy(() -> RebootStart.of(switching)).isInstanceOf(IOException.class);
  }
}
