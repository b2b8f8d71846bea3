// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.rindex;

import dev.leasehold.engine.AreaCheck;
import dev.leasehold.ondisk.Geometry;
import dev.leasehold.ondisk.LeaseException;
import dev.leasehold.ondisk.Name;

/**
 * Operations on resource indexes. Each blocks on storage, every wait bounded by an io timeout.
 * Thread-safe; in one lockspace one operation runs at a time, a second one is refused.
 *
 * <p>Besides its own errors, every method may throw these: the errno of a path that cannot be
 * opened; EBUSY (-16) if another index operation runs in that lockspace; RINDEX_MAGIC …
 * RINDEX_OFFSET (-274 … -277) if the index on the disk is not as expected; an I/O error. Unless an
 * operation says otherwise or {@code alone} is set, the lockspace must be joined: ENOENT (-2) if it
 * is not, ENOSPC (-28) if it is failing.
 */
public interface ResourceIndexes {

  /**
   * Writes an empty index and its private lease over whatever is there. Needs no lockspace.
   *
   * @param maxResources 0 for the default, at most what the geometry allows
   * @param check may refuse the overwriting by throwing
   * @throws LeaseException EINVAL (-22) if the lockspace's name has 48 bytes
   */
  void format(IndexLocation location, Geometry geometry, int maxResources, AreaCheck check)
      throws LeaseException;

  /**
   * Makes a new lease in the first free slot of the index. It does not check whether the name
   * exists already.
   *
   * @param numHosts room for host ids, unsigned; 0 for all that fit
   * @return the offset of the new lease
   * @throws LeaseException ENOENT if the index is full; ACQUIRE_IDLIVE (-243) or a similar refusal
   *     if another host is working on the index
   */
  long create(IndexLocation location, Name resource, long numHosts, AreaCheck check)
      throws LeaseException;

  /**
   * Frees the first entry of that name and marks its lease as cleared.
   *
   * @throws LeaseException ENOENT if there is no such entry; otherwise as {@link #create}
   */
  void delete(IndexLocation location, Name resource, AreaCheck check) throws LeaseException;

  /** Checks that there is an index, and throws if there is none. */
  void check(IndexLocation location, boolean alone) throws LeaseException;

  /**
   * Returns the entry at the offset of {@code wanted}. If that offset is 0, returns the first entry
   * with its name; if the name is empty too, the first free entry. A free entry has an empty name.
   *
   * @throws LeaseException RINDEX_OFFSET if the offset is not a slot of the index; ENOENT if there
   *     is no such name, or the index is full
   */
  IndexEntry lookUp(IndexLocation location, IndexEntry wanted, boolean alone) throws LeaseException;

  /**
   * Sets the name of a slot, replacing whatever is recorded there. The lease itself is not touched.
   *
   * @param entry the offset and the name; an empty name frees the slot
   * @throws LeaseException RINDEX_OFFSET if the offset is not a slot of the index
   */
  void put(IndexLocation location, IndexEntry entry, boolean alone) throws LeaseException;

  /**
   * Rebuilds the index from the leases that are found up to the end of the device.
   *
   * @param alone whether to work without the lockspace and the private lease; nobody else may use
   *     the index then
   */
  void rebuild(IndexLocation location, boolean alone) throws LeaseException;

  /** Whether an operation runs in a lockspace, or has left a write that may still land. */
  boolean busy(Name lockspace);

  /**
   * The default sizes of a new lease area: 512-byte sectors and 1 MiB for files and for devices
   * with such sectors, 4096-byte sectors and 8 MiB for other devices (docs/spec/wire.md 4.16).
   *
   * @throws LeaseException the errno if the path cannot be opened for reading and writing
   */
  Geometry defaultGeometry(String path) throws LeaseException;
}
