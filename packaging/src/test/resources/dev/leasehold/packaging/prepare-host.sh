# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# prepare-host.sh HOST_ID: prepares one of two connected hosts, between which root has no login.
set -e
printf '%s\n' '127.0.0.1 localhost' '10.9.0.1 kvm1' '10.9.0.2 kvm2' >/etc/hosts

# These hosts are one machine, and their share is not on a network.
echo "0000000000000000000000000000000$1" >/etc/machine-id
echo "host_uuid = \"1111111$1-aaaa-4aaa-8aaa-0000000000a$1\"" >>/etc/libvirt/libvirtd.conf
echo 'shared_filesystems = [ "/mnt/share/images" ]' >>/etc/libvirt/qemu.conf
install -d -m 777 /mnt/share/images
echo 'PermitRootLogin no' >/etc/ssh/sshd_config.d/hard.conf
systemctl restart systemd-journald libvirtd ssh

install-packages /mnt/share/leasehold*.deb
printf '%s\n' 'io_timeout = 5' 'restart_reserve = 0' >>/etc/leasehold/leasehold.conf
