// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import dev.leasehold.testkit.NeedsRoot;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;

/**
 * Hosts that die, and daemons that are killed. Each case waits for 8 io timeouts and 60 s, so they
 * run side by side.
 */
@NeedsRoot
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class TakeoverLabRuns {
  private final SideBySide stories = new SideBySide();

  @BeforeAll
  void begin() {
    LibvirtLab.require();
    stories.begin("ours", () -> deadHost(HostKind.OURS));
    stories.begin("plugin", () -> deadHost(HostKind.PLUGIN_ON_OURS));
    stories.begin("daemons", () -> killedDaemons(HostKind.OURS, HostKind.PLUGIN_ON_OURS));
  }

  @AfterAll
  void end() {
    stories.close();
  }

  private static void deadHost(HostKind kind) throws Exception {
    try (LibvirtLab lab = LibvirtLab.up(kind, kind, Map.of("WDMD_FIRE", "60"))) {
      GuestLife life = new GuestLife(lab, "a", kind, kind);
      lab.explained(life::isTakenOver);
    }
  }

  private static void killedDaemons(HostKind a, HostKind b) throws Exception {
    try (LibvirtLab lab = LibvirtLab.up(a, b, 8)) {
      GuestLife ofA = new GuestLife(lab, "a", a, b);
      GuestLife ofB = new GuestLife(lab, "b", b, a);
      lab.explained(ofA::outlivesAKilledDaemon); // the other host's refuses its thief
      lab.explained(ofB::outlivesAKilledDaemon);
    }
  }

  @Test
  void aDeadHostsGuestIsTakenOverOnceItIsProvablyGone() throws Exception {
    stories.await("ours");
  }

  @Test
  void thePluginTakesOverThroughOurDaemon() throws Exception {
    stories.await("plugin");
  }

  @Test
  void aKilledDaemonComesBackAndResumesItsGuests() throws Exception {
    stories.await("daemons");
  }
}
