// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.linux;

import dev.leasehold.linux.ffi.AccountCalls;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.stream.Stream;

/**
 * A user of this host, with the group to use for that user.
 *
 * @param user the user's name
 */
public record Account(String user, int uid, int gid) {

  /** Root and its group. */
  public static final Account ROOT = new Account("root", 0, 0);

  /** The effective user and group of the calling thread; the name is empty. */
  public static Account current() {
    return new Account("", AccountCalls.effectiveUser(), AccountCalls.effectiveGroup());
  }

  /**
   * The real user id, which is that of the user who started this process. If that is root, the
   * process can act as any user, whatever its effective id is now.
   */
  public static int starter() {
    return AccountCalls.realUser();
  }

  /** The user of that name, and its own group, if there is one. May ask a name service. */
  public static Optional<Account> ofUser(String name) {
    List<Integer> ids = AccountCalls.user(name);
    return ids.isEmpty()
        ? Optional.empty()
        : Optional.of(new Account(name, ids.getFirst(), ids.getLast()));
  }

  /** The name of a user in /etc/passwd, else its number: no name service is asked. */
  public static String name(int uid) {
    String number = Integer.toUnsignedString(uid);
    try (Stream<String> lines = Files.lines(Path.of("/etc/passwd"), StandardCharsets.ISO_8859_1)) {
      return lines
          .map(line -> line.split(":", -1))
          .filter(fields -> fields.length > 2 && fields[2].equals(number))
          .map(fields -> fields[0])
          .findFirst()
          .orElse(number);
    } catch (IOException | UncheckedIOException e) {
      return number;
    }
  }

  /** The group of that name, if there is one. May ask a name service. */
  public static OptionalInt group(String name) {
    return AccountCalls.group(name).stream().mapToInt(id -> id).findFirst();
  }

  /** Returns a copy with another group. */
  public Account withGid(int other) {
    return new Account(user, uid, other);
  }
}
