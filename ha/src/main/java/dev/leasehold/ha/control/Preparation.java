// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.ha.record.RequestOutcome;
import java.io.IOException;
import java.util.Optional;

/** Prepares this host for a guest that another host is about to migrate to it. */
final class Preparation extends Operation {
  Preparation(Job job) {
    super(job, job.request().subject());
  }

  @Override
  Optional<RequestOutcome> carryOut() throws IOException {
    moves()
        .prepareFor(
            readRecord().orElseThrow(() -> new IOException("the guest's record cannot be read")));
    return Optional.empty();
  }
}
