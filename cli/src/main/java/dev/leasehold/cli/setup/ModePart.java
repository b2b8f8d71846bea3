// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.host.Mode;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.util.Optional;

/** Decides whether this host gets only locks, or becomes a member of a cluster. */
final class ModePart {
  private ModePart() {}

  /**
   * Returns the mode that the options ask for. Without an option, a host keeps its mode or takes
   * that of the store, and a new store becomes a cluster.
   *
   * @throws Failure if this host cannot have that mode
   */
  static Mode choose(SiteSurvey site, Choices choices) throws Failure {
    SetupHost machine = site.machine();
    if (choices.options().locksOnly) {
      requireNoCluster(site);
      return Mode.LOCKS_ONLY;
    }
    if (choices.options().cluster) {
      requireNoPlugin(site);
      return Mode.CLUSTER;
    }
    if (site.isMember() && site.isConfigured() && !site.isFounder()) {
      return Mode.CLUSTER;
    }
    Optional<String> rival = rival(machine);
    if (!site.isMember() && !site.isCluster() && !choices.namesKey()) {
      boolean isNewSite = site.isFounder() && !site.isMoving();
      return isNewSite && !machine.usesPlugin() && rival.isEmpty() ? Mode.CLUSTER : Mode.LOCKS_ONLY;
    }
    requireNoPlugin(site);
    if (rival.isPresent()) {
      throw refusal(
          "this host cannot join a cluster, because %s\nIf no guest will have HA from both, add --cluster."
              .formatted(rival.get()));
    }
    return Mode.CLUSTER;
  }

  /** Says how a host gets a cluster if it has only locks without having asked for that. */
  static void noteLocksOnly(Plan plan, SiteSurvey site, Choices choices) {
    if (choices.options().locksOnly) {
      return;
    }
    String reason =
        site.machine().usesPlugin()
            ? ", because a cluster does not work with libvirt's sanlock plugin"
            : rival(site.machine()).map(", because "::concat).orElse("");
    plan.note(
        "this host has only locks%s. For HA, and to survive outages of the storage, run this on each host with --cluster."
            .formatted(reason));
  }

  private static void requireNoCluster(SiteSurvey site) throws Failure {
    if (site.isCluster()) {
      throw refusal(
          "--locks-only is refused, because %s belongs to a cluster\nLeave the option out to join it, or name another directory. \"leasehold ha off\" turns HA off in a cluster."
              .formatted(site.store().path()));
    }
    if (site.isMember()) {
      throw refusal(
          "--locks-only is refused, because this host is a member of a cluster\n" + leaving(site));
    }
  }

  private static void requireNoPlugin(SiteSurvey site) throws Failure {
    if (site.machine().usesPlugin()) {
      throw refusal(
          "this host cannot be in a cluster, because libvirt uses its sanlock plugin\n"
              + "End all guests, set lock_manager = \"lockd\" in qemu.conf, and run this again.");
    }
  }

  private static String leaving(SiteSurvey site) {
    return "To leave it, run \"leasehold setup --remove\" and \"leasehold stores forget\". Then delete the key %s, and any restart_guests in %s."
        .formatted(ClusterKey.storedIn(site.machine().keyFile()), site.machine().conf());
  }

  private static Failure refusal(String message) {
    return new Failure(ExitCode.BAD_CONFIGURATION, message);
  }

  /** Names another manager of this host's guests, in a clause; empty if there is none. */
  private static Optional<String> rival(SetupHost machine) {
    String danger = " manages guests here, and two managers would both restart them";
    if (machine.programs().succeeds("systemctl", "--quiet", "is-enabled", "vdsmd.service")
        || machine.programs().succeeds("systemctl", "--quiet", "is-active", "vdsmd.service")) {
      return Optional.of("VDSM" + danger);
    }
    return hasPacemakerGuests(machine) ? Optional.of("Pacemaker" + danger) : Optional.empty();
  }

  /** Reads Pacemaker's configuration from its file, which is there also while Pacemaker is off. */
  private static boolean hasPacemakerGuests(SetupHost machine) {
    try {
      return Files.readString(
              machine.file("/var/lib/pacemaker/cib/cib.xml"), StandardCharsets.ISO_8859_1)
          .contains("type=\"VirtualDomain\"");
    } catch (IOException e) {
      return false;
    }
  }
}
