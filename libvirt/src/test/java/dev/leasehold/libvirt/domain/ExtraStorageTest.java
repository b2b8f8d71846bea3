// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import static org.assertj.core.api.Assertions.assertThat;

import dev.leasehold.libvirt.GuestDisks;
import dev.leasehold.libvirt.domain.Domain.Feature;
import dev.leasehold.libvirt.domain.DomainDisk.Access;
import dev.leasehold.linux.Mounts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The storage that a guest writes to, although no {@code <disk>} names it. */
class ExtraStorageTest {
  private static String xml(String elements) {
    return "<domain><uuid>0-0-0-0-1</uuid>%s</domain>".formatted(elements);
  }

  private static Domain with(String elements) {
    return Domain.parse(xml(elements), Path.of("/nonexistent/qemu")).orElseThrow();
  }

  private static Domain withArguments(String arguments) {
    return with(
        Stream.of(arguments.split(" ", -1))
            .map(it -> "<qemu:arg value='%s'/>".formatted(it.replace("'", "&apos;")))
            .collect(Collectors.joining("", "<qemu:commandline>", "</qemu:commandline>")));
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '`',
      textBlock =
          """
          -drive if=none,id=n,format=raw,file=/s/a -device nvme,drive=n,serial=1|/s/a
          --drive file=/s/a,,b,,,if=none|/s/a,b,
          -drive file=/s/a,,readonly=on|/s/a,readonly=on
          -drive file=/s/b,file=/s/a,readonly=on,readonly=off|/s/a
          -drive file=/s/a,noreadonly|/s/a
          -drive file=/s/a:b=c|/s/a:b=c
          -drive file=file:/s/a,file.locking=off|/s/a
          -drive driver=qcow2,file.driver=file,file.filename=/s/a|/s/a
          -drive driver=host_device,filename=/dev/vg/a|/dev/vg/a
          -drive file=json:{"driver":"raw",,"file":{"driver":"file",,"filename":"/s/a"}}|/s/a
          -drive if=pflash,format=raw,file=/s/vars|/s/vars
          -snapshot -drive file=/s/a,snapshot=off|/s/a
          -drive id=n,if=none,file=/s/b -set drive.n.file=/s/a,b|/s/a,b
          -hda /s/a|/s/a
          -pflash /s/a|/s/a
          -name x /s/a|/s/a
          -blockdev file,node-name=f,filename=/s/a -blockdev qcow2,node-name=q,file=f|/s/a
          -blockdev driver=raw,node-name=n,file.driver=file,file.filename=/s/a|/s/a
          -blockdev {"driver":"raw","read-only":false,"file":{"driver":"file","filename":"\\/s/a,,b"}}|/s/a,,b
          -blockdev {'driver':'file','filename':'/s/a'}|/s/a
          -drive file=rbd:vms/a:id=me:key=secret|rbd:vms/a
          -drive file=iscsi://me%secret@portal/iqn.2026-01.org:san/1|iscsi:iqn.2026-01.org:san/1
          -drive file=nbd+unix:///a?socket=/run/s|nbd+unix:/run/s?a
          -blockdev rbd,pool=vms,image=a|rbd:vms/a
          -blockdev iscsi,portal=p,target=iqn.2026-01.org:san,lun=1|iscsi:iqn.2026-01.org:san/1
          -blockdev nbd,server.type=inet,server.host=nas,server.port=10809,export=a|nbd://nas:10809/a
          -blockdev nfs,server.host=nas,path=/export/a|nfs://nas/export/a
          -blockdev {"driver":"gluster","volume":"gv","path":"a","server":[{"host":"s2"},{"host":"s1"}]}|gluster://s1,s2/gv/a
          -object memory-backend-file,id=m,share=on,mem-path=/s/a -device nvdimm,memdev=m|/s/a
          """)
  void whatAnArgumentOpensForWritingIsADisk(String arguments, String disk) {
    Domain domain = withArguments(arguments);
    assertThat(GuestDisks.exclusive(domain)).containsExactly(disk);
    assertThat(domain.isAnnounced(disk)).isFalse();
    assertThat(domain.unidentifiedDisks()).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "-fw_cfg name=opt/com.coreos/config,file=/s/a.ign -cpu host,+x2apic,kvm=off -S -s",
        "-acpitable file=/s/slic -smbios file=/s/smbios -append -hda -cdrom /s/a.iso",
        "-device isa-applesmc,osk=x -device vfio-pci,host=01:00.0,romfile=/s/rom -device",
        "-device loader,file=/s/blob -global ICH9-LPC.disable_s3=1 -set device.hostdev0.x-vga=on",
        "-chardev file,id=c,path=/s/log -netdev user,id=n,smb=/s -object secret,id=s,file=/s/key",
        "-object input-linux,id=k,evdev=/dev/input/by-id/kbd -new-option socket=/run/a",
        "-object memory-backend-file,id=m,mem-path=/mnt/huge,share=on -numa node,memdev=m",
        "-object memory-backend-file,id=m,mem-path=/dev/kvmfr0,share=on -device"
            + " ivshmem-plain,memdev=m",
        "-object memory-backend-file,id=m,mem-path=/s/a -device nvdimm,memdev=m",
        "-drive file=/s/a,readonly=on -drive file=b,readonly -drive file=/s/c,media=cdrom",
        "-drive if=none,id=empty -drive file=null-co:// -blockdev null-co,node-name=n",
        "-drive file=/s/a,id=n -set drive.n.readonly=on -drive file=/dev/null",
        "-blockdev file,node-name=f,filename=/s/a,auto-read-only=on -blockdev"
            + " raw,file=f,read-only=on",
        "-blockdev {\"driver\":\"file\",\"filename\":\"/s/a\",\"read-only\":true}",
        "-blockdev throttle,node-name=t,throttle-group=g,file=libvirt-1-format"
      })
  void aHarmlessArgumentChangesNothing(String arguments) {
    assertThat(withArguments(arguments))
        .usingRecursiveComparison()
        .ignoringFields("paths")
        .isEqualTo(with(""));
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '`',
      textBlock =
          """
          -drive file=a.raw|QEMU's file name a.raw
          -drive file=/dev/fdset/1|QEMU's file name /dev/fdset/1
          -drive file=fat:rw:/s|QEMU's block driver fat
          -drive file=nfs://nas/a?secret=1|QEMU's block driver nfs
          -drive file=json:{secret|QEMU's option -drive
          -blockdev {"driver":|QEMU's option -blockdev
          -blockdev virtio-blk-vhost-vdpa,path=/dev/vhost-vdpa-0|QEMU's block driver virtio-blk-vhost-vdpa
          -blockdev raw,node-name=a,file=a -blockdev raw,file=a|QEMU's option -blockdev
          -drive file=rbd:vms/a,format=qcow2|the header of the qcow2 image rbd:vms/a
          -drive file=/s/a,format=vmdk|the header of the vmdk image /s/a
          -readconfig /etc/a.cfg|QEMU's option -readconfig
          -device vhost-user-blk-pci,chardev=c|QEMU's device vhost-user-blk-pci
          -device uefi-vars-x64,jsonfile=/s/a.json|/s/a.json
          -global uefi-vars-x64.jsonfile=/s/a.json|/s/a.json
          -new-option id=a,store=/s/a|/s/a
          """)
  void storageWithoutANameIsNotProtected(String arguments, String description) {
    assertThat(GuestDisks.unprotected(withArguments(arguments), _ -> false))
        .containsExactly(description);
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '`',
      textBlock =
          """
          -hda /s/a|/s/a
          -drive file=/s/a,format=qcow2|/s/a
          -blockdev file,node-name=f,filename=/s/a -blockdev qcow2,file=f|/s/a
          -blockdev throttle,file.driver=qcow2,file.file.filename=/s/a|/s/a
          -drive file=/s/a,format=qcow2,backing.file.filename=/s/b|/s/b
          -drive file=/s/a,format=qcow2,backing.driver=raw,backing.file.filename=/s/b|
          -drive file=/s/a,format=raw|
          -blockdev file,filename=/s/a|
          -drive file=rbd:vms/a,format=qcow2,backing=|
          -blockdev {"driver":"qcow2","backing":null,"file":{"driver":"file","filename":"/s/a"}}|
          """)
  void onlyAHeaderThatQemuFollowsLeavesAChainOpen(String arguments, String image) {
    Domain domain = withArguments(arguments);
    assertThat(domain.openChains())
        .map(Domain.OpenChain::lastImage)
        .isEqualTo(Stream.ofNullable(image).toList());
    assertThat(domain.unidentifiedDisks()).isEmpty();
  }

  @Test
  void backingFilesAndSharedDrivesAreNotExclusive() {
    Domain domain =
        withArguments(
            "-blockdev file,node-name=b,filename=/s/base -blockdev"
                + " qcow2,file.filename=/s/top,data-file.filename=/s/data,backing.file=b"
                + " -drive id=s,file=/s/shared -device virtio-blk,drive=s,share-rw=on"
                + " -drive file=/s/gold,snapshot=on");
    assertThat(domain.disks())
        .containsExactlyInAnyOrder(
            new DomainDisk("/s/top", Access.EXCLUSIVE, List.of("/s/data"), List.of("/s/base")),
            new DomainDisk("/s/shared", Access.SHAREABLE, List.of(), List.of()),
            new DomainDisk("/s/gold", Access.TRANSIENT, List.of(), List.of()));
    assertThat(domain.paths()).contains("/s/top", "/s/data", "/s/base");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '`',
      textBlock =
          """
          model='nvdimm' access='shared'|``|true
          model='virtio-pmem'|``|true
          model='nvdimm'|<memoryBacking><access mode='shared'/></memoryBacking>|true
          model='nvdimm'|<cpu><numa><cell memAccess='shared'/></numa></cpu>|true
          model='nvdimm'|``|false
          model='nvdimm' access='private'|<memoryBacking><access mode='shared'/></memoryBacking>|false
          """)
  void persistentMemoryIsADiskIfItsFileIsWritten(String device, String other, boolean isWritten) {
    Domain domain =
        with(
            "%s<devices><memory %s><source><path>/s/a</path></source></memory></devices>"
                .formatted(other, device));
    assertThat(GuestDisks.exclusive(domain))
        .isEqualTo(isWritten ? List.of("/s/a") : List.of())
        .isEqualTo(domain.persistentMemory());
    assertThat(domain.unidentifiedDisks()).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "<memory model='virtio-pmem'><source><path>/dev/dax0.0</path></source></memory>",
        "<disk type='nvme'><source type='pci' namespace='1'/></disk>"
      })
  void storageInsideTheHostBindsTheGuestToIt(String device) {
    Domain domain = with("<devices>" + device + "</devices>");
    assertThat(domain.features()).containsExactly(Feature.HOST_DEVICE);
    assertThat(domain.disks()).isEmpty();
    assertThat(domain.unidentifiedDisks()).isEmpty();
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '`',
      textBlock =
          """
          <os><flash path='/s/a' template='/s/t'/></os>|/s/a
          <devices><tape><source file='/s/a'/></tape></devices>|/s/a
          <devices><tape><source protocol='rbd' name='p/a'/></tape></devices>|the element <tape>
          <devices><disk><source file='/s/d'><journal>/s/a</journal></source></disk></devices>|/s/a
          <devices><disk type='new'><source id='7'/></disk></devices>|a <disk> of the type new
          <qemu:override><qemu:device><qemu:frontend><qemu:property name='cache-file' value='/s/a'/></qemu:frontend></qemu:device></qemu:override>|/s/a
          <devices><tape><source file='/s/a'/><readonly/></tape></devices>|
          <devices><gadget socket='/run/a' firmware='/usr/share/a' device='/dev/sev'/></devices>|
          <os><kernel>/s/k</kernel></os><devices><serial><log file='/s/l'/></serial></devices>|
          <qemu:override><qemu:device><qemu:frontend><qemu:property name='romfile' value='/s/a'/></qemu:frontend></qemu:device></qemu:override>|
          """)
  void anUnknownElementIsNotProtectedIfItMayNameWritableStorage(String elements, String expected) {
    assertThat(with(elements).unidentifiedDisks()).isEqualTo(Stream.ofNullable(expected).toList());
  }

  @Test
  void aVarstoreHoldsUefiVariables() {
    String path = "/var/lib/libvirt/qemu/varstore/web.json";
    String varstore =
        "<os><varstore template='/usr/share/vars.json' path='%s'/></os>".formatted(path);
    assertThat(with(varstore).nvram()).contains(Path.of(path));
    assertThat(with(varstore).nvramTemplate()).isEqualTo("/usr/share/vars.json");
    assertThat(with(varstore).unidentifiedDisks()).isEmpty();
    assertThat(HostNeeds.parse(xml(varstore)).orElseThrow().hardware()).doesNotContain(path);
  }

  @Test
  void variablesOnTheNetworkAreADisk() {
    Domain domain =
        with("<os><nvram type='network'><source protocol='rbd' name='p/v'/></nvram></os>");
    assertThat(GuestDisks.exclusive(domain)).containsExactly("rbd:p/v");
  }

  @Test
  void firmwareStateNeedsALeaseOnlyOnSharedStorage(@TempDir Path local) throws IOException {
    Path link = Files.createSymbolicLink(local.resolve("nvram"), Path.of("/s/nvram"));
    assertThat(sharedFirmware("<os><nvram>/var/lib/libvirt/qemu/nvram/a</nvram></os>")).isEmpty();
    assertThat(sharedFirmware("<os><nvram>%s/a</nvram></os>".formatted(link))).hasSize(1);
    assertThat(
            sharedFirmware(
                "<os><loader type='pflash' readonly='yes'>/s/code</loader><varstore"
                    + " path='/s/v'/></os><devices><pstore><path>/s/p</path></pstore><tpm><backend"
                    + " type='emulator'><source type='dir'"
                    + " path='/s/t'/></backend></tpm></devices>"))
        .containsExactly("/s/v", "/s/p", "/s/t");
    assertThat(sharedFirmware("<os><loader type='pflash' readonly='no'>/s/all</loader></os>"))
        .containsExactly("/s/all");
  }

  private static List<String> sharedFirmware(String elements) {
    Mounts mounts =
        Mounts.parse(
            List.of("1 0 8:1 / / rw - ext4 /dev/sda1 rw", "2 1 0:50 / /s rw - nfs nas:/s rw"));
    return SharedFirmware.of(
        XmlElement.parse(xml(elements)).orElseThrow(), with(elements), () -> mounts);
  }
}
