// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.ha.record.HostCpu;
import dev.leasehold.libvirt.domain.Cpu;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class CpuDifferencesTest {
  private static HostCpu cpu(String vendor, List<String> features, String... lacking) {
    return new HostCpu(
        "kvm",
        "Haswell",
        vendor,
        List.of("rtm"),
        List.of(new HostCpu.Version(0, features)),
        List.of(lacking));
  }

  /** The stand-in for libvirt takes the first CPU for the baseline. */
  private static Optional<Problem> notice(HostCpu first, HostCpu others) {
    return CpuDifferences.notice(
        new TreeMap<>(Map.of("kvm1", first, "kvm2", others, "kvm3", others)), List<Cpu>::getFirst);
  }

  @Test
  void hostsThatLackNothingOfEachOtherGetNoNotice() {
    // The feature pku belongs to a host that is offline, and the others do not know vmx-ept.
    HostCpu newerLibvirt = cpu("Intel", List.of("aes", "vmx-ept"), "pku");
    assertThat(notice(newerLibvirt, cpu("Intel", List.of("aes"), "pku"))).isEmpty();
  }

  @Test
  void theNoticeNamesTheDifferenceAndTheCommonModel() {
    Problem notice =
        notice(cpu("Intel", List.of("adx", "aes")), cpu("Intel", List.of("aes"), "adx"))
            .orElseThrow();
    assertThat(notice.severity()).isEqualTo(Problem.Severity.NOTICE);
    assertThat(notice.cause()).contains("(kvm2, kvm3: no adx)");
    assertThat(notice.remedy())
        .contains("virt-xml GUEST --edit --cpu ", "Haswell,require=aes,disable=rtm");
  }

  @Test
  void twoMakersHaveNoCommonModel() {
    Problem notice = notice(cpu("AMD", List.of("aes")), cpu("Intel", List.of("aes"))).orElseThrow();
    assertThat(notice.cause()).contains("(kvm1: AMD; kvm2, kvm3: Intel)");
    assertThat(notice.remedy()).contains("--cold");
  }
}
