// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import dev.leasehold.cluster.KnownStore;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.ClusterKeyException;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.state.StoredTime;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.ha.record.GuestRecord.End;
import dev.leasehold.ha.record.GuestRecord.RecordedLease;
import dev.leasehold.ha.record.GuestRecord.Run;
import dev.leasehold.ha.record.GuestRecord.Traits;
import dev.leasehold.ha.record.RecordCache.Contents;
import dev.leasehold.ha.record.RecordListing.Listed;
import dev.leasehold.lease.Member;
import dev.leasehold.libvirt.client.Halt;
import dev.leasehold.ondisk.Name;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;

/**
 * The records for failover in the lease store (docs/guide/high-availability.md, "What is kept").
 * libvirt starts the definitions in them as root, so each record is encrypted and authenticated
 * with the cluster key ({@link SealedFiles}). The file of a guest has its record as the head and
 * its {@link GuestArchive} as the body.
 *
 * <p>A file is refused if its seal is wrong, or if this host has seen a newer one of that name. A
 * refused file counts as missing, except that a policy stays as this host has seen it last. A host
 * that cannot update the record of a running guest, for example because it lacks the key,
 * {@linkplain #withdraw withdraws} the record and leaves its file as it is.
 *
 * <p>The methods for all guests, offers or policies read only the records that have changed since
 * their last call. The methods for one guest or one policy always read the storage, and only their
 * results may decide a failover.
 *
 * <p>Every method blocks for as long as the storage does, and throws a {@link ClusterKeyException}
 * if it needs the key and this host has none. Thread-safe.
 */
public final class GuestStore implements GuestRecords {
  private static final RecordKind GUEST_KIND = new RecordKind("guest", 1);
  private static final RecordKind OFFER_KIND = new RecordKind("offer", 1);

  private static final String GUEST = "guest-";
  private static final String HOST = "host-";
  private static final String POLICY = "pause-";
  private static final String WITHDRAWN = "withdrawn-";

  /** A survey names at most this many refused files. */
  private static final int MAX_REFUSED = 20;

  /** A survey names at most this many foreign keys. */
  private static final int MAX_FOREIGN_KEYS = 3;

  private final Records directory;
  private final Path keyFile;
  private final SerialMemory serials;
  private final Supplier<Optional<UUID>> cluster;
  private final RecordListing listing;
  private final RecordCache<GuestRecord> guestCache = new RecordCache<>();
  private final RecordCache<Offer> offerCache = new RecordCache<>();
  private final RecordCache<Policy> policyCache = new RecordCache<>();
  private final PolicyRecords policyRecords;

  /**
   * The highest serial number that this process has seen in each offer, by the name of its file.
   * These numbers are not kept on disk, because each host renews its offer once a minute. An old
   * offer that a new process accepts still shows its age.
   */
  private final Map<String, Long> offerSerials = new ConcurrentHashMap<>();

  /**
   * What a host with failover publishes after a change and once a minute, for the {@link
   * FailoverCheck} of other hosts. This is not part of the cluster's host record: the verdicts can
   * outgrow the 4 KiB of that record on a device, and an offer belongs to a machine, whichever host
   * id it has.
   *
   * @param room the memory that the host has for further guests
   * @param fences whether the host has a {@code fence_command}
   * @param verdicts which guests the host has checked against itself, and what it has found
   * @param keys the ids of the cluster keys that the host has, the newest first
   * @param obstacle why the host can start no guest at all, if that is so
   * @param agents the pids of the host's guests whose guest agent is connected; empty without
   *     {@code restart_wait}
   */
  public record Offer(
      String machine,
      String host,
      Member member,
      Instant at,
      MemoryCapacity room,
      boolean fences,
      Verdicts verdicts,
      List<String> keys,
      Optional<FailoverObstacle> obstacle,
      List<Integer> agents) {
    private static final Duration FRESH = Duration.ofMinutes(3);

    /** Creates an offer that names no guest agents. */
    public Offer(
        String machine,
        String host,
        Member member,
        Instant at,
        MemoryCapacity room,
        boolean fences,
        Verdicts verdicts,
        List<String> keys,
        Optional<FailoverObstacle> obstacle) {
      this(machine, host, member, at, room, fences, verdicts, keys, obstacle, List.of());
    }

    /** Whether the host has renewed this offer so recently that its daemon probably still runs. */
    public boolean isFresh(Instant now) {
      return at.plus(FRESH).isAfter(now);
    }

    /** Returns this offer with another amount of free memory. */
    public Offer withRoom(MemoryCapacity left) {
      return new Offer(machine, host, member, at, left, fences, verdicts, keys, obstacle, agents);
    }
  }

