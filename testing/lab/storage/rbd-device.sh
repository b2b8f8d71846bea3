# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of storage.sh share their variables
# A site with RBD and no file system: the leases are on an RBD image that each host maps with the kernel's client.
# The disks are RBD images that QEMU reaches by itself.

# shellcheck source=testing/lab/storage/uml.sh
. "$here/storage/uml.sh"
# shellcheck source=testing/lab/storage/ceph.sh
. "$here/storage/ceph.sh"

store=/dev/rbd/vms/leases

storage_start() {
  ceph_start
  on stor 'rbd create --size 64M --image-feature layering vms/leases; rbd create --size 64M vms/usual'
}

storage_attach() {
  ceph_configure "$1"
  on "$1" "modprobe rbd; rbd --id libvirt map vms/leases; until [ -b $store ]; do sleep 1; done"
}

# An image with Ceph's default features has exclusive-lock.
storage_prepare() {
  on kvm1 'rbd --id libvirt map vms/usual; until [ -b /dev/rbd/vms/usual ]; do sleep 1; done'
  expect_words kvm1 'leasehold setup --yes /dev/rbd/vms/usual' 'vms/usual, which has the feature exclusive-lock'
  on kvm1 'rbd unmap vms/usual'
}

disk_create() { on stor "rbd import --no-progress --image-feature layering,exclusive-lock /mnt/share/empty.raw vms/$1"; }
disk_xml() { rbd_disk_xml "$1"; }
disk_copy() { on stor "rbd export --no-progress vms/$1 /mnt/share/found.raw"; }
