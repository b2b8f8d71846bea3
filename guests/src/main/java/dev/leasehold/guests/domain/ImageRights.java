// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.guests.domain;

/**
 * Says which access QEMU's user has to an image that only libvirt's status file names. That shows
 * whether libvirt has really given the image to the guest. An implementation may block on the
 * storage.
 */
@FunctionalInterface
public interface ImageRights {
  /**
   * How far the user as whom QEMU runs has access to one image: not at all, by use, or as its
   * owner.
   */
  enum Right {
    /** Nothing shows that the guest has the image. */
    NONE,
    /**
     * The guest has the image, but libvirt has not changed its owner. libvirt must not change that
     * owner at the next start either.
     */
    USE,
    /** The image belongs to QEMU's user already, who gains nothing if libvirt gives it again. */
    OWNERSHIP
  }

  /** Returns the access that QEMU's user has to the image at an absolute path. */
  Right to(String path);
}
