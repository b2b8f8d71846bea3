// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.domain;

/**
 * Says what QEMU's user has of an image that only libvirt's status file names. That shows whether
 * libvirt has really given the image to the guest. An implementation may block on the storage.
 */
@FunctionalInterface
public interface ImageRights {
  /** What QEMU's user has of one image. */
  enum Right {
    /** Nothing shows that the guest has the image. */
    NONE,
    /**
     * The guest has the image, but libvirt has not changed its owner. It must not do so at the next
     * start either.
     */
    USE,
    /** The image belongs to QEMU's user already, who gains nothing if libvirt gives it again. */
    OWNERSHIP
  }

  /** Returns what QEMU's user has of the image at an absolute path. */
  Right to(String path);
}
