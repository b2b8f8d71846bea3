// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.files;

import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.KillPath;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.holder.Restrictions;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.LockValue;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.engine.resource.ResourceSnapshot;
import dev.leasehold.engine.resource.ResourceState;
import dev.leasehold.lease.DeltaHold;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.Member;
import dev.leasehold.linux.FileCredentials;
import dev.leasehold.ondisk.Name;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.function.Supplier;

/**
 * The format of the journal. Each line gives the present state of one lockspace, holder or lease,
 * and is valid until a later line about the same object. Words are separated by spaces and escaped
 * as in a URL.
 */
public final class JournalText {
  private static final String FIRST = "leasehold-journal-3";

  private static final String LOCKSPACE = "lockspace";

  /**
   * The first word of a line that gives the expiry of the lockspace on the next line. It is written
   * if the leases do not simply expire eight io timeouts after the last renewal.
   */
  private static final String UNTIL = "until";

  private static final String SEEN = "seen";
  private static final String LEFT = "left";
  private static final String HOLDER = "holder";
  private static final String GONE = "gone";
  private static final String LEASE = "lease";
  private static final String FREE = "free";

  /** The most characters of a malformed line that a message shows. */
  private static final int MAX_SHOWN = 100;

  private JournalText() {}

  /**
   * What a journal says.
   *
   * @param bootId the boot of the host in which it was written
   * @param hostName the owner name in the daemon's delta leases
   * @param guards the watchdog of each lockspace, by its name
   * @param credentials the rights with which a lockspace was joined, if not the daemon's
   */
  public record Content(
      String bootId,
      Name hostName,
      Resumption left,
      Map<Name, ResetKind> guards,
      Map<Name, FileCredentials> credentials) {}

  // ---- writing ----

  /** A line of words. */
  static final class Line {
    private final StringBuilder text;

    Line(String kind) {
      text = new StringBuilder(kind);
    }

    Line raw(Object word) {
      text.append(' ').append(word);
      return this;
    }

    Line text(String word) {
      return raw(URLEncoder.encode(word, StandardCharsets.UTF_8).replace("%2F", "/"));
    }

    /** Appends a name byte by byte, since it may be in any character set. */
    Line name(Name name) {
      String bytes = new String(name.bytes(), 0, name.length(), StandardCharsets.ISO_8859_1);
      return raw(URLEncoder.encode(bytes, StandardCharsets.ISO_8859_1));
    }

    Line flag(boolean is) {
      return raw(is ? 1 : 0);
    }

    String end() {
      return text.append('\n').toString();
    }
  }

  /** The first line, which is repeated whenever another daemon continues the same journal. */
  public static String program(String bootId, ProcessId program, Name hostName) {
    return new Line(FIRST)
        .text(bootId)
        .raw(program.pid())
        .raw(program.startTicks())
        .name(hostName)
        .end();
  }

  /**
   * The lines of a lockspace and of the hosts that were seen in it.
   *
   * @param credentials the rights with which it was joined; empty for those of the daemon
   */
  public static String lockspace(
      Resumption.Joined space, ResetKind guard, Optional<FileCredentials> credentials) {
    Line line =
        new Line(LOCKSPACE)
            .name(space.spec().name())
            .raw(space.spec().hostId())
            .text(space.spec().path())
            .raw(space.spec().offset())
            .raw(space.options().ioTimeout())
            .raw(space.options().user())
            .raw(space.renewed().member().generation())
            .raw(space.renewed().timestamp())
            .raw(space.renewed().bootNanos())
            .flag(space.lost())
            .flag(space.used())
            .flag(space.usedByOrphans())
            .raw(guard);
    credentials.ifPresent(its -> {
      line.raw(its.uid()).raw(its.gid());
      its.groups().forEach(line::raw);
    });
    Line seen = new Line(SEEN).name(space.spec().name()).text(space.file());
    for (Resumption.Seen host : space.hosts()) {
      seen.raw(host.hostId())
          .raw(host.ownerId())
          .raw(host.generation())
          .raw(host.timestamp())
          .raw(host.bootNanos());
    }
    String until =
        space.validUntil().isPresent()
            ? new Line(UNTIL).raw(space.validUntil().getAsLong()).end()
            : "";
    return until + line.end() + seen.end();
  }

  /** Returns the line of a lockspace that was left. */
  public static String left(Name lockspace) {
    return new Line(LEFT).name(lockspace).end();
  }

  /** Returns the line of a holder. */
  public static String holder(HolderSnapshot holder) {
    Line line =
        new Line(HOLDER)
            .raw(holder.id().number())
            .raw(holder.process().pid())
            .raw(holder.process().startTicks())
            .raw(holder.lifetime())
            .text(holder.label().name())
            .flag(holder.label().guest())
            .raw(holder.label().guestUuid().map(UUID::toString).orElse(""))
            .flag(holder.restrictions().all())
            .flag(holder.restrictions().sigkill())
            .flag(holder.restrictions().sigterm())
            .text(holder.memo());
    if (holder.killPath().isPresent()) {
      KillPath program = holder.killPath().get();
      line.text(program.path()).text(program.arguments()).flag(program.appendPid());
      program.runner().forEach(line::text);
    }
    return line.end();
  }

