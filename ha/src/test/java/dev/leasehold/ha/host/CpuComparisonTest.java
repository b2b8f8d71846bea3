// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.HostCpu;
import dev.leasehold.ha.record.RunId;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.ha.record.Verdicts;
import dev.leasehold.libvirt.client.Capabilities;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.domain.Cpu;
import dev.leasehold.libvirt.domain.DomainCapabilities;
import dev.leasehold.libvirt.domain.HostNeeds;
import dev.leasehold.libvirt.domain.HostNeeds.Emulation;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Migrations between two generations of processors of two makers. Their features are what {@code
 * virsh cpu-baseline --features} has printed for QEMU's models of them.
 */
class CpuComparisonTest {
  private static final String OF_ALL =
      """
      aes apic avx avx2 bmi1 bmi2 clflush cmov cx16 cx8 de fma fpu fsgsbase fxsr lahf_lm
      lm mca mce mmx movbe msr mtrr nx pae pat pclmuldq pge pni popcnt pse pse36 rdtscp
      sep smep sse sse2 sse4.1 sse4.2 ssse3 syscall tsc xsave
      """;
  private static final String HASWELL = OF_ALL + "erms invpcid pcid spec-ctrl tsc-deadline x2apic ";
  private static final String CASCADE_LAKE =
      HASWELL
          + """
          3dnowprefetch abm adx arat avx512bw avx512cd avx512dq avx512f avx512vl avx512vnni
          clflushopt clwb f16c mpx pdpe1gb rdrand rdseed smap ssbd vme xgetbv1 xsavec xsaveopt
          """;
  private static final String ROME =
      OF_ALL
          + """
          3dnowprefetch abm adx amd-stibp arat clflushopt clwb clzero cr8legacy f16c fxsr_opt
          ibpb misalignsse mmxext npt nrip-save osvw pdpe1gb perfctr_core rdpid rdrand rdseed
          sha-ni smap sse4a svm umip vme wbnoinvd xgetbv1 xsavec xsaveerptr xsaveopt
          """;
  private static final String MILAN =
      ROME + "amd-ssbd erms fsrm ibrs invpcid pcid pku svme-addr-chk xsaves";
  private static final Map<String, String> MODELS =
      Map.of(
          "Haswell",
          HASWELL,
          "Cascadelake",
          CASCADE_LAKE,
          "Rome",
          ROME,
          "Milan",
          MILAN,
          "Basic",
          OF_ALL);
  private static final String PASSTHROUGH = "<cpu mode='host-passthrough' check='none'/>";

  @TempDir Path directory;
  private long nanos = Duration.ofMinutes(1).toNanos();

  /** A host whose libvirt does not know the features that begin with "vmx-". */
  private final class Host implements Capabilities {
    private final Path runtime;
    private final String model;
    private String features;
    private String arch = Cpu.ARCH;
    private int comparisons;
    private CpuComparison daemon;

    Host(String model, String features) throws IOException {
      this.runtime = Files.createTempDirectory(directory, "run");
      this.model = model;
      this.features = features;
      this.daemon = newDaemon();
    }

    CpuComparison newDaemon() {
      return new CpuComparison(
          new Hypervisor(this, () -> nanos),
          RecordDirectory.runtime(runtime, 1 << 20),
          () -> nanos);
    }

    /** Returns the processor as another host reads it from this host's offer. */
    Optional<HostCpu> published() throws IOException {
      Fields offer = new Fields();
      Verdicts.NONE.withCpu(daemon.update(Map.of())).putInto(offer);
      return Verdicts.in(offer).cpu();
    }

    @Override
    public DomainCapabilities limits(Emulation guest) {
      String vendor = Set.of("Rome", "Milan").contains(model) ? "AMD" : "Intel";
      return DomainCapabilities.parse(
              """
              <domainCapabilities><path>%s</path><domain>kvm</domain><arch>%s</arch><cpu>
                <mode name='host-passthrough' supported='yes'/>
                <mode name='host-model'><model>%s</model><vendor>%s</vendor>%s</mode>
              </cpu></domainCapabilities>
              """
                  .formatted(runtime.resolve("qemu"), arch, model, vendor, features))
          .orElseThrow();
    }

    @Override
    public List<String> featuresOf(String name) throws LibvirtException {
      String all = MODELS.get(name);
      if (all == null) {
        throw LibvirtException.refused("Unknown CPU model " + name);
      }
      return List.of(all.strip().split("\\s+", -1));
    }

    @Override
    public boolean hasCpu(Emulation guest) throws LibvirtException {
      comparisons++;
      List<String> required = Cpu.parse(guest.cpu()).orElseThrow().required();
      if (required.stream().anyMatch(it -> it.startsWith("vmx-"))) {
        throw LibvirtException.refused("Unknown CPU feature");
      }
      return limits(guest)
          .hostCpu()
          .orElseThrow()
          .features(featuresOf(model))
          .containsAll(required);
    }

    @Override
    public Optional<String> objectionTo(String hardware) {
      return Optional.empty();
    }

    @Override
    public Set<String> secrets() {
      return Set.of();
    }

    @Override
    public Set<String> activePools() {
      return Set.of();
    }
  }

  private Host host(String model) throws IOException {
    return new Host(model, "");
  }

  private static String with(String feature) {
    return "<feature policy='require' name='" + feature + "'/>";
  }

  private static String without(String feature) {
    return "<feature policy='disable' name='" + feature + "'/>";
  }

