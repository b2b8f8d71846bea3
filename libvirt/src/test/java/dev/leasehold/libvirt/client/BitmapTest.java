// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class BitmapTest {
  private static final Bitmap AWKWARD = new Bitmap("top", "a \"}\\", true);

  @Test
  void onlyPersistentBitmapsAreRead() throws LibvirtException {
    String answer =
        """
        {"return": [
          {"image": {"format-specific": {"data": {"bitmaps": [{"name": "in the file"}]}}},
           "dirty-bitmaps": [
             {"name": "a \\"}\\\\", "persistent": true, "inconsistent": true},
             {"name": "of a job", "persistent": false},
             {"name": "daily", "persistent": true, "inconsistent": false}],
           "node-name": "top"},
          {"node-name": "file"}],
         "id": "libvirt-9"}
        """;

    assertThat(Bitmap.byNode(answer))
        .isEqualTo(
            Map.of("top", List.of(AWKWARD, new Bitmap("top", "daily", false)), "file", List.of()));
  }

  @Test
  void anAnswerThatIsCutOffIsRefused() {
    assertThatThrownBy(() -> Bitmap.byNode("{\"return\": [{\"node-name\": \"top\"},"))
        .isInstanceOf(LibvirtException.class);
  }

  @Test
  void aNameCannotBreakOutOfTheCommand() {
    assertThat(Bitmap.removalOf(List.of(AWKWARD))).contains("\"name\":\"a \\\"}\\\\\"}}");
  }
}
