// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.rules;

import dev.leasehold.ha.ports.FirmwareChoice;
import dev.leasehold.ha.ports.FirmwareFiles;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.FirmwareVersion;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LastWriter;
import dev.leasehold.ondisk.ShellWord;
import java.time.Instant;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Decides with which UEFI variables and which TPM state a guest starts. They belong to the run that
 * wrote them, as the disks do: <b>a guest starts with the newest state, or does not start</b>.
 * libvirt alone would silently use the stale files of a host on which the guest ran before, and
 * would create empty ones where there are none. Does no I/O.
 *
 * <p>Two sources say which run is the newest. The guest's record names the run whose state it has.
 * The leases of the disks name the last process that ran on them, even if that has no record.
 *
 * @param guest the guest's name
 * @param version the version in the guest's record; empty if this host has read no record
 * @param mayHaveMovedOn see {@link #isLater}
 * @param isRecordRefused whether the guest has a record that this host refuses as damaged or old
 * @param mayBeRecorded whether the host of {@code version} lives, and so may yet record newer state
 * @param lastWriter the last process of this guest that has run on its disks
 * @param placed the files that somebody has placed, and that are not replaced without a choice
 * @param defined when this host's persistent definition of the guest was written
 * @param booted when this host was booted
 * @param choice what an administrator has chosen for this start
 */
public record FirmwareRules(
    String guest,
    Ports.Settings host,
    Optional<FirmwareVersion> version,
    boolean mayHaveMovedOn,
    boolean isRecordRefused,
    boolean mayBeRecorded,
    Optional<LastWriter> lastWriter,
    List<FirmwareFiles.Copy> copies,
    Set<FirmwareKind> placed,
    Optional<Instant> defined,
    Instant booted,
    Optional<FirmwareChoice> choice) {

  /** The result for one start. */
  public sealed interface FirmwareDecision {}

  /** The guest starts, once these files have been replaced by the recorded ones. */
  public record Start(Set<FirmwareKind> fromRecord) implements FirmwareDecision {}

  /**
   * The guest does not start.
   *
   * @param mayPass whether the cause usually goes away within seconds
   */
  public record Refusal(String message, boolean mayPass) implements FirmwareDecision {}

  /** Decides about the start. */
  public FirmwareDecision evaluate() {
    Set<FirmwareKind> fromRecord = EnumSet.noneOf(FirmwareKind.class);
    if (isChosen(FirmwareChoice.LOCAL)) {
      return new Start(fromRecord);
    }
    for (FirmwareFiles.Copy copy : copies) {
      if (placed.contains(copy.kind()) && isChosen(FirmwareChoice.PLACED)) {
        continue;
      }
      if (!isNewest(copy)) {
        Optional<Refusal> refusal = recordedCopyRefusal(copy);
        if (refusal.isPresent()) {
          return refusal.get();
        }
        if (copy.recorded() == FirmwareFiles.Recorded.PRESENT) {
          fromRecord.add(copy.kind());
        }
      }
    }
    List<String> atRisk =
        copies.stream()
            .filter(it -> fromRecord.contains(it.kind()) && placed.contains(it.kind()))
            .map(it -> "%s in %s".formatted(it.kind().displayName(), it.path()))
            .toList();
    return atRisk.isEmpty() || isChosen(FirmwareChoice.RECORDED)
        ? new Start(fromRecord)
        : question(atRisk);
  }

  /**
   * Decides about a start on a host that lacks the key of the guest's record. Such a host can only
   * use its own files, which are stale if the leases show that another host had the last run.
   */
  public static FirmwareDecision withoutKey(
      String guest, String host, Optional<LastWriter> lastWriter, List<FirmwareFiles.Copy> copies) {
    List<String> local =
        copies.stream().filter(it -> !it.isShared()).map(it -> it.kind().displayName()).toList();
    if (local.isEmpty() || lastWriter.isEmpty() || lastWriter.get().hostName().equals(host)) {
      return new Start(Set.of());
    }
    return new Refusal(
        ("guest %s is not started, because it ran last on host %s, and host %s lacks the cluster"
                + " key to read its newest %s. Start it on %2$s, or copy the key: run \"leasehold"
                + " key export\" there, and \"leasehold key import\" here")
            .formatted(
                guest,
                HostNames.displayName(lastWriter.get().hostName()),
                host,
                String.join(" and ", local)),
        false);
  }

  private boolean isChosen(FirmwareChoice state) {
    return choice.equals(Optional.of(state));
  }

  /** Asks whether the guest is to start with placed files, or with the state in its record. */
  private Refusal question(List<String> files) {
    String command = "leasehold guests %s --firmware ".formatted(ShellWord.of(guest));
    return new Refusal(
        ("guest %s is not started, because somebody has placed its %s on host %s, and its record"
             + " has other state from its last run. To start it with what was placed, as after the"
             + " restore of a backup, first run there: %splaced. To put that aside, and start it"
             + " with the state of its last run, first run there: %4$srecorded")
            .formatted(guest, String.join(" and its ", files), host.name(), command),
        false);
  }

  /** Returns the process that has run on the guest's disks after the recorded run, if one has. */
  private Optional<LastWriter> unrecordedRun() {
    return lastWriter.filter(
        writer -> version.map(it -> isLater(writer, it, mayHaveMovedOn)).orElse(true));
  }

  /**
   * Whether a process has run after the run that has written a version of the firmware state.
   *
   * @param mayHaveMovedOn whether the record itself says that a later run may lack a record. Then
   *     the clocks of two hosts need not be compared
   */
  public static boolean isLater(
      LastWriter writer, FirmwareVersion version, boolean mayHaveMovedOn) {
    return !version.run().isWriter(version.host(), writer)
        && (mayHaveMovedOn || writer.since().isAfter(version.since()));
  }

  /**
   * Whether a record says that the guest has migrated, or says nothing of its last run, so that a
   * later run may lack a record. A record that a recovery has put in doubt does not count, because
   * restored leases may name an earlier run.
   */
  public static boolean mayHaveMovedOn(GuestRecord record) {
    return record.run().end() == GuestRecord.End.MIGRATED
        || record.run().isArrival()
        || (record.isForgotten() && !record.firmwareVersion().isInDoubt());
  }

  /** Whether this host's file has the newest state. */
  private boolean isNewest(FirmwareFiles.Copy copy) {
    if (copy.written().isEmpty() || isChosen(FirmwareChoice.RECORDED)) {
      return false;
    }
    Optional<LastWriter> unrecorded = unrecordedRun();
    if (unrecorded.isPresent()) {
      boolean isBetter =
          (copy.recorded() != FirmwareFiles.Recorded.PRESENT && !isRecordRefused)
              || !mayBeMadeByLibvirt(copy, unrecorded.get().since(), defined);
      return copy.isShared() || (unrecorded.get().hostName().equals(host.name()) && isBetter);
    }
    if (version.isEmpty() || (copy.isShared() && !version.get().isFinal())) {
      return copy.isShared();
    }
    return (copy.isShared() || version.get().machine().equals(host.machine()))
        && ownCopies(copies, version.get(), defined, booted).contains(copy);
  }

  /**
   * Returns those of this host's files that still have the state of the run that {@code version}
   * names. A file that was changed on purpose since, as by {@code virsh start --reset-nvram}, is
   * among them. A file that libvirt has created in the place of a missing one is not. Files go
   * missing because libvirt removes the files of a transient guest at its end, and those of a
   * persistent guest with its definition.
   *
   * @param defined when this host's persistent definition of the guest was written
   * @param booted when this host was booted
   */
  public static List<FirmwareFiles.Copy> ownCopies(
      List<FirmwareFiles.Copy> copies,
      FirmwareVersion version,
      Optional<Instant> defined,
      Instant booted) {
    List<FirmwareFiles.Copy> own =
        copies.stream().filter(it -> mayBeOwn(it, version, defined, booted)).toList();
    boolean hasLostOne = copies.stream().anyMatch(it -> it.isSameFile() && !own.contains(it));
    // A host that has lost one of the files has probably lost both, and libvirt has made them anew.
    return own.stream()
        .filter(it -> !hasLostOne || !it.written().orElseThrow().isAfter(version.until()))
        .toList();
  }

  private static boolean mayBeOwn(
      FirmwareFiles.Copy copy, FirmwareVersion version, Optional<Instant> defined, Instant booted) {
    if (!copy.isSameFile() || copy.written().isEmpty()) {
      return false;
    }
    Instant written = copy.written().get();
    if (written.isBefore(version.written().getOrDefault(copy.kind(), Instant.MIN))) {
      return false; // The file is older than the recorded one, as after a restore of the host.
    }
    if (!version.isFinal() && booted.isAfter(version.until()) && written.isAfter(booted)) {
      return false; // The run has ended before this boot, so libvirt has made the file anew.
    }
    // No command of libvirt changes the TPM of a guest that is shut off.
    boolean isForeignTpm =
        copy.kind() == FirmwareKind.TPM_STATE
            && version.isFinal()
            && written.isAfter(version.until());
    return !isForeignTpm && !mayBeMadeByLibvirt(copy, version.until(), defined);
  }

  /**
   * Whether libvirt may have created a file anew after {@code since}, because the guest is
   * transient or was defined again after that time.
   */
  private static boolean mayBeMadeByLibvirt(
      FirmwareFiles.Copy copy, Instant since, Optional<Instant> defined) {
    Instant written = copy.written().orElseThrow();
    return written.isAfter(since)
        && defined.map(it -> it.isAfter(since) && !written.isBefore(it)).orElse(true);
  }

  /** Says why the guest must not start with what its record has for a file. */
  private Optional<Refusal> recordedCopyRefusal(FirmwareFiles.Copy copy) {
    String what = copy.kind().displayName();
    boolean isChosen = isChosen(FirmwareChoice.RECORDED);
    Optional<LastWriter> unrecorded = unrecordedRun();
    if (unrecorded.isPresent() && !isChosen) {
      String there = HostNames.displayName(unrecorded.get().hostName());
      if (unrecorded.get().hostName().equals(host.name())) {
        return refusal(
            copy,
            "no readable record has the %s of its last run on this host, and libvirt may have made a new file since"
                .formatted(what),
            false);
      }
      return refusal(
          copy,
          "it ran last on host %s, which has not recorded its %s; start it there"
              .formatted(there, what),
          version.isPresent());
    }
    if (isRecordRefused) {
      return refusal(
          copy,
          "its record with its %s cannot be read; see \"leasehold status\"".formatted(what),
          false);
    }
    if (version.isEmpty() || copy.recorded() == FirmwareFiles.Recorded.UNUSED) {
      return isChosen && version.isEmpty()
          ? refusal(copy, "it has no record", false)
          : Optional.empty();
    }
    FirmwareVersion last = version.get();
    if (last.isInDoubt() && !isChosen) {
      return refusal(
          copy,
          "its storage was restored, and the %s in its record may not belong to its disks"
              .formatted(what),
          false);
    }
    if (!last.isFinal() && mayBeRecorded && !isChosen && !last.machine().equals(host.machine())) {
      // No override is offered, because a live host has the state that it would discard.
      return Optional.of(
          new Refusal(
              "guest %s is not started, because host %s has its newest %s, and has not recorded that yet; try again, or start it there"
                  .formatted(guest, last.host(), what),
              true));
    }
    return switch (copy.recorded()) {
      case PRESENT, UNUSED -> Optional.empty();
      case MISSING ->
          refusal(
              copy,
              "its record lacks the %s that it had on host %s; start it there"
                  .formatted(what, last.host()),
              false);
      case MISFIT -> isChosen ? Optional.empty() : Optional.of(mismatch(what, last));
    };
  }

  /**
   * Does not advise {@code --firmware local}, which would also throw the other file's state away.
   */
  private Refusal mismatch(String what, FirmwareVersion last) {
    String command = "leasehold guests " + ShellWord.of(guest);
    // The record has each edit on the guest's last host, so its definition is of no help there.
    String remedy =
        last.machine().equals(host.machine())
            ? "undo that change"
            : "to get that host's definition: %s --xml | virsh define /dev/stdin"
                .formatted(command);
    return new Refusal(
        ("guest %s is not started, because its definition here has another firmware or TPM than the"
             + " one that wrote its %s on host %s; %s. If the change is meant, and the guest is to"
             + " lose its %2$s, first run: %s --firmware recorded")
            .formatted(guest, what, last.host(), remedy, command),
        false);
  }

  private Optional<Refusal> refusal(FirmwareFiles.Copy copy, String cause, boolean mayPass) {
    String command = "leasehold guests %s --firmware ".formatted(ShellWord.of(guest));
    String recorded =
        copy.recorded() == FirmwareFiles.Recorded.PRESENT
            ? " To discard the newest state, and start it here with the older state in its record,"
                + " first run: "
                + command
                + "recorded."
            : "";
    return Optional.of(
        new Refusal(
            "guest %s is not started, because %s.%s To discard all other state, and start it with what this host has, which may be older or empty, first run: %slocal"
                .formatted(guest, cause, recorded, command),
            mayPass));
  }
}
