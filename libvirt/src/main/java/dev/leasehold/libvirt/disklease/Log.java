// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.libvirt.conf.Place;
import dev.leasehold.ondisk.Name;

/** Where an administrator reads what happens. Thread-safe. */
@FunctionalInterface
public interface Log {
  /** Says one line. */
  void say(System.Logger.Level level, String line);

  /** Something to look at. */
  default void warn(String line) {
    say(System.Logger.Level.WARNING, line);
  }

  /** Something that happened. */
  default void info(String line) {
    say(System.Logger.Level.INFO, line);
  }

  /** This host cannot join its lease directory, so no guest can be started; it is tried again. */
  default void cannotJoin(Name lockspace, String why) {
    warn(why + "; it is tried again and again");
  }

  /** A guest runs here, and somebody else holds the lease of one of its disks. */
  default void splitBrain(Guest guest, String words) {
    say(System.Logger.Level.ERROR, words);
  }

  /** A guest that ran without a lease has got it, or has ended. */
  default void protectedAgain(Guest guest, String words) {
    warn(words);
  }

  /** A place is none of the cluster any more, and this host is out of it. */
  default void removed(Place place) {
    info(place.path() + " is no place of the cluster any more");
  }

  /** Something for who looks for a fault. */
  default void debug(String line) {
    say(System.Logger.Level.DEBUG, line);
  }
}
