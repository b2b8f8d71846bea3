// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.host.Share;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.SafeText;
import dev.leasehold.ondisk.ShellWord;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * Keeps a mistyped path from becoming a second lease store on a share. Hosts in two stores do not
 * see each other's leases, so each could start the other's guests.
 *
 * <p>A store is recognised by its lockspace file, which sanlock and all versions of Leasehold give
 * the same name. The methods block on the storage.
 *
 * @param store the store that is to be created
 */
public record OneStorePerShare(HostSystem host, LeaseStore store) {
  /** The option with which a person asks for a second store. */
  public static final String OPTION = "--second-store";

  /**
   * The name prefix of the file that a host keeps in a directory while it creates a store there.
   */
  private static final String FOUNDING = LinuxHost.PROBE + "founding-";

  /**
   * The subdirectory in which the daemon and {@code leasehold run} keep their records. A store that
   * only sanlock has used lacks it.
   */
  private static final String RECORDS = ".leasehold";

  /**
   * Checks that the share has no other store.
   *
   * @return false if the share is too large to be searched completely
   */
  public boolean requireNoOther() throws LeaseFailure {
    Share.Search search = search(this::isOtherStore);
    if (search.found().isPresent()) {
      throw refusal(search.found().get());
    }
    return !search.isCutShort();
  }

  /** Returns the path of another store on the share that a daemon of Leasehold has joined. */
  public Optional<String> otherStoreOfDaemons() throws LeaseFailure {
    return search(it -> isOtherStore(it) && hasHadDaemon(storeIn(it), it.names()))
        .found()
        .map(Share.Entry::path);
  }

  /**
   * Announces the new store on the share, and then checks that there is no other. Of two hosts that
   * do so at once in different directories, at least one sees the other, and is refused. The
   * announcement lies in the store's own directory, because with {@code root_squash} that may be
   * the only place where root can write.
   *
   * @return the announcement, which the caller closes when it has created the lockspace
   */
  public Share.Mark beginFounding() throws LeaseFailure {
    Optional<Share> share = share();
    if (share.isEmpty()) {
      return () -> {};
    }
    String own = FOUNDING + host.randomId();
    Share.Mark mark = announce(share.get(), own);
    try {
      Optional<Share.Entry> other =
          search(it -> !it.names().contains(own) && (isOtherStore(it) || founder(it).isPresent()))
              .found();
      if (other.isPresent()) {
        throw refusal(other.get());
      }
      return mark;
    } catch (LeaseFailure e) {
      mark.close();
      throw e;
    }
  }

  private Share.Mark announce(Share share, String name) throws LeaseFailure {
    try {
      return share.mark(store.path(), name);
    } catch (IOException e) {
      if (Reason.isNoAnswer(e)) {
        throw unreadable(e);
      }
      return () -> {}; // The creation of the lockspace fails too, and names the remedy.
    }
  }

  private Optional<Share> share() throws LeaseFailure {
    try {
      return store.supports(LeaseStore.Use.WITHOUT_DAEMON)
          ? host.shareAround(store.path())
          : Optional.empty();
    } catch (IOException e) {
      throw unreadable(e);
    }
  }

  private Share.Search search(Predicate<Share.Entry> isWanted) throws LeaseFailure {
    Optional<Share> share = share();
    try {
      return share.isPresent()
          ? share.get().find(isWanted)
          : new Share.Search(Optional.empty(), false);
    } catch (IOException e) {
      throw unreadable(e);
    }
  }

  private boolean isOtherStore(Share.Entry directory) {
    if (!directory.names().contains(LeaseholdConfig.LOCKSPACE)) {
      return false;
    }
    LeaseStore other = storeIn(directory);
    // Whether this host may leave its former store is up to StoreSwitch.
    Optional<KnownStore> former = new KnownStore(host, store).former();
    return !other.isAlsoAt(store.path())
        && former.filter(it -> other.isAlsoAt(it.store().path())).isEmpty()
        && !wasLeft(other)
        && !hasOnlyNamedLeases(other, directory.names());
  }

  private LeaseStore storeIn(Share.Entry directory) {
    return LeaseStore.at(host, new StoreAddress(directory.path()));
  }

  /**
   * Whether a lease directory serves only the jobs of programs, and protects no disk.
   *
   * @param names the entries of that directory
   */
  public static boolean hasOnlyNamedLeases(LeaseStore directory, List<String> names) {
    List<String> leases = names.stream().filter(LeaseName::is).toList();
    return !leases.isEmpty()
        && leases.stream().allMatch(LeaseName::isNamed)
        && !hasHadDaemon(directory, names);
  }

  /**
   * Whether a Leasehold daemon may have joined a lease directory. False if its lockspace shows only
   * {@code leasehold run} commands.
   */
  private static boolean hasHadDaemon(LeaseStore directory, List<String> names) {
    try {
      return names.contains(RECORDS)
          && directory.lockspace().stream()
              .flatMap(lockspace -> lockspace.used().stream())
              .anyMatch(member -> !HostNames.isRun(member.resourceName().toString()));
    } catch (LeaseException e) {
      return true;
    }
  }

  /** Whether the hosts of a store have moved to another one. */
  private static boolean wasLeft(LeaseStore other) {
    try {
      return other.records().read(StoreSwitch.SUCCESSOR).isPresent();
    } catch (IOException e) {
      return false;
    }
  }

  private static Optional<String> founder(Share.Entry directory) {
    return directory.names().stream().filter(name -> name.startsWith(FOUNDING)).findFirst();
  }

  private LeaseFailure refusal(Share.Entry other) {
    String path = SafeText.clean(other.path());
    Optional<String> founder = founder(other);
    if (founder.isPresent() && !other.names().contains(LeaseholdConfig.LOCKSPACE)) {
      return LeaseFailure.unavailable(
          ("no lease store is created in %s, because another host is creating one in %s, on the"
                  + " same share. Give all hosts the same directory, and try again. If that host"
                  + " was interrupted, remove the file %s there")
              .formatted(store.path(), path, SafeText.clean(founder.get())));
    }
    return LeaseFailure.unavailable(
        ("no lease store is created in %s, because its share already has the lease store %s, and"
                + " hosts in two stores could start the same guest twice. Use that directory. Only"
                + " if the two stores will never have a disk in common, run: leasehold setup %s %s")
            .formatted(store.path(), path, OPTION, ShellWord.of(store.path())));
  }

  private LeaseFailure unreadable(IOException e) {
    return LeaseFailure.unavailable(
        "it is not known whether the share of %s already has a lease store: %s; check that storage"
            .formatted(store.path(), Reason.of(e)));
  }
}
