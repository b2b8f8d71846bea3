// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.HostCpu;
import dev.leasehold.ha.record.HostCpu.Version;
import dev.leasehold.libvirt.domain.Cpu;
import dev.leasehold.libvirt.domain.DomainCapabilities;
import dev.leasehold.libvirt.domain.HostNeeds.Emulation;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.LongSupplier;

/**
 * Compares this host's processor with those of the other hosts, and says which running guests
 * cannot migrate to it. libvirt does not check that for a guest with its host's whole processor,
 * which then dies of an invalid opcode (docs/spec/libvirt-capabilities.md).
 *
 * <p>Only a difference between two hosts that libvirt has confirmed is an obstacle. So a comparison
 * that cannot be made blocks no migration. Blocks while libvirt does. Not thread-safe.
 */
final class CpuComparison {
  private static final String RECORD = "cpu";
  private static final RecordKind KIND = new RecordKind(RECORD, 1);

  /** The unit in which Linux tells the start time of a process. */
  private static final Duration TICK = Duration.ofMillis(10);

  /** libvirt lists this feature for a host, but a guest that has it cannot migrate at all. */
  private static final String UNMIGRATABLE = "invtsc";

  private final Hypervisor libvirt;
  private final Records runtime;
  private final LongSupplier bootNanos;

  /** The processors of the other hosts, by machine. They stay while a host's daemon restarts. */
  private final Map<String, HostCpu> others = new HashMap<>();

  private Optional<HostCpu> own = Optional.empty();
  private String emulator = "";

  /**
   * Asks nothing yet.
   *
   * @param runtime records that outlast the daemon, but not a boot
   */
  CpuComparison(Hypervisor libvirt, Records runtime, LongSupplier bootNanos) {
    this.libvirt = libvirt;
    this.runtime = runtime;
    this.bootNanos = bootNanos;
  }

  /**
   * Takes in the processors that other hosts have published, and returns that of this host.
   *
   * @param published the processors by machine
   * @return empty if libvirt does not describe this host's processor
   */
  Optional<HostCpu> update(Map<String, HostCpu> published) {
    others.putAll(published);
    long ticks = bootNanos.getAsLong() / TICK.toNanos();
    Optional<DomainCapabilities> host = libvirt.defaults(emulatorVersion());
    Optional<Cpu> cpu = host.flatMap(DomainCapabilities::hostCpu);
    Optional<List<String>> ofModel = cpu.flatMap(it -> libvirt.featuresOf(it.model()));
    if (ofModel.isEmpty()) {
      return own;
    }
    emulator = host.orElseThrow().emulator();
    String type = host.orElseThrow().type();
    List<String> features =
        cpu.orElseThrow().features(ofModel.get()).stream()
            .filter(it -> !it.equals(UNMIGRATABLE))
            .toList();
    List<Version> versions =
        new ArrayList<>(own.or(this::remembered).map(HostCpu::versions).orElse(List.of()));
    boolean hasChanged = versions.isEmpty() || !versions.getLast().features().equals(features);
    if (hasChanged) {
      versions.add(new Version(ticks, features));
    }
    HostCpu next =
        new HostCpu(
            type,
            cpu.orElseThrow().model(),
            cpu.orElseThrow().vendor(),
            cpu.orElseThrow().disabled(),
            List.copyOf(versions),
            lacking(type, features));
    if (hasChanged) {
      remember(next);
    }
    own = Optional.of(next);
    return own;
  }

  private List<String> lacking(String type, List<String> features) {
    return others.values().stream()
        .filter(host -> host.type().equals(type))
        .flatMap(host -> host.versions().stream().map(Version::features))
        .filter(theirs -> !theirs.equals(features))
        .flatMap(List::stream)
        .distinct()
        .filter(it -> !features.contains(it) && libvirt.lacksFeature(type, it, features))
        .sorted()
        .toList();
  }

  /** Returns a value that changes with each update of QEMU, after which libvirt is asked anew. */
  private Object emulatorVersion() {
    try {
      return emulator.isEmpty() ? "" : Files.getAttribute(Path.of(emulator), "unix:ctime");
    } catch (IOException e) {
      return "";
    }
  }

  private Optional<HostCpu> remembered() {
    try {
      return runtime.read(RECORD, KIND, HostCpu::in).flatMap(it -> it);
    } catch (IOException e) {
      return Optional.empty(); // All guests then count as having the present features.
    }
  }

  private void remember(HostCpu cpu) {
    Fields fields = new Fields();
    cpu.putInto(fields);
    try {
      runtime.save(RECORD, KIND, fields);
    } catch (IOException e) {
      // Only the next daemon needs the record, and can do without it.
    }
  }

  /**
   * Says why a guest of another host cannot migrate live to this host.
   *
   * @param running the emulation of the guest's present process, not that of its next start
   */
  Optional<FailoverObstacle> obstacle(GuestRecord guest, Emulation running) {
    HostCpu source = others.get(guest.run().machine());
    if (source == null
        || own.isEmpty()
        || running.seenCpu().isEmpty()
        || !running.type().equals(source.type())
        || !running.type().equals(own.get().type())) {
      return Optional.empty();
    }
    HostCpu here = own.get();
    Cpu cpu = running.seenCpu().get();
    List<String> missing = here.missing(source.featuresOf(guest.run().id()));
    boolean seesVendor = cpu.isPassthrough() || !cpu.vendor().isEmpty();
    if (missing.isEmpty() && source.vendor().equals(here.vendor())) {
      return Optional.empty();
    }
    List<String> ofModel =
        cpu.isPassthrough() ? missing : libvirt.featuresOf(cpu.model()).orElse(List.of());
    return here.obstacle(
        seesVendor ? source.vendor() : "",
        cpu.features(ofModel).stream().filter(missing::contains).toList());
  }
}
