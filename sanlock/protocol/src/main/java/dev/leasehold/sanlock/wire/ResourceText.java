// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.sanlock.wire;

import dev.leasehold.ondisk.Name;
import dev.leasehold.ondisk.SafeText;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;

/** Resources as {@code LS:NAME[:PATH:OFFSET]…[:LVER|:SH]} (docs/spec/wire.md 6.2). */
public final class ResourceText {
  private static final int MIN_LENGTH = 3;
  private static final int TOO_SHORT = -6;
  private static final int TOO_MANY_DISKS = -2;
  private static final int FAULT = -1;
  private static final Pattern ENDS_IN_BACKSLASH = Pattern.compile("(?<!\\\\)(\\\\\\\\)*\\\\\\z");

  private ResourceText() {}

  /**
   * Parses a resource.
   *
   * @throws TextFormatException with code -6 if the text is too short, -2 if it has more than four
   *     disks, and -1 for any other error
   */
  public static WireResource parse(String text) throws TextFormatException {
    require(SafeText.size(text) >= MIN_LENGTH, TOO_SHORT);
    List<String> parts = Escapes.split(text, Integer.MAX_VALUE);
    int colons = parts.size() - 1;
    require(colons != 0 && colons != 2, FAULT);
    int disks = (colons - 1) / 2;
    require(disks <= WireResource.MAX_DISKS, TOO_MANY_DISKS);
    require(!ENDS_IN_BACKSLASH.matcher(text).find(), FAULT);
    List<WireDisk> places = new ArrayList<>();
    for (int i = 0; i < disks; i++) {
      places.add(disk(parts.get(2 + 2 * i), parts.get(3 + 2 * i)));
    }
    WireResource resource = WireResource.of(name(parts.get(0)), name(parts.get(1)), places);
    if ((colons - 1) % 2 == 0) {
      return resource;
    }
    String last = unescaped(parts.getLast());
    return last.startsWith("SH")
        ? resource.withFlags(Flags.RES_SHARED)
        : resource.withFlags(Flags.RES_LVER).withLver(CNumbers.strtoull(last));
  }

  private static void require(boolean holds, int code) throws TextFormatException {
    if (!holds) {
      throw new TextFormatException(code);
    }
  }

  private static Name name(String part) throws TextFormatException {
    String name = Escapes.unescaped(part);
    require(SafeText.size(name) <= Name.SIZE, FAULT);
    return Escapes.name(name);
  }

  private static WireDisk disk(String path, String offset) throws TextFormatException {
    Optional<Long> place = CNumbers.unsigned(unescaped(offset));
    return WireDisk.of(unescaped(path), place.orElseThrow(() -> new TextFormatException(FAULT)));
  }

  private static String unescaped(String part) throws TextFormatException {
    String text = Escapes.unescaped(part);
    require(!text.isEmpty() && SafeText.size(text) < WireDisk.PATH_SIZE, FAULT);
    return text;
  }

  /** Prints a resource with escaped paths, and with version 0 if it has none. */
  public static String print(WireResource resource) {
    return print(resource, resource.disks(), Escapes::exported);
  }

  /** Prints a resource whose disks are given separately, with unescaped paths. */
  public static String plain(WireResource resource, List<WireDisk> disks) {
    return print(resource, disks, path -> path);
  }

  private static String print(
      WireResource resource, List<WireDisk> disks, UnaryOperator<String> shown) {
    StringBuilder text = new StringBuilder();
    text.append(resource.lockspace()).append(':').append(resource.name());
    for (WireDisk disk : disks) {
      text.append(':').append(shown.apply(disk.path().toString()));
      text.append(':').append(Long.toUnsignedString(disk.offset()));
    }
    boolean shared = Flags.has(resource.flags(), Flags.RES_SHARED);
    return text.append(':')
        .append(shared ? "SH" : Long.toUnsignedString(resource.lver()))
        .toString();
  }
}
