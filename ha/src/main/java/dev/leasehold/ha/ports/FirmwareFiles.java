// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.ports;

import dev.leasehold.ha.record.FirmwareKind;
import dev.leasehold.ha.record.GuestArchive;
import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * The port to the files with the UEFI variables and the TPM state of one guest on this host. They
 * may lie on shared storage, so each method may block.
 */
public interface FirmwareFiles {

  /** What a guest's archive has for one file. */
  enum Recorded {
    PRESENT,

    /** The archive has nothing, and the recorded run had no such file. */
    UNUSED,

    /** The recorded run had such a file, but it could not be copied. */
    MISSING,

    /** The content was written by another firmware, or by another version of the TPM. */
    MISFIT
  }

  /**
   * One file, as it is now.
   *
   * @param path empty for UEFI variables outside libvirt's directory, which are never replaced
   * @param written when it was written last; empty if it is missing or empty
   * @param isSameFile whether the recorded run used a file of this path
   * @param isShared whether the host of the recorded run sees this very file
   */
  record Copy(
      FirmwareKind kind,
      String path,
      Optional<Instant> written,
      boolean isSameFile,
      boolean isShared,
      Recorded recorded) {}

  /** Describes the files that the guest has. */
  List<Copy> copies();

  /**
   * Whether a file has neither the recorded content, nor the empty state with which libvirt creates
   * it. That is assumed of a file that cannot be read.
   */
  boolean hasUnknownContent(FirmwareKind kind);

  /** Returns an archive in which these files have replaced their recorded content. */
  GuestArchive save(GuestArchive archive, Set<FirmwareKind> kinds) throws IOException;

  /** Gives these files the content that an archive has for them, and keeps what that replaces. */
  void restore(GuestArchive archive, Set<FirmwareKind> kinds) throws IOException;
}
