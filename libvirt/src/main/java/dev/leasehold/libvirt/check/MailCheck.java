// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Topic;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/** Finds a host that has a {@code notify_mail}, but no mailer. */
public final class MailCheck {
  /** The program through which every mailer takes mail. */
  public static final String SENDMAIL = "/usr/sbin/sendmail";

  private MailCheck() {}

  /** Returns a warning if the host whose files lie below {@code root} cannot send its mail. */
  public static Optional<Problem> of(Path root, LeaseholdConfig config) {
    if (config.notifyMail().isEmpty() || Files.exists(root.resolve(SENDMAIL.substring(1)))) {
      return Optional.empty();
    }
    return Optional.of(
        Topic.CONFIGURATION.warning(
            "this host cannot send mail to %s, because it has no %s"
                .formatted(config.notifyMail().get(), SENDMAIL),
            "install a mailer, such as the package postfix, and then run: leasehold test-notify"));
  }
}
