// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static java.nio.file.StandardCopyOption.REPLACE_EXISTING;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.libvirt.domain.DomainStatus;
import dev.leasehold.libvirt.domain.DomainXml;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** This process stands in for the QEMU of a guest, and has its images open. */
class OpenImagesTest {
  private static final String CHAIN =
      "<backingStore type='file'><format type='raw'/><source file='DIR/template'/><backingStore/>"
          + "</backingStore>";

  @TempDir Path dir;
  private final List<InputStream> open = new ArrayList<>();

  @BeforeEach
  void startTheGuest() throws IOException {
    Files.createFile(dir.resolve("kernel"));
    for (String image : List.of("top", "template", "cd")) {
      open.add(Files.newInputStream(Files.createFile(dir.resolve(image))));
    }
  }

  @AfterEach
  void endTheGuest() throws IOException {
    for (InputStream image : open) {
      image.close();
    }
  }

  private String definition(String chain) {
    return """
    <domain type='kvm'><name>g</name><uuid>00000000-0000-4000-8000-000000000001</uuid>
    <os><kernel>DIR/kernel</kernel></os><devices>
    <disk type='file'><driver type='qcow2'/><source file='DIR/top'/>%s<target dev='vda'/></disk>
    <disk device='cdrom'><driver type='raw'/><source file='DIR/cd'/><target dev='sda'/><readonly/></disk>
    </devices></domain>
    """
        .formatted(chain)
        .replace("DIR", dir.toString());
  }

  private DomainStatus status(String chain) {
    String text = "<domstatus state='running' pid='%d'>%s</domstatus>";
    return DomainStatus.parse(text.formatted(ProcessHandle.current().pid(), definition(chain)), dir)
        .orElseThrow();
  }

  private OpenImages images(String chain) throws IOException {
    return new OpenImages(status(chain), List.of(), dir);
  }

  private Optional<String> refusal() throws IOException {
    return images(CHAIN).refusal(images(CHAIN).withChains(definition("")));
  }

  private void replace(String file) throws IOException {
    Files.move(Files.createFile(dir.resolve("new")), dir.resolve(file), REPLACE_EXISTING);
  }

  /** Whether libvirt would read no header for a definition. */
  private static boolean namesAllImages(String xml) {
    return DomainXml.parse(xml.getBytes(StandardCharsets.UTF_8))
        .orElseThrow()
        .openChain(ConfigFiles.RUNNING_GUESTS)
        .isEmpty();
  }

  @Test
  void theNextQemuIsToldWhereEachChainEnds() throws IOException {
    assertThat(namesAllImages(definition(""))).isFalse();
    assertThat(namesAllImages(images("<backingStore/>").withChains(definition("")))).isTrue();
    assertThat(images(CHAIN).withChains(definition("")))
        .contains("/template'></source><backingStore></backingStore>");
  }

  @Test
  void aNewBackingFileIsAChangeOfTheDisks() throws IOException {
    assertThat(images(CHAIN).hasSameDisks(status(CHAIN))).isTrue();
    assertThat(images("<backingStore/>").hasSameDisks(status(CHAIN))).isFalse();
  }

  @Test
  void aReplacedTemplateKeepsTheGuestFromMoving() throws IOException {
    assertThat(refusal()).isEmpty();
    replace("template");
    assertThat(refusal().orElseThrow()).contains("/template was removed or replaced");
  }

  @Test
  void aCdMayBeMissingButNotReplaced() throws IOException {
    replace("cd");
    assertThat(refusal().orElseThrow()).contains("/cd was replaced");
    Files.delete(dir.resolve("cd"));
    assertThat(refusal()).isEmpty();
  }

  @Test
  void aKernelMayBeUpdatedButNotBecomeALinkToAFileOfTheHost() throws IOException {
    replace("kernel");
    assertThat(refusal()).isEmpty();
    Files.delete(dir.resolve("kernel"));
    Files.createSymbolicLink(dir.resolve("kernel"), Path.of("/etc/passwd"));
    assertThat(refusal().orElseThrow()).contains("/kernel leads through a link");
  }

  @Test
  void aDataFileThatOnlyTheHeaderNamesKeepsTheGuestFromMoving() throws IOException {
    ByteBuffer header = ByteBuffer.allocate(104).putInt(0, 0x514649fb).putInt(4, 3).putLong(72, 4);
    Files.write(dir.resolve("top"), header.array());
    assertThat(refusal().orElseThrow()).contains("keeps its data in another file");
  }
}
