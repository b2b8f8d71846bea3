#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Prepares a freshly booted host of testing/lab/debian.sh for the random walk, up to "leasehold setup".
#   prepare-host.sh HOST_ID leasehold|virtlockd|none IO_TIMEOUT
set -eu
id=$1 lock_manager=$2 io_timeout=$3 here=$(dirname "$0") lib=/usr/local/lib/walk
mkdir -p $lib /srv/local
cp "$here/nolock.so" "$here/write-flash" $lib

# The firmware of guests with UEFI variables: SeaBIOS, and an empty variable store.
mkdir -p /usr/share/OVMF
cp /usr/share/seabios/bios-256k.bin /usr/share/OVMF/walk-code.fd
head -c 128K /dev/zero >/usr/share/OVMF/walk-vars.fd

# The guests' boot sector sleeps until the ACPI power button is pressed, and then powers off:
#   outw 0x100 -> 0x602; sti; L: hlt; inw 0x600; test ah,1; jz L; outw 0x2000 -> 0x604; jmp L
printf '\xba\x02\x06\xb8\x00\x01\xef\xfb\xf4\xba\x00\x06\xed\xf6\xc4\x01\x74\xf6\xba\x04\x06\xb8\x00\x20\xef\xeb\xed' >$lib/boot-sector
truncate -s 510 $lib/boot-sector
printf '\x55\xaa' >>$lib/boot-sector

cat >>/etc/libvirt/qemu.conf <<X
security_driver = "none"
namespaces = [ ]
cgroup_controllers = [ ]
shared_filesystems = [ "/mnt/share" ]
X
echo "host_uuid = \"1111111$id-aaaa-4aaa-8aaa-0000000000a$id\"" >>/etc/libvirt/libvirtd.conf
# A post-copy migration needs this device, because QEMU does not run as root.
echo "c /dev/userfaultfd 0666 - - - $(cat /sys/class/misc/userfaultfd/dev)" >/etc/tmpfiles.d/walk.conf
systemd-tmpfiles --create walk.conf
# An idle libvirtd would exit after two minutes.
echo 'LIBVIRTD_ARGS=""' >/etc/default/libvirtd

cd /etc/systemd/system
# The hosts have no network, so they reach each other's libvirt through sockets on the shared storage.
cat >libvirt-proxy.socket <<X
[Socket]
ListenStream=/mnt/share/sockets/$(hostname)
[Install]
WantedBy=sockets.target
X
cat >libvirt-proxy.service <<X
[Service]
ExecStart=/usr/lib/systemd/systemd-socket-proxyd /run/libvirt/libvirt-sock
X
# All hosts run on one kernel, but the daemon must see a new boot id after a power cut.
cat >boot-id.service <<X
[Unit]
DefaultDependencies=no
Before=sysinit.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=sh -c 'cat /proc/sys/kernel/random/uuid >/run/boot-id && mount --bind /run/boot-id /proc/sys/kernel/random/boot_id'
[Install]
WantedBy=sysinit.target
X
# Some releases of systemd give the daemon a /proc of its own, which would show the kernel's boot id.
mkdir -p leasehold.service.d
printf '[Service]\nBindReadOnlyPaths=/run/boot-id:/proc/sys/kernel/random/boot_id\n' >leasehold.service.d/walk.conf
# The walk restarts libvirt more often than systemd allows by default.
mkdir -p libvirtd.service.d
printf '[Unit]\nStartLimitIntervalSec=0\n' >libvirtd.service.d/walk.conf
systemctl daemon-reload
systemctl -q enable --now libvirt-proxy.socket boot-id.service
# Without this, libvirt would register each QEMU with systemd, which costs time and tests nothing.
systemctl -q mask --now systemd-machined.service

case $lock_manager in
virtlockd) echo 'lock_manager = "lockd"' >>/etc/libvirt/qemu.conf ;;
leasehold)
  install-packages /mnt/share/packages/*.deb
  conf=/etc/leasehold/leasehold.conf
  if grep -q local_directories $conf; then echo 'local_directories = "/srv/local"' >>$conf; fi
  printf '%s\n' "host_id = $id" "io_timeout = $io_timeout" 'watchdog_fire_timeout = 10' 'grace_period = 4' >>$conf
  cat "$here/more.conf" >>$conf
  ;;
esac
systemctl restart libvirtd
