// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.config.ClusterSettings;
import dev.leasehold.cluster.config.ConfFile;
import dev.leasehold.cluster.config.ConfigFiles;
import dev.leasehold.cluster.config.LeaseholdConfig;
import dev.leasehold.cluster.fault.CheckResult;
import dev.leasehold.cluster.state.RecordDirectory;
import dev.leasehold.cluster.state.Records;
import dev.leasehold.lease.Member;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What hosts publish about their files, and what {@code leasehold check} makes of it. */
class HostSetupTest {
  @TempDir private Path directory;

  private Records records() {
    return RecordDirectory.readableByAll(directory);
  }

  private HostRecord publish(int hostId, String file, boolean isOld) throws Exception {
    ConfFile ours = ConfFile.parse("l.conf", file.getBytes(StandardCharsets.UTF_8));
    LeaseholdConfig config = ConfigFiles.of(ours, ConfFile.empty("q.conf")).config();
    Optional<HostSetup> setup = Optional.of(HostSetup.of(config, true)).filter(_ -> !isOld);
    HostFacts facts =
        new HostFacts("test", true, 0, List.of(), false, true, setup, List.of(), Optional.empty());
    HostRecord record =
        new HostRecord(
            new Member(hostId, 1),
            Optional.empty(),
            "kvm" + hostId,
            facts,
            150,
            ClusterSettings.allOf(config),
            List.of(),
            false);
    record.write(records());
    return record;
  }

  @Test
  void aHostThatLacksACommandIsNamedUnlessItPublishesNothing() throws Exception {
    publish(1, "notify_command = 'mail secret'; fence_command = 'off secret'", false);
    publish(2, "fence_command = 'off'", false);
    publish(3, "", true);

    assertThat(ClusterCheck.lackingKeys(HostRecord.readAll(records())))
        .map(CheckResult::cause)
        .containsExactly("notify_command is set on kvm1, but not on kvm2");
    assertThat(Files.readString(directory.resolve("host-1"))).doesNotContain("secret");
  }

  @Test
  void theAdviceSendsOnlyCommandsIntoThePrivateFile() throws Exception {
    publish(
        1,
        "notify_command = 'a secret'; fence_command = 'a secret'; metrics_listen = 'a:1'",
        false);
    publish(2, "", false);

    assertThat(ClusterCheck.lackingKeys(HostRecord.readAll(records())))
        .map(it -> it.cause() + ": " + it.remedy())
        .noneMatch(it -> it.contains("secret"))
        .map(it -> it.replaceFirst(" .*add it to (\\S+).*", " $1"))
        .containsExactly(
            "fence_command leasehold.conf.private",
            "notify_command leasehold.conf.private",
            "metrics_listen leasehold.conf");
  }

  @Test
  void aCommandInTheFileOfLibvirtIsSentIntoThePrivateFile() throws Exception {
    ConfFile theirs =
        ConfFile.parse("q.conf", "fence_command = 'secret'".getBytes(StandardCharsets.UTF_8));

    assertThat(ConfigFiles.of(ConfFile.empty("l.conf"), theirs).remarks())
        .singleElement()
        .asString()
        .contains("belongs in leasehold.conf.private")
        .doesNotContain("secret");
  }

  /** A record with a long value counts as damaged, and the host's timeout would be ignored. */
  @Test
  void aLongOrderOfRestartsDoesNotDamageTheRecord() throws Exception {
    HostRecord written = publish(1, "restart_first = '" + "guest ".repeat(100) + "'", false);

    assertThat(HostRecord.read(records(), 1)).contains(written);
  }
}
