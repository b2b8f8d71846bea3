// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging.walk;

/** Something has happened that must not happen. The walk abandons the guest and reports it. */
final class Finding extends RuntimeException {
  private static final long serialVersionUID = 1;

  Finding(String message) {
    super(message);
  }
}
