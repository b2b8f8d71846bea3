// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import dev.leasehold.testkit.NeedsRoot;
import org.junit.jupiter.api.Test;

/** The story of {@link LifeOfGuestsTest} with libvirt's sanlock plugin over our daemon. */
@NeedsRoot
class LifeOfGuestsRuns {

  @Test
  void thePluginOverOurDaemonOnBothHosts() throws Exception {
    LifeOfGuestsTest.story(HostKind.PLUGIN_ON_OURS, HostKind.PLUGIN_ON_OURS);
  }
}
