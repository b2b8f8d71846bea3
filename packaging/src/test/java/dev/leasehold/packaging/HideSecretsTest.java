// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.key.ClusterKey;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Where {@code hide-secrets} puts the cluster key and the private configuration. {@link
 * ShareWriterTest} shows that libvirt refuses them there.
 */
class HideSecretsTest {
  private static final String KEY = "cluster.key";
  private static final String COMMANDS = "leasehold.conf.private";

  @TempDir private Path etc;

  private String run() throws Exception {
    return Tool.ok(
        "env",
        "LEASEHOLD_CONF=" + etc.resolve("leasehold.conf"),
        "sh",
        Tool.SOURCES.resolve("packaging/src/main/files/bin/hide-secrets").toString());
  }

  private Path hidden(String name) {
    return etc.resolve("private").resolve(name);
  }

  private static String modeOf(Path file) throws Exception {
    return PosixFilePermissions.toString(Files.getPosixFilePermissions(file));
  }

  @Test
  void aNewHostHasNoKeyAndWritesItsFirstIntoThePrivateDirectory() throws Exception {
    assertThat(run()).isEmpty();
    assertThat(modeOf(etc.resolve("private"))).isEqualTo("rwx------");
    assertThat(modeOf(etc.resolve(COMMANDS))).isEqualTo("rw-------");
    assertThat(ClusterKey.find(etc.resolve(KEY))).isEmpty();

    ClusterKey key = ClusterKey.generate();
    key.write(etc.resolve(KEY));
    assertThat(etc.resolve(KEY)).isSymbolicLink();
    assertThat(hidden(KEY)).hasContent(key.text());
  }

  @Test
  void theFilesOfAnEarlierVersionMoveAndStayReadableByTheirNames() throws Exception {
    ClusterKey key = ClusterKey.generate();
    key.write(etc.resolve(KEY));
    Files.writeString(etc.resolve(KEY + ".replaced-1"), "older");
    Files.writeString(etc.resolve(COMMANDS), "commands");

    assertThat(run() + run()).isEmpty();

    assertThat(etc.resolve(KEY).toRealPath()).isEqualTo(hidden(KEY).toRealPath());
    assertThat(ClusterKey.read(etc.resolve(KEY)).ids()).isEqualTo(key.ids());
    assertThat(etc.resolve(COMMANDS)).isSymbolicLink().hasContent("commands");
    assertThat(etc.resolve(KEY + ".replaced-1")).doesNotExist();
    assertThat(hidden(KEY + ".replaced-1")).hasContent("older");
  }

  @Test
  void aFileInThePlaceOfALinkWinsAndTheFormerContentIsKept() throws Exception {
    run();
    Files.writeString(hidden(COMMANDS), "former");
    Files.delete(etc.resolve(COMMANDS));
    Files.writeString(etc.resolve(COMMANDS), "of a playbook");

    assertThat(run()).contains(COMMANDS + ".replaced-");

    assertThat(etc.resolve(COMMANDS)).isSymbolicLink().hasContent("of a playbook");
    try (Stream<Path> files = Files.list(etc.resolve("private"))) {
      assertThat(files.filter(file -> !file.endsWith(COMMANDS)))
          .satisfiesExactly(file -> assertThat(file).hasContent("former"));
    }
  }

  @Test
  void theLinkOfAnAdministratorStays() throws Exception {
    Files.createSymbolicLink(etc.resolve(KEY), Path.of("vault/key"));
    run();
    assertThat(Files.readSymbolicLink(etc.resolve(KEY))).isEqualTo(Path.of("vault/key"));
  }
}
