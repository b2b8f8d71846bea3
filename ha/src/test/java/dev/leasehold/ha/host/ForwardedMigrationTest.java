// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.config.MaintenanceSettings;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.client.LibvirtException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class ForwardedMigrationTest {
  private static final String NO_SOCKET =
      "operation failed: job 'migration out' failed: Channel error: Input/output error";

  private final List<String> begun = new ArrayList<>();

  @Test
  void aSocketThatCannotBeOpenedGivesWayToTheTunnelOnce() throws IOException {
    Libvirt.Migration migration = failing("web1", LibvirtException.refused(NO_SOCKET));

    assertThat(migration.isDone()).isFalse();
    assertThatThrownBy(migration::isDone).hasMessage(NO_SOCKET);
    assertThat(begun).hasSize(2);
    assertThat(begun.getFirst()).matches(".*&keyfile=(/run/\\S+[.]web1) --migrateuri unix://\\1");
    assertThat(begun.getLast()).endsWith("command=leasehold-ssh --p2p --tunnelled");
  }

  @Test
  void noOtherFailureIsRepeated() throws IOException {
    for (Libvirt.Migration migration :
        List.of(
            failing("web1", LibvirtException.unanswered(NO_SOCKET)),
            failing("web1", LibvirtException.refused("-vnc 192.0.2.1:0: Failed to bind socket")),
            failing("web1", LibvirtException.refused("job 'migration out': canceled by client")))) {
      assertThatThrownBy(migration::isDone).isInstanceOf(LibvirtException.class);
    }
    assertThat(begun).hasSize(3);
  }

  @Test
  void anUnusualNameStaysOutOfTheUri() throws IOException {
    Libvirt.Migration _ = failing("a&command=evil", LibvirtException.refused(NO_SOCKET));

    assertThat(begun.getFirst()).doesNotContain("evil");
  }

  private Libvirt.Migration failing(String guest, LibvirtException failure) throws IOException {
    MaintenanceSettings settings =
        new MaintenanceSettings(
            Duration.ZERO, MaintenanceSettings.URI_WITH_OUR_SSH, List.of(), false);
    ForwardedMigration.Route route =
        (uri, options) -> {
          begun.add(uri + " " + String.join(" ", options));
          return new Failing(failure);
        };
    return new ForwardedMigration(guest, "kvm2", settings, route, _ -> {});
  }

  private record Failing(LibvirtException failure) implements Libvirt.Migration {
    @Override
    public boolean isDone() throws LibvirtException {
      throw failure;
    }

    @Override
    public int percent() {
      return 0;
    }

    @Override
    public void cutOff() {}
  }
}
