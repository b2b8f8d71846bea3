// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.failover;

import dev.leasehold.ha.record.Reply;
import dev.leasehold.ha.record.Request;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * Writes requests as the commands do. A command only writes its request and reads the reply, so
 * these behave like commands that are killed right afterwards.
 */
final class SimCommands {
  private final World world;
  private final List<Request> made = new ArrayList<>();

  SimCommands(World world) {
    this.world = world;
  }

  /** Asks the daemon of a host, unless that host has never made an offer. */
  Optional<Request> ask(
      FailoverHost host,
      Request.Kind kind,
      UUID subject,
      Optional<String> target,
      Set<Request.Flag> flags) {
    Optional<Request.Addressee> addressee =
        world.records().run(store -> store.offerOf(host.toString())).map(Request.Addressee::of);
    Optional<Request> request =
        addressee.map(
            it -> new Request(new UUID(2, made.size()), it, kind, subject, target, flags));
    if (kind == Request.Kind.STOP) {
      world.guest(subject).isAskedToStop(host);
    }
    request.ifPresent(made::add);
    request.ifPresent(it -> world.guests().forEach(guest -> guest.wishes().isAsked(it)));
    request.ifPresent(this::submit);
    return request;
  }

  private FailoverHost hostOf(Request request) {
    return world.hosts().stream()
        .filter(it -> it.machine().equals(request.addressee().machine()))
        .findFirst()
        .orElseThrow();
  }

  private void submit(Request request) {
    var _ =
        world
            .records()
            .run(store -> {
              store.requests().submit(request);
              return true;
            });
  }

  /** Marks a host as drained, and asks it to move its guests. */
  Optional<Request> drain(FailoverHost host, Optional<String> target, Set<Request.Flag> flags) {
    if (!flags.contains(Request.Flag.DRY_RUN)) {
      world.records().change(host.machine(), it -> it.withDrained(true));
    }
    return ask(host, Request.Kind.DRAIN, Request.ALL_GUESTS, target, flags);
  }

  /** Cancels the last request, as a Ctrl-C does. */
  void cancelLast() {
    Request last = made.getLast();
    var _ = ask(hostOf(last), Request.Kind.CANCEL, last.id(), Optional.empty(), Set.of());
  }

  /** Puts the files of all requests back, as somebody can who has kept a copy of the share. */
  void replayAll() {
    made.forEach(this::submit);
  }

  /** Returns the daemon's last reply to a request. */
  Optional<Reply> replyTo(Request request) {
    return world.records().run(store -> store.requests().replyTo(request));
  }

  /** Whether a host may be working on a request of this kind for a guest. */
  boolean isOpen(Request.Kind kind, Vm guest, FailoverHost host) {
    return made.stream()
        .filter(it -> it.kind() == kind && it.subject().equals(guest.uuid()))
        .filter(it -> it.addressee().machine().equals(host.machine()))
        .anyMatch(it -> host.daemon().filter(daemon -> daemon.isWorkingOn(it)).isPresent());
  }

  /** Returns the requests that a daemon may still act on. */
  Stream<Request> unanswered() {
    return made.stream().filter(it -> replyTo(it).filter(Reply::isFinal).isEmpty());
  }

  /** Whether a person has ever named a host as the target of a move off another one. */
  boolean hasNamed(FailoverHost target, FailoverHost source) {
    return made.stream()
        .anyMatch(it ->
            it.target().equals(Optional.of(target.toString()))
                && it.addressee().machine().equals(source.machine()));
  }

  /** Lists what requests have left in the store and on the hosts that are up. */
  List<String> leftovers() {
    Stream<String> local =
        world.hosts().stream()
            .flatMap(it -> it.daemon().stream())
            .flatMap(it -> it.jobs().names("").stream());
    return Stream.concat(world.records().names().stream(), local)
        .filter(it -> it.matches("(request|replies|job|checkpoints)-.*"))
        .map(it -> it.substring(0, it.indexOf('-')))
        .toList();
  }

  List<Request> made() {
    return made;
  }
}
