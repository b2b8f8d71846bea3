// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging.walk;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.Collectors;

/**
 * The model of one guest: where it is, in which state, and what its disks must contain. It also has
 * the commands that many operations share. Only the thread of the walk may use it.
 */
final class Guest {
  /** Whether the guest has a QEMU process, and what is left of it otherwise. */
  enum State {
    OFF,
    RUNNING,
    PAUSED,
    SAVED,
    MANAGED_SAVED
  }

  /**
   * The snapshot that the guest can be reverted to.
   *
   * @param patterns the patterns of each disk when the snapshot was taken
   * @param variables the patterns of the UEFI variables in the snapshot's memory state
   */
  record Snapshot(
      String name,
      boolean external,
      Map<Disk, Map<Integer, Integer>> patterns,
      Set<Integer> variables) {}

  final Cluster cluster;

  /** The source of all choices about this guest. */
  final Random random;

  final String name;
  final String directory;
  final List<Disk> disks = new ArrayList<>();

  /** The only host that has a persistent definition of the guest. */
  Host host;

  /** Empty for a guest that has a BIOS. */
  Optional<Variables> variables = Optional.empty();

  State state = State.OFF;
  Optional<Snapshot> snapshot = Optional.empty();

  /** The image of the boot disk that the guest has left for an overlay at its last change. */
  Optional<String> leftImage = Optional.empty();

  /** The images into which a commit was aborted. QEMU keeps them open for writing. */
  final Set<String> abortedCommitBases = new HashSet<>();

  /** Whether QEMU has sent or received the memory, and can do little until the guest resumes. */
  boolean inactiveUntilResumed;

  /** Whether a checkpoint has put a bitmap into any image. */
  boolean hasBitmaps;

  /** How often HA has restarted the guest. */
  int restarts;

  /** Whether the guest's last QEMU has crashed, and HA has rightly not restarted it. */
  boolean isLost;

  /** Whether the guest's record may still list a snapshot that libvirt has forgotten. */
  boolean hadSnapshot;

  private final boolean lazyRefcounts;
  private int lastNumber;
  private int lastPattern;

  /** Makes the model only; {@link #install} makes the image and the definition. */
  Guest(Cluster cluster, Random random, String name, String parentDirectory, Host host) {
    this.cluster = cluster;
    this.random = random;
    this.name = name;
    this.directory = parentDirectory + "/" + name;
    this.host = host;
    lazyRefcounts = random.nextInt(4) != 0;
  }

  void install() {
    Disk disk = new Disk("vda", newPath("vda"));
    disks.add(disk);
    createImage(host, disk.top(), "");
    host.shell("qemu-io -c 'write -q -s /usr/local/lib/walk/boot-sector 0 512' " + disk.top());
    define();
  }

  boolean isLive() {
    return state == State.RUNNING || state == State.PAUSED;
  }

  boolean hasHa() {
    return cluster.settings().ha();
  }

  /** Whether the guest has a QEMU that can work with its images. */
  boolean hasActiveImages() {
    return state == State.RUNNING || (state == State.PAUSED && !inactiveUntilResumed);
  }

  Disk bootDisk() {
    return disks.getFirst();
  }

  <T> T anyOf(List<T> choices) {
    return choices.get(random.nextInt(choices.size()));
  }

  List<Host> otherHosts() {
    return cluster.hosts().stream().filter(other -> other != host).toList();
  }

  /** A name that this guest has not used yet. */
  String newName(String prefix) {
    return prefix + "-" + ++lastNumber;
  }

  String newPath(String prefix) {
    return directory + "/" + newName(prefix) + ".qcow2";
  }

  /** The file for {@code virsh save}. */
  String saveFile() {
    return directory + ".save";
  }

  /** Creates an image, which is an overlay unless {@code backingFile} is empty. */
  void createImage(Host where, String path, String backingFile) {
    where.shell(
        "mkdir -p %s && qemu-img create -q -f qcow2 -o cluster_size=4k,lazy_refcounts=%s %s %s %s"
            .formatted(
                directory,
                lazyRefcounts ? "on" : "off",
                backingFile.isEmpty() ? "" : "-u -F qcow2 -b " + backingFile,
                path,
                Disk.SIZE));
  }

  /** Runs a command of virsh for this guest on its host; the command must succeed. */
  String virsh(String command, String options) {
    return host.virsh((command + " " + name + " " + options).strip());
  }

  String virsh(String command) {
    return virsh(command, "");
  }

  /** Writes the guest's current definition to a file, and returns its path. */
  String definition() {
    return definition(disks, Disk::top);
  }

