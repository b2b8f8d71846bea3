#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# kvm-host.sh NFS-VERSION [OPTION-OF-SETUP...]: sets a host with libvirt up as an administrator does, for good: restart_guests, and the fast
# setting of docs/guide/sizing.md with the watchdog device.
set -e
v=$1; [ "$v" = 3 ] && v=3,nolock
echo "srv:/exp /mnt/share nfs vers=$v,hard 0 0" >> /etc/fstab
mkdir -p /mnt/share; mount /mnt/share; mkdir -p /mnt/share/leases
# These kernels confine nothing.
printf '%s\n' 'security_driver = "none"' 'namespaces = [ ]' 'cgroup_controllers = [ ]' >> /etc/libvirt/qemu.conf
printf '%s\n' 'restart_guests = "autostart"' 'restart_reserve = 100' 'io_timeout = 5' 'watchdog_fire_timeout = 30' 'watchdog = "device"' \
  >> /etc/leasehold/leasehold.conf
systemctl mask -q wdmd; systemctl unmask -q leasehold-sanlock.socket libvirtd; systemctl enable -q --now libvirtd
# These hosts have no ssh, so the key goes over the share, which a real site must never do.
key=/mnt/share/key
if [ -e $key ]; then set -- "$@" --key-file $key; fi
leasehold setup --yes --accept watchdog "${@:2}" /mnt/share/leases
[ -e $key ] || leasehold key export >$key
sync
