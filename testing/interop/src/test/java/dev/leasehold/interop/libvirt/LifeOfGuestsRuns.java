// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import dev.leasehold.testkit.NeedsRoot;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.ResourceLock;

/** The story of {@link LifeOfGuestsTest} in full on both hosts, with each kind of host. */
@NeedsRoot
@ResourceLock(LibvirtLab.MACHINE)
class LifeOfGuestsRuns {
  @Test
  void thePluginAndTheCDaemonOnOneHostOursOnTheOther() throws Exception {
    LifeOfGuestsTest.story(HostKind.C, HostKind.OURS, GuestLife::life);
  }

  @Test
  void oursOnBothHosts() throws Exception {
    LifeOfGuestsTest.story(HostKind.OURS, HostKind.OURS, GuestLife::life);
  }

  @Test
  void thePluginOverOurDaemonOnBothHosts() throws Exception {
    LifeOfGuestsTest.story(HostKind.PLUGIN_ON_OURS, HostKind.PLUGIN_ON_OURS, GuestLife::life);
  }
}
