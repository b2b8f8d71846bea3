// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.interop;

import dev.leasehold.testkit.Slow;

/** Runs whose leases are held by Leasehold's daemon. */
@Slow
class RunByOurDaemonTest extends RunByDaemon {
  @Override
  SanlockDaemon start(Lab in) throws Exception {
    return in.ourDaemon("kvm1");
  }
}
