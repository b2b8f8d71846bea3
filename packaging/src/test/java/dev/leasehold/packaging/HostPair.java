// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

import dev.leasehold.testkit.Needs;
import dev.leasehold.testkit.TestScripts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/**
 * Two Debian hosts that Leasehold protects. libvirt runs with the distribution's {@code qemu.conf},
 * so it changes the owners of images. QEMU's own image locks are off, as on a SAN: only a lease
 * keeps one host away from the images of the other.
 *
 * @param directory the directory of the hosts on this machine
 */
record HostPair(Path directory, DebianHost kvm1, DebianHost kvm2) implements AutoCloseable {
  /** The shared directory for images, as the hosts see it. */
  static final String IMAGES = "/mnt/share/images";

  /** A directory of one machine passes for shared storage here, and no host has a watchdog. */
  static final String SETUP =
      "leasehold setup --yes --accept shared --accept watchdog /mnt/share/leases";

  private static final String KEY = "leasehold-key-1 4830d524cb4888e9 " + "5a".repeat(32);

  /** Boots both hosts, sets them up with only locks, and waits until guests can be started. */
  static HostPair boot(String test, String release) throws Exception {
    Needs.compiler();
    Path directory = DebianHost.directory(test, "");
    Files.deleteIfExists(directory.resolve("typed"));
    fillShare(directory.resolve("share"));
    DebianHost kvm1 = DebianHost.boot(directory, "kvm1", release);
    HostPair pair;
    try {
      pair = new HostPair(directory, kvm1, DebianHost.boot(directory, "kvm2", release));
    } catch (Exception | AssertionError e) {
      kvm1.close();
      throw e;
    }
    try {
      pair.setUpBothHosts();
      return pair;
    } catch (Exception | AssertionError e) {
      pair.close();
      throw e;
    }
  }

  private static void fillShare(Path share) throws Exception {
    Path lab = Tool.SOURCES.resolve("testing/lab");
    Tool.ok("install", "-d", "-m", "777", share + "/images", share + "/sockets");
    Tool.ok("install", lab + "/host-pair/prepare-host.sh", share.toString());
    Tool.ok("gcc", "-shared", "-fPIC", "-o", share + "/nolock.so", lab + "/walk/nolock.c");
  }

  private void setUpBothHosts() throws Exception {
    // libvirt probes QEMU for some seconds when it is first asked for its version.
    String prepare = "/mnt/share/prepare-host.sh %d && virsh version";
    List<Callable<String>> tasks =
        List.of(() -> kvm1.ok(prepare.formatted(1)), () -> kvm2.ok(prepare.formatted(2)));
    try (ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
      for (Future<String> task : threads.invokeAll(tasks)) {
        task.get();
      }
    }
    // On a busy machine the new daemon may not answer the last question of the setup in time.
    kvm1.until(SETUP + " --locks-only");
    kvm2.until(SETUP);
  }

  /**
   * Makes a cluster in which all guests have HA. The store keeps sanlock's format, because the
   * hosts have no network over which they could promise each other to survive an outage.
   */
  void formCluster() throws Exception {
    for (DebianHost host : List.of(kvm1, kvm2)) {
      host.ok("echo '%s' | leasehold key import".formatted(KEY));
    }
    configure("restart_guests", "all");
  }

  /** Undoes {@link #formCluster}. */
  void keepOnlyLocks() throws Exception {
    for (DebianHost host : List.of(kvm1, kvm2)) {
      host.ok("rm -f /etc/leasehold/private/cluster.key");
    }
    configure("restart_guests", "none");
  }

  /** Sets a key of {@code leasehold.conf} on both hosts, and restarts the daemons if it is new. */
  void configure(String key, String value) throws Exception {
    for (DebianHost host : List.of(kvm1, kvm2)) {
      host.ok(TestScripts.command(HostPair.class, "configure.sh", key, value));
    }
  }

  /** Ends every guest on a host, and waits until the host has released their leases. */
  static void destroyGuests(DebianHost host) throws Exception {
    host.ok("for guest in $(virsh list --name); do virsh destroy $guest || true; done");
    awaitNoLeases(host);
  }

  /** Waits until a host holds no lease of a disk. A lease is released just after its guest ends. */
  static void awaitNoLeases(DebianHost host) throws Exception {
    host.until("status=$(sanlock client status) && ! echo \"$status\" | grep '^r '");
  }

  @Override
  public void close() throws IOException {
    try (kvm1;
        kvm2) {
      // Both hosts are ended, even if ending one of them fails.
    }
  }
}
