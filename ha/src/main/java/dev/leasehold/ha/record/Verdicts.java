// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * What one host has found when it checked the guests of the cluster against itself. It publishes
 * this in its offer. For a guest of another host, an obstacle is why this host cannot start it. For
 * a guest of its own, an obstacle is why no other host could start it after this host has died.
 *
 * <p>A verdict holds for one version of a guest's record, which a fingerprint of six bytes names.
 * So a guest that has changed counts as unchecked, and 2,000 guests take 16 KiB. Immutable.
 */
public final class Verdicts {
  /** The verdicts of a host that has checked no guest. */
  public static final Verdicts NONE = of(List.of());

  private static final int FINGERPRINT_BYTES = 6;

  /** The most different obstacles that an offer spells out, so that it stays small. */
  private static final int MAX_OBSTACLES = 100;

  private static final int MAX_TEXT_LENGTH = 500;

  private static final FailoverObstacle UNLISTED_OBSTACLE =
      new FailoverObstacle(
          "it has one of more than %d different obstacles".formatted(MAX_OBSTACLES),
          "remove the obstacles of the other guests first");

  /**
   * The result of checking one guest.
   *
   * @param fingerprint see {@link #fingerprintOf}
   * @param hugePages what the guest takes; only its own host publishes this
   * @param ejects whether this host would start the guest without one of its CDs
   * @param deadLink a bridge or an interface that the guest uses, and that has no carrier on this
   *     host
   * @param isArriving whether the guest is migrating to this host, whose offer therefore lacks the
   *     memory of that guest already
   * @param liveObstacle why the guest's present run cannot migrate to this host
   * @param hostOnlyNetworks the guest's networks that end at this host; only its own host publishes
   *     them
   */
  public record StartVerdict(
      long fingerprint,
      Optional<FailoverObstacle> obstacle,
      Optional<HugePages> hugePages,
      boolean ejects,
      Optional<String> deadLink,
      boolean isArriving,
      Optional<FailoverObstacle> liveObstacle,
      List<String> hostOnlyNetworks) {

    /** Creates a verdict that has nothing against a migration in particular. */
    public StartVerdict(
        long fingerprint,
        Optional<FailoverObstacle> obstacle,
        Optional<HugePages> hugePages,
        boolean ejects,
        Optional<String> deadLink,
        boolean isArriving) {
      this(
          fingerprint,
          obstacle,
          hugePages,
          ejects,
          deadLink,
          isArriving,
          Optional.empty(),
          List.of());
    }

    /** Returns this verdict with another value of {@link #liveObstacle}. */
    public StartVerdict withLiveObstacle(Optional<FailoverObstacle> found) {
      return new StartVerdict(
          fingerprint, obstacle, hugePages, ejects, deadLink, isArriving, found, hostOnlyNetworks);
    }

    /** Returns the verdict on a guest that has no huge pages. */
    public static StartVerdict on(GuestRecord guest, Optional<FailoverObstacle> obstacle) {
      return new StartVerdict(
          fingerprintOf(guest), obstacle, Optional.empty(), false, Optional.empty(), false);
    }

    /** Returns the verdict on a guest that is migrating to this host, and so can run here. */
    public static StartVerdict arriving(GuestRecord guest) {
      return new StartVerdict(
          fingerprintOf(guest), Optional.empty(), Optional.empty(), false, Optional.empty(), true);
    }

    /** Returns this verdict with another value of {@link #ejects}. */
    public StartVerdict ejecting(boolean ejects) {
      return new StartVerdict(
          fingerprint,
          obstacle,
          hugePages,
          ejects,
          deadLink,
          isArriving,
          liveObstacle,
          hostOnlyNetworks);
    }

    /** Returns this verdict with another value of {@link #deadLink}. */
    public StartVerdict withDeadLink(Optional<String> link) {
      return new StartVerdict(
          fingerprint,
          obstacle,
          hugePages,
          ejects,
          link,
          isArriving,
          liveObstacle,
          hostOnlyNetworks);
    }

    /** Returns this verdict with another value of {@link #hostOnlyNetworks}. */
    public StartVerdict withHostOnlyNetworks(List<String> names) {
      return new StartVerdict(
          fingerprint, obstacle, hugePages, ejects, deadLink, isArriving, liveObstacle, names);
    }
  }

