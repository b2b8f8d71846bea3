// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.ResourceLock;

/** The story of {@link LifeOfGuestsTest} with our daemon on both hosts. */
@Tag("lab")
@ResourceLock(LibvirtLab.MACHINE)
class LifeOfGuestsRuns {
  @Test
  void oursOnBothHosts() throws Exception {
    LifeOfGuestsTest.story(HostKind.OURS, HostKind.OURS);
  }

  @Test
  void thePluginOverOurDaemonOnBothHosts() throws Exception {
    LifeOfGuestsTest.story(HostKind.PLUGIN_ON_OURS, HostKind.PLUGIN_ON_OURS);
  }
}
