// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.SocketCalls;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;

/** Sends notifications about this service to systemd (sd_notify(3)). Thread-safe, never blocks. */
public final class ServiceManager {
  private final Optional<String> socket;
  private final Consumer<String> warning;

  /**
   * @param environment of this process; without NOTIFY_SOCKET no notification is sent
   * @param warning takes a line for the log if systemd cannot be told
   */
  public ServiceManager(Map<String, String> environment, Consumer<String> warning) {
    this.socket = Optional.ofNullable(environment.get("NOTIFY_SOCKET")).filter(p -> !p.isEmpty());
    this.warning = warning;
  }

  /** Tells systemd that the service is ready, with a status line. */
  public void ready(String status) {
    send("READY=1\nSTATUS=" + status);
  }

  /** Sets the status line that {@code systemctl status} shows. */
  public void status(String status) {
    send("STATUS=" + status);
  }

  /** Asks for this much more time to start or stop than the unit allows; systemd 236 and later. */
  public void extend(Duration more) {
    send("EXTEND_TIMEOUT_USEC=" + more.toNanos() / 1000);
  }

  /** Tells systemd that the service is stopping. */
  public void stopping() {
    send("STOPPING=1");
  }

  /**
   * Gives systemd a copy of a descriptor to keep while no process of the service runs: the next
   * process finds it under that name ({@link dev.leasehold.linux.socket.InheritedDescriptors}).
   * Systemd drops a descriptor whose other end hangs up.
   *
   * @param name ASCII without a colon, at most 255 characters
   */
  public void keep(String name, int descriptor) {
    send("FDSTORE=1\nFDNAME=" + name, descriptor);
  }

  /** Makes systemd close the descriptors that it keeps under that name. */
  public void stopKeeping(String name) {
    send("FDSTOREREMOVE=1\nFDNAME=" + name);
  }

  /** Whether there is a service manager. Without one, no descriptor outlives the process. */
  public boolean exists() {
    return socket.isPresent();
  }

  private void send(String message, int... descriptors) {
    if (socket.isPresent()) {
      int result = SocketCalls.datagram(socket.get(), message, descriptors);
      if (result < 0) {
        warning.accept("systemd was not told: " + Errno.describe(-result));
      }
    }
  }
}