  /** The fingerprints of all checked guests, sorted. */
  private final long[] checked;

  private final Map<Long, FailoverObstacle> obstacles;
  private final Map<Long, FailoverObstacle> liveObstacles;
  private final Map<Long, HugePages> hugePages;
  private final Map<Long, String> deadLinks;
  private final Map<Long, List<String>> hostOnlyNetworks;

  /** The fingerprints of the guests that would lose a CD, sorted. */
  private final long[] ejecting;

  /** The fingerprints of the guests that are migrating to the host, sorted. */
  private final long[] arriving;

  private final Optional<HostCpu> cpu;

  private Verdicts(
      long[] checked,
      Map<Long, FailoverObstacle> obstacles,
      Map<Long, FailoverObstacle> liveObstacles,
      Map<Long, HugePages> hugePages,
      Map<Long, String> deadLinks,
      Map<Long, List<String>> hostOnlyNetworks,
      long[] ejecting,
      long[] arriving,
      Optional<HostCpu> cpu) {
    this.checked = checked;
    this.obstacles = obstacles;
    this.liveObstacles = liveObstacles;
    this.hugePages = hugePages;
    this.deadLinks = deadLinks;
    this.hostOnlyNetworks = hostOnlyNetworks;
    this.ejecting = ejecting;
    this.arriving = arriving;
    this.cpu = cpu;
    Arrays.sort(checked);
    Arrays.sort(ejecting);
    Arrays.sort(arriving);
  }

  /** Collects the verdicts on single guests. */
  public static Verdicts of(Collection<StartVerdict> all) {
    Map<Long, FailoverObstacle> obstacles = new LinkedHashMap<>();
    Map<Long, FailoverObstacle> liveObstacles = new LinkedHashMap<>();
    Map<Long, HugePages> hugePages = new LinkedHashMap<>();
    Map<Long, String> deadLinks = new LinkedHashMap<>();
    for (StartVerdict verdict : all) {
      verdict.deadLink().ifPresent(link -> deadLinks.put(verdict.fingerprint(), link));
      verdict.obstacle().ifPresent(obstacle -> obstacles.put(verdict.fingerprint(), obstacle));
      verdict.liveObstacle().ifPresent(it -> liveObstacles.put(verdict.fingerprint(), it));
      verdict.hugePages().ifPresent(pages -> hugePages.put(verdict.fingerprint(), pages));
    }
    return new Verdicts(
        all.stream().mapToLong(StartVerdict::fingerprint).toArray(),
        obstacles,
        liveObstacles,
        hugePages,
        deadLinks,
        all.stream()
            .filter(it -> !it.hostOnlyNetworks().isEmpty())
            .collect(
                Collectors.toMap(
                    StartVerdict::fingerprint,
                    StartVerdict::hostOnlyNetworks,
                    (first, _) -> first)),
        all.stream().filter(StartVerdict::ejects).mapToLong(StartVerdict::fingerprint).toArray(),
        all.stream()
            .filter(StartVerdict::isArriving)
            .mapToLong(StartVerdict::fingerprint)
            .toArray(),
        Optional.empty());
  }

  /** Returns these verdicts with another value of {@link #cpu}. */
  public Verdicts withCpu(Optional<HostCpu> found) {
    return new Verdicts(
        checked.clone(),
        obstacles,
        liveObstacles,
        hugePages,
        deadLinks,
        hostOnlyNetworks,
        ejecting.clone(),
        arriving.clone(),
        found);
  }

  /** Returns the host's processor; empty if the host cannot describe it. */
  public Optional<HostCpu> cpu() {
    return cpu;
  }

  /**
   * Returns a hash of a guest's UUID, host, process and definitions. The value stays the same when
   * the guest is lost, and when a host tries to start it.
   */
  public static long fingerprintOf(GuestRecord guest) {
    long mixed = 0;
    for (long part :
        new long[] {
          guest.uuid().getMostSignificantBits(),
          guest.uuid().getLeastSignificantBits(),
          guest.guest().digest(),
          guest.run().machine().hashCode(),
          guest.run().pid()
        }) {
      mixed = (Long.rotateLeft(mixed, Integer.SIZE) ^ part) * 0x9E3779B97F4A7C15L;
    }
    return mixed >>> (Long.SIZE - FINGERPRINT_BYTES * Byte.SIZE);
  }

