// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.key;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Where a host keeps its ssh files for migrations (docs/decisions/0139-a-user-for-migrations.md).
 * {@link SshKeys#PROGRAM} creates the directories, and the daemon writes the files.
 *
 * @param home the home directory of {@link #USER}, which belongs to root
 */
public record SshFiles(Path home) {
  /** The system user that receives migrations. */
  public static final String USER = "leasehold-migration";

  /** The files of this host. */
  public static final SshFiles HERE = new SshFiles(Path.of("/var/lib", USER));

  /** Returns the file with the logins of the cluster's hosts. */
  public Path authorizedKeys() {
    return home.resolve(".ssh/authorized_keys");
  }

  /** Returns the directory with the private key and the known hosts, which only root may enter. */
  public Path client() {
    return home.resolve(".ssh/client");
  }

  /** Returns the private key with which this host logs in to the others. */
  public Path key() {
    return client().resolve("key");
  }

  /** Returns the public half of {@link #key}. */
  public Path publicKey() {
    return client().resolve("key.pub");
  }

  /** Returns the file with the sealed keys of the other hosts' sshd. */
  public Path knownHosts() {
    return client().resolve("known_hosts");
  }

  /**
   * Ends all logins. A running daemon soon admits those again for which the cluster key vouches.
   */
  public void endLogins() throws IOException {
    Files.deleteIfExists(authorizedKeys());
  }
}
