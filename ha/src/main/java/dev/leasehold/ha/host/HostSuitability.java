// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.Namesake;
import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.HostNeeds;
import dev.leasehold.libvirt.domain.HostNeeds.Kind;
import dev.leasehold.libvirt.domain.HostNeeds.Need;
import dev.leasehold.libvirt.leases.OldCopy;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;

/**
 * Decides why this host cannot start a guest. The failover check and the real failover both use
 * this class, so they cannot differ. An instance holds what was found on the guest's storage, which
 * is slow to ask. It can be compared with the {@link HostInventory} as often as needed. Immutable.
 *
 * <p>A finding is a <i>veto</i> if it protects data, the host's security or running guests. It is a
 * <i>doubt</i> if it only foretells that libvirt will refuse the guest, which does no harm and may
 * be wrong: a hook of libvirt can create a missing bridge, for example. Only {@link #forecast}
 * makes doubts, so every other finding is a veto.
 */
public final class HostSuitability {
  private final GuestRecord record;
  private final HostNeeds needs;
  private final Optional<FailoverObstacle> refusal;
  private final Map<Need, FailoverObstacle> missingFiles = new HashMap<>();
  private final String loader;

  /** The disks of the persistent definition that the guest had. */
  private final List<String> definedDisks;

  /**
   * Checks that the files which a plan needs exist. Blocks for as long as their storage does.
   *
   * @throws IOException if the plan has no valid definition
   */
  public HostSuitability(GuestRecord record, RestartDefinitions plan) throws IOException {
    this.record = record;
    this.needs =
        HostNeeds.parse(plan.xml()).orElseThrow(() -> new IOException(GuestArchive.DAMAGED));
    this.refusal = plan.refusal().map(FailoverObstacle::of);
    this.loader = plan.domain().loader().intern();
    for (Need need : needs.needs()) {
      missing(need).ifPresent(it -> missingFiles.put(need, it));
    }
    this.definedDisks =
        plan.persistent()
            .flatMap(xml -> GuestFiles.parse(xml.getBytes(StandardCharsets.UTF_8)))
            .map(GuestDisks::exclusive)
            .orElse(List.of());
  }

  private static Optional<FailoverObstacle> missing(Need need) {
    if (need.kind() != Kind.FILE && need.kind() != Kind.DIRECTORY) {
      return Optional.empty();
    }
    // systemd gives the daemon a /tmp of its own, and libvirt sees that of the host.
    if (!isMissing(need.name()) || Files.exists(Path.of("/proc/1/root" + need.name()))) {
      return Optional.empty();
    }
    return Optional.of(
        need.kind() == Kind.FILE
            ? new FailoverObstacle(
                "the file " + need.name() + " is missing", "install the file on that host")
            : new FailoverObstacle(
                "the directory " + need.name() + " is missing",
                "create the directory on that host"));
  }

  private static boolean isMissing(String path) {
    try {
      return Files.notExists(Path.of(path));
    } catch (InvalidPathException e) {
      return false; // This locale cannot encode the path.
    }
  }

  /**
   * Returns the veto because of which a failover does not even ask libvirt to start the guest here.
   *
   * @param isSameHost whether the guest ran on this host, which is assumed to still have what the
   *     guest needs
   */
  public Optional<FailoverObstacle> obstacle(HostInventory host, boolean isSameHost) {
    String name = record.guest().name();
    Optional<DomainStatus> process = host.process(name);
    if (process.isPresent()) {
      return Optional.of(
          new FailoverObstacle(
              "a guest of that name is running or paused already", remedyFor(process.get())));
    }
    if (isSameHost || refusal.isPresent()) {
      return refusal;
    }
    Optional<Namesake> namesake = host.namesakeOf(record);
    Optional<FailoverObstacle> ofNamesake = namesake.flatMap(host::obstacleOf);
    if (ofNamesake.isPresent()) {
      return ofNamesake;
    }
    if (namesake.isEmpty() && host.defines(name) && hasOtherDisksHere()) {
      return Optional.of(
          new FailoverObstacle(
              "its definition here has other disks by now",
              "to replace that definition with the recorded one, run there: leasehold guests %s --xml | virsh define /dev/stdin"
                  .formatted(ShellWord.of(name))));
    }
    if (namesake.isEmpty()
        ? host.conflictsWith(record.uuid(), name)
        : host.hasUnderOtherName(record.uuid(), name)) {
      return Optional.of(
          new FailoverObstacle(
              "another guest here has its name or its UUID",
              "rename the other guest, or undefine it with --keep-nvram --keep-tpm"));
    }
    return firstUnmet(need -> isLeftToLibvirt(need) ? Optional.empty() : lacks(need, host));
  }

