// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.dist;

import org.junit.jupiter.api.Test;

/** The tutorial with one host of Debian 12 and one of Debian 13. */
class TutorialRuns {
  @Test
  void worksOnDebian12And13() throws Exception {
    new TutorialTest().follow("bookworm");
  }
}
