// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cli.local.DaemonInquiry;
import dev.leasehold.cli.local.JournaledHolders;
import dev.leasehold.cluster.KnownStore;
import dev.leasehold.cluster.StoreSwitch;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.HolderNames;
import dev.leasehold.console.HostPorts;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.console.disk.LeaseDirectory;
import dev.leasehold.libvirt.RunningGuest;
import dev.leasehold.libvirt.check.Doctor;
import dev.leasehold.libvirt.check.HostEnvironment;
import dev.leasehold.libvirt.check.LockSocket;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** Plans what every host gets: the daemon, and a libvirt that asks it for the leases of disks. */
record LibvirtPart(HostPrograms programs) {
  private static final ConfLine DIRECTORY = new ConfLine(ConfigFiles.LEASEHOLD, "disk_lease_dir");
  private static final ConfLine MANAGER =
      new ConfLine(ConfigFiles.LIBVIRT.resolve("qemu.conf"), "lock_manager");

  private static final ConfLine PLUGIN = new ConfLine(ConfigFiles.QEMU_SANLOCK, "disk_lease_dir");

  private static final String LOCKD = "lockd";
  private static final String SANLOCK = "sanlock";
  private static final String SERVICE = "leasehold.service";
  private static final Path TAKE_OVER = Path.of("/usr/lib/leasehold/take-over");

  /** The systemd drop-ins that {@link #TAKE_OVER} creates. */
  private static final List<String> DROP_INS =
      List.of(
          "/etc/systemd/system/virtlockd.socket.d/leasehold.conf",
          "/etc/systemd/system/virtlockd.service.d/leasehold.conf");

  /** Whether libvirt asks through its sanlock plugin. */
  static boolean usesPlugin() throws Failure {
    return MANAGER.is(SANLOCK);
  }

  /** Fails unless root runs this command on a host that has the package, systemd and libvirt. */
  static void requireHost() throws Failure {
    if (!"root".equals(System.getProperty("user.name"))) {
      throw new Failure(ExitCode.NO_PERMISSION, "only root can set a host up: use sudo");
    }
    if (!Files.exists(TAKE_OVER) || !Files.isDirectory(Path.of("/run/systemd/system"))) {
      throw wrong(
          "this needs the package of Leasehold (there is no "
              + TAKE_OVER
              + ") and a host with systemd: see \"Two hosts with libvirt\" in the README");
    }
    if (!Files.exists(MANAGER.file())) {
      throw wrong(
          "libvirt's QEMU driver is not installed here (there is no %s): install it first"
              .formatted(MANAGER.file()));
    }
  }

  /** A failure with the exit code for a wrong configuration. */
  private static Failure wrong(String message) {
    return new Failure(ExitCode.BAD_CONFIGURATION, message);
  }

  /** Fails if libvirt would not get the leases of its guests in this store. */
  static void requireFit(HostEnvironment host, LeaseholdConfig config, LeaseStore store)
      throws Failure {
    requireDriver(host, config, Path.of(store.path()));
    if (MANAGER.is(SANLOCK) && !store.supports(LeaseStore.Use.SANLOCK_PLUGIN)) {
      throw wrong(
          ("libvirt's sanlock plugin needs a directory, and %s is a %s; end all guests, set"
                  + " lock_manager = \"lockd\" in %s, and run this again")
              .formatted(store.path(), store.noun(), MANAGER.file()));
    }
  }

  /**
   * Checks libvirt's lock driver. Without the right one libvirt protects nothing, or starts no
   * guest.
   */
  private static void requireDriver(HostEnvironment host, LeaseholdConfig config, Path directory)
      throws Failure {
    if (!MANAGER.is(SANLOCK)) {
      Optional<Problem> fault = Doctor.lockdDriver(host, config).stream().findFirst();
      if (fault.isPresent()) {
        throw wrong(fault.get().cause() + "\n" + fault.get().remedy());
      }
      return;
    }
    String plugins = PLUGIN.value().orElse(LeaseholdConfig.DEFAULT_DIRECTORY);
    if (!Path.of(plugins).equals(directory)) {
      throw wrong(
          ("libvirt asks through its sanlock plugin, which has its leases in %s (%s)\n"
               + "Name that directory; or end all guests, set lock_manager = \"lockd\" in %s, and"
               + " run this again.")
              .formatted(plugins, PLUGIN.file(), MANAGER.file()));
    }
  }

