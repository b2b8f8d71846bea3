// SPDX-License-Identifier: Apache-2.0
package com.example.billing;

import dev.leasehold.library.LeaseBusyException;
import dev.leasehold.library.Leasehold;
import java.nio.file.Path;
import java.util.List;

/** A job that cron may start on every host, and that runs on only one of them at a time. */
public class Billing {
  public static void main(String[] args) throws Exception {
    try (var leases = Leasehold.open(Path.of(args[0]));
        var lease = leases.acquire("nightly-billing")) {
      Thread worker = Thread.currentThread();
      lease.onLoss(lost -> worker.interrupt());
      for (String customer : List.of("Ada", "Grace")) {
        lease.ensureValid();
        System.out.println("billing " + customer + " with token " + lease.fencingToken());
      }
    } catch (LeaseBusyException e) {
      System.out.println("billing is already being done by " + e.holder());
    }
  }
}