  /** Whether libvirt is asked to start the guest even if the host does not meet this need. */
  private boolean isLeftToLibvirt(Need need) {
    return switch (need.kind()) {
      case NETWORK,
          INTERFACE,
          FILTER,
          SECRET,
          PROGRAM,
          PORT,
          ADDRESS,
          PROCESSOR,
          NUMA_NODE,
          DIRECTORY ->
          true;
      // The guest's UEFI variables suit only the firmware that has written them.
      case FILE -> !need.name().equals(loader);
      // A pool that appears during the start may lead to disks whose identity was not checked.
      case POOL -> false;
    };
  }

  private Optional<FailoverObstacle> lacks(Need need, HostInventory host) {
    return Optional.ofNullable(missingFiles.get(need)).or(() -> host.lacks(need));
  }

  /** Only a paused process of the same guest can be an old copy, so no other is to be killed. */
  private String remedyFor(DomainStatus process) {
    if (!process.domain().uuid().equals(record.uuid())) {
      return "that is another guest; rename one of the two";
    }
    return process.isPaused()
        ? "if that is a suspended old copy, run on that host: "
            + OldCopy.command(process.domain().name())
        : "if this lasts, run \"leasehold status\" on that host";
  }

  private Optional<DomainStatus> ownProcess(HostInventory host) {
    return host.process(record.guest().name())
        .filter(status -> status.domain().uuid().equals(record.uuid()));
  }

  /**
   * Whether the guest is migrating to this host, and could also fail over to it. If its source
   * died, libvirt would end the incoming QEMU, and so free its name and its memory.
   */
  boolean isArriving(HostInventory host) {
    return refusal.isEmpty()
        && ownProcess(host).filter(it -> it.is(DomainStatus.Operation.MIGRATION_IN)).isPresent();
  }

  /**
   * Names a bridge or an interface of the guest that has no carrier here, which makes this host the
   * last choice.
   */
  Optional<String> deadLink(HostInventory host) {
    return host.deadLink(needs.needs());
  }

  private Optional<FailoverObstacle> firstUnmet(Function<Need, Optional<FailoverObstacle>> lack) {
    // The daemon asks this for all guests every few seconds, and a loop costs less than a stream.
    for (Need need : needs.needs()) {
      Optional<FailoverObstacle> obstacle = lack.apply(need);
      if (obstacle.isPresent()) {
        return obstacle;
      }
    }
    return Optional.empty();
  }

  /**
   * Whether an administrator has changed the guest's disks on this host since its last run began,
   * and so has taken charge of it.
   */
  private boolean hasOtherDisksHere() {
    GuestRecord.Traits last = record.guest();
    if (GuestFiles.changed(GuestFiles.defined(last.name()))
        .filter(record.run().disksSince()::isBefore)
        .isEmpty()) {
      return false;
    }
    List<String> here = GuestFiles.definedDisks(last.name());
    return !here.equals(definedDisks)
        && here.stream()
            .anyMatch(it -> !last.disks().contains(it) && !last.backingImages().contains(it));
  }

  /**
   * Says why the failover of another host's guest would fail here, or might. The result is a doubt
   * only if there is no veto. Blocks while libvirt does.
   *
   * @param ofVolumes see {@link LogicalVolumes#obstacle}
   */
  Optional<FailoverObstacle> forecast(
      HostInventory host, Hypervisor libvirt, Optional<FailoverObstacle> ofVolumes) {
    // The source of a finished migration is about to end, and still has the port of its display.
    if (ownProcess(host).filter(it -> it.migrates() || it.hasEnded()).isPresent()) {
      return refusal.or(() -> ofVolumes);
    }
    Function<Need, Optional<FailoverObstacle>> unmet =
        need -> lacks(need, host).or(() -> unknownToFiles(need, host, libvirt));
    Optional<FailoverObstacle> veto =
        obstacle(host, false)
            .or(() -> firstUnmet(it -> isLeftToLibvirt(it) ? Optional.empty() : unmet.apply(it)))
            .or(() -> ofVolumes);
    if (veto.isPresent()) {
      return veto;
    }
    // An unresponsive libvirt is a veto, because a doubt leaves the decision to libvirt.
    Predicate<FailoverObstacle> isNoAnswer = FailoverObstacle.LIBVIRT_UNRESPONSIVE::equals;
    Optional<FailoverObstacle> ofEmulation = libvirt.lacks(needs.emulation());
    return ofEmulation
        .filter(isNoAnswer)
        .or(() -> firstUnmet(it -> isLeftToLibvirt(it) ? unmet.apply(it) : Optional.empty()))
        .or(() -> ofEmulation)
        .or(() -> libvirt.refuses(needs.hardware()))
        .map(it -> isNoAnswer.test(it) ? it : it.asDoubt());
  }

  /** Asks libvirt about a need on which its files say nothing. */
  private static Optional<FailoverObstacle> unknownToFiles(
      Need need, HostInventory host, Hypervisor libvirt) {
    if (need.kind() == Kind.SECRET && !host.hasSecretFile(need.name())) {
      return libvirt.lacksSecret(need.name());
    }
    if (need.kind() == Kind.POOL && !host.hasPoolState(need.name())) {
      return libvirt.lacksPool(need.name());
    }
    return Optional.empty();
  }
}
