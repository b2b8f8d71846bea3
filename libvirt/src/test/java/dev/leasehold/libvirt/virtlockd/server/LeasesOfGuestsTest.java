// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.virtlockd.server;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.engine.HostState;
import dev.leasehold.engine.Lease;
import dev.leasehold.engine.LeaseSession;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseRequest;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.engine.resource.ResourceState;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.libvirt.virtlockd.rpc.LockCall;
import dev.leasehold.libvirt.virtlockd.rpc.RpcError;
import dev.leasehold.ondisk.LeaseException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;

/**
 * What libvirt's calls do to a guest's leases (docs/spec/libvirt-lockd.md 8). These guests have no
 * status file, so their leases follow the calls; {@link LeasesOfProcessesTest} has those that do.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class LeasesOfGuestsTest {

  @TempDir private static Path directory;
  private Path leaseDirectory;
  private TestHost one;
  private TestHost two;

  @BeforeAll
  void twoHosts() throws IOException {
    leaseDirectory = Files.createDirectory(directory.resolve("leases"));
    // Both at the same moment, on an empty directory.
    one = host("kvm1", TestHost.Setting.PLAIN);
    two = host("kvm2", new TestHost.Setting(2, true, false));
    one.start();
    two.start();
  }

  private TestHost host(String name, TestHost.Setting setting) throws IOException {
    return new TestHost(
        Files.createDirectory(directory.resolve(name)), leaseDirectory, name, setting);
  }

  @AfterAll
  void end() {
    one.close();
    two.close();
    assertThat(one.failures).isEmpty();
    assertThat(two.failures).isEmpty();
  }

  private static String message(Optional<RpcError> error) {
    return error.map(RpcError::message).orElse("granted");
  }

  private static void eventually(BooleanSupplier condition) {
    long end = System.nanoTime() + Duration.ofMinutes(5).toNanos();
    while (!condition.getAsBoolean()) {
      assertThat(System.nanoTime()).isLessThan(end);
      Thread.onSpinWait();
      try {
        Thread.sleep(10);
      } catch (InterruptedException e) {
        throw new IllegalStateException(e);
      }
    }
  }

  private boolean held(TestHost host, String disk) {
    return host.manager.state().resources().leases().stream()
        .anyMatch(lease ->
            lease.where().id().resource().toString().equals(LeaseName.ofPath(disk))
                && lease.state() == ResourceState.HELD);
  }

  @Test
  void aSecondGuestIsRefusedInFullWords() throws IOException {
    String disk = "/srv/refused.raw";
    Process web1 = one.guest();
    try (LibvirtClient lifeline = one.connect().register("web1", web1.pid());
        LibvirtClient helper = one.connect().register("web1", web1.pid())) {
      assertThat(lifeline.call(new LockCall.Restrict(0))).isEmpty();
      assertThat(helper.acquire(disk)).isEmpty();
    }
    String who = "guest web1 \\(uuid " + LibvirtClient.uuid("web1") + ", pid " + web1.pid() + "\\)";
    try (LibvirtClient other = one.connect().register("web2", one.guest().pid())) {
      assertThat(message(other.acquire(disk)))
          .matches(
              "resource busy: disk /srv/refused.raw is in use by "
                  + who
                  + " on this host, kvm1 \\(host id 1\\) since"
                  + " ([-0-9]{10} )?\\d\\d:\\d\\d:\\d\\d"); // with the date if that was yesterday
    }
    try (LibvirtClient other = two.connect().register("web2", two.guest().pid())) {
      Optional<RpcError> refusal = other.acquire(disk);
      assertThat(refusal.orElseThrow().code()).isEqualTo(RpcError.RESOURCE_BUSY);
      assertThat(message(refusal)).startsWith("resource busy: disk /srv/refused.raw is in use");
      // The note follows the grant at once, not before it.
      eventually(() -> isRefusedWith(other, disk, ".*" + who + " on host kvm1 .host id 1.*"));
    }
  }

  /** Whether that is the answer; what is granted instead is an error at once. */
  private static boolean isRefusedWith(LibvirtClient client, String disk, String pattern) {
    try {
      String message = message(client.acquire(disk));
      assertThat(message.equals("granted") && !message.matches(pattern)).as(disk).isFalse();
      return message.matches(pattern);
    } catch (IOException e) {
      throw new java.io.UncheckedIOException(e);
    }
  }

  @Test
  void theSameGuestMayAskAgain() throws IOException {
    Process guest = one.guest();
    try (LibvirtClient first = one.connect().register("again", guest.pid())) {
      assertThat(first.acquire("/srv/again.raw")).isEmpty();
    }
    try (LibvirtClient reboot = one.connect().register("again", guest.pid())) {
      assertThat(reboot.acquire("/srv/again.raw")).isEmpty();
    }
    assertThat(held(one, "/srv/again.raw")).isTrue();
    releases("again", guest, "/srv/again.raw");
    try (LibvirtClient other = two.connect().register("other", two.guest().pid())) {
      assertThat(message(other.acquire("/srv/again.raw"))).isEqualTo("granted");
    }
  }

  /** Each by a connection of its own, as libvirt does for each thing that it does. */
  private void acquires(String name, Process guest, String... disks) throws IOException {
    try (LibvirtClient helper = one.connect().register(name, guest.pid())) {
      for (String disk : disks) {
        assertThat(message(helper.acquire(disk))).isEqualTo("granted");
      }
    }
  }

  private void releases(String name, Process guest, String... disks) throws IOException {
    try (LibvirtClient helper = one.connect().register(name, guest.pid())) {
      for (String disk : disks) {
        assertThat(helper.release(disk)).isEmpty();
      }
    }
  }

  /** A migration releases once. */
  @Test
  void aRebootIsNoSecondUse() throws IOException {
    String[] disks = {"/srv/reboot1.raw", "/srv/reboot2.raw"};
    Process guest = one.guest();
    acquires("reboot", guest, disks);
    acquires("reboot", guest, disks);
    releases("reboot", guest, disks);
    assertThat(held(one, disks[0]) || held(one, disks[1])).isFalse();
  }

  @Test
  void aGuestsEndFreesItsLeases() throws Exception {
    Process guest = one.guest();
    try (LibvirtClient lifeline = one.connect().register("mortal", guest.pid())) {
      lifeline.call(new LockCall.Restrict(0));
      try (LibvirtClient helper = one.connect().register("mortal", guest.pid())) {
        assertThat(helper.acquire("/srv/mortal1.raw")).isEmpty();
        assertThat(helper.acquire("/srv/mortal2.raw")).isEmpty();
      }
    }
    // The connections are closed, the process lives: nothing is given up.
    assertThat(held(one, "/srv/mortal1.raw")).isTrue();
    guest.destroyForcibly().waitFor();
    eventually(() -> !held(one, "/srv/mortal1.raw") && !held(one, "/srv/mortal2.raw"));
    try (LibvirtClient other = two.connect().register("heir", two.guest().pid())) {
      eventually(() -> isRefusedWith(other, "/srv/mortal1.raw", "granted"));
      eventually(() -> isRefusedWith(other, "/srv/mortal2.raw", "granted"));
    }
  }

  @Test
  void releasesOfSuspendAreNoErrorTheSecondTime() throws IOException {
    Process guest = one.guest();
    try (LibvirtClient helper = one.connect().register("paused", guest.pid())) {
      assertThat(helper.acquire("/srv/paused.raw")).isEmpty();
      assertThat(helper.release("/srv/paused.raw")).isEmpty();
      assertThat(helper.release("/srv/paused.raw")).isEmpty();
    }
    assertThat(held(one, "/srv/paused.raw")).isFalse();
    try (LibvirtClient thief = two.connect().register("thief", two.guest().pid())) {
      assertThat(thief.acquire("/srv/paused.raw")).isEmpty();
    }
    try (LibvirtClient resume = one.connect().register("paused", guest.pid())) {
      assertThat(message(resume.acquire("/srv/paused.raw"))).contains("is in use");
      assertThat(message(resume.release("/srv/never.raw"))).isEqualTo("granted");
    }
    try (LibvirtClient second = two.connect().register("second", two.guest().pid())) {
      assertThat(message(second.release("/srv/paused.raw")))
          .startsWith("internal error: owner ")
          .endsWith(" does not hold the resource lock");
    }
  }

  @Test
  void shareableDisksAreShared() throws IOException {
    String disk = "/srv/shared.raw";
    try (LibvirtClient a = one.connect().register("a", one.guest().pid());
        LibvirtClient b = two.connect().register("b", two.guest().pid());
        LibvirtClient c = one.connect().register("c", one.guest().pid())) {
      assertThat(a.acquireShared(disk)).isEmpty();
      assertThat(b.acquireShared(disk)).isEmpty();
      assertThat(c.acquireShared(disk)).isEmpty();
      assertThat(message(c.acquire("/srv/other.raw"))).isEqualTo("granted");
      try (LibvirtClient writer = two.connect().register("writer", two.guest().pid())) {
        assertThat(message(writer.acquire(disk))).startsWith("resource busy: disk " + disk);
        a.release(disk);
        b.release(disk);
        eventually(() -> isRefusedWith(writer, disk, ".*shared use by guest c .*"));
        c.release(disk);
        assertThat(message(writer.acquire(disk))).isEqualTo("granted");
      }
    }
  }

  /** A cleanup has what it is about to remove for some milliseconds; nobody is refused for that. */
  private boolean isNamed(ResourceLocation where) {
    try {
      return one.manager.leases().whoHolds(where).stream()
          .anyMatch(holder -> holder.who().filter(Claim.HOLDER::equals).isPresent());
    } catch (LeaseException e) {
      return false;
    }
  }

  @Test
  void aGuestThatMeetsACleanupWaitsForIt() throws Exception {
    String disk = "/srv/cleaned.raw";
    String name = LeaseName.ofPath(disk);
    try (LibvirtClient before = two.connect().register("before", two.guest().pid())) {
      assertThat(before.acquire(disk)).isEmpty();
      before.release(disk);
    }
    LeaseSession cleanup = two.manager.session(HolderLabel.command(Claim.HOLDER));
    ResourceLocation where =
        ResourceLocation.of(
            ResourceId.of(LeaseholdConfig.LOCKSPACE, name),
            DiskLocation.of(leaseDirectory.resolve(name).toString()));
    Lease claim = cleanup.acquire(LeaseRequest.of(where, HoldMode.EXCLUSIVE));
    eventually(() -> isNamed(where)); // the note of its name is written a little later
    try (LibvirtClient guest = one.connect().register("meets", one.guest().pid())) {
      CompletableFuture<String> start =
          CompletableFuture.supplyAsync(() -> {
            try {
              return message(guest.acquire(disk));
            } catch (IOException e) {
              throw new java.io.UncheckedIOException(e);
            }
          });
      eventually(() ->
          one.manager.state().resources().leases().stream()
              .anyMatch(lease -> lease.where().id().resource().toString().equals(name)));
      claim.release();
      assertThat(start.get(300, TimeUnit.SECONDS)).isEqualTo("granted");
    }
  }

  @Test
  void leaseElementsAndHiddenDisks() throws IOException {
    try (LibvirtClient guest = one.connect().register("explicit", one.guest().pid())) {
      Path file = Files.write(directory.resolve("elements"), new byte[1 << 20]);
      assertThat(message(guest.call(new LockCall.AcquireResource(file + "/LS1", "key", 0))))
          .contains("the lockspace is not joined on this host");
      assertThat(message(guest.call(new LockCall.AcquireResource(directory + "/LS1", "key", 0))))
          .contains("is a directory");
      assertThat(message(guest.call(new LockCall.AcquireResource("/nowhere/LS1", "key", 0))))
          .contains("does not exist");
      String hidden = directory.resolve("lockd") + "";
      assertThat(guest.call(new LockCall.CreateLockspace(hidden))).isEmpty();
      assertThat(message(guest.call(new LockCall.AcquireResource(hidden, "aba8083d", 2))))
          .contains("file_lockspace_dir");
    }
    assertThat(one.log).anyMatch(line -> line.contains("file_lockspace_dir"));
  }

  @Test
  void aProcessThatDoesNotExistGetsNothing() throws Exception {
    Process gone = one.guest();
    gone.destroyForcibly().waitFor();
    for (long pid : new long[] {0, gone.pid()}) {
      try (LibvirtClient guest = one.connect().register("ghost", pid)) {
        assertThat(message(guest.acquire("/srv/ghost.raw"))).contains("there is no such process");
      }
    }
  }

  @Test
  void firstStartsAtTheSameMomentHaveOneWinner() throws Exception {
    for (int round = 0; round < 25; round++) {
      String disk = "/srv/race" + round + ".raw";
      List<Thread> starters = new ArrayList<>();
      List<String> results = new java.util.concurrent.CopyOnWriteArrayList<>();
      for (TestHost host : List.of(one, two)) {
        LibvirtClient client = host.connect().register("racer", host.guest().pid());
        starters.add(
            Thread.ofVirtual()
                .unstarted(() -> {
                  try (client) {
                    results.add(message(client.acquire(disk)));
                  } catch (IOException e) {
                    results.add("broken " + e);
                  }
                }));
      }
      starters.forEach(Thread::start);
      for (Thread starter : starters) {
        starter.join();
      }
      assertThat(results).as("round %d", round).hasSize(2).containsOnlyOnce("granted");
      assertThat(results)
          .anyMatch(message -> message.startsWith("resource busy: disk " + disk + " is in use"));
      assertThat(leaseDirectory.resolve(LeaseName.ofPath(disk))).hasSize(1 << 20);
    }
  }

  @Test
  void manyGuestsStartSideBySide() throws Exception {
    int guests = 30;
    List<Thread> starters = new ArrayList<>();
    List<String> results = new java.util.concurrent.CopyOnWriteArrayList<>();
    for (int i = 0; i < guests; i++) {
      int number = i;
      long pid = one.guest().pid();
      starters.add(
          Thread.ofVirtual()
              .start(() -> {
                try (LibvirtClient client = one.connect().register("g" + number, pid)) {
                  results.add(message(client.acquire("/srv/many" + number + ".raw")));
                } catch (IOException e) {
                  results.add("broken " + e);
                }
              }));
    }
    for (Thread starter : starters) {
      starter.join();
    }
    assertThat(results).hasSize(guests).containsOnly("granted");
  }

  @Test
  void theHostsSeeEachOther() throws Exception {
    try (LibvirtClient client = one.connect().register("x", one.guest().pid())) {
      assertThat(client.acquire("/srv/x.raw")).isEmpty();
    }
    eventually(() -> {
      try {
        return one
            .manager
            .lockspaces()
            .hostStatus(dev.leasehold.ondisk.Name.of("__LIBVIRT__DISKS__"))
            .stream()
            .anyMatch(host -> host.hostId() == 2 && host.state() == HostState.LIVE);
      } catch (dev.leasehold.ondisk.LeaseException e) {
        return false;
      }
    });
  }
}
