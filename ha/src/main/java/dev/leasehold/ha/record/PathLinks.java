// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.record;

import java.util.List;

/**
 * The symbolic links through which one path of a guest's definition led when libvirt opened it.
 * libvirt follows links as root, and gives the file that it finds to QEMU's user. Whoever can write
 * to the shared storage can replace an image by a link, and can also provoke a failover. So the
 * sealed record of a guest lists the links, and a failover refuses any others.
 *
 * <p>Links that root has made on a host's own file systems are followed but not listed. Nobody else
 * can forge them, and they may differ between hosts, as {@code /dev/vg0/web} does.
 *
 * @param links each as {@code LINK -> TARGET}, in the order in which the kernel follows them
 */
public record PathLinks(String path, List<String> links) {

  /** Copies the list. */
  public PathLinks {
    links = List.copyOf(links);
  }
}
