// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.model;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** The models of docs/tla are those that TLC has checked, for which it needs a long time. */
class TlaModelsTest {
  private static final String CHECKED =
      "820b8c5fd8939322f688fcbdef940755ac4854f2d59d9598da3b6252a7c22647";

  @Test
  void haveNotChangedSinceTlcCheckedThem() throws Exception {
    MessageDigest digest = MessageDigest.getInstance("SHA-256");
    Path models = Path.of(System.getProperty("leasehold.root")).resolve("docs/tla");
    try (Stream<Path> files = Files.list(models)) {
      for (Path file : files.sorted().toList()) {
        digest.update(Files.readAllBytes(file));
      }
    }
    assertThat(HexFormat.of().formatHex(digest.digest()))
        .as(
            "The models have changed: run ./mvnw -pl testing/simulator verify -Dtest=TlaModels, and"
                + " when it passes, put their new digest here")
        .isEqualTo(CHECKED);
  }
}
