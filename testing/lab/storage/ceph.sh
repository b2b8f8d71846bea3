# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of storage.sh share their variables
# A Ceph cluster on stor, and its clients: what the plays for RBD and for CephFS share.

ceph_secret=5ec4e700-0000-4000-8000-000000000001

# The store gets sanlock's format. In Leasehold's, a host takes the stall of CephFS for an outage of its own, and so waits three
# more minutes for a host that has lost its cable.
store_format=sanlock
takeover_limit=400

# Starts Ceph with the pool "vms" and the file system "fs", and puts ceph.conf and the clients' keys into /mnt/share.
ceph_start() { on stor /mnt/share/lab/start-ceph; }

# ceph_configure HOST: gives the host those files, and gives its libvirt the key of client.libvirt.
ceph_configure() {
  on "$1" 'cp /mnt/share/ceph.* /etc/ceph/'
  ceph_define_secret "$1" libvirt $ceph_secret
}

# ceph_define_secret HOST CLIENT UUID
ceph_define_secret() {
  on "$1" "virsh secret-define /dev/stdin <<<\"<secret><uuid>$3</uuid><usage type='ceph'><name>$2</name></usage></secret>\"
    ceph-authtool --print-key -n client.$2 /mnt/share/ceph.client.$2.keyring >/tmp/key; virsh secret-set-value $3 --file /tmp/key"
}

# cephfs_mount HOST: mounts the file system at /srv/shared, with FUSE.
cephfs_mount() {
  on "$1" 'mkdir -p /srv/shared; systemd-run -u cephfs ceph-fuse -f --id fs /srv/shared; until mountpoint -q /srv/shared; do sleep 0.5; done
    mount -i -o remount,bind,nosuid,nodev,nosymfollow none /srv/shared'
}

# rbd_disk_xml IMAGE [CLIENT SECRET]
rbd_disk_xml() {
  echo "<disk type='network'><driver type='raw' cache='none'/><source protocol='rbd' name='vms/$1'><host name='10.7.0.9'/>
<auth username='${2:-libvirt}'><secret type='ceph' uuid='${3:-$ceph_secret}'/></auth></source><target dev='vda' bus='virtio'/></disk>"
}
