// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.cli.view.TopLook.Change;
import dev.leasehold.cli.view.TopLook.Counts;
import dev.leasehold.cli.view.TopLook.Kind;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.console.area.HolderLine;
import dev.leasehold.console.area.LeaseLine;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Follows the leases of a directory, a limited number of files at each look, so that a directory
 * with a thousand of them on shared storage is not read whole again and again. Not thread-safe.
 */
final class LeaseWatch {
  private final int filesPerLook;
  private final Runnable pause;

  /** By their names, those first that were read longest ago. */
  private final Map<String, Known> known = new LinkedHashMap<>();

  private int total;
  private boolean knowsAll;

  /** A lease as it was read last, and the holds that it had then. */
  private record Known(LeaseLine line, List<String> holds) {}

  /**
   * @param filesPerLook at least 1
   * @param pause until who has just taken a lease has noted down who he is
   */
  LeaseWatch(int filesPerLook, Runnable pause) {
    this.filesPerLook = filesPerLook;
    this.pause = pause;
  }

  /**
   * Looks at the next files, at new ones first: whoever looks waits for those.
   *
   * @param files names of all files in the directory
   * @param read reads a lease
   * @param holdings a holder with its host as it is now
   * @return what has changed; nothing of leases that are seen for the first time because the
   *     watching has just begun
   */
  List<Change> look(
      List<String> files,
      Function<String, LeaseLine> read,
      Function<HolderLine, Holding> holdings,
      Instant now) {
    Set<String> names = new TreeSet<>(files.stream().filter(LeaseName::is).toList());
    total = names.size();
    List<Change> changes = new ArrayList<>();
    for (Known lease : List.copyOf(known.values())) {
      if (!names.contains(lease.line().name())) {
        known.remove(lease.line().name());
        changes.add(change(Kind.REMOVED, lease.line(), Optional.empty(), now));
      }
    }
    Map<String, LeaseLine> due = new LinkedHashMap<>();
    Stream.concat(names.stream().filter(name -> !known.containsKey(name)), known.keySet().stream())
        .limit(filesPerLook)
        .forEach(name -> due.put(name, read.apply(name)));
    List<String> nameless =
        due.values().stream()
            .filter(line -> taken(line, holdings).anyMatch(one -> one.who().isEmpty()))
            .map(LeaseLine::name)
            .toList();
    if (!nameless.isEmpty()) {
      pause.run();
      nameless.forEach(name -> due.put(name, read.apply(name)));
    }
    for (LeaseLine line : due.values()) {
      taken(line, holdings)
          .map(one -> one.inWords().words(now, ZoneId.systemDefault()))
          .forEach(who -> changes.add(change(Kind.TAKEN, line, Optional.of(who), now)));
      Known before = known.remove(line.name());
      List<String> holds = holders(line, holdings).map(LeaseWatch::hold).toList();
      known.put(line.name(), new Known(line, holds));
      if (holds.isEmpty() && before != null && !before.holds().isEmpty()) {
        changes.add(change(Kind.GIVEN_BACK, line, Optional.empty(), now));
      }
    }
    knowsAll = knowsAll || known.size() == total;
    return changes;
  }

  private static Stream<Holding> holders(LeaseLine line, Function<HolderLine, Holding> holdings) {
    return line.holders().stream().map(holdings).filter(Holding::holds);
  }

  /** Who has it and did not have it at the last look. */
  private Stream<Holding> taken(LeaseLine line, Function<HolderLine, Holding> holdings) {
    Known before = known.get(line.name());
    return holders(line, holdings)
        .filter(one -> before == null ? knowsAll : !before.holds().contains(hold(one)));
  }

  /** The time of the acquisition too: the same host may have given it back and taken it again. */
  private static String hold(Holding holding) {
    HolderLine holder = holding.holder();
    return holder.hostId() + ":" + holder.generation() + ":" + holder.acquired();
  }

  private static Change change(Kind kind, LeaseLine line, Optional<String> who, Instant now) {
    return new Change(now, kind, line.name(), line.disk(), who);
  }

  /** Who holds what, by disk, as far as it was looked at. */
  List<TopLook.ShownLease> held(Function<HolderLine, Holding> holdings) {
    return known.values().stream()
        .map(Known::line)
        .sorted(Comparator.comparing(LeaseLine::title))
        .flatMap(
            line -> holders(line, holdings).map(one -> new TopLook.ShownLease(line.title(), one)))
        .toList();
  }

  /** How many there are of which. */
  Counts counts(Function<HolderLine, Holding> holdings) {
    List<LeaseState> states =
        known.values().stream().map(lease -> LeaseState.of(lease.line(), holdings)).toList();
    return new Counts(
        total,
        Collections.frequency(states, LeaseState.EXCLUSIVE)
            + (long) Collections.frequency(states, LeaseState.SHARED),
        Collections.frequency(states, LeaseState.FREE),
        Collections.frequency(states, LeaseState.DAMAGED),
        total - known.size());
  }
}
