// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.Key;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.host.Mode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.libvirt.check.MailCheck;
import java.util.Optional;
import java.util.function.Function;

/**
 * Plans the address to which alarms are mailed. A cluster keeps it in its sealed settings. A host
 * with only locks keeps it in its own file, because it cannot tell who has written the settings.
 */
final class MailPart {
  private static final String KEY = Key.NOTIFY_MAIL.text();

  private MailPart() {}

  /** Whether the text is an address that {@code notify_mail} takes. */
  static boolean isAddress(String text) {
    try {
      ClusterSettings _ = ClusterSettings.NONE.with(Key.NOTIFY_MAIL, Optional.of(text));
      return !text.isEmpty();
    } catch (ConfException e) {
      return false;
    }
  }

  /**
   * Asks for an address, unless this host has a way to notify or gets one from its cluster.
   *
   * @param person answers a question; empty if there is no terminal
   */
  static Optional<String> ask(
      SiteSurvey site, Mode mode, Function<String, Optional<String>> person) {
    if (notifies(site.config())
        || (mode == Mode.CLUSTER && site.settings().notifyMail().isPresent())) {
      return Optional.empty();
    }
    String question = "To which address shall alarms be mailed? [none] ";
    String answer = person.apply(question).orElse("").strip();
    while (!answer.isEmpty() && !isAddress(answer)) {
      answer = person.apply("Give one mail address, or only Enter. " + question).orElse("").strip();
    }
    return answer.isEmpty() ? Optional.empty() : Optional.of(answer);
  }

  private static boolean notifies(LeaseholdConfig config) {
    return config.notifyMail().isPresent() || config.notifyCommand().isPresent();
  }

  static void addTo(Plan plan, SiteSurvey site, Choices choices, Mode mode) throws Failure {
    if (choices.mail().isEmpty()) {
      return;
    }
    String address = choices.mail().get();
    ConfLine line = line(site.machine());
    if (mode == Mode.LOCKS_ONLY && !line.is(address)) {
      plan.step(
          "this host mails its alarms to %s (%s)".formatted(address, line.file()),
          _ -> line.set(address));
      plan.restartDaemon();
    }
    if (mode == Mode.CLUSTER && !site.settingsCopy().notifyMail().equals(Optional.of(address))) {
      plan.step(
          "the hosts of the cluster mail their alarms to " + address,
          _ -> {
            if (site.canSealSettings()) {
              site.set(Key.NOTIFY_MAIL, address);
            } else {
              plan.addManualStep(
                  "the mail address was not set. On a host that has the cluster key, run: leasehold"
                      + " settings notify_mail "
                      + address);
            }
          });
      plan.restartDaemon();
    }
  }

  /**
   * Sends a test if the address is new to this host, because each host has its own mailer. Returns
   * the last lines of the setup, which say how the test went or what is missing.
   *
   * @param before this host's configuration before the setup
   */
  static String conclude(
      SetupHost machine, Mode mode, LeaseholdConfig before, LeaseholdConfig after) {
    if (!notifies(after)) {
      return "Nobody is notified of faults. To get mail, run: leasehold %s\n"
          .formatted(
              mode == Mode.CLUSTER
                  ? "settings notify_mail ADDRESS"
                  : "setup --mail ADDRESS " + Printable.line(after.diskLeaseDir()));
    }
    Optional<Problem> flaw = MailCheck.of(machine.root(), after);
    if (flaw.isPresent()) {
      return "Still to do: %s; %s\n".formatted(flaw.get().cause(), flaw.get().remedy());
    }
    if (after.notifyMail().isEmpty() || after.notifyMail().equals(before.notifyMail())) {
      return "";
    }
    HostPrograms.Result test = machine.programs().run("leasehold", "test-notify");
    return test.isOk()
        ? "A test mail was sent to %s. Check that it has arrived.\n"
            .formatted(after.notifyMail().get())
        : Printable.lines(test.err());
  }

  static void addRemovalTo(Plan plan, SetupHost machine) throws Failure {
    ConfLine line = line(machine);
    if (line.isOurs()) {
      plan.step(KEY + " is restored in " + line.file(), _ -> line.restore());
    }
  }

  private static ConfLine line(SetupHost machine) {
    return new ConfLine(machine.conf(), KEY, KEY);
  }
}
