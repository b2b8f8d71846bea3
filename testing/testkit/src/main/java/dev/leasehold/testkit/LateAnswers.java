// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.testkit;

import java.util.concurrent.Callable;
import java.util.function.Function;
import java.util.regex.Pattern;

/**
 * Repeats a read-only command for which the daemon or the storage was too slow. Commands such as
 * {@code status} wait only a few seconds for either, and an overloaded machine can exceed that time
 * without any fault.
 */
public final class LateAnswers {
  private static final int MAX_ATTEMPTS = 4;
  private static final Pattern TIMED_OUT =
      Pattern.compile(
          "cannot be queried: no answer within"
              + "|the storage is slow"
              + "|the storage of \\S+ does not answer");

  private LateAnswers() {}

  /**
   * Whether the output of a command says that the daemon or the storage has not answered in time.
   */
  public static boolean isLate(String output) {
    return TIMED_OUT.matcher(output).find();
  }

  /**
   * Returns the first result that is not {@link #isLate late}. After a few attempts it returns a
   * late result, so that a lasting fault still fails the test.
   *
   * @param output gives the standard output and the standard error of a result
   */
  public static <T> T retry(Callable<T> command, Function<T, String> output) {
    T result = Waiting.call(command);
    for (int attempt = 1; attempt < MAX_ATTEMPTS && isLate(output.apply(result)); attempt++) {
      result = Waiting.call(command);
    }
    return result;
  }
}
