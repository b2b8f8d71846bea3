// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.lease.Member;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/** SampleRecords of guests that ran on kvm1, each with the disk /NAME. */
public final class SampleRecords {
  public static final Member KVM1 = new Member(1, 1);
  public static final Instant THEN = Instant.parse("2026-05-03T10:00:00Z");

  private SampleRecords() {}

  public static UUID uuid(String name) {
    return UUID.nameUUIDFromBytes(name.getBytes(StandardCharsets.UTF_8));
  }

  /** With these leases in version 5, if not that of its disk. */
  public static GuestRecord of(
      String name, long memory, String bound, long digest, String... leases) {
    List<String> disks = List.of("/" + name);
    return new GuestRecord(
        new GuestRecord.Traits(
            uuid(name),
            name,
            true,
            Definition.UNKNOWN,
            memory,
            disks,
            List.of(),
            List.of("/base"),
            List.of("/left"),
            List.of(),
            List.of(new PathLinks("/base", List.of("/base -> a", "/a -> b"))),
            bound,
            Optional.empty(),
            digest),
        new GuestRecord.Run(
            "m1",
            "kvm1",
            KVM1,
            true,
            60,
            RunId.ofPid(42),
            THEN,
            THEN,
            false,
            GuestRecord.End.NONE,
            Optional.empty(),
            false),
        (leases.length == 0 ? disks : List.of(leases))
            .stream().map(disk -> new GuestRecord.RecordedLease(disk, disk, 5)).toList(),
        List.of(),
        false,
        Optional.empty(),
        Optional.empty(),
        Home.PRESENT_HOST,
        Optional.empty());
  }

  /** The same guest on the host kvmN. */
  public static GuestRecord on(int host, boolean watchdog, GuestRecord guest) {
    GuestRecord.Run run =
        new GuestRecord.Run(
            "m" + host,
            "kvm" + host,
            new Member(host, 1),
            watchdog,
            60,
            RunId.ofPid(42),
            THEN,
            THEN,
            false,
            GuestRecord.End.NONE,
            Optional.empty(),
            false);
    return new GuestRecord(
        guest.guest(),
        run,
        guest.leases(),
        List.of(),
        false,
        Optional.empty(),
        Optional.empty(),
        Home.PRESENT_HOST,
        Optional.empty());
  }

  /** Guest web, with these disks. */
  public static GuestRecord withDisks(List<String> disks, List<DiskIdentity> identities) {
    GuestRecord web = of("web");
    List<String> none = List.of();
    return new GuestRecord(
        new GuestRecord.Traits(
            web.uuid(),
            "web",
            true,
            Definition.UNKNOWN,
            1,
            disks,
            none,
            none,
            none,
            identities,
            identities.stream().map(it -> new PathLinks(it.path(), List.of())).toList(),
            "",
            Optional.empty(),
            0),
        web.run(),
        List.of(),
        List.of(),
        false,
        Optional.empty(),
        Optional.empty(),
        Home.PRESENT_HOST,
        Optional.empty());
  }

  public static GuestRecord of(String name) {
    return of(name, 1, "", 0);
  }
}
