// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Severity;
import dev.leasehold.cluster.fault.Topic;
import dev.leasehold.ha.record.HostCpu;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.domain.Cpu;
import dev.leasehold.ondisk.ShellWord;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The part of {@code leasehold check} that says how the processors of the hosts differ. Its finding
 * is only a notice, because equal hosts also differ while they are updated one after the other.
 */
final class CpuDifferences {
  /** Asks libvirt for the best CPU that has only the features which all given CPUs have. */
  @FunctionalInterface
  interface Baseline {
    Cpu of(List<Cpu> cpus) throws LibvirtException;
  }

  private CpuDifferences() {}

  /**
   * Returns a notice if the processors differ.
   *
   * @param hosts the processors by the names of their hosts
   */
  static Optional<Problem> notice(SortedMap<String, HostCpu> hosts, Baseline baseline) {
    Collection<HostCpu> all = hosts.values();
    if (all.stream().map(HostCpu::vendor).distinct().count() > 1) {
      return notice(
          grouped(hosts, HostCpu::vendor),
          "no CPU model suits both makers; move guests between them with --cold");
    }
    List<String> ofAny = all.stream().flatMap(it -> it.features().stream()).distinct().toList();
    String lacks =
        grouped(
            hosts,
            it -> it.missing(ofAny).isEmpty() ? "" : "no " + HostCpu.named(it.missing(ofAny)));
    return lacks.isEmpty() ? Optional.empty() : notice(lacks, commonModel(all, ofAny, baseline));
  }

  private static Optional<Problem> notice(String differences, String remedy) {
    String cause =
        "the hosts' processors differ (%s), so a guest that sees the difference can fail over, but cannot migrate live to every host"
            .formatted(differences);
    return Optional.of(Topic.FAILOVER.warning(cause, remedy).withSeverity(Severity.NOTICE));
  }

  /** Lists each trait that is not empty, after the names of the hosts that have it. */
  private static String grouped(Map<String, HostCpu> hosts, Function<HostCpu, String> trait) {
    Map<String, List<String>> groups = new LinkedHashMap<>();
    hosts.forEach(
        (name, cpu) -> groups.computeIfAbsent(trait.apply(cpu), _ -> new ArrayList<>()).add(name));
    groups.remove("");
    return groups.entrySet().stream()
        .map(group -> String.join(", ", group.getValue()) + ": " + group.getKey())
        .collect(Collectors.joining("; "));
  }

  private static String commonModel(
      Collection<HostCpu> hosts, List<String> ofAny, Baseline baseline) {
    // The libvirt of each host knows the names of these features.
    List<String> common =
        ofAny.stream()
            .filter(it -> hosts.stream().allMatch(host -> host.features().contains(it)))
            .toList();
    try {
      Cpu cpu =
          baseline.of(
              hosts.stream()
                  .map(it -> new Cpu(it.model(), it.vendor(), common, it.disabled()))
                  .distinct()
                  .toList());
      // The many details of nested virtualization would fill the screen, and QEMU has defaults.
      Stream<String> required = cpu.required().stream().filter(it -> !it.startsWith("vmx-"));
      String option =
          Stream.of(
                  Stream.of(cpu.model()),
                  required.map("require="::concat),
                  cpu.disabled().stream().map("disable="::concat))
              .flatMap(it -> it)
              .collect(Collectors.joining(","));
      return "unless an update of the hosts is under way, give guests this common model, which they"
          + " get at their next start: virt-xml GUEST --edit --cpu "
          + ShellWord.of(option);
    } catch (LibvirtException e) {
      return "libvirt here finds no common model (%s); run this check on the host with the newest libvirt"
          .formatted(e.message());
    }
  }
}
