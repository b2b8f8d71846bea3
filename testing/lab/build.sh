#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# build.sh [PACKAGE.deb]: makes the disk that every machine of the lab starts from, $LAB/base.img: Debian with a
# user-mode Linux kernel, the C sanlock for its wdmd, lvm2, and this package of Leasehold with the leasehold-runtime beside it. What is there is kept.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
if [ $# = 0 ]; then
  ls "$here"/../../packaging/target/leasehold_*.deb >/dev/null 2>&1 || (cd "$here/../.." && ./mvnw -q -pl packaging -am -DskipTests package)
  set -- "$here"/../../packaging/target/leasehold_*.deb
fi
LAB=${LAB:-$here/target} deb=$(readlink -f "$1")
[ -e "$LAB/base.img" ] && [ -z "$(find "$deb" "$here/guest" "$here/build.sh" -newer "$LAB/base.img")" ] && exit
for tool in debootstrap gcc mke2fs unshare; do
  command -v $tool >/dev/null || { echo "the lab needs $tool: apt-get install debootstrap gcc libc6-dev e2fsprogs" >&2; exit 69; }
done
mirror=$("$here/mirror.sh")
mkdir -p "$LAB/apt/lists/partial" "$LAB/apt/cache/archives/partial"; cd "$LAB"
# The kernel: 7.2 of Debian's "forky" or later. 6.1 damages SSE registers, never use it.
if [ ! -e linux.deb ]; then
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror forky main" > apt/list
  set -- -o Dir::Etc::SourceList="$LAB/apt/list" -o Dir::Etc::SourceParts=/dev/null -o Dir::State::lists="$LAB/apt/lists" \
    -o Dir::Cache="$LAB/apt/cache" -o APT::Sandbox::User=root
  apt-get "$@" update -qq; (cd apt && apt-get "$@" download user-mode-linux); mv apt/user-mode-linux*.deb linux.deb
fi
[ -e root/usr/sbin/lvmlockd ] || rm -rf --one-file-system root # half made, or by an earlier version of this script
[ -e root ] || debootstrap --variant=minbase \
  --include=systemd-sysv,dbus,kmod,iproute2,procps,nfs-common,nfs-kernel-server,netbase,sanlock,util-linux,e2fsprogs,udev,lvm2,lvm2-lockd \
  trixie root "$mirror"
if [ ! -e root/usr/sbin/libvirtd ]; then
  printf '#!/bin/sh\nexit 101\n' > root/usr/sbin/policy-rc.d; chmod 755 root/usr/sbin/policy-rc.d
  chroot root sh -ec 'apt-get -qq update; DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io \
    install libvirt-daemon-system libvirt-daemon-plugin-lockd libvirt-clients qemu-system-x86 qemu-utils; systemctl mask libvirtd libvirt-guests'
  rm root/usr/sbin/policy-rc.d
fi
if [ ! -e root/vmlinuz ]; then # for "lab.sh emulate"
  mkdir -p root/etc/initramfs-tools/conf.d root/usr/share/initramfs-tools/modules.d
  echo MODULES=list > root/etc/initramfs-tools/conf.d/lab; printf '%s\n' virtio_pci virtio_blk ext4 > root/usr/share/initramfs-tools/modules.d/lab
  chroot root sh -ec 'apt-get -qq update; DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io \
    install linux-image-amd64 initramfs-tools'
fi
dpkg -x linux.deb kernel; cp -a kernel/usr/bin/linux.uml root/usr/bin/; cp -a kernel/usr/lib/uml/modules root/usr/lib/
mkdir -p root/lab root/ctl root/exp
gcc -O2 -static -o root/lab/agent "$here/guest/agent.c"
gcc -O2 -static -pthread -o root/lab/guest "$here/guest/guest.c"
install -m 755 "$here"/guest/*.sh "$here"/guest/*.pl root/lab/
install -D -m 755 "$here/guest/qemu-hook.sh" root/etc/libvirt/hooks/qemu.d/lab
install -m 644 "$here/guest/lab.service" root/etc/systemd/system/
cp "${deb%/*}"/leasehold-runtime_*.deb root/root/leasehold-runtime.deb; cp "$deb" root/root/leasehold.deb
unshare --mount sh -c 'mount -t proc proc root/proc && chroot root dpkg -i /root/leasehold-runtime.deb /root/leasehold.deb'
chroot root depmod "$(ls kernel/usr/lib/uml/modules)"
chroot root sh -c 'systemctl enable lab.service
  systemctl disable nfs-server nfs-blkmap wdmd leasehold lvmlockd lvmlocks
  rm -f /etc/systemd/system/sanlock.service # host.sh starts the daemon, and nobody else
  systemctl mask sanlock leasehold-sanlock.socket getty.target console-getty apt-daily.timer apt-daily-upgrade.timer systemd-timesyncd fstrim.timer \
    e2scrub_all.timer e2scrub_reap systemd-firstboot dpkg-db-backup.timer systemd-journal-catalog-update ldconfig \
    systemd-logind systemd-user-sessions modprobe@drm modprobe@efi_pstore rpc-statd-notify systemd-binfmt \
    proc-sys-fs-binfmt_misc.automount lvm2-monitor blk-availability' >/dev/null 2>&1
echo '/dev/root / ext4 defaults 0 0' > root/etc/fstab
: > root/etc/machine-id; mkdir -p root/var/log/journal
rm -rf root/var/cache/apt/archives/*.deb root/var/lib/apt/lists/* root/root/leasehold*.deb
touch root/etc/.updated root/var/.updated
rm -f base.img new.img; truncate -s 3G new.img; mke2fs -q -F -t ext4 -O ^has_journal -d root new.img; mv new.img base.img
