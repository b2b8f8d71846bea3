// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.setup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.cluster.naming.Sharing;
import dev.leasehold.console.Failure;
import dev.leasehold.console.Terminal;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PoolPartTest {
  private final List<String> calls = new ArrayList<>();

  @TempDir Path root;

  private Plan plan(Optional<String> pool) throws Failure {
    HostPrograms virsh =
        command -> {
          calls.add(String.join(" ", command.subList(3, command.size())));
          return new HostPrograms.Result(0, "", "");
        };
    Plan plan = new Plan();
    PoolPart.addTo(
        plan,
        new SetupHost(root, root, root, "kvm1", false, OptionalInt.empty(), virsh),
        "/nas/leases",
        pool,
        path -> path.startsWith("/nas") ? Sharing.SHARED : Sharing.LOCAL);
    return plan;
  }

  private void define(String name, String directory) throws Exception {
    Path pools = Files.createDirectories(root.resolve("etc/libvirt/storage"));
    Files.writeString(
        pools.resolve(name + ".xml"),
        "<pool type='dir'>\n<target>\n  <path>" + directory + "</path>\n</target>\n</pool>\n");
  }

  private static void execute(Plan plan) throws Failure {
    PrintStream nowhere =
        new PrintStream(OutputStream.nullOutputStream(), false, StandardCharsets.UTF_8);
    plan.execute(new Terminal(nowhere, nowhere, true), () -> {});
  }

  @Test
  void aPoolIsOfferedUntilTheShareHasOne() throws Exception {
    define("default", "/var/lib/libvirt/images");
    assertThat(plan(Optional.empty()).text()).contains("--pool /nas/images");
    assertThat(plan(Optional.empty()).isEmpty()).isTrue();
    define("nas", "/nas/vm");
    assertThat(plan(Optional.empty()).text()).doesNotContain("--pool");
  }

  @Test
  void anInterruptedSetupContinuesAndAFinishedOneChangesNothing() throws Exception {
    Optional<String> pool = Optional.of("/nas/images");
    execute(plan(pool));
    assertThat(root.resolve("nas/images")).isDirectory();
    assertThat(calls)
        .containsSubsequence(
            "pool-define-as shared dir --target /nas/images",
            "pool-start shared",
            "pool-autostart shared");

    calls.clear();
    define("shared", "/nas/images");
    execute(plan(pool));
    assertThat(calls).contains("pool-autostart shared").noneMatch(it -> it.contains("define"));

    Files.createFile(
        Files.createDirectories(root.resolve("etc/libvirt/storage/autostart"))
            .resolve("shared.xml"));
    assertThat(plan(pool).isEmpty()).isTrue();
  }

  @Test
  void aLocalDirectoryAndASecondPoolOfThatNameAreRefused() throws Exception {
    assertThatThrownBy(() -> plan(Optional.of("/srv/own"))).isInstanceOf(Failure.class);
    define("shared", "/nas/vm");
    assertThatThrownBy(() -> plan(Optional.of("/nas/images"))).isInstanceOf(Failure.class);
  }
}
