// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.leases;

import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.ResourceId;

/** Something that a guest needs leases for: a disk, a backing file, or a lease element. */
public sealed interface Wanted {

  /** Identifies the image or lease element, whatever use the guest makes of it. */
  Key key();

  /** Whether other guests may use the image or lease element, too. */
  boolean shared();

  /** Describes the image or lease element, for messages. */
  default String described() {
    return key().described();
  }

  /** The identity of an image or a lease element. */
  sealed interface Key {
    /** Describes the image or lease element, for messages. */
    String described();

    /** Whether a lease is for this image or lease element, as far as the lease itself tells. */
    boolean isOf(LeaseSnapshot lease);
  }

  /** Identifies an image by its path in the guest's XML. */
  record DiskKey(String path) implements Key {
    @Override
    public String described() {
      return "disk " + path;
    }

    @Override
    public boolean isOf(LeaseSnapshot lease) {
      return lease.diskPath().filter(path::equals).isPresent();
    }
  }

  /** Identifies a {@code <lease>} element. */
  record ElementKey(String lockspace, String key) implements Key {
    @Override
    public String described() {
      return "lease " + key + " in lockspace " + lockspace;
    }

    @Override
    public boolean isOf(LeaseSnapshot lease) {
      return lease.where().id().equals(ResourceId.of(lockspace, key));
    }
  }

  /**
   * An image that the guest has as a disk, or that one of its block jobs writes to.
   *
   * @param path the absolute path, as the XML has it, or the name of a network disk
   */
  record Disk(String path, boolean shared) implements Wanted {
    @Override
    public Key key() {
      return new DiskKey(path);
    }
  }

  /**
   * An image that a disk of the guest is based on. Nobody may write to it.
   *
   * @param disk the top image of its chain
   */
  record Backing(String path, Disk disk) implements Wanted {
    @Override
    public Key key() {
      return new DiskKey(path);
    }

    @Override
    public boolean shared() {
      return true;
    }
  }

  /**
   * A lease that the guest's XML names.
   *
   * @param file the lease file or device; the lease is at its start
   */
  record Element(String file, String lockspace, String name, boolean shared) implements Wanted {
    @Override
    public Key key() {
      return new ElementKey(lockspace, name);
    }
  }
}