  /**
   * The record of a guest together with its archive, which has its definitions and firmware state.
   */
  public record RecordWithArchive(GuestRecord record, GuestArchive archive) {}

  /**
   * The file of a guest that this host refuses.
   *
   * @param cause what is wrong with it, in words for people
   */
  public record RefusedFile(String path, String cause) {}

  /**
   * The result of reading the files of all guests and hosts once.
   *
   * @param refused the first files of guests that are refused for a cause other than their key
   * @param foreignKeys the ids of a few keys that this host lacks, and with which files claim to be
   *     sealed
   * @param keptPolicies a message for each of the first policies that this host keeps although
   *     their files are refused or missing
   */
  public record Survey(
      List<GuestRecord> records,
      List<Offer> offers,
      List<RefusedFile> refused,
      List<String> foreignKeys,
      List<String> keptPolicies) {}

  /**
   * Creates the store. Reads nothing yet.
   *
   * @param directory see {@link LeaseStore#guestRecords}
   * @param keyFile is read for each operation, so that a new key needs no restart
   * @param state the state directory of this host
   * @param cluster gives the identity of the lockspace that this host has joined in the lease store
   */
  public GuestStore(Records directory, Path keyFile, Path state, Supplier<Optional<UUID>> cluster) {
    this.directory = directory;
    this.keyFile = keyFile;
    this.serials = new SerialMemory(state.resolve("failover").resolve("serials"));
    this.cluster = cluster;
    this.listing = new RecordListing(directory);
    this.policyRecords = new PolicyRecords(serials);
  }

  /**
   * Makes {@link #records}, {@link #survey} and {@link #policies} cheap enough for a daemon to call
   * every second. They then see a change that was made without this class up to 20 s late, or in a
   * large cluster up to a minute late.
   *
   * @param nanos a clock that never jumps
   */
  public void preparePolling(LongSupplier nanos) {
    listing.reuse(nanos);
  }

  /** Creates the store for a command that only reads. */
  public static GuestStore of(HostSystem host, Path state, String storePath) {
    return of(host, state, storePath, Claim.Source.NONE);
  }

  /** Creates the store for a command, with the cluster identity that this host remembers. */
  public static GuestStore of(HostSystem host, Path state, String storePath, Claim.Source claims) {
    LeaseStore store = LeaseStore.at(host, new StoreAddress(storePath));
    KnownStore known = new KnownStore(host, store);
    return new GuestStore(store.guestRecords(claims), ClusterKey.FILE, state, known::clusterId);
  }

  /**
   * Makes this host accept older records of guests than it has seen, because a person has restored
   * them.
   */
  public void acceptRestored() throws IOException {
    serials.forget(GUEST);
  }

  /** The directory or the device that has the records, for messages. */
  public String directory() {
    return directory.describe("");
  }

  // ---- guests ----

  @Override
  public List<GuestRecord> records() throws IOException {
    return guests(listing.current()).values();
  }

  @Override
  public RecordsAndPolicies recordsAndPolicies() throws IOException {
    Listed listed = listing.current();
    return new RecordsAndPolicies(guests(listed).values(), policiesIn(listed));
  }

  private Contents<GuestRecord> guests(Listed listed) throws IOException {
    return all(guestCache, listed.number(), () -> guestStamps(listed.stamps()), this::readRecord);
  }

  /**
   * Returns the version stamp of each guest record. A withdrawal changes what the record says, so
   * it is part of that record's stamp.
   */
  private static Map<String, ?> guestStamps(SortedMap<String, ?> all) {
    Map<String, Object> stamps = new LinkedHashMap<>();
    withPrefix(all, GUEST)
        .forEach(
            (name, stamp) ->
                stamps.put(
                    name,
                    List.of(stamp, all.containsKey(WITHDRAWN + name.substring(GUEST.length())))));
    return stamps;
  }

  private static Map<String, ?> withPrefix(SortedMap<String, ?> all, String prefix) {
    return all.subMap(prefix, prefix + Character.MAX_VALUE);
  }

