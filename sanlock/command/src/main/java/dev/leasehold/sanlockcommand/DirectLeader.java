// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlockcommand;

import dev.leasehold.engine.LeaseManager;
import dev.leasehold.lease.LeaseArea;
import dev.leasehold.lease.ValidityCheck;
import dev.leasehold.ondisk.ErrorCode;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaderBuilder;
import dev.leasehold.ondisk.LeaderField;
import dev.leasehold.ondisk.LeaderRecord;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;
import dev.leasehold.sanlock.wire.CNumbers;
import dev.leasehold.sanlock.wire.WireDisk;
import dev.leasehold.sanlock.wire.WireLockspace;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * {@code direct read_leader} and {@code write_leader}, which print or change a leader record. Its
 * text form has a line {@code field value} for each field (docs/spec/wire.md 7.5).
 */
record DirectLeader(Line line, SafeOutput out) {

  private static final int EFAULT = 14;
  private static final int ENOENT = 2;
  private static final int EIO = 5;
  private static final Pattern WORDS = Pattern.compile("\\s*(\\S+)\\s+(\\S+)(?s:.*)");
  private static final Pattern HEX = Pattern.compile("0x([0-9a-fA-F]{1,16}).*");

  /** Fields that have other names in the record of a host id. */
  private static final Map<String, String> OF_HOST =
      Map.of("write_id", "extra1", "write_generation", "extra2", "write_timestamp", "extra3");

  int read() {
    Optional<WireDisk> place = line.location();
    long hostId = ofHost() ? line.lockspace().hostId() : 1;
    if (place.isEmpty() || hostId < 1) {
      return out.done("read_leader", ErrorCode.EINVAL.number());
    }
    int result = DirectActions.result(() -> check(place.get()));
    if (ofHost() && result == ErrorCode.LEADER_MAGIC.number()) {
      result = withoutMagic(place.get());
    }
    out.done("read_leader", result);
    // Print the record even if it failed the checks.
    try (DirectDisk disk = DirectDisk.open(place.get().path().toString(), line, false)) {
      int sector = line.sectorSize() == 0 ? disk.store().ioUnit() : line.sectorSize();
      print(disk.leader(place.get().offset() + (hostId - 1) * sector));
    } catch (LeaseException e) {
      // The record cannot be read, so only the result code is printed.
    }
    return result;
  }

  private void check(WireDisk location) throws LeaseException {
    LeaseManager engine = DirectActions.engine();
    if (ofHost()) {
      WireLockspace wire = line.lockspace();
      Optional<Name> name = Optional.of(wire.name()).filter(given -> !given.isEmpty());
      engine
          .lockspaces()
          .readLockspace(DirectActions.path(location), location.offset(), wire.hostId(), name);
    } else {
      engine.leases().readResource(DirectActions.location(line.resources().getFirst()));
    }
  }

  /**
   * The result for a host record without a magic number. The original sanlock command returns -1 if
   * not even the sizes of the lockspace can be read.
   */
  private int withoutMagic(WireDisk location) {
    try (DirectDisk disk = DirectDisk.open(location.path().toString(), line, false)) {
      boolean sized =
          disk.leaderAt(location.offset()).flatMap(DirectDisk::smallestArea).isPresent();
      return (sized ? ErrorCode.LEADER_MAGIC : ErrorCode.EPERM).number();
    } catch (LeaseException e) {
      return e.code().number();
    }
  }

  /**
   * Writes the values from the file of {@code -F} into the record, whoever owns it. This is for
   * repairs and tests: nothing is checked, and it can destroy a lease that is in use.
   */
  int write() {
    Optional<String> file = line.text('F');
    if (file.isEmpty()) {
      return unopened(EFAULT, "(null)");
    }
    List<String> lines;
    try {
      String text = Files.readString(Path.of(file.get()), StandardCharsets.ISO_8859_1);
      lines = text.isEmpty() ? List.of() : List.of(text.split("(?<=\n)"));
    } catch (IOException e) {
      return unopened(e instanceof NoSuchFileException ? ENOENT : EIO, file.get());
    }
    WireDisk location = line.location().orElse(WireDisk.NONE);
    try (DirectDisk disk = DirectDisk.open(location.path().toString(), line, true)) {
      long offset = ofHost() ? hostOffset(disk, location.offset()) : location.offset();
      LeaderRecord after = edited(disk.leader(offset), lines);
      Optional<Geometry> sizes = DirectDisk.smallestArea(after);
      if (sizes.isEmpty()) {
        return out.done("write_leader", ErrorCode.EINVAL.number());
      }
      Duration timeout = disk.timeout();
      new LeaseArea(disk.store(), offset, sizes.get())
          .writeSector(0, to -> after.encode(to, 0), timeout, timeout, ValidityCheck.NONE);
      out.done("write_leader", 0);
      print(after);
      return 0;
    } catch (LeaseException e) {
      edited(LeaderRecord.decode(MemorySegment.ofArray(new byte[LeaderRecord.SIZE]), 0), lines);
      int result = e.code().number();
      return out.done("write_leader", ofHost() ? DirectActions.ofLockspace(result) : result);
    }
  }

