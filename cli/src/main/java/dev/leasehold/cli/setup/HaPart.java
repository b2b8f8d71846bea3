// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cli.cluster.Configuration;
import dev.leasehold.cli.cluster.SettingsCommand;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.libvirt.check.SymbolicLinkCheck;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.util.Optional;
import java.util.stream.Collectors;

/** Plans whether the cluster has high availability (HA), and whether this host takes part in it. */
final class HaPart {
  /** The value of {@code restart_guests} with which all guests have HA. */
  private static final String ALL = "all";

  private HaPart() {}

  /** The line in {@code leasehold.conf} that keeps a host out of HA. */
  static ConfLine optOut(SetupHost machine) {
    return new ConfLine(machine.conf(), Key.RESTART_GUESTS.text(), Key.RESTART_GUESTS.text());
  }

  static void addTo(Plan plan, SiteSurvey site, Choices choices) throws Failure {
    switch (choices.ha()) {
      case ON -> switchOn(plan, site);
      // A new host cannot tell whether a writer of the share hides the cluster's HA from it.
      case OFF -> keepOut(plan, site, !site.isFounder() && !site.isConfigured());
      case DEFAULT -> addDefault(plan, site);
    }
  }

  private static void addDefault(Plan plan, SiteSurvey site) throws Failure {
    boolean isInOwnFile =
        site.files().withoutClusterSettings().place(Key.RESTART_GUESTS).isPresent();
    if (isInOwnFile || (site.config().restarts().isOn() && !site.isFounder())) {
      return;
    }
    Optional<String> obstacle = obstacle(site.machine());
    boolean clusterHasHa = site.settings().switchesHaOn();
    if (obstacle.isPresent() && (site.hasDefaults() || !clusterHasHa)) {
      plan.note("HA stays off on this host, because " + obstacle.get() + ".");
      // A cluster that gets HA later must not bring it to a host with another manager of guests.
      keepOut(plan, site, site.hasDefaults() && !site.machine().usesPlugin());
    } else if (obstacle.isPresent()) {
      plan.note(
          "the cluster has HA, but "
              + obstacle.get()
              + ". To keep this host out of HA, add --no-ha.");
    } else if (site.isFounder() && site.hasDefaults()) {
      switchOnAsFounder(plan, site);
    } else if (!clusterHasHa) {
      if (site.others().stream().noneMatch(HostRecord::hasFailover)) {
        plan.note(
            "the cluster has no HA, so the guests of a dead host stay down. To change that, add"
                + " --ha.");
      }
    } else if (site.hasDefaults() && !site.isConfigured()) {
      // The daemon takes the setting from the store, so this step has no work of its own.
      plan.announce(line("this host takes part in the cluster's HA", site));
    }
  }

  private static void switchOn(Plan plan, SiteSurvey site) throws Failure {
    if (site.machine().usesPlugin()) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          "HA does not work with libvirt's sanlock plugin\n"
              + "End all guests, set lock_manager = \"lockd\" in qemu.conf, and run this again.");
    }
    if (site.config().restarts().optsOut()) {
      ConfLine line = optOut(site.machine());
      if (!line.isOurs()) {
        throw new Failure(
            ExitCode.BAD_CONFIGURATION,
            "restart_guests = \"none\" in %s keeps this host out of HA\nRemove that line, and run this again."
                .formatted(line.file()));
      }
      plan.step("this host is no longer kept out of HA (" + line.file() + ")", _ -> line.restore());
      plan.restartDaemon();
    }
    if (site.isFounder()) {
      switchOnAsFounder(plan, site);
    } else if (!site.settings().switchesHaOn()) {
      plan.stepAfterJoin(
          switchedOn(site),
          terminal -> {
            LeaseholdConfig config = Configuration.readUsual().config();
            SettingsCommand.set(config, Key.RESTART_GUESTS, ALL, terminal);
          });
    }
  }

  /**
   * Sets HA before the daemon's first start. A setup that was interrupted keeps a value that root
   * has set meanwhile.
   */
  private static void switchOnAsFounder(Plan plan, SiteSurvey site) {
    if (site.lockspace().isPresent()
        && !site.settingsCopy().restartGuests().orElse(ALL).equals(ALL)) {
      return;
    }
    plan.step(switchedOn(site), _ -> site.set(Key.RESTART_GUESTS, ALL));
    plan.restartDaemon();
  }

  private static void keepOut(Plan plan, SiteSurvey site, boolean evenWithoutHa) {
    boolean wouldTakePart = site.settings().switchesHaOn() || site.config().restarts().isOn();
    if ((wouldTakePart || evenWithoutHa) && !site.config().restarts().optsOut()) {
      ConfLine line = optOut(site.machine());
      plan.step("this host takes no part in HA (" + line.file() + ")", _ -> line.set("none"));
      plan.restartDaemon();
    }
  }

  private static String switchedOn(SiteSurvey site) {
    return line(
        "all guests have HA: when a host dies, its guests are restarted on the others", site);
  }

  private static String line(String message, SiteSurvey site) {
    return message
        + SymbolicLinkCheck.of(site.machine().root(), site.store().path()).stream()
            .map(found -> ". Warning: " + found.cause() + "; " + found.remedy())
            .collect(Collectors.joining());
  }

  /** Why this host must not restart guests, as a clause; empty if it may. */
  private static Optional<String> obstacle(SetupHost machine) {
    if (machine.usesPlugin()) {
      return Optional.of("HA does not work with libvirt's sanlock plugin");
    }
    String rival =
        " manages guests here, and two managers would both restart them; --ha overrides that";
    if (machine.programs().succeeds("systemctl", "--quiet", "is-enabled", "vdsmd.service")
        || machine.programs().succeeds("systemctl", "--quiet", "is-active", "vdsmd.service")) {
      return Optional.of("VDSM" + rival);
    }
    return hasPacemakerGuests(machine) ? Optional.of("Pacemaker" + rival) : Optional.empty();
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
