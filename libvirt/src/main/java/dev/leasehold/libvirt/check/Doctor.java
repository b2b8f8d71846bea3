// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.libvirt.check.Finding.Topic;
import dev.leasehold.libvirt.conf.ConfigFiles;
import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.libvirt.conf.Place;
import dev.leasehold.libvirt.disklease.LeaseDevices;
import dev.leasehold.libvirt.disklease.PlaceList;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;

/** Looks at everything, in the order in which it is best put right. */
public final class Doctor {
  private Doctor() {}

  /**
   * All findings.
   *
   * @param directory the lease directory, absolute
   * @param answers whether the storage of a further place may be asked: who asks one that hangs,
   *     hangs
   */
  public static List<Finding> examine(
      Surroundings host, ConfigFiles files, String directory, Predicate<Place> answers) {
    LeaseholdConfig config = files.config();
    Findings found = new Findings();
    found.ok(Topic.CONFIGURATION, "the configuration can be read");
    files.remarks().forEach(remark -> found.warning(Topic.CONFIGURATION, remark, "tidy it up"));
    if (!config.autoDiskLeases()) {
      found.unsafe(
          Topic.CONFIGURATION,
          "auto_disk_leases = 0: disks have no leases, only what a guest's XML names",
          "set auto_disk_leases = 1, unless every guest has <lease> elements");
    }
    if (look(host, config, Place.first(directory), found)) {
      further(host, config, directory, answers, found);
    }
    LocalDirectoriesCheck.of(host, config, directory).forEach(found::add);
    found.add(WatchdogCheck.of(host, config));
    new LibvirtCheck(host, config, found).look();
    return found.all();
  }

  private static boolean look(
      Surroundings host, LeaseholdConfig config, Place place, Findings found) {
    boolean isThere = new DirectoryCheck(host, config, place.path(), found).look();
    if (isThere) {
      new LockspaceCheck(host, config, place, found).look();
      if (!LeaseDevices.is(place.path())) {
        found.add(LeasesCheck.of(place.path()));
      }
    }
    return isThere;
  }

  private static void further(
      Surroundings host,
      LeaseholdConfig config,
      String first,
      Predicate<Place> answers,
      Findings found) {
    try {
      PlaceList list = PlaceList.read(first);
      List<Place> places = new ArrayList<>(list.used());
      if (list.move().isPresent()) {
        PlaceList.Move move = list.move().get();
        found.warning(Topic.DIRECTORY, move.inWords(places), "");
        places.removeIf(place -> place.lockspace().equals(move.from()));
      }
      if (!places.isEmpty() && config.restarts().isOn()) {
        found.warning(Topic.CONFIGURATION, LeaseholdConfig.NO_RESTARTS, "");
      }
      for (Place place : places) {
        Findings there = new Findings();
        if (answers.test(place)) {
          boolean _ = look(host, config, place, there);
        } else {
          there.unsafe(Topic.DIRECTORY, "its storage does not answer", "look at that storage");
        }
        there.all().forEach(finding -> found.add(finding.of(place)));
      }
    } catch (IOException e) {
      found.warning(
          Topic.DIRECTORY,
          "the places in " + first + " cannot be read: " + Reason.of(e),
          "until then no guest can be started here");
    }
  }

  /** The part of {@link #examine} that is about the directory and its storage. */
  public static List<Finding> directory(
      Surroundings host, LeaseholdConfig config, String directory) {
    Findings found = new Findings();
    new DirectoryCheck(host, config, directory, found).look();
    return found.all();
  }

  /** What would keep libvirt from asking for the leases of disks through its lockd driver. */
  public static List<Finding> lockdDriver(Surroundings host, LeaseholdConfig config) {
    Findings found = new Findings();
    new LibvirtCheck(host, config, found).lockdDriver();
    return found.all();
  }

  /** Whether a file that libvirt reads at its start was changed since. */
  public static boolean isLibvirtOutdated(Surroundings host) {
    return !LibvirtCheck.outdated(host).isEmpty();
  }
}
