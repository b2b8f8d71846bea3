// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import dev.leasehold.libvirt.domain.DomainDisk.Access;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Collects the storage that a guest writes to beside its {@code <disk>} and {@code <hostdev>}
 * elements: what QEMU's extra arguments open, persistent memory, UEFI variables on the network, and
 * what elements of a later libvirt name. libvirt asks for the lease of none of it. Not thread-safe.
 */
final class ExtraStorage {
  /** The elements that hold or describe storage. A later libvirt may add any child to them. */
  private static final Set<String> CONTAINERS =
      words("os devices disk source backingStore dataStore mirror memory controller nvram");

  /**
   * The elements that may contain a path, or free text that looks like one, and that are either
   * interpreted elsewhere or name no storage. The list follows the schema of libvirt 12.8.
   */
  private static final Set<String> KNOWN =
      words(
          """
          name title description metadata sysinfo seclabel resource blkiotune bootloader
          bootloader_args launchSecurity commandline override
          loader varstore kernel initrd cmdline dtb shim acpi root init initarg initenv initdir
          emulator filesystem interface graphics video serial parallel console channel audio shmem
          smartcard tpm input redirdev hostdev rng lease pstore
          host config reservations privateData auth encryption cookies knownHosts identity snapshot
          vendor product iotune path
          """);

  /** Where a host keeps programs, settings, logs, sockets and devices that store nothing. */
  private static final Pattern NO_STORAGE =
      Pattern.compile(
          "/(usr|etc|proc|sys|run|var/run|var/log)/.*"
              + "|/dev/(null|zero|u?random|hwrng|kvm|sev|iommu|udmabuf|tty.*|vhost-(net|vsock))"
              + "|/dev/(shm|hugepages|dri|input|vfio|bus|snd|net|pts)(/.*)?");

  /** The persistent memory that is built into a host. Each host has other data at such a path. */
  private static final Pattern HOST_MEMORY = Pattern.compile("/dev/(dax|pmem)[0-9].*");

  private final List<DomainDisk> disks = new ArrayList<>();
  private final List<String> persistentMemory = new ArrayList<>();
  private final List<Domain.OpenChain> openChains = new ArrayList<>();
  private final List<String> unidentified = new ArrayList<>();
  private boolean hasHostMemory;

  private ExtraStorage() {}

  /** Finds the extra storage of a {@code <domain>}. */
  static ExtraStorage of(XmlElement domain, DiskSources sources) {
    ExtraStorage found = new ExtraStorage();
    QemuArguments.collect(domain, found);
    domain.all("devices", "memory").forEach(device -> found.addMemoryDevice(device, domain));
    domain
        .all("os", "nvram")
        .filter(nvram -> nvram.is("type", "network"))
        .forEach(nvram -> sources.disk(nvram, Access.EXCLUSIVE).ifPresent(found::add));
    found.addUnknownChildren(domain);
    return found;
  }

  static Set<String> words(String text) {
    return Set.of(text.strip().split("\\s+"));
  }

  /** The storage that has a path or a name on the network, and so can have a lease. */
  List<DomainDisk> disks() {
    return List.copyOf(disks);
  }

  /** The paths of the {@link #disks} that are persistent memory. */
  List<String> persistentMemory() {
    return List.copyOf(persistentMemory);
  }

  /** The {@link #disks} that may have backing files which no argument names. */
  List<Domain.OpenChain> openChains() {
    return List.copyOf(openChains);
  }

  /** Describes each thing that may be writable storage, and can have no lease. */
  List<String> unidentified() {
    return unidentified.stream().distinct().toList();
  }

  /** Whether the guest uses persistent memory that is built into its host. */
  boolean hasHostMemory() {
    return hasHostMemory;
  }

  void add(DomainDisk disk) {
    disks.add(disk);
  }

  void add(Domain.OpenChain chain) {
    openChains.add(chain);
  }

  void addUnidentified(String description) {
    unidentified.add(description);
  }

  /** Adds a value whose meaning is not known, if it is a path that may lead to storage. */
  void addIfStorage(String value) {
    if (value.startsWith("/") && !NO_STORAGE.matcher(value).matches()) {
      addUnidentified(value);
    }
  }

  /** Adds the file behind an NVDIMM or a virtio-pmem device, which QEMU maps and writes to. */
  void addPersistentMemory(String path, Access access) {
    if (HOST_MEMORY.matcher(path).matches()) {
      hasHostMemory = true;
    } else if (!path.startsWith("/")) {
      addUnidentified("the persistent memory " + path);
    } else if (!path.matches("/dev/(shm|hugepages)(/.*)?")) {
      add(new DomainDisk(path, access, List.of(), List.of()));
      persistentMemory.add(path);
    }
  }

  /** QEMU writes to the file only if its mapping is shared (docs/spec/libvirt-api.md). */
  private void addMemoryDevice(XmlElement device, XmlElement domain) {
    boolean isSharedByDefault =
        device.is("model", "virtio-pmem")
            || domain.all("memoryBacking", "access").anyMatch(it -> it.is("mode", "shared"))
            || domain.all("cpu", "numa", "cell").anyMatch(it -> it.is("memAccess", "shared"));
    String path = device.textOf("source", "path").strip();
    if (!path.isEmpty()
        && (device.is("access", "shared") || (device.is("access", "") && isSharedByDefault))) {
      addPersistentMemory(
          path, device.has("target", "readonly") ? Access.SHAREABLE : Access.EXCLUSIVE);
    }
  }

  private void addUnknownChildren(XmlElement container) {
    for (XmlElement child : container.children()) {
      if (isReadOnly(child) || KNOWN.contains(child.localName())) {
        continue;
      }
      if (CONTAINERS.contains(child.name())) {
        addUnknownChildren(child);
      } else {
        child.withDescendants().forEach(part -> addUnknown(part, child));
      }
    }
  }

  private void addUnknown(XmlElement part, XmlElement unknown) {
    if (part.name().equals("source") && !(part.is("protocol", "") && part.is("volume", ""))) {
      addUnidentified("the element <%s>".formatted(unknown.name()));
    }
    Stream.concat(
            part.withoutAttributes("template").attributes().values().stream(),
            Stream.of(part.text().strip()))
        .forEach(this::addIfStorage);
  }

  private static boolean isReadOnly(XmlElement element) {
    return element.has("readonly") || element.is("readonly", "yes");
  }
}
