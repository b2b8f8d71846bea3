// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import static dev.leasehold.cluster.config.StoreAddress.LOCKSPACE;

import dev.leasehold.cluster.config.OutageSettings;
import dev.leasehold.cluster.fault.LeaseFailure;
import dev.leasehold.cluster.host.BoundedCalls;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.engine.LockspaceView;
import dev.leasehold.engine.outage.OutagePolicy;
import dev.leasehold.engine.outage.OutagePort;
import dev.leasehold.engine.outage.Outages;
import dev.leasehold.engine.outage.PromiseMessage;
import dev.leasehold.engine.outage.WitnessNotes;
import dev.leasehold.lease.Member;
import dev.leasehold.ondisk.HostNames;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.OutageTerms;
import dev.leasehold.ondisk.SafeText;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;

/**
 * Gives the engine what it needs to keep the leases of one store through an outage
 * (docs/internals/outage-design.md): the administrator's policy, the network to the witnesses, and
 * local storage for the engine's witness notes. The detection of split storage uses the same
 * network. The other hosts' addresses are kept on this host's own disk, too, because a daemon that
 * is restarted during an outage cannot read them from the store.
 *
 * <p>Thread-safe. Only {@link #refresh} touches the store, and one task calls it.
 */
final class StoreOutagePort implements OutagePort {
  static final String TOPIC = "witnesses";
  private static final RecordKind NOTES = new RecordKind("witness-notes", 1);
  private static final RecordKind CONTACTS = new RecordKind("witness-contacts", 1);

  /** The addresses of a witness that answers are read again after this time. */
  private static final Duration ADDRESS_AGE = Duration.ofMinutes(1);

  /**
   * The format and the outage that the administrator has recorded in the store.
   *
   * @param failsOverFast whether fast failover is on, and the storage allows it
   */
  private record RequestedSettings(
      Optional<StoreFormat> format, Optional<AnnouncedOutage> outage, boolean failsOverFast) {}

  private record Contact(String name, List<String> addresses) {
    /**
     * The most characters of a host name or an address that are kept. Real ones are no longer, but
     * whoever can write to the store can put longer ones into a host record.
     */
    private static final int MAX_NAME_LENGTH = 64;

    static Contact of(HostRecord record) {
      return new Contact(
          SafeText.start(record.name(), MAX_NAME_LENGTH),
          record.facts().addresses().stream()
              .filter(it -> it.length() <= MAX_NAME_LENGTH)
              .toList());
    }
  }

  /**
   * @param store the identity of the store
   * @param byHostId the hosts that are asked
   */
  private record Contacts(UUID store, Map<Long, Contact> byHostId) {}

  private final ClusterServices services;
  private final LeaseStore store;
  private final Records memory;
  private final String name;
  private final BoundedCalls reads;

  private volatile Optional<RequestedSettings> requestedSettings = Optional.empty();
  private volatile Optional<Contacts> contacts = Optional.empty();
  private Optional<Contacts> savedContacts = Optional.empty();
  private long contactsReadAt;
  private volatile boolean expectsRestart;

  StoreOutagePort(ClusterServices services, LeaseStore store) {
    this.services = services;
    this.store = store;
    this.memory = services.host().memory(TOPIC);
    this.name = LeaseName.ofPath(store.path());
    this.reads = services.host().calls(ClusterServices.CALL, 1);
  }

  /** Loads the witnesses of the previous daemon, and registers this port with the engine. */
  void start() {
    contacts = loadContacts();
    savedContacts = contacts;
    outages().use(LOCKSPACE, store.address().lockspacePath(), this);
  }

  private Outages outages() {
    return services.manager().outages();
  }

  // ---- for the engine ----

  @Override
  public Optional<OutagePolicy> policy() {
    OutageSettings settings = services.config().outages();
    Optional<Duration> announced = announced().map(AnnouncedOutage::length);
    return requestedSettings.map(known ->
        new OutagePolicy(
            known.format().map(StoreFormat.LEASEHOLD::equals),
            Collections.max(List.of(settings.tolerance(), announced.orElse(Duration.ZERO))),
            announced.isPresent(),
            settings.failsOverFast() && (expectsRestart || !known.failsOverFast())
                ? Duration.ZERO
                : settings.isolation()));
  }

  private Optional<AnnouncedOutage> announced() {
    return requestedSettings
        .flatMap(RequestedSettings::outage)
        .filter(it -> it.runs(services.clock().wallTime()));
  }

  @Override
  public void send(PromiseMessage.Question question) {
    sendTo(question.witness(), question);
  }

  @Override
  public void sendRenewalQuestion(PromiseMessage.RenewalQuestion question) {
    sendTo(question.witness(), question);
  }

