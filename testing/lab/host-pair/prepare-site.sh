#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Prepares a freshly booted host of testing/lab/debian.sh for the class SiteRecoveryTest of the module packaging.
set -eu

# The mount of /srv/nas fails while the directory /mnt/share/nas is missing.
printf '%s\n' '#!/bin/sh' 'mount --make-rshared / && mount --bind /mnt/share/nas /srv/nas' | install /dev/stdin /sbin/mount.nas
mkdir /srv/nas
echo 'nas /srv/nas nas _netdev 0 0' >>/etc/fstab

# All hosts run on one kernel, but the daemon must see a new boot id after each boot.
cd /etc/systemd/system
printf '%s\n' '[Unit]' DefaultDependencies=no Before=sysinit.target '[Install]' WantedBy=sysinit.target '[Service]' Type=oneshot RemainAfterExit=yes \
  "ExecStart=sh -c 'cat /proc/sys/kernel/random/uuid >/run/boot-id && mount --bind /run/boot-id /proc/sys/kernel/random/boot_id'" >boot-id.service
mkdir -p leasehold.service.d
printf '%s\n' '[Service]' BindReadOnlyPaths=/run/boot-id:/proc/sys/kernel/random/boot_id >leasehold.service.d/boot-id.conf
systemctl enable --now boot-id.service
systemctl start srv-nas.mount

# "guest NAME IMAGE" defines a guest. SeaBIOS stands in for UEFI, and leaves the file of the variables as the test writes it.
truncate -s 128K /usr/local/share/variables
install /dev/stdin /usr/local/bin/guest <<'END'
#!/bin/sh
[ -e "$2" ] || qemu-img create -q -f qcow2 "$2" 1G
echo "<domain type='qemu'><name>$1</name><memory unit='MiB'>32</memory><features><acpi/></features>
  <os><type arch='x86_64' machine='pc'>hvm</type><loader readonly='yes' type='pflash'>/usr/share/seabios/bios-256k.bin</loader>
  <nvram template='/usr/local/share/variables'/></os><devices><controller type='usb' model='none'/><memballoon model='none'/>
  <disk type='file'><driver type='qcow2'/><source file='$2'/><target dev='vda' bus='virtio'/></disk></devices></domain>" | virsh define /dev/stdin
END

echo "127.0.1.1 $(hostname)" >>/etc/hosts
install-packages /mnt/share/leasehold*.deb
printf '%s\n' 'io_timeout = 3' 'watchdog_fire_timeout = 10' 'grace_period = 4' >>/etc/leasehold/leasehold.conf
