// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.console.disk;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.console.Failure;
import dev.leasehold.console.args.UsageException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DiskArgumentsTest {
  @TempDir private Path temporary;
  private Path directory;

  @BeforeEach
  void aDisk() throws Exception {
    directory = temporary.toRealPath();
    Files.createFile(directory.resolve("disk"));
  }

  private List<Disk> disks(Identity identity, boolean create, String option, String... arguments)
      throws Exception {
    return disksIn(directory, identity, create, option, arguments);
  }

  private static List<Disk> disksIn(
      Path directory, Identity identity, boolean create, String option, String... arguments)
      throws Exception {
    DiskArguments reader = new DiskArguments(directory, new DiskNames(identity, create));
    return option.equals("disk")
        ? reader.of(List.of(arguments), List.of())
        : reader.of(List.of(), List.of(arguments));
  }

  private List<String> paths(Identity identity, String... arguments) throws Exception {
    return disks(identity, true, "disk", arguments).stream().map(Disk::path).toList();
  }

  private void assertRefused(Identity identity, String disk, String message) {
    assertThatThrownBy(() -> disks(identity, false, "disk", disk))
        .isInstanceOf(Failure.class)
        .hasMessageContaining(message);
  }

  @Test
  void aDirectoryIsNoDisk() throws Exception {
    assertRefused(Identity.ONLY, directory.toString(), "would protect none of the images");
    assertThat(paths(Identity.PATH, directory.toString())).containsExactly(directory.toString());
  }

  @Test
  void theLeaseNameIsTheOneOfLibvirt() {
    // docs/spec/libvirt-sanlock.md section 4.
    assertThat(Disk.leaseName("/var/lib/libvirt/images/one.raw"))
        .isEqualTo("d7949bb37ac3985ff17eb803504a40f4");
  }

  private static Disk none(String path, DiskMode mode) {
    return new Disk(path, mode, Optional.empty());
  }

  @Test
  void suffixesAndColons() throws Exception {
    assertThat(
            disks(
                Identity.PATH,
                true,
                "disk",
                "/a:b",
                "/c:shared",
                "/d:x:ro",
                "/e:rw",
                "/f:shared:ro"))
        .containsExactly(
            none("/a:b", DiskMode.EXCLUSIVE),
            none("/c", DiskMode.SHARED),
            none("/d:x", DiskMode.READ_ONLY),
            none("/e:rw", DiskMode.EXCLUSIVE),
            none("/f:shared", DiskMode.READ_ONLY));
    assertThat(disks(Identity.PATH, true, "disk-exact", "/a:ro"))
        .containsExactly(none("/a:ro", DiskMode.EXCLUSIVE));
  }

  @Test
  void absolutePathsStayAsTheyAreForLibvirtNamesThemSo() throws Exception {
    assertThat(paths(Identity.PATH, "/usr//b", "/usr/./c/", "/usr/../d"))
        .containsExactly("/usr//b", "/usr/./c/", "/usr/../d");
  }

  @Test
  void relativePathsAreBelowTheWorkingDirectory() throws Exception {
    Files.createDirectory(directory.resolve("b"));
    assertThat(paths(Identity.PATH, "a", "./b//c", "b/../d"))
        .containsExactly(directory + "/a", directory + "/b/c", directory + "/b/../d");
  }

  @Test
  void canonicalResolvesLinks() throws Exception {
    Path link = Files.createSymbolicLink(directory.resolve("link"), directory.resolve("disk"));
    Path up = Files.createSymbolicLink(directory.resolve("up"), directory);
    assertThat(paths(Identity.CANONICAL, link + ":shared")).containsExactly(directory + "/disk");
    assertThat(paths(Identity.CANONICAL, "up/../" + directory.getFileName() + "/disk"))
        .containsExactly(directory + "/disk");
    assertThat(paths(Identity.CANONICAL, up + "/new")).containsExactly(directory + "/new");
  }

  /** Two names on one command line are one disk, too. */
  @Test
  void oneDiskIsNamedOnce() throws Exception {
    Files.createLink(directory.resolve("hard"), directory.resolve("disk"));
    for (String other : List.of("./disk", "hard:shared")) {
      assertThatThrownBy(() -> disks(Identity.CANONICAL, false, "disk", "disk", other))
          .isInstanceOf(UsageException.class)
          .hasMessageContaining("is named twice");
    }
  }

  @Test
  void whereTheNameCountsADiskHasOneOnly() throws Exception {
    Path disk = directory.resolve("disk");
    Files.createSymbolicLink(directory.resolve("link"), disk);
    Files.createSymbolicLink(directory.resolve("up"), directory);
    assertThat(paths(Identity.ONLY, "disk")).containsExactly(disk.toString());
    assertThat(paths(Identity.ONLY, "up/disk", "up/../" + directory.getFileName() + "/new"))
        .containsExactly(disk.toString(), directory + "/new");
    // The working directory as the shell has it: libvirt may know the disk by that name.
    Path up = directory.resolve("up");
    assertThatThrownBy(() -> disksIn(up, Identity.ONLY, false, "disk", "disk"))
        .hasMessageStartingWith("disk " + up + "/disk is also called " + disk + "\n");
    assertThat(disksIn(up, Identity.PATH, false, "disk", "disk"))
        .extracting(Disk::path)
        .containsExactly(up + "/disk");
    assertRefused(Identity.ONLY, directory + "/up/disk", " is also called " + disk + "\n");
    assertRefused(Identity.ONLY, directory + "//disk", " is also called " + disk + "\n");
    assertRefused(Identity.ONLY, "link", " is also called " + disk + "\n");
    assertThat(paths(Identity.PATH, "link")).containsExactly(directory + "/link");
    Files.createLink(directory.resolve("hard"), disk);
    assertRefused(Identity.ONLY, "disk", "has other names, too (hard links)");
  }

  @Test
  void whatDoesNotExistIsRefusedUnlessItIsToBeMade() throws Exception {
    Files.createSymbolicLink(directory.resolve("dangling"), Path.of("nothing"));
    assertRefused(Identity.PATH, "/no/such/disk", "disk /no/such/disk does not exist\n");
    assertRefused(Identity.CANONICAL, "disc", "does not exist; did you mean disk?\n");
    assertRefused(Identity.CANONICAL, "disk:rw", "/disk does\nLeave \":rw\" out");
    assertRefused(Identity.ONLY, "dangling", "a symbolic link that leads to nothing");
    assertThat(disks(Identity.ONLY, true, "disk", "new"))
        .containsExactly(none(directory + "/new", DiskMode.EXCLUSIVE));
    for (String mistake : List.of("disk:rw", "dangling", "none/new")) {
      assertThatThrownBy(() -> disks(Identity.CANONICAL, true, "disk", mistake))
          .isInstanceOf(Failure.class)
          .hasMessageContaining("does not exist");
    }
  }
}
