// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.engine.LeaseManager;
import dev.leasehold.engine.Leases;
import dev.leasehold.lease.Clock;
import dev.leasehold.libvirt.leases.DiskLeases;
import dev.leasehold.libvirt.virtlockd.rpc.LockCall;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.ondisk.ErrorCode;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A daemon that is restarted during an outage cannot read which leases its guests have. */
class UnknownLeasesTest {
  private final CountDownLatch inquiries = new CountDownLatch(5);

  private static <T> T proxy(Class<T> type, InvocationHandler handler) {
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
  }

  /** The engine as it answers until it has resumed its holders. */
  private LeaseManager resuming(LeaseManager real) {
    Leases leases =
        proxy(
            Leases.class,
            (_, method, arguments) -> {
              if (method.getName().equals("inquire")) {
                inquiries.countDown();
                throw ErrorCode.EBUSY.fault("a command is under way");
              }
              return method.invoke(real.leases(), arguments);
            });
    return proxy(
        LeaseManager.class,
        (_, method, arguments) ->
            method.getName().equals("leases") ? leases : method.invoke(real, arguments));
  }

  /** A clock by which a minute passes between any two readings. */
  private static Clock hurried() {
    AtomicLong nanos = new AtomicLong();
    return proxy(
        Clock.class,
        (_, method, arguments) ->
            method.getName().equals("bootNanos")
                ? nanos.addAndGet(TimeUnit.MINUTES.toNanos(1))
                : method.invoke(new LinuxClock(), arguments));
  }

  @Test
  void aGuestIsNotSaidToLackALease(@TempDir Path directory) throws Exception {
    LeaseholdConfig config =
        TestHost.config(Files.createDirectory(directory.resolve("leases")), TestHost.Setting.PLAIN);
    List<String> log = new CopyOnWriteArrayList<>();
    try (TestHost host = new TestHost(directory, "kvm1", config)) {
      host.start();
      host.notes("web1", GuestState.RUNNING, "/srv/web1");
      try (LibvirtClient client = host.connect().register("web1", host.qemu("web1").pid())) {
        assertThat(client.call(new LockCall.AcquireResource("", "/srv/web1", 0))).isEmpty();
      }
      DiskLeases.World world =
          new DiskLeases.World(
              host.world.tasks(), host.world.processes(), hurried(), host.world.guests());
      try (DiskLeases next =
          new DiskLeases(
              resuming(host.manager),
              host.cluster,
              world,
              config,
              DiskLeases.StartListener.NONE,
              (_, line) -> log.add(line))) {
        next.start();
        assertThat(inquiries.await(1, TimeUnit.MINUTES)).isTrue();
        assertThat(next.problems()).isEmpty();
        assertThat(log).noneMatch(line -> line.contains("lacks a lease"));
      }
    }
  }
}
