// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.ha.host;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.ha.record.FailoverObstacle;
import dev.leasehold.ha.record.GuestArchive;
import dev.leasehold.ha.record.GuestRecord;
import dev.leasehold.ha.record.GuestStore.RecordWithArchive;
import dev.leasehold.ha.record.SampleRecords;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What counts as a change of a refused definition, or of its host. */
class RememberedRefusalsTest {
  private static final GuestRecord WEB = SampleRecords.of("web");

  @TempDir Path root;

  private RememberedRefusals daemon() {
    return new RememberedRefusals(
        RecordDirectory.readableByAll(root.resolve("refused")),
        RememberedRefusals::onThisHost,
        line -> {
          throw new AssertionError(line);
        });
  }

  private byte[] run(int number, String keymap) {
    return """
    <domain type='kvm' id='%1$d'><name>web</name><currentMemory>%1$d</currentMemory>
      <cpu check='full'><model>host%1$d</model></cpu>
      <devices><emulator>%3$s</emulator>
        <disk type='file'><driver type='qcow2'/><source file='/srv/snapshot%1$d'/></disk>
        <channel type='unix'><target type='virtio' state='%1$d'/></channel>
        <graphics type='vnc' autoport='yes' port='590%1$d' keymap='%2$s'/>
    </devices></domain>
    """
        .formatted(number, keymap, root.resolve("qemu"))
        .getBytes(UTF_8);
  }

  private static RecordWithArchive kept(byte[] xml) throws IOException {
    return new RecordWithArchive(
        WEB, GuestArchive.of(Map.of(GuestArchive.RUNNING, new ByteArrayInputStream(xml))));
  }

  @Test
  void aRefusalOutlastsARunAndADaemonButNoEditAndNoUpgrade() throws IOException {
    Path qemu = Files.createFile(root.resolve("qemu"));
    daemon().remember(WEB.uuid(), run(1, "xx"), "no keymap", SampleRecords.THEN);

    RememberedRefusals next = daemon();
    assertThat(next.orRefusal(Optional.empty(), kept(run(2, "xx"))))
        .hasValueSatisfying(it -> assertThat(it.isDoubt()).isTrue());
    assertThat(next.orRefusal(Optional.empty(), kept(run(2, "de")))).isEmpty();
    Files.setLastModifiedTime(qemu, FileTime.fromMillis(1000));
    assertThat(next.orRefusal(Optional.empty(), kept(run(2, "xx")))).isEmpty();
  }

  @Test
  void onlyADoubtThatTheCheckHasAtOnceReplacesTheRefusal() throws IOException {
    Optional<FailoverObstacle> foretold = Optional.of(FailoverObstacle.of("no bridge").asDoubt());
    RecordWithArchive guest = kept(run(1, "xx"));
    RememberedRefusals refusals = daemon();

    refusals.remember(WEB.uuid(), run(1, "xx"), "no bridge", SampleRecords.THEN);
    assertThat(refusals.orRefusal(foretold, guest)).isEqualTo(foretold);
    assertThat(refusals.orRefusal(Optional.empty(), guest)).isEmpty();

    refusals.remember(WEB.uuid(), run(1, "xx"), "no keymap", SampleRecords.THEN);
    assertThat(refusals.orRefusal(Optional.empty(), guest)).isPresent();
    assertThat(refusals.orRefusal(foretold, guest)).isEqualTo(foretold);
    assertThat(refusals.orRefusal(Optional.empty(), guest)).isPresent();
  }
}
