// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.lease.Member;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/** Records of guests, and a store for them, for the tests of commands. */
public final class SampleGuests {
  public static final Instant NOW = Instant.parse("2026-05-03T10:00:00Z");

  private SampleGuests() {}

  /** The store below a directory, as a host sees it whose key is the file HOST.key there. */
  public static GuestStore store(Path home, String host) {
    return new GuestStore(
        RecordDirectory.readableByAll(home.resolve("records")),
        home.resolve(host + ".key"),
        home.resolve(host),
        () -> Optional.of(new UUID(1, 1)));
  }

  /** A guest with HA that runs on kvm1. */
  public static GuestRecord running(String name, GuestRecord.RecordedLease... leases) {
    UUID uuid = UUID.nameUUIDFromBytes(name.getBytes(StandardCharsets.UTF_8));
    return GuestRecord.of(
        GuestRecord.Traits.of(uuid, name, 1, List.of("/" + name)),
        new GuestRecord.Run(
            "m1",
            "kvm1",
            new Member(1, 1),
            true,
            60,
            RunId.ofPid(42),
            NOW,
            NOW,
            false,
            GuestRecord.End.NONE,
            Optional.empty(),
            false),
        List.of(leases));
  }

  /** A guest that was stopped and undefined on kvm1. */
  public static GuestRecord deleted(String name) {
    GuestRecord.Traits guest = running(name).guest();
    return running(name)
        .with(guest.defined(name, guest.definition().deletedSince(NOW)))
        .ended(GuestRecord.End.ON_PURPOSE);
  }
}