  /** Returns the line of a holder that is gone. */
  public static String gone(HolderId holder) {
    return new Line(GONE).raw(holder.number()).end();
  }

  /** Returns the line of a lease that is held or requested. */
  public static String lease(LeaseSnapshot lease) {
    Line line =
        new Line(LEASE)
            .name(lease.where().id().lockspace())
            .name(lease.where().id().resource())
            .raw(lease.state())
            .raw(lease.mode())
            .raw(lease.member().hostId())
            .raw(lease.member().generation())
            .raw(lease.since().map(Instant::toEpochMilli).map(Object::toString).orElse(""))
            .text(lease.diskPath().orElse(""))
            .raw(lease.lvb().map(LockValue::hex).orElse(""))
            .flag(lease.lvb().map(LockValue::changed).orElse(false))
            .raw(lease.where().disks().size());
    lease.where().disks().forEach(disk -> line.text(disk.path()).raw(disk.offset()));
    for (LeaseSnapshot.Share share : lease.holders()) {
      line.raw(share.holder().number()).raw(share.pid()).raw(share.slot()).flag(share.persistent());
    }
    return line.end();
  }

  /** Returns the line of a lease that was released. */
  public static String free(ResourceId lease) {
    return new Line(FREE).name(lease.lockspace()).name(lease.resource()).end();
  }

  // ---- reading ----

  /** The words of a line, one after the other. */
  static final class Tokens {
    private final Deque<String> left;

    Tokens(String line) {
      left = new ArrayDeque<>(Arrays.asList(line.split(" ", -1)));
    }

    boolean more() {
      return !left.isEmpty();
    }

    String raw() {
      return left.removeFirst();
    }

    String text() {
      return URLDecoder.decode(raw(), StandardCharsets.UTF_8);
    }

    Name name() {
      String bytes = URLDecoder.decode(raw(), StandardCharsets.ISO_8859_1);
      return Name.ofBytes(bytes.getBytes(StandardCharsets.ISO_8859_1));
    }

    long number() {
      return Long.parseLong(raw());
    }

    int small() {
      return Integer.parseInt(raw());
    }

    boolean flag() {
      return raw().equals("1");
    }

    ProcessId process() {
      return new ProcessId(small(), number());
    }

    /** Reads all remaining items, each with {@code next}. */
    <T> List<T> rest(Supplier<T> next) {
      List<T> all = new ArrayList<>();
      while (more()) {
        all.add(next.get());
      }
      return all;
    }
  }

  /**
   * Parses a journal. An incomplete last line is ignored, because the action that it announces had
   * not begun.
   *
   * @throws IllegalArgumentException if the text is not a journal, or is malformed
   */
  public static Content decode(String text) {
    Reader reader = new Reader();
    List<String> lines = text.substring(0, text.lastIndexOf('\n') + 1).lines().toList();
    for (String line : lines) {
      try {
        reader.read(new Tokens(line));
      } catch (RuntimeException e) {
        throw new IllegalArgumentException(
            "a line is invalid: " + line.substring(0, Math.min(line.length(), MAX_SHOWN)), e);
      }
    }
    return reader.content();
  }

  private static final class Reader {
    private final Map<Name, Resumption.Joined> lockspaces = new LinkedHashMap<>();
    private final Map<Name, ResetKind> guards = new LinkedHashMap<>();
    private final Map<Name, FileCredentials> credentials = new LinkedHashMap<>();
    private final Map<HolderId, HolderSnapshot> holders = new LinkedHashMap<>();
    private final Map<ResourceId, LeaseSnapshot> leases = new LinkedHashMap<>();
    private Optional<ProcessId> program = Optional.empty();
    private OptionalLong pendingUntil = OptionalLong.empty();
    private String bootId = "";
    private Name hostName = Name.EMPTY;

