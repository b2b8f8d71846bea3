// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.local;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class StoreLinksTest {
  @TempDir Path temporary;

  /** The share is a link that leads nowhere, so a look at the share would change the result. */
  @Test
  void linksAreFollowedOnlyUntilThePathIsThatOfAStore() throws IOException {
    Path dir = temporary.toRealPath();
    Files.createSymbolicLink(dir.resolve("share"), Path.of("loop"));
    Files.createSymbolicLink(dir.resolve("loop"), Path.of("loop/deeper"));
    Files.createSymbolicLink(dir.resolve("data"), dir.resolve("share"));
    Files.createSymbolicLink(
        Files.createDirectory(dir.resolve("etc")).resolve("leases"), Path.of("../data/leases"));
    String store = dir + "/share/leases";

    assertThat(StoreLinks.storeAt(dir + "/etc/leases", Optional.of(store))).hasValue(store);
  }

  @Test
  void theDaemonsPathMayHaveTheLinkAndAnotherDirectoryIsNoStore() throws IOException {
    Path dir = temporary.toRealPath();
    Path real = Files.createDirectory(dir.resolve("real"));
    String store = Files.createSymbolicLink(dir.resolve("store"), real).toString();

    assertThat(StoreLinks.storeAt(real.toString(), Optional.of(store))).hasValue(store);
    assertThat(StoreLinks.storeAt(dir + "/other", Optional.of(store))).hasValue(dir + "/other");
  }
}
