// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.record;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.ClusterSettings.Accepted;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.state.RecordDirectory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Which values of {@code restart_guests} a host takes from the shared storage. */
class SealedHaRecordTest {
  private static final ClusterSettings NONE = settings("none");
  private static final ClusterSettings CHOSEN = settings("chosen");
  private static final ClusterSettings ALL = settings("all");

  @TempDir private Path share;
  @TempDir private Path hosts;
  private final ClusterKey key = ClusterKey.generate();

  private static ClusterSettings settings(String restartGuests) {
    return new ClusterSettings(Map.of(Key.RESTART_GUESTS, restartGuests));
  }

  private static Accepted taken(ClusterSettings settings) {
    return new Accepted(settings, Optional.empty());
  }

  private GuestStore store(String host) {
    return new GuestStore(
        RecordDirectory.runtime(share, SealedFiles.MOST_BYTES),
        hosts.resolve(host + ".key"),
        hosts.resolve(host),
        () -> Optional.of(new UUID(1, 1)));
  }

  private SealedHaRecord host(String name, ClusterKey itsKey) throws IOException {
    itsKey.write(hosts.resolve(name + ".key"));
    return store(name).haSetting();
  }

  @Test
  void onlyTheSealedValueSwitchesHaOn() throws IOException {
    SealedHaRecord host = host("kvm1", key);
    Accepted unsealed = ALL.acceptedOver(NONE, host);
    assertThat(unsealed.settings()).isEqualTo(NONE);
    assertThat(unsealed.refusal().orElseThrow()).contains("leasehold settings restart_guests all");

    host("forger", ClusterKey.generate()).write("all");
    assertThat(ALL.acceptedOver(NONE, host).settings()).isEqualTo(NONE);

    host("kvm2", key).write("chosen");
    assertThat(ALL.acceptedOver(CHOSEN, host).settings()).isEqualTo(CHOSEN);
    assertThat(CHOSEN.acceptedOver(NONE, host)).isEqualTo(taken(CHOSEN));
  }

  @Test
  void aHostWithoutTheKeyKeepsItsValueAndCanSwitchHaOff() throws IOException {
    SealedHaRecord keyless = store("kvm1").haSetting();
    host("kvm2", key).write("all");

    assertThat(ALL.acceptedOver(ALL, keyless)).isEqualTo(taken(ALL));
    assertThat(NONE.acceptedOver(ALL, keyless)).isEqualTo(taken(NONE));
    assertThat(ALL.acceptedOver(NONE, keyless).refusal().orElseThrow()).contains(ClusterKey.FETCH);
  }

  @Test
  void anOldSealDoesNotSwitchHaOnAgain() throws IOException {
    SealedHaRecord host = host("kvm1", key);
    SealedHaRecord administrator = host("kvm2", key);
    administrator.write("all");
    byte[] old = Files.readAllBytes(share.resolve("ha"));
    administrator.write("chosen");
    assertThat(CHOSEN.acceptedOver(ALL, host)).isEqualTo(taken(CHOSEN));
    Files.write(share.resolve("ha"), old);
    assertThat(ALL.acceptedOver(CHOSEN, host).settings()).isEqualTo(CHOSEN);

    // A host with version 0.2.0 switches HA off, and leaves the sealed record as it is.
    administrator.write("all");
    assertThat(NONE.acceptedOver(ALL, host)).isEqualTo(taken(NONE));
    assertThat(ALL.acceptedOver(NONE, host).settings()).isEqualTo(NONE);

    administrator.write("all");
    assertThat(ALL.acceptedOver(NONE, host)).isEqualTo(taken(ALL));
  }

  @Test
  void theSealOutlivesAChangeOfTheKey() throws IOException {
    host("kvm1", key).write("all");
    ClusterKey both = key.withNewKey();
    store("kvm1").sealAllWith(both);

    assertThat(ALL.acceptedOver(NONE, host("kvm2", both.withoutOldKey()))).isEqualTo(taken(ALL));
  }
}
