// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cluster.host.Share;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.libvirt.check.OutageCheck;
import dev.leasehold.libvirt.check.SymbolicLinkCheck;
import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.Mounts.Mount;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Plans the options {@code nosymfollow} and {@code nodev} for the shares of the store and of the
 * guests' images (SECURITY.md). A share that has symbolic links keeps following them, because a
 * guest or another program may need them.
 */
record MountPart(SetupHost machine) {
  private static final String FSTAB = "/etc/fstab";

  void addTo(Plan plan, String store) throws Failure {
    List<String> paths = OutageCheck.storeAndImages(store);
    try {
      for (Mount share : SymbolicLinkCheck.sharesOf(machine.root(), paths)) {
        // A host that has booted from a share needs that share's links and devices.
        if (!share.point().equals("/")) {
          addTo(plan, share, paths);
        }
      }
    } catch (IOException e) {
      throw unreadable(e);
    }
  }

  private void addTo(Plan plan, Mount share, List<String> paths) throws IOException {
    List<String> wanted = new ArrayList<>(SymbolicLinkCheck.OPTIONS);
    List<String> forMount = new ArrayList<>(SymbolicLinkCheck.missing(share));
    if (forMount.contains(SymbolicLinkCheck.NOSYMFOLLOW)) {
      Optional<String> obstacle = whyLinksStay(share, paths);
      if (obstacle.isPresent()) {
        wanted.remove(SymbolicLinkCheck.NOSYMFOLLOW);
        forMount.remove(SymbolicLinkCheck.NOSYMFOLLOW);
        plan.note(
            "%s does not get the option nosymfollow, because %s. If nothing needs a link there, add it yourself, and restart the daemon."
                .formatted(share.point(), obstacle.get()));
      }
    }
    if (!forMount.isEmpty()) {
      plan.step(
          "%s is remounted with %s; guests keep running"
              .formatted(share.point(), String.join(" and ", forMount)),
          terminal -> remount(share, forMount, terminal));
      plan.restartDaemon(); // The daemon has its own copy of each mount.
    }
    Optional<List<String>> configured = fstab().options(share.point());
    if (configured.isPresent()) {
      wanted.removeAll(configured.get());
      if (!wanted.isEmpty()) {
        plan.step(
            "%s has %s in %s".formatted(share.point(), String.join(" and ", wanted), FSTAB),
            _ -> persist(share.point(), wanted));
      }
    } else if (!forMount.isEmpty()) {
      plan.note(
          "%s keeps these options only until it is mounted again, because it has no entry of NFS or GFS2 in %s. Add them where it is mounted."
              .formatted(share.point(), FSTAB));
    }
  }

  private Optional<String> whyLinksStay(Mount share, List<String> paths) throws IOException {
    // The search below cannot list every directory that a guest may pass through.
    for (String path : paths) {
      for (Path part = Path.of(path);
          part != null && part.startsWith(share.point());
          part = part.getParent()) {
        if (Files.isSymbolicLink(part)) {
          return Optional.of("the path %s uses the symbolic link %s".formatted(path, part));
        }
      }
    }
    Share.Search search =
        Share.around(machine.root(), share.point()).orElseThrow().find(Share.Entry::isLink);
    return search.isCutShort()
        ? Optional.of("it is too large to be searched for symbolic links")
        : search.found().map(link -> "it has the symbolic link " + link.path());
  }

  /**
   * A bind remount changes only the flags of this mount, and involves neither the file system nor
   * its server. With a source, mount(8) takes no further options from fstab.
   */
  private void remount(Mount share, List<String> options, Terminal terminal) {
    String flags =
        "remount,bind," + String.join(",", share.flags()) + "," + String.join(",", options);
    HostPrograms.Result result =
        machine.programs().run("mount", "--internal-only", "-o", flags, "none", share.point());
    List<String> missing = options.stream().filter(it -> !isInEffect(share.point(), it)).toList();
    if (!missing.isEmpty()) {
      terminal.printError(
          Printable.line(
              "%s could not be remounted with %s: %s"
                  .formatted(
                      share.point(),
                      String.join(" and ", missing),
                      result.isOk()
                          ? "this needs Linux 5.10 and util-linux 2.38"
                          : result.err().strip())));
    }
  }

  /** Only an option that has worked goes into fstab, so that the next boot cannot fail at it. */
  private void persist(String point, List<String> options) throws IOException, Failure {
    List<String> working = options.stream().filter(it -> isInEffect(point, it)).toList();
    if (!working.isEmpty()) {
      fstab().add(point, working);
      reloadMountUnits();
    }
  }

  private boolean isInEffect(String point, String option) {
    return Mounts.below(machine.root())
        .at(point)
        .filter(mount -> mount.flags().contains(option))
        .isPresent();
  }

  /** Adds the step that restores fstab. The mounts keep their options until they are unmounted. */
  void addRemovalTo(Plan plan) throws Failure {
    try {
      if (fstab().isOurs()) {
        plan.step(
            "the mount options in " + FSTAB + " are as before",
            _ -> {
              fstab().restore();
              reloadMountUnits();
            });
      }
    } catch (IOException e) {
      throw unreadable(e);
    }
  }

  private void reloadMountUnits() throws Failure {
    machine.programs().runOrFail("systemctl", "daemon-reload");
  }

  private Fstab fstab() {
    return new Fstab(machine.file(FSTAB));
  }

  private static Failure unreadable(IOException e) {
    return new Failure(
        ExitCode.IO_ERROR,
        "the mounts of this host cannot be checked: %s\nFix that, and run this command again."
            .formatted(Reason.of(e)),
        e);
  }
}
