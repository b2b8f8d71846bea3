// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;

/** Collects guests and other holders, and names them in a sentence. Not thread-safe. */
public final class HolderNames {
  private static final int MAX_NAMES = 5;

  private final Set<String> guests = new TreeSet<>();
  private final List<String> others = new ArrayList<>();

  /** Creates an empty collection. */
  public HolderNames() {}

  /** Collects the names of these holders. */
  public static HolderNames of(List<HolderSnapshot> holders) {
    HolderNames all = new HolderNames();
    holders.forEach(holder -> all.add(holder.process().pid(), holder.label()));
    return all;
  }

  /** Adds a guest by its name, or any other holder by its pid and its label or program. */
  public void add(int pid, HolderLabel label) {
    if (label.guest() && !label.name().isEmpty()) {
      addGuest(label.name());
    } else {
      String name = label.name().isEmpty() ? program(pid) : label.name();
      others.add(Printable.line("process " + pid + (name.isEmpty() ? "" : " (" + name + ")")));
    }
  }

  /** Returns the file name of the program that a process runs; empty if that is not known. */
  public static String program(int pid) {
    return ProcessHandle.of(pid)
        .flatMap(process -> process.info().command())
        .map(command -> command.substring(command.lastIndexOf('/') + 1))
        .orElse("");
  }

  /** Adds a holder under its label, or under the path of its disk if it has no label. */
  public void add(int pid, Optional<HolderLabel> label, String disk) {
    label.ifPresentOrElse(
        known -> add(pid, known), () -> others.add("the holder of " + Printable.line(disk)));
  }

  /** Adds a guest, unless it was added before. */
  public void addGuest(String name) {
    guests.add(Printable.line(name));
  }

  /** Adds the holders of {@code more} that are not in this collection yet. */
  public void addAll(HolderNames more) {
    guests.addAll(more.guests);
    more.others.stream().filter(one -> !others.contains(one)).toList().forEach(others::add);
  }

  /** Whether a guest with this name was added. */
  public boolean hasGuest(String name) {
    return guests.contains(Printable.line(name));
  }

  /** Returns a copy without the guests whose names pass a test. */
  public HolderNames withoutGuests(Predicate<String> test) {
    HolderNames rest = new HolderNames();
    rest.addAll(this);
    rest.guests.removeIf(test);
    return rest;
  }

  /** Whether no holder was added. */
  public boolean isEmpty() {
    return guests.isEmpty() && others.isEmpty();
  }

  /** Whether there is exactly one holder, so that a verb must be in the singular. */
  public boolean isSingular() {
    return guests.size() + others.size() == 1;
  }

  /** Lists the holders, e.g. {@code guests db2 and web1}. There must be at least one holder. */
  public String describe() {
    List<String> all = new ArrayList<>(guests);
    all.addAll(others);
    if (all.size() > MAX_NAMES) {
      int left = all.size() - MAX_NAMES + 1;
      all = new ArrayList<>(all.subList(0, MAX_NAMES - 1));
      all.add(left + " more");
    }
    String first = guests.isEmpty() ? "" : guests.size() == 1 ? "guest " : "guests ";
    String last = all.removeLast();
    return first + (all.isEmpty() ? last : String.join(", ", all) + " and " + last);
  }

  /** Lists the holders, followed by the verb that fits, e.g. {@code guests db2 and web1 run}. */
  public String describe(String ofOne, String ofSeveral) {
    return describe() + " " + (isSingular() ? ofOne : ofSeveral);
  }

  /** Returns the pronoun for the holders: "it" or "them". */
  public String pronoun() {
    return isSingular() ? "it" : "them";
  }
}
