// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.console.report.Problem;
import dev.leasehold.console.report.Problem.Field;
import dev.leasehold.console.report.ProblemKind;
import dev.leasehold.console.report.ProblemText;
import dev.leasehold.daemon.events.EventLog;
import dev.leasehold.daemon.events.EventName;
import dev.leasehold.guests.RunningGuest;
import dev.leasehold.guests.domain.DirectoryScan;
import dev.leasehold.guests.domain.StatusFile;
import dev.leasehold.guests.host.QemuUser;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.FileRights;
import dev.leasehold.linux.ImageProbe;
import dev.leasehold.ondisk.ShellWord;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/**
 * Raises an alarm for each shared image that its QEMU on this host may no longer write. The usual
 * cause is a libvirt on the guest's former host that cleans up late, and gives the image back to
 * root. A file server checks permissions at each write, so the guest then gets I/O errors.
 *
 * <p>One platform thread polls, and any thread may ask for the problems.
 */
final class DeniedImages {
  private final DirectoryScan<List<RunningGuest>> guests;
  private final EventLog events;
  private volatile List<Problem> problems = List.of();

  /**
   * @param directory where libvirt keeps the status files of running guests
   */
  DeniedImages(Path directory, EventLog events) {
    Map<String, StatusFile> files = new HashMap<>();
    this.guests = new DirectoryScan<>(directory, () -> RunningGuest.allWriters(directory, files));
    this.events = events;
  }

  List<Problem> problems() {
    return problems;
  }

  /**
   * Checks whether each QEMU may still write its images, and records an event when an alarm begins
   * or ends. Blocks while the storage of an image hangs.
   */
  void poll() {
    List<Problem> before = problems;
    problems = find();
    for (Problem problem : before) {
      if (!problems.contains(problem)) {
        String words =
            "guest %s is no longer denied its image %s"
                .formatted(problem.get(Field.GUEST), problem.get(Field.FILE));
        tell(EventName.IMAGE_ACCESSIBLE, problem, words);
      }
    }
    for (Problem problem : problems) {
      if (!before.contains(problem)) {
        tell(EventName.IMAGE_DENIED, problem, ProblemText.sentence(problem));
      }
    }
  }

  private List<Problem> find() {
    return guests.current().stream()
        .flatMap(guest -> guest.disks().stream().flatMap(it -> check(guest, it).stream()))
        .toList();
  }

  private static Optional<Problem> check(RunningGuest guest, String disk) {
    // A device or a local file stays writable through an open descriptor.
    if (!disk.startsWith("/") || disk.startsWith("/dev/")) {
      return Optional.empty();
    }
    return FileRights.ofProcess(guest.pid())
        .filter(user -> ImageProbe.isDenied(disk, user))
        .filter(_ -> Sharing.ofFile(disk) != Sharing.LOCAL)
        // QEMU's user can forge the status file, and must not get any other file by our advice.
        .filter(user -> new QemuUser(user.uid()).of(guest.pid()).hasWritable(disk))
        .map(user -> Account.name(user.uid()))
        .map(
            user ->
                ProblemKind.IMAGE_DENIED
                    .problem()
                    .with(Field.GUEST, guest.name())
                    .with(Field.FILE, disk)
                    .with(Field.REMEDY, "chown -h " + user + " " + ShellWord.of(disk)));
  }

  private void tell(EventName name, Problem problem, String words) {
    Map<String, Object> facts = new TreeMap<>();
    facts.put("guest", problem.get(Field.GUEST));
    facts.put("file", problem.get(Field.FILE));
    events.add(name, FailoverService.LOCKSPACE, facts, words);
  }
}
