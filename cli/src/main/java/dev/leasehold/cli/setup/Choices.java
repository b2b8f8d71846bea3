// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.args.UsageException;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/**
 * The options of a setup, with the source of the cluster key that they or a person have named.
 *
 * @param key the cluster key from a file
 * @param join the host from which ssh fetches the key
 * @param mail the address to which alarms are to be mailed
 */
record Choices(
    SetupOptions options, Optional<ClusterKey> key, Optional<String> join, Optional<String> mail) {

  static Choices of(SetupOptions options) throws Failure {
    Optional<String> keyFile = options.keyFile;
    if (options.locksOnly && (options.cluster || keyFile.isPresent() || options.join.isPresent())) {
      throw new UsageException(
          "--locks-only contradicts --cluster, --join and --key-file, which are for a cluster");
    }
    if (options.mail.isPresent() && !MailPart.isAddress(options.mail.get())) {
      throw new UsageException("--mail takes one mail address, or \"root\"");
    }
    Optional<ClusterKey> key =
        keyFile.isEmpty() ? Optional.empty() : Optional.of(keyIn(keyFile.get()));
    return new Choices(options, key, Optional.empty(), options.mail).joining(options.join);
  }

  /** Whether a person confirms the plan. */
  boolean isAttended() {
    return !options.yes;
  }

  /** Whether the key of an existing cluster is given, or a host that has it. */
  boolean namesKey() {
    return key.isPresent() || join.isPresent();
  }

  /** Returns these choices with the host that a person has named. */
  Choices joining(Optional<String> host) throws UsageException {
    if (host.filter(it -> !it.matches("\\w[\\w.:@-]*")).isPresent()) {
      throw new UsageException(
          "\"%s\" is neither the name nor the address of a host"
              .formatted(Printable.line(host.get())));
    }
    return new Choices(options, key, host, mail);
  }

  /** Returns these choices with the mail address that a person has given. */
  Choices mailing(Optional<String> address) {
    return new Choices(options, key, join, address);
  }

  private static ClusterKey keyIn(String file) throws Failure {
    String remedy = "\nIt must have what \"leasehold key export\" prints on a host of the cluster.";
    try (InputStream in = Files.newInputStream(Path.of(file))) {
      return ClusterKey.parse(
              new String(in.readNBytes(ClusterKey.MAX_TEXT_LENGTH), StandardCharsets.UTF_8))
          .orElseThrow(() -> new Failure(ExitCode.BAD_DATA, file + " has no cluster key" + remedy));
    } catch (IOException e) {
      throw new Failure(ExitCode.NO_INPUT, file + " cannot be read: " + Reason.of(e) + remedy, e);
    }
  }
}
