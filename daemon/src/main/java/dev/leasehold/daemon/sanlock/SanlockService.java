// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.sanlock;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.HostPorts;
import dev.leasehold.daemon.config.DaemonOption;
import dev.leasehold.daemon.service.DaemonContext;
import dev.leasehold.daemon.service.Service;
import dev.leasehold.daemon.status.ReportServer;
import dev.leasehold.daemon.status.StatusProvider;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.port.Watchdog;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.libvirt.leases.PluginGuests;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.socket.PeerProcess;
import dev.leasehold.linux.socket.RebindingListener;
import dev.leasehold.linux.socket.SocketFile;
import dev.leasehold.linux.socket.StreamConnection;
import dev.leasehold.linux.socket.UnixSockets;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.sanlock.server.DaemonSide;
import dev.leasehold.sanlock.server.SanlockServer;
import dev.leasehold.sanlock.server.ServerLimits;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * The sanlock socket of a daemon (docs/spec/wire.md 1.1), and the status socket beside it. If
 * systemd listens at the sanlock socket, the service uses systemd's descriptor.
 */
public final class SanlockService extends Service {
  private static final String SOCKET = "sanlock.sock";

  /** The name under which systemd hands this service's socket over. */
  public static final String SYSTEMD_NAME = "leasehold-sanlock.socket";

  private static final int MODE = 0660;

  /**
   * sanlock's daemon has a backlog of 5, with which clients wait in connect(2) during a boot storm.
   */
  private static final int BACKLOG = 128;

  private final PluginGuests guests;
  private volatile Optional<SanlockServer> server = Optional.empty();
  private volatile Optional<ReportServer> reportServer = Optional.empty();

  private final StatusProvider status;

  /**
   * Creates the service, which serves nothing before {@link #start}.
   *
   * @param status makes the report for {@code status} and the other commands
   */
  public SanlockService(DaemonContext context, StatusProvider status) {
    super(context, "sanlock");
    this.status = status;
    this.guests =
        new PluginGuests(
            context.manager(), context.world(), ConfigFiles.QEMU_SANLOCK, context.log()::log);
  }

  @Override
  public void start() throws IOException {
    RebindingListener listener = listener();
    ReportServer.Beside beside =
        new ReportServer.Beside(
            listener.path(), context.kept().sockets(), context.tasks(), context.log()::warn);
    // This comes first: a command takes a daemon that has only the sanlock socket for sanlock's.
    reportServer = ReportServer.start(beside, status, context.events().notifier());
    SanlockServer made =
        new SanlockServer(listener, context.manager(), new Side(), ServerLimits.DEFAULT);
    server = Optional.of(made);
    resume(made);
    callProcess(); // A script may look for the process as soon as it has an answer.
    made.start();
  }

  /** Names this process "sanlock", because scripts look for a process of that name. */
  private void callProcess() {
    try {
      Files.writeString(Path.of("/proc/self/comm"), name());
    } catch (IOException e) {
      context.log().debug("this process has another name than " + name() + ": " + e.getMessage());
    }
  }

  /** Resumes the registered clients of the previous daemon. */
  private void resume(SanlockServer made) {
    List<HolderSnapshot> holders = context.resources().holders();
    Map<HolderId, StreamConnection> connections = context.kept().takeClients(holders);
    for (HolderSnapshot holder : holders) {
      Optional<StreamConnection> connection = Optional.ofNullable(connections.get(holder.id()));
      if (connection.isPresent()) {
        made.resume(connection.get(), holder);
      } else if (holder.lifetime() == Lifetime.CONNECTION) {
        context.manager().leases().endWithProcess(holder.id());
      }
    }
  }

  private RebindingListener listener() throws IOException {
    Optional<Integer> inherited = context.kept().inheritedDescriptors().take(SYSTEMD_NAME);
    SocketFile file =
        new SocketFile(
            context.environment().runDirectory().resolve(SOCKET),
            MODE,
            OptionalInt.of(context.account().uid()),
            OptionalInt.of(context.account().gid()),
            BACKLOG);
    if (inherited.isPresent()) {
      RebindingListener listener = context.inherited(inherited.get(), file);
      give(file);
      return listener;
    }
    // We hold the directory's lock, so any socket here is stale or illegitimate.
    Files.deleteIfExists(file.path());
    return context.listener(file);
  }

