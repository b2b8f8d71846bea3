# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of storage.sh share their variables
# The disks are RBD images that QEMU reaches by itself, and the leases are on CephFS.
#
# The host that is cut off from Ceph keeps its pending write in a socket for three minutes, and sends it after the takeover.
# Ceph refuses that write, because the new holder has broken the image's exclusive lock and has blocklisted the old client.
# With FEATURES=layering the images have no exclusive lock: the write lands, and the play must fail.

# shellcheck source=testing/lab/storage/ceph.sh
. "$here/storage/ceph.sh"

store=/srv/shared/leases
io_timeout=8 # outlasts the stall of CephFS, which storage_start shortens to 35 s
cut_seconds=180
scenes="unsafe_images $scenes"

storage_start() {
  ceph_start
  must stor 'ceph fs set fs session_timeout 30'
}

storage_attach() {
  ceph_configure "$1"
  cephfs_mount "$1"
  # The worst case: the socket of a dead QEMU does not give up, neither after 100 s nor for lack of an answer to ARP.
  must "$1" 'sysctl net.ipv4.tcp_orphan_retries=15; ip neighbour replace 10.7.0.9 lladdr 52:54:00:00:07:09 dev st nud permanent'
}

# disk_create IMAGE [FEATURES]
disk_create() { must stor "rbd import --no-progress --image-feature ${2:-${FEATURES:-layering,exclusive-lock}} /mnt/share/empty.raw vms/$1"; }
disk_xml() { rbd_disk_xml "$1"; }
disk_copy() { must stor "rbd export --no-progress vms/$1 /mnt/share/found.raw"; }

# "leasehold check" must name an image without the exclusive lock, and a client that may not blocklist another one.
scene_unsafe_images() {
  local secret=5ec4e700-0000-4000-8000-000000000002
  disk_create unlocked layering
  define_guest $other first 3 "$(rbd_disk_xml unlocked)"
  disk_create locked layering,exclusive-lock
  must stor "ceph auth get-or-create client.weak mon 'allow r' osd 'profile rbd pool=vms' >/mnt/share/ceph.client.weak.keyring"
  ceph_define_secret $other weak $secret
  define_guest $other second 4 "$(rbd_disk_xml locked weak $secret)"
  must $other 'cp /mnt/share/ceph.* /etc/ceph/; virsh start first; virsh start second'

  expect_words $other 'leasehold check' 'vms/unlocked.*exclusive-lock'
  expect_words $other 'leasehold check' 'weak.*blocklist'
  must $other 'for guest in first second; do virsh destroy $guest; virsh undefine $guest; done'
}