  private int unopened(int errno, String name) {
    out.println("open error " + errno + " " + name);
    return 1;
  }

  /** Whether the command line names the record of a host id, and not that of a resource. */
  private boolean ofHost() {
    return line.hasLockspacePath();
  }

  private long hostOffset(DirectDisk disk, long lockspace) throws LeaseException {
    long host = line.lockspace().hostId();
    if (host < 1) {
      throw ErrorCode.EINVAL.fault("there is no host id 0");
    }
    Optional<Geometry> recorded = DirectDisk.smallestArea(disk.leader(lockspace));
    return lockspace
        + (host - 1) * recorded.map(Geometry::sectorSize).orElse(disk.store().ioUnit());
  }

  /** Applies the values of the file to a record. Prints the skipped lines and the checksum. */
  private LeaderRecord edited(LeaderRecord before, List<String> lines) {
    Map<String, LeaderField> fields = fields(ofHost() || line.resources().isEmpty());
    LeaderBuilder builder = before.toBuilder();
    int given = 0;
    for (String text : lines) {
      Matcher matcher = WORDS.matcher(text);
      if (!matcher.matches()) {
        out.print("ignore line: \"" + text + "\"\n");
        continue;
      }
      LeaderField field = fields.get(matcher.group(1));
      if (field == null) {
        out.print("ignore field: \"" + matcher.group(1) + "\"\n");
        continue;
      }
      String value = matcher.group(2);
      // A value that cannot be parsed leaves its field unchanged.
      switch (field) {
        case CHECKSUM -> given = hex(value).orElse(given);
        case MAGIC, VERSION, FLAGS -> hex(value).ifPresent(number -> builder.set(field, number));
        case SPACE_NAME -> builder.spaceName(name(value));
        case RESOURCE_NAME -> builder.resourceName(name(value));
        case IO_TIMEOUT ->
            CNumbers.unsigned(value).ifPresent(number -> builder.set(field, number & 0xFFFF));
        default -> CNumbers.unsigned(value).ifPresent(number -> builder.set(field, number));
      }
    }
    LeaderRecord right = builder.build();
    String checksum = Integer.toHexString(right.checksum());
    if (!line.flag('f')) {
      out.println("use new generated checksum " + checksum);
      return right;
    }
    String wanted = Integer.toHexString(given);
    out.println("warning: using specified checksum " + wanted + " (generated is " + checksum + ")");
    // The original sanlock command ignores the given checksum in a resource's record.
    return ofHost() ? builder.withChecksum(given) : right;
  }

  private static Optional<Integer> hex(String value) {
    Matcher digits = HEX.matcher(value);
    return digits.matches()
        ? Optional.of((int) Long.parseUnsignedLong(digits.group(1), 16))
        : Optional.empty();
  }

  private static Name name(String value) {
    byte[] bytes = value.getBytes(StandardCharsets.ISO_8859_1);
    return Name.ofBytes(Arrays.copyOf(bytes, Name.SIZE));
  }

  private void print(LeaderRecord leader) {
    fields(ofHost()).forEach((name, field) -> out.println(name + " " + text(leader, field)));
  }

  private static String text(LeaderRecord leader, LeaderField field) {
    return switch (field) {
      case MAGIC, VERSION, FLAGS, CHECKSUM -> "0x" + Long.toHexString(leader.get(field));
      case SPACE_NAME -> leader.spaceName().toString();
      case RESOURCE_NAME -> leader.resourceName().toString();
      default -> Long.toUnsignedString(leader.get(field));
    };
  }

  /** The fields by the names under which they are printed, in the order of the record. */
  private static Map<String, LeaderField> fields(boolean ofHost) {
    Map<String, LeaderField> fields = new LinkedHashMap<>();
    for (LeaderField field : LeaderField.values()) {
      String name = field.name().toLowerCase(Locale.ROOT);
      if (!name.startsWith("unused")) {
        fields.put(ofHost ? OF_HOST.getOrDefault(name, name) : name, field);
      }
    }
    return fields;
  }
}
