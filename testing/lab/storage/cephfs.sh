# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of storage.sh share their variables
# The leases and the disks are files on CephFS.

# shellcheck source=testing/lab/storage/ceph.sh
. "$here/storage/ceph.sh"

store=/srv/shared/leases
io_timeout='' # the guests of the surviving host depend on what "leasehold setup" chooses
scenes="timeouts $scenes"

storage_start() { ceph_start; }
storage_attach() { on "$1" 'cp /mnt/share/ceph.* /etc/ceph/'; cephfs_mount "$1"; }
storage_prepare() { on stor 'cp /mnt/share/ceph.client.fs.keyring /etc/ceph/'; cephfs_mount stor; }

disk_create() { on stor "cp /mnt/share/empty.raw /srv/shared/$1.raw; sync /srv/shared/$1.raw"; }
disk_xml() { file_disk_xml "/srv/shared/$1.raw"; }
disk_copy() { on stor "dd if=/srv/shared/$1.raw of=/mnt/share/found.raw bs=4M iflag=direct"; }

# The death of a host stalls the other host's renewals (docs/spec/cluster-file-systems.md), and each command must allow for that.
scene_timeouts() {
  expect_words kvm2 'leasehold check' 'CephFS.*io timeout of 25 s outlasts'
  expect_words kvm2 'leasehold settings isolation_tolerance 5' 'fast failover is not possible'
  expect_words kvm2 'leasehold verify-storage --seconds 2 /srv/shared' 'CephFS.*at least 25 s'
}