  /** Whether the host has checked the guest as it is now. */
  public boolean hasChecked(GuestRecord guest) {
    return Arrays.binarySearch(checked, fingerprintOf(guest)) >= 0;
  }

  /** Returns the veto that the host has found; empty if it found none, or has not checked. */
  public Optional<FailoverObstacle> obstacle(GuestRecord guest) {
    return Optional.ofNullable(obstacles.get(fingerprintOf(guest))).filter(it -> !it.isDoubt());
  }

  /** Says why the host's libvirt may refuse a guest against which the host has no veto. */
  public Optional<FailoverObstacle> doubt(GuestRecord guest) {
    return obstacles.isEmpty()
        ? Optional.empty()
        : Optional.ofNullable(obstacles.get(fingerprintOf(guest)))
            .filter(FailoverObstacle::isDoubt);
  }

  /** Says why the guest cannot migrate to the host, even if it could start there. */
  public Optional<FailoverObstacle> liveObstacle(GuestRecord guest) {
    return Optional.ofNullable(liveObstacles.get(fingerprintOf(guest)));
  }

  /** Whether the host would start the guest without one of its CDs. */
  public boolean ejects(GuestRecord guest) {
    return Arrays.binarySearch(ejecting, fingerprintOf(guest)) >= 0;
  }

  /** Whether the guest is migrating to the host, where it has its memory already. */
  public boolean isArriving(GuestRecord guest) {
    return arriving.length > 0 && Arrays.binarySearch(arriving, fingerprintOf(guest)) >= 0;
  }

  /** Names a bridge or an interface of the guest that has no carrier on this host. */
  public Optional<String> deadLink(GuestRecord guest) {
    return deadLinks.isEmpty()
        ? Optional.empty()
        : Optional.ofNullable(deadLinks.get(fingerprintOf(guest)));
  }

  /** Names the {@linkplain #deadLink dead links} of all guests, sorted. */
  public List<String> deadLinks() {
    return deadLinks.values().stream().distinct().sorted().toList();
  }

  /** Names the networks of a guest of this host that end at this host. */
  public List<String> hostOnlyNetworks(GuestRecord guest) {
    return hostOnlyNetworks.getOrDefault(fingerprintOf(guest), List.of());
  }

  /** Returns the huge pages that a guest of this host takes. */
  public Optional<HugePages> hugePages(GuestRecord guest) {
    return Optional.ofNullable(hugePages.get(fingerprintOf(guest)));
  }

  private static List<Fields> itemsOf(Map<Long, FailoverObstacle> obstacles) {
    Map<FailoverObstacle, List<Long>> guests = new LinkedHashMap<>();
    obstacles.forEach((guest, obstacle) -> {
      boolean isWorded = guests.containsKey(obstacle) || guests.size() < MAX_OBSTACLES;
      FailoverObstacle unlisted =
          obstacle.isDoubt() ? UNLISTED_OBSTACLE.asDoubt() : UNLISTED_OBSTACLE;
      guests.computeIfAbsent(isWorded ? obstacle : unlisted, _ -> new ArrayList<>()).add(guest);
    });
    List<Fields> found = new ArrayList<>();
    guests.forEach((obstacle, all) ->
        found.add(
            new Fields()
                .put("cause", shortened(obstacle.cause()))
                .put("remedy", shortened(obstacle.remedy()))
                .putAll("doubt", obstacle.isDoubt() ? List.of(true) : List.of())
                .put("guests", encode(all.stream().mapToLong(Long::longValue).toArray()))));
    return found;
  }

  /** Adds these verdicts to the fields of an offer. */
  public void putInto(Fields offer) {
    List<Fields> takers = new ArrayList<>();
    hugePages.forEach(
        (guest, pages) -> takers.add(new Fields().put("guest", guest).put("pages", pages.text())));
    List<Fields> confined = new ArrayList<>();
    hostOnlyNetworks.forEach(
        (guest, names) -> confined.add(new Fields().put("guest", guest).putAll("network", names)));
    offer
        .putItems("host_only", confined)
        .put("checked", encode(checked))
        .put("ejecting", encode(ejecting))
        .putItems("obstacle", itemsOf(obstacles))
        .putItems("live_obstacle", itemsOf(liveObstacles))
        .putItems("takes", takers)
        .putItems("no_carrier", deadLinks().stream().map(this::guestsOn).toList());
    cpu.ifPresent(it -> it.putInto(offer));
    if (arriving.length > 0) {
      offer.put("arriving", encode(arriving));
    }
  }

