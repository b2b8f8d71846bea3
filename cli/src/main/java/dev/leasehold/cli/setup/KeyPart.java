// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cli.cluster.KeyCommand;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.ha.host.ThisMachine;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;

/**
 * Plans how this host gets the cluster key: it creates it, reads it from a file, or fetches it from
 * another host with ssh.
 *
 * <p>Whoever gives this host its key can make it run any guest as root. So only a person names the
 * host that is asked, and no message proposes one from the store. The key ids in the store guard
 * against mistakes only.
 */
final class KeyPart {
  private static final String MISSING = "this host lacks the cluster key. ";

  private KeyPart() {}

  static void addTo(Plan plan, SiteSurvey site, Choices choices) throws Failure {
    if (choices.join().isPresent() && site.isFounder()) {
      throw new Failure(
          ExitCode.BAD_CONFIGURATION,
          "%s has no cluster that this host could join\nCheck the path and its mount, and set %s up first, without --join."
              .formatted(site.store().path(), choices.join().get()));
    }
    Path file = site.machine().keyFile();
    if (ClusterKey.exists(file)) {
      if (choices.key().isPresent()) {
        requireSame(choices.key().get(), file);
      }
      noteForeignKey(plan, site);
      // A daemon creates that id when it first starts as a member. The key may have come later.
      if (!ThisMachine.hasId(site.machine().state())) {
        plan.restartDaemon();
      }
      return;
    }
    if (choices.key().isPresent()) {
      ClusterKey key = choices.key().get();
      Optional<String> mismatch = mismatch(key, site);
      if (mismatch.isPresent()) {
        throw new Failure(
            ExitCode.BAD_DATA,
            "the file of --key-file %s\nCopy %s from a host of this cluster."
                .formatted(mismatch.get(), file));
      }
      plan.step(
          "the cluster key is taken from --key-file (" + file + ")",
          _ -> KeyCommand.write(key, file));
    } else if (createsKey(site, choices)) {
      plan.step("a cluster key is created (" + file + ")", _ -> create(plan, site));
    } else if (choices.join().isPresent()) {
      addFetch(plan, site, choices.join().get(), choices.isAttended());
    } else {
      plan.addManualStep(
          MISSING
              + "Run this again with --join HOST, which names a host of the cluster, or with"
              + " --key-file"
              + (site.keyIds().isEmpty() ? " (if no host has a key: leasehold key new)" : ""));
      return;
    }
    plan.restartDaemon(); // A daemon chooses its mode when it starts.
  }

  /** Whether this host is the first one of its cluster, and so creates the key if it has none. */
  static boolean createsKey(SiteSurvey site, Choices choices) {
    return site.isFounder()
        || (choices.options().cluster && !choices.namesKey() && !site.hasKeyElsewhere());
  }

  private static void create(Plan plan, SiteSurvey site) throws Failure, IOException {
    if (!site.isFounder()) {
      // Another host may have created a key while the plan waited for its confirmation.
      if (SiteSurvey.read(site.machine(), site.files(), site.store()).hasKeyElsewhere()) {
        plan.abandon();
        return;
      }
      // The other hosts obey the unsealed settings, which this host would refuse with a key.
      site.takeSettings();
    }
    KeyCommand.write(ClusterKey.generate(), site.machine().keyFile());
  }

  /**
   * Whether this host is to fetch the key of a cluster whose first host has not joined yet, as when
   * several hosts are set up at the same time.
   */
  static boolean hasNobodyToAskYet(SiteSurvey site, Choices choices) {
    return site.hasKeyElsewhere()
        && !site.isFounder()
        && site.others().isEmpty()
        && choices.key().isEmpty()
        && !ClusterKey.exists(site.machine().keyFile());
  }

