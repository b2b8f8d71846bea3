// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.DeviceLayout;
import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import dev.leasehold.testkit.Waiting;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.UUID;
import org.junit.jupiter.api.Test;

/** Requests to a daemon whose lease store is a device, for which a file stands. */
@NeedsRoot
@Slow
class DeviceRequestsTest {
  private static final UUID CLUSTER = new UUID(1, 1);
  private static final UUID WEB = new UUID(0, 1);
  private static final UUID UNRECORDED = new UUID(0, 2);

  /** Stands for the guard of the device while no daemon runs. */
  private static final class Unguarded implements Claim {
    @Override
    public void take(ResourceLocation lease) {}

    @Override
    public void ensureValid() {}

    @Override
    public void drop() {}

    @Override
    public void close() {}
  }

  @Test
  void theDaemonCarriesOverridesOutAndRemovesTheirRequests() throws Exception {
    try (Sandbox box = Sandbox.create()) {
      Path own = Files.createDirectory(box.directory().resolve("host"));
      Path device = own.resolve("device.img");
      try (RandomAccessFile file = new RandomAccessFile(device.toFile(), "rw")) {
        file.setLength(64L * DeviceLayout.AREA);
      }
      GuestHost host =
          GuestHost.of(box, "disk_lease_dir = \"" + device + "\"", "restart_guests = \"all\"");
      Path conf = Files.copy(host.configuration(), own.resolve("leasehold.conf"));
      Path key = own.resolve("cluster.key");
      ClusterKey.generate().write(key);
      LeaseStore leases = new LeaseDirectory(device.toString(), false).store();
      leases.initialize(
          new LeaseStore.FirstLockspace(CLUSTER, Sandbox.IO_TIMEOUT, false, OptionalInt.empty()),
          ConfigFiles.read(conf, own.resolve("none")).config(),
          _ -> {});
      Records files = leases.guestRecords(Unguarded::new);
      GuestStore store = new GuestStore(files, key, own, () -> Optional.of(CLUSTER));
      store.keep(stoppedWeb(), GuestArchive.EMPTY);
      box.startWith(conf, "daemon").awaitErr("event=lockspace_joined");

      assertThat(box.startWith(conf, "guests", "web", "--forget").expect(0).out())
          .contains("/web.raw");
      assertThat(store.record(WEB)).contains(stoppedWeb().forgotten());

      Path choices = Path.of(box.environment().get("LEASEHOLD_STATE_DIR"), "guests/firmware");
      box.startWith(conf, "guests", "web", "--firmware", "recorded").expect(0);
      assertThat(choices.resolve(WEB.toString())).content().contains("choice=RECORDED");
      box.startWith(conf, "guests", UNRECORDED.toString(), "--firmware", "local").expect(0);
      assertThat(choices.resolve(UNRECORDED.toString())).content().contains("choice=LOCAL");
      box.startWith(conf, "guests", "db", "--firmware", "local").expect(66);

      // A run has the daemon create its lease on the device.
      String disk = box.disk("disk").toString();
      box.startWith(conf, "run", "--disk", disk, "--", "sh", "-c", "echo up; sleep 300")
          .awaitOut("up");
      assertThat(leases.leases()).contains(LeaseName.ofPath(disk));
      assertThat(host.start("db", host.process(), Path.of(disk))).contains("is in use");

      Waiting.until(
          "the removal of the requests", Cli.TIMEOUT, () -> files.names("request-").isEmpty());
    }
  }

  private static GuestRecord stoppedWeb() {
    Instant then = Instant.parse("2026-05-03T10:00:00Z");
    return GuestRecord.of(
        GuestRecord.Traits.of(WEB, "web", 1, List.of("/web.raw")),
        new GuestRecord.Run(
            "m2",
            "kvm2",
            new Member(2, 1),
            true,
            60,
            RunId.ofPid(42),
            then,
            then,
            false,
            End.ON_PURPOSE,
            Optional.empty(),
            false),
        List.of());
  }
}
