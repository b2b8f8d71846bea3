// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.check;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.storage.Storage;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * The host that the checks examine.
 *
 * @param root the parent of {@code /etc}, {@code /run} and {@code /dev}: {@code /} outside of tests
 * @param state the state directory, where this host remembers lease directories
 * @param storage gives access to the lease directory
 * @param programs the processes that run as root
 * @param hostName the name of this host
 * @param lockService the unit that libvirt's lock socket starts; empty if it is not known
 * @param denial gives a finding if SELinux keeps guests from the lock socket
 * @param hostId gives the daemon's current host id in the lease directory, or 0 if it has none
 */
public record HostEnvironment(
    Path root,
    Path state,
    Storage storage,
    List<Program> programs,
    String hostName,
    Optional<String> lockService,
    Supplier<Optional<Problem>> denial,
    LongSupplier hostId) {
  /**
   * A running process.
   *
   * @param name the name of its executable, without the directory
   * @param started its start time, if that is known
   */
  public record Program(String name, Optional<Instant> started) {}

  /** Copies the list. */
  public HostEnvironment {
    programs = List.copyOf(programs);
  }

  /** Describes the real host on which this process runs. */
  public static HostEnvironment here(
      Path state, Storage storage, String hostName, LongSupplier hostId) {
    List<Program> programs = new ArrayList<>();
    for (ProcessHandle.Info process :
        ProcessHandle.allProcesses().map(ProcessHandle::info).toList()) {
      // Only root's processes count: any user may run a session libvirt, or a program of
      // the same name.
      if (process.user().equals(Optional.of("root")) && process.command().isPresent()) {
        String command = process.command().get();
        programs.add(
            new Program(command.substring(command.lastIndexOf('/') + 1), process.startInstant()));
      }
    }
    return new HostEnvironment(
        Path.of("/"),
        state,
        storage,
        programs,
        hostName,
        LockSocket.service(),
        LockSocket::denied,
        hostId);
  }

  /** This host as the cluster sees it. */
  HostSystem system() {
    return new LinuxHost(storage, new LinuxClock(), state, root);
  }

  /** A file of the host by its absolute path. */
  Path file(String absolute) {
    return root.resolve(absolute.substring(1));
  }

  Optional<Program> running(List<String> names) {
    return programs.stream().filter(program -> names.contains(program.name())).findFirst();
  }

  /** Whether a process listens at the socket. */
  boolean listens(String socket) {
    return listens(file(socket));
  }

  /** Whether a process listens at the socket with this path. */
  public static boolean listens(Path path) {
    if (!Files.exists(path)) {
      return false;
    }
    try (SocketChannel channel = SocketChannel.open(StandardProtocolFamily.UNIX)) {
      return channel.connect(UnixDomainSocketAddress.of(path));
    } catch (IOException | IllegalArgumentException e) {
      return false;
    }
  }
}