  /** Reads the files of all guests and hosts, and says what is wrong with them. */
  public Survey survey() throws IOException {
    List<String> own = keyIds();
    List<RefusedFile> refused = new ArrayList<>();
    Set<String> foreign = new TreeSet<>();
    BiConsumer<String, String> note =
        (name, cause) -> {
          List<String> keys = foreignKeysOf(name, own);
          if (!keys.isEmpty()) {
            foreign.add(keys.getFirst());
          } else if (name.startsWith(GUEST) && refused.size() < MAX_REFUSED) {
            refused.add(new RefusedFile(directory.describe(name), cause));
          }
        };
    Contents<GuestRecord> guests = guests(listing.current());
    Contents<Offer> offers = hosts();
    guests.refused().forEach(note);
    offers.refused().forEach(note);
    return new Survey(
        guests.values(),
        offers.values(),
        refused,
        foreign.stream().limit(MAX_FOREIGN_KEYS).toList(),
        keptPolicies());
  }

  private List<String> keptPolicies() throws IOException {
    List<String> messages = new ArrayList<>();
    for (Map.Entry<String, String> file : storedPolicies(listing.current()).refused().entrySet()) {
      String name = file.getKey();
      if (messages.size() < MAX_REFUSED
          && lastSeen(name).filter(it -> !it.isUsualAt(Instant.now())).isPresent()) {
        messages.add(
            ("this host keeps its own copy of the policy %s, because %s. Other hosts may lack that"
                    + " policy, so repeat on this host the \"leasehold ha\", \"drain\" or \"guests"
                    + " --pause\" that has set it")
                .formatted(directory.describe(name), file.getValue()));
      }
    }
    return messages;
  }

  @Override
  public boolean hasFile(UUID guest) throws IOException {
    return exists(GUEST + guest);
  }

  private boolean exists(String name) throws IOException {
    try {
      return directory.readPart(name, _ -> true).isPresent();
    } catch (DamagedRecordException e) {
      return true;
    }
  }

  @Override
  public Optional<GuestRecord> record(UUID guest) throws IOException {
    Optional<GuestRecord> record = readFile(GUEST + guest, this::readRecord);
    if (guestCache.forgetUnless(GUEST + guest, record)) {
      listing.invalidate();
    }
    return record;
  }

  @Override
  public Optional<RecordWithArchive> kept(UUID guest) throws IOException {
    return readFile(GUEST + guest, this::readKept);
  }

  /**
   * {@inheritDoc}
   *
   * @throws ClusterKeyException also if the present record is sealed with a key that this host
   *     lacks and another host uses
   */
  @Override
  public void keep(GuestRecord record, GuestArchive archive) throws IOException {
    SealedFiles files = files();
    String name = GUEST + record.uuid();
    requireReplaceable(name, record.run().machine(), files.key().ids());
    long serial = serials.next(files.cluster(), name);
    files.write(name, GUEST_KIND.encode(fields(record).put("serial", serial)), archive.bytes());
    serials.remember(files.cluster(), name, serial, record);
    directory.remove(WITHDRAWN + record.uuid());
    listing.announceChange();
  }

  /**
   * Fails if a record is sealed with a foreign key that the offer of another host uses too. This
   * host cannot tell which of the two keys is wrong, so it leaves the record alone.
   */
  private void requireReplaceable(String name, String machine, List<String> own)
      throws IOException {
    List<String> foreign = foreignKeysOf(name, own);
    if (foreign.isEmpty()) {
      return;
    }
    for (String offer : directory.names(HOST)) {
      if (!offer.equals(HOST + machine)
          && !Collections.disjoint(SealedFiles.keyIds(directory, offer), foreign)) {
        throw new ClusterKeyException(mismatch(foreign));
      }
    }
  }

  /**
   * {@inheritDoc}
   *
   * <p>The mark is an empty file without a seal, because whoever could forge it could also remove
   * the record.
   */
  @Override
  public void withdraw(UUID guest) throws IOException {
    try {
      if (directory.readPart(GUEST + guest, _ -> true).isPresent() && !exists(WITHDRAWN + guest)) {
        directory.replace(WITHDRAWN + guest, new byte[0]);
        listing.announceChange();
      }
    } catch (DamagedRecordException | RecordDirectory.NoDirectoryException e) {
      // A link or a directory is in the record's place, so there is no record that any
      // host would accept.
    }
  }

  /** Returns the bytes of a record without seal and archive, for a file that only root can read. */
  public static byte[] encode(GuestRecord record) {
    return GUEST_KIND.encode(fields(record));
  }

