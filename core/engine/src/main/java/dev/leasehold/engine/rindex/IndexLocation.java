// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.engine.rindex;

import dev.leasehold.ondisk.Name;

/**
 * The location of a resource index.
 *
 * @param lockspace the lockspace that the index belongs to
 * @param path the file or block device
 * @param offset the index's offset in that file or device, in bytes
 */
public record IndexLocation(Name lockspace, String path, long offset) {}
