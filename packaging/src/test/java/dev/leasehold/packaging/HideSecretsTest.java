// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.cluster.config.PrivateDirectory;
import dev.leasehold.cluster.key.ClusterKey;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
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

  private Path inEffect(String name) {
    return PrivateDirectory.find(etc.resolve("leasehold.conf"), name);
  }

  private static String modeOf(Path file) throws Exception {
    return PosixFilePermissions.toString(Files.getPosixFilePermissions(file));
  }

  @Test
  void aNewHostHasNoKeyAndWritesItsFirstIntoThePrivateDirectory() throws Exception {
    assertThat(run()).isEmpty();
    assertThat(modeOf(etc.resolve("private"))).isEqualTo("rwx------");
    assertThat(modeOf(etc.resolve(COMMANDS))).isEqualTo("rw-------");
    assertThat(ClusterKey.find(inEffect(KEY))).isEmpty();

    ClusterKey key = ClusterKey.generate();
    key.write(inEffect(KEY));
    assertThat(etc.resolve(KEY)).isSymbolicLink().hasContent(key.text());
    assertThat(hidden(KEY)).hasContent(key.text());
  }

  @Test
  void theFilesOfAnEarlierVersionMoveAndStayReadableByTheirNames() throws Exception {
    ClusterKey key = ClusterKey.generate();
    key.write(etc.resolve(KEY));
    Files.writeString(etc.resolve(KEY + ".replaced-1"), "older");
    Files.writeString(etc.resolve(COMMANDS), "commands");
    assertThat(inEffect(KEY)).isEqualTo(etc.resolve(KEY));
    Files.createDirectory(etc.resolve("private"));
    assertThat(inEffect(KEY)).as("after a run that has failed").isEqualTo(etc.resolve(KEY));

    assertThat(run() + run()).isEmpty();

    assertThat(inEffect(KEY)).isEqualTo(hidden(KEY));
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
  void theLinksOfAnAdministratorStayInEffect() throws Exception {
    Path vault = Files.createDirectory(etc.resolve("vault"));
    Files.writeString(vault.resolve("key"), "key");
    Files.createSymbolicLink(etc.resolve(KEY), Path.of("vault/key"));
    Files.createSymbolicLink(etc.resolve(COMMANDS), vault.resolve("commands"));

    assertThat(run() + run()).isEmpty();

    assertThat(inEffect(KEY).toRealPath()).isEqualTo(vault.resolve("key").toRealPath());
    assertThat(Files.readSymbolicLink(inEffect(COMMANDS))).isEqualTo(vault.resolve("commands"));
    assertThat(vault.resolve("commands")).doesNotExist();
  }

  @Test
  void theSecretsAreFoundWithoutTheirLinks() throws Exception {
    run();
    Files.writeString(hidden(COMMANDS), "fence_command = 'off'");
    Files.delete(etc.resolve(COMMANDS));
    Path configuration = etc.resolve("leasehold.conf");

    assertThat(ConfigFiles.read(configuration, etc.resolve("none")).config().fenceCommand())
        .contains("off");
    assertThat(LastStart.copyOf(hidden(COMMANDS), List.of(configuration, hidden(COMMANDS))))
        .as("the copy from which a daemon starts if the files have a mistake")
        .isEqualTo(ConfigFiles.privateFileOf(LastStart.copyOf(configuration)));
  }
}