    void read(Tokens tokens) {
      String kind = tokens.raw();
      if (program.isEmpty() && !kind.equals(FIRST)) {
        throw new IllegalArgumentException("a journal begins with " + FIRST);
      }
      OptionalLong until = pendingUntil;
      pendingUntil = OptionalLong.empty();
      switch (kind) {
        case UNTIL -> pendingUntil = OptionalLong.of(tokens.number());
        case FIRST -> {
          bootId = tokens.text();
          program = Optional.of(tokens.process());
          hostName = tokens.name();
        }
        case LOCKSPACE -> {
          Resumption.Joined space = lockspace(tokens).validUntil(until);
          lockspaces.put(space.spec().name(), space);
          guards.put(space.spec().name(), ResetKind.valueOf(tokens.raw()));
          credentials.remove(space.spec().name());
          if (tokens.more()) {
            FileCredentials its =
                new FileCredentials(tokens.small(), tokens.small(), tokens.rest(tokens::small));
            credentials.put(space.spec().name(), its);
          }
        }
        case SEEN -> lockspaces.computeIfPresent(tokens.name(), (_, space) -> seen(space, tokens));
        case LEFT -> lockspaces.remove(tokens.name());
        case HOLDER -> {
          HolderSnapshot holder = holder(tokens);
          holders.put(holder.id(), holder);
        }
        case GONE -> holders.remove(new HolderId(tokens.number()));
        case LEASE -> {
          LeaseSnapshot lease = lease(tokens);
          leases.put(lease.where().id(), lease);
        }
        case FREE -> leases.remove(new ResourceId(tokens.name(), tokens.name()));
        default -> throw new IllegalArgumentException("nobody writes " + kind);
      }
    }

    private static Resumption.Joined lockspace(Tokens tokens) {
      LockspaceSpec spec =
          new LockspaceSpec(tokens.name(), tokens.number(), tokens.text(), tokens.number());
      JoinOptions options =
          JoinOptions.DEFAULT.withIoTimeout(tokens.small()).withUser(tokens.small());
      Member member = new Member(spec.hostId(), tokens.number());
      DeltaHold renewed = new DeltaHold(member, tokens.number(), tokens.number());
      return new Resumption.Joined(
          spec, options, renewed, tokens.flag(), tokens.flag(), tokens.flag());
    }

    private static Resumption.Joined seen(Resumption.Joined space, Tokens tokens) {
      String file = tokens.text();
      List<Resumption.Seen> hosts = tokens.rest(() -> seen(tokens));
      return new Resumption.Joined(
          space.spec(),
          space.options(),
          space.renewed(),
          space.lost(),
          space.used(),
          space.usedByOrphans(),
          file,
          hosts,
          space.validUntil());
    }

    private static Resumption.Seen seen(Tokens tokens) {
      return new Resumption.Seen(
          tokens.number(), tokens.number(), tokens.number(), tokens.number(), tokens.number());
    }

    private static HolderSnapshot holder(Tokens tokens) {
      HolderId id = new HolderId(tokens.number());
      ProcessId process = tokens.process();
      Lifetime lifetime = Lifetime.valueOf(tokens.raw());
      HolderLabel label =
          new HolderLabel(tokens.text(), tokens.flag(), some(tokens.raw()).map(UUID::fromString));
      Restrictions restrictions = new Restrictions(tokens.flag(), tokens.flag(), tokens.flag());
      String memo = tokens.text();
      Optional<KillPath> killPath =
          tokens.more() ? Optional.of(killPath(tokens)) : Optional.empty();
      return new HolderSnapshot(
          id, process, lifetime, label, restrictions, killPath, false, false, 0, memo);
    }

    private static KillPath killPath(Tokens tokens) {
      return new KillPath(tokens.text(), tokens.text(), tokens.flag(), tokens.rest(tokens::text));
    }

    private static LeaseSnapshot lease(Tokens tokens) {
      ResourceId id = new ResourceId(tokens.name(), tokens.name());
      ResourceState state = ResourceState.valueOf(tokens.raw());
      HoldMode mode = HoldMode.valueOf(tokens.raw());
      Member member = new Member(tokens.number(), tokens.number());
      Optional<Instant> since = some(tokens.raw()).map(Long::parseLong).map(Instant::ofEpochMilli);
      Optional<String> disk = some(tokens.text());
      Optional<String> hex = some(tokens.raw());
      boolean changed = tokens.flag();
      Optional<LockValue> value = hex.map(digits -> new LockValue(digits, changed));
      List<DiskLocation> disks = new ArrayList<>();
      for (int i = tokens.small(); i > 0; i--) {
        disks.add(new DiskLocation(tokens.text(), tokens.number()));
      }
      ResourceLocation where = new ResourceLocation(id, disks);
      List<LeaseSnapshot.Share> shares = tokens.rest(() -> share(tokens));
      return new LeaseSnapshot(
          where, state, mode, member, Optional.empty(), since, disk, value, shares);
    }

    private static LeaseSnapshot.Share share(Tokens tokens) {
      return new LeaseSnapshot.Share(
          new HolderId(tokens.number()), tokens.small(), tokens.small(), tokens.flag());
    }

    private static Optional<String> some(String word) {
      return Optional.of(word).filter(text -> !text.isEmpty());
    }

    Content content() {
      Resumption left =
          new Resumption(
              program.orElseThrow(() -> new IllegalArgumentException("it is empty")),
              List.copyOf(lockspaces.values()),
              new ResourceSnapshot(List.copyOf(holders.values()), List.copyOf(leases.values())));
      return new Content(bootId, hostName, left, guards, credentials);
    }
  }
}
