// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.state.DamagedRecordException;
import dev.leasehold.cluster.state.Fields;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.RecordKind;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.linux.HostName;
import dev.leasehold.linux.ProcFile;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.Optional;
import java.util.UUID;

/**
 * The identity of this host in the records of guests.
 *
 * @param id see {@link GuestRecord.Run#machine}
 * @param name the host's name, for messages
 */
public record ThisMachine(String id, String name) {
  private static final RecordKind KIND = new RecordKind("machine", 1);
  private static final String RECORD = "machine";

  /** For this long after its start, a guest is expected to allocate the rest of its memory. */
  private static final Duration GROWS = Duration.ofMinutes(10);

  /**
   * Identifies this host by a random number, because host ids and names may change hands. The name
   * counts too, because cloned hosts have the same state directory.
   *
   * @param state the state directory, where the number is kept from the first call on
   */
  public static ThisMachine of(Path state, LeaseholdConfig config) throws IOException {
    String name = config.hostName().orElseGet(HostName::current);
    String seed = seed(RecordDirectory.readableByAll(state.resolve("failover")));
    byte[] both = (seed + name).getBytes(StandardCharsets.UTF_8);
    return new ThisMachine(UUID.nameUUIDFromBytes(both).toString(), name);
  }

  private static String seed(Records records) throws IOException {
    try {
      Optional<Fields> kept = records.read(RECORD, KIND);
      if (kept.isPresent()) {
        return kept.get().text("seed");
      }
    } catch (DamagedRecordException e) {
      // The number is lost, so this host counts as a new one.
    }
    String seed = UUID.randomUUID().toString();
    records.replace(RECORD, KIND.encode(new Fields().put("seed", seed)));
    return seed;
  }

  /** Returns the free memory in MiB, less what recently started guests will still allocate. */
  public static long free(Collection<GuestFiles> guests, Instant now) {
    long free = mebibytes(Path.of("/proc/meminfo"), "MemAvailable:");
    for (GuestFiles guest : guests) {
      Optional<Instant> begun =
          ProcessHandle.of(guest.pid()).flatMap(it -> it.info().startInstant());
      if (begun.filter(now.minus(GROWS)::isBefore).isPresent()) {
        long has = mebibytes(ProcFile.of(guest.pid()).resolve("status"), "VmRSS:");
        free -= Math.max(0, guest.memory() - has);
      }
    }
    return free;
  }

  private static long mebibytes(Path file, String key) {
    try {
      return ProcFile.lines(file).stream()
          .filter(line -> line.startsWith(key))
          .mapToLong(line -> Long.parseLong(line.replaceAll("[^0-9]", "")) / 1024)
          .sum();
    } catch (IOException e) {
      return 0; // the process has ended
    }
  }
}