  /** Parses the result of {@link #encode}. */
  public static GuestRecord decode(byte[] bytes) throws DamagedRecordException {
    return parse(GUEST_KIND.decode(bytes));
  }

  private static Fields fields(GuestRecord record) {
    Traits guest = record.guest();
    Run run = record.run();
    Fields head =
        new Fields()
            .put("uuid", guest.uuid())
            .put("name", guest.name())
            .put("wanted", guest.wanted())
            .put("memory", guest.memory())
            .putAll("disks", guest.disks())
            .putAll("network", guest.unleased())
            .putAll("below", guest.below())
            .putAll("former", guest.former())
            .putItems("identity", guest.identities().stream().map(DiskIdentity::fields).toList())
            .putItems("path", guest.paths().stream().map(GuestStore::fields).toList())
            .put("bound", guest.bound())
            .put("unfit", guest.unfit().map(UnfitReason::message).orElse(""))
            .put("digest", guest.digest())
            .put("machine", run.machine())
            .put("host", run.host())
            .put("member", text(run.member()))
            .put("watchdog", run.watchdog())
            .put("fire_timeout", run.fireTimeout())
            .put("pid", run.pid())
            .put("pid_start", run.id().startTicks())
            .put("since", run.since())
            .put("noted", run.noted())
            .put("paused", run.paused())
            .put("end", run.end())
            .putItems("lease", record.leases().stream().map(GuestStore::fields).toList())
            .putAll("restarts", record.restarts())
            .put("tried", record.tried());
    guest.definition().putInto(head);
    record.home().putInto(head);
    run.halt().ifPresent(cause -> head.put("halt", cause.text()));
    record.starter().ifPresent(starter -> head.put("starter", text(starter)));
    return head.putItems(
        "firmware", record.firmware().map(FirmwareVersion::fields).stream().toList());
  }

  private static Fields fields(PathLinks path) {
    return new Fields().put("name", path.path()).putAll("links", path.links());
  }

  private static Fields fields(RecordedLease lease) {
    return new Fields()
        .put("name", lease.name())
        .put("disk", lease.disk())
        .put("lver", lease.lver());
  }

  private Optional<GuestRecord> readRecord(SealedFiles files, String name) throws IOException {
    Prior prior = prior(files, name);
    Optional<byte[]> head = files.head(name);
    return head.isEmpty() ? Optional.empty() : Optional.of(accept(files, name, head.get(), prior));
  }

  private Optional<RecordWithArchive> readKept(SealedFiles files, String name) throws IOException {
    Prior prior = prior(files, name);
    Optional<SealedFiles.Unsealed> file = files.read(name);
    if (file.isEmpty()) {
      return Optional.empty();
    }
    GuestRecord record = accept(files, name, file.get().head(), prior);
    return Optional.of(new RecordWithArchive(record, new GuestArchive(file.get().body())));
  }

  /**
   * What was known of a record before its file was opened. A newer record may be written while the
   * file is read. The higher serial number of the newer record must not make the record that was
   * read look like a replay, and the end of the withdrawal must not make it valid.
   *
   * @param seen the record with the highest serial number that this host had seen
   */
  private record Prior(SerialMemory.Newest seen, boolean isWithdrawn) {}

  private Prior prior(SealedFiles files, String name) throws IOException {
    return new Prior(
        serials.newest(files.cluster(), name), exists(WITHDRAWN + name.substring(GUEST.length())));
  }

  /** Parses the record of a guest, and refuses it if this host has seen a newer one. */
  private GuestRecord accept(SealedFiles files, String name, byte[] head, Prior prior)
      throws DamagedRecordException {
    Fields fields = GUEST_KIND.decode(head);
    GuestRecord record = parse(fields);
    long serial = SerialMemory.serialIn(fields);
    if (prior.seen().outdates(record, serial)) {
      throw new DamagedRecordException(
          ("this host has seen a newer record of guest %s, so an old one was put back (a start by"
                  + " hand replaces it; after a restore from a backup, see \"leasehold setup"
                  + " --recover\")")
              .formatted(record.guest().name()));
    }
    if (serial > prior.seen().serial()) {
      serials.remember(files.cluster(), name, serial, record);
    } else if (serial < prior.seen().serial()) {
      serials.rememberOvertaken(files.cluster(), name, serial);
    }
    return prior.isWithdrawn() ? record.withdrawn() : record;
  }

