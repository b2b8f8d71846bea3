// SPDX-License-Identifier: Apache-2.0
module com.example.billing {
  requires dev.leasehold.library;
}