  private void sendTo(long hostId, PromiseMessage question) {
    Optional<Contacts> known = contacts;
    known
        .map(it -> it.byHostId().get(hostId))
        .ifPresent(to -> services.network().send(known.get().store(), to.addresses(), question));
  }

  @Override
  public boolean fences() {
    // With a raised isolation_tolerance, the site has asked for patience with a host that is cut
    // off.
    OutageSettings settings = services.config().outages();
    return services.config().fenceCommand().isPresent()
        && (settings.isolation().isZero() || settings.failsOverFast());
  }

  @Override
  public boolean ping(long hostId, Duration timeout) {
    return contacts
        .map(known -> known.byHostId().get(hostId))
        .filter(to -> services.network().ping(to.addresses(), timeout))
        .isPresent();
  }

  @Override
  public Optional<WitnessNotes> loadNotes() {
    try {
      Optional<Fields> fields = memory.read(name, NOTES).filter(this::isFromThisMachine);
      return fields.isEmpty() ? Optional.empty() : Optional.of(notesIn(fields.get()));
    } catch (IOException e) {
      return Optional.empty(); // Without witness notes the engine assumes the worst.
    }
  }

  /**
   * Whether this machine wrote the witness notes. A clone of a machine has the same notes, but not
   * its network cards. A virtual machine that was started a second time has both, while the first
   * copy may have kept promising.
   */
  private boolean isFromThisMachine(Fields notes) {
    List<String> cards = notes.all("network_card");
    return (cards.isEmpty() || !Collections.disjoint(cards, services.host().networkCards()))
        && (!services.clock().mayStandStill() || notes.all("boot_id").contains(bootId()));
  }

  private String bootId() {
    return services.manager().state().bootId();
  }

  static Member memberIn(Fields fields) throws DamagedRecordException {
    long generation = fields.get("generation", Long::parseUnsignedLong);
    return fields.get("host_id", hostId -> new Member(Long.parseLong(hostId), generation));
  }

  static Fields fieldsOf(Member member) {
    return new Fields()
        .put("host_id", member.hostId())
        .put("generation", Long.toUnsignedString(member.generation()));
  }

  private static WitnessNotes notesIn(Fields fields) throws DamagedRecordException {
    Member member = memberIn(fields);
    Optional<OutageTerms> terms = Optional.empty();
    if (fields.find("short_time").isPresent()) {
      terms =
          Optional.of(
              new OutageTerms(
                  fields.get("short_time", Integer::parseInt),
                  fields.get("long_time", Integer::parseInt),
                  Set.copyOf(fields.all("witness", Long::parseLong))));
    }
    List<Member> answered = fields.items("answered", StoreOutagePort::memberIn);
    return new WitnessNotes(
        member,
        terms,
        Set.copyOf(fields.all("doubted", Long::parseLong)),
        fields.find("reconnecting").isPresent(),
        answered);
  }

  @Override
  public void saveNotes(WitnessNotes notes) throws IOException {
    Fields fields =
        fieldsOf(notes.member())
            .put("boot_id", bootId())
            .putAll("network_card", services.host().networkCards())
            .putAll("doubted", notes.doubted())
            .putItems(
                "answered", notes.answered().stream().map(StoreOutagePort::fieldsOf).toList());
    if (notes.isReconnecting()) {
      fields.put("reconnecting", "yes");
    }
    if (notes.terms().isPresent()) {
      OutageTerms terms = notes.terms().get();
      fields.put("short_time", terms.shortTime()).put("long_time", terms.longTime());
      fields.putAll("witness", terms.witnesses());
    }
    memory.save(name, NOTES, fields);
  }

  // ---- for the cluster ----

  /** See {@link Cluster#expectRestart}. */
  void expectRestart(boolean isExpected) {
    expectsRestart = isExpected;
  }

  /** Passes a message to the engine if it is about this store, and returns the answer. */
  Optional<PromiseMessage> receive(UUID about, PromiseMessage message) {
    return contacts
        .filter(known -> known.store().equals(about))
        // If the store was created anew, the saved contacts still have the identity of the old
        // lockspace. So the identity that the engine has read must match, too.
        .filter(_ -> identity().orElse(about).equals(about))
        .flatMap(_ -> outages().receive(LOCKSPACE, message));
  }

  /** The identity of the lockspace, once the engine has read it. That happens early in a join. */
  private Optional<UUID> identity() {
    return services
        .lockspaces()
        .find(LOCKSPACE)
        .filter(view -> view.spec().path().equals(store.address().lockspacePath()))
        .flatMap(LockspaceView::identity)
        .map(LockspaceIdentity::id);
  }

  boolean hasLeaseholdFormat() {
    return outages().hasLeaseholdFormat(LOCKSPACE);
  }

