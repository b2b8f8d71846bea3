// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import dev.leasehold.cli.cluster.KeyCommand;
import dev.leasehold.cluster.HostRecord;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.console.ExitCode;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Printable;
import dev.leasehold.console.Terminal;
import dev.leasehold.storage.Reason;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Plans how this host gets the cluster key: it creates it, reads it from a file, or fetches it from
 * another host with ssh.
 *
 * <p>Whoever gives this host its key can make it run any guest as root, and the names of the other
 * hosts come from the store, which is not trusted. So ssh connects only to hosts of this host's
 * domain that a person has seen in the plan. Without a person, it connects only to hosts that are
 * named like this host, and whose host keys it knows already. The key ids in the store guard
 * against mistakes only.
 */
final class KeyPart {
  /**
   * A host name. It cannot be an option of ssh, and has no user name. Nor is it a bare decimal or
   * hexadecimal number, which ssh would take for an IPv4 address.
   */
  private static final Pattern NAME =
      Pattern.compile("(?i)(?!([0-9]+|0x[0-9a-f]+)$)[a-z0-9][a-z0-9._-]{0,252}");

  private static final String OCTET = "(25[0-5]|(2[0-4]|1[0-9]|[1-9])?[0-9])";

  /**
   * An IP address in the form in which a daemon publishes it. Other forms, such as octal numbers,
   * could mean another address to ssh than to the person who reads the plan.
   */
  private static final Pattern ADDRESS =
      Pattern.compile("(" + OCTET + "\\.){3}" + OCTET + "|[0-9a-f]{1,4}(:[0-9a-f]{1,4}){7}");

  /** The most hosts that are asked. */
  private static final int MOST_HOSTS = 3;

  private KeyPart() {}

  static void addTo(Plan plan, Site site, Choices choices) throws Failure {
    Path file = site.machine().keyFile();
    if (ClusterKey.exists(file)) {
      if (choices.key().isPresent()) {
        requireSame(choices.key().get(), file);
      }
      noteForeignKey(plan, site);
    } else if (choices.key().isPresent()) {
      ClusterKey key = choices.key().get();
      Optional<String> mismatch = mismatch(key, site);
      if (mismatch.isPresent()) {
        throw new Failure(
            ExitCode.BAD_DATA,
            "the file of --key-file "
                + mismatch.get()
                + "\nCopy "
                + file
                + " from a host of this cluster.");
      }
      plan.step(
          "the cluster key is taken from --key-file (" + file + ")",
          _ -> KeyCommand.write(key, file));
    } else if (site.isFounder() || isAlone(site, choices)) {
      plan.step(
          "a cluster key is created (" + file + ")",
          _ -> KeyCommand.write(ClusterKey.generate(), file));
    } else if (site.hasDefaults() || choices.ha() == Choices.Choice.ON) {
      addFetch(plan, site, choices);
    } else {
      plan.note(
          "for high availability, and to survive outages, this host needs the cluster key: "
              + fetchLine(site));
    }
  }

  /**
   * Whether this host is to fetch the key of a cluster whose first host has not joined yet, as when
   * several hosts are set up at the same time.
   */
  static boolean hasNobodyToAskYet(Site site, Choices choices) {
    return site.hasDefaults()
        && !site.isFounder()
        && site.others().isEmpty()
        && choices.key().isEmpty()
        && !ClusterKey.exists(site.machine().keyFile());
  }

