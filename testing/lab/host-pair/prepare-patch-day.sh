#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Prepares a host of the class HostPair for the class PatchPlaybookRuns of the module packaging.
set -eu

# The playbook waits until any host may be lost, which without a watchdog needs a fence_command. No host is lost here.
(umask 077; echo 'fence_command = "false"' >/etc/leasehold/leasehold.conf.private)
systemctl restart leasehold

# All hosts run on one kernel, but Ansible and the daemon must see a new boot id after each boot.
cd /etc/systemd/system
printf '%s\n' '[Unit]' DefaultDependencies=no Before=sysinit.target '[Install]' WantedBy=sysinit.target '[Service]' Type=oneshot RemainAfterExit=yes \
  "ExecStart=sh -c 'cat /proc/sys/kernel/random/uuid >/run/boot-id && mount --bind /run/boot-id /proc/sys/kernel/random/boot_id'" >boot-id.service
mkdir -p leasehold.service.d
printf '%s\n' '[Service]' BindReadOnlyPaths=/run/boot-id:/proc/sys/kernel/random/boot_id >leasehold.service.d/boot-id.conf
systemctl enable boot-id.service
systemctl add-wants sockets.target libvirt-proxy.socket

# The host's only repository has a newer version of one package. Its upgrade notes which guests run on the host.
mkdir -p /srv/patches/source/DEBIAN; cd /srv/patches
build() {
  printf '%s\n' 'Package: patched' "Version: $1" 'Architecture: all' 'Maintainer: nobody' 'Description: a test' >source/DEBIAN/control
  dpkg-deb --build source patched.deb
}
build 1; dpkg -i patched.deb
printf '%s\n' '#!/bin/sh' 'echo "$(hostname) is upgraded with guests:" $(virsh list --name 2>&1) >>/mnt/share/diary' | install /dev/stdin source/DEBIAN/postinst
build 2
printf '%s\n' 'Filename: ./patched.deb' "Size: $(stat -c %s patched.deb)" "SHA256: $(sha256sum patched.deb | cut -d ' ' -f 1)" |
  cat source/DEBIAN/control - >Packages
echo 'deb [trusted=yes] file:/srv/patches ./' >/etc/apt/sources.list
