// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.linux.SystemProgram;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/** The port through which the setup runs the host's programs. No command line reaches a shell. */
@FunctionalInterface
interface HostPrograms {
  /** Runs real programs, with English messages and no standard input. */
  HostPrograms REAL = HostPrograms::runReal;

  /** Runs a program until it exits. A program that cannot be started has the exit code 127. */
  Result run(List<String> command);

  /** The exit code of a program, and what it has printed to standard output and standard error. */
  record Result(int code, String out, String err) {
    boolean isOk() {
      return code == 0;
    }
  }

  default Result run(String... command) {
    return run(List.of(command));
  }

  default boolean succeeds(String... command) {
    return run(command).isOk();
  }

  /** Runs a program without which the setup cannot continue. */
  default void runOrFail(String... command) throws Failure {
    Result result = run(command);
    if (!result.isOk()) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          String.join(" ", command)
              + " failed, and what comes after it was not done; fix that and try again\n"
              + (result.out() + result.err()).strip());
    }
  }

  private static Result runReal(List<String> command) {
    try {
      ProcessBuilder builder = new ProcessBuilder(command);
      builder.environment().put("LC_ALL", "C.UTF-8");
      builder.environment().remove("LANGUAGE");
      Process process = builder.start();
      process.getOutputStream().close();
      CompletableFuture<String> err =
          CompletableFuture.supplyAsync(
              () -> text(process.getErrorStream()), Thread::startVirtualThread);
      String out = text(process.getInputStream());
      int code = process.waitFor();
      // A child that stays in the background may keep standard error open.
      return new Result(code, out, err.completeOnTimeout("", 5, TimeUnit.SECONDS).join());
    } catch (IOException e) {
      return new Result(ExitCode.COMMAND_NOT_FOUND.number(), "", Reason.of(e));
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return new Result(ExitCode.INTERNAL.number(), "", "interrupted");
    }
  }

  private static String text(InputStream stream) {
    try (stream) {
      return new String(stream.readNBytes(SystemProgram.MAX_OUTPUT), StandardCharsets.UTF_8);
    } catch (IOException e) {
      return "";
    }
  }
}
