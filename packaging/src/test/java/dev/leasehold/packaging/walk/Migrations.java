// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging.walk;

import static dev.leasehold.packaging.walk.Guest.State.OFF;
import static dev.leasehold.packaging.walk.Guest.State.PAUSED;
import static dev.leasehold.packaging.walk.Guest.State.RUNNING;
import static dev.leasehold.packaging.walk.Operation.in;

import dev.leasehold.packaging.walk.Session.Result;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** The operations that migrate a guest, or try to. */
final class Migrations {
  static final List<Operation> OPERATIONS =
      List.of(
          new Operation("migrate", 9, Guest::hasActiveImages, Migrations::migrate),
          new Operation("migrate-failing", 4, Guest::hasActiveImages, Migrations::failAtSwitchOver),
          new Operation("migrate-cancelled", 2, Guest::hasActiveImages, Migrations::cancel),
          new Operation("migrate-postcopy", 3, in(RUNNING), Migrations::postCopy),
          new Operation("migrate-copy", 2, Guest::hasActiveImages, Migrations::copyToOtherPaths),
          new Operation(
              "migrate-copy-onto-itself", 1, Guest::hasActiveImages, Migrations::copyOntoItself),
          new Operation(
              "local-disks",
              3,
              in(OFF).and(guest -> guest.cluster.hasLocalDirectories()),
              Migrations::localDisks));

  /** At 1 MiB/s a migration lasts long enough to be cancelled or switched to post-copy. */
  private static final String SLOW = "--live --bandwidth 1";

  private Migrations() {}

  /** Prepares the guest, and returns the command of virsh that migrates it. */
  private static String command(Guest guest, Host destination, String options) {
    guest.inactiveUntilResumed = !guest.cluster.activatesImagesOfPausedGuests();
    guest.forgetSnapshot(); // libvirt migrates no guest that has snapshots.
    return ("migrate %s qemu+unix:///system?socket=%s/sockets/%s --migrateuri unix://%s"
            + " --p2p --unsafe --persistent --undefinesource %s")
        .formatted(guest.name, Cluster.SHARE, destination, guest.cluster.newSocket(), options);
  }

  private static String begin(Step step, String options) {
    String command = command(step.guest, step.otherHost, options);
    step.remark("to " + step.otherHost);
    step.raceOnThirdHost();
    return command;
  }

  private static void migrate(Step step) {
    Guest guest = step.guest;
    String options = step.anyOption("--live", "--live", "", "--live --suspend");
    guest.host.virsh(begin(step, options));
    guest.host = step.otherHost;
    if (options.contains("--suspend")) {
      guest.state = PAUSED;
    }
  }

  /** The destination lacks a device, which it notices only after the source has stopped. */
  private static void failAtSwitchOver(Step step) {
    Guest guest = step.guest;
    String withoutTimer =
        guest
            .virsh("dumpxml", "--migratable")
            .replace(
                "<qemu:commandline>",
                "<qemu:commandline><qemu:arg value='-machine'/><qemu:arg value='hpet=off'/>");
    String options = "--live --xml " + step.cluster.xmlFile(withoutTimer);
    if (guest.host.tryVirsh(begin(step, options)).ok()) {
      throw new Finding("a migration to a QEMU that lacks a device has succeeded");
    }
    awaitNoIncomingGuest(step);
  }

  private static void awaitNoIncomingGuest(Step step) {
    step.cluster.await(
        "the destination has ended its QEMU",
        () -> !step.otherHost.virsh("list --name").lines().toList().contains(step.guest.name));
  }

  private static void cancel(Step step) {
    Guest guest = step.guest;
    int delay = guest.random.nextInt(2 * Step.MAX_DELAY_MILLIS);
    if (migrateAndInterfere(step, SLOW, delay, "domjobabort").ok()) {
      step.remark("too late to cancel");
      guest.host = step.otherHost;
    } else {
      awaitNoIncomingGuest(step);
    }
  }

  private static void postCopy(Step step) {
    Result result = migrateAndInterfere(step, SLOW + " --postcopy", 0, "migrate-postcopy");
    if (!result.ok()) {
      throw new Finding("the post-copy migration has failed:\n" + result.out());
    }
    step.guest.host = step.otherHost;
  }

  /** Migrates, and meanwhile repeats another command until it succeeds or the migration ends. */
  private static Result migrateAndInterfere(
      Step step, String options, int delayMillis, String interference) {
    Host source = step.guest.host;
    String command = begin(step, options);
    CompletableFuture<Result> migration = Cluster.inBackground(() -> source.tryVirsh(command));
    Cluster.pause(delayMillis);
    while (!migration.isDone()) {
      if (source.tryVirsh(interference + " " + step.guest.name).ok()) {
        step.remark(interference);
        break;
      }
      Cluster.pause(20);
    }
    return Cluster.resultOf(migration);
  }

  private static String copyOptions(Guest guest) {
    return "--live --copy-storage-all --disks-uri unix://" + guest.cluster.newSocket();
  }

  private static void copyToOtherPaths(Step step) {
    Guest guest = step.guest;
    guest.beforeImagesChange();
    String xml = guest.virsh("dumpxml", "--migratable");
    // The copies have no backing files. Each chain ends before the disk's target.
    xml = xml.replaceAll("(?s)<backingStore.*?(?=<target dev)", "");
    Map<Disk, String> copies = new HashMap<>();
    for (Disk disk : guest.disks) {
      copies.put(disk, guest.newPath(disk.target));
      guest.createImage(step.otherHost, copies.get(disk), "");
      xml = xml.replace(disk.top(), copies.get(disk));
    }
    String options =
        "%s --xml %s --persistent-xml %s"
            .formatted(
                copyOptions(guest),
                step.cluster.xmlFile(xml),
                guest.definition(guest.disks, copies::get));
    guest.host.virsh(command(guest, step.otherHost, options));
    guest.host = step.otherHost;
    copies.forEach(Disk::replaceChain);
  }

  /** The destination would write into the very images that the source runs on. */
  private static void copyOntoItself(Step step) {
    Guest guest = step.guest;
    step.rivals.assertRefused(
        guest, guest.host, command(guest, step.otherHost, copyOptions(guest)));
  }

  /**
   * A second guest has its disk in a directory that each host has for itself. Another guest runs on
   * the same path on another host, and then the second guest migrates there with a copy.
   */
  private static void localDisks(Step step) {
    Guest main = step.guest;
    Host destination = step.otherHost;
    String name = main.newName(main.name + "-local");
    Guest local = new Guest(step.cluster, main.random, name, Cluster.LOCAL, main.host);
    Guest neighbour = new Guest(step.cluster, main.random, name + "b", Cluster.LOCAL, destination);
    try {
      local.install();
      local.virsh("start");
      local.state = RUNNING;
      local.writePattern();
      String path = local.bootDisk().top();
      local.createImage(destination, path, "");
      destination.virsh("create " + neighbour.definition(local.disks, Disk::top));
      destination.virsh("destroy " + neighbour.name);
      local.host.virsh(command(local, destination, copyOptions(local)));
      local.host = destination;
      step.checks.assertData(local);
    } finally {
      neighbour.remove();
      local.remove();
    }
  }
}
