// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux.socket;

import dev.leasehold.linux.ffi.FileSystemCalls;
import dev.leasehold.linux.ffi.SocketCalls;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The descriptors that systemd handed over to this process (sd_listen_fds(3)): the sockets of its
 * units, and what the process before this one gave it to keep ({@link
 * dev.leasehold.linux.ServiceManager#keep}). Each is given out once. Thread-safe.
 *
 * @param left the descriptors that nobody has taken yet; the list is mutable
 */
public record InheritedDescriptors(List<Descriptor> left) {
  private static final int FIRST = 3;

  /**
   * One descriptor that was handed over.
   *
   * @param name the name of its unit, or the name it was kept under; may be empty
   */
  public record Descriptor(String name, int number) {}

  /**
   * Collects all descriptors that were handed over. From now on no program that this process starts
   * inherits them.
   *
   * @param variables the environment of this process
   * @param pid of this process
   * @throws IOException if the variables are invalid, or a descriptor is not open
   */
  public static InheritedDescriptors of(Map<String, String> variables, long pid)
      throws IOException {
    if (!variables.getOrDefault("LISTEN_PID", "").equals(Long.toString(pid))) {
      return new InheritedDescriptors(new ArrayList<>());
    }
    int count;
    try {
      count = Integer.parseInt(variables.getOrDefault("LISTEN_FDS", "0"));
    } catch (NumberFormatException e) {
      throw new IOException("LISTEN_FDS is not a number", e);
    }
    List<String> names = List.of(variables.getOrDefault("LISTEN_FDNAMES", "").split(":", -1));
    List<Descriptor> all = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      if (SocketCalls.adoptDescriptor(FIRST + i) < 0) {
        throw new IOException("descriptor " + (FIRST + i) + " of LISTEN_FDS is not open");
      }
      all.add(new Descriptor(i < names.size() ? names.get(i) : "", FIRST + i));
    }
    return new InheritedDescriptors(all);
  }

  /** Takes the first descriptor of that name, if there is one. */
  public synchronized Optional<Integer> take(String name) {
    Optional<Descriptor> found = left.stream().filter(one -> one.name().equals(name)).findFirst();
    found.ifPresent(left::remove);
    return found.map(Descriptor::number);
  }

  /** Takes the remaining descriptor, if it is the only one and is not named after a socket unit. */
  public synchronized Optional<Integer> takeUnnamed() {
    boolean ofUnit = left.stream().anyMatch(one -> one.name().endsWith(".socket"));
    return left.size() == 1 && !ofUnit
        ? Optional.of(left.removeFirst().number())
        : Optional.empty();
  }

  /** Takes all descriptors whose names start with the prefix. */
  public synchronized List<Descriptor> takeAll(String prefix) {
    List<Descriptor> found = left.stream().filter(one -> one.name().startsWith(prefix)).toList();
    left.removeAll(found);
    return found;
  }

  /** Closes the descriptors that nobody has taken, and returns them. */
  public synchronized List<Descriptor> closeRest() {
    List<Descriptor> closed = List.copyOf(left);
    closed.forEach(one -> FileSystemCalls.close(one.number()));
    left.clear();
    return closed;
  }
}
