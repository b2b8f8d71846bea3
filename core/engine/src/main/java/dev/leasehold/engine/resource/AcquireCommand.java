// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.resource;

import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.resource.LeaseAcquirer.Failed;
import dev.leasehold.engine.resource.ResourceTable.LocalDecision;
import dev.leasehold.engine.spi.MemberLockspace;
import dev.leasehold.lease.Clock;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.LeaseException;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalTime;
import java.time.format.DateTimeFormatter;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;

/**
 * The acquire command: all leases of a request or none (docs/spec/algorithms.md 5.4), retried until
 * the caller's time limit. Thread-safe; the leases of one attempt are acquired in parallel.
 */
record AcquireCommand(
    EngineContext context,
    LeaseFiles files,
    Releaser releaser,
    LeaseHolders holders,
    HolderNotes notes) {

  /** Runs the command. The caller has already begun a command for this holder. */
  AcquireResult run(HolderId id, AcquireRequest request) {
    Optional<HolderSnapshot> holder = context.holders().get(id);
    if (holder.isEmpty()) {
      return new AcquireResult.Refused(
          Refusal.of(ErrorCode.ESRCH.fault(id + " is not registered")));
    }
    Optional<Duration> maxWait = request.options().maxWait();
    long deadline =
        maxWait
            .map(limit -> context.clock().bootNanos() + limit.toNanos())
            .orElse(CommandWaits.NO_LIMIT);
    OptionalInt doubtful = OptionalInt.empty();
    while (true) {
      AcquireResult result = attempt(holder.get(), request, deadline, doubtful);
      if (!(result instanceof AcquireResult.Refused refused)
          || !awaitRetry(id, refused.refusal(), request, deadline)) {
        return result;
      }
      doubtful = refused.refusal().index();
    }
  }

  /** Decides whether to try a refused acquisition again, and if so, waits a moment first. */
  private boolean awaitRetry(
      HolderId holder, Refusal refusal, AcquireRequest request, long deadline) {
    if (request.options().maxWait().isEmpty()
        || !refusal.code().isInUse()
        || context.clock().bootNanos() >= deadline) {
      return false;
    }
    request.options().progress().waitingForHolder(refusal, deadline);
    try (CommandWaits.Wait wait = context.waits().begin(holder, List.of(), deadline)) {
      // Wait about a second, with jitter, so that waiters for one lease do not collide.
      return context.holders().isAlive(holder)
          && wait.sleep(Duration.ofMillis(500 + context.ports().random().nextInt(1000)));
    }
  }

  /**
   * Makes one attempt to acquire all leases.
   *
   * @param doubtful the index of the lease that was refused in the previous attempt. It is tried
   *     first, and the other leases only if it is acquired, so that they are not acquired and
   *     released again and again during a long wait
   */
  private AcquireResult attempt(
      HolderSnapshot holder, AcquireRequest request, long deadline, OptionalInt doubtful) {
    OptionalLong reset = context.ports().watchdog().resetComing();
    if (reset.isPresent()) {
      return new AcquireResult.Refused(Refusal.of(resetComing(reset.getAsLong())));
    }
    List<MemberLockspace> members = new ArrayList<>();
    for (LeaseRequest lease : request.leases()) {
      try {
        checkArguments(lease);
        members.add(context.directory().usable(lease.where().id().lockspace()));
      } catch (LeaseException e) {
        return new AcquireResult.Refused(Refusal.of(members.size(), lease, e));
      }
    }
    try (CommandWaits.Wait wait = context.waits().begin(holder.id(), members, deadline)) {
      Attempt attempt = new Attempt(holder, request, members, wait);
      AcquireResult result = attempt.run(doubtful);
      if (result instanceof AcquireResult.Granted) {
        request.options().label().ifPresent(l -> context.holders().relabel(holder.id(), l));
        attempt.newlyHeld().forEach(notes::refresh);
      }
      return result;
    }
  }

  private LeaseException resetComing(long monotonicSeconds) {
    Clock clock = context.clock();
    Instant at = clock.wallTime().plusSeconds(monotonicSeconds - clock.monotonicSeconds());
    return ErrorCode.EPERM.fault(
        "this host is reset by its watchdog at "
            + DateTimeFormatter.ofPattern("HH:mm:ss", Locale.ROOT)
                .format(at.atZone(context.config().zone()))
            + " at the latest, and nothing can stop that: start it on another host");
  }

  private static void checkArguments(LeaseRequest lease) throws LeaseException {
    ResourceLocation where = lease.where();
    LeaseFiles.checkDisks(where);
    boolean ownFile = where.disks().size() == 1 && where.disks().getFirst().offset() == 0;
    if (lease.create().isPresent() && !ownFile) {
      throw ErrorCode.EINVAL.fault(
          "resource " + where.id() + ": only a lease that is a file of its own can be created");
    }
  }

  /** One attempt to acquire all leases of the request. Used once, by one task. */
  private final class Attempt {
    private final HolderSnapshot holder;
    private final AcquireRequest request;
    private final List<MemberLockspace> members;
    private final CommandWaits.Wait wait;
    private final List<Part> parts = new ArrayList<>();

    /** One lease of the request, and the attempt's progress with it. */
    private static final class Part {
      private final int index;
      private final LeaseRequest lease;
      private final LocalDecision place;
      private volatile boolean acquired;
      private volatile Optional<Failed> failure = Optional.empty();

      Part(int index, LeaseRequest lease, LocalDecision place) {
        this.index = index;
        this.lease = lease;
        this.place = place;
      }

      /**
       * The resource to acquire on the disk; empty if this host has the lease already or refused
       * it.
       */
      Optional<Resource> fresh() {
        return place instanceof LocalDecision.Fresh(Token token)
            ? Optional.of(token.resource)
            : Optional.empty();
      }

      /** Whether the holder neither has this lease already nor adopts it. */
      boolean isNew() {
        return place instanceof LocalDecision.Fresh || place instanceof LocalDecision.Joined;
      }

      Optional<Token> token() {
        return place instanceof LocalDecision.Admitted admitted
            ? Optional.of(admitted.token())
            : Optional.empty();
      }

      Refusal refusal(ErrorCode code, String message, Optional<LeaseHolder> culprit) {
        return new Refusal(code, OptionalInt.of(index), Optional.of(lease), message, culprit);
      }
    }

    /**
     * @param members the lockspace of each lease of the request
     */
    Attempt(
        HolderSnapshot holder,
        AcquireRequest request,
        List<MemberLockspace> members,
        CommandWaits.Wait wait) {
      this.holder = holder;
      this.request = request;
      this.members = members;
      this.wait = wait;
    }

    AcquireResult run(OptionalInt doubtful) {
      boolean granted = false;
      try {
        placeAll();
        Optional<Refusal> refusal = unrecorded();
        if (refusal.isEmpty()) {
          acquireAll(doubtful);
          refusal = firstRefusal().or(this::grant).or(this::unrecorded);
        }
        if (refusal.isPresent()) {
          return new AcquireResult.Refused(refusal.get());
        }
        AcquireResult result =
            new AcquireResult.Granted(tokens().stream().map(Token::view).toList());
        granted = true;
        return result;
      } finally {
        // However the attempt ends, leases that were not granted must not stay held.
        if (!granted) {
          undo();
        }
      }
    }

    /**
     * Runs the checks that need no I/O, and stops at the first resource that is refused
     * (docs/spec/algorithms.md 5.4).
     */
    private void placeAll() {
      List<Resource> mine = new ArrayList<>();
      for (int i = 0; i < request.leases().size(); i++) {
        LeaseRequest lease = request.leases().get(i);
        LocalDecision place =
            context.table().place(lease, request.options(), holder, members.get(i), mine);
        Part part = new Part(i, lease, place);
        parts.add(part);
        part.fresh().ifPresent(mine::add);
        if (place instanceof LocalDecision.Refused) {
          // The other leases only affect which refusal is reported, so do not wait for them.
          wait.cancel(CommandWaits.Reason.OTHER_REFUSED);
          return;
        }
      }
    }

    /**
     * Writes the journal, and returns a refusal if that fails. The next daemon must know which
     * leases were being acquired and for whom, and which were granted.
     */
    private Optional<Refusal> unrecorded() {
      try {
        context.journal().write();
        return Optional.empty();
      } catch (LeaseException e) {
        return Optional.of(Refusal.of(e));
      }
    }

    private void acquireAll(OptionalInt doubtful) {
      boolean useful = true;
      if (doubtful.isPresent() && doubtful.getAsInt() < parts.size()) {
        Part first = parts.get(doubtful.getAsInt());
        if (first.fresh().isPresent()) {
          acquire(first, first.fresh().get());
          useful = first.acquired;
        }
      }
      List<Runnable> jobs = new ArrayList<>();
      for (Part part : parts) {
        boolean tried = part.acquired || part.failure.isPresent();
        Optional<Resource> resource = tried ? Optional.empty() : part.fresh();
        if (resource.isPresent() && useful) {
          jobs.add(() -> acquire(part, resource.get()));
        } else if (resource.isPresent()) {
          resource.get().abandon();
          releaser.settle(resource.get());
        }
      }
      context.tasks().runAll("acquire for " + holder.id(), jobs);
    }

    private void acquire(Part part, Resource resource) {
      Optional<Failed> failure =
          new LeaseAcquirer(
                  context, files, holders, releaser, resource, part.lease, request.options(), wait)
              .acquire();
      failure.ifPresent(_ -> wait.cancel(CommandWaits.Reason.OTHER_REFUSED));
      part.failure = failure;
      part.acquired = failure.isEmpty();
    }

    // ---- refusals ----

    /**
     * The first refusal in request order. A lease that was only cancelled because of another
     * refusal is reported last.
     */
    private Optional<Refusal> firstRefusal() {
      Optional<Refusal> isCancelled = Optional.empty();
      for (Part part : parts) {
        if (part.place instanceof LocalDecision.Refused refused) {
          return Optional.of(usedHere(part, refused));
        }
        Optional<Refusal> refusal = part.failure.map(failure -> notAcquired(part, failure));
        if (part.failure.filter(failure -> !failure.isCancelled()).isPresent()) {
          return refusal;
        }
        isCancelled = isCancelled.or(() -> refusal);
      }
      return isCancelled.or(this::unaccounted);
    }

    /**
     * Returns a refusal for a lease whose acquisition ended without a result: it is not held,
     * although it was not refused.
     */
    private Optional<Refusal> unaccounted() {
      String why = "internal error: its acquisition broke off; try again";
      return parts.stream()
          .filter(part -> part.fresh().isPresent() && !part.acquired)
          .findFirst()
          .map(part -> Refusal.of(part.index, part.lease, ErrorCode.ERROR.fault(why)));
    }

    private Refusal usedHere(Part part, LocalDecision.Refused refused) {
      Optional<LeaseHolder> culprit = refused.holder().map(holders::local);
      String reason = part.lease.described() + ": " + refused.detail();
      String message = culprit.map(c -> holders.sentence(part.lease, c)).orElse(reason);
      boolean addReason = culprit.isPresent() && refused.code() != ErrorCode.EEXIST;
      return part.refusal(
          refused.code(), addReason ? message + "; " + refused.detail() : message, culprit);
    }

    private Refusal notAcquired(Part part, Failed failed) {
      ErrorCode code = failed.why().code();
      String outlook = failed.freeAt().map(this::outlook).orElse("");
      String message =
          failed
              .culprit()
              .map(culprit -> holders.sentence(part.lease, culprit) + culprit.outlook(code))
              .orElseGet(() -> part.lease.described() + ": " + failed.why().detail());
      return part.refusal(code, message + outlook, failed.culprit());
    }

    private String outlook(Instant freeAt) {
      LocalTime time = LocalTime.ofInstant(freeAt, context.config().zone());
      return ("; it may keep its guests through a storage outage, so its leases are free at %tT."
              + " Try again then, or make sure that it is off and run \"leasehold fenced\"")
          .formatted(time);
    }

    // ---- granting and undoing ----

    /**
     * Grants the tokens first, so that recovery sees the holder, and then checks the lockspaces.
     * Only in this order does a valid lockspace prove that it was valid at the grant
     * (docs/spec/algorithms.md 5.4).
     */
    private Optional<Refusal> grant() {
      if (!context.table().grant(holder.id(), tokens())) {
        CommandWaits.Reason ended = CommandWaits.Reason.HOLDER_ENDED;
        return Optional.of(Refusal.of(ended.code.fault(ended.message)));
      }
      for (Part part : parts) {
        try {
          members.get(part.index).ensureValid();
          // A holder that asks again for its own lease keeps it, also on split storage.
          if (part.isNew()) {
            members.get(part.index).ensureNotSplit();
          }
        } catch (LeaseException e) {
          return Optional.of(Refusal.of(part.index, part.lease, e));
        }
      }
      return Optional.empty();
    }

    private List<Token> tokens() {
      return parts.stream().flatMap(part -> part.token().stream()).toList();
    }

    /** Releases the leases that this attempt has acquired, and no others. */
    private void undo() {
      List<Resource> toRelease = new ArrayList<>();
      for (Part part : parts) {
        switch (part.place) {
          case LocalDecision.Fresh(Token token) -> drop(token, toRelease);
          case LocalDecision.Joined(Token token) -> drop(token, toRelease);
          case LocalDecision.Adopted(Token token) -> context.table().unadopt(token);
          case LocalDecision.AlreadyHeld _, LocalDecision.Refused _ -> {}
        }
      }
      releaser.nowAll(toRelease, Optional.empty());
    }

    private void drop(Token token, List<Resource> toRelease) {
      if (context.table().drop(token, false, Optional.empty()) == Resource.Outcome.TO_RELEASE) {
        toRelease.add(token.resource);
      }
    }

    /** The resources whose holder note is to be written after a success. */
    private List<Resource> newlyHeld() {
      return parts.stream()
          .filter(part ->
              part.place instanceof LocalDecision.Fresh
                  || part.place instanceof LocalDecision.Adopted)
          .flatMap(part -> part.token().stream())
          .map(token -> token.resource)
          .toList();
    }
  }
}
