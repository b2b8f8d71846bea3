// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.libvirt;

import dev.leasehold.libvirt.client.GuestWatch;
import dev.leasehold.libvirt.client.GuestWatch.Ending;
import dev.leasehold.libvirt.client.Halt;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.leases.Guest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** A host with the real {@link GuestWatch} over a {@link ModelLibvirt}, on a simulated clock. */
final class WatchedHost implements GuestWatch.WatchPort {
  private static final Duration TICK = Duration.ofMillis(500);

  final ModelLibvirt libvirt = new ModelLibvirt();

  /** The events that the watch has reported. */
  final List<String> told = new ArrayList<>();

  boolean hasHa = true;
  boolean hasValidLeases = true;
  boolean isAfterOutage;

  private long nanos;
  private boolean hasWork;
  private GuestWatch watch = new GuestWatch(libvirt, this);
  private Libvirt.Subscription subscription = libvirt.subscribe(watch);
  private Optional<Ending> ending = Optional.empty();

  /** Starts the guest, and tells the watch of its process as the daemon does. */
  void boot() {
    watch.forgetLastProcess(ModelLibvirt.NAME);
    ending = Optional.empty();
    libvirt.boot();
  }

  /** Lets something happen while the daemon is being restarted. */
  void whileTheDaemonIsDown(Runnable meanwhile) {
    subscription.close();
    meanwhile.run();
    watch = new GuestWatch(libvirt, this);
    subscription = libvirt.subscribe(watch);
  }

  GuestWatch watch() {
    return watch;
  }

  /** Lets half a second pass, in which one event may arrive. */
  void tick(boolean delivers) {
    nanos += TICK.toNanos();
    if (delivers) {
      libvirt.deliver();
    }
    if (!libvirt.hasProcess() && ending.isEmpty()) {
      ending = watch.endingOf(libvirt.guest(), !libvirt.hasStatusFile(), libvirt.log());
    }
    if (hasWork) {
      hasWork = false;
      boolean isBusy = watch.work();
      hasWork |= isBusy;
    }
  }

  void pass(int seconds) {
    for (int i = 0; i < 2 * seconds; i++) {
      tick(true);
    }
  }

  /** Why the last process has ended, once the watch has said that. */
  Optional<Ending> ending() {
    return ending;
  }

  Optional<Halt> halt() {
    return Optional.ofNullable(watch.halts().get(libvirt.guest()));
  }

  @Override
  public long nanos() {
    return nanos;
  }

  @Override
  public List<String> names() {
    return libvirt.hasStatusFile() ? List.of(ModelLibvirt.NAME) : List.of();
  }

  @Override
  public Optional<Guest> find(String name) {
    return Optional.of(libvirt.guest()).filter(_ -> libvirt.hasProcess());
  }

  @Override
  public boolean hasHa(Guest guest) {
    return hasHa;
  }

  @Override
  public boolean hasValidLeases(Guest guest) {
    return hasValidLeases;
  }

  @Override
  public boolean isAfterOutage() {
    return isAfterOutage;
  }

  @Override
  public void wake() {
    hasWork = true;
  }

  @Override
  public void halted(Guest guest, Halt cause) {
    told.add("halted: " + cause.text());
  }

  @Override
  public void warn(String message) {
    told.add(message);
  }
}
