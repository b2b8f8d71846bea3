// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.storage;

/**
 * A transfer of a {@link BlockStore#series} missed its deadline, and that was the end of the
 * series. Nobody but who began the series may catch it.
 */
public final class BrokenOffException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  /**
   * A transfer that is still in flight.
   *
   * @param operation as in {@link Outcome.Failed}
   */
  public BrokenOffException(String operation) {
    super(operation + " did not complete in time", null, false, false);
  }
}
