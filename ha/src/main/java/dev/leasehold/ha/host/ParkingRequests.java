// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.config.LastStart;
import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.linux.ProcFile;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.UUID;

/**
 * The files by which a command asks this host's daemon to park a guest's list of snapshots ({@link
 * GuestArchive#PARKED}). A request counts only while its command lives.
 */
public record ParkingRequests(Path directory) {
  /**
   * This host's requests. They are not on the system disk, whose failure may be the reason for a
   * drain.
   */
  public static final ParkingRequests OF_HOST =
      new ParkingRequests(LastStart.directory().resolveSibling("parking"));

  /** Makes a request that lasts as long as a process, and returns its unique text. */
  public String make(UUID guest, int pid) throws IOException {
    String request = prefixOf(pid) + UUID.randomUUID();
    try (OpenDirectory open = OpenDirectory.createWithParents(directory)) {
      AtomicFile.replace(
          open, guest.toString(), out -> out.write(request.getBytes(StandardCharsets.UTF_8)), 0600);
    }
    return request;
  }

  /** Ends the request for a guest, if there is one. */
  public void withdraw(UUID guest) throws IOException {
    Files.deleteIfExists(directory.resolve(guest.toString()));
  }

  /** Returns the text of the request for a guest; empty if no living process has made one. */
  Optional<String> find(UUID guest) {
    try {
      String request = Files.readString(directory.resolve(guest.toString()));
      int pid = Integer.parseInt(request.split(" ", 2)[0]);
      return Optional.of(request)
          .filter(it -> it.startsWith(prefixOf(pid)) && !ProcFile.ending(pid));
    } catch (IOException | NumberFormatException e) {
      return Optional.empty(); // Without a request, libvirt keeps its list or gets it back.
    }
  }

  private static String prefixOf(int pid) {
    return pid + " " + ProcFile.startTicks(pid).orElse(0) + " ";
  }
}
