// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.guests.failover.Restarter.AtBoot;
import dev.leasehold.guests.leases.Guest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class AutostartsTest implements Autostarts.Site {
  private static final Guest WEB = new Guest(new UUID(1, 1), "web", 100);
  private static final Guest ONCE = new Guest(new UUID(2, 2), "once", 101);

  private final Map<String, AtBoot> verdicts = new HashMap<>();
  private final List<String> started = new ArrayList<>();
  private long nanos;
  private boolean hasAnswered;

  @TempDir private Path directory;

  /** Starts a daemon on a host that has these autostart links. */
  private Autostarts daemon(Set<String> links) throws IOException {
    Path folder = Files.createTempDirectory(directory, "autostart");
    for (String link : links) {
      Files.createSymbolicLink(folder.resolve(link), directory);
    }
    return new Autostarts(this, directory.resolve("list"), folder, directory);
  }

  private Autostarts daemon() throws IOException {
    return daemon(Set.of("web.xml", "once.xml.once"));
  }

  @Test
  void libvirtStartsTheGuestsItselfOnceTheHostHasJoined() throws IOException, LeaseFailure {
    Autostarts autostarts = daemon();
    assertThat(autostarts.admits(WEB)).isFalse();
    verdicts.putAll(Map.of("web", AtBoot.STARTS, "once", AtBoot.STARTS));
    assertThat(autostarts.admits(WEB)).isTrue();
    assertThat(autostarts.admits(ONCE)).isTrue();
    assertThat(autostarts.isAutostart(WEB)).isTrue();
    autostarts.hasRun("web");

    hasAnswered = true;
    assertThat(autostarts.catchUp()).isFalse();
    assertThat(started).as("the guests whose start has failed").containsExactly("once");
    assertThat(directory.resolve("autostarted")).doesNotExist();
  }

  @Test
  void aGuestThatHasMovedIsRefusedButMayThenBeStartedByHand() throws IOException, LeaseFailure {
    Autostarts autostarts = daemon();
    verdicts.put("once", AtBoot.MOVED);
    assertThatThrownBy(() -> autostarts.admits(ONCE)).hasMessageContaining("is refused");
    assertThat(daemon().admits(ONCE)).isTrue();
  }

  @Test
  void guestsWhoseStorageComesLateAreStartedLaterEvenByTheNextDaemon()
      throws IOException, LeaseFailure {
    Autostarts autostarts = daemon();
    assertThat(autostarts.admits(WEB)).isFalse();
    nanos += Autostarts.WAIT.toNanos();
    assertThatThrownBy(() -> autostarts.admits(WEB)).hasMessageContaining("once that is known");
    assertThatThrownBy(() -> autostarts.admits(ONCE)).hasMessageContaining("once that is known");

    hasAnswered = true;
    Autostarts next = daemon(Set.of("web.xml"));
    assertThat(next.catchUp()).isTrue();
    verdicts.putAll(Map.of("web", AtBoot.STARTS, "once", AtBoot.STARTS));
    assertThat(next.catchUp()).isFalse();
    assertThat(started).containsExactly("web", "once");
  }

  @Test
  void aGuestIsNotStartedLaterIfAPersonHasStartedItOrDisabledItsAutostart()
      throws IOException, LeaseFailure {
    Autostarts autostarts = daemon();
    hasAnswered = true;
    assertThat(autostarts.admits(ONCE)).isTrue();
    assertThat(autostarts.isAutostart(ONCE)).isFalse();
    verdicts.putAll(Map.of("web", AtBoot.STARTS, "once", AtBoot.STARTS));
    assertThat(daemon(Set.of()).catchUp()).isFalse();
    assertThat(started).isEmpty();
  }

  @Test
  void nothingIsLeftIfLibvirtHasRunBeforeTheDaemon() throws IOException {
    Files.createFile(directory.resolve("autostarted"));
    hasAnswered = true;
    assertThat(daemon().catchUp()).isFalse();
  }

  @Override
  public long nanos() {
    return nanos;
  }

  @Override
  public boolean hasLibvirtAnswered() {
    return hasAnswered;
  }

  @Override
  public int rank(String guest) {
    return guest.equals("web") ? 0 : 1;
  }

  @Override
  public AtBoot judge(String guest) {
    return verdicts.getOrDefault(guest, AtBoot.LATER);
  }

  @Override
  public boolean start(String guest) {
    return started.add(guest);
  }
}
