// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.control;

import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.ha.ports.Ports;
import dev.leasehold.ha.record.Reply;
import dev.leasehold.ha.record.Request;
import dev.leasehold.ha.record.RequestOutcome.Code;
import dev.leasehold.ha.record.Requests;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/**
 * Takes the {@link Request}s that are addressed to this host into the {@link OrderBook}, and
 * publishes the replies (docs/decisions/0119-a-command-writes-a-request.md).
 *
 * <p>A request is carried out at most once. It is valid only for one generation of this host and
 * for some minutes, and its id is saved on this host before any work begins. One task at a time
 * calls {@link #serve}, which blocks on storage.
 */
final class RequestDesk {

  /** After this long, any host removes a request that its addressee has not taken. */
  private static final Duration ORPHANED = Duration.ofDays(1);

  /** The least pause between two replies that differ only in their progress. */
  private static final Duration PROGRESS_INTERVAL = Duration.ofSeconds(2);

  /** How many ids are kept, so that a clock which is set back makes no request valid again. */
  private static final int MAX_TAKEN = 1000;

  private static final String TAKEN = "taken";
  private static final RecordKind TAKEN_KIND = new RecordKind(TAKEN, 1);

  private final Ports ports;
  private final OrderBook book;
  private final List<UUID> taken = new ArrayList<>();
  private List<Reply> published = List.of();
  private long publishedAt;
  private boolean hasServed;

  RequestDesk(Ports ports, OrderBook book) {
    this.ports = ports;
    this.book = book;
  }

  /** Takes over the requests of the previous daemon. */
  void restore() throws IOException {
    Optional<Fields> ids = ports.requesting().jobs().read(TAKEN, TAKEN_KIND);
    if (ids.isPresent()) {
      taken.addAll(ids.get().all("id", UUID::fromString));
    }
    book.restore();
  }

  /**
   * Takes new requests, and publishes the replies that have changed.
   *
   * @param mayHaveNews whether the requests are to be listed
   */
  void serve(boolean mayHaveNews) throws IOException {
    List<UUID> obsolete = mayHaveNews ? takeNew() : List.of();
    publish();
    // Requests are removed last, because on a lease device that may wait for the device's guard.
    for (UUID request : obsolete) {
      ports.requesting().requests().remove(request);
    }
  }

  /** Takes the new requests to this host, and returns the requests whose files are obsolete. */
  private List<UUID> takeNew() throws IOException {
    List<UUID> obsolete = new ArrayList<>();
    Instant now = ports.now();
    List<Request> pending = new ArrayList<>(ports.requesting().requests().pending());
    // Nothing says in which order these requests were written. A cancellation goes first, so that
    // the request which it names is not begun at all, and a stop goes last, so that it wins.
    pending.sort(
        Comparator.comparing((Request it) -> it.kind() != Request.Kind.CANCEL)
            .thenComparing(it -> it.kind() == Request.Kind.STOP)
            .thenComparing(it -> it.has(Request.Flag.FORCE)));
    for (Request request : pending) {
      boolean isOwn = request.addressee().machine().equals(ports.machine());
      // A flood of old requests can push an id out of the list, but a job outlasts its request.
      if (isOwn && !taken.contains(request.id()) && !book.knows(request.id())) {
        take(request);
      }
      if (isOwn || request.addressee().until().plus(ORPHANED).isBefore(now)) {
        obsolete.add(request.id());
      }
    }
    return obsolete;
  }

  private void take(Request request) {
    try {
      remember(request.id());
      if (!request.addressee().isValid(ports.cluster().member(), ports.now())) {
        book.answer(request, Code.EXPIRED.of(ports.hostName()));
      } else if (request.kind() != Request.Kind.CANCEL) {
        book.take(request);
      } else {
        // A request that arrives after its cancellation is not begun.
        remember(request.subject());
        book.cancel(request);
      }
    } catch (IOException e) {
      book.answer(request, Code.FAULT.of(ports.hostName(), Reason.of(e)));
    }
  }

  private void remember(UUID request) throws IOException {
    taken.add(request);
    if (taken.size() > MAX_TAKEN) {
      taken.removeFirst();
    }
    ports.requesting().jobs().replace(TAKEN, TAKEN_KIND.encode(new Fields().putAll("id", taken)));
  }

  private void publish() throws IOException {
    List<Reply> replies = book.replies();
    boolean isProgressDue = ports.nanos() - publishedAt >= PROGRESS_INTERVAL.toNanos();
    boolean hasChanged =
        isProgressDue
            ? !replies.equals(published)
            : !withoutProgress(replies).equals(withoutProgress(published));
    Requests requests = ports.requesting().requests();
    boolean hasRepliesOfEarlierBoot = !hasServed && requests.hasReplies(ports.machine());
    hasServed = true;
    if (hasChanged || hasRepliesOfEarlierBoot) {
      requests.publish(ports.machine(), replies);
      published = replies;
      publishedAt = ports.nanos();
    }
  }

  private static List<Reply> withoutProgress(List<Reply> replies) {
    return replies.stream()
        .map(it -> new Reply(it.request(), it.outcomes(), "", it.isFinal()))
        .toList();
  }
}
