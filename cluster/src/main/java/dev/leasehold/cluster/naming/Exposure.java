// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster.naming;

import dev.leasehold.linux.ConfiguredMounts;
import dev.leasehold.linux.Mounts;
import dev.leasehold.linux.PathWalk;
import dev.leasehold.linux.ProcFile;
import dev.leasehold.linux.Target;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.FileVisitOption;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Looks for signs that another host reaches a file of this host. Finding none proves nothing, so an
 * administrator must confirm each local directory as well.
 *
 * <p>No method touches a file system that is not local, so none hangs with a file server. An object
 * reads the mount table once, and serves one check.
 */
final class Exposure {
  private static final int MAX_LINKS = 40;

  /**
   * The files and directories in which the kernel's NFS server, Ganesha and Samba list what they
   * export.
   */
  private static final List<String> EXPORT_LISTS =
      List.of(
          "var/lib/nfs/etab",
          "etc/exports",
          "etc/exports.d",
          "etc/ganesha",
          "etc/samba/smb.conf",
          "var/lib/samba/usershares");

  /**
   * Matches a line of exports(5) with or without quotes, or a line {@code path = DIRECTORY}. One of
   * the groups is the path.
   */
  private static final Pattern EXPORT =
      Pattern.compile("(?i)\\s*(?:\"(/[^\"]*)|(/\\S*)|(?:path|directory)\\s*=\\s*\"?(/[^\";]*))");

  private final DiskFacts facts;
  private final Mounts mounts;

  Exposure(DiskFacts facts) {
    this.facts = facts;
    this.mounts = facts.mounts();
  }

  /**
   * Returns a path without symbolic links, which need not exist; empty if it leads through a file
   * system that is not local, or cannot be followed.
   */
  Optional<Path> resolve(String path) {
    Deque<String> names = new ArrayDeque<>(List.of(path.split("/", -1)));
    Path reached = Path.of("/");
    try {
      for (int links = 0; !names.isEmpty(); ) {
        Path next = reached.resolve(names.removeFirst()).normalize();
        if (!path.startsWith("/") || links > MAX_LINKS || !isOnLocalMount(next)) {
          return Optional.empty();
        }
        if (PathWalk.isLink(next)) {
          Path target = Files.readSymbolicLink(next);
          List.of(target.toString().split("/", -1)).reversed().forEach(names::addFirst);
          reached = target.isAbsolute() ? Path.of("/") : reached;
          links++;
        } else {
          reached = next;
        }
      }
      return Optional.of(reached);
    } catch (IOException | InvalidPathException e) {
      return Optional.empty();
    }
  }

  boolean isOnLocalMount(Path path) {
    return mounts
        .above(path.toString())
        .map(Mounts.Mount::type)
        .filter(type -> Sharing.of(type) == Sharing.LOCAL || type.equals("devtmpfs"))
        .isPresent();
  }

  /** Says why another host may reach a file, a directory or a device, in words that follow "is". */
  Optional<String> of(String path) {
    Optional<Path> resolved = resolve(path);
    if (resolved.isEmpty()) {
      return Optional.of("on shared storage, or on a file system of unknown kind");
    }
    Path real = resolved.get();
    return missingMount(real)
        .map(it -> "below the empty mount point " + it.point())
        .or(() -> exportList(real).map(list -> "exported according to /" + list))
        .or(() -> bricksAbove(real).findAny().map(_ -> "in a brick of GlusterFS"))
        .or(() ->
            new StorageLayers(facts, _ -> Optional.empty())
                .remoteBelow(deviceOf(real))
                .map(it -> "on " + it + ", which may be replicated or on a SAN"));
  }

  Optional<ConfiguredMounts.Missing> missingMount(Path real) {
    return new ConfiguredMounts(facts.root()).missingAbove(real.toString());
  }

  /** Returns the block device at a resolved path; empty if anything else is there. */
  static Optional<Target.Device> blockDevice(Path real) {
    try {
      return Target.of(real) instanceof Target.Block(Target.Device device)
          ? Optional.of(device)
          : Optional.empty();
    } catch (IOException e) {
      return Optional.empty();
    }
  }

  /** Btrfs has a device number of its own, so the source of the mount is tried first. */
  private Target.Device deviceOf(Path real) {
    Mounts.Mount mount = mounts.above(real.toString()).orElseThrow();
    return blockDevice(real)
        .or(() -> resolve(mount.source()).flatMap(Exposure::blockDevice))
        .orElseGet(() -> Target.Device.parse(mount.device()));
  }

  private static Stream<Path> bricksAbove(Path real) {
    return Stream.iterate(real, Objects::nonNull, Path::getParent)
        .filter(it -> Files.exists(it.resolve(".glusterfs"), LinkOption.NOFOLLOW_LINKS));
  }

  private Optional<String> exportList(Path real) {
    return EXPORT_LISTS.stream()
        .filter(list -> exportsIn(list).anyMatch(contains(real)))
        .findFirst();
  }

  /** See {@link LocalDisks#exportsOf}. */
  Set<Path> exportsOf(Path real) {
    return Stream.concat(
            listedExportsOf(real), bricksAbove(real).filter(this::excludesSystemDirectories))
        .collect(Collectors.toSet());
  }

  Stream<Path> listedExportsOf(Path real) {
    return EXPORT_LISTS.stream()
        .flatMap(this::exportsIn)
        .filter(contains(real))
        .filter(this::excludesSystemDirectories);
  }

  private boolean excludesSystemDirectories(Path export) {
    return Stream.of("/etc", "/usr", "/var")
        .flatMap(it -> resolve(it).stream())
        .noneMatch(it -> contains(it).test(export));
  }

  private Stream<Path> exportsIn(String list) {
    return lines(facts.root().resolve(list)).stream()
        .map(EXPORT::matcher)
        .filter(Matcher::lookingAt)
        .flatMap(line -> Stream.of(line.group(1), line.group(2), line.group(3)))
        .filter(Objects::nonNull)
        .flatMap(export -> resolve(Mounts.plain(export.strip())).stream());
  }

  /** Returns a test of whether a directory contains a file, under any of the file's paths. */
  private Predicate<Path> contains(Path real) {
    List<Path> aliases = aliasesOf(real);
    return directory -> aliases.stream().anyMatch(it -> it.startsWith(directory));
  }

  /**
   * Returns the paths that a file has in all mounts of its file system. NFS 4 often exports bind
   * mounts.
   */
  private List<Path> aliasesOf(Path real) {
    Mounts.Mount own = mounts.above(real.toString()).orElseThrow();
    Path inside = Path.of(own.root()).resolve(Path.of(own.point()).relativize(real));
    return mounts.byId().values().stream()
        .filter(it -> it.device().equals(own.device()) && inside.startsWith(it.root()))
        .map(it -> Path.of(it.point()).resolve(Path.of(it.root()).relativize(inside)))
        .toList();
  }

  private static List<String> lines(Path list) {
    List<String> lines = new ArrayList<>();
    try (Stream<Path> files = Files.walk(list, 1, FileVisitOption.FOLLOW_LINKS)) {
      for (Path file : files.filter(Files::isRegularFile).toList()) {
        lines.addAll(ProcFile.lines(file));
      }
    } catch (IOException | UncheckedIOException e) {
      // This list of exports is missing or unreadable, usually because its server is not installed.
    }
    return lines;
  }
}