  private static GuestRecord parse(Fields head) throws DamagedRecordException {
    List<RecordedLease> held = new ArrayList<>();
    Optional<UnfitReason> unfit = UnfitReason.parse(head.text("unfit"));
    for (Fields lease : head.items("lease")) {
      if (lease.find("store").isPresent()) {
        // A stopped guest keeps its record, which may name a store that the cluster no longer has.
        // The version of this lease says nothing about a lease of the same name in the lease store.
        unfit = Optional.of(UnfitReason.ofDisk("it had a lease in a lease store that was removed"));
      } else {
        held.add(
            new RecordedLease(
                lease.get("name", GuestStore::leaseName),
                lease.text("disk"),
                lease.get("lver", Long::parseLong)));
      }
    }
    List<PathLinks> paths = new ArrayList<>();
    for (Fields path : head.items("path")) {
      paths.add(new PathLinks(path.text("name"), path.all("links")));
    }
    return new GuestRecord(
        new Traits(
            head.get("uuid", UUID::fromString),
            head.text("name"),
            head.get("wanted", Boolean::parseBoolean),
            Definition.of(head),
            head.get("memory", Long::parseLong),
            head.all("disks"),
            head.all("network"),
            head.all("below"),
            head.all("former"),
            DiskIdentity.allIn(head),
            paths,
            head.text("bound"),
            unfit,
            head.get("digest", Long::parseLong)),
        new Run(
            head.text("machine"),
            head.text("host"),
            head.get("member", GuestStore::member),
            head.get("watchdog", Boolean::parseBoolean),
            head.get("fire_timeout", Integer::parseInt),
            RunId.in(head),
            head.get("since", StoredTime::parse),
            head.get("noted", StoredTime::parse),
            head.get("paused", Boolean::parseBoolean),
            head.get("end", End::valueOf),
            head.find("halt").flatMap(Halt::of)),
        held,
        head.all("restarts", StoredTime::parse),
        head.get("tried", Boolean::parseBoolean),
        head.find("starter", GuestStore::member),
        firmwareIn(head),
        Home.of(head));
  }

  private static Optional<FirmwareVersion> firmwareIn(Fields head) throws DamagedRecordException {
    List<Fields> items = head.items("firmware");
    return items.isEmpty() ? Optional.empty() : Optional.of(FirmwareVersion.of(items.getFirst()));
  }

  private static String leaseName(String text) {
    if (Name.of(text).isEmpty()) {
      throw new IllegalArgumentException("a lease has no name");
    }
    return text;
  }

  static String text(Member member) {
    return member.hostId() + ":" + member.generation();
  }

  static Member member(String text) {
    String[] numbers = text.split(":", -1);
    if (numbers.length != 2) {
      throw new IllegalArgumentException(text + " is no host id with a generation");
    }
    return new Member(Long.parseLong(numbers[0]), Long.parseLong(numbers[1]));
  }

  @Override
  public void remove(UUID guest) throws IOException {
    directory.remove(GUEST + guest);
    directory.remove(WITHDRAWN + guest);
    listing.announceChange();
  }

  /** Removes the offer of a machine that is retired, and ends its drain and its pause. */
  public void removeHost(String machine) throws IOException {
    // The policy is replaced, because the hosts would keep their copies of a removed one.
    if (!policy(machine).equals(Policy.DEFAULT)) {
      change(machine, _ -> Policy.DEFAULT);
    }
    // This comes last, because a repeated command finds the machine by its offer.
    directory.remove(HOST + machine);
    listing.announceChange();
  }

  // ---- offers and policies ----

  @Override
  public List<Offer> offers() throws IOException {
    return hosts().values();
  }

  /** Reads the newest offer under a host name. A reinstalled host has also left an older offer. */
  public Optional<Offer> offerOf(String host) throws IOException {
    return offers().stream()
        .filter(it -> it.host().equalsIgnoreCase(host))
        .max(Comparator.comparing(Offer::at));
  }

  /**
   * Reads all offers. They are listed at each call and set no change mark ({@link RecordListing}),
   * because in a large cluster some offer is renewed every few seconds.
   */
  private Contents<Offer> hosts() throws IOException {
    Map<String, ?> stamps = directory.stamps(HOST);
    return all(offerCache, new Object(), () -> stamps, this::readOffer);
  }

