// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.disklease;

import dev.leasehold.libvirt.conf.LeaseholdConfig;
import dev.leasehold.libvirt.conf.Place;
import dev.leasehold.ondisk.LockspaceIdentity;
import dev.leasehold.ondisk.ShellWord;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The further places of a cluster, as its first place has them: a file for each, so that two
 * changes at once cannot undo each other. No lease depends on it; where one lies its {@link
 * Signpost} says (decision 0073). Whatever reads or writes here blocks while the storage hangs.
 *
 * @param entries by their paths
 */
public record PlaceList(List<Entry> entries) {
  private static final String DIRECTORY = "__LEASEHOLD_PLACES__";
  private static final String USED = "used";
  private static final String REMOVED = "removed";
  private static final String AWAITS = "awaits ";
  private static final String REPLACES = "replaces ";
  private static final String MOVING = "moving";
  private static final int LONGEST = 4096;

  /**
   * One place.
   *
   * @param first the identity of the first place, which has the signposts to it
   * @param removed it stays in the list: so a host that was off tells that from a lost list
   * @param move by which it is to replace another one
   */
  public record Entry(Place place, UUID first, boolean removed, Optional<Move> move) {
    /** One that replaces no other. */
    public Entry(Place place, UUID first, boolean removed) {
      this(place, first, removed, Optional.empty());
    }
  }

  /**
   * One place replaces another (decision 0074). Until that is over no guest gets anything in either
   * that it does not have.
   *
   * @param from the lockspace of the old one
   * @param to that of the new one
   * @param agreed whether all hosts go by that, so that guests may give up the old leases
   */
  public record Move(String from, String to, boolean agreed) {
    /** Whether it is one of the two. */
    public boolean concerns(String lockspace) {
      return from.equals(lockspace) || to.equals(lockspace);
    }

    /** For people: that it is under way, and how it is ended. */
    public String inWords(List<Place> places) {
      return ("%1$s is being moved to %2$s, and until then no guest with a lease there can be"
              + " started. If that was broken off, finish it: leasehold places move"
              + " %1$s %2$s")
          .formatted(ShellWord.of(path(from, places)), ShellWord.of(path(to, places)));
    }

    private static String path(String lockspace, List<Place> places) {
      return places.stream()
          .filter(place -> place.lockspace().equals(lockspace))
          .map(Place::path)
          .findFirst()
          .orElse(lockspace);
    }
  }

  /** Copies the list. */
  public PlaceList {
    entries = List.copyOf(entries);
  }

  /** That of the cluster with this first place; empty if it has no other. */
  public static PlaceList read(String first) throws IOException {
    if (!Files.isDirectory(Path.of(first))) {
      return new PlaceList(List.of());
    }
    List<Entry> entries = new ArrayList<>();
    try (DirectoryStream<Path> files = Files.newDirectoryStream(directory(first))) {
      for (Path file : files) {
        String name = String.valueOf(file.getFileName());
        if (Place.isFurther(name)) {
          entries.add(entry(file, name));
        }
      }
    } catch (NoSuchFileException e) {
      return new PlaceList(List.of());
    } catch (DirectoryIteratorException e) {
      throw new IOException(e.getMessage(), e);
    }
    entries.sort(Comparator.comparing(entry -> entry.place().path()));
    return new PlaceList(entries);
  }

  private static Path directory(String first) {
    return Path.of(first, DIRECTORY);
  }

