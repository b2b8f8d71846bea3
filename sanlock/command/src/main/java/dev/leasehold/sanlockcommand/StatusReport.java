// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlockcommand;

import dev.leasehold.ondisk.SafeText;
import dev.leasehold.sanlock.wire.ResourceText;
import dev.leasehold.sanlock.wire.WireCommand;
import dev.leasehold.sanlock.wire.WireMessage;
import dev.leasehold.sanlock.wire.WireResource;
import dev.leasehold.sanlock.wire.WireState;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;

/** {@code sanlock client status} (docs/spec/wire.md 7.3). */
record StatusReport(Line line, SafeOutput out, Caller caller) {
  private static final int MAX_SORTED = 1024;
  private static final int MAX_PRINTED = 4400;

  int print() {
    WireMessage reply = caller.ask(WireCommand.STATUS, 0);
    List<WireState> states = reply.all(WireState.class);
    switch (line.text('o').orElse("")) {
      case "p" -> sorted(states, true);
      case "s" -> sorted(states, false);
      default -> states.forEach(this::print);
    }
    return reply.result();
  }

  private void sorted(List<WireState> all, boolean byProcess) {
    if (all.size() > MAX_SORTED) {
      out.println("cannot sort over " + MAX_SORTED);
      return;
    }
    List<WireState> left = new ArrayList<>(all);
    take(left, state -> state.type() == WireState.DAEMON);
    take(left, state -> state.type() == WireState.CLIENT && state.data32() == -1);
    take(left, state -> state.type() == (byProcess ? WireState.LOCKSPACE : WireState.CLIENT));
    for (WireState head : List.copyOf(left)) {
      if (head.type() == (byProcess ? WireState.CLIENT : WireState.LOCKSPACE)) {
        take(left, head::equals);
        take(left, state -> state.type() == WireState.RESOURCE && isOf(state, head));
      }
    }
    if (!left.isEmpty()) {
      out.println("-");
      left.forEach(this::print);
    }
  }

  private void take(List<WireState> left, Predicate<WireState> which) {
    left.stream().filter(which).forEach(this::print);
    left.removeIf(which);
  }

  /**
   * Whether a resource belongs to {@code head}, which is the record of a client or of a lockspace.
   */
  private static boolean isOf(WireState resource, WireState head) {
    return head.type() == WireState.CLIENT
        ? resource.data32() == head.data32()
        : resource.resource().filter(r -> r.lockspace().sameName(head.name())).isPresent();
  }

  private void print(WireState state) {
    switch (state.type()) {
      case WireState.DAEMON -> out.println("daemon " + state.name());
      case WireState.CLIENT -> out.println("p " + state.data32() + " " + state.name());
      case WireState.LOCKSPACE ->
          state.lockspace().ifPresent(ls -> out.println("s " + ls.text(true) + suffix(state)));
      case WireState.RESOURCE ->
          state.resource().ifPresent(resource -> out.println(text(state, resource)));
      default -> {}
    }
    if (line.debug()) {
      printProperties(state, out);
    }
  }

  private static String text(WireState state, WireResource resource) {
    String text = ResourceText.print(resource.withLver(state.data64()));
    return SafeText.size(text) <= MAX_PRINTED
        ? "r " + text + " p " + state.data32() + suffix(state)
        : "r " + resource.lockspace() + ":" + resource.name() + " p " + state.data32();
  }

  private static String suffix(WireState state) {
    return switch (state.property("list")) {
      case "add" -> " ADD";
      case "rem" -> " REM";
      case "orphan" -> " ORPHAN";
      default -> "";
    };
  }

  /** Prints the words of a state's text, one on each line. */
  static void printProperties(WireState state, PrintStream out) {
    for (String word : state.text().toString().split(" ", -1)) {
      out.println("    " + word);
    }
  }
}