  /**
   * Fails if other hosts still use this host's former store. Hosts that do not see each other's
   * leases could start the same guest.
   */
  static void requireTogether(LeaseholdConfig config, Path directory, Terminal terminal)
      throws Failure {
    terminal.progress("checking that this host leaves no other lease store behind");
    HostSystem host = HostPorts.system();
    KnownStore next = KnownStore.at(host, new StoreAddress(directory.toString()));
    try {
      new StoreSwitch(host, next, config.timing(), HostPorts.pause()::sleep).requireFormerVacated();
    } catch (LeaseFailure e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, e.message(), e);
    }
    terminal.endProgress();
  }

  /**
   * Fails if holders on this host have leases in another directory. Those leases stay there until
   * the holders end, so hosts in the new directory could start the same guests.
   */
  static void requireNoHoldersElsewhere(LeaseDirectory directory) throws Failure {
    HolderNames holders = JournaledHolders.read().elsewhere(directory);
    if (!holders.isEmpty()) {
      String them = holders.pronoun();
      throw new Failure(
          ExitCode.LEASE_BUSY,
          """
          %s leases in another directory, and hosts with leases in %s could start %s, too
          Shut %s down first, or save %s until this host has changed over: virsh managedsave \
          GUEST, and when this command has ended, virsh start GUEST.\
          """
              .formatted(holders.describe("has", "have"), directory.path(), them, them, them));
    }
  }

  /** Adds the steps. They come last, so that the daemon starts with its key and its settings. */
  void addTo(Plan plan, SiteSurvey site, HostEnvironment host, LeaseDirectory leases)
      throws Failure {
    String directory = leases.path();
    boolean moved = !DIRECTORY.is(directory);
    if (moved) {
      plan.step(
          "leases are in " + directory + " (" + DIRECTORY.file() + ")",
          _ -> DIRECTORY.set(directory));
    }
    boolean served = !LockSocket.startsVirtlockd();
    if (!served) {
      plan.step(
          "Leasehold answers libvirt, not virtlockd",
          _ -> programs.runOrFail(TAKE_OVER.toString()));
    }
    boolean asked = MANAGER.is(LOCKD) || MANAGER.is(SANLOCK);
    if (!service("is-enabled")) {
      plan.step(
          "the daemon starts at boot",
          _ -> programs.runOrFail("systemctl", "-q", "enable", SERVICE));
    }
    // The daemon may have been started before the directory was set, by hand or by a failed setup.
    if (moved || plan.restartsDaemon() || !service("is-active") || !DaemonInquiry.uses(leases)) {
      plan.step(
          service("is-active") ? "the daemon is restarted" : "the daemon is started",
          _ -> {
            site.takeSettings();
            programs.runOrFail("systemctl", "restart", SERVICE);
          });
    }
    // This comes only after the daemon's restart, because from here on the daemon gives running
    // guests leases in its directory.
    if (!asked) {
      plan.step("libvirt asks for leases (" + MANAGER.file() + ")", _ -> MANAGER.set(LOCKD));
    }
    if (!served || !asked || Doctor.isLibvirtOutdated(host)) {
      plan.step("libvirt is restarted; guests keep running", _ -> restartAndVerifyLibvirt());
    }
    // The daemon gives these leases by itself, so the steps have no work of their own.
    withoutLeases()
        .forEach(guest -> plan.announce("guest " + guest + " gets its leases while it runs"));
  }

  /** Guests that run and write to disks, and have no leases of the daemon. */
  static List<String> withoutLeases() {
    JournaledHolders host = JournaledHolders.read();
    return RunningGuest.allWriters(ConfigFiles.RUNNING_GUESTS).stream()
        .filter(guest -> !host.hasLeases(guest))
        .map(RunningGuest::name)
        .toList();
  }

  /**
   * Fails if guests or other holders run here. The daemon would not stop while leases are held, and
   * guests would keep running unprotected.
   */
  static void requireNoHolders() throws Failure {
    HolderNames holders = JournaledHolders.read().allHolders();
    RunningGuest.allWriters(ConfigFiles.RUNNING_GUESTS)
        .forEach(guest -> holders.addGuest(guest.name()));
    if (!holders.isEmpty()) {
      throw new Failure(
          ExitCode.LEASE_BUSY,
          ("the daemon cannot be stopped, since %s here, and other hosts could take the disks:"
                  + " shut %s down first")
              .formatted(holders.describe("runs", "run"), holders.pronoun()));
    }
  }

  /** Adds the steps that undo {@link #addTo}. */
  void addRemovalTo(Plan plan, SetupHost machine) throws Failure {
    for (ConfLine line : List.of(MANAGER, DIRECTORY, LocalPart.line(machine))) {
      if (line.isOurs()) {
        plan.step(line.key() + " is in " + line.file() + " as before", _ -> line.restore());
      }
    }
    // If libvirt used its lockd driver before the setup, virtlockd answered it.
    if (!MANAGER.isOurs() && MANAGER.is(LOCKD) && isServing()) {
      plan.step("virtlockd answers libvirt, as before", _ -> removeDropIns());
    }
    if (service("is-enabled") || service("is-active")) {
      plan.step(
          "the daemon is stopped, and not started at boot",
          _ -> programs.runOrFail("systemctl", "--quiet", "disable", "--now", SERVICE));
    }
    if (!plan.isEmpty()) {
      plan.step("libvirt is restarted", _ -> restartLibvirt());
    }
  }

  private static boolean isServing() {
    return DROP_INS.stream()
        .anyMatch(link -> Files.exists(Path.of(link), LinkOption.NOFOLLOW_LINKS));
  }

  private void removeDropIns() throws Failure {
    programs.runOrFail("rm", "-f", DROP_INS.getFirst(), DROP_INS.getLast());
    programs.runOrFail("systemctl", "daemon-reload");
  }

  /**
   * Restarts libvirtd or virtqemud if it runs; else the next connection starts it. The names are
   * patterns, because a pattern without a match is no error.
   */
  private void restartLibvirt() throws Failure {
    programs.runOrFail("systemctl", "try-restart", "virtqemu[d].service", "libvirt[d].service");
  }

  /**
   * Restarts libvirt, and fails with libvirt's own error if one of its drivers does not start. The
   * restart succeeds even then, because libvirt notifies systemd before it reads qemu.conf
   * (docs/spec/libvirt-sanlock.md).
   */
  void restartAndVerifyLibvirt() throws Failure {
    Optional<String> unit =
        Stream.of("virtqemud", "libvirtd")
            .filter(it -> programs.succeeds("systemctl", "--quiet", "is-active", it))
            .findFirst();
    long since = HostPorts.clock().wallTime().getEpochSecond();
    restartLibvirt();
    // A connection waits for the drivers. A libvirt that is only slow, or wants a password, has
    // logged no failure.
    if (unit.isEmpty()
        || programs.succeeds("timeout", "30", "virsh", "-c", "qemu:///system", "uri")) {
      return;
    }
    boolean _ = programs.succeeds("journalctl", "--sync");
    Optional<String> error =
        programs
            .run("journalctl", "--output=cat", "--since=@" + since, "--unit=" + unit.get())
            .out()
            .lines()
            .filter(line -> line.contains(" state driver failed: "))
            .findFirst();
    if (error.isPresent()) {
      throw wrong(
          """
          libvirt has not come back after its restart; its guests keep running. It says: %s
          Fix that, run "systemctl restart %s", and run this again.\
          """
              .formatted(Printable.line(error.get()), unit.get()));
    }
  }

  /** Asks systemctl about the daemon's unit, e.g. {@code is-active}. */
  private boolean service(String question) {
    return programs.succeeds("systemctl", "--quiet", question, SERVICE);
  }
}
