// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.libvirt.leases.Announcements.Announcement;
import dev.leasehold.libvirt.leases.Announcements.Stage;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The {@link Announcements} of a guest as a text that survives a restart of the daemon. It has a
 * line for each announced image or lease element, whose words are escaped as in a URL. The line of
 * a released one has a further word at its end.
 */
final class GuestMemo {
  private static final String DISK = "disk";
  private static final String ELEMENT = "lease";
  private static final String RELEASED = "released";

  private GuestMemo() {}

  static String encode(Collection<Announcement> announced) {
    return announced.stream().map(GuestMemo::line).collect(Collectors.joining());
  }

  private static String line(Announcement announced) {
    String end = announced.stage() == Stage.RELEASED ? " " + RELEASED + "\n" : "\n";
    return tokens(announced.wanted()).stream()
        .map(word -> URLEncoder.encode(word, StandardCharsets.UTF_8))
        .collect(Collectors.joining(" ", "", end));
  }

  private static List<String> tokens(Wanted wanted) {
    String shared = Boolean.toString(wanted.shared());
    return switch (wanted) {
      case Wanted.Disk disk -> List.of(DISK, disk.path(), shared);
      case Wanted.Backing image -> List.of(DISK, image.path(), shared);
      case Wanted.Element it -> List.of(ELEMENT, it.file(), it.lockspace(), it.name(), shared);
    };
  }

  /** Reads a memo. Lines and words that this version does not know are skipped. */
  static List<Announcement> decode(String text) {
    return text.lines().flatMap(line -> decodeLine(line).stream()).toList();
  }

  private static Optional<Announcement> decodeLine(String line) {
    Stage stage = line.endsWith(" " + RELEASED) ? Stage.RELEASED : Stage.GRANTED;
    return decodeWanted(line).map(wanted -> new Announcement(wanted, Optional.empty(), stage));
  }

  private static Optional<Wanted> decodeWanted(String line) {
    try {
      List<String> tokens =
          Stream.of(line.split(" ", -1))
              .map(word -> URLDecoder.decode(word, StandardCharsets.UTF_8))
              .toList();
      if (tokens.getFirst().equals(DISK) && tokens.size() >= 3) {
        return Optional.of(new Wanted.Disk(tokens.get(1), Boolean.parseBoolean(tokens.get(2))));
      }
      if (tokens.getFirst().equals(ELEMENT) && tokens.size() >= 5) {
        boolean shared = Boolean.parseBoolean(tokens.get(4));
        return Optional.of(new Wanted.Element(tokens.get(1), tokens.get(2), tokens.get(3), shared));
      }
      return Optional.empty();
    } catch (IllegalArgumentException e) {
      return Optional.empty();
    }
  }
}
