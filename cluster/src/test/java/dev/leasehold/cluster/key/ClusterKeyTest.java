// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.key;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.testkit.NeedsRoot;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ClusterKeyTest {
  private static final byte[] CONTEXT = "guest web".getBytes(UTF_8);
  private static final byte[] DATA = "passwd='secret'".getBytes(UTF_8);

  private final ClusterKey key = ClusterKey.generate();

  @Test
  void sealedDataOpensOnlyUnchangedWithItsKeyInItsContext() throws IOException {
    byte[] sealed = key.seal(CONTEXT, DATA);

    assertThat(key.open(CONTEXT, sealed)).isEqualTo(DATA);
    assertThat(new String(sealed, UTF_8)).doesNotContain("secret");
    assertThat(key.seal(CONTEXT, DATA)).as("each seal has its own nonce").isNotEqualTo(sealed);
    assertThatThrownBy(() -> key.open(new byte[1], sealed)).hasMessageContaining("another name");
    assertThatThrownBy(() -> ClusterKey.generate().open(CONTEXT, sealed))
        .hasMessage("this host does not have its key " + key.ids().getFirst());
    for (int at = 0; at < sealed.length; at++) {
      byte[] changed = sealed.clone();
      changed[at] ^= 1;
      for (byte[] bytes : List.of(changed, Arrays.copyOf(sealed, at))) {
        assertThatThrownBy(() -> key.open(CONTEXT, bytes))
            .isInstanceOf(DamagedRecordException.class);
      }
    }
  }

  @Test
  void duringAChangeHostsWithEitherKeyUnderstandEachOther() throws IOException {
    ClusterKey both = key.withNewKey();
    ClusterKey next = both.withoutOldKey();

    for (ClusterKey other : List.of(key, next)) {
      assertThat(other.open(CONTEXT, both.seal(CONTEXT, DATA))).isEqualTo(DATA);
      assertThat(both.open(CONTEXT, other.seal(CONTEXT, DATA))).isEqualTo(DATA);
    }
    assertThatThrownBy(() -> next.open(CONTEXT, key.seal(CONTEXT, DATA)))
        .isInstanceOf(DamagedRecordException.class);
  }

  @Test
  void aTextWithAWrongOrMissingCharacterIsNoKey() {
    String text = key.text();
    assertThat(ClusterKey.parse(text).orElseThrow().ids()).isEqualTo(key.ids());
    for (int at = 0; at < text.strip().length(); at++) {
      String wrong = text.charAt(at) == '0' ? "1" : "0";
      assertThat(ClusterKey.parse(text.substring(0, at))).isEmpty();
      assertThat(ClusterKey.parse(text.substring(0, at) + wrong + text.substring(at + 1)))
          .isEmpty();
    }
  }

  @Test
  void aFileThatIsMissingDamagedOrOpenToOthersSaysWhatToDo(@TempDir Path etc) throws IOException {
    Path file = etc.resolve("cluster.key");
    assertThatThrownBy(() -> ClusterKey.read(file)).hasMessageContaining(ClusterKey.FETCH);

    key.write(file);
    assertThat(ClusterKey.read(file).ids()).isEqualTo(key.ids());

    Files.writeString(file, "garbage");
    assertThatThrownBy(() -> ClusterKey.read(file)).hasMessageContaining("is damaged");

    key.write(file);
    Files.setAttribute(file, "unix:mode", 0640);
    assertThatThrownBy(() -> ClusterKey.read(file)).hasMessageContaining("chmod 600 " + file);
  }

  @Test
  @NeedsRoot
  void aFileOfAnotherUserIsRefused(@TempDir Path etc) throws IOException {
    Path file = etc.resolve("cluster.key");
    key.write(file);
    Files.setAttribute(file, "unix:uid", 54321);

    assertThatThrownBy(() -> ClusterKey.read(file))
        .hasMessageContaining("belongs to user 54321: chown root " + file);
  }
}