  private static String custom(String model, String more) {
    return "<cpu mode='custom' check='full'><model>%s</model>%s</cpu>".formatted(model, more);
  }

  /** Returns the cause why a guest with this CPU cannot migrate; the empty string if it can. */
  private static String obstacle(String cpu, Host from, Host to) throws IOException {
    Optional<HostCpu> _ =
        to.daemon.update(from.published().map(it -> Map.of("m1", it)).orElse(Map.of()));
    String xml = "<domain type='kvm'><os><type arch='x86_64'/></os>" + cpu + "</domain>";
    return to.daemon
        .obstacle(SampleRecords.of("web"), HostNeeds.parse(xml).orElseThrow().emulation())
        .map(FailoverObstacle::cause)
        .orElse("");
  }

  @Test
  void aWholeProcessorMigratesOnlyToANewerOneOfItsMaker() throws IOException {
    assertThat(obstacle(PASSTHROUGH, host("Haswell"), host("Cascadelake"))).isEmpty();
    assertThat(obstacle(PASSTHROUGH, host("Rome"), host("Milan"))).isEmpty();
    assertThat(obstacle(PASSTHROUGH, host("Cascadelake"), host("Haswell")))
        .isEqualTo(
            "the processor lacks features that the guest sees (3dnowprefetch, abm, adx and 20"
                + " more)");
    assertThat(obstacle("<cpu mode='maximum'/>", host("Milan"), host("Rome"))).contains("amd-ssbd");
    assertThat(obstacle(PASSTHROUGH, host("Haswell"), host("Milan")))
        .isEqualTo("the processor is made by AMD, and the guest sees one by Intel");
  }

  @Test
  void aModelMigratesWhereItsOwnFeaturesAre() throws IOException {
    Host newer = host("Cascadelake");
    assertThat(obstacle(custom("Haswell", ""), newer, host("Haswell"))).isEmpty();
    assertThat(obstacle(custom("Haswell", with("avx512f")), newer, host("Haswell")))
        .endsWith("(avx512f)");
    assertThat(obstacle(custom("Cascadelake", ""), newer, host("Haswell"))).contains("adx");
    assertThat(obstacle(custom("Basic", ""), newer, host("Rome"))).isEmpty();
    assertThat(obstacle(custom("Basic", "<vendor>Intel</vendor>"), newer, host("Rome")))
        .contains("AMD");
  }

  @Test
  void equalHostsNeedNoComparison() throws IOException {
    Host to = host("Milan");
    assertThat(obstacle(PASSTHROUGH, new Host("Milan", with("invtsc")), to)).isEmpty();
    assertThat(to.comparisons).isZero();
  }

  @Test
  void anUpdateThatAddsAFeatureBlocksOnlyTheWayToAnUnpatchedHost() throws IOException {
    Host patched = new Host("Haswell", with("md-clear"));
    Host unpatched = host("Haswell");
    assertThat(obstacle(PASSTHROUGH, unpatched, patched)).isEmpty();
    assertThat(obstacle(PASSTHROUGH, patched, unpatched)).endsWith("(md-clear)");
    assertThat(obstacle(custom("Haswell", ""), patched, unpatched)).isEmpty();
    String masked = "<cpu mode='host-passthrough'>" + without("md-clear") + "</cpu>";
    assertThat(obstacle(masked, patched, unpatched)).isEmpty();
    assertThat(unpatched.comparisons).isOne();
  }

  @Test
  void anUpdateThatRemovesAFeatureBlocksTheWayToThePatchedHost() throws IOException {
    Host patched = new Host("Cascadelake", without("mpx"));
    assertThat(obstacle(PASSTHROUGH, host("Cascadelake"), patched)).endsWith("(mpx)");
    assertThat(obstacle(PASSTHROUGH, patched, host("Cascadelake"))).isEmpty();
  }

  @Test
  void aGuestKeepsItsFeaturesWhenQemuAndTheDaemonAreUpdatedUnderIt() throws IOException {
    Host host = host("Haswell");
    assertThat(host.published()).isPresent();
    nanos = Duration.ofMinutes(2).toNanos();
    host.features = with("md-clear");
    Files.createFile(host.runtime.resolve("qemu"));
    assertThat(host.published().orElseThrow().features()).contains("md-clear");
    nanos = Duration.ofMinutes(3).toNanos();
    host.daemon = host.newDaemon();
    HostCpu cpu = host.published().orElseThrow();
    assertThat(cpu.featuresOf(new RunId(42, 1))).doesNotContain("md-clear");
    assertThat(cpu.featuresOf(new RunId(42, 11_999))).doesNotContain("md-clear");
    assertThat(cpu.featuresOf(new RunId(42, 12_000))).contains("md-clear");
  }

  @Test
  void aComparisonThatCannotBeMadeBlocksNothing() throws IOException {
    assertThat(obstacle(PASSTHROUGH, new Host("Haswell", with("vmx-ept")), host("Haswell")))
        .isEmpty();
    assertThat(obstacle(custom("Future", ""), host("Milan"), host("Rome"))).isEmpty();
    Host other = host("Cascadelake");
    other.arch = "s390x";
    assertThat(other.published()).isEmpty();
    assertThat(obstacle(PASSTHROUGH, other, host("Haswell"))).isEmpty();
    assertThat(obstacle(PASSTHROUGH, host("Milan"), other)).isEmpty();
  }
}
