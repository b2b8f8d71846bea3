# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# Replaces libvirtd by a copy that has the name and the units of virtqemud.
# shellcheck disable=SC2086 # $units is a list of names
set -e; cd /usr/lib/systemd/system; units='libvirtd.service libvirtd.socket libvirtd-ro.socket libvirtd-admin.socket'
systemctl stop $units; rm -f /run/libvirt/libvirt*sock*; cp /usr/sbin/libvirtd /usr/sbin/virtqemud
for unit in $units; do
  # libvirtd recognizes its sockets by the names of its own units.
  sed "s/libvirtd/virtqemud/g; s|/libvirt-\(.*sock\)|/virtqemud-\1|; s|^ExecStart=.*|& --pid-file /run/virtqemud.pid|
    s/^ListenStream.*/&\nFileDescriptorName=$unit/" $unit >/etc/systemd/system/virtqemud${unit#libvirtd}
done
systemctl mask $units
printf '%s\n' 'remote_mode = "direct"' 'uri_default = "qemu:///system"' >>/etc/libvirt/libvirt.conf
systemctl start virtqemud; virsh uri
