# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of storage.sh share their variables
# The leases and the disks are files on CephFS.

# shellcheck source=testing/lab/storage/ceph.sh
. "$here/storage/ceph.sh"

store=/srv/shared/leases
io_timeout=20
takeover_limit=300

storage_start() { ceph_start; }
storage_attach() { ceph_configure "$1"; cephfs_mount "$1"; }
storage_prepare() { cephfs_mount_on_stor; }
cephfs_mount_on_stor() { must stor 'cp /mnt/share/ceph.client.fs.keyring /etc/ceph'; cephfs_mount stor; }

disk_create() { must stor "cp /mnt/share/empty.raw /srv/shared/$1.raw; sync /srv/shared/$1.raw"; }
disk_xml() { file_disk_xml "/srv/shared/$1.raw"; }
disk_copy() { must stor "dd if=/srv/shared/$1.raw of=/mnt/share/found.raw bs=4M iflag=direct"; }
