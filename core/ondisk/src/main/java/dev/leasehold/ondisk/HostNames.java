// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ondisk;

import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * Derives human-readable host names from the owner names in delta records. An owner name is usually
 * unique. A daemon uses a random part, a dot, and as much of the host name as fits; the random part
 * is a UUID in sanlock (docs/spec/ondisk.md 4.1) and 16 digits in Leasehold. {@code leasehold run}
 * uses the host name, a dot and 12 random digits. The random part is left out for display. Never
 * compare the names that these methods return: two hosts, or two starts of one host, may have the
 * same.
 */
public final class HostNames {
  private static final String UUID = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
  private static final String OURS = "xxxxxxxxxxxxxxxx";
  private static final String RUN = "xxxxxxxxxxxx";

  private static final String FENCED_BY = "fenced by ";

  private HostNames() {}

  /**
   * The owner name for the record of a fenced host; {@code host} is where the fencing was
   * confirmed.
   */
  public static Name fencedBy(String host) {
    return Name.ofOwner(FENCED_BY + host);
  }

  /** The host on which the fencing was confirmed, if the name was made by {@link #fencedBy}. */
  public static Optional<String> fencer(Name name) {
    String text = name.toString();
    return text.startsWith(FENCED_BY)
        ? Optional.of(text.substring(FENCED_BY.length()))
        : Optional.empty();
  }

  /** A name from a delta record or a note, without its random part. */
  public static String displayName(String name) {
    return host(name).orElse(name);
  }

  /** Like {@link #ofHosts}, but without the marks of fencings, which are not names of hosts. */
  public static List<String> ofCluster(Stream<Name> signed) {
    return ofHosts(signed.filter(name -> fencer(name).isEmpty()));
  }

  /** The distinct, printable host names in these owner names. */
  public static List<String> ofHosts(Stream<Name> signed) {
    return signed
        .map(HostNames::displayName)
        .map(SafeText::clean)
        .filter(name -> !name.isEmpty())
        .distinct()
        .toList();
  }

  /** A name from a delta record, without its random part. */
  public static String displayName(Name name) {
    return displayName(name.toString());
  }

  /**
   * Picks the most informative name of a host: the name from its configuration, else the name in
   * its holder note, which is not truncated, else the possibly truncated name in its delta record.
   *
   * @param signed its name in the delta record, if that is known
   * @param noted its name in its note, if that is known
   */
  public static Optional<String> best(Optional<String> signed, Optional<String> noted) {
    Optional<String> given = signed.filter(name -> !name.isEmpty());
    return given
        .filter(HostNames::isGiven)
        .or(() -> noted.filter(name -> !name.isEmpty()).map(HostNames::displayName))
        .or(() -> given.map(HostNames::displayName));
  }

  /** Whether the name fills its field and may be truncated, so that several hosts may match it. */
  public static boolean isCut(Name signed) {
    return isCut(signed.toString());
  }

  static boolean isCut(String signed) {
    return signed.getBytes(StandardCharsets.UTF_8).length >= Name.SIZE - 1;
  }

  /**
   * Whether this is the owner name of a {@code leasehold run}. A host may have several at a time.
   */
  public static boolean isRun(String signed) {
    int last = signed.lastIndexOf('.');
    return last > 0 && isRandom(signed.substring(last + 1), RUN);
  }

  /**
   * Whether the host name in an owner name is enough to recognize that host's daemon. That does not
   * hold for a {@code leasehold run}, nor if sanlock's daemon has cut the host name to ten
   * characters.
   */
  public static boolean identifiesHost(String signed) {
    return !isRun(signed) && (!isCut(signed) || isGenerated(signed));
  }

  /** Whether a Leasehold daemon generated this owner name. False for a configured name. */
  public static boolean isGenerated(Name signed) {
    return isGenerated(signed.toString());
  }

  private static boolean isGenerated(String signed) {
    return isRandom(signed.substring(0, Math.max(0, signed.indexOf('.'))), OURS);
  }

  /** Whether a person chose the name. A bare UUID, such as VDSM uses, does not count. */
  private static boolean isGiven(String name) {
    return host(name).isEmpty() && !isRandom(name, UUID) && !isRandom(name, UUID + ".");
  }

  /** The host part of a name that also has a random part. */
  private static Optional<String> host(String name) {
    int first = name.indexOf('.');
    int last = name.lastIndexOf('.');
    if (first > 0 && first < name.length() - 1) {
      String start = name.substring(0, first);
      if (isRandom(start, UUID) || isRandom(start, OURS)) {
        return Optional.of(name.substring(first + 1));
      }
    }
    return last > 0 && isRandom(name.substring(last + 1), RUN)
        ? Optional.of(name.substring(0, last))
        : Optional.empty();
  }

  /** Whether the text matches the pattern, in which x stands for a hexadecimal digit. */
  private static boolean isRandom(String text, String pattern) {
    boolean fits = text.length() == pattern.length();
    for (int i = 0; fits && i < pattern.length(); i++) {
      char c = text.charAt(i);
      char wanted = pattern.charAt(i);
      fits = wanted == 'x' ? HexFormat.isHexDigit(c) : c == wanted;
    }
    return fits;
  }
}
