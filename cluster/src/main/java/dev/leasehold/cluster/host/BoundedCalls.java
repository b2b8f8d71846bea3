// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.host;

import dev.leasehold.cluster.fault.LeaseFailure;
import java.util.ArrayList;
import java.util.List;

/**
 * Runs calls that may hang in a file system, and waits for each only up to a time limit. The limit
 * is for each request that a call makes to the storage, not for their sum. Thread-safe.
 */
public interface BoundedCalls {

  /** A call that has a result. */
  @FunctionalInterface
  interface Query<T> {
    /** Makes the call. */
    T get() throws LeaseFailure;
  }

  /** A call that has no result. */
  @FunctionalInterface
  interface Work {
    /** Makes the call. */
    void run() throws LeaseFailure;

    /** Returns this call as one whose result is always true. */
    default Query<Boolean> asQuery() {
      return () -> {
        run();
        return true;
      };
    }
  }

  /**
   * Returns the result of a call.
   *
   * @param what the file or the thing that the call is about, for messages
   * @throws LeaseFailure the failure of the call, or one of the kind {@code HANGS} if the call
   *     takes too long, in which case it may still take effect later
   */
  <T> T get(String what, Query<T> query) throws LeaseFailure;

  /**
   * Makes several calls one after the other, each with the time limit, and returns their results.
   *
   * @throws LeaseFailure as {@link #get} does, for the first call that fails
   */
  default <T> List<T> getAll(String what, List<Query<T>> queries) throws LeaseFailure {
    List<T> results = new ArrayList<>();
    for (Query<T> query : queries) {
      results.add(get(what, query));
    }
    return results;
  }

  /** Like {@link #get}, for a call without a result. */
  default void run(String what, Work work) throws LeaseFailure {
    boolean _ = get(what, work.asQuery());
  }
}