  private Fields guestsOn(String link) {
    long[] guests =
        deadLinks.entrySet().stream()
            .filter(it -> it.getValue().equals(link))
            .mapToLong(Map.Entry::getKey)
            .toArray();
    return new Fields().put("link", link).put("guests", encode(guests));
  }

  private static String shortened(String text) {
    return text.length() <= MAX_TEXT_LENGTH ? text : text.substring(0, MAX_TEXT_LENGTH) + "...";
  }

  private static Map<Long, FailoverObstacle> obstaclesIn(Fields offer, String key)
      throws DamagedRecordException {
    Map<Long, FailoverObstacle> obstacles = new HashMap<>();
    for (Fields item : offer.items(key)) {
      boolean isDoubt = item.all("doubt").contains("true");
      FailoverObstacle obstacle =
          new FailoverObstacle(item.text("cause"), item.text("remedy"), isDoubt);
      for (long guest : item.get("guests", Verdicts::decode)) {
        obstacles.put(guest, obstacle);
      }
    }
    return obstacles;
  }

  /** Reads the verdicts of an offer. It may have none. */
  public static Verdicts in(Fields offer) throws DamagedRecordException {
    Map<Long, HugePages> hugePages = new HashMap<>();
    for (Fields item : offer.items("takes")) {
      hugePages.put(item.get("guest", Long::parseLong), item.get("pages", HugePages::parse));
    }
    Map<Long, String> deadLinks = new HashMap<>();
    for (Fields item : offer.items("no_carrier")) {
      for (long guest : item.get("guests", Verdicts::decode)) {
        deadLinks.put(guest, item.text("link"));
      }
    }
    Map<Long, List<String>> hostOnlyNetworks = new HashMap<>();
    for (Fields item : offer.items("host_only")) {
      hostOnlyNetworks.put(item.get("guest", Long::parseLong), item.all("network"));
    }
    return new Verdicts(
        offer.find("checked", Verdicts::decode).orElse(new long[0]),
        obstaclesIn(offer, "obstacle"),
        obstaclesIn(offer, "live_obstacle"),
        hugePages,
        deadLinks,
        hostOnlyNetworks,
        offer.find("ejecting", Verdicts::decode).orElse(new long[0]),
        offer.find("arriving", Verdicts::decode).orElse(new long[0]),
        HostCpu.in(offer));
  }

  private static String encode(long[] fingerprints) {
    ByteBuffer bytes = ByteBuffer.allocate(fingerprints.length * FINGERPRINT_BYTES);
    for (long fingerprint : fingerprints) {
      bytes.putShort((short) (fingerprint >>> Integer.SIZE)).putInt((int) fingerprint);
    }
    return Base64.getEncoder().encodeToString(bytes.array());
  }

  private static long[] decode(String text) {
    ByteBuffer bytes = ByteBuffer.wrap(Base64.getDecoder().decode(text));
    long[] fingerprints = new long[bytes.remaining() / FINGERPRINT_BYTES];
    for (int i = 0; i < fingerprints.length; i++) {
      long high = Short.toUnsignedLong(bytes.getShort());
      fingerprints[i] = (high << Integer.SIZE) | Integer.toUnsignedLong(bytes.getInt());
    }
    return fingerprints;
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof Verdicts that
        && Arrays.equals(checked, that.checked)
        && Arrays.equals(ejecting, that.ejecting)
        && Arrays.equals(arriving, that.arriving)
        && obstacles.equals(that.obstacles)
        && liveObstacles.equals(that.liveObstacles)
        && cpu.equals(that.cpu)
        && hugePages.equals(that.hugePages)
        && hostOnlyNetworks.equals(that.hostOnlyNetworks)
        && deadLinks.equals(that.deadLinks);
  }

  @Override
  public int hashCode() {
    return Objects.hash(
        Arrays.hashCode(checked), obstacles, hugePages, deadLinks, Arrays.hashCode(ejecting));
  }
}
