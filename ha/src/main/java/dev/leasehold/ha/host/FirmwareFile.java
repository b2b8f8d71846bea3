// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.cluster.state.AtomicFile;
import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.linux.Account;
import dev.leasehold.linux.OpenDirectory;
import dev.leasehold.linux.OpenDirectory.DirectoryEntry;
import dev.leasehold.storage.Reason;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * The file with the UEFI variables or the TPM state of a guest. The file and its directory belong
 * to the user as whom QEMU or swtpm runs, and a guest that has escaped from its VM acts as that
 * user. So root reads and writes there with that user's rights alone, follows no link that replaces
 * the file, and streams the content.
 *
 * @param ownUser the user id of a guest that has a user of its own. Its UEFI variables then belong
 *     to that user, although their directory does not. This is never root
 */
record FirmwareFile(FirmwareKind kind, Path file, OptionalInt ownUser) {

  /**
   * The firmware files of a guest in libvirt's own directories. May ask a name service for the
   * guest's user.
   */
  static List<FirmwareFile> of(Domain domain) {
    return withoutUser(domain).stream()
        .map(it -> it.kind == FirmwareKind.UEFI_VARIABLES ? variables(it.file, domain) : it)
        .toList();
  }

  /** Like {@link #of}, for a caller that opens none of the files. */
  static List<FirmwareFile> withoutUser(Domain domain) {
    return Stream.concat(
            GuestFiles.variables(domain).stream()
                .map(it -> new FirmwareFile(FirmwareKind.UEFI_VARIABLES, it, OptionalInt.empty())),
            domain.tpmState().stream()
                .map(it -> new FirmwareFile(FirmwareKind.TPM_STATE, it, OptionalInt.empty())))
        .toList();
  }

  /** A file with the UEFI variables of the guest of a definition. */
  static FirmwareFile variables(Path file, Domain domain) {
    return new FirmwareFile(
        FirmwareKind.UEFI_VARIABLES,
        file,
        domain.ownUser().flatMap(FirmwareFile::uidOf).stream()
            .mapToInt(uid -> uid)
            .filter(uid -> uid != 0)
            .findFirst());
  }

  /**
   * The path whose inode stays the same while the guest runs. For a TPM that is the directory,
   * because swtpm replaces its file at each change.
   */
  Path place() {
    return kind == FirmwareKind.TPM_STATE ? parentOf(file) : file;
  }

  /** Whether the content from a guest's last run suits the firmware or the TPM that it gets now. */
  boolean fits(Domain last, Domain next) {
    return kind == FirmwareKind.TPM_STATE
        ? last.tpmState().equals(next.tpmState())
        : last.loader().equals(next.loader());
  }

  /**
   * Returns when the file was written last; empty if it is missing or empty. A power cut can leave
   * an empty file, because swtpm does not flush its state.
   */
  Optional<Instant> written(Consumer<IOException> onFault) {
    return describe(onFault).filter(it -> it.size() > 0).map(DirectoryEntry::modified);
  }

  /** Describes the file; empty if it is missing or out of reach. */
  Optional<DirectoryEntry> describe() {
    return describe(_ -> {});
  }

  private Optional<DirectoryEntry> describe(Consumer<IOException> onFault) {
    try (OpenDirectory directory = openDirectory()) {
      return directory.find(name());
    } catch (IOException e) {
      onFault.accept(e);
      return Optional.empty();
    }
  }

