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
import dev.leasehold.ha.placement.FailoverCheck;
import dev.leasehold.ha.record.GuestRecord.Run;
import dev.leasehold.ha.record.GuestRecords.RecordsAndPolicies;
import dev.leasehold.ha.record.RecordCache.Contents;
import dev.leasehold.ha.record.RecordListing.Listed;
import dev.leasehold.ha.record.RecordName.Role;
import dev.leasehold.ha.record.RecordReader.Names;
import dev.leasehold.ha.record.RecordReader.Newest;
import dev.leasehold.ha.record.RecordReader.Reading;
import dev.leasehold.lease.Member;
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
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.Executor;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;

/**
 * The records for failover in the lease store (docs/reference/state.md). libvirt starts the
 * definitions in them as root, so each record is encrypted and authenticated with the cluster key
 * ({@link SealedFiles}). A file of a guest has its record as the head and its {@link GuestArchive}
 * as the body. {@link RecordWriter} gives each such file one writer, and {@link RecordReader} finds
 * the newest.
 *
 * <p>A record is refused if its seal is wrong, or if a newer one was seen. A refused record counts
 * as missing, except that a policy stays as this host has seen it last. A host that cannot update
 * the record of a running guest, for example because it lacks the key, {@linkplain #withdraw
 * withdraws} that record.
 *
 * <p>The methods for all guests, offers or policies read only the records that have changed since
 * their last call. The methods for one guest or one policy always read the storage, and only their
 * results may decide a failover.
 *
 * <p>Every method blocks for as long as the storage does, and throws a {@link ClusterKeyException}
 * if it needs the key and this host has none. Thread-safe.
 */
public final class GuestStore implements GuestRecords {
  private static final RecordKind OFFER_KIND = new RecordKind("offer", 1);

  static final String HOST = "host-";
  private static final String POLICY = "pause-";

  /** A survey names at most this many refused files. */
  private static final int MAX_REFUSED = 20;

  /** A survey names at most this many foreign keys. */
  private static final int MAX_FOREIGN_KEYS = 3;

  private final Records directory;
  private final KeySource keySource;
  private final SerialMemory serials;
  private final Supplier<Optional<UUID>> cluster;
  private final RecordListing listing;
  private final RecordCache<GuestRecord> guestCache = new RecordCache<>();
  private final RecordCache<Offer> offerCache = new RecordCache<>();
  private final RecordCache<Policy> policyCache = new RecordCache<>();
  private final PolicyRecords policyRecords;
  private final RecordReader reader;
  private final RecordWriter writer;

  /**
   * The guests whose files need {@link #tidy}, each with the machine that is to do that. The empty
   * id stands for any machine.
   */
  private final SortedMap<UUID, String> untidy = new ConcurrentSkipListMap<>();

  /** The guests of the last listing of all records. */
  private volatile Map<UUID, Names> listedGuests = Map.of();

  /**
   * The highest serial number that this process has seen in each offer, by the name of its file.
   * These numbers are not kept on disk, because each host renews its offer once a minute. An old
   * offer that a new daemon accepts becomes stale like any other.
   */
  private final Map<String, Long> offerSerials = new ConcurrentHashMap<>();

  /** The last renewal of each machine's offer that this process has seen. */
  private final Map<String, Renewal> renewals = new ConcurrentHashMap<>();

  /** The clock by which offers become stale. It stands still in a process that does not poll. */
  private volatile LongSupplier offerClock = () -> 0;

