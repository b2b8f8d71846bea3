// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.simulator.libvirt;

import dev.leasehold.libvirt.client.Availability;
import dev.leasehold.libvirt.client.Bitmap;
import dev.leasehold.libvirt.client.DomainState;
import dev.leasehold.libvirt.client.GuestLog;
import dev.leasehold.libvirt.client.GuestLog.Sender;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.client.LibvirtException;
import dev.leasehold.libvirt.client.LifecycleEvent;
import dev.leasehold.libvirt.domain.DomainCapabilities;
import dev.leasehold.libvirt.domain.HostNeeds.Emulation;
import dev.leasehold.libvirt.leases.Guest;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.function.IntPredicate;

/**
 * The simulator's side of the port: a libvirt with one guest, which sends the events and keeps the
 * states and the log of docs/spec/libvirt-api.md. It has no clock; events arrive when {@link
 * #deliver} is called.
 */
final class ModelLibvirt implements Libvirt {
  static final String NAME = "web";
  private static final UUID GUEST = new UUID(1, 1);

  private final Deque<LifecycleEvent> events = new ArrayDeque<>();
  private Optional<Listener> listener = Optional.empty();
  private Availability availability = Availability.CONNECTED;
  private DomainState state = DomainState.UNKNOWN;
  private int pid = 100;
  private boolean isPersistent = true;
  private boolean hasProcess;
  private boolean hasStatusFile;

  /** Whether the guest has powered off while libvirt was away, so that its QEMU waits for it. */
  private boolean isPoweredOff;

  private GuestLog log = GuestLog.SILENT;
  private boolean isLogFull;
  private boolean isStorageFull;
  private int resumes;

  // ---- what the host shows ----

  /** The guest's last process. */
  Guest guest() {
    return new Guest(GUEST, NAME, pid);
  }

  boolean hasProcess() {
    return hasProcess;
  }

  boolean hasStatusFile() {
    return hasStatusFile;
  }

  GuestLog log() {
    return log;
  }

  boolean isUnavailable() {
    return availability.isUnavailable();
  }

  DomainState state() {
    return state;
  }

  /** How often libvirt was asked to resume the guest. */
  int resumes() {
    return resumes;
  }

  // ---- what happens to the guest ----

  void boot() {
    begin();
    send(LifecycleEvent.RESUMED, LifecycleEvent.STARTED);
  }

  /** A migration to this host begins. */
  void beginToArrive() {
    begin();
    send(LifecycleEvent.ARRIVING);
  }

  /** The migration to this host fails, perhaps because QEMU has crashed in its last phase. */
  void failToArrive() {
    end(DomainState.START_FAILED, LifecycleEvent.STOPPED_BY_FAILURE);
  }

  private void begin() {
    pid++;
    hasProcess = true;
    hasStatusFile = true;
    state = DomainState.RUNNING;
    write(GuestLog.SILENT);
  }

  /** The guest powers off, and QEMU exits without a line for libvirt's signal. */
  void powerOff() {
    isPoweredOff = isUnavailable();
    if (!isPoweredOff) {
      end(
          DomainState.SHUT_DOWN,
          LifecycleEvent.SHUTDOWN_BY_GUEST,
          LifecycleEvent.STOPPED_AFTER_SHUTDOWN);
    }
  }

  void destroy() {
    logSignal(Sender.LIBVIRT);
    end(
        DomainState.ENDED_BY_COMMAND,
        LifecycleEvent.SHUTDOWN_BY_HOST,
        LifecycleEvent.STOPPED_BY_COMMAND);
  }

  /** A destroy ends a start. QEMU logs the signal only once it has installed its handler. */
  void destroyDuringStart(boolean handlesSignals) {
    if (handlesSignals) {
      logSignal(Sender.LIBVIRT);
      send(LifecycleEvent.SHUTDOWN_BY_HOST);
    }
    end(DomainState.START_FAILED);
  }

  void migrateAway() {
    end(DomainState.MIGRATED, LifecycleEvent.SHUTDOWN_BY_HOST, LifecycleEvent.STOPPED_BY_MIGRATION);
  }

  /** libvirt signals the process after this event, but hangs before it has cleaned up. */
  void endWithoutCleanup(LifecycleEvent event) {
    logSignal(Sender.LIBVIRT);
    hasProcess = false;
    send(event);
  }

  /** libvirt finds out that the I/O error of the guest is a lack of space, and sends no event. */
  void learnOfLackOfSpace() {
    state = DomainState.PAUSED_BY_LACK_OF_SPACE;
  }

  void sigterm() {
    logSignal(Sender.STRANGER);
    quit();
  }

