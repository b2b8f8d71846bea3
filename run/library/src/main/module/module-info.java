// SPDX-License-Identifier: Apache-2.0

/** Named leases on shared storage. The engine is part of this module, and is not exported. */
module dev.leasehold.library {
  exports dev.leasehold.library;
}
