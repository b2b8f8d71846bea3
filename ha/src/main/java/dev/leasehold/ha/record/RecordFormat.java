// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestRecord.Run;
import dev.leasehold.ha.record.GuestRecord.Traits;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.client.Halt;
import dev.leasehold.ondisk.Name;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/** Turns a {@link GuestRecord} into the fields of a file, and back. Does no I/O. */
final class RecordFormat {
  static final RecordKind KIND = new RecordKind("guest", 1);
  private static final RecordKind ARRIVAL_KIND = new RecordKind("arrival", 1);

  private RecordFormat() {}

  /** Returns the bytes that announce the destination of a migration. */
  static byte[] encode(Run arrival) {
    return ARRIVAL_KIND.encode(fields(arrival));
  }

  /** Parses the result of {@link #encode}. */
  static Run arrivalIn(byte[] bytes) throws DamagedRecordException {
    return runIn(ARRIVAL_KIND.decode(bytes));
  }

  private static Fields fields(Run run) {
    Fields head =
        new Fields()
            .put("machine", run.machine())
            .put("host", run.host())
            .put("member", text(run.member()))
            .put("watchdog", run.watchdog())
            .put("fire_timeout", run.fireTimeout())
            .put("pid", run.pid())
            .put("pid_start", run.id().startTicks())
            .put("since", run.since())
            .put("noted", run.disksSince())
            .put("paused", run.paused())
            .put("end", run.end())
            .put("arrival", run.isArrival());
    run.halt().ifPresent(cause -> head.put("halt", cause.text()));
    return head;
  }

  private static Run runIn(Fields head) throws DamagedRecordException {
    return new Run(
        head.text("machine"),
        head.text("host"),
        head.get("member", RecordFormat::member),
        head.get("watchdog", Boolean::parseBoolean),
        head.get("fire_timeout", Integer::parseInt),
        RunId.in(head),
        head.get("since", StoredTime::parse),
        head.get("noted", StoredTime::parse),
        head.get("paused", Boolean::parseBoolean),
        head.get("end", End::valueOf),
        head.find("halt").flatMap(Halt::of),
        head.find("arrival", Boolean::parseBoolean).orElse(false));
  }

  static Fields fields(GuestRecord record) {
    Traits guest = record.guest();
    Fields head =
        fields(record.run())
            .put("uuid", guest.uuid())
            .put("name", guest.name())
            .put("wanted", guest.wantsRestart())
            .put("memory", guest.memory())
            .putAll("disks", guest.disks())
            .putAll("network", guest.unleasedDisks())
            .putAll("below", guest.backingImages())
            .putAll("former", guest.formerDisks())
            .putItems("identity", guest.identities().stream().map(DiskIdentity::fields).toList())
            .putItems("path", guest.paths().stream().map(RecordFormat::fields).toList())
            .put("bound", guest.hostBinding())
            .put("unfit", guest.unfitReason().map(UnfitReason::message).orElse(""))
            .putAll("unfit_kind", guest.unfitReason().map(UnfitReason::kind).stream().toList())
            .put("digest", guest.digest())
            .putItems("lease", record.leases().stream().map(RecordFormat::fields).toList())
            .putAll("restarts", record.restarts().stream().map(CountedRestart::text).toList())
            .put("tried", record.hasRestartAttempt());
    guest.definition().putInto(head);
    record.home().putInto(head);
    record.wish().ifPresent(wish -> Wish.put(head, wish));
    record.starter().ifPresent(starter -> head.put("starter", text(starter)));
    return head.putItems(
        "firmware", record.firmware().map(FirmwareVersion::fields).stream().toList());
  }

  private static Fields fields(PathLinks path) {
    return new Fields().put("name", path.path()).putAll("links", path.links());
  }

  private static Fields fields(RecordedLease lease) {
    return new Fields()
        .put("name", lease.name())
        .put("disk", lease.disk())
        .put("lver", lease.lver());
  }

  static GuestRecord parse(Fields head) throws DamagedRecordException {
    List<RecordedLease> held = new ArrayList<>();
    Optional<UnfitReason> unfit = UnfitReason.in(head);
    for (Fields lease : head.items("lease")) {
      if (lease.find("store").isPresent()) {
        // A stopped guest keeps its record, which may name a store that the cluster no longer has.
        // The version of this lease says nothing about a lease of the same name in the lease store.
        unfit = Optional.of(UnfitReason.ofDisk("it had a lease in a lease store that was removed"));
        continue;
      }
      held.add(
          new RecordedLease(
              lease.get("name", RecordFormat::leaseName),
              lease.text("disk"),
              lease.get("lver", Long::parseLong)));
    }
    List<PathLinks> paths = new ArrayList<>();
    for (Fields path : head.items("path")) {
      paths.add(new PathLinks(path.text("name"), path.all("links")));
    }
    return new GuestRecord(
        new Traits(
            head.get("uuid", UUID::fromString),
            head.text("name"),
            head.get("wanted", Boolean::parseBoolean),
            Definition.of(head),
            head.get("memory", Long::parseLong),
            head.all("disks"),
            head.all("network"),
            head.all("below"),
            head.all("former"),
            DiskIdentity.allIn(head),
            paths,
            head.text("bound"),
            unfit,
            head.get("digest", Long::parseLong)),
        runIn(head),
        held,
        head.all("restarts", CountedRestart::parse),
        head.get("tried", Boolean::parseBoolean),
        head.find("starter", RecordFormat::member),
        firmwareIn(head),
        Home.of(head),
        Wish.in(head));
  }

  private static Optional<FirmwareVersion> firmwareIn(Fields head) throws DamagedRecordException {
    List<Fields> items = head.items("firmware");
    return items.isEmpty() ? Optional.empty() : Optional.of(FirmwareVersion.of(items.getFirst()));
  }

  private static String leaseName(String text) {
    if (Name.of(text).isEmpty()) {
      throw new IllegalArgumentException("a lease has no name");
    }
    return text;
  }

  static String text(Member member) {
    return member.hostId() + ":" + member.generation();
  }

  static Member member(String text) {
    String[] numbers = text.split(":", -1);
    if (numbers.length != 2) {
      throw new IllegalArgumentException(text + " is no host id with a generation");
    }
    return new Member(Long.parseLong(numbers[0]), Long.parseLong(numbers[1]));
  }
}