  private static void requireSame(ClusterKey given, Path file) throws Failure {
    try {
      List<String> own = ClusterKey.read(file).ids();
      if (Collections.disjoint(own, given.ids())) {
        throw new Failure(
            ExitCode.BAD_DATA,
            "this host has the cluster key %s, and the file of --key-file has the key %s\nTo replace this host's key: leasehold key import <FILE"
                .formatted(own.getFirst(), given.ids().getFirst()));
      }
    } catch (ClusterKeyException e) {
      throw new Failure(ExitCode.BAD_CONFIGURATION, Reason.of(e), e);
    }
  }

  /** The key of this host is never replaced, because the key ids in the store may be forged. */
  private static void noteForeignKey(Plan plan, SiteSurvey site) {
    try {
      Optional<String> mismatch = mismatch(ClusterKey.read(site.machine().keyFile()), site);
      if (mismatch.isPresent()) {
        plan.addManualStep(
            "this host %s. If that is the key of the other hosts, run here: %s"
                .formatted(mismatch.get(), ClusterKey.FETCH));
      }
    } catch (ClusterKeyException e) {
      plan.addManualStep(Reason.of(e));
    }
  }

  /** Says why a key is not the cluster's, as the end of a sentence; empty if it may be. */
  private static Optional<String> mismatch(ClusterKey key, SiteSurvey site) {
    return site.keyIds().isEmpty() || !Collections.disjoint(site.keyIds(), key.ids())
        ? Optional.empty()
        : Optional.of(
            "has the key %s, but the records in %s are sealed with the key %s"
                .formatted(key.ids().getFirst(), site.store().path(), site.keyIds().getFirst()));
  }

  private static void addFetch(Plan plan, SiteSurvey site, String host, boolean isAttended) {
    plan.step(
        "the cluster key is fetched with ssh from " + host,
        terminal -> {
          terminal.endProgress(); // ssh may ask for a password.
          Optional<ClusterKey> key = fetch(site, host, isAttended, terminal);
          Optional<String> mismatch = key.flatMap(it -> mismatch(it, site));
          mismatch.ifPresent(
              it -> terminal.printError(host + " " + it + ", so its key was not taken"));
          if (key.isPresent() && mismatch.isEmpty()) {
            KeyCommand.write(key.get(), site.machine().keyFile());
          } else {
            plan.addManualStep(
                MISSING
                    + "Carry it from a machine that can log in to both hosts, and then repeat this setup: ssh root@%s leasehold key export | ssh root@%s leasehold key import"
                        .formatted(host, site.machine().name()));
          }
        });
  }

  /** Whether this member is to get the key from another host. */
  static boolean fetches(SiteSurvey site, Choices choices) {
    return !ClusterKey.exists(site.machine().keyFile())
        && choices.key().isEmpty()
        && !createsKey(site, choices);
  }

  private static Optional<ClusterKey> fetch(
      SiteSurvey site, String host, boolean isAttended, Terminal terminal) {
    List<String> command = new ArrayList<>();
    if (!isAttended) {
      command.addAll(List.of("timeout", "--foreground", "60"));
    }
    command.addAll(
        List.of("ssh", "-T", "-a", "-x", "-oClearAllForwardings=yes", "-oConnectTimeout=10"));
    if (!isAttended) {
      command.addAll(List.of("-oBatchMode=yes", "-oStrictHostKeyChecking=yes"));
    }
    command.addAll(List.of("--", host, "leasehold", "key", "export"));
    HostPrograms.Result result = site.machine().programs().run(command);
    Optional<ClusterKey> key = result.isOk() ? ClusterKey.parse(result.out()) : Optional.empty();
    if (key.isEmpty()) {
      // Standard output is never shown, because it may have the key among other text.
      List<String> errors = result.err().strip().lines().toList();
      String error = errors.isEmpty() ? "exit code " + result.code() : errors.getLast();
      String cause = result.isOk() ? "its answer is not a cluster key" : error;
      terminal.printError(
          "the cluster key was not fetched from " + host + ": " + Printable.line(cause));
    }
    return key;
  }
}
