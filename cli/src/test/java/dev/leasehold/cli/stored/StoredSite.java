// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.stored;

import dev.leasehold.cluster.KnownStore;
import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.ConfException;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.StoreAddress;
import dev.leasehold.cluster.host.HostSystem;
import dev.leasehold.cluster.host.LinuxHost;
import dev.leasehold.cluster.key.ClusterKey;
import dev.leasehold.cluster.key.SealedSettings;
import dev.leasehold.cluster.naming.LeaseName;
import dev.leasehold.cluster.store.Claim;
import dev.leasehold.cluster.store.LeaseStore;
import dev.leasehold.console.HostPorts;
import dev.leasehold.daemon.files.SealedHistory;
import dev.leasehold.ha.record.GuestStore;
import java.io.IOException;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * A copy of a folder of {@code testing/stored}, and the product's readers for it. Each method makes
 * a new reader, so that nothing comes from a cache.
 *
 * @param directory has the copy, with the lease store unpacked in {@code store}
 */
record StoredSite(Path directory) {
  /** Where the site had its lease store. A host keeps its memory of a store under that path. */
  static final String STORE = "/var/lib/libvirt/sanlock";

  private static final Path FOLDERS =
      Path.of(System.getProperty("leasehold.root"), "testing", "stored");

  /** Returns the names of the folders, such as {@code 0.5.0-45c359480}. */
  static List<String> releases() throws IOException {
    try (Stream<Path> all = Files.list(FOLDERS)) {
      return all.filter(Files::isDirectory)
          .map(it -> it.getFileName().toString())
          .sorted()
          .toList();
    }
  }

  /** Makes a copy without the leases of disks, which are most of the bytes. */
  static StoredSite copyOf(String release, Path directory) throws IOException {
    copy(FOLDERS.resolve(release), directory, _ -> true);
    StoredSite site = new StoredSite(directory);
    site.unpack(name -> !LeaseName.is(name));
    // Git keeps no modes, and a key that others can read is refused.
    Files.setPosixFilePermissions(site.keyFile(), PosixFilePermissions.fromString("rw-------"));
    return site;
  }

  void unpackLeases() throws IOException {
    unpack(LeaseName::is);
  }

  private void unpack(Predicate<String> names) throws IOException {
    try (FileSystem zip = FileSystems.newFileSystem(directory.resolve("store.zip"))) {
      copy(zip.getPath("/"), directory.resolve("store"), names);
    }
  }

  private static void copy(Path from, Path to, Predicate<String> names) throws IOException {
    try (Stream<Path> all = Files.walk(from)) {
      for (Path file : all.filter(Files::isRegularFile).toList()) {
        String name = from.relativize(file).toString();
        if (names.test(name)) {
          Files.createDirectories(to.resolve(name).getParent());
          Files.write(to.resolve(name), Files.readAllBytes(file));
        }
      }
    }
  }

  Path keyFile() {
    return directory.resolve("etc/cluster.key");
  }

  Path state() {
    return directory.resolve("state");
  }

  /** Returns a file that libvirt's own commands have written. */
  String ofLibvirt(String name) throws IOException {
    return Files.readString(directory.resolve("libvirt").resolve(name));
  }

  /** Returns what the release's own {@code leasehold events --json} has printed. */
  List<JsonNode> listedEvents() throws IOException {
    JsonMapper json = new JsonMapper();
    return Files.readAllLines(directory.resolve("events.json")).stream()
        .map(json::readTree)
        .toList();
  }

  HostSystem host() {
    return new LinuxHost(
        HostPorts.storage(), HostPorts.clock(), state(), directory.resolve("root"));
  }

  /** Gives the host the network cards that it had, by which it tells itself from a clone. */
  void plugInNetworkCards() throws IOException {
    for (String line : Files.readAllLines(state().resolve("failover/machine"))) {
      if (line.startsWith("network_card=")) {
        String address = line.substring(line.indexOf('=') + 1);
        Path card = directory.resolve("root/sys/class/net").resolve(address);
        Files.createDirectories(card.resolve("device"));
        Files.writeString(card.resolve("address"), address);
      }
    }
  }

  ConfigFiles configFiles() throws ConfException {
    return ConfigFiles.read(
        directory.resolve("etc/leasehold.conf"), directory.resolve("etc/qemu-sanlock.conf"));
  }

  LeaseStore store() {
    return LeaseStore.at(host(), new StoreAddress(directory.resolve("store").toString()));
  }

  /** Returns the host's memory of the store. Ask it nothing for which it would read the store. */
  KnownStore knownStore() {
    return KnownStore.at(host(), new StoreAddress(STORE));
  }

  ClusterSettings copyOfSettings() throws IOException {
    return ClusterSettings.readCopy(host().memory(ClusterSettings.MEMORY), STORE);
  }

  SealedSettings settings() throws IOException {
    return SealedSettings.of(store().records(), keyFile());
  }

  /** Returns the records of guests as the host reads them that has this state directory. */
  GuestStore guests() {
    return guestsWith(state());
  }

  /** Returns them as a new host reads them, which has no copies to fall back on. */
  GuestStore guestsOnNewHost() throws IOException {
    return guestsWith(Files.createTempDirectory(directory, "new-host"));
  }

  private GuestStore guestsWith(Path state) {
    return new GuestStore(
        store().guestRecords(Claim.Source.NONE), keyFile(), state, knownStore()::clusterId);
  }

  SealedHistory history() throws IOException {
    return new SealedHistory(
        store().history(), ClusterKey.read(keyFile()), knownStore().clusterId().orElseThrow());
  }
}