  /**
   * Resolves the user of a security label. libvirt tries it as a name first, unless it begins with
   * a plus sign.
   */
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
      return Channels.newInputStream(open(directory));
    }
  }

  /**
   * Like {@link #open()}, for a caller that keeps the file's {@linkplain #openDirectory()
   * directory} open.
   */
  FileChannel open(OpenDirectory directory) throws IOException {
    if (directory.find(name()).filter(it -> it.size() > GuestArchive.MAX_PART_BYTES).isPresent()) {
      throw new IOException("it has more than " + (GuestArchive.MAX_PART_BYTES >> 20) + " MiB");
    }
    return ownUser.isPresent()
        ? directory.readAlsoAs(name(), ownUser.getAsInt())
        : directory.read(name());
  }

  /**
   * Gives the file the content that an archive has for it. Whatever else has the file's name is
   * renamed, and stays in the directory.
   *
   * @return the new path of what was replaced, if anything was
   */
  Optional<Path> restoreFrom(GuestArchive archive, Instant now) throws IOException {
    try (OpenDirectory directory = openDirectory(true)) {
      Optional<String> aside = Optional.empty();
      if (directory.find(name()).isPresent()) {
        if (hasContent(out -> unpack(archive, out), directory)) {
          return Optional.empty();
        }
        aside = Optional.of(name() + ".replaced-" + now.toEpochMilli());
        directory.rename(name(), aside.get());
      }
      try {
        AtomicFile.replace(directory, name(), out -> unpack(archive, out), 0600);
        if (ownUser.isPresent()) {
          // With relabel='no', libvirt does not change the owner.
          directory.changeOwner(name(), ownUser.getAsInt());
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
          "its %s cannot be written to %s: %s".formatted(kind.displayName(), file, Reason.of(e)),
          e);
    }
  }

  /** The content with which a file is compared. */
  @FunctionalInterface
  interface Content {
    void writeTo(OutputStream out) throws IOException;
  }

  /** Whether the file has a content; false if the file cannot be read. */
  boolean hasContent(Content content) throws IOException {
    try (OpenDirectory directory = openDirectory()) {
      return hasContent(content, directory);
    }
  }

  /** Whether the file has the content that an archive has for it; false if either is unreadable. */
  boolean hasContentOf(GuestArchive archive) {
    try {
      return hasContent(out -> unpack(archive, out));
    } catch (IOException e) {
      return false;
    }
  }

  private boolean hasContent(Content content, OpenDirectory directory) throws IOException {
    DigestOutputStream kept = digesting();
    DigestOutputStream here = digesting();
    content.writeTo(kept);
    try (InputStream in = Channels.newInputStream(open(directory))) {
      GuestArchive.copy(in, here, GuestArchive.MAX_PART_BYTES, () -> false);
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

  private boolean unpack(GuestArchive archive, OutputStream out) throws IOException {
    return archive.unpack(kind.part(), out, GuestArchive.MAX_PART_BYTES);
  }

  private String name() {
    return nameOf(file);
  }

  /** Opens the file's directory, with the rights of that directory's owner. */
  OpenDirectory openDirectory() throws IOException {
    return openDirectory(false);
  }

  private OpenDirectory openDirectory(boolean creates) throws IOException {
    Path directory = parentOf(file);
    if (kind == FirmwareKind.UEFI_VARIABLES) {
      // An administrator may have made "nvram" a link, so that one link is followed.
      try (OpenDirectory above = OpenDirectory.open(parentOf(directory))) {
        return above.followChild(nameOf(directory));
      }
    }
    // The path is swtpm/UUID/tpm2. At a start libvirt gives the last directory to swtpm's user.
    Path ofGuest = parentOf(directory);
    try (OpenDirectory states = openStates(parentOf(ofGuest), creates);
        OpenDirectory guest = openGuest(states, nameOf(ofGuest), creates)) {
      String name = nameOf(directory);
      return (creates ? guest.strictlyAsOwner().createChild(name) : guest.child(name))
          .strictlyAsOwner();
    }
  }

  /**
   * Opens the directory of all TPM states. Only root can write its parent, so a link in its place
   * was made by root, and is followed.
   */
  private static OpenDirectory openStates(Path states, boolean creates) throws IOException {
    try (OpenDirectory above = OpenDirectory.open(parentOf(states))) {
      return creates && above.find(nameOf(states)).isEmpty()
          ? above.createChild(nameOf(states))
          : OpenDirectory.open(states);
    }
  }

  /**
   * Opens the TPM directory of one guest. A link on a local file system is followed, but not a link
   * on shared storage, where others can create links.
   */
  private static OpenDirectory openGuest(OpenDirectory states, String name, boolean creates)
      throws IOException {
    if (states.find(name).filter(it -> !it.isDirectory()).isPresent()
        && Sharing.of(states.fileSystemType()) == Sharing.LOCAL) {
      return states.followChild(name);
    }
    return creates ? states.strictlyAsOwner().createChild(name) : states.child(name);
  }

  private static Path parentOf(Path path) {
    return Objects.requireNonNull(path.getParent());
  }

  private static String nameOf(Path path) {
    return String.valueOf(path.getFileName());
  }
}
