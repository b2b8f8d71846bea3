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
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class PoolPartTest {
  private static final Optional<String> POOL = Optional.of("/nas/images");

  private final List<String> calls = new ArrayList<>();

  private String failing = "no command";
  private String active = "";
  private boolean asks = true;

  @TempDir Path root;

  private Plan plan(Optional<String> pool) throws Failure {
    HostPrograms virsh =
        command -> {
          String call = String.join(" ", command).replace("virsh -c qemu:///system ", "");
          calls.add(call);
          return new HostPrograms.Result(call.startsWith(failing) ? 1 : 0, active, "");
        };
    Plan plan = new Plan();
    PoolPart.addTo(
        plan,
        new SetupHost(root, root, root, "kvm1", false, OptionalInt.empty(), virsh),
        "/nas/leases",
        pool,
        asks,
        path -> path.startsWith("/nas") ? Sharing.SHARED : Sharing.LOCAL);
    return plan;
  }

  private void define(String name, String directory) throws Exception {
    Path pools = Files.createDirectories(root.resolve("etc/libvirt/storage"));
    Files.writeString(
        pools.resolve(name + ".xml"),
        "<pool type='dir'>\n<name>%s</name>\n<target>\n  <path>%s</path>\n</target>\n</pool>\n"
            .formatted(name, directory));
  }

  private void write(String file, String text) throws Exception {
    Files.createDirectories(root.resolve(file).getParent());
    Files.writeString(root.resolve(file), text);
  }

  private static void execute(Plan plan) throws Failure {
    PrintStream nowhere =
        new PrintStream(OutputStream.nullOutputStream(), false, StandardCharsets.UTF_8);
    plan.execute(new Terminal(nowhere, nowhere, true), () -> {});
  }

  @Test
  void theOptionIsOfferedUntilTheDefaultPoolIsOnTheShare() throws Exception {
    define("default", "/var/lib/libvirt/images");
    assertThat(plan(Optional.empty()).text()).contains("--pool /nas/images");
    assertThat(plan(Optional.empty()).isEmpty()).isTrue();
    define("nas", "/nas/vm");
    assertThat(plan(Optional.empty()).text()).contains("--pool /nas/vm");
    define("default", "/nas/new");
    assertThat(plan(Optional.empty()).text()).doesNotContain("--pool");
  }

  @Test
  void anInterruptedSetupContinuesAndAFinishedOneChangesNothing() throws Exception {
    execute(plan(POOL));
    assertThat(calls)
        .containsSubsequence(
            "mkdir -p -m 755 /nas/images",
            "pool-define-as shared dir --target /nas/images",
            "pool-start shared",
            "pool-autostart shared",
            "pool-define-as default dir --target /nas/images/default",
            "pool-start default",
            "pool-autostart default");

    calls.clear();
    define("shared", "/nas/images");
    define("default", "/nas/images/default");
    execute(plan(POOL));
    assertThat(calls)
        .contains("pool-autostart shared", "pool-autostart default")
        .noneMatch(it -> it.contains("define"));

    write("etc/libvirt/storage/autostart/shared.xml", "");
    write("etc/libvirt/storage/autostart/default.xml", "");
    assertThat(plan(POOL).isEmpty()).isTrue();
  }

  @Test
  void aDefaultPoolOnTheShareStaysAsItIs() throws Exception {
    define("default", "/nas/images");
    write("etc/libvirt/storage/autostart/default.xml", "");
    assertThat(plan(POOL).isEmpty()).isTrue();
  }

  @Test
  void aLocalDefaultPoolIsRenamedEvenIfTheSetupIsInterruptedWhileItHasNoName() throws Exception {
    define("default", "/srv/own");
    write("srv/own/wiki.qcow2", "");
    write("etc/libvirt/qemu/wiki.xml", "<source file='/srv/own/wiki.qcow2'/>");
    active = "default";
    failing = "pool-define ";
    assertThat(plan(POOL).text()).contains("in /srv/own is renamed to \"local\"");
    assertThatThrownBy(() -> execute(plan(POOL))).isInstanceOf(Failure.class);
    assertThat(calls).containsSubsequence("pool-destroy default", "pool-undefine default");
    Path saved = root.resolve("renamed-pool.xml");
    assertThat(saved).content().contains("<name>local</name>", "/srv/own");

    Files.delete(root.resolve("etc/libvirt/storage/default.xml"));
    active = "";
    failing = "no command";
    calls.clear();
    execute(plan(POOL));
    assertThat(calls)
        .containsSubsequence(
            "pool-define " + saved,
            "pool-start local",
            "pool-autostart local",
            "pool-define-as default dir --target /nas/images/default");
    assertThat(saved).doesNotExist();
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "etc/libvirt/qemu/wiki.xml",
        "run/libvirt/qemu/wiki.xml",
        "var/lib/libvirt/qemu/snapshot/wiki/before.xml"
      })
  void aDefaultPoolThatAGuestNamesIsLeftAlone(String file) throws Exception {
    define("default", "/srv/own");
    write("etc/libvirt/qemu/wiki.xml", "<domain/>");
    write(file, "<source pool='default' volume='wiki.qcow2'/>");
    Plan plan = plan(POOL);
    assertThat(plan.text()).contains("by its name: wiki.");
    execute(plan);
    assertThat(calls).contains("pool-autostart shared").noneMatch(it -> it.contains("default"));
  }

  @Test
  void aDefaultPoolWithVolumesIsRenamedOnlyIfAPersonIsAsked() throws Exception {
    define("default", "/srv/own");
    asks = false;
    assertThat(plan(POOL).text()).contains("is renamed to").doesNotContain("Terraform");

    write("srv/own/base.qcow2", "");
    execute(plan(POOL));
    assertThat(calls).contains("pool-autostart shared").noneMatch(it -> it.contains("default"));

    asks = true;
    assertThat(plan(POOL).text()).contains("is renamed to", "Terraform");
  }

  @Test
  void aDefaultPoolThatCannotBeRenamedIsLeftAlone() throws Exception {
    write("etc/libvirt/storage/default.xml", "<pool type='rbd'/>");
    execute(plan(POOL));
    define("default", "/srv/own");
    define("local", "/srv/other");
    execute(plan(POOL));
    assertThat(calls).contains("pool-autostart shared").noneMatch(it -> it.contains("default"));
  }

  @Test
  void aLocalDirectoryAndASecondPoolOfThatNameAreRefused() throws Exception {
    assertThatThrownBy(() -> plan(Optional.of("/srv/own"))).isInstanceOf(Failure.class);
    define("shared", "/nas/vm");
    assertThatThrownBy(() -> plan(Optional.of("/nas/images"))).isInstanceOf(Failure.class);
  }
}
