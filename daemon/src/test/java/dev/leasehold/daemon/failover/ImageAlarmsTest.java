// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.daemon.failover;

import static java.nio.file.StandardCopyOption.REPLACE_EXISTING;
import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.cluster.fault.Problem;
import dev.leasehold.cluster.fault.Problem.Field;
import dev.leasehold.cluster.fault.ProblemKind;
import dev.leasehold.lease.Clock;
import dev.leasehold.libvirt.domain.Domain;
import dev.leasehold.linux.LinuxClock;
import dev.leasehold.linux.Mounts;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Executor;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** This process stands in for the QEMU of a guest, and has its images open. */
class ImageAlarmsTest {
  private static final String STATUS =
      """
      <domstatus state='running' pid='%d'><domain type='kvm'><name>web1</name>
      <uuid>00000000-0000-4000-8000-000000000001</uuid><devices>
      <disk><source file='DIR/top'/><backingStore><source file='DIR/template'/></backingStore><target dev='vda'/></disk>
      <disk><source file='DIR/readonly'/><target dev='vdb'/><readonly/></disk>
      <disk><source file='DIR/shareable'/><target dev='vdc'/><shareable/></disk>
      <disk device='cdrom'><source file='DIR/cd'/><target dev='sda'/><readonly/></disk>
      </devices></domain></domstatus>
      """;

  @TempDir Path dir;
  private final List<InputStream> open = new ArrayList<>();
  private Executor threads = Runnable::run;
  private ImageAlarms alarms;

  @BeforeEach
  void startTheGuest() throws IOException {
    for (String image : List.of("top", "template", "readonly", "shareable", "cd")) {
      open.add(Files.newInputStream(Files.createFile(dir.resolve(image))));
    }
    Files.writeString(
        dir.resolve("web1.xml"),
        STATUS.formatted(ProcessHandle.current().pid()).replace("DIR", dir.toString()));
    alarms = alarms(_ -> false);
  }

  private ImageAlarms alarms(Predicate<Problem> isOpen) {
    ImageAlarms.Host host =
        new ImageAlarms.Host() {
          @Override
          public String name() {
            return "kvm1";
          }

          @Override
          public Clock clock() {
            return new LinuxClock();
          }

          @Override
          public boolean isOpen(Problem problem) {
            return isOpen.test(problem);
          }

          @Override
          public Optional<Long> storeRenewedAt() {
            return Optional.empty();
          }

          @Override
          public DiskRemedy remedyFor(Domain guest) {
            return DiskRemedy.FAILOVER;
          }
        };
    return new ImageAlarms(dir, host, probe -> threads.execute(probe));
  }

  @AfterEach
  void endTheGuest() throws IOException {
    for (InputStream image : open) {
      image.close();
    }
  }

  private void replace(String image) throws IOException {
    Files.move(Files.createFile(dir.resolve("new")), dir.resolve(image), REPLACE_EXISTING);
  }

  private List<String> poll(Field field) {
    alarms.poll();
    return alarms.problems().stream().map(it -> it.get(field).replace(dir + "/", "")).toList();
  }

  @Test
  void eachImageButACdIsAnAlarmEvenIfItWasReplacedBeforeTheFirstPoll() throws Exception {
    for (String image : List.of("template", "readonly", "shareable", "cd")) {
      replace(image);
    }

    assertThat(poll(Field.FILE)).as("after one poll").isEmpty();
    assertThat(poll(Field.FILE)).containsExactly("template", "readonly", "shareable");
    assertThat(poll(Field.REMEDY))
        .allMatch(it -> it.startsWith("do not stop it"))
        .map(it -> it.substring(it.indexOf("on host")))
        .containsExactly(
            "on host kvm1: virsh blockcopy web1 vda top.saved --transient-job --wait --pivot",
            "on host kvm1: virsh blockcopy web1 vdb readonly.web1.vdb.saved --transient-job --wait"
                + " --pivot",
            "on host kvm1: virsh blockcopy web1 vdc shareable.web1.vdc.saved --transient-job --wait"
                + " --finish");
  }

  @Test
  void theRescueNeverNamesACopyThatExists() throws Exception {
    replace("shareable");
    Files.createFile(dir.resolve("shareable.web1.vdc.saved"));
    alarms.poll();

    assertThat(poll(Field.REMEDY))
        .singleElement()
        .asString()
        .contains("unmount the disk in all its guests", " shareable.web1.vdc.saved2 ");
  }

  @Test
  void aRemovedTemplateIsAnAlarm() throws Exception {
    assertThat(poll(Field.FILE)).isEmpty();
    Files.delete(dir.resolve("template"));
    alarms.poll();

    assertThat(poll(Field.FILE)).containsExactly("template");
  }

  @Test
  void aNewDaemonKeepsTheAlarmOfAReplacedImageUntilTheImageIsBack() throws Exception {
    Path original = Files.move(dir.resolve("top"), dir.resolve("original"));
    replace("top");
    alarms = alarms(it -> it.get(Field.FILE).endsWith("/top"));

    assertThat(poll(Field.FILE)).containsExactly("top");
    Files.delete(dir.resolve("top"));
    assertThat(poll(Field.FILE)).containsExactly("top");
    Files.move(original, dir.resolve("top"));
    assertThat(poll(Field.FILE)).isEmpty();
  }

  @Test
  void aNewDaemonKeepsOneAlarmOfUnavailableDisksUntilItsProbesSucceed() throws Exception {
    List<Runnable> hanging = new ArrayList<>();
    threads = hanging::add;
    alarms = alarms(it -> it.kind() == ProblemKind.DISK_UNAVAILABLE);

    assertThat(poll(Field.GUEST)).containsExactly("web1");
    assertThat(poll(Field.STORAGE))
        .containsExactly(Mounts.own().above(dir.toString()).orElseThrow().point());
    hanging.forEach(Runnable::run);
    assertThat(poll(Field.GUEST)).isEmpty();
  }
}