  private Optional<Offer> readOffer(SealedFiles files, String name) throws IOException {
    Optional<byte[]> head = files.head(name);
    if (head.isEmpty()) {
      return Optional.empty();
    }
    Fields fields = OFFER_KIND.decode(head.get());
    Offer offer = offerOf(fields);
    long serial = SerialMemory.serialIn(fields);
    if (serial < offerSerials.getOrDefault(name, 0L)) {
      throw new DamagedRecordException("it is older than an offer that this host has seen");
    }
    offerSerials.put(name, serial);
    return Optional.of(offer);
  }

  private static Offer offerOf(Fields offer) throws DamagedRecordException {
    return new Offer(
        offer.text("machine"),
        offer.text("host"),
        offer.get("member", GuestStore::member),
        offer.get("at", StoredTime::parse),
        new MemoryCapacity(
            offer.get("total_room", Long::parseLong),
            offer.get("room", Long::parseLong),
            offer.all("huge_pages", HugePages::parse)),
        offer.get("fences", Boolean::parseBoolean),
        Verdicts.in(offer),
        offer.all("keys"),
        offer.find("unfit").map(FailoverObstacle::of),
        offer.all("agent", Integer::parseInt));
  }

  /** Replaces the offer of a host. */
  public void offer(Offer offer) throws IOException {
    Fields fields =
        new Fields()
            .put("machine", offer.machine())
            .put("host", offer.host())
            .put("member", text(offer.member()))
            .put("at", offer.at())
            .put("total_room", offer.room().total())
            .put("room", offer.room().memory())
            .putAll("huge_pages", offer.room().hugePages().stream().map(HugePages::text).toList())
            .put("fences", offer.fences())
            .putAll("agent", offer.agents().stream().map(String::valueOf).toList())
            .putAll("keys", offer.keys());
    offer.verdicts().putInto(fields);
    offer.obstacle().ifPresent(obstacle -> fields.put("unfit", obstacle.message()));
    SealedFiles files = files();
    String name = HOST + offer.machine();
    // A host keeps the number of its own offer on disk, in case its clock is set back.
    long serial = serials.next(files.cluster(), name);
    serials.remember(files.cluster(), name, serial);
    files.write(name, OFFER_KIND.encode(fields.put("serial", serial)), new byte[0]);
  }

  @Override
  public Policy policy(String what) throws IOException {
    Optional<Policy> stored = readFile(POLICY + what, policyRecords::read);
    return (stored.isPresent() ? stored : lastSeen(POLICY + what)).orElse(Policy.DEFAULT);
  }

  private Optional<Policy> lastSeen(String name) throws ClusterKeyException {
    return policyRecords.lastSeen(files(), name);
  }

  /**
   * Changes the policy of a guest or a host. Of two simultaneous changes, one may be lost.
   *
   * @param what a machine id, or the UUID of a guest
   */
  public void change(String what, UnaryOperator<Policy> change) throws IOException {
    policyRecords.write(files(), POLICY + what, change.apply(policy(what)));
    listing.announceChange();
  }

  @Override
  public Map<String, Policy> policies() throws IOException {
    return policiesIn(listing.current());
  }

  private Map<String, Policy> policiesIn(Listed listed) throws IOException {
    Contents<Policy> stored = storedPolicies(listed);
    Map<String, Policy> policies = new HashMap<>();
    stored.byName().forEach((name, it) -> policies.put(name.substring(POLICY.length()), it));
    for (String name : stored.refused().keySet()) {
      lastSeen(name).ifPresent(it -> policies.put(name.substring(POLICY.length()), it));
    }
    return policies;
  }

  private Contents<Policy> storedPolicies(Listed listed) throws IOException {
    return all(policyCache, listed.number(), () -> policyStamps(listed), policyRecords::read);
  }

  /** Returns the version stamps of the listed policies, and of those that were removed. */
  private Map<String, ?> policyStamps(Listed listed) {
    Map<String, Object> stamps = new LinkedHashMap<>(withPrefix(listed.stamps(), POLICY));
    serials.names(POLICY).forEach(name -> stamps.putIfAbsent(name, "missing"));
    return stamps;
  }

  // ---- keys ----

  @Override
  public List<String> keyIds() throws ClusterKeyException {
    return ClusterKey.read(keyFile).ids();
  }

