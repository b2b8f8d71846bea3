// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.sanlock.wire.WireDisk;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;

class LeaseTermsTest {
  /** Clients compare it with what they have asked for. */
  @Test
  void anAbsolutePathStaysAsItWasSent() throws LeaseException {
    assertThat(LeaseTerms.path(WireDisk.of("/mnt//leases/", 0))).isEqualTo("/mnt//leases/");
    assertThat(LeaseTerms.path(WireDisk.of("", 0))).isEmpty();
    String ids = LeaseTerms.path(WireDisk.of("ids", 0));
    assertThat(Path.of(ids).normalize()).isEqualTo(Path.of("ids").toAbsolutePath());
    assertThat(LeaseTerms.given(ids)).isEqualTo("ids");
  }
}
