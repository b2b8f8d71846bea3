// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.config.PrivateCommands.Outcome;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class PrivateCommandsTest {
  private Path ours;
  private Path hidden;

  @BeforeEach
  void create(@TempDir Path etc) throws Exception {
    ours = etc.resolve("leasehold.conf");
    hidden = Files.createFile(ConfigFiles.privateFileOf(ours));
  }

  private Outcome move(String text) throws Exception {
    Files.writeString(ours, text);
    return PrivateCommands.move(ours, Key.FENCE_COMMAND);
  }

  private LeaseholdConfig config() throws Exception {
    return ConfigFiles.read(ours, ours.resolveSibling("none")).config();
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "fence_command = 'off -p sécret'",
        "\uFEFFfence_command = 'off; # sécret' # sécret\r\nhost_id = 3\r\n",
        "min_hosts = 5; fence_command = \"sécret\" ; host_id = 3\n",
        "fence_command = \"\"\"off\nhost_id = 4\nsécret\"\"\";\nhost_id = 3"
      })
  void theSecretMovesAndTheConfigurationStaysTheSame(String text) throws Exception {
    Files.writeString(ours, text);
    LeaseholdConfig before = config();

    assertThat(move(text)).isEqualTo(Outcome.MOVED);
    String moved = Files.readString(hidden);
    assertThat(move(text)).as("after an interruption").isEqualTo(Outcome.MOVED);
    assertThat(PrivateCommands.move(ours, Key.FENCE_COMMAND)).isEqualTo(Outcome.NOTHING);

    assertThat(Files.readString(ours)).doesNotContain("sécret");
    assertThat(hidden).hasContent(moved);
    assertThat(config()).isEqualTo(before);
  }

  @Test
  void aLaterChangeInTheOpenFileTakesEffect() throws Exception {
    assertThat(move("fence_command = ''")).isEqualTo(Outcome.NOTHING);
    move("fence_command = 'first'");
    move("fence_command = 'second'");
    assertThat(config().fenceCommand()).hasValue("second");
    move("fence_command = ''");
    assertThat(config().fenceCommand()).isEmpty();
    assertThat(Files.readString(hidden)).contains("first", "second");
  }

  @Test
  void aCommandThatWasWrittenIntoThePrivateFileStaysInEffect() throws Exception {
    Files.writeString(hidden, "fence_command = 'private'");
    assertThat(move("fence_command = \"\"\"ignored\nsecret\"\"\"")).isEqualTo(Outcome.OVERRIDDEN);
    assertThat(config().fenceCommand()).hasValue("private");
    assertThat(Files.readString(ours)).doesNotContain("secret");
    assertThat(Files.readString(hidden)).contains("secret");
  }

  @ParameterizedTest
  @ValueSource(strings = {"fence_command = 'a'\nfence_command = 'b'", "fence_command = 'a'\nb"})
  void aFileWithAMistakeStaysAsItIs(String text) {
    assertThatThrownBy(() -> move(text)).hasMessageContaining("leasehold.conf:2");
    assertThat(ours).hasContent(text);
    assertThat(hidden).isEmptyFile();
  }
}