  /** QEMU exits as on a signal, but logs none. */
  void quit() {
    end(
        DomainState.SHUT_DOWN,
        LifecycleEvent.SHUTDOWN_BY_HOST,
        LifecycleEvent.STOPPED_AFTER_SHUTDOWN);
  }

  void sigkill() {
    end(DomainState.CRASHED, LifecycleEvent.STOPPED_BY_FAILURE);
  }

  private void end(DomainState reason, LifecycleEvent... sent) {
    hasProcess = false;
    if (!isUnavailable()) {
      logReason(reason);
      hasStatusFile = false;
      state = isPersistent ? reason : DomainState.UNKNOWN;
      send(sent);
    }
  }

  private void logSignal(Sender sender) {
    write(new GuestLog(Optional.empty(), Optional.of(sender)));
  }

  private void logReason(DomainState reason) {
    write(new GuestLog(Optional.of(reason), log.signal()));
  }

  /** Changes what the end of the log says. A hostile QEMU can make it say anything. */
  void write(GuestLog next) {
    log = isLogFull ? log : next;
  }

  /** From now on the log takes no line, so that it keeps the end of an earlier process. */
  void fillLog() {
    isLogFull = true;
  }

  /** QEMU's user has given another guest a name that contains this event. */
  void forge(LifecycleEvent event) {
    send(event);
  }

  void halt(DomainState cause) {
    state = cause;
    send(LifecycleEvent.HALTED);
  }

  /** A person suspends the guest. */
  void suspend() {
    if (state == DomainState.RUNNING) {
      state = DomainState.PAUSED;
      send(LifecycleEvent.SUSPENDED);
    }
  }

  /** Fills or frees the storage. The guest writes all the time. */
  void fillStorage(boolean isFull) {
    isStorageFull = isFull;
    if (isFull && state == DomainState.RUNNING) {
      halt(DomainState.PAUSED_BY_LACK_OF_SPACE);
    }
  }

  void undefine() {
    isPersistent = false;
  }

  // ---- what happens to libvirt and to the connection ----

  private void send(LifecycleEvent... sent) {
    if (availability == Availability.CONNECTED && listener.isPresent()) {
      events.addAll(List.of(sent));
    }
  }

  /** Lets the oldest event that is on its way arrive. */
  void deliver() {
    Optional.ofNullable(events.poll()).ifPresent(it -> listener.orElseThrow().event(NAME, it));
  }

  /** libvirt is stopped, or hangs. The events that are on their way are lost. */
  void leave(Availability how) {
    events.clear();
    become(how);
  }

  /**
   * libvirt is restarted. It cleans up after its guest, and forgets the reasons of earlier ends.
   */
  void restart() {
    if (hasStatusFile && (isPoweredOff || !hasProcess)) {
      state = isPoweredOff ? DomainState.SHUT_DOWN : DomainState.CRASHED;
      logReason(state);
      state = isPersistent ? state : DomainState.UNKNOWN;
      hasProcess = false;
      hasStatusFile = false;
      isPoweredOff = false;
    } else if (!hasProcess) {
      state = DomainState.UNKNOWN;
    }
    become(Availability.CONNECTED);
  }

  /** libvirt has been started, but has not yet reconnected to its guest, and answers nobody. */
  void beginToStart() {
    become(Availability.CONNECTING);
  }

  /** The daemon gets its connection to a libvirt that has been started. */
  void connect() {
    become(Availability.CONNECTED);
  }

  /** A destroy overtakes libvirt's reconnect to the guest. A QEMU that hangs logs no signal. */
  void destroyDuringReconnect(boolean hangs) {
    if (!hangs) {
      logSignal(Sender.LIBVIRT);
    }
    end(DomainState.UNKNOWN);
    connect();
  }

  private void become(Availability now) {
    availability = now;
    listener.ifPresent(it -> it.availability(now));
  }

  // ---- the port ----

  @Override
  public Subscription subscribe(Listener next) {
    listener = Optional.of(next);
    next.availability(availability);
    return () -> {
      listener = Optional.empty();
      events.clear();
    };
  }

  private void requireAnswer() throws LibvirtException {
    if (isUnavailable()) {
      throw LibvirtException.unanswered("libvirt does not answer");
    }
  }

  @Override
  public DomainState state(UUID guest) throws LibvirtException {
    requireAnswer();
    return state;
  }

  @Override
  public boolean hasOtherCalled(String name, UUID guest) throws LibvirtException {
    requireAnswer();
    return (isPersistent || hasProcess) && name.equals(NAME) && !guest.equals(GUEST);
  }

