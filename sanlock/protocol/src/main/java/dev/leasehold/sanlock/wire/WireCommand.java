// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The commands, with their numbers and what follows the header (docs/spec/wire.md 3). sanlock 5 has
 * removed the commands 35 to 40, and added 41 to 44 (docs/spec/sanlock-5.md 5.2).
 */
public enum WireCommand {
  REGISTER(1, BodyShape.NONE),
  ADD_LOCKSPACE(2, BodyShape.LOCKSPACE, Flags.ASYNC | Flags.ADD_NODELAY | Flags.ADD_NO_WATCHDOG),
  REM_LOCKSPACE(3, BodyShape.LOCKSPACE, Flags.ASYNC | Flags.REM_UNUSED),
  SHUTDOWN(4, BodyShape.NONE),
  STATUS(5, BodyShape.NONE),
  LOG_DUMP(6, BodyShape.NONE),
  ACQUIRE(7, BodyShape.ACQUIRE, Flags.ACQUIRE_BITS),
  RELEASE(8, BodyShape.RELEASE, Flags.RELEASE_BITS),
  INQUIRE(9, BodyShape.NONE),
  RESTRICT(10, BodyShape.NONE),
  REQUEST(11, BodyShape.RESOURCE_DISKS, Flags.REQUEST_NEXT_LVER),
  ALIGN(12, BodyShape.DISK),
  EXAMINE_LOCKSPACE(13, BodyShape.LOCKSPACE),
  EXAMINE_RESOURCE(14, BodyShape.RESOURCE),
  HOST_STATUS(15, BodyShape.LOCKSPACE),
  INQ_LOCKSPACE(16, BodyShape.LOCKSPACE),
  KILLPATH(17, BodyShape.KILLPATH),
  WRITE_LOCKSPACE(18, BodyShape.LOCKSPACE, Flags.WRITE_FLAGS | Flags.WRITE_NO_CAW),
  WRITE_RESOURCE(19, BodyShape.RESOURCE_DISKS, Flags.WRITE_CLEAR | Flags.WRITE_NO_CAW),
  READ_LOCKSPACE(20, BodyShape.LOCKSPACE),
  READ_RESOURCE(21, BodyShape.RESOURCE_DISKS),
  GET_LOCKSPACES(22, BodyShape.NONE),
  GET_HOSTS(23, BodyShape.LOCKSPACE),
  READ_RESOURCE_OWNERS(24, BodyShape.RESOURCE_DISKS),
  SET_LVB(25, BodyShape.VALUE, 0),
  GET_LVB(26, BodyShape.RESOURCE),
  CONVERT(27, BodyShape.RESOURCE, Flags.OWNER_NOWAIT | Flags.FOR_CLIENT_ID),
  VERSION(28, BodyShape.NONE),
  SHUTDOWN_WAIT(29, BodyShape.NONE),
  REG_EVENT(30, BodyShape.LOCKSPACE_EVENT),
  END_EVENT(31, BodyShape.LOCKSPACE),
  SET_EVENT(32, BodyShape.LOCKSPACE_EVENT, Flags.EVENT_BITS),
  SET_CONFIG(33, BodyShape.LOCKSPACE),
  RENEWAL(34, BodyShape.LOCKSPACE),
  FORMAT_RINDEX(35, BodyShape.INDEX, Flags.INDEX_NO_LOCKSPACE),
  UPDATE_RINDEX(
      36, BodyShape.INDEX_ENTRY, Flags.INDEX_NO_LOCKSPACE | Flags.INDEX_ADD | Flags.INDEX_REM),
  LOOKUP_RINDEX(37, BodyShape.INDEX_ENTRY),
  CREATE_RESOURCE(38, BodyShape.INDEX_ENTRY, Flags.INDEX_NO_LOCKSPACE),
  DELETE_RESOURCE(39, BodyShape.INDEX_ENTRY, Flags.INDEX_NO_LOCKSPACE),
  REBUILD_RINDEX(40, BodyShape.INDEX, Flags.INDEX_NO_LOCKSPACE),
  ACQUIRE2(41, BodyShape.ACQUIRE, Flags.ACQUIRE_BITS),
  READ_LOCKSPACE_HOST(42, BodyShape.LOCKSPACE),
  INIT_LOCKSPACE_HOST(43, BodyShape.LOCKSPACE_RECORD, Flags.INIT_HOST_NO_CAW),
  SET_HOST(44, BodyShape.LOCKSPACE_HOST, 0);

  private static final Map<Integer, WireCommand> BY_NUMBER =
      Stream.of(values()).collect(Collectors.toMap(WireCommand::number, Function.identity()));

  private final int number;
  private final BodyShape shape;
  private final int knownFlags;

  /** Creates a command that writes nothing to the storage, so that unknown flags may be ignored. */
  WireCommand(int number, BodyShape shape) {
    this(number, shape, -1);
  }

  WireCommand(int number, BodyShape shape, int knownFlags) {
    this.number = number;
    this.shape = shape;
    this.knownFlags = knownFlags;
  }

  /** The command of a number, or empty for one that no sanlock has. */
  public static Optional<WireCommand> ofNumber(int number) {
    return Optional.ofNullable(BY_NUMBER.get(number));
  }

  /** The number in the header. */
  public int number() {
    return number;
  }

  /** What follows the header of a request. */
  public BodyShape shape() {
    return shape;
  }

  /**
   * The unknown bits in {@code flags}, which a command that writes must not ignore. A newer client
   * may mean something else by them: with flag 1, WRITE_LOCKSPACE changes an existing lockspace
   * instead of formatting it (docs/spec/sanlock-5.md 5.3).
   */
  public int unknownFlags(int flags) {
    return flags & ~knownFlags;
  }
}
