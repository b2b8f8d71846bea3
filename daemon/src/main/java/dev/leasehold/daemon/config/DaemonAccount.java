// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.config;

import dev.leasehold.linux.Account;
import java.io.IOException;
import java.util.HashSet;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.function.Consumer;
import java.util.regex.Pattern;

/**
 * The account as which the daemon acts: by default user and group {@code sanlock} if both exist,
 * else root. A daemon that an ordinary user starts cannot be anybody else, and acts as that user.
 * Only the account's group may use its socket.
 */
public final class DaemonAccount {
  /** The user and group of sanlock's daemon. */
  public static final String DEFAULT = "sanlock";

  private static final Pattern NUMBER = Pattern.compile("[0-9]{1,9}");

  private DaemonAccount() {}

  /**
   * The account that the options name.
   *
   * @throws IOException if a named user or group does not exist
   */
  public static Account of(DaemonOptions options) throws IOException {
    Account account = byDefault();
    Optional<String> user = options.text(DaemonOption.UNAME);
    if (user.isPresent()) {
      account = user(user.get()).withGid(account.gid());
    }
    Optional<String> group = options.text(DaemonOption.GNAME);
    if (group.isPresent()) {
      account = account.withGid(group(group.get()));
    }
    return account;
  }

  /**
   * The ids of the users who may do everything at the sanlock socket, besides root.
   *
   * @param problem is told of each name that belongs to no user
   */
  public static Set<Integer> operators(DaemonOptions options, Consumer<String> problem) {
    Set<Integer> found = new HashSet<>();
    for (String name : options.list(DaemonOption.OPERATOR)) {
      Optional<Account> user = find(name);
      user.ifPresent(account -> found.add(account.uid()));
      // No warning for the default user, which is missing on hosts without VDSM.
      if (user.isEmpty() && !name.equals(DaemonOption.OPERATOR.defaultValue())) {
        problem.accept(
            "operator = " + name + " in sanlock.conf has no effect: there is no user of that name");
      }
    }
    return Set.copyOf(found);
  }

  private static Account byDefault() {
    if (Account.starter() != Account.ROOT.uid()) {
      return new Account(
          Account.name(Account.starter()), Account.starter(), Account.current().gid());
    }
    OptionalInt group = Account.group(DEFAULT);
    return group.isPresent()
        ? Account.ofUser(DEFAULT).orElse(Account.ROOT).withGid(group.getAsInt())
        : Account.ROOT;
  }

  /** Finds a user by name or number. */
  private static Optional<Account> find(String name) {
    return NUMBER.matcher(name).matches()
        ? Optional.of(new Account(name, Integer.parseInt(name), Account.ROOT.gid()))
        : Account.ofUser(name);
  }

  private static Account user(String name) throws IOException {
    return find(name)
        .orElseThrow(() -> new IOException("there is no user " + name + " (-U, uname)"));
  }

  private static int group(String name) throws IOException {
    if (NUMBER.matcher(name).matches()) {
      return Integer.parseInt(name);
    }
    return Account.group(name)
        .orElseThrow(() -> new IOException("there is no group " + name + " (-G, gname)"));
  }
}
