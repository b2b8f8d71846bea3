// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.events;

import dev.leasehold.console.Printable;
import dev.leasehold.ondisk.ShellWord;

/**
 * Writes the mails of {@code notify_mail}.
 *
 * @param sendmail the path of the mailer's program
 * @param address the recipient, which the configuration has validated
 */
public record Mail(String sendmail, String address) {
  private static final int MAX_SUBJECT_LENGTH = 100;

  /** A forged text must not make its alarm too large for the mailer. */
  private static final int MAX_TEXT_LENGTH = 50_000;

  /**
   * Returns the command for /bin/sh that sends a text, which may be forged. The recipient is an
   * argument, so no header can add another one. The lines are folded, because mailers refuse those
   * of more than 998 bytes.
   */
  String command(String level, String host, String text) {
    String message =
        """
        To: %s
        Subject: %s
        Auto-Submitted: auto-generated
        MIME-Version: 1.0
        Content-Type: text/plain; charset=UTF-8
        Content-Transfer-Encoding: 8bit

        %s

        Sent by Leasehold on %s. For the present state, run: leasehold status
        """
            .formatted(
                address,
                subject(level, text),
                Printable.lines(shortened(text, MAX_TEXT_LENGTH)),
                Printable.line(host));
    return "printf %%s %s | fold -s -w 900 | %s -i -- %s"
        .formatted(
            ShellWord.quoted(message), ShellWord.quoted(sendmail), ShellWord.quoted(address));
  }

  /** The subject has the first clause of the text, in printable ASCII. */
  private static String subject(String level, String text) {
    String clause = text.split("[.;] |\n", 2)[0].replaceAll("[^ -~]", "?");
    return shortened("Leasehold " + level + ": " + clause, MAX_SUBJECT_LENGTH);
  }

  private static String shortened(String text, int length) {
    return text.length() <= length ? text : text.substring(0, length - 3) + "...";
  }
}
