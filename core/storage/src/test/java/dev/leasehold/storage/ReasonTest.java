// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.storage;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.NoSuchFileException;
import org.junit.jupiter.api.Test;

class ReasonTest {
  @Test
  void aFailureOfTheStorageIsNoAnswerButAMissingFileIsAnAnswer() {
    StorageException late = new StorageException(StorageException.TIMED_OUT, "/a", "/a is late");
    assertThat(Reason.isNoAnswer(new IOException("wrapped", late))).isTrue();
    assertThat(Reason.isNoAnswer(new FileSystemException("/a", null, "Host is down"))).isTrue();
    assertThat(Reason.isNoAnswer(new IOException("Unknown error 512"))).isTrue();
    assertThat(Reason.isNoAnswer(new NoSuchFileException("/timed out"))).isFalse();
    assertThat(Reason.isNoAnswer(new StorageException(2, "/a", "/a is missing"))).isFalse();
    assertThat(Reason.of(late.toLeaseException())).isEqualTo("/a is late");
  }

  @Test
  void saysWhyInsteadOfWhichClass() {
    assertThat(Reason.of(new NoSuchFileException("/a"))).isEqualTo("it does not exist");
    assertThat(Reason.of(new AccessDeniedException("/a"))).isEqualTo("permission denied");
    assertThat(Reason.of(new FileAlreadyExistsException("/a"))).isEqualTo("it exists already");
    assertThat(Reason.of(new FileSystemException("/a", "/b", "No space left on device")))
        .isEqualTo("No space left on device");
    assertThat(Reason.of(new UncheckedIOException(new IOException("Input/output error"))))
        .isEqualTo("Input/output error");
    assertThat(Reason.of(new IllegalStateException("too many open files")))
        .isEqualTo("too many open files");
    assertThat(Reason.of(new IOException())).isEqualTo("input or output failed");
  }

  @Test
  void aFaultOfOursIsToldByItsPlace() {
    assertThat(Reason.of(new NullPointerException("dev.leasehold.Some is null")))
        .matches("internal error at ReasonTest\\.java:[0-9]+");
  }

  @Test
  void theReportOfABugHasItsWholeTraceInOneLine() {
    assertThat(Reason.ofBug("a task", new IllegalStateException(new IOException("the cause"))))
        .contains("a task", "at dev.leasehold.storage.ReasonTest.", "Caused by")
        .doesNotContain("\n");
  }
}
