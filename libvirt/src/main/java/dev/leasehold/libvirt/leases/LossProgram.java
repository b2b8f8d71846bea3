// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.LostLeaseAction;
import dev.leasehold.engine.holder.KillPath;
import dev.leasehold.ondisk.ShellWord;
import java.util.Optional;
import java.util.UUID;

/**
 * The program that ends a guest whose leases are lost, in place of SIGTERM. The engine runs it
 * once. If the guest still holds its leases after the grace period, the engine sends SIGKILL, so
 * the disks are safe even if libvirt does not answer (docs/guide/libvirt.md).
 */
public record LossProgram(LeaseholdConfig config) {
  /** Limits virsh to well below the grace period, so that no hanging virsh is left behind. */
  private static final String BOUND = "timeout 30 ";

  private static final String DESTROY = "destroy";

  /** The program for a guest; empty if the guest is ended by plain signals. */
  Optional<KillPath> of(UUID guest) {
    if (config.lostLeaseAction() == LostLeaseAction.KILL) {
      return Optional.empty();
    }
    String script =
        "%svirsh -q -c %s %s %s"
            .formatted(BOUND, ShellWord.quoted(config.libvirtUri()), DESTROY, guest);
    // The script is escaped, so that the arguments are split only where we want it
    // (docs/spec/wire.md 4.3).
    String arguments = "-c " + script.replaceAll("[\\\\ ]", "\\\\$0");
    return Optional.of(new KillPath("/bin/sh", arguments, false));
  }

  /** Says what this program does to a holder, as in {@code is being powered off}. */
  public static String describe(KillPath program) {
    return program.arguments().contains(DESTROY + "\\ ")
        ? "is being powered off"
        : "is told to end by " + program.path();
  }
}
