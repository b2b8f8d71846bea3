// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.check;

import dev.leasehold.cluster.fault.Finding;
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
 * The host that is looked at.
 *
 * @param root what {@code /etc}, {@code /run} and {@code /dev} are below: {@code /} outside of
 *     tests
 * @param state where this host remembers lease directories
 * @param storage the lease directory's
 * @param programs what runs as root
 * @param hostName of this host
 * @param lockService the unit that libvirt's lock socket starts; empty: not known
 * @param denial whether SELinux keeps guests from asking
 * @param hostId which one this host's daemon has in the lease directory now; 0: none
 */
public record Surroundings(
    Path root,
    Path state,
    Storage storage,
    List<Program> programs,
    String hostName,
    Optional<String> lockService,
    Supplier<Optional<Finding>> denial,
    LongSupplier hostId) {
  /**
   * A process.
   *
   * @param name of its executable, without directory
   * @param started when, if that is known
   */
  public record Program(String name, Optional<Instant> started) {}

  /** Copies the list. */
  public Surroundings {
    programs = List.copyOf(programs);
  }

  /** This host. */
  public static Surroundings here(
      Path state, Storage storage, String hostName, LongSupplier hostId) {
    List<Program> programs = new ArrayList<>();
    for (ProcessHandle.Info process :
        ProcessHandle.allProcesses().map(ProcessHandle::info).toList()) {
      // Any user may have a libvirt of his own, or call his programs so.
      if (process.user().equals(Optional.of("root")) && process.command().isPresent()) {
        String command = process.command().get();
        programs.add(
            new Program(command.substring(command.lastIndexOf('/') + 1), process.startInstant()));
      }
    }
    return new Surroundings(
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

  /** Whether somebody listens there. */
  boolean listens(String socket) {
    Path path = file(socket);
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
