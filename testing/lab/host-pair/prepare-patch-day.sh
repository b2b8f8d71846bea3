#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Prepares a host of the class HostPair for the class PatchPlaybookRuns of the module packaging.
set -eu

# The playbook waits until any host may be lost, which without a watchdog needs a fence_command. No host is lost here.
(umask 077; echo 'fence_command = "false"' >/etc/leasehold/private/leasehold.conf.private)
systemctl restart leasehold

# All hosts run on one kernel, but Ansible and the daemon must see a new boot id after each boot.
cd /etc/systemd/system
printf '%s\n' '[Unit]' DefaultDependencies=no Before=sysinit.target '[Install]' WantedBy=sysinit.target '[Service]' Type=oneshot RemainAfterExit=yes \
  "ExecStart=sh -c 'cat /proc/sys/kernel/random/uuid >/run/boot-id && mount --bind /run/boot-id /proc/sys/kernel/random/boot_id'" >boot-id.service
cat /proc/sys/kernel/random/boot_id >/run/boot-id # The upgrade restarts the daemon before the first reboot.
mkdir -p leasehold.service.d
printf '%s\n' '[Service]' BindReadOnlyPaths=/run/boot-id:/proc/sys/kernel/random/boot_id >leasehold.service.d/boot-id.conf
systemctl enable boot-id.service
systemctl add-wants sockets.target libvirt-proxy.socket

# The host's only repository has newer versions of Leasehold and of one other package. Each upgrade notes which guests run on the host.
mkdir -p /srv/patches/source/DEBIAN; cd /srv/patches
note_in_diary() { # TEXT: prints a line for a postinst
  echo "echo \"\$(hostname) $1 with guests:\" \$(virsh list --name 2>&1) >>/mnt/share/diary"
}
list() { # DIRECTORY DEB: adds a package to the repository
  printf '%s\n' "Filename: ./$2" "Size: $(stat -c %s "$2")" "SHA256: $(sha256sum "$2" | cut -d ' ' -f 1)" '' | cat "$1/DEBIAN/control" - >>Packages
}
dpkg-deb --raw-extract /mnt/share/leasehold_*.deb leasehold
sed -i 's/^Version: .*/&+1/' leasehold/DEBIAN/control
sed -i "1a $(note_in_diary 'gets a new Leasehold')" leasehold/DEBIAN/postinst
dpkg-deb -Znone --build leasehold leasehold.deb
list leasehold leasehold.deb
build() {
  printf '%s\n' 'Package: patched' "Version: $1" 'Architecture: all' 'Maintainer: nobody' 'Description: a test' >source/DEBIAN/control
  dpkg-deb --build source patched.deb
}
build 1; dpkg -i patched.deb
printf '%s\n' '#!/bin/sh' "$(note_in_diary 'is upgraded')" | install /dev/stdin source/DEBIAN/postinst
build 2
list source patched.deb
echo 'deb [trusted=yes] file:/srv/patches ./' >/etc/apt/sources.list
