// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop.libvirt;

import dev.leasehold.testkit.NeedsRoot;
import dev.leasehold.testkit.Slow;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;

/**
 * Guests of both hosts of the lab through all that can happen to them, with the C daemon on one
 * host and ours on the other. {@link LifeOfGuestsRuns} plays the same with libvirt's sanlock plugin
 * over our daemon.
 */
@NeedsRoot
@Order(1)
@Slow
class LifeOfGuestsTest {
  @Test
  void thePluginAndTheCDaemonOnOneHostOursOnTheOther() throws Exception {
    story(HostKind.C, HostKind.OURS);
  }

  /** Plays the story, in which only the guests of host b live their whole life. */
  static void story(HostKind a, HostKind b) throws Exception {
    LibvirtLab.require();
    try (LibvirtLab lab = LibvirtLab.up(a, b, 6)) {
      GuestLife ofA = new GuestLife(lab, "a", a, b);
      GuestLife ofB = new GuestLife(lab, "b", b, a);
      SideBySide.both(ofA::meetsTheOtherHost, ofB::life);
      for (GuestLife life : List.of(ofA, ofB)) {
        life.survivesARestartOfLibvirt();
        life.isMigrated();
      }
      cleanupWhileGuestsStart(ofA, ofB);
      if (a.ours()) {
        ofA.outlivesARestartOfTheDaemon();
      }
      ofB.outlivesARestartOfTheDaemon();
      SideBySide.both(ofA::ends, ofB::ends);
    }
  }

  /** On the host that runs ours in every story. */
  private static void cleanupWhileGuestsStart(GuestLife ofA, GuestLife ofB) throws Exception {
    AtomicBoolean done = new AtomicBoolean();
    SideBySide.both(
        () -> {
          try {
            SideBySide.both(() -> ofA.comesAndGoes(3), () -> ofB.comesAndGoes(3));
          } finally {
            done.set(true);
          }
        },
        () -> {
          while (!done.get()) {
            ofB.cleansUp();
          }
        });
  }
}
