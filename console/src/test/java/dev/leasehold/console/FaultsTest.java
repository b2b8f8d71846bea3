// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.util.List;
import org.junit.jupiter.api.Test;

class FaultsTest {
  private static final ErrorCode CODE = ErrorCode.LEADER_MAGIC;

  @Test
  void theSubjectAndTheRemedyAreSaidOnce() {
    String expected = "/leases/a: no lockspace here\n" + CODE.remedy() + " (LEADER_MAGIC)";
    assertThat(Faults.message("/leases/a", CODE, "no lockspace here")).isEqualTo(expected);
    assertThat(Faults.message("/leases/a", CODE, "/leases/a: no lockspace here; " + CODE.remedy()))
        .isEqualTo(expected);
  }

  @Test
  void aFileServerThatWasCutOffIsNotDescribedByANumber() {
    assertThat(
            List.of(
                Faults.errno(512),
                Errno.describe(512),
                Reason.of(new IOException("Unknown error 512")),
                Reason.of(new FileSystemException("/mnt/leases", null, "Unknown error 512"))))
        .containsOnly("the file server did not answer, and the request was cancelled");
  }
}
