// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.linux.ffi.Errno;
import dev.leasehold.linux.ffi.SocketCalls;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;

/** What systemd is told of this service (sd_notify(3)). Thread-safe, never blocks. */
public final class ServiceManager {
  private final Optional<String> socket;
  private final Consumer<String> warning;

  /**
   * @param environment of this process; without NOTIFY_SOCKET nobody is told anything
   * @param warning takes a line for the log if systemd cannot be told
   */
  public ServiceManager(Map<String, String> environment, Consumer<String> warning) {
    this.socket = Optional.ofNullable(environment.get("NOTIFY_SOCKET")).filter(p -> !p.isEmpty());
    this.warning = warning;
  }

  /** The service can be used. */
  public void ready(String status) {
    tell("READY=1\nSTATUS=" + status);
  }

  /** What it is doing, for {@code systemctl status}. */
  public void status(String status) {
    tell("STATUS=" + status);
  }

  /** It needs so much longer to start or to end than its unit says; systemd 236 and later. */
  public void extend(Duration more) {
    tell("EXTEND_TIMEOUT_USEC=" + more.toNanos() / 1000);
  }

  /** It ends. */
  public void stopping() {
    tell("STOPPING=1");
  }

  /**
   * Gives systemd a copy of a descriptor to keep while no process of the service runs: the next one
   * finds it under that name ({@link dev.leasehold.linux.socket.HandedOver}). One whose other end
   * hangs up is forgotten by itself.
   *
   * @param name ASCII without a colon, at most 255 characters
   */
  public void keep(String name, int descriptor) {
    tell("FDSTORE=1\nFDNAME=" + name, descriptor);
  }

  /** Systemd closes its copies of that name. */
  public void keepNoMore(String name) {
    tell("FDSTOREREMOVE=1\nFDNAME=" + name);
  }

  /** Whether somebody keeps descriptors: else nothing outlives the process. */
  public boolean exists() {
    return socket.isPresent();
  }

  private void tell(String words, int... descriptors) {
    if (socket.isPresent()) {
      int result = SocketCalls.datagram(socket.get(), words, descriptors);
      if (result < 0) {
        warning.accept("systemd was not told: " + Errno.describe(-result));
      }
    }
  }
}
