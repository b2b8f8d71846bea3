// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.host;

import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.linux.OpenDirectory.DirectoryEntry;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.StreamSupport;

/**
 * One search of libvirt's directories for symbolic links through which a start would give QEMU's
 * user a file (docs/spec/libvirt-lockd.md 7.6). The owner of a link does not show who has made it,
 * because {@code chown -R} gives that user an administrator's links too. So a link that does not
 * belong to root is refused only if the start would follow it.
 *
 * <p>The methods block for as long as the storage of those directories does. Not thread-safe.
 */
final class PlantedLinks {
  /** How far below its directories libvirt creates files, as in ram/libvirt/qemu/1-web. */
  private static final int DEPTH = 4;

  /** A start is refused if a directory has more entries. */
  private static final int MOST_ENTRIES = 20_000;

  /** How many characters of a guest's name libvirt puts behind the guest's domain id. */
  private static final int SHORT_NAME = 20;

  /** The directories below /var/lib/libvirt/qemu in which a start creates files for any guest. */
  private static final Pattern LASTING_DIRECTORIES =
      Pattern.compile("nvram|snapshot|channel(/target)?|ram(/libvirt(/qemu)?)?");

  /** The same for /run/libvirt/qemu, where each kind of helper process has a directory. */
  private static final Pattern RUNTIME_DIRECTORIES = Pattern.compile("[a-z][a-z-]*");

  private final QemuUser user;

  /** Matches the names that libvirt derives from the name of the guest. */
  private final Pattern guestsFiles;

  private final Supplier<List<String>> definedPaths;

  /** The links in the {@link #definedPaths}. They are traced only when a link has been found. */
  private Optional<Set<String>> definedLinks = Optional.empty();

  /**
   * Prepares a search.
   *
   * @param guest the name of the guest that is to be started; empty for any guest
   * @param definedPaths gives the paths in the persistent definitions of the guests in question
   */
  PlantedLinks(QemuUser user, Optional<String> guest, Supplier<List<String>> definedPaths) {
    this.user = user;
    this.definedPaths = definedPaths;
    String name = guest.map(it -> patternOf(it, it.length())).orElse(".+");
    String shortName = guest.map(it -> patternOf(it, SHORT_NAME)).orElse(".+");
    // libvirt writes FILE.new and renames it, also if a definition has chosen the name FILE.
    this.guestsFiles =
        Pattern.compile(
            "%s(\\.(xml|pid|save)|_VARS\\..*)|(domain-)?[0-9]+-%s([.-].*)?|.*\\.new"
                    .formatted(name, shortName)
                + "|snapshot/%s(/.*)?".formatted(name),
            Pattern.DOTALL);
  }

  /**
   * Returns a pattern for the first characters of a name. It matches anything from the first
   * character on that is not ASCII, because the locales of libvirt and the daemon may differ.
   */
  private static String patternOf(String name, int characters) {
    String head = name.substring(0, Math.min(name.length(), characters));
    int ascii = (int) head.chars().takeWhile(it -> it < 128).count();
    return Pattern.quote(head.substring(0, ascii)) + (ascii < head.length() ? ".*" : "");
  }

  /**
   * Fails if the start would follow a link that QEMU's user may have planted.
   *
   * @param lasting the directory /var/lib/libvirt/qemu
   * @param runtime the directory /run/libvirt/qemu
   */
  void requireNone(Path lasting, Path runtime) throws IOException {
    search(lasting, LASTING_DIRECTORIES);
    search(runtime, RUNTIME_DIRECTORIES);
  }

  private void search(Path top, Pattern common) throws IOException {
    try (OpenDirectory open = OpenDirectory.open(top)) {
      search(open, Path.of(""), common, false);
    } catch (NoSuchFileException e) {
      // libvirt has not run since the boot.
    }
  }

  /**
   * Searches a directory and its subdirectories.
   *
   * @param place the path by which libvirt reaches the directory, relative to the top directory
   * @param common matches the places of the directories that all guests use
   * @param isRedirected whether a link that does not belong to root has led to this directory
   */
  private void search(OpenDirectory directory, Path place, Pattern common, boolean isRedirected)
      throws IOException {
    for (String name : directory.names(_ -> true, MOST_ENTRIES)) {
      Optional<DirectoryEntry> found = directory.find(name);
      if (found.isEmpty()) {
        continue; // A guest has just ended.
      }
      DirectoryEntry entry = found.get();
      Path below = place.resolve(name);
      Path path = directory.path().resolve(name);
      // QEMU's user can rename any file in a directory of his, and libvirt would give him a file
      // that has the right name. Only the files of snapshots stay root's.
      boolean staysRoots = below.startsWith("snapshot") && !entry.isSymbolicLink();
      if (isRedirected && entry.uid() != user.uid() && !staysRoots) {
        throw new IOException(path + " does not belong to QEMU's user");
      }
      if (entry.isSymbolicLink()) {
        if (common.matcher(below.toString()).matches()) {
          searchBehind(path, entry, below, common, isRedirected);
        } else if (entry.uid() != 0 && (isOfGuest(below) || isInDefinition(path))) {
          throw planted(path, "");
        }
      } else if (entry.isDirectory() && below.getNameCount() < DEPTH) {
        try (OpenDirectory child = directory.child(name)) {
          search(child, below, common, isRedirected);
        } catch (NoSuchFileException e) {
          // A guest has just ended.
        } catch (AccessDeniedException e) {
          // A file server denies root the access. Only root can have chosen that server, unless a
          // link has led here.
          if (isRedirected) {
            throw e;
          }
        }
      }
    }
  }

  /**
   * Searches a directory that an administrator may have moved to another disk. QEMU's user gains
   * nothing by such a link if he owns the directory and all that is in it.
   */
  private void searchBehind(
      Path link, DirectoryEntry entry, Path place, Pattern common, boolean isRedirected)
      throws IOException {
    if (entry.uid() == 0) {
      try (OpenDirectory moved = OpenDirectory.open(link)) {
        search(moved, place, common, isRedirected);
      } catch (NoSuchFileException | AccessDeniedException e) {
        // The link leads nowhere, or to a file server that denies root the access.
      }
      return;
    }
    try (OpenDirectory moved =
        OpenDirectory.byRootsLinks(link.resolveSibling(Files.readSymbolicLink(link)))) {
      if (moved.self().uid() != user.uid()) {
        throw new IOException(moved.path() + " does not belong to QEMU's user");
      }
      search(moved, place, common, true);
    } catch (IOException e) {
      throw planted(link, " (" + e.getMessage() + ")");
    }
  }

  private boolean isOfGuest(Path place) {
    return guestsFiles.matcher(place.toString()).matches()
        || StreamSupport.stream(place.spliterator(), false)
            .anyMatch(it -> guestsFiles.matcher(it.toString()).matches());
  }

  private boolean isInDefinition(Path link) throws IOException {
    if (definedLinks.isEmpty()) {
      definedLinks =
          Optional.of(
              definedPaths.get().stream()
                  .flatMap(path -> SymbolicLinks.notRootsIn(path).stream())
                  .collect(Collectors.toSet()));
    }
    String start = link.resolveSibling(".").toRealPath().resolve(link.getFileName()) + " -> ";
    return definedLinks.orElseThrow().stream().anyMatch(it -> it.startsWith(start));
  }

  private static IOException planted(Path link, String detail) {
    return new IOException(
        ("%s is a symbolic link that does not belong to root, and libvirt would follow it at a"
                + " start%s; find out who has made it, and remove it, or give it to root with"
                + " \"chown -h\"")
            .formatted(link, detail));
  }
}
