// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop;

import dev.leasehold.testkit.Slow;

/** Runs whose leases are held by sanlock's daemon, the C program. */
@Slow
class RunBySanlockTest extends RunByDaemon {
  @Override
  SanlockDaemon start(Lab in) throws Exception {
    return in.daemon("kvm1");
  }
}
