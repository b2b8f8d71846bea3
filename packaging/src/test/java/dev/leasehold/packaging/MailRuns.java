// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.NeedsRoot;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * Notifications by {@code notify_mail} and {@code notify_command}, with real mailers under a real
 * systemd.
 */
@NeedsRoot
@Execution(ExecutionMode.CONCURRENT)
class MailRuns {
  private static final String TEST = "leasehold test-notify";
  private static final String PROBLEM =
      "leasehold status --no-wait | grep notify_fails | grep -v 'is over'";

  @Test
  void mailIsDeliveredThroughEximAndPostfix() throws Exception {
    Path directory = DebianHost.directory("mail", "");
    try (DebianHost host = DebianHost.boot(directory, "kvm1", "trixie-mail")) {
      host.ok(
          """
          set -e; install-packages /mnt/share/leasehold*.deb
          echo '127.0.1.1 kvm1' >>/etc/hosts
          echo 'io_timeout = 3' >>/etc/leasehold/leasehold.conf
          echo 'notify_command = "! test -e /root/hook || . /root/hook"' >>/etc/leasehold/private/leasehold.conf.private
          systemctl stop exim4 # A run of its queue would make up for a delivery that was killed.
          """);
      host.until(
          "leasehold setup --yes --mail root --accept shared --accept watchdog /mnt/share/leases");
      assertDelivery(host, "root", "Exim");
      assertThat(host.type("runuser -u nobody -- " + TEST).code()).isEqualTo(77);

      // This command fails, and leaves a process behind that systemd must kill after a minute.
      host.ok("echo 'setsid sleep 4711 & echo no route; exit 7' >/root/hook");
      Tool.Result failed = host.type(TEST);
      assertThat(failed.out()).contains("exit code 7, no route");
      assertThat(failed.code()).isEqualTo(1);
      host.ok("pgrep -fx 'sleep 4711'");
      assertThatTheFailureCanBeMuted(host);

      host.ok(
          """
          set -e; rm /root/hook
          echo 'postfix postfix/main_mailer_type select Local only' | debconf-set-selections
          DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends install postfix
          systemctl start postfix; rm /var/mail/*
          """);
      assertThat(host.ok("leasehold settings notify_mail root@localhost"))
          .contains("in effect on kvm1");
      host.until(TEST);
      assertDelivery(host, "root@localhost", "Postfix");
      host.until("! " + PROBLEM);
      host.until("! pgrep -fx 'sleep 4711'");
    }
  }

  private static void assertDelivery(DebianHost host, String address, String mailer)
      throws Exception {
    assertThat(host.until("grep -hz 'Subject: Leasehold warning: this is a test' /var/mail/*"))
        .contains("To: " + address, mailer);
  }

  private static void assertThatTheFailureCanBeMuted(DebianHost host) throws Exception {
    assertThat(host.until(PROBLEM)).doesNotContain("muted");
    host.ok("leasehold mute notify_fails");
    host.until(PROBLEM + " | grep muted");
    host.ok("leasehold mute --end notify_fails");
    host.until(PROBLEM + " | grep -v muted");
  }
}
