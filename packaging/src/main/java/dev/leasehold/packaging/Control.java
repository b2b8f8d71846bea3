// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.packaging;

/**
 * The two packages (docs/decisions/0072-java-is-a-package-of-its-own.md), with the metadata that
 * deb and rpm share.
 */
enum Control {
  PROGRAM(
      "leasehold",
      "Apache-2.0 AND MIT AND BSD-2-Clause AND BSL-1.0",
      "high availability and disk locking for KVM guests under libvirt",
      """
      Every read-write disk of a guest gets a lease on the shared storage itself,
      held while the guest runs, and safe to take over once the host that held it
      is provably gone. libvirt uses it through its lockd driver or its sanlock
      plugin, both unchanged; hosts that run the C sanlock daemon share the same
      lease files. "leasehold run" does the same for any command, without a daemon.
      .
      It starts no daemon when it is installed: libvirt's socket does that when
      libvirt first asks.
      """),
  RUNTIME(
      "leasehold-runtime",
      "GPL-2.0-only WITH Classpath-exception-2.0",
      "Java for Leasehold on systems that have no Java 25",
      """
      The part of OpenJDK 25 that Leasehold needs. Leasehold runs on it only while
      the distribution's Java 25, which gets the distribution's security updates, is
      not installed.
      """);

  static final String MAINTAINER = "Leasehold developers <maintainers@leasehold.invalid>";

  /** The file that users change. */
  static final String CONFIGURATION = "/etc/leasehold/leasehold.conf";

  /** The script that both packages run before they are unpacked, by its path in the sources. */
  static final String BEFORE_UPGRADE = "packaging/src/main/files/bin/before-upgrade";

  final String packageName;
  final String licence;
  final String summary;
  final String description;

  Control(String packageName, String licence, String summary, String description) {
    this.packageName = packageName;
    this.licence = licence;
    this.summary = summary;
    this.description = description;
  }

  /** The package that an installed file belongs to. */
  static Control of(String path) {
    return path.startsWith(Product.JRE) || path.contains(RUNTIME.packageName) ? RUNTIME : PROGRAM;
  }
}
