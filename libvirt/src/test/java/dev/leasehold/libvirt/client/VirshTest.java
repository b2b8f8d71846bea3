// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import dev.leasehold.libvirt.client.LibvirtDaemon.Presence;
import dev.leasehold.libvirt.domain.HostNeeds;
import dev.leasehold.testkit.Waiting;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A script in the place of virsh prints what docs/spec/libvirt-api.md has recorded. */
class VirshTest implements Libvirt.Listener {
  private static final UUID GUEST = new UUID(1, 1);
  private static final Duration TIMEOUT = Duration.ofMinutes(2);

  @TempDir private Path directory;
  private final List<String> heard = new CopyOnWriteArrayList<>();
  private final AtomicInteger probes = new AtomicInteger();
  private volatile Presence presence = Presence.RUNNING;

  /** The script gets the command as $4, and runs in the test's directory. */
  private Virsh virsh(String script) throws IOException {
    Path program = directory.resolve("virsh");
    Files.writeString(
        program,
        "#!/bin/sh\ncd '%s'; echo $$ >pid; echo \"$4\" >>calls\n%s\n".formatted(directory, script));
    Files.setPosixFilePermissions(program, PosixFilePermissions.fromString("rwx------"));
    LibvirtDaemon daemon =
        () -> {
          probes.incrementAndGet();
          return presence;
        };
    return new Virsh(
        program.toString(), "test:///", daemon, Optional.of(directory.resolve("mark")));
  }

  @Override
  public void availability(Availability now) {
    heard.add(now.name());
  }

  @Override
  public void refused(String error) {
    heard.add(error);
  }

  @Override
  public void event(String guest, LifecycleEvent event) {
    heard.add(guest + " " + event);
  }

  private void awaitLast(String what) {
    Waiting.until(what, TIMEOUT, () -> heard.getLast().equals(what));
  }

  private void awaitTheEndOfVirsh() throws IOException {
    long pid = Long.parseLong(Files.readString(directory.resolve("pid")).strip());
    Waiting.until("the end of virsh", TIMEOUT, () -> ProcessHandle.of(pid).isEmpty());
  }

  @Test
  void theCauseOfAnIoErrorIsAskedFor() throws IOException {
    String script =
        """
        case $4 in
          domstats) printf "Domain: 'x\\n  state.state=1\\n  state.reason=1\\n'\\n  state.state=3\\n  state.reason=5\\n" ;;
          domblkerror) echo 'vda: %s' ;;
        esac
        """;
    assertThat(virsh(script.formatted("no space")).state(GUEST))
        .isEqualTo(DomainState.PAUSED_BY_LACK_OF_SPACE);
    assertThat(virsh(script.formatted("unspecified error")).state(GUEST))
        .isEqualTo(DomainState.PAUSED_BY_IO_ERROR);
    assertThat(virsh("echo \"error: failed to get domain '$6'\" >&2; exit 1").state(GUEST))
        .isEqualTo(DomainState.UNKNOWN);
  }

  @Test
  void theListsAndTheVerdictOnACpuAreParsed() throws IOException {
    assertThat(virsh("echo ' 1111   ceph client.x secret'").secrets())
        .containsOnly("1111", "client.x secret");
    assertThat(virsh("printf 'default   \\nbooted    \\n'").activePools())
        .containsOnly("default", "booted");
    HostNeeds.Emulation guest =
        HostNeeds.parse("<domain><cpu><model>EPYC</model></cpu></domain>")
            .orElseThrow()
            .emulation();
    assertThat(virsh("grep -q EPYC").hasCpu(guest)).isTrue();
    assertThat(virsh("echo 'CPU described in FILE is incompatible with it'; exit 1").hasCpu(guest))
        .isFalse();
  }

  @Test
  void aRefusalIsToldFromALostConnection() throws IOException {
    Virsh refusing =
        virsh("printf 'error: Failed to resume domain\\nerror: no lease\\n' >&2; exit 1");
    LibvirtException refusal = catchThrowableOfType(LibvirtException.class, refusing::activePools);
    assertThat(refusal).hasMessage("no lease").matches(LibvirtException::isRefusal);

    Virsh cutOff = virsh("echo 'error: Disconnected from test:/// due to end of file' >&2; exit 1");
    assertThat(catchThrowableOfType(LibvirtException.class, cutOff::activePools).isRefusal())
        .isFalse();
  }

  @Test
  void aCallThatHangsWithoutReadingItsInputIsKilled() throws IOException {
    Virsh virsh = virsh("exec sleep 1000");
    Path calls = directory.resolve("calls");
    assertThatThrownBy(() -> virsh.create("x".repeat(1 << 20), () -> Files.exists(calls)))
        .hasMessageContaining("has not answered \"create\"");
    awaitTheEndOfVirsh();
  }