  @Override
  public void resume(UUID guest) throws LibvirtException {
    require(hasProcess, "domain is not running");
    resumes++;
    state = DomainState.RUNNING;
    send(LifecycleEvent.RESUMED);
    fillStorage(isStorageFull);
  }

  @Override
  public void create(String xml, BooleanSupplier isGivenUp) throws LibvirtException {
    require(!hasProcess, "domain is already active");
    boot();
  }

  @Override
  public void start(UUID guest, boolean discardsMemory, BooleanSupplier isGivenUp)
      throws LibvirtException {
    create(persistentXml(guest), isGivenUp);
  }

  @Override
  public void destroy(UUID guest) {
    throw new UnsupportedOperationException("the watch of guests destroys none");
  }

  @Override
  public void endCopy(Guest guest, IntPredicate signal) {
    throw new UnsupportedOperationException("the watch of guests ends no copy");
  }

  @Override
  public void shutdown(UUID guest) throws LibvirtException {
    require(hasProcess, "domain is not running");
    powerOff();
  }

  @Override
  public void define(String xml) throws LibvirtException {
    requireAnswer();
    isPersistent = true;
  }

  @Override
  public String persistentXml(UUID guest) throws LibvirtException {
    require(isPersistent, "domain is not persistent");
    return migratableXml(guest);
  }

  @Override
  public String migratableXml(UUID guest) throws LibvirtException {
    requireAnswer();
    return "<domain><name>%s</name><uuid>%s</uuid></domain>".formatted(NAME, GUEST);
  }

  @Override
  public String savedXml(UUID guest) throws LibvirtException {
    throw LibvirtException.refused("domain does not have managed save image");
  }

  @Override
  public void restore(Path memory, String xml, BooleanSupplier isGivenUp) throws LibvirtException {
    throw LibvirtException.refused("Failed to open file " + memory);
  }

  @Override
  public void discardMemory(UUID guest) throws LibvirtException {
    requireAnswer();
  }

  private void require(boolean condition, String refusal) throws LibvirtException {
    requireAnswer();
    if (!condition) {
      throw LibvirtException.refused(refusal);
    }
  }

  // The model has no autostart, snapshots, pools, secrets, emulators or other hosts.

  private static LibvirtException unsupported() {
    return LibvirtException.refused("this function is not supported by the connection driver");
  }

  @Override
  public void undefine(UUID guest, boolean hasTpm) throws LibvirtException {
    throw unsupported();
  }

  @Override
  public Optional<String> objectionTo(String hardware) {
    return Optional.empty();
  }

  @Override
  public void suspend(UUID guest) throws LibvirtException {
    throw unsupported();
  }

  @Override
  public void setAutostart(UUID guest, boolean isEnabled) throws LibvirtException {
    throw unsupported();
  }

  @Override
  public List<String> snapshotNames(UUID guest) throws LibvirtException {
    throw unsupported();
  }

  @Override
  public void forgetSnapshot(UUID guest, String name) throws LibvirtException {
    throw unsupported();
  }

  @Override
  public void redefineSnapshot(UUID guest, String xml, boolean isCurrent) throws LibvirtException {
    throw unsupported();
  }

  @Override
  public void findVolume(String pool, String volume) throws LibvirtException {
    throw unsupported();
  }

  @Override
  public List<String> checkpoints(UUID guest) throws LibvirtException {
    throw unsupported();
  }

  @Override
  public void redefineCheckpoint(UUID guest, String xml) throws LibvirtException {
    throw unsupported();
  }

  @Override
  public void forgetCheckpoint(UUID guest, String name) throws LibvirtException {
    throw unsupported();
  }

  @Override
  public Map<String, List<Bitmap>> bitmaps(UUID guest) throws LibvirtException {
    throw unsupported();
  }

  @Override
  public void removeBitmaps(UUID guest, List<Bitmap> bitmaps) throws LibvirtException {
    throw unsupported();
  }

  @Override
  public Migration migrate(
      UUID guest, String destination, Path running, Optional<String> xml, List<String> options)
      throws LibvirtException {
    throw unsupported();
  }

  @Override
  public void abortJob(UUID guest) throws LibvirtException {
    throw unsupported();
  }

  @Override
  public DomainCapabilities limits(Emulation guest) throws LibvirtException {
    throw unsupported();
  }

  @Override
  public boolean hasCpu(Emulation guest) throws LibvirtException {
    throw unsupported();
  }

  @Override
  public List<String> featuresOf(String model) throws LibvirtException {
    throw unsupported();
  }

  @Override
  public Set<String> secrets() {
    return Set.of();
  }

  @Override
  public Set<String> activePools() {
    return Set.of();
  }
}
