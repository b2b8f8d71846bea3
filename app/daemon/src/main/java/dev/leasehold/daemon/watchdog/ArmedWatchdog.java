// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.watchdog;

import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.engine.port.Watchdog.WatchdogException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.IntSupplier;

/**
 * The fire timeout with which this host's watchdog is armed, and the device that the daemon opens
 * if it uses one. Both are noted in the run directory, and a daemon that takes over running guests
 * obeys the note, whatever is configured by now. So only {@link #change} gives a host with guests
 * another timeout. Not thread-safe.
 */
public final class ArmedWatchdog {
  private static final String FILE = "leasehold.watchdog";
  private static final RecordKind KIND = new RecordKind("armed-timeout", 1);
  private static final String SECONDS = "seconds";
  private static final String OF_FILES = "of_files";
  private static final String DEVICE = "device";
  private static final int MOST_BYTES = 16384;

  private final Records records;
  private final int seconds;
  private final int ofFiles;
  private Optional<String> device = Optional.empty();

  /** The port to this host's records in the stores. */
  public interface Publication {
    /**
     * Returns when every joined store has a record of this host with at least this timeout. No
     * later record of this daemon has a shorter one, unless {@link #retract} is called.
     */
    void publish(int seconds) throws LeaseFailure;

    /** Lets later records have the timeout that this daemon obeys again. */
    void retract();
  }

  /** The port to the running watchdog. */
  @FunctionalInterface
  public interface Timer {
    /**
     * Arms the watchdog with another timeout, in seconds.
     *
     * @return false if the watchdog refuses that timeout, and still has its former one
     * @throws WatchdogException if the watchdog may have either timeout
     */
    boolean arm(int seconds) throws WatchdogException;
  }

  private ArmedWatchdog(Records records, int seconds, int ofFiles) {
    this.records = records;
    this.seconds = seconds;
    this.ofFiles = ofFiles;
  }

  /**
   * Chooses the fire timeout that this daemon is to obey, and notes it for the next daemon.
   *
   * @param directory the directory of the daemon's run-time files
   * @param withoutNote returns the timeout in seconds if there is no lockspace to resume, or no
   *     usable note
   * @param ofFiles the timeout of this host's own files, without the cluster's settings
   * @param resumes whether this daemon resumes lockspaces of the previous daemon
   * @param warning takes lines for the log
   */
  public static ArmedWatchdog choose(
      Path directory,
      IntSupplier withoutNote,
      int ofFiles,
      boolean resumes,
      Consumer<String> warning) {
    Records records = RecordDirectory.runtime(directory, MOST_BYTES);
    try {
      Optional<Fields> before = resumes ? records.read(FILE, KIND) : Optional.empty();
      if (before.isPresent()) {
        int armed = before.get().get(SECONDS, Integer::parseInt);
        // Version 0.2.0 did not note the timeout of the files.
        int usual = before.get().find(OF_FILES, Integer::parseInt).orElse(ofFiles);
        if (armed < 0 || usual < 0) {
          throw new DamagedRecordException("its timeout is negative");
        }
        ArmedWatchdog noted = new ArmedWatchdog(records, armed, usual);
        noted.device = before.get().find(DEVICE);
        return noted;
      }
    } catch (IOException e) {
      warning.accept(unusable(records, e));
      return new ArmedWatchdog(records, withoutNote.getAsInt(), ofFiles);
    }
    ArmedWatchdog fresh = new ArmedWatchdog(records, withoutNote.getAsInt(), ofFiles);
    try {
      records.remove(FILE); // so that a failed write leaves no older timeout behind
      fresh.note(fresh.seconds);
    } catch (IOException e) {
      warning.accept(unusable(records, e));
    }
    return fresh;
  }

  private static String unusable(Records records, IOException cause) {
    return ("%s cannot be used: %s; do not change watchdog_fire_timeout or watchdog_device while"
            + " this host has guests")
        .formatted(records.describe(FILE), cause.getMessage());
  }

  private void note(int armed) throws IOException {
    Fields fields = new Fields().put(SECONDS, armed).put(OF_FILES, ofFiles);
    device.ifPresent(path -> fields.put(DEVICE, path));
    records.replace(FILE, KIND.encode(fields));
  }

  /**
   * The path of the watchdog device in the note; empty if there is none. Version 0.2.0 noted no
   * device.
   */
  public Optional<String> device() {
    return device;
  }

  /**
   * Notes the watchdog device of this daemon. Call this before the device is opened.
   *
   * @param warning takes a line for the log if the note cannot be written
   */
  public void noteDevice(String path, Consumer<String> warning) {
    if (device.filter(path::equals).isEmpty()) {
      device = Optional.of(path);
      try {
        note(seconds);
      } catch (IOException e) {
        warning.accept(unusable(records, e));
      }
    }
  }

  /** The timeout that this daemon obeys, in seconds. */
  public int seconds() {
    return seconds;
  }

  /**
   * The timeout in seconds that this host's own files had when it joined. The host returns to this
   * timeout if the cluster no longer sets a timeout. An edit of the files does not count, because
   * hosts that read no host records may still assume the former value.
   */
  public int ofFiles() {
    return ofFiles;
  }

  /**
   * Gives the watchdog another timeout, which the next daemon obeys. The caller ends this daemon
   * afterwards. The order keeps the published timeout from ever being shorter than the armed one
   * (docs/decisions/0094-a-daemon-restarts-itself-for-a-setting.md):
   *
   * <ol>
   *   <li>The longer of the two timeouts is published.
   *   <li>The watchdog is armed with the new timeout.
   *   <li>The new timeout is noted, so the note names only timeouts that the watchdog accepts.
   *   <li>The next daemon arms the watchdog with the noted timeout, and only then publishes it.
   * </ol>
   *
   * <p>After a crash before the third step, the fourth step restores the former timeout.
   *
   * @param wanted the new timeout in seconds
   * @return false if the watchdog refuses it; then nothing has changed
   * @throws LeaseFailure if it cannot be published; then the watchdog was not touched
   * @throws IOException if it cannot be noted
   */
  public boolean change(int wanted, Publication publication, Timer timer)
      throws LeaseFailure, WatchdogException, IOException {
    publication.publish(Math.max(seconds, wanted));
    if (!timer.arm(wanted)) {
      publication.retract();
      return false;
    }
    try {
      note(wanted);
      return true;
    } catch (IOException e) {
      if (timer.arm(seconds)) {
        publication.retract();
      }
      throw new IOException(records.describe(FILE) + " cannot be written: " + e.getMessage(), e);
    }
  }
}
