// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

/**
 * Why a guest cannot be started on another host, in words for people.
 *
 * @param cause a clause such as {@code network backup is not active}
 * @param remedy what to do; empty if there is no advice
 */
public record FailoverObstacle(String cause, String remedy) {
  /** Returns the cause and the remedy as one text. */
  public String words() {
    return remedy.isEmpty() ? cause : cause + "; " + remedy;
  }
}
