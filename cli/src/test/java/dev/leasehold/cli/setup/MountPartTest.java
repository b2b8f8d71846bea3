// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.console.Terminal;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.OptionalInt;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MountPartTest {
  private final ByteArrayOutputStream printed = new ByteArrayOutputStream();

  @TempDir private Path root;
  private Path share;
  private Path fstab;
  private MountPart part;
  private String type = "nfs4";
  private String unknownOption = "none";

  @BeforeEach
  void createHost() throws IOException {
    share = Files.createDirectory(root.resolve("the share"));
    fstab = Files.createDirectory(root.resolve("etc")).resolve("fstab");
    Files.createDirectories(root.resolve("proc/self"));
    Files.writeString(fstab, "# " + entry("ro") + entry("defaults,_netdev"));
    mount("rw,nosuid");
    part =
        new MountPart(
            new SetupHost(root, root, root, "kvm1", false, OptionalInt.empty(), this::run));
  }

  private String escapedPoint() {
    return share.toString().replace(" ", "\\040");
  }

  private String entry(String options) {
    return "nas:/a\t%s/  %s %s 0 0\n".formatted(escapedPoint(), type, options);
  }

  private void mount(String flags) {
    try {
      Files.writeString(
          root.resolve("proc/self/mountinfo"),
          "1 0 0:40 / %s %s - %s nas:/a rw\n".formatted(escapedPoint(), flags, type));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /**
   * Like mount(8), a bind remount replaces all flags, and ignores an option that it does not know.
   */
  private HostPrograms.Result run(List<String> command) {
    if (command.getFirst().equals("mount")) {
      mount(command.get(3).replace("remount,bind,", "").replace("," + unknownOption, ""));
    }
    return new HostPrograms.Result(0, "", "");
  }

  private Plan execute(Plan plan) throws Exception {
    PrintStream stream = new PrintStream(printed, true, StandardCharsets.UTF_8);
    plan.execute(new Terminal(stream, stream, false), () -> {});
    return plan;
  }

  private Plan setUp() throws Exception {
    Plan plan = new Plan();
    part.addTo(plan, share + "/leases");
    return execute(plan);
  }

  private void remove() throws Exception {
    Plan plan = new Plan();
    part.addRemovalTo(plan);
    execute(plan);
  }

  @Test
  void theOptionsAreAddedOnceAndRemovedAgain() throws Exception {
    String before = Files.readString(fstab);
    assertThat(setUp().restartsDaemon()).isTrue();
    assertThat(root.resolve("proc/self/mountinfo"))
        .content()
        .contains(" rw,nosuid,nosymfollow,nodev ");
    assertThat(fstab).content().endsWith("\n" + entry("defaults,_netdev,nosymfollow,nodev"));
    assertThat(setUp().isEmpty()).isTrue();
    remove();
    assertThat(fstab).hasContent(before);
  }

  @Test
  void anEntryThatWasEditedSinceIsNotRestored() throws Exception {
    setUp();
    String edited = Files.readString(fstab).replace("\nnas:/a", "\nnas2:/a");
    Files.writeString(fstab, edited);
    remove();
    assertThat(fstab).hasContent(edited);
  }

  @Test
  void aShareFollowsLinksUntilItHasNone() throws Exception {
    String before = Files.readString(fstab);
    Path link = Files.createDirectory(share.resolve("images")).resolve("current");
    Files.createSymbolicLink(link, share);
    assertThat(setUp().text()).contains("it has the symbolic link " + link);
    assertThat(fstab).content().endsWith(entry("defaults,_netdev,nodev"));
    Files.delete(link);
    setUp();
    assertThat(fstab).content().endsWith(entry("defaults,_netdev,nodev,nosymfollow"));
    remove();
    assertThat(fstab).hasContent(before);
  }

  @Test
  void anOptionThatDoesNotWorkStaysOutOfFstab() throws Exception {
    unknownOption = "nosymfollow";
    setUp();
    assertThat(fstab).content().endsWith(entry("defaults,_netdev,nodev"));
    assertThat(printed.toString(StandardCharsets.UTF_8))
        .contains("could not be remounted with nosymfollow");
  }

  @Test
  void aMountHelperThatMayRejectTheOptionsDoesNotGetThem() throws Exception {
    type = "fuse.glusterfs";
    mount("rw");
    Files.writeString(fstab, entry("defaults"));
    assertThat(setUp().text()).contains("is remounted with", "only until it is mounted again");
    assertThat(fstab).hasContent(entry("defaults"));
  }

  @Test
  void aLocalFileSystemIsLeftAlone() throws Exception {
    type = "xfs";
    mount("rw");
    assertThat(setUp().isEmpty()).isTrue();
  }
}