  /**
   * Whether this host is to create the key of an existing lockspace: no other host can have one,
   * and either HA is asked for or the lockspace was never used. A cluster with the defaults has got
   * its key from the host that has created it.
   */
  private static boolean isAlone(Site site, Choices choices) {
    boolean isUnused = site.lockspace().filter(Site::isUnused).isPresent();
    return !site.hasDefaults()
        && site.keyIds().isEmpty()
        && site.others().isEmpty()
        && (isUnused || choices.ha() == Choices.Choice.ON);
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
  private static void noteForeignKey(Plan plan, Site site) {
    try {
      mismatch(ClusterKey.read(site.machine().keyFile()), site)
          .ifPresent(
              words ->
                  plan.leaveToDo(
                      "this host %s. If that is the key of the other hosts, run here: %s"
                          .formatted(words, fetchLine(site))));
    } catch (ClusterKeyException e) {
      plan.leaveToDo(Reason.of(e));
    }
  }

  /** Says why a key is not the cluster's, as the end of a sentence; empty if it may be. */
  private static Optional<String> mismatch(ClusterKey key, Site site) {
    return site.keyIds().isEmpty() || !Collections.disjoint(site.keyIds(), key.ids())
        ? Optional.empty()
        : Optional.of(
            "has the key %s, but the records in %s are sealed with the key %s"
                .formatted(key.ids().getFirst(), site.store().path(), site.keyIds().getFirst()));
  }

  /** Whether this host is to have HA or to survive outages. Disk leases need no key. */
  private static boolean needsKey(Site site, Choices choices) {
    boolean wantsHa =
        switch (choices.ha()) {
          case ON -> true;
          case OFF -> false;
          case DEFAULT ->
              !site.config().restarts().optsOut()
                  && (site.settings().switchesHaOn() || site.config().restarts().isOn());
        };
    return wantsHa
        || choices.outages() == Choices.Choice.ON
        || site.lockspace().filter(it -> it.first().hasLeaseholdFormat()).isPresent();
  }

  private static void addFetch(Plan plan, Site site, Choices choices) {
    boolean isAttended = choices.isAttended();
    boolean isNeeded = needsKey(site, choices);
    List<String> hosts = isAttended ? namesAndAddresses(site) : namesLikeOurs(site);
    String missing =
        "this host lacks the cluster key, which HA and surviving outages need. Run here: "
            + fetchLine(site);
    if (hosts.isEmpty() && !isNeeded) {
      plan.note(missing);
      return;
    }
    if (hosts.isEmpty()) {
      plan.leaveToDo(
          site.others().isEmpty() && site.keyIds().isEmpty()
              ? missing + " (if no host has a key: leasehold key new)"
              : missing);
      return;
    }
    if (isAttended) {
      plan.note(
          ("whoever can write to the lease store can forge the hosts that are asked for the cluster"
               + " key. Any machine that is asked can become root here, and learns a password that"
               + " you type for ssh. Answer no unless you know that each of these is a host of this"
               + " cluster: %s. With --key-file, no host is asked.")
              .formatted(String.join(", ", hosts)));
    }
    plan.step(
        "the cluster key is fetched with ssh from " + String.join(" or ", hosts),
        terminal -> {
          terminal.endProgress(); // ssh may ask for a password.
          for (String host : hosts) {
            Optional<ClusterKey> key = fetch(site, host, isAttended, terminal);
            if (key.isEmpty()) {
              continue;
            }
            Optional<String> mismatch = mismatch(key.get(), site);
            if (mismatch.isEmpty()) {
              KeyCommand.write(key.get(), site.machine().keyFile());
              return;
            }
            // No further host is asked, or forged key ids would lead past the real host.
            terminal.say(host + " " + mismatch.get() + ", so its key was not taken");
            break;
          }
          if (isNeeded) {
            plan.leaveToDo(missing);
          }
        });
  }

  private static Optional<ClusterKey> fetch(
      Site site, String host, boolean isAttended, Terminal terminal) {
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
      String cause =
          result.isOk()
              ? "its answer is not a cluster key"
              : result
                  .err()
                  .strip()
                  .lines()
                  .reduce((_, last) -> last)
                  .orElse("exit code " + result.code());
      terminal.say("the cluster key was not fetched from " + host + ": " + Printable.line(cause));
    }
    return key;
  }

  /** The hosts that a person can judge in the plan. */
  private static List<String> namesAndAddresses(Site site) {
    return site.others().stream()
        .filter(host -> NAME.matcher(host.name()).matches())
        .filter(host -> isInDomainOf(site.machine().name(), host.name()))
        .limit(MOST_HOSTS)
        .flatMap(host -> Stream.concat(Stream.of(host.name()), addressIfUnresolved(site, host)))
        .distinct()
        .toList();
  }

  /** A name in another domain may belong to a stranger, however familiar it looks. */
  private static boolean isInDomainOf(String own, String name) {
    return domainOf(name).isEmpty() || domainOf(name).equalsIgnoreCase(domainOf(own));
  }

  /** The domain of a host name, with its leading dot; empty if the name has none. */
  private static String domainOf(String name) {
    return name.replaceFirst("^[^.]*", "");
  }

  /**
   * The first address of a host whose name does not resolve. People overlook a forged address
   * beside a true name, and ssh would get to that address whenever the true host refuses root.
   */
  private static Stream<String> addressIfUnresolved(Site site, HostRecord host) {
    return site.machine().programs().succeeds("getent", "ahosts", host.name())
        ? Stream.empty()
        : host.facts().addresses().stream()
            .limit(1)
            .map(address -> address.replaceAll("^\\[|]?:[0-9]+$", ""))
            .filter(ADDRESS.asMatchPredicate());
  }

  /** The hosts whose names differ from this host's only in their numbers, as kvm1 and kvm2 do. */
  private static List<String> namesLikeOurs(Site site) {
    String own = withoutNumbers(site.machine().name());
    return site.others().stream()
        .map(HostRecord::name)
        .filter(NAME.asMatchPredicate())
        .filter(name -> withoutNumbers(name).equals(own))
        .distinct()
        .limit(MOST_HOSTS)
        .toList();
  }

  /** Replaces the numbers in a host name, but not in its domain, which must match exactly. */
  private static String withoutNumbers(String name) {
    String first = name.replaceFirst("\\..*", "");
    return (first.replaceAll("[0-9]+", "#") + domainOf(name)).toLowerCase(Locale.ROOT);
  }

  /**
   * Returns the ssh command that fetches the key. People paste that command, so it names only a
   * host whose name differs from this host's in its numbers.
   */
  private static String fetchLine(Site site) {
    return ClusterKey.FETCH.replace(
        "HOST", namesLikeOurs(site).stream().findFirst().orElse("HOST"));
  }
}
