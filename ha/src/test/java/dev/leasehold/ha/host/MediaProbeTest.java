// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ha.host.MediaProbe.Fault;
import dev.leasehold.ha.record.SampleRecords;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.linux.Mounts;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;

class MediaProbeTest {
  private static final Mounts MOUNTS =
      Mounts.parse(
          List.of(
              "1 0 8:1 / / rw - ext4 /dev/sda1 rw",
              "2 1 0:40 / /images rw - nfs4 nas:/images rw",
              "3 1 0:41 / /isos rw - nfs4 old:/isos rw"));

  private final MediaProbe probe = new MediaProbe(Duration.ZERO);

  private Optional<Fault> faultOf(String medium, String disk, Supplier<Optional<Fault>> look) {
    String xml =
        "<domain><uuid>%s</uuid><devices><disk><source file='%s'/></disk></devices></domain>"
            .formatted(SampleRecords.uuid("web"), disk);
    Domain guest = GuestFiles.parse(xml.getBytes(UTF_8)).orElseThrow();
    return probe.faultOf(medium, guest, MOUNTS, look);
  }

  @Test
  void aShareThatHangsCostsItsMediaAndOneThread() {
    CompletableFuture<Optional<Fault>> share = new CompletableFuture<>();
    Object before = probe.hanging();
    AtomicInteger further = new AtomicInteger();
    try {
      assertThat(faultOf("/isos/a.iso", "/images/web", share::join)).contains(Fault.NO_ANSWER);
      assertThat(probe.hanging()).isNotEqualTo(before);
      Supplier<Optional<Fault>> counted =
          () -> Optional.of(Fault.MISSING).filter(_ -> further.incrementAndGet() > 0);
      assertThat(faultOf("/isos/b.iso", "/images/web", counted)).contains(Fault.NO_ANSWER);
      assertThat(further).hasValue(0);

      // A guest whose disk is on that share waits for the share, and keeps its CD.
      assertThat(faultOf("/isos/b.iso", "/isos/web", Optional::empty)).isEmpty();
      // Links in the root file system may lead to different shares.
      assertThat(faultOf("/link/a.iso", "/other/web", share::join)).contains(Fault.NO_ANSWER);
    } finally {
      share.complete(Optional.empty());
    }
  }
}
