// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import dev.leasehold.cli.Version;
import dev.leasehold.linux.Scripts;
import dev.leasehold.testkit.Needs;
import java.nio.file.Path;

/** {@code build/release} with a key that is made for it, and thrown away. */
final class ReleaseKey {
  private static final String SCRIPT = Scripts.text(ReleaseKey.class, "with-release-key.sh");

  private ReleaseKey() {}

  /**
   * Makes the repositories in a folder.
   *
   * @param setting a variable and its value
   * @return the public key, as gpg exports it
   */
  static String release(Path sources, String setting, Path folder) throws Exception {
    Needs.programs("gpg", "apt-ftparchive", "rpmsign", "createrepo_c");
    String said =
        Tool.ok(
            "sh",
            "-c",
            SCRIPT,
            "sh",
            setting,
            sources + "/build/release",
            Version.TEXT,
            folder.toString());
    return said.substring(said.indexOf("-----BEGIN PGP PUBLIC KEY"));
  }
}
