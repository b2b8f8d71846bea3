// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.testkit.Needs;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The completion of names in bash, with scripts that answer for virsh and leasehold. */
class CompletionTest {
  @TempDir Path directory;

  private void program(String name, String script) throws Exception {
    Path file = Files.writeString(directory.resolve(name), "#!/bin/sh\n" + script);
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwx------"));
  }

  private String complete(String line) throws Exception {
    String code =
        "cd \"$1\"; PATH=$1:$PATH; . ./script; COMP_WORDS=($2); COMP_CWORD=2; _leasehold;"
            + " echo -n \"${COMPREPLY[*]}\"";
    return Tool.run("bash", "-c", code, "bash", directory.toString(), line).out();
  }

  @Test
  void guestsAndHostsAreOfferedAndTheirNamesAreNotExecuted() throws Exception {
    Needs.programs("bash");
    Path template = Tool.SOURCES.resolve("packaging/src/main/files/completion/bash");
    Files.writeString(directory.resolve("script"), Completion.bash(template));
    Files.createFile(directory.resolve("web.img"));
    Files.createFile(directory.resolve("w$(touch ran)"));
    program("virsh", "echo web1; echo db1");
    program(
        "leasehold",
        """
        if [ "$1" = status ]; then
          echo 'HOST  STATE  SPARE MEMORY  NOTE'
          printf '%s  alive  2.0 GiB\\n' 'kvm2 (here)' 'k$(>ran)'
          exit
        fi
        printf '      "name": "%s",\\n' web2 'w$(touch ran)'
        """);
    assertThat(complete("leasehold ha w")).isEqualTo("web1 web2");
    assertThat(complete("leasehold why w").split(" ", -1))
        .containsExactlyInAnyOrder("web.img", "web1", "web2");
    assertThat(complete("leasehold fenced k")).isEqualTo("kvm2");
    assertThat(directory.resolve("ran")).doesNotExist();
  }
}