  /**
   * The ids of the keys in the hosts' offers. No seal is verified, so whoever can write to the
   * store can forge the ids.
   */
  public List<String> claimedKeyIds() throws IOException {
    Set<String> ids = new TreeSet<>();
    for (String offer : directory.names(HOST)) {
      ids.addAll(SealedFiles.keyIds(directory, offer));
    }
    return List.copyOf(ids);
  }

  /** Whether any host has written a record. Needs no key. */
  public boolean hasRecords() throws IOException {
    return directory.names("").stream().anyMatch(name -> !name.equals(RecordListing.MARK));
  }

  @Override
  public boolean hasForeignKey(UUID guest) throws ClusterKeyException {
    return !foreignKeysOf(GUEST + guest, keyIds()).isEmpty();
  }

  /**
   * Removes the files of all guests, hosts and policies, because they may be forged.
   *
   * @param kept the policies that are written anew with this host's key, by the machine id or the
   *     UUID of the guest
   */
  public void removeAllBut(Map<String, Policy> kept) throws IOException {
    Set<String> written = new TreeSet<>();
    for (Map.Entry<String, Policy> policy : kept.entrySet()) {
      policyRecords.write(files(), POLICY + policy.getKey(), policy.getValue());
      written.add(POLICY + policy.getKey());
    }
    for (String name : directory.names("")) {
      // Any other file was not written by Leasehold.
      if (!written.contains(name)
          && (name.startsWith(WITHDRAWN) || !SealedFiles.keyIds(directory, name).isEmpty())) {
        directory.remove(name);
      }
    }
    listing.invalidate();
    directory.remove(RecordListing.MARK);
  }

  /** The keys with which a file claims to be sealed, if this host has none of them. */
  private List<String> foreignKeysOf(String name, List<String> own) {
    try {
      List<String> ids = SealedFiles.keyIds(directory, name);
      return Collections.disjoint(ids, own) ? ids : List.of();
    } catch (IOException e) {
      return List.of(); // The caller that reads the whole file reports this fault.
    }
  }

  /** Explains the {@link Survey#foreignKeys} to an administrator, and says what to do. */
  public String mismatch(List<String> foreignKeys) throws ClusterKeyException {
    return ("%s has records that are sealed with the key %s, and this host has the key %s. No guest"
            + " fails over between hosts with different keys. On the host with the wrong key: %s")
        .formatted(
            directory(), String.join(" or ", foreignKeys), keyIds().getFirst(), ClusterKey.FETCH);
  }

  /**
   * Seals all files that this host can open again, with the keys {@code next}. Daemons may write
   * meanwhile, and none of their writes is undone.
   */
  public void sealAllWith(ClusterKey next) throws IOException {
    for (String name : directory.names("")) {
      try {
        files().reseal(name, next);
      } catch (DamagedRecordException e) {
        // The new key must not vouch for a file that is refused now.
      }
    }
  }

  // ---- files ----

  private SealedFiles files() throws ClusterKeyException {
    ClusterKey key = ClusterKey.read(keyFile);
    Optional<UUID> id = cluster.get();
    if (id.isEmpty()) {
      throw new ClusterKeyException(
          "this host has not joined the cluster in %s yet; \"leasehold status\" says why"
              .formatted(directory()));
    }
    return new SealedFiles(directory, key, id.get());
  }

  /** Reads one kind of file. */
  @FunctionalInterface
  private interface Decoder<T> {
    /**
     * Returns the content of a file; empty if it is missing.
     *
     * @throws DamagedRecordException if the file is refused
     */
    Optional<T> read(SealedFiles files, String name) throws IOException;
  }

  /** The content of a file; empty if the file is missing or refused. */
  private <T> Optional<T> readFile(String name, Decoder<T> decoder) throws IOException {
    try {
      return decoder.read(files(), name);
    } catch (DamagedRecordException | RecordDirectory.NoDirectoryException e) {
      return Optional.empty();
    }
  }

  /** The contents of the files of a listing. An empty listing needs no key. */
  private <T> Contents<T> all(
      RecordCache<T> cache, Object listed, Supplier<Map<String, ?>> stamps, Decoder<T> decoder)
      throws IOException {
    SealedFiles files;
    try {
      files = files();
    } catch (ClusterKeyException e) {
      if (stamps.get().isEmpty()) {
        return Contents.none();
      }
      throw e;
    }
    record Keys(List<String> ids, UUID cluster) {}
    Keys keys = new Keys(files.key().ids(), files.cluster());
    return cache.update(listed, stamps, keys, name -> decoder.read(files, name));
  }
}
