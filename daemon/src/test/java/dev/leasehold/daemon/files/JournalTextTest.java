// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.files;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.leasehold.engine.JoinOptions;
import dev.leasehold.engine.LockspaceSpec;
import dev.leasehold.engine.Resumption;
import dev.leasehold.engine.holder.HolderId;
import dev.leasehold.engine.holder.HolderLabel;
import dev.leasehold.engine.holder.HolderSnapshot;
import dev.leasehold.engine.holder.KillPath;
import dev.leasehold.engine.holder.Lifetime;
import dev.leasehold.engine.holder.Restrictions;
import dev.leasehold.engine.port.Processes.ProcessId;
import dev.leasehold.engine.resource.DiskLocation;
import dev.leasehold.engine.resource.LeaseSnapshot;
import dev.leasehold.engine.resource.LockValue;
import dev.leasehold.engine.resource.ResourceId;
import dev.leasehold.engine.resource.ResourceLocation;
import dev.leasehold.engine.resource.ResourceState;
import dev.leasehold.lease.DeltaHold;
import dev.leasehold.lease.HoldMode;
import dev.leasehold.lease.Member;
import dev.leasehold.linux.FileCredentials;
import dev.leasehold.ondisk.Name;
import dev.leasehold.testkit.Fuzzer;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class JournalTextTest {
  /** With everything that could upset a line. */
  private static final Name SPACE = Name.ofBytes(new byte[] {'L', ' ', '\n', '%', (byte) 0xff});

  private static final ResourceId LEASE = new ResourceId(SPACE, Name.of("r 1"));
  private static final ProcessId DAEMON = new ProcessId(3, 4);
  private static final Member MEMBER = new Member(7, 8);

  private static final Resumption.Joined JOINED =
      new Resumption.Joined(
          new LockspaceSpec(SPACE, 7, "/a b/c", 1048576),
          JoinOptions.DEFAULT.withIoTimeout(10).withUser(1000),
          new DeltaHold(MEMBER, 99, 123_456_789_012L),
          false,
          true,
          false);

  private static final HolderSnapshot GUEST =
      new HolderSnapshot(
          new HolderId(5),
          new ProcessId(10, 11),
          Lifetime.PROCESS,
          HolderLabel.guest("web 1", Optional.of(new UUID(1, 2))),
          new Restrictions(false, true, false),
          Optional.of(new KillPath("/bin/x y", "-a b", true, List.of("setpriv", "--x"))),
          false,
          false,
          0,
          "two\nlines");

  private static final HolderSnapshot CLIENT =
      new HolderSnapshot(
          new HolderId(6),
          new ProcessId(12, 13),
          Lifetime.CONNECTION,
          HolderLabel.NONE,
          Restrictions.NONE,
          Optional.empty(),
          false,
          false,
          0,
          "");

  private static final LeaseSnapshot HELD =
      new LeaseSnapshot(
          new ResourceLocation(
              LEASE, List.of(DiskLocation.of("/x"), new DiskLocation("/dev/y", 512))),
          ResourceState.HELD,
          HoldMode.SHARED,
          MEMBER,
          Optional.empty(),
          Optional.of(Instant.ofEpochMilli(1_700_000_000_123L)),
          Optional.of("/disk a"),
          Optional.of(new LockValue("00ff", true)),
          List.of(
              new LeaseSnapshot.Share(GUEST.id(), 10, 0, true),
              new LeaseSnapshot.Share(CLIENT.id(), 12, -1, false)));

  private static final FileCredentials CREDENTIALS = new FileCredentials(1000, 100, List.of(7, 8));

  private static final String TEXT =
      JournalText.program("boot 1", DAEMON, Name.of("kvm1"))
          + JournalText.lockspace(JOINED, ResetKind.WDMD, Optional.of(CREDENTIALS))
          + JournalText.holder(GUEST)
          + JournalText.holder(CLIENT)
          + JournalText.lease(HELD);

  @TempDir Path dir;

  @Test
  void aMutatedJournalIsRefusedOrUsable() throws IOException {
    Fuzzer.bytes(
        "journal",
        2000,
        TEXT.getBytes(StandardCharsets.UTF_8),
        input -> {
          Resumption left;
          try {
            left = JournalText.decode(new String(input, StandardCharsets.UTF_8)).left();
          } catch (IllegalArgumentException e) {
            throw new IOException(e);
          }
          left.lockspaces().forEach(space -> space.left(Long.MAX_VALUE));
          left.resources().holders().forEach(holder -> left.disksOf(holder.id()));
        });
  }

  @Test
  void whatIsWrittenIsRead() throws IOException {
    JournalFile file = new JournalFile(dir.resolve("journal"));
    assertThat(file.read()).isEmpty();
    file.replace(TEXT);
    JournalText.Content read = file.read().orElseThrow();
    assertThat(read.bootId()).isEqualTo("boot 1");
    assertThat(read.hostName()).isEqualTo(Name.of("kvm1"));
    assertThat(read.guards()).containsEntry(SPACE, ResetKind.WDMD);
    assertThat(read.credentials()).containsEntry(SPACE, CREDENTIALS);
    assertThat(read.left().program()).isEqualTo(DAEMON);
    assertThat(read.left().lockspaces()).containsExactly(JOINED);
    assertThat(read.left().resources().holders()).containsExactly(GUEST, CLIENT);
    assertThat(read.left().resources().leases()).containsExactly(HELD);
  }

  @Test
  void theLastLineAboutAThingCounts() throws IOException {
    JournalFile file = new JournalFile(dir.resolve("journal"));
    file.replace(TEXT);
    file.add(JournalText.free(LEASE) + JournalText.gone(CLIENT.id()) + JournalText.left(SPACE));
    file.add(JournalText.program("boot 1", new ProcessId(5, 6), Name.of("kvm1")));
    Resumption left = new JournalFile(dir.resolve("journal")).read().orElseThrow().left();
    assertThat(left.program()).isEqualTo(new ProcessId(5, 6));
    assertThat(left.lockspaces()).isEmpty();
    assertThat(left.resources().leases()).isEmpty();
    assertThat(left.resources().holders()).containsExactly(GUEST);
  }

  @Test
  void aLineThatIsCutShortDoesNotCount() {
    String before = TEXT.substring(0, TEXT.lastIndexOf('\n', TEXT.length() - 2) + 1);
    for (int length = before.length(); length < TEXT.length(); length++) {
      Resumption left = JournalText.decode(TEXT.substring(0, length)).left();
      assertThat(left.resources().leases()).isEmpty();
      assertThat(left.resources().holders()).hasSize(2);
    }
  }

  /** A daemon that was killed in the middle of a line, and the next one that adds to it. */
  @Test
  void halfALineIsDroppedBeforeTheNextOne() throws IOException {
    Path path = Files.writeString(dir.resolve("journal"), TEXT + "lease L");
    new JournalFile(path).add(JournalText.gone(CLIENT.id()));
    assertThat(new JournalFile(path).read().orElseThrow().left().resources().holders())
        .containsExactly(GUEST);
  }

  @Test
  void anUnknownVersionIsRefused() throws IOException {
    for (String title : List.of("leasehold-journal-2", "leasehold-journal-4")) {
      Path path =
          Files.writeString(dir.resolve("journal"), TEXT.replace("leasehold-journal-3", title));
      assertThatThrownBy(() -> new JournalFile(path).read())
          .isInstanceOf(IOException.class)
          .hasMessageContaining("cannot be understood");
    }
  }

  @Test
  void whatIsNoJournalIsRefused() throws IOException {
    for (String bad : List.of("", TEXT + "lease L\n", "x y\n")) {
      Path path = Files.writeString(dir.resolve("journal"), bad);
      assertThatThrownBy(() -> new JournalFile(path).read())
          .isInstanceOf(IOException.class)
          .hasMessageContaining("cannot be understood");
    }
  }
}
