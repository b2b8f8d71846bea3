// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.guests.failover.Definition;
import dev.leasehold.guests.failover.GuestRecord;
import dev.leasehold.guests.failover.GuestRecord.End;
import dev.leasehold.guests.failover.GuestRecord.RecordedLease;
import dev.leasehold.lease.Member;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BegunRestartsTest {
  private static final UUID WEB = new UUID(1, 1);
  private static final Instant SINCE = Instant.parse("2026-05-03T10:00:00Z");
  private static final GuestRecord RECORD =
      new GuestRecord(
          new GuestRecord.Traits(
              WEB,
              "web",
              true,
              Definition.UNKNOWN,
              1,
              List.of(),
              List.of(),
              List.of(),
              List.of(),
              List.of(),
              List.of(),
              "",
              "",
              0),
          new GuestRecord.Run(
              "m1", "kvm1", new Member(1, 1), true, 60, 42, SINCE, SINCE, false, End.CRASHED),
          List.of(new RecordedLease("lease", "/images/web.raw", 7)),
          List.of(),
          true,
          Optional.of(new Member(1, 1)));

  private final List<String> warnings = new ArrayList<>();
  private long now;

  private BegunRestarts daemon(Path directory) throws IOException {
    return new BegunRestarts(directory, () -> now, warnings::add);
  }

  private void passLateStart(BegunRestarts restarts) {
    now += BegunRestarts.LATE_START.toNanos() + 1;
    restarts.removeOld();
  }

  @Test
  void theNextDaemonKnowsARestartForAWhile(@TempDir Path directory) throws IOException {
    daemon(directory).add(RECORD);

    BegunRestarts next = daemon(directory);
    next.removeOld();
    assertThat(next.of(WEB)).contains(RECORD);

    passLateStart(next);
    assertThat(next.has(WEB)).isFalse();
    assertThat(directory).isEmptyDirectory();
  }

  @Test
  void aRestartDoesNotExpireWhileItIsAwaited(@TempDir Path directory) throws IOException {
    BegunRestarts restarts = daemon(directory);
    restarts.add(RECORD);
    restarts.giveUp(WEB);
    restarts.add(RECORD);

    passLateStart(restarts);

    assertThat(restarts.has(WEB)).isTrue();
  }

  @Test
  void aRefusalEndsARestartUnlessAnEarlierOneMayContinue(@TempDir Path directory)
      throws IOException {
    BegunRestarts restarts = daemon(directory);
    restarts.add(RECORD);
    restarts.refused(WEB);
    assertThat(restarts.has(WEB)).isFalse();

    restarts.add(RECORD);
    restarts.giveUp(WEB);
    restarts.add(RECORD);
    restarts.refused(WEB);
    assertThat(restarts.has(WEB)).isTrue();

    passLateStart(restarts);
    assertThat(restarts.has(WEB)).isFalse();
  }

  @Test
  void aDamagedFileIsNamedAndIgnored(@TempDir Path directory) throws IOException {
    Files.writeString(directory.resolve(WEB.toString()), "garbage");

    assertThat(daemon(directory).has(WEB)).isFalse();
    assertThat(warnings).singleElement().asString().contains(WEB + " is ignored");
  }
}
