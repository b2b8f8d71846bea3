// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.e2e;

import dev.leasehold.cli.Main;
import dev.leasehold.linux.Threads;
import java.io.FileInputStream;
import java.io.IOException;
import java.util.concurrent.CountDownLatch;

/**
 * The real daemon, in which a line on standard input blocks every virtual thread and every reader
 * of libvirt's files for ever. It prints "blocked" when that is done.
 */
final class BlockedDaemon {
  private static final int CARRIERS = 2;

  private BlockedDaemon() {}

  /** Takes the arguments of {@code leasehold}. */
  public static void main(String[] args) {
    System.setProperty("jdk.virtualThreadScheduler.parallelism", "" + CARRIERS);
    System.setProperty("jdk.virtualThreadScheduler.maxPoolSize", "" + CARRIERS);
    Threads.start("blocker", BlockedDaemon::block);
    Main.main(args);
  }

  @SuppressWarnings("SystemOut")
  private static void block() {
    try {
      int _ = System.in.read();
      // The parser's lock is the lock that all readers of libvirt's files share.
      synchronized (Class.forName("dev.leasehold.libvirt.domain.XmlElement")) {
        CountDownLatch blocked = new CountDownLatch(CARRIERS);
        for (int i = 0; i < CARRIERS; i++) {
          Thread.startVirtualThread(() -> hangInTheKernel(blocked));
        }
        blocked.await();
        System.out.println("blocked");
        new CountDownLatch(1).await();
      }
    } catch (IOException | ClassNotFoundException | InterruptedException e) {
      throw new AssertionError(e);
    }
  }

  /** Reads from standard input, to which the test writes nothing more. */
  private static void hangInTheKernel(CountDownLatch blocked) {
    try (FileInputStream pipe = new FileInputStream("/proc/self/fd/0")) {
      blocked.countDown();
      int _ = pipe.read();
    } catch (IOException e) {
      throw new AssertionError(e);
    }
  }
}