  /**
   * One renewal of an offer.
   *
   * @param at the time in the offer, which only tells one renewal from the next
   * @param seenAt when this process first read that renewal, by {@link #offerClock}
   */
  private record Renewal(Instant at, long seenAt) {}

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
   * @param isStale whether the reader has watched this offer for three minutes without seeing a
   *     renewal, as after its host has lost the cluster key. This is not stored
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
      List<Integer> agents,
      Bulletin bulletin,
      boolean isStale) {
    private static final Duration FRESH = Duration.ofMinutes(3);

    /** Creates an offer that is not stale. */
    public Offer(
        String machine,
        String host,
        Member member,
        Instant at,
        MemoryCapacity room,
        boolean fences,
        Verdicts verdicts,
        List<String> keys,
        Optional<FailoverObstacle> obstacle,
        List<Integer> agents,
        Bulletin bulletin) {
      this(
          machine, host, member, at, room, fences, verdicts, keys, obstacle, agents, bulletin,
          false);
    }

    /**
     * Whether this offer is dated less than three minutes before a time, or later. That compares
     * the clocks of two hosts, so it must not decide whether a host gets requests or guests: use
     * {@link #isStale} for that.
     */
    public boolean isFresh(Instant now) {
      return at.plus(FRESH).isAfter(now);
    }

    /** Returns this offer with another amount of free memory. */
    public Offer withRoom(MemoryCapacity left) {
      return new Offer(
          machine, host, member, at, left, fences, verdicts, keys, obstacle, agents, bulletin,
          isStale);
    }

    /** Returns this offer as one that its host no longer renews. */
    public Offer asStale() {
      return new Offer(
          machine, host, member, at, room, fences, verdicts, keys, obstacle, agents, bulletin,
          true);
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
    this(
        directory,
        () -> ClusterKey.read(keyFile),
        SerialMemory.in(state.resolve("failover").resolve("serials")),
        cluster,
        () -> UUID.randomUUID().hashCode());
  }

  /**
   * Creates a store that reaches all its surroundings through ports.
   *
   * @param memory the records on this host's own disk in which it notes what it has seen
   * @param random gives the ids of new files, which must differ between all processes
   */
  public GuestStore(
      Records directory,
      KeySource keySource,
      Records memory,
      Supplier<Optional<UUID>> cluster,
      IntSupplier random) {
    this(directory, keySource, new SerialMemory(memory), cluster, random);
  }

  private GuestStore(
      Records directory,
      KeySource keySource,
      SerialMemory serials,
      Supplier<Optional<UUID>> cluster,
      IntSupplier random) {
    this.directory = directory;
    this.keySource = keySource;
    this.serials = serials;
    this.cluster = cluster;
    this.listing = new RecordListing(directory);
    this.policyRecords = new PolicyRecords(serials);
    this.reader = new RecordReader(directory, serials);
    this.writer = new RecordWriter(directory, serials, random);
  }

  /** Gives this host's cluster key as it is now. */
  @FunctionalInterface
  public interface KeySource {
    /** Returns the key, or says why this host has none. */
    ClusterKey read() throws ClusterKeyException;
  }

  /**
   * Makes {@link #records}, {@link #survey} and {@link #policies} cheap enough for a daemon to call
   * every second. They then see a change that was made without this class up to 20 s late, or in a
   * large cluster up to a minute late. From now on, {@link #offers} also marks stale offers.
   *
   * @param nanos a clock that never jumps
   */
  public void preparePolling(LongSupplier nanos) {
    preparePolling(nanos, new BackgroundMark());
  }

  /**
   * Like {@link #preparePolling(LongSupplier)}.
   *
   * @param marker runs each write of the change mark, which no guest has to wait for
   */
  public void preparePolling(LongSupplier nanos, Executor marker) {
    listing.reuse(nanos, marker);
    offerClock = nanos;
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
    serials.forgetGuests();
    for (String name : directory.names(RecordName.PREFIX)) {
      if (RecordName.of(name).filter(it -> it.role() == Role.SEEN).isPresent()) {
        // Readers ignore an empty "-seen" file. It is emptied instead of removed, because a removal
        // from a lease device needs a running daemon, and none runs during a recovery.
        directory.replace(name, new byte[0]);
      }
    }
  }

  /**
   * Returns the disks of each guest by the newest record that this host has seen of it, even if a
   * restore has removed that record from the storage.
   */
  public Map<UUID, List<String>> lastSeenDisks() throws IOException {
    return serials.disksOfGuests(files());
  }

  /** Makes this store accept records of guests of which other hosts have seen newer ones. */
  public GuestStore ignoringOtherHosts() {
    reader.ignoreOtherHosts();
    return this;
  }

  /** Whether any guest has a record among these files. Needs no key. */
  public static boolean hasGuests(Records directory) throws IOException {
    return directory.names("").stream().anyMatch(name -> RecordName.of(name).isPresent());
  }

  /** The directory or the device that has the records, for messages. */
  public String directory() {
    return directory.describe("");
  }

  /** See {@link Records#reserveSpace}. Needs no key. */
  public void reserveSpace() throws IOException {
    directory.reserveSpace();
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
    return all(
        guestCache, listed.number(), () -> guestStamps(listed.stamps()), this::readListedRecord);
  }

  /**
   * Returns the names and the version stamps of all files of each guest, by its UUID. A guest that
   * only the last listing had is included once more, because a listing can miss a file.
   */
  private Map<String, ?> guestStamps(SortedMap<String, ?> all) {
    Map<UUID, Names> guests = namesIn(all);
    Map<String, Object> stamps = new TreeMap<>();
    listedGuests.keySet().forEach(guest -> stamps.put(guest.toString(), "missing"));
    guests.forEach((guest, names) -> {
      StringBuilder stamp = new StringBuilder();
      names.all().forEach(it -> stamp.append(it.id()).append(all.get(it.text())));
      stamps.put(guest.toString(), stamp.toString());
    });
    listedGuests = guests;
    return stamps;
  }

  private static Map<UUID, Names> namesIn(SortedMap<String, ?> all) {
    Map<UUID, Names> guests = new HashMap<>();
    all.keySet().stream()
        .flatMap(name -> RecordName.of(name).stream())
        .collect(Collectors.groupingBy(RecordName::guest))
        .forEach((guest, names) -> guests.put(guest, new Names(List.copyOf(names))));
    guests.values().removeIf(names -> names.decisive().isEmpty());
    return guests;
  }

  private Optional<GuestRecord> readListedRecord(SealedFiles files, String uuid)
      throws IOException {
    UUID guest = UUID.fromString(uuid);
    Reading read = reader.read(files, guest, listedGuests.getOrDefault(guest, Names.NONE));
    if (read.isUnmarkedReplay()) {
      untidy.put(guest, "");
    } else if (!writer.obsoleteIn(read).isEmpty()) {
      untidy.put(guest, read.record().orElseThrow().run().machine());
    } else {
      untidy.remove(guest);
    }
    if (read.refusal().isPresent()) {
      throw new DamagedRecordException(read.refusal().get());
    }
    return read.record();
  }

  @Override
  public void tidy(String machine) throws IOException {
    Optional<UUID> guest =
        untidy.entrySet().stream()
            .filter(it -> it.getValue().isEmpty() || it.getValue().equals(machine))
            .map(Map.Entry::getKey)
            .findFirst();
    if (guest.isPresent()) {
      untidy.remove(guest.get());
      SealedFiles files = files();
      Reading read = reader.read(files, guest.get(), false);
      writer.tidy(files, guest.get(), read);
      if (read.isUnmarkedReplay()) {
        listing.announceChange();
      }
    }
  }

  private static Map<String, ?> withPrefix(SortedMap<String, ?> all, String prefix) {
    return all.subMap(prefix, prefix + Character.MAX_VALUE);
  }

  /** Reads the files of all guests and hosts, and says what is wrong with them. */
  public Survey survey() throws IOException {
    List<String> own = keyIds();
    List<RefusedFile> refused = new ArrayList<>();
    Set<String> foreign = new TreeSet<>();
    Listed listed = listing.current();
    Contents<GuestRecord> guests = guests(listed);
    Map<UUID, Names> names = guests.refused().isEmpty() ? Map.of() : namesIn(listed.stamps());
    guests
        .refused()
        .forEach((uuid, cause) -> {
          UUID guest = UUID.fromString(uuid);
          List<String> files = names.getOrDefault(guest, Names.NONE).decisive();
          List<String> keys = foreignKeysOf(files, own);
          if (!keys.isEmpty()) {
            foreign.add(keys.getFirst());
          } else if (!files.isEmpty() && refused.size() < MAX_REFUSED) {
            refused.add(new RefusedFile(directory.describe(files.getFirst()), cause));
          }
        });
    Contents<Offer> offers = hosts();
    for (String offer : offers.refused().keySet()) {
      foreignKeysOf(List.of(offer), own).stream().limit(1).forEach(foreign::add);
    }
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
    return !reader.list(guest).decisive().isEmpty();
  }

  @Override
  public Optional<GuestRecord> record(UUID guest) throws IOException {
    Optional<GuestRecord> record = newest(guest, false).map(Newest::record);
    if (guestCache.forgetUnless(guest.toString(), record)) {
      listing.invalidate();
    }
    return record;
  }

  @Override
  public Optional<RecordWithArchive> kept(UUID guest) throws IOException {
    return newest(guest, true).map(it -> new RecordWithArchive(it.record(), it.archive()));
  }

  private Optional<Newest> newest(UUID guest, boolean withArchive) throws IOException {
    try {
      return reader.read(files(), guest, withArchive).newest();
    } catch (RecordDirectory.NoDirectoryException e) {
      return Optional.empty();
    }
  }

  /**
   * {@inheritDoc}
   *
   * @throws ClusterKeyException also if the present record is sealed with a key that this host
   *     lacks and another host uses
   */
  @Override
  public boolean recordRun(Optional<GuestRecord> read, GuestRecord next, GuestArchive archive)
      throws IOException {
    SealedFiles files = files();
    Reading now = reader.read(files, next.uuid(), false);
    if (now.record().equals(read)) {
      writeRun(files, now, next, archive);
    }
    return now.record().equals(read);
  }

  /**
   * Changes a guest's record during the recovery of a site, in the file that has it. No daemon of
   * the guest's host may run.
   *
   * @return false if the guest has no record
   */
  public boolean amendRestored(UUID guest, UnaryOperator<GuestRecord> change) throws IOException {
    Optional<Newest> newest = newest(guest, true);
    if (newest.isPresent()) {
      writer.amendInPlace(
          files(), newest.get(), change.apply(newest.get().record()), newest.get().archive());
      listing.announceChange();
    }
    return newest.isPresent();
  }

  /**
   * Like {@link #recordRun}, for a cluster in which no other host runs the guest, as in the demo.
   */
  public void keep(GuestRecord record, GuestArchive archive) throws IOException {
    SealedFiles files = files();
    writeRun(files, reader.read(files, record.uuid(), false), record, archive);
  }

  private void writeRun(SealedFiles files, Reading read, GuestRecord next, GuestArchive archive)
      throws IOException {
    if (read.refusal().isPresent()) {
      requireReplaceable(read.names().decisive(), next.run().machine(), files.key().ids());
    }
    writer.writeRun(files, read, next, archive);
    listing.announceChange();
  }

  @Override
  public boolean amend(GuestRecord read, GuestRecord next, GuestArchive archive)
      throws IOException {
    SealedFiles files = files();
    Reading now = reader.read(files, read.uuid(), false);
    if (!now.record().equals(Optional.of(read))) {
      return false;
    }
    writer.amend(files, now, next, archive);
    listing.announceChange();
    return true;
  }

  @Override
  public boolean recordDefinition(GuestRecord first, GuestArchive archive) throws IOException {
    SealedFiles files = files();
    // A record under the wrong key would keep the other hosts from recording the guest's runs.
    if (!foreignKeysOf(directory.names(HOST), files.key().ids()).isEmpty()) {
      return false;
    }
    Reading now = reader.read(files, first.uuid(), false);
    boolean isFirst =
        now.names().equals(Names.NONE)
            && now.seen().epoch() == 0
            && !FormerRecord.isOriginOf(now.seen().version());
    if (isFirst) {
      writer.writeDefinition(files, now, first, archive);
      listing.announceChange();
    }
    return isFirst;
  }

  @Override
  public void announceArrival(UUID guest, Run arrival) throws IOException {
    SealedFiles files = files();
    writer.announce(files, guest, reader.read(files, guest, false), arrival);
  }

  @Override
  public List<Run> arrivals(UUID guest) throws IOException {
    return reader.arrivals(files(), guest);
  }

  /**
   * Fails if a record is sealed with a foreign key that the offer of another host uses too. This
   * host cannot tell which of the two keys is wrong, so it leaves the record alone.
   */
  private void requireReplaceable(List<String> names, String machine, List<String> own)
      throws IOException {
    List<String> foreign = foreignKeysOf(names, own);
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
      if (hasFile(guest)) {
        writer.withdraw(guest, reader.list(guest));
        listing.announceChange();
      }
    } catch (RecordDirectory.NoDirectoryException e) {
      // A link is in the place of the records' directory, so no host can read any record.
    }
  }

  /** Returns the bytes of a record without seal and archive, for a file that only root can read. */
  public static byte[] encode(GuestRecord record) {
    return RecordFormat.KIND.encode(RecordFormat.fields(record));
  }

  /** Parses the result of {@link #encode}. */
  public static GuestRecord decode(byte[] bytes) throws DamagedRecordException {
    return RecordFormat.parse(RecordFormat.KIND.decode(bytes));
  }

  @Override
  public void remove(UUID guest) throws IOException {
    writer.remove(guest, reader.list(guest), Optional.empty());
    listing.announceChange();
  }

  /**
   * Removes the files of a guest whose record is still {@code read}. A run that begins meanwhile
   * keeps its record, because it writes a new file.
   *
   * @return false if nothing was removed, because the guest has another record by now
   */
  public boolean removeUnchanged(GuestRecord read) throws IOException {
    Reading now = reader.read(files(), read.uuid(), false);
    if (!now.record().equals(Optional.of(read))) {
      return false;
    }
    writer.remove(read.uuid(), now.names(), now.newest().map(Newest::version));
    listing.announceChange();
    return true;
  }

  /** Removes the offer of a machine that is retired, and ends its drain and its pause. */
  public void removeHost(String machine) throws IOException {
    // The policy is replaced, because the hosts would keep their copies of a removed one.
    if (!policy(machine).equals(Policy.DEFAULT)) {
      change(machine, _ -> Policy.DEFAULT);
    }
    directory.remove(Requests.REPLIES + machine);
    // This comes last, because a repeated command finds the machine by its offer.
    directory.remove(HOST + machine);
    listing.announceChange();
  }

  // ---- offers and policies ----

  @Override
  public List<Offer> offers() throws IOException {
    long now = offerClock.getAsLong();
    return hosts().values().stream().map(it -> isOverdue(it, now) ? it.asStale() : it).toList();
  }

  /** Notes when an offer was last seen to change, and returns whether that is too long ago. */
  private boolean isOverdue(Offer offer, long now) {
    Renewal last =
        renewals.merge(
            offer.machine(),
            new Renewal(offer.at(), now),
            (known, read) -> known.at().equals(read.at()) ? known : read);
    return now - last.seenAt() >= Offer.FRESH.toNanos();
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
        offer.get("member", RecordFormat::member),
        offer.get("at", StoredTime::parse),
        new MemoryCapacity(
            offer.get("total_room", Long::parseLong),
            offer.get("room", Long::parseLong),
            offer.all("huge_pages", HugePages::parse),
            offer.find("unrecorded_memory", Long::parseLong).orElse(0L)),
        offer.get("fences", Boolean::parseBoolean),
        Verdicts.in(offer),
        offer.all("keys"),
        offer.find("unfit").map(FailoverObstacle::of),
        offer.all("agent", Integer::parseInt),
        Bulletin.in(offer));
  }

  /** Replaces the offer of a host. */
  public void offer(Offer offer) throws IOException {
    Fields fields =
        new Fields()
            .put("machine", offer.machine())
            .put("host", offer.host())
            .put("member", RecordFormat.text(offer.member()))
            .put("at", offer.at())
            .put("unrecorded_memory", offer.room().unrecorded())
            .put("total_room", offer.room().total())
            .put("room", offer.room().memory())
            .putAll("huge_pages", offer.room().hugePages().stream().map(HugePages::text).toList())
            .put("fences", offer.fences())
            .putAll("agent", offer.agents().stream().map(String::valueOf).toList())
            .putAll("keys", offer.keys());
    offer.verdicts().putInto(fields);
    offer.bulletin().putInto(fields);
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
    Optional<Policy> stored;
    try {
      stored = policyRecords.read(files(), POLICY + what);
    } catch (DamagedRecordException | RecordDirectory.NoDirectoryException e) {
      stored = Optional.empty();
    }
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

  // ---- requests ----

  /** Returns the requests and the replies of the cluster, which are sealed like all records. */
  public Requests requests() {
    return new Requests(
        new Requests.Files() {
          @Override
          public List<String> names(String prefix) throws IOException {
            return List.copyOf(withPrefix(listing.latest().stamps(), prefix).keySet());
          }

          @Override
          public Optional<byte[]> read(String name) throws IOException {
            return files().head(name);
          }

          @Override
          public void write(String name, byte[] content) throws IOException {
            files().write(name, content, new byte[0]);
            // Whoever waits for a reply reads it by its name, so no daemon need list the records.
            if (name.startsWith(Requests.REQUEST)) {
              listing.announceChange();
            }
          }

          @Override
          public void remove(String name) throws IOException {
            directory.remove(name);
            listing.announceChange();
          }
        });
  }

  // ---- keys ----

  @Override
  public List<String> keyIds() throws ClusterKeyException {
    return keySource.read().ids();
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
  public boolean hasForeignKey(UUID guest) throws IOException {
    List<String> own = keyIds();
    try {
      return !foreignKeysOf(reader.list(guest).decisive(), own).isEmpty();
    } catch (RecordDirectory.NoDirectoryException e) {
      return false;
    }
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
      boolean isMark = RecordName.of(name).isPresent();
      if (!written.contains(name) && (isMark || !SealedFiles.keyIds(directory, name).isEmpty())) {
        directory.remove(name);
      }
    }
    listing.invalidate();
    directory.remove(RecordListing.MARK);
  }

  /** The keys with which one of these files claims to be sealed, if this host has none of them. */
  private List<String> foreignKeysOf(List<String> names, List<String> own) {
    for (String name : names) {
      try {
        List<String> ids = SealedFiles.keyIds(directory, name);
        if (!ids.isEmpty() && Collections.disjoint(ids, own)) {
          return ids;
        }
      } catch (IOException e) {
        // The caller that reads the whole file reports this fault.
      }
    }
    return List.of();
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
    ClusterKey key = keySource.read();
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
