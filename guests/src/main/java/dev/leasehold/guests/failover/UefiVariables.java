// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.failover;

import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.guests.domain.Domain;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.file.Path;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.time.Instant;
import java.util.Arrays;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;

/**
 * The file with the UEFI variables of a guest. The file, its directory and the directory above
 * belong to the user as whom QEMU runs, and a guest that has broken out of QEMU is that user. So
 * root reads and writes there with that user's rights alone, follows no link in the place of the
 * file, and streams the content.
 *
 * @param ownUser the user id of a guest that has a user of its own. The file then belongs to that
 *     user, although the directory does not. This is never root
 */
public record UefiVariables(Path file, OptionalInt ownUser) {
  /** The variables of the guest of a definition. May ask a name service for the guest's user. */
  public static UefiVariables of(Path file, Domain domain) {
    return new UefiVariables(
        file,
        domain.ownUser().flatMap(UefiVariables::uidOf).stream()
            .mapToInt(uid -> uid)
            .filter(uid -> uid != 0)
            .findFirst());
  }

  /** libvirt takes the user of a label for a name first, unless it begins with a plus sign. */
  private static Optional<Integer> uidOf(String user) {
    Optional<Account> named = user.startsWith("+") ? Optional.empty() : Account.ofUser(user);
    try {
      return Optional.of(named.map(Account::uid).orElseGet(() -> Integer.parseUnsignedInt(user)));
    } catch (NumberFormatException e) {
      return Optional.empty(); // This host has no such user, so libvirt will refuse the guest.
    }
  }

  /**
   * Opens the file for reading.
   *
   * @throws NoSuchFileException if the file is missing
   * @throws IOException also if it is a link, or too long for an archive
   */
  InputStream open() throws IOException {
    try (OpenDirectory directory = openDirectory()) {
      return open(directory);
    }
  }

  private InputStream open(OpenDirectory directory) throws IOException {
    if (directory.find(name()).filter(it -> it.size() > GuestArchive.MOST_PART_BYTES).isPresent()) {
      throw new IOException("it has more than " + (GuestArchive.MOST_PART_BYTES >> 20) + " MiB");
    }
    return Channels.newInputStream(
        ownUser.isPresent()
            ? directory.readAlsoAs(name(), ownUser.getAsInt())
            : directory.read(name()));
  }

  /** Whether an archive has UEFI variables. */
  public static boolean areIn(GuestArchive archive) throws IOException {
    return unpack(archive, OutputStream.nullOutputStream());
  }

  /**
   * Gives the file the content that an archive has for it. Whatever else has the file's name is
   * renamed, and stays in the directory.
   *
   * @return the new path of what was replaced, if anything was
   */
  public Optional<Path> restoreFrom(GuestArchive archive, Instant now) throws IOException {
    try (OpenDirectory directory = openDirectory()) {
      Optional<String> aside = Optional.empty();
      if (directory.find(name()).isPresent()) {
        if (hasContentOf(archive, directory)) {
          return Optional.empty();
        }
        aside = Optional.of(name() + ".replaced-" + now.toEpochMilli());
        directory.rename(name(), aside.get());
      }
      try {
        AtomicFile.replace(directory, name(), out -> unpack(archive, out), 0600);
        if (ownUser.isPresent()) {
          directory.giveAway(
              name(), ownUser.getAsInt()); // With relabel='no', libvirt does not change the owner.
        }
      } catch (IOException e) {
        if (aside.isPresent()) {
          directory.rename(aside.get(), name());
        }
        throw e;
      }
      return aside.map(file::resolveSibling);
    } catch (IOException e) {
      throw new IOException(
          "its UEFI variables cannot be written to %s: %s".formatted(file, Reason.of(e)), e);
    }
  }

  private boolean hasContentOf(GuestArchive archive, OpenDirectory directory) throws IOException {
    DigestOutputStream kept = digesting();
    DigestOutputStream here = digesting();
    unpack(archive, kept);
    try (InputStream in = open(directory)) {
      GuestArchive.copy(in, here, GuestArchive.MOST_PART_BYTES, () -> false);
    } catch (IOException e) {
      return false; // A file that cannot be read is put aside.
    }
    return Arrays.equals(kept.getMessageDigest().digest(), here.getMessageDigest().digest());
  }

  private static DigestOutputStream digesting() {
    try {
      return new DigestOutputStream(
          OutputStream.nullOutputStream(), MessageDigest.getInstance("SHA-256"));
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("this Java has no SHA-256", e);
    }
  }

  private static boolean unpack(GuestArchive archive, OutputStream out) throws IOException {
    return archive.unpack(GuestArchive.VARIABLES, out, GuestArchive.MOST_PART_BYTES);
  }

  private String name() {
    return String.valueOf(file.getFileName());
  }

  /** An administrator may have made {@code nvram} a link, so that one link is followed. */
  private OpenDirectory openDirectory() throws IOException {
    Path nvram = Objects.requireNonNull(file.getParent());
    try (OpenDirectory above = OpenDirectory.open(Objects.requireNonNull(nvram.getParent()))) {
      return above.followChild(String.valueOf(nvram.getFileName()));
    }
  }
}