  @Test
  void aMigrationShowsItsProgress() throws IOException {
    Libvirt.Migration migration =
        virsh(
                "printf '\\r"
                    + "Migration: [ 7 %%]\\r"
                    + "Migration: [42.50 %%]error: it failed\\n"
                    + "' >&2; exit 1")
            .migrate(GUEST, "test:///other", Path.of("/dev/null"), Optional.empty(), List.of());
    assertThatThrownBy(() -> Waiting.until("its end", TIMEOUT, migration::isDone))
        .hasStackTraceContaining("it failed");
    assertThat(migration.percent()).isEqualTo(42);
  }

  @Test
  void eventsAreParsedWhateverTheirNamesContain() throws IOException {
    String script =
        """
        echo test:///
        printf "event 'lifecycle' for domain 'web': Stopped Failed\\rx': Resumed Unpaused\\n"
        echo "event 'lifecycle' for domain 'db': Shutdown Finished after host request"
        exec sleep 1000
        """;
    try (var _ = virsh(script).subscribe(this)) {
      awaitLast("db SHUTDOWN_BY_HOST");
    }
    assertThat(heard)
        .containsExactly(
            "CONNECTING", "CONNECTED", "web': Stopped Failed\rx RESUMED", "db SHUTDOWN_BY_HOST");
    awaitTheEndOfVirsh();
    assertThat(directory.resolve("mark")).doesNotExist();
  }

  @Test
  void aLibvirtThatWasStoppedIsNotCalledByThisDaemonOrTheNext() throws IOException {
    String script =
        "echo test:///; until [ -e stopped ]; do sleep 0.1; done; echo 'error: Disconnected from x'"
            + " >&2; exit 1";
    Virsh first = virsh(script);
    try (var _ = first.subscribe(this)) {
      awaitLast("CONNECTED");
      presence = Presence.ABSENT;
      Files.createFile(directory.resolve("stopped"));
      awaitLast("STOPPED");
      int before = probes.get();
      Waiting.until("two more probes", TIMEOUT, () -> probes.get() >= before + 2);
      assertThatThrownBy(first::activePools).hasMessage("libvirt is stopped");
    }
    Virsh next = virsh(script);
    try (var _ = next.subscribe(this)) {
      assertThatThrownBy(next::activePools).hasMessage("libvirt is stopped");
      assertThat(directory.resolve("calls")).content().hasLineCount(1);

      Files.delete(directory.resolve("stopped"));
      presence = Presence.RUNNING;
      awaitLast("CONNECTED");
    }
  }

  @Test
  void aLibvirtThatHasNeverRunIsStartedByACall() throws IOException {
    presence = Presence.ABSENT;
    Virsh virsh = virsh("");
    try (var _ = virsh.subscribe(this)) {
      virsh.activePools();
    }
    assertThat(heard).containsExactly("DORMANT");
  }

  @Test
  void aLibvirtThatRefusesToSendEventsIsUnresponsiveAndItsErrorIsTold() throws IOException {
    try (var _ = virsh("echo test:///; echo 'error: no events' >&2; exit 1").subscribe(this)) {
      Waiting.until("the error", TIMEOUT, () -> heard.contains("no events"));
    }
    assertThat(heard).contains("UNRESPONSIVE").doesNotContain("STOPPED");
  }

  @Test
  void aKeepaliveTimeoutMakesLibvirtUnresponsive() throws IOException {
    Virsh virsh =
        virsh(
            "echo test:///; echo 'error: Disconnected from x due to keepalive timeout' >&2; exit"
                + " 1");
    try (var _ = virsh.subscribe(this)) {
      Waiting.until("the timeout", TIMEOUT, () -> heard.contains("UNRESPONSIVE"));
    }
    assertThat(heard).startsWith("CONNECTING", "CONNECTED", "UNRESPONSIVE");
  }

  @Test
  void aRestoreGetsItsChangedDefinitionOnStandardInput() throws IOException {
    virsh("shift 3; echo \"$@\" >arguments; cat >input")
        .restore(Path.of("/save/web.save"), "<domain/>", () -> false);

    assertThat(directory.resolve("arguments"))
        .hasContent("restore /save/web.save --xml /dev/stdin");
    assertThat(directory.resolve("input")).hasContent("<domain/>");
  }

  @Test
  void aSecretIsFoundByItsUuidOrItsWholeUsage() throws IOException {
    Virsh virsh =
        virsh(
            """
            case $4 in
              secret-list) printf ' 1111   ceph client.other secret\\n 2222   ceph client.libvirt secret\\n' ;;
              secret-get-value) echo "key-$5" ;;
            esac
            """);

    assertThat(virsh.secretValue("1111")).hasValue("key-1111");
    assertThat(virsh.secretValue("client.libvirt secret")).hasValue("key-2222");
    assertThat(virsh.secretValue("client.libvirt")).isEmpty();
  }
}
