// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.ports;

/**
 * The UEFI variables and the TPM state with which an administrator wants a guest to start next,
 * although they may not be the newest ({@code leasehold guests --firmware}).
 */
public enum FirmwareChoice {
  /** The state in the guest's record. */
  RECORDED,

  /** This host's own files, or empty state if it has none. */
  LOCAL,

  /** The files that somebody has placed on this host, and the newest state for any other file. */
  PLACED
}