  /** Writes a definition of the guest with other disks or images, and returns its path. */
  String definition(List<Disk> someDisks, Function<Disk, String> imageOf) {
    return cluster.xmlFile(
        """
        <domain type='qemu' xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>
        <name>%s</name><uuid>%s</uuid><memory unit='MiB'>16</memory>
        <os><type arch='x86_64' machine='pc'>hvm</type>%s</os><features><acpi/></features>
        <devices><controller type='usb' model='none'/><memballoon model='none'/>
        <controller type='scsi' model='virtio-scsi'/>
        %s</devices>
        <qemu:commandline><qemu:env name='LD_PRELOAD' value='/usr/local/lib/walk/nolock.so'/>
        </qemu:commandline></domain>
        """
            .formatted(
                name,
                UUID.nameUUIDFromBytes(name.getBytes(StandardCharsets.UTF_8)),
                variables.map(Variables::xml).orElse(""),
                someDisks.stream()
                    .map(disk -> disk.xml(imageOf.apply(disk)))
                    .collect(Collectors.joining())));
  }

  /** Makes the current definition the persistent one on the guest's host. */
  void define() {
    host.virsh("define " + definition());
  }

  /** Moves the definition of a guest that has no QEMU to a host. */
  void moveTo(Host target) {
    if (target != host) {
      forgetSnapshot();
      virsh("undefine", "--keep-nvram");
      HighAvailability.awaitEndOfSnapshots(this, target);
      host = target;
      define();
    }
  }

  /** Deletes libvirt's record of the snapshot. The images keep their data. */
  void forgetSnapshot() {
    snapshot.ifPresent(old -> virsh("snapshot-delete", old.name() + " --metadata"));
    hadSnapshot |= snapshot.isPresent();
    snapshot = Optional.empty();
  }

  /** Forgets what does not outlive a change of the guest's disks or of their images. */
  void beforeImagesChange() {
    forgetSnapshot();
    leftImage = Optional.empty();
  }

  /** Lets the guest's QEMU write and flush the next pattern, through the device of a disk. */
  void writePattern() {
    writePatternOn(host);
  }

  void writePatternOn(Host where) {
    Disk disk = anyOf(disks);
    int slot = 1 + random.nextInt(Disk.SLOTS - 1);
    lastPattern = lastPattern % 255 + 1;
    disk.patterns.remove(slot); // Its content is unknown until the flush has returned.
    for (String command : List.of("write " + Disk.range(slot, lastPattern), "flush")) {
      monitor(where, "qemu-io -d %s \"%s\"".formatted(disk.device(), command));
    }
    disk.patterns.put(slot, lastPattern);
  }

  /** Checks the UEFI variables of a guest that runs on a host, and changes them. */
  void writeVariablesOn(Host where) {
    variables.ifPresent(it -> it.writeNext(where));
  }

  /** Returns the patterns that the guest's UEFI variables may have now. */
  Set<Integer> patternsOfVariables() {
    return variables.map(Variables::patterns).orElse(Set.of());
  }

  /** Sends a command to the human monitor of the guest's QEMU on a host. */
  String monitor(Host where, String command) {
    return where.virsh("qemu-monitor-command %s --hmp '%s'".formatted(name, command));
  }

  /** Asks libvirt which image each disk has now, where libvirt has chosen it. */
  void readTopImages() {
    List<String[]> rows = virsh("domblklist").lines().map(row -> row.strip().split(" +")).toList();
    disks.removeIf(disk -> rows.stream().noneMatch(row -> row[0].equals(disk.target)));
    for (Disk disk : disks) {
      for (String[] row : rows) {
        if (row[0].equals(disk.target)) {
          disk.chain.set(0, row[1]);
        }
      }
    }
  }

  /** Fails unless libvirt has the guest in the state of the model. */
  void assertState() {
    String expected =
        switch (state) {
          case RUNNING -> "running";
          case PAUSED -> "paused";
          case OFF, SAVED, MANAGED_SAVED -> "shut off";
        };
    cluster.await(
        "%s is %s on %s".formatted(name, expected, host), () -> virsh("domstate").equals(expected));
  }

  /** Ends the guest on all hosts, and removes its definitions, whatever its state is. */
  void undefineEverywhere() {
    hadSnapshot |= snapshot.isPresent();
    snapshot = Optional.empty();
    leftImage = Optional.empty();
    for (Host any : cluster.hosts()) {
      if (any.tryVirsh("domstate " + name).ok()) {
        any.tryVirsh("destroy " + name);
        any.tryVirsh(
            "undefine %s --keep-nvram --managed-save --snapshots-metadata --checkpoints-metadata"
                .formatted(name));
      }
    }
  }

  /** Removes the guest and its files from all hosts. */
  void remove() {
    undefineEverywhere();
    for (Host any : cluster.hosts()) {
      any.tryShell("rm -rf %s %s.*".formatted(directory, directory));
      variables.ifPresent(it -> any.tryShell("rm -f " + it.file()));
    }
  }
}
