// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.ProcFile;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * libvirt's status file of a guest that has a process (docs/spec/libvirt-lockd.md 7.4). The file is
 * on a tmpfs, so it can be read while the storage of the images hangs. Immutable.
 *
 * @param state such as {@code running} or {@code paused}
 * @param reason why the guest is in that state, such as {@code user} or {@code starting up}
 * @param pid the id of its process; 0 in the first moments of a start
 * @param job what libvirt is doing with the guest
 * @param hasBlockJob whether a block copy, commit, pull or backup is under way
 * @param blockJobImages the images that block jobs write to, apart from the domain's mirrors: the
 *     lower images of a commit, the files of a backup, and disks that were unplugged during a job
 * @param backupFiles the targets and scratch files of a backup that is under way
 * @param sharedFirmware the files with firmware state, such as UEFI variables, that are not on a
 *     local file system
 * @param domainXml the text of the {@code <domain>}, which libvirt accepts as a definition
 * @param length the characters of the whole file, which the memory of this object is proportional
 *     to
 */
public record DomainStatus(
    String state,
    String reason,
    int pid,
    Job job,
    Domain domain,
    boolean hasBlockJob,
    List<DomainDisk> blockJobImages,
    List<String> backupFiles,
    List<String> sharedFirmware,
    String domainXml,
    int length) {

  /** VIR_MIGRATE_NON_SHARED_DISK and VIR_MIGRATE_NON_SHARED_INC of libvirt's public API. */
  private static final long COPIES_STORAGE = 0x40 | 0x80;

  /**
   * The most bytes that are read of a command line. The UUID is among QEMU's first arguments,
   * before those of the devices.
   */
  private static final int MAX_COMMAND_LINE = 1 << 20;

  /** The long operations of libvirt that matter for leases. */
  public enum Operation {
    /** A start or a restore; in libvirt 9 also a revert to a snapshot. */
    START,
    /** A snapshot is made or deleted; in libvirt 11 also a revert. */
    SNAPSHOT,
    /** The guest's memory is saved, and then the guest ends. */
    SAVE,
    /** The guest moves to this host. */
    MIGRATION_IN,
    /** The guest moves to another host. */
    MIGRATION_OUT,
    /** No operation, or one that does not matter. */
    NONE
  }

  /**
   * One long operation of libvirt.
   *
   * @param phase the phase of a migration, such as {@code prepare} or {@code perform3}
   * @param started the time of its start, which tells this operation from the next one of its kind
   * @param copiesStorage whether it is a migration that copies at least one disk
   */
  public record Job(Operation operation, String phase, String started, boolean copiesStorage) {
    /** Whether both are the same operation, perhaps in different phases. */
    public boolean isSame(Job other) {
      return operation == other.operation && started.equals(other.started);
    }
  }

  /**
   * Reads the status file of a guest.
   *
   * @param directory where libvirt keeps status files
   * @return empty if the file is missing, cannot be read, or has an unknown shape
   */
  public static Optional<DomainStatus> read(Path directory, String name) {
    return LibvirtFiles.read(directory, name).flatMap(xml -> parse(xml, directory));
  }

  /**
   * Reads the status file of the guest whose pid file names a process. libvirt writes the pid file
   * before it executes QEMU, when the status file may not have the pid yet.
   */
  public static Optional<DomainStatus> ofProcess(Path directory, int pid) {
    return LibvirtFiles.guestOf(directory, pid).flatMap(name -> read(directory, name));
  }

  /** Like {@link #read}, but parses the given text of a status file. */
  public static Optional<DomainStatus> parse(String xml, Path directory) {
    return parse(xml, _ -> DiskSources.beside(directory));
  }

  /** Like {@link #parse(String, Path)}, with the sources for the pid that the file names. */
  static Optional<DomainStatus> parse(String xml, Function<String, DiskSources> sourcesOfPid) {
    try {
      return XmlElement.parse(xml)
          .filter(root -> root.name().equals("domstatus") && !root.attribute("state").isEmpty())
          .flatMap(root -> of(root, xml, sourcesOfPid.apply(root.attribute("pid"))));
    } catch (NumberFormatException e) {
      return Optional.empty();
    }
  }

  private static Optional<DomainStatus> of(XmlElement root, String xml, DiskSources sources) {
    return root.first("domain")
        .filter(domain -> domain.has("devices"))
        .flatMap(domain -> Domain.of(domain, sources))
        .map(domain ->
            new DomainStatus(
                root.attribute("state"),
                root.attribute("reason"),
                Integer.parseInt(root.attribute("pid")),
                root.first("job")
                    .map(DomainStatus::job)
                    .orElse(new Job(Operation.NONE, "", "", false)),
                domain,
                root.has("blockjobs", "blockjob"),
                blockJobImages(root, sources),
                backupFiles(root, sources),
                SharedFirmware.of(root.first("domain").orElseThrow(), domain, Mounts::own),
                domainXml(xml),
                xml.length()));
  }

  private static Job job(XmlElement job) {
    Operation operation =
        switch (job.attribute("async")) {
          case "start" -> Operation.START;
          case "snapshot" -> Operation.SNAPSHOT;
          case "save" -> Operation.SAVE;
          case "migration in" -> Operation.MIGRATION_IN;
          case "migration out" -> Operation.MIGRATION_OUT;
          default -> Operation.NONE;
        };
    boolean migrates = operation == Operation.MIGRATION_IN || operation == Operation.MIGRATION_OUT;
    long flags = job.attribute("flags").isEmpty() ? 0 : Long.decode(job.attribute("flags"));
    return new Job(
        operation,
        job.attribute("phase"),
        job.attribute("asyncStarted"),
        migrates && (flags & COPIES_STORAGE) != 0);
  }

  private static List<DomainDisk> blockJobImages(XmlElement root, DiskSources sources) {
    List<XmlElement> jobs = root.all("blockjobs", "blockjob").toList();
    // A commit names the images that it changes by their nodes in QEMU.
    Set<String> nodes =
        jobs.stream()
            .filter(job -> job.attribute("type").endsWith("commit"))
            .flatMap(job -> Stream.concat(job.all("base"), job.all("topparent")))
            .map(image -> image.attribute("node"))
            .collect(Collectors.toSet());
    Stream<XmlElement> committed =
        root.all("domain", "devices", "disk")
            .flatMap(XmlElement::withDescendants)
            .filter(image ->
                image
                    .all("source", "privateData", "nodenames", "nodename")
                    .anyMatch(node -> nodes.contains(node.attribute("name"))));
    Stream<XmlElement> others =
        jobs.stream()
            .flatMap(job ->
                Stream.of(job.all("store"), job.all("chains", "disk"), job.all("chains", "mirror")))
            .flatMap(images -> images);
    return Stream.concat(committed, others)
        .flatMap(image -> sources.disk(image, DomainDisk.Access.EXCLUSIVE).stream())
        .toList();
  }

  private static List<String> backupFiles(XmlElement root, DiskSources sources) {
    Stream<String> ofJobs =
        root.all("blockjobs", "blockjob", "store").flatMap(it -> sources.path(it).stream());
    // The backup itself still lists the file of a disk whose job has finished.
    Stream<String> ofBackup =
        root.all("backups", "domainbackup", "disks", "disk")
            .flatMap(disk -> Stream.concat(disk.all("target"), disk.all("scratch")))
            .flatMap(file -> Stream.of(file.attribute("file"), file.attribute("dev")));
    return Stream.concat(ofJobs, ofBackup).filter(path -> !path.isEmpty()).distinct().toList();
  }

  /** Cuts the definition out of the text, so that it keeps every detail for another libvirt. */
  private static String domainXml(String xml) {
    int begin = xml.indexOf("<domain ", xml.indexOf("<domstatus "));
    int end = xml.lastIndexOf("</domain>");
    return begin < 0 || end < begin ? "" : xml.substring(begin, end) + "</domain>\n";
  }

  /**
   * Loads the classes of the XML parser, which would otherwise delay the first start of a guest.
   */
  public static void loadParser() {
    Optional<XmlElement> _ = XmlElement.parse("<!-- --><a b='c'>d</a>");
  }

  /**
   * Whether the guest's QEMU is still there. A status file outlives its process while libvirt is
   * stopped, and the pid may belong to another process by then.
   */
  public boolean hasProcess() {
    return isQemuOf(domain.uuid(), pid);
  }

  /** Whether a process is the QEMU that libvirt has started for a guest. */
  public static boolean isQemuOf(UUID guest, int pid) {
    try (InputStream in = Files.newInputStream(ProcFile.of(pid).resolve("cmdline"))) {
      byte[] command = in.readNBytes(MAX_COMMAND_LINE);
      return new String(command, StandardCharsets.ISO_8859_1).contains(guest.toString());
    } catch (IOException e) {
      return false;
    }
  }

  /** Whether libvirt is busy with this operation. */
  public boolean is(Operation operation) {
    return job.operation() == operation;
  }

  /** Whether libvirt is busy with any long operation, even a dump or a backup. */
  public boolean hasJob() {
    return !is(Operation.NONE) || !job.started().isEmpty();
  }

  /** Whether the guest moves to this host or away from it. */
  public boolean migrates() {
    return is(Operation.MIGRATION_IN) || is(Operation.MIGRATION_OUT);
  }

  /** Whether the guest's CPUs run. */
  public boolean isRunning() {
    return state.equals("running");
  }

  /** Whether the guest is paused, and not only for a moment of a start or a migration. */
  public boolean isPaused() {
    return state.equals("paused") && !isStarting() && !migrates();
  }

  /** Whether libvirt has ended the process, and is about to remove the status file. */
  public boolean hasEnded() {
    return state.equals("shutdown");
  }

  /** Whether a person has suspended the guest, started it paused, or is saving it. */
  public boolean isSuspended() {
    return is(Operation.SAVE) || isPausedByUser();
  }

  /** Whether a person has suspended the guest, or has started or restored it paused. */
  public boolean isPausedByUser() {
    // "virsh restore --paused" leaves the reason of the restore (docs/spec/libvirt-lockd.md).
    boolean wasRestoredPaused = reason.equals("migration") && is(Operation.NONE);
    return state.equals("paused")
        && (reason.equals("user") || reason.equals("from snapshot") || wasRestoredPaused);
  }

  /** Whether the process is new, and libvirt is still setting it up or loading its memory. */
  public boolean isStarting() {
    boolean loadsMemory =
        is(Operation.START) || is(Operation.SNAPSHOT) || is(Operation.MIGRATION_IN);
    return state.equals("paused")
        && (reason.equals("starting up") || (reason.equals("migration") && loadsMemory));
  }

  /** Whether the new process has got its memory from a file of {@code virsh save}. */
  public boolean isRestored() {
    return is(Operation.START) && reason.equals("migration");
  }

  /**
   * Whether the guest migrates away, and libvirt has yet to send all its state to the destination.
   */
  public boolean isBeingSent() {
    return is(Operation.MIGRATION_OUT) && !job.phase().matches("perform\\d_done|confirm.*");
  }

  /** Whether an outgoing migration has stopped the guest's CPUs for the switch-over. */
  public boolean isPausedForSwitchOver() {
    return is(Operation.MIGRATION_OUT)
        && state.equals("paused")
        && (reason.equals("migration") || isPostCopy());
  }

  /** Whether the guest's memory is split between two hosts by a post-copy migration. */
  public boolean isPostCopy() {
    return reason.startsWith("post-copy");
  }
}