  /**
   * Sets the socket's owner. systemd gives it to root, as a unit cannot name a group that may not
   * exist.
   */
  private void give(SocketFile file) {
    try {
      UnixSockets.own(file);
    } catch (IOException e) {
      Account owner = context.account();
      String message =
          ("%s cannot be given to user %s and group %s, so clients of that group (VDSM) cannot"
                  + " connect: %s; set SocketUser= and SocketGroup= in a drop-in of %s")
              .formatted(file.path(), owner.uid(), owner.gid(), e.getMessage(), SYSTEMD_NAME);
      context.log().warn(message);
    }
  }

  @Override
  public void close() {
    super.close();
    server.ifPresent(SanlockServer::close);
    reportServer.ifPresent(ReportServer::close);
  }

  /** The operations that the sanlock server needs from the daemon. */
  private final class Side implements DaemonSide {
    @Override
    public Map<String, String> options() {
      Map<String, String> shown =
          context.options().shown(context.account().uid(), context.account().gid());
      // The watchdog of the previous daemon may still be in effect.
      shown.put("use_watchdog", context.watchdogOff().isEmpty() ? "1" : "0");
      shown.put("kill_grace_seconds", Integer.toString(context.grace()));
      return shown;
    }

    @Override
    public Map<String, String> more() {
      Watchdog watchdog = context.watchdog();
      Map<String, String> message = new LinkedHashMap<>();
      message.put("watchdog_protects", watchdog.protects() ? "1" : "0");
      message.put("watchdog_armed", Integer.toString(watchdog.armed()));
      watchdog.resetComing().ifPresent(at -> message.put("watchdog_resets_at", Long.toString(at)));
      message.put("watchdog_fire_timeout", Integer.toString(context.watchdog().fireTimeout()));
      return message;
    }

    @Override
    public boolean isOperator(PeerProcess peer) {
      return DaemonSide.super.isOperator(peer) || context.operators().contains(peer.uid());
    }

    @Override
    public void registered(HolderId holder, StreamConnection connection) {
      context.kept().keep(holder, connection);
    }

    @Override
    public void unregistered(HolderId holder) {
      context.kept().stopKeeping(holder);
    }

    @Override
    public void beforeExec(HolderId holder, int pid) throws LeaseException {
      guests.beforeExec(holder, pid);
    }

    @Override
    public boolean createsLease(ResourceLocation where) {
      String name = where.id().resource().toString();
      if (!StoreAddress.isStore(where.id().lockspace().toString()) || !LeaseName.is(name)) {
        return false;
      }
      StoreAddress named = StoreAddress.ofLockspace(where.disks().getFirst().path());
      LeaseStore store = LeaseStore.at(HostPorts.system(), named);
      return !store.supports(LeaseStore.Use.WITHOUT_DAEMON)
          && where.disks().equals(named.lease(name).disks())
          && context
              .store()
              .map(joined -> StoreAddress.ofLockspace(joined.spec().path()).path())
              .filter(store::isAlsoAt)
              .isPresent();
    }

    @Override
    public boolean mayRepeat(int pid, List<ResourceId> leases) {
      return guests.mayRepeat(pid, leases);
    }

    @Override
    public List<String> runner(PeerProcess peer, String program) throws LeaseException {
      return new KillRunner(context.options().list(DaemonOption.ROOT_KILLPATH)).of(peer, program);
    }

    @Override
    public boolean canRun(List<String> runner, String program) {
      List<String> trial = new ArrayList<>(runner);
      trial.addAll(List.of("/usr/bin/test", "-f", program, "-a", "-x", program));
      return context.ports().processes().succeeds(trial);
    }

    @Override
    public byte[] log() {
      return context.log().dump();
    }

    @Override
    public void logLine(System.Logger.Level level, String line) {
      context.log().log(level, line);
    }

    @Override
    public long monotonicSeconds() {
      return context.clock().monotonicSeconds();
    }

    @Override
    public void engineEnded() {
      context.end().run();
    }
  }
}
