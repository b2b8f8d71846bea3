// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import static dev.leasehold.ha.record.SampleRecords.THEN;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.libvirt.domain.Hardware;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/**
 * No upgrade rewrites the record of a guest that does not run. So a record that lacks the fields
 * that were added later is still read, and its guest keeps HA and its firmware state.
 */
class EarlierRecordsTest {
  private static final Instant EDITED = THEN.minusSeconds(60);
  private static final Hardware HARDWARE =
      Hardware.of("<domain><memory unit='KiB'>1048576</memory><vcpu>2</vcpu></domain>");

  private static GuestRecord read(End end, Hardware hardware) throws DamagedRecordException {
    Fields head =
        new Fields()
            .put("uuid", SampleRecords.uuid("web"))
            .put("name", "web")
            .put("wanted", true)
            .put("memory", 1024)
            .putAll("disks", List.of("/web"))
            .put("bound", "")
            .put("unfit", "")
            .put("digest", 7)
            .put("machine", "m1")
            .put("host", "kvm1")
            .put("member", "1:1")
            .put("watchdog", true)
            .put("fire_timeout", 60)
            .put("pid", 42)
            .put("since", THEN)
            .put("noted", THEN)
            .put("ended", end != End.NONE)
            .put("paused", false)
            .put("end", end)
            .putItems(
                "lease", List.of(new Fields().put("name", "a").put("disk", "/web").put("lver", 5)))
            .put("tried", false)
            .put("autostart", true)
            .put("marked", true)
            .putAll("hardware", hardware.parts())
            .put("edited", EDITED)
            .put("serial", 1);
    return GuestStore.decode(new RecordKind("guest", 1).encode(head));
  }

  @Test
  void aRunningGuestStillFailsOver() throws DamagedRecordException {
    GuestRecord web = read(End.NONE, HARDWARE);

    assertThat(web.wantsFailover()).isTrue();
    assertThat(web.guest().unfitReason()).isEmpty();
    assertThat(web.leases()).containsExactly(new GuestRecord.RecordedLease("a", "/web", 5));
    assertThat(web.firmwareVersion().isFinal()).isFalse();
    assertThat(web.guest().definition())
        .isEqualTo(
            new Definition(
                true,
                true,
                Definition.Presence.DEFINED,
                "",
                Optional.empty(),
                HARDWARE,
                EDITED,
                EDITED,
                List.of(),
                Leftovers.NONE));
  }

  @Test
  void aStoppedGuestIsListedAndItsRecordHasTheStateOfItsLastRun() throws DamagedRecordException {
    GuestRecord web = read(End.ON_PURPOSE, Hardware.UNKNOWN);

    assertThat(web.isListed()).isTrue();
    assertThat(web.guest().definition().presence()).isEqualTo(Definition.Presence.TRANSIENT);
    assertThat(web.firmwareVersion())
        .isEqualTo(
            new FirmwareVersion(
                "m1", "kvm1", web.run().member(), RunId.ofPid(42), THEN, THEN, Map.of(), true));
  }

  @Test
  void aColdMoveKeepsItsDestination() throws DamagedRecordException {
    Fields head = RecordFormat.fields(SampleRecords.of("web")).put("destination", "kvm2");

    assertThat(RecordFormat.parse(head).wish()).contains(new Wish.MoveCold("kvm2", false));
  }

  @Test
  void aLeaseInARemovedStoreKeepsItsGuestFromFailingOver() throws DamagedRecordException {
    GuestRecord web = SampleRecords.of("web").withLeases(List.of());
    Fields lease =
        new Fields().put("name", "a").put("disk", "/web").put("lver", 5).put("store", "far");

    GuestRecord read =
        RecordFormat.parse(RecordFormat.fields(web).putItems("lease", List.of(lease)));

    assertThat(read.leases()).isEmpty();
    assertThat(read.guest().unfitReason().orElseThrow().message())
        .contains("store that was removed");
  }
}