  /** This host's outage state; empty while it has no delta lease in the store. */
  Optional<OutageStanding> standing() {
    Map<Long, String> names = new TreeMap<>();
    contacts.ifPresent(known -> known.byHostId().forEach((id, its) -> names.put(id, its.name())));
    services
        .lockspaces()
        .hostsIfKnown(LOCKSPACE)
        .forEach(host -> names.putIfAbsent(host.hostId(), HostNames.displayName(host.ownerName())));
    return outages()
        .view(LOCKSPACE)
        .map(view ->
            new OutageStanding(
                store.address(), view, outages().peers(LOCKSPACE), names, announced()));
  }

  /**
   * Reads the records of the wanted format and the announced outage, and the other hosts'
   * addresses. If that fails, the last values stay.
   */
  void refresh() {
    Optional<UUID> identity = identity();
    try {
      reads.run("the records in " + store.path(), () -> readRecords(identity));
    } catch (LeaseFailure e) {
      // Storage that hangs is reported by the renewals.
    }
  }

  @FunctionalInterface
  private interface RecordReader<T> {
    Optional<T> read(Records records) throws IOException;
  }

  private void readRecords(Optional<UUID> identity) {
    try {
      Optional<StoreFormat> format = readIfValid(StoreFormat::wanted);
      Optional<AnnouncedOutage> outage = readIfValid(AnnouncedOutage::read);
      requestedSettings = Optional.of(new RequestedSettings(format, outage, failsOverFast()));
      if (identity.isPresent()) {
        readContacts(identity.get());
      }
    } catch (IOException e) {
      services.log().debug("the witnesses in " + store.path() + ": " + Reason.of(e));
    }
  }

  /** A fast failover would stop the survivors' guests on storage that a dead host stalls. */
  private boolean failsOverFast() {
    return services.config().outages().failsOverFast() && store.deadHostStall().isEmpty();
  }

  /**
   * Reads a record, and treats a damaged record as missing. The administrator's next command
   * replaces it.
   */
  private <T> Optional<T> readIfValid(RecordReader<T> reader) throws IOException {
    try {
      return reader.read(store.records());
    } catch (DamagedRecordException e) {
      return Optional.empty();
    }
  }

  private void readContacts(UUID identity) throws IOException {
    // For each host that is asked, whether it answers.
    Map<Long, Boolean> asked = new TreeMap<>();
    outages().peers(LOCKSPACE).forEach(peer -> asked.put(peer.hostId(), peer.answers()));
    outages().view(LOCKSPACE).stream()
        .flatMap(view -> view.witnesses().stream())
        .forEach(it -> asked.merge(it.hostId(), it.answer().isPresent(), Boolean::logicalOr));
    long now = services.clock().bootNanos();
    boolean areOld = now - contactsReadAt >= ADDRESS_AGE.toNanos();
    Map<Long, Contact> before = contacts.map(Contacts::byHostId).orElse(Map.of());
    Map<Long, Contact> found = new TreeMap<>();
    for (Map.Entry<Long, Boolean> host : asked.entrySet()) {
      long hostId = host.getKey();
      Optional<Contact> contact = Optional.ofNullable(before.get(hostId));
      if (areOld || contact.isEmpty() || !host.getValue()) {
        // A daemon publishes no address in the moment after its start, before it listens.
        Optional<Contact> known = contact;
        contact =
            HostRecord.read(store.records(), hostId)
                .map(Contact::of)
                .filter(published -> !published.addresses().isEmpty())
                .or(() -> known);
      }
      contact.ifPresent(it -> found.put(hostId, it));
    }
    contactsReadAt = areOld ? now : contactsReadAt;
    contacts = Optional.of(new Contacts(identity, found));
    if (!contacts.equals(savedContacts)) {
      saveContacts(identity, found);
      savedContacts = contacts;
    }
  }

  private String contactsName() {
    return name + "-contacts";
  }

  private void saveContacts(UUID identity, Map<Long, Contact> witnesses) throws IOException {
    List<Fields> items = new ArrayList<>();
    witnesses.forEach((hostId, contact) ->
        items.add(
            new Fields()
                .put("host_id", hostId)
                .put("name", contact.name())
                .putAll("address", contact.addresses())));
    Fields fields = new Fields().put("store", identity).putItems("witness", items);
    memory.replace(contactsName(), CONTACTS.encode(fields));
  }

  private Optional<Contacts> loadContacts() {
    try {
      return memory.read(contactsName(), CONTACTS, StoreOutagePort::contactsIn);
    } catch (IOException e) {
      return Optional.empty(); // The addresses are read from the store again.
    }
  }

  private static Contacts contactsIn(Fields fields) throws DamagedRecordException {
    Map<Long, Contact> witnesses = new TreeMap<>();
    for (Fields item : fields.items("witness")) {
      witnesses.put(
          item.get("host_id", Long::parseLong),
          new Contact(item.text("name"), item.all("address")));
    }
    return new Contacts(fields.get("store", UUID::fromString), witnesses);
  }
}
