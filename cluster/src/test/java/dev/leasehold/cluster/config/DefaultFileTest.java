// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

/** The default file and the documentation say what the code does. */
class DefaultFileTest {
  private static final String MARK = "<!-- made from cluster/src/main/conf/leasehold.conf -->\n";

  private static final Path DOCUMENT =
      Path.of(System.getProperty("leasehold.root"), "docs/reference/configuration.md");

  private static LeaseholdConfig parse(String text) throws ConfException {
    ConfFile file = ConfFile.parse("default", text.getBytes(StandardCharsets.UTF_8));
    return ConfigFiles.of(file, ConfFile.empty("none")).config();
  }

  @Test
  void everyKeyIsInItWithWhatItTakes() throws Exception {
    assertThat(DefaultFile.entries().stream().map(one -> one.key() + ": " + one.accepted()))
        .containsExactlyElementsOf(
            Arrays.stream(Key.values())
                .map(key -> key.text() + ": " + key.type().accepted())
                .toList());
  }

  @Test
  void whatIsShownIsTheDefault() throws Exception {
    String examples =
        DefaultFile.settings()
            .lines()
            .filter(DefaultFileTest::isExample)
            .collect(Collectors.joining("\n"));
    assertThat(parse(DefaultFile.settings())).isEqualTo(parse(examples));
  }

  /** Where there is no default, an example is shown. */
  private static boolean isExample(String line) {
    return line.startsWith("user ") || line.startsWith("group ") || line.startsWith("host_name ");
  }

  @Test
  void theDocumentationHasTheSame() throws Exception {
    String text = Files.readString(DOCUMENT);
    int start = text.indexOf(MARK) + MARK.length();
    int end = text.indexOf(MARK, start);
    assertThat(end).as("two lines %s in %s", MARK.strip(), DOCUMENT).isGreaterThanOrEqualTo(start);
    if (Boolean.getBoolean("leasehold.regenerate")) {
      Files.writeString(
          DOCUMENT, text.substring(0, start) + DefaultFile.markdown() + text.substring(end));
      return;
    }
    assertThat(text.substring(start, end))
        .as("%s is stale; run this test with -Dleasehold.regenerate=true", DOCUMENT)
        .isEqualTo(DefaultFile.markdown());
  }
}
