// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

/** The two files in which the firmware of a guest keeps its state. */
public enum FirmwareKind {
  /** The variable store of UEFI, which libvirt calls nvram. */
  UEFI_VARIABLES("nvram", "UEFI variables"),

  /** The permanent state of swtpm. Its lock file and its volatile state belong to one run. */
  TPM_STATE("tpm", "TPM state");

  private final String part;
  private final String displayName;

  FirmwareKind(String part, String displayName) {
    this.part = part;
    this.displayName = displayName;
  }

  /** Returns the name of the entry in a {@link GuestArchive}. */
  public String part() {
    return part;
  }

  /** Returns the name for people. */
  public String displayName() {
    return displayName;
  }
}
