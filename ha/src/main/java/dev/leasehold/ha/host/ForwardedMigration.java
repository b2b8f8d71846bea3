// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.MaintenanceSettings;
import dev.leasehold.libvirt.client.Libvirt;
import dev.leasehold.libvirt.client.LibvirtException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.regex.Pattern;

/**
 * A migration whose memory goes through a socket that ssh forwards: ssh listens on the source, and
 * QEMU at the same path on the destination. If sshd or the confinement of QEMU forbids that, the
 * migration begins again in libvirt's slower tunnel (docs/decisions/0139-a-user-for-migrations.md).
 * Not thread-safe.
 */
final class ForwardedMigration implements Libvirt.Migration {
  /** {@code leasehold-ssh} creates this directory, except under SELinux. */
  private static final Path DIRECTORY = Path.of("/run/libvirt/leasehold");

  /** The names of guests that fit into the path of a socket, into a URI, and into ssh's options. */
  private static final Pattern PLAIN_NAME = Pattern.compile("[\\w.-]{1,48}");

  /**
   * The words by which libvirt and QEMU say that the stream has failed, so that the guest is still
   * here.
   */
  private static final Pattern FAULT =
      Pattern.compile(DIRECTORY + "/|job 'migration out' (unexpectedly )?failed");

  /** Has libvirt begin the guest's migration. */
  interface Route {
    Libvirt.Migration begin(String uri, List<String> options) throws IOException;
  }

  private final String guest;
  private final String host;
  private final MaintenanceSettings settings;
  private final Route route;
  private final Consumer<String> log;
  private final Path socket;
  private Libvirt.Migration current;
  private boolean isTunnelled;

  /** Begins the migration of the guest with this name to a host. */
  ForwardedMigration(
      String guest, String host, MaintenanceSettings settings, Route route, Consumer<String> log)
      throws IOException {
    this.guest = guest;
    this.host = host;
    this.settings = settings;
    this.route = route;
    this.log = log;
    // libvirt's AppArmor profile of a guest allows just the sockets with this ending
    // (docs/spec/libvirt-api.md). The name is no secret.
    this.socket =
        DIRECTORY.resolve(
            Long.toHexString(UUID.randomUUID().getLeastSignificantBits())
                + ".tunnelmigrate.dest."
                + (PLAIN_NAME.matcher(guest).matches() ? guest : ""));
    List<String> options = new ArrayList<>(settings.ownOptionsFor(host));
    options.addAll(List.of("--migrateuri", "unix://" + socket));
    // libvirt passes no options of ours to ssh, so leasehold-ssh gets the socket as a key file.
    this.current = route.begin(settings.uriOf(host) + "&keyfile=" + socket, options);
  }

  /** Whether this host is prepared for such migrations, and the site has chosen no other way. */
  static boolean isPossible(MaintenanceSettings settings) {
    return settings.mayForwardStream() && Files.isDirectory(DIRECTORY);
  }

  @Override
  public boolean isDone() throws LibvirtException {
    try {
      boolean isDone = current.isDone();
      if (isDone) {
        removeSocket();
      }
      return isDone;
    } catch (LibvirtException e) {
      removeSocket();
      // Only a refusal counts: after a lost connection the guest may be running on the destination.
      if (isTunnelled || !e.isRefusal() || !FAULT.matcher(e.message()).find()) {
        throw e;
      }
      beginTunnel(e);
      return false;
    }
  }

  private void beginTunnel(LibvirtException cause) throws LibvirtException {
    log.accept(
        "guest %s migrates to %s through libvirt's slower tunnel, because the forwarded socket has failed: %s"
            .formatted(guest, host, cause.message()));
    isTunnelled = true;
    try {
      current = route.begin(settings.uriOf(host), settings.optionsFor(host));
    } catch (IOException e) {
      cause.addSuppressed(e);
      throw cause;
    }
  }

  @Override
  public int percent() {
    return current.percent();
  }

  @Override
  public void cutOff() {
    current.cutOff();
    removeSocket();
  }

  private void removeSocket() {
    try {
      Files.deleteIfExists(socket);
    } catch (IOException e) {
      // systemd-tmpfiles removes it after a day.
    }
  }
}
