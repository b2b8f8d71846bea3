// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.key;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.fault.Mute;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.Records;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What a writer of the share can do to the cluster's settings. */
class SealedSettingsTest {
  private static final ClusterSettings ON = new ClusterSettings(Map.of(Key.RESTART_GUESTS, "all"));
  private static final ClusterSettings OFF =
      new ClusterSettings(Map.of(Key.RESTART_GUESTS, "none"));

  private final ClusterKey key = ClusterKey.generate();
  private Records share;
  private SealedSettings host;

  @BeforeEach
  void open(@TempDir Path directory) {
    share = RecordDirectory.readableByAll(directory);
    host = new SealedSettings(share, Optional.of(key));
  }

  private void assertRefused(ClusterSettings copy, String why) throws IOException {
    assertThat(host.acceptedOver(copy).settings()).isEqualTo(copy);
    assertThat(host.acceptedOver(copy).refusal().orElseThrow()).contains(why);
  }

  @Test
  void aRecordThatIsEditedUnsealedOrSealedWithAnotherKeyChangesNothing() throws IOException {
    ClusterSettings copy = host.change(OFF, ON, Instant.EPOCH);
    assertThat(host.acceptedOver(ClusterSettings.NONE).settings()).isEqualTo(copy);

    Fields sealed = share.read(ClusterSettings.RECORD, ClusterSettings.KIND).orElseThrow();
    share.replace(
        ClusterSettings.RECORD, ClusterSettings.KIND.encode(sealed.put("outage_tolerance", 1)));
    assertRefused(ClusterSettings.NONE, "outage_tolerance is 1 instead of unset");
    OFF.withSerial(99).write(share);
    host.sealIfEqual(copy, SealedSettings.read(share));
    assertRefused(copy, "not sealed");
    new SealedSettings(share, Optional.of(ClusterKey.generate())).restore(OFF.withSerial(99));
    assertRefused(copy, "not sealed");
  }

  @Test
  void aRetiredKeyIsIgnoredButKeptForOlderHostsUnlessItIsForged() throws IOException {
    Fields old = OFF.fields().put(Key.RETIRED, "device");
    share.replace(ClusterSettings.RECORD, ClusterSettings.KIND.encode(old));
    assertThat(ClusterSettings.read(share)).isEqualTo(OFF);

    new SealedSettings(share, Optional.empty()).change(OFF, ON, Instant.EPOCH);
    assertThat(SealedSettings.read(share).orElseThrow().find(Key.RETIRED)).hasValue("device");
    host.change(ON, OFF, Instant.EPOCH);
    assertThat(SealedSettings.read(share).orElseThrow().find(Key.RETIRED)).isEmpty();
  }

  @Test
  void anOlderOrMissingRecordChangesNothing() throws IOException {
    ClusterSettings first = host.change(ON, OFF, Instant.ofEpochSecond(5));
    ClusterSettings copy = host.change(first, ON, Instant.EPOCH);
    assertThat(host.acceptedOver(first).settings()).as("despite a slow clock").isEqualTo(copy);
    host.restore(first);
    assertRefused(copy, "older");
    share.remove(ClusterSettings.RECORD);
    assertThat(host.acceptedOver(copy).settings()).isEqualTo(copy);
  }

  @Test
  void aMuteCountsOnlyInTheNewestSealedRecord() throws Exception {
    List<Mute> mutes =
        List.of(new Mute(ProblemKind.GUEST_DOWN, "web 1", Severity.CRITICAL, -7, Instant.EPOCH));
    ClusterSettings muted = host.change(ON, ON.withMutes(mutes), Instant.EPOCH);
    assertThat(host.acceptedOver(ON).settings().mutes()).isEqualTo(mutes);
    assertThat(host.acceptedOver(muted.withMutes(List.of())).settings())
        .as("after an upgrade")
        .isEqualTo(muted);
    assertThat(new SealedSettings(share, Optional.empty()).acceptedOver(ON).settings().mutes())
        .isEmpty();
    assertThat(muted.withIsolation(Optional.of("5")).mutes()).isEqualTo(mutes);

    ClusterSettings ended = host.change(muted, ON, Instant.EPOCH);
    host.restore(muted);
    assertThat(host.acceptedOver(ended).settings().mutes()).as("replayed").isEmpty();
    muted.withSerial(99).write(share);
    assertThat(host.acceptedOver(ended).settings().mutes()).as("forged").isEmpty();
    host.sealIfEqual(ended, SealedSettings.read(share));
    assertThat(host.acceptedOver(ended).settings().mutes()).as("sealed again").isEmpty();

    muted.remember(share, "/store");
    assertThat(ClusterSettings.remembered(share, "/store")).as("after a restart").isEqualTo(muted);
  }

  @Test
  void theFirstHostWithAKeySealsWhatItObeys() throws IOException {
    ON.write(share);
    assertThat(host.acceptedOver(ON).refusal()).isEmpty();
    host.sealIfEqual(ON, SealedSettings.read(share));
    assertThat(host.acceptedOver(ClusterSettings.NONE).settings().values()).isEqualTo(ON.values());
  }

  @Test
  void eitherKeyCountsDuringAChangeOfTheKey() throws IOException {
    ClusterKey both = key.withNewKey();
    new SealedSettings(share, Optional.of(both)).restore(ON);
    assertThat(host.acceptedOver(OFF).refusal()).isEmpty();
    assertThat(
            new SealedSettings(share, Optional.of(both.withoutOldKey()))
                .acceptedOver(OFF)
                .refusal())
        .isEmpty();
  }

  @Test
  void aForgedRecordNeitherRedirectsNorEndsTheMailOfAnyHost() throws IOException {
    ClusterSettings copy = new ClusterSettings(Map.of(Key.NOTIFY_MAIL, "ops@example.org"));
    for (Optional<ClusterKey> own : List.of(Optional.of(key), Optional.<ClusterKey>empty())) {
      host = new SealedSettings(share, own);
      new ClusterSettings(Map.of(Key.NOTIFY_MAIL, "thief@example.org")).write(share);
      assertRefused(copy, "thief@example.org");
      assertRefused(ClusterSettings.NONE, "thief@example.org");
      ClusterSettings.NONE.write(share);
      assertRefused(copy, "notify_mail");
    }
  }

  @Test
  void aRecordFromBeforeTheKeyDoesNotEndTheEncryptionOfMigrations() throws IOException {
    host = new SealedSettings(share, Optional.empty());
    new ClusterSettings(Map.of(Key.MIGRATION_STREAM, "plain")).write(share);

    assertRefused(ClusterSettings.NONE, "migration_stream");
  }

  @Test
  void aHostWithoutAKeyTakesNeitherHaNorASerialNumber() throws IOException {
    host = new SealedSettings(share, Optional.empty());
    ON.write(share);
    assertRefused(OFF, ClusterKey.FETCH);
    OFF.withSerial(Long.MAX_VALUE).write(share);
    assertThat(host.acceptedOver(ON).settings()).isEqualTo(OFF);
  }
}
