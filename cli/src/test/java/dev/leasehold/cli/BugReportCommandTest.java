// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What a bug report leaves out. {@code ShareWriterTest} runs the command on a real host. */
class BugReportCommandTest {
  @TempDir Path directory;

  private String settingsIn(String content) throws IOException {
    return BugReportCommand.settingsIn(Files.writeString(directory.resolve("conf"), content));
  }

  @Test
  void commandsCommentsAndMistypedKeysAreOmitted() throws IOException {
    String settings =
        settingsIn(
            """
            # fence_command = "ipmitool -P hunter2"
            io_timeout = 5
            fence_command = "ipmitool -P hunter2"
            notify_comand = "curl https://example.org/hunter2"
            """);

    assertThat(settings)
        .isEqualTo("io_timeout = 5\nfence_command = (omitted)\nnotify_comand = (omitted)");
  }

  @Test
  void aLineWithASyntaxErrorIsNotQuoted() throws IOException {
    assertThat(settingsIn("fence_command = \"ipmitool -P hunter2\n"))
        .contains("conf:1")
        .doesNotContain("hunter2");
  }

  @Test
  void theOutputOfFailedCommandsAndPasswordsAreOmitted() {
    String text =
        """
        fence_command for host kvm2 failed: exit code 1, login hunter2 failed: denied
        a notification has failed: notify_command: exit code 1, hunter2
        qemu+libssh://root:hunter2@kvm2/system
        mon:/ /srv ceph rw,secret=hunter2,acl
        """;

    assertThat(BugReportCommand.withoutSecrets(text))
        .isEqualTo(
            """
            fence_command for host kvm2 failed: (omitted)
            a notification has failed: (omitted)
            qemu+libssh://root:(omitted)@kvm2/system
            mon:/ /srv ceph rw,secret=(omitted),acl
            """);
  }
}
