// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console;

import dev.leasehold.console.hostdaemon.DaemonHeld;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

/** Guests and other processes, as a sentence names them. */
public final class HolderNames {
  private static final int MOST = 5;

  private final Set<String> guests = new TreeSet<>();
  private final List<String> others = new ArrayList<>();

  /** Nobody yet. */
  public HolderNames() {}

  /** All of them. */
  public static HolderNames of(List<HolderSnapshot> holders) {
    HolderNames all = new HolderNames();
    holders.forEach(holder -> all.add(holder.process().pid(), holder.label()));
    return all;
  }

  /** As sanlock's daemon knows them. */
  public static HolderNames ofDaemon(List<DaemonHeld> held) {
    Map<Integer, String> names = new LinkedHashMap<>();
    held.stream().filter(one -> one.pid() != 0).forEach(one -> names.put(one.pid(), one.process()));
    HolderNames all = new HolderNames();
    names.forEach((pid, name) -> all.add(pid, HolderLabel.command(name)));
    return all;
  }

  /** Adds a guest by its name, anybody else by his process. */
  public void add(int pid, HolderLabel label) {
    if (label.guest() && !label.name().isEmpty()) {
      addGuest(label.name());
    } else {
      String name = label.name().isEmpty() ? program(pid) : label.name();
      others.add(Printable.line("process " + pid + (name.isEmpty() ? "" : " (" + name + ")")));
    }
  }

  /** What a process of this host runs, without its directory; empty if that is not known. */
  public static String program(int pid) {
    return ProcessHandle.of(pid)
        .flatMap(process -> process.info().command())
        .map(command -> command.substring(command.lastIndexOf('/') + 1))
        .orElse("");
  }

  /** Adds somebody by what he says of himself; if that is nothing, by his disk. */
  public void add(int pid, Optional<HolderLabel> label, String disk) {
    label.ifPresentOrElse(
        known -> add(pid, known), () -> others.add("the holder of " + Printable.line(disk)));
  }

  /** Adds a guest, once. */
  public void addGuest(String name) {
    guests.add(Printable.line(name));
  }

  /** Adds those that it has not. */
  public void addAll(HolderNames more) {
    guests.addAll(more.guests);
    more.others.stream().filter(one -> !others.contains(one)).toList().forEach(others::add);
  }

  /** Whether it is nobody. */
  public boolean isEmpty() {
    return guests.isEmpty() && others.isEmpty();
  }

  /** Whether a verb in the singular follows. */
  public boolean isOne() {
    return guests.size() + others.size() == 1;
  }

  /** For example {@code guests db2 and web1}. */
  public String words() {
    List<String> all = new ArrayList<>(guests);
    all.addAll(others);
    if (all.size() > MOST) {
      int left = all.size() - MOST + 1;
      all = new ArrayList<>(all.subList(0, MOST - 1));
      all.add(left + " more");
    }
    String first = guests.isEmpty() ? "" : guests.size() == 1 ? "guest " : "guests ";
    String last = all.removeLast();
    return first + (all.isEmpty() ? last : String.join(", ", all) + " and " + last);
  }

  /** The same with the verb that fits, e.g. {@code guests db2 and web1 run}. */
  public String words(String ofOne, String ofSeveral) {
    return words() + " " + (isOne() ? ofOne : ofSeveral);
  }

  /** The pronoun. */
  public String them() {
    return isOne() ? "it" : "them";
  }
}