  private static Entry entry(Path file, String lockspace) throws IOException {
    String damaged =
        file + " is damaged; remove it, and add that place again: leasehold places add";
    if (!Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS) || Files.size(file) > LONGEST) {
      throw new IOException(damaged);
    }
    String[] words = Files.readString(file).split("\n", -1);
    if (words.length != 4 || !isPath(words[0])) {
      throw new IOException(damaged);
    }
    Optional<Move> move =
        Stream.of(AWAITS, REPLACES)
            .filter(words[2]::startsWith)
            .map(
                word ->
                    new Move(words[2].substring(word.length()), lockspace, word.equals(REPLACES)))
            .filter(found -> Place.isFurther(found.from()))
            .findFirst();
    if (move.isEmpty() && !List.of(USED, REMOVED).contains(words[2])) {
      throw new IOException(damaged);
    }
    try {
      Place place = new Place(words[0], lockspace);
      return new Entry(place, UUID.fromString(words[1]), words[2].equals(REMOVED), move);
    } catch (IllegalArgumentException e) {
      throw new IOException(damaged, e);
    }
  }

  /** Whether it can stand in a list. */
  static boolean isPath(String path) {
    return path.startsWith("/") && path.chars().noneMatch(Character::isISOControl);
  }

  /** Adds a place, or says something else of it. */
  static void write(String first, Entry entry) throws IOException {
    String state =
        entry
            .move()
            .map(move -> (move.agreed() ? REPLACES : AWAITS) + move.from())
            .orElse(entry.removed() ? REMOVED : USED);
    replace(
        directory(first).resolve(entry.place().lockspace()),
        List.of(entry.place().path(), entry.first().toString(), state));
  }

  /** All of it or nothing; daemons and commands of other users read it, whatever the umask is. */
  private static void replace(Path file, List<String> lines) throws IOException {
    Path directory = Objects.requireNonNull(file.getParent());
    make(directory);
    Path next = Files.createTempFile(directory, ".new-", "");
    try {
      Files.write(next, lines, StandardOpenOption.WRITE, StandardOpenOption.DSYNC);
      Files.setPosixFilePermissions(next, PosixFilePermissions.fromString("rw-r--r--"));
      Files.move(next, file, StandardCopyOption.ATOMIC_MOVE);
    } finally {
      Files.deleteIfExists(next);
    }
  }

  private static void make(Path directory) throws IOException {
    if (!Files.isDirectory(directory)) {
      Files.createDirectories(directory);
      Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
    }
  }

  /** Makes the file that is there while a place is being removed or moved. */
  static Path takeTurn(String first) throws IOException, LeaseFailure {
    Path turn = directory(first).resolve("removing");
    make(directory(first));
    try {
      return Files.createFile(turn);
    } catch (FileAlreadyExistsException e) {
      throw LeaseFailure.unavailable(
          "a place is being removed or moved; if that was broken off, on whatever host: rm "
              + turn);
    }
  }

  /** The file that asks whether a place is gone; a daemon that renews there removes it. */
  static Path question(String first, Place place) {
    return directory(first).resolve("gone" + place.lockspace());
  }

  /** Those that leases may lie in; one that they are being moved to is the last. */
  public List<Place> used() {
    Optional<String> last = move().map(Move::to);
    return entries.stream()
        .filter(entry -> !entry.removed())
        .map(Entry::place)
        .sorted(Comparator.comparing(place -> last.equals(Optional.of(place.lockspace()))))
        .toList();
  }

  /** The one that is under way: it is over when either place is removed. */
  public Optional<Move> move() {
    return entries.stream()
        .flatMap(entry -> entry.move().stream())
        .filter(
            move ->
                entries.stream()
                    .noneMatch(it -> it.removed() && it.place().lockspace().equals(move.from())))
        .findFirst();
  }

  /**
   * Checks that a host can go by it: it has each place that the host names, or has had leases in. A
   * host that names fewer follows.
   *
   * @param identity of the lockspace that is in the first place now
   * @param state where the host remembers places
   */
  public void requireAgreed(
      LeaseholdConfig config, Optional<LockspaceIdentity> identity, Path state)
      throws LeaseFailure {
    List<Entry> valid =
        entries.stream()
            .filter(
                entry ->
                    entry.removed()
                        || identity.map(LockspaceIdentity::id).equals(Optional.of(entry.first())))
            .toList();
    List<Place> had = Stream.concat(remembered(state).places().stream(), used().stream()).toList();
    List<String> lost =
        had.stream()
            .filter(place -> valid.stream().noneMatch(entry -> entry.place().equals(place)))
            .map(Place::path)
            .toList();
    List<String> unknown =
        config.furtherPlaces().stream()
            .filter(path -> valid.stream().noneMatch(entry -> entry.place().path().equals(path)))
            .toList();
    if (lost.isEmpty() && unknown.isEmpty()) {
      return;
    }
    String path = ShellWord.of(lost.isEmpty() ? unknown.getFirst() : lost.getFirst());
    String remedy =
        lost.isEmpty()
            ? "Correct disk_lease_dir in leasehold.conf, or, on one host: leasehold places add "
                + path
            : ("Guests may run with leases there. On one host: leasehold places add %s; if that"
                    + " storage is gone for good: leasehold places remove --gone %s; if this host"
                    + " is to be in another cluster now: rm %s")
                .formatted(path, path, memory(state));
    throw LeaseFailure.unavailable(
        "the places of this host are %s, those of the cluster are %s. %s"
            .formatted(
                words(config, Stream.concat(config.furtherPlaces().stream(), lost.stream())),
                words(config, new PlaceList(valid).used().stream().map(Place::path)),
                remedy));
  }

  private static String words(LeaseholdConfig config, Stream<String> further) {
    return Stream.concat(Stream.of(config.diskLeaseDir()), further)
        .distinct()
        .collect(Collectors.joining(", ", "[", "]"));
  }

  // ---- what a host keeps of it, for the time when the first place does not answer ----

  /**
   * The list as a host has seen it last.
   *
   * @param first the path of the place that had it; empty if the host has seen none
   * @param move that was under way; whether it was agreed is not kept
   */
  public record Remembered(String first, List<Place> places, Optional<Move> move) {
    /** Of a host that knows one place. */
    public static final Remembered NONE = new Remembered("", List.of(), Optional.empty());
  }

  private static Path memory(Path state) {
    return state.resolve("places").resolve("list");
  }

  /** Where a host keeps its {@link KnownDirectory} of a place. */
  public static Path stateOf(Place place, Path state) {
    return place.isFirst() ? state : memory(state).resolveSibling(place.lockspace());
  }

  /** What is kept below this state directory. */
  public static Remembered remembered(Path state) {
    try {
      List<String> lines = Files.readAllLines(memory(state));
      return new Remembered(
          lines.isEmpty() ? "" : lines.getFirst(),
          lines.stream()
              .skip(1)
              .map(line -> line.split(" ", 2))
              .filter(words -> words.length == 2 && Place.isFurther(words[0]))
              .map(words -> new Place(words[1], words[0]))
              .toList(),
          lines.stream()
              .map(line -> line.split(" ", -1))
              .filter(words -> words.length == 3 && words[0].equals(MOVING))
              .map(words -> new Move(words[1], words[2], false))
              .findFirst());
    } catch (IOException e) {
      return Remembered.NONE; // none was seen, or who writes it says what is wrong
    }
  }

  /** Keeps it there, unless there is nothing new. */
  void remember(String first, Path state) throws IOException {
    Remembered before = remembered(state);
    Optional<Move> move = move().map(it -> new Move(it.from(), it.to(), false));
    if (!before.equals(new Remembered(used().isEmpty() ? before.first() : first, used(), move))) {
      List<String> lines = new ArrayList<>(List.of(first));
      used().forEach(place -> lines.add(place.lockspace() + " " + place.path()));
      move.ifPresent(it -> lines.add(String.join(" ", MOVING, it.from(), it.to())));
      replace(memory(state), lines);
    }
  }
}
