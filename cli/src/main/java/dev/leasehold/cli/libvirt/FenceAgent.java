// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.libvirt;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Turns a {@code fence_command} into the question for a host's power state. A mistake here would
 * switch a healthy host off, so only one plain form of command is understood.
 */
final class FenceAgent {
  /**
   * The characters that a word of {@code fence_command} may have. None of them lets the shell begin
   * a second command or a comment.
   */
  private static final String PLAIN = "[\\w@%+=:,./${}-]++";

  private static final Pattern WORD =
      Pattern.compile("(?:" + PLAIN + "|'" + PLAIN + "'|\"" + PLAIN + "\")++");

  private static final Pattern ACTION_OFF = Pattern.compile(" (?:--action[= ]|-o )off(?= |$)");

  /** Any other word that an agent could take for an action. */
  private static final Pattern OTHER_ACTION =
      Pattern.compile("(?i) --ac| -\\w*o|\\b(?:off|reboot)\\b");

  /** The agents of the package fence-agents import their library within so many bytes. */
  private static final int HEAD_BYTES = 8192;

  private FenceAgent() {}

  /**
   * Returns the same call of the agent with the action {@code status}. Empty unless the command is
   * a single call of an agent of the package fence-agents, with the action {@code off}: a site's
   * own script might ignore its arguments, and in a list of commands a later one might cut the
   * power.
   */
  static Optional<String> statusCommand(String command) {
    String[] words = command.strip().split(" +", -1);
    if (!Stream.of(words).allMatch(WORD.asMatchPredicate())) {
      return Optional.empty();
    }
    Matcher off = ACTION_OFF.matcher(String.join(" ", words).substring(words[0].length()));
    if (!off.find()) {
      return Optional.empty();
    }
    String options = off.replaceFirst("");
    Path agent = Path.of("/usr/sbin").resolve(words[0]);
    if (OTHER_ACTION.matcher(options).find() || !isOfFenceAgents(agent)) {
      return Optional.empty();
    }
    // An agent without an action reboots the host, so no earlier option may swallow this one.
    return Optional.of(agent + " --action=status" + options);
  }

  private static boolean isOfFenceAgents(Path agent) {
    if (!agent.toString().matches("[\\w/.-]*/fence_\\w+")) {
      return false;
    }
    try (InputStream in = Files.newInputStream(agent)) {
      String head = new String(in.readNBytes(HEAD_BYTES), StandardCharsets.ISO_8859_1);
      return head.contains("\nfrom fencing import ");
    } catch (IOException e) {
      return false;
    }
  }
}
