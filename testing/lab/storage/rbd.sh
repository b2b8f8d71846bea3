# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of storage.sh share their variables
# The disks are RBD images that QEMU reaches by itself, and the leases are on CephFS.
#
# Two things keep the pending write of a host that is cut off from landing after the takeover: Leasehold destroys the connections
# of the dead QEMU, or lets the host be reset; and Ceph blocklists the old client when the new one breaks the image's exclusive lock.
# The first would hide the second, so a machine without Leasehold, the "ghost", is cut off for the same three minutes.

# shellcheck source=testing/lab/storage/ceph.sh
. "$here/storage/ceph.sh"

store=/srv/shared/leases
io_timeout=12 # outlasts the stall of CephFS, which storage_start halves
cut_seconds=180
scenes='unsafe-images refused-start migration power-cut cut-cable-with-ghost'

# The worst case: the socket of a dead QEMU does not give up, neither after 100 s nor for lack of an answer to ARP.
never_give_up='sysctl --ignore net.ipv4.tcp_orphan_retries=200 net.ipv4.tcp_retries2=200 net.ipv4.tcp_rto_max_ms=5000
  ip neighbour replace 10.7.0.9 lladdr 52:54:00:00:07:09 dev st nud permanent'

storage_start() {
  ceph_start
  on stor 'ceph fs set fs session_timeout 30'
}

storage_attach() {
  ceph_configure "$1"
  cephfs_mount "$1"
  on "$1" "$never_give_up"
}

# disk_create IMAGE [FEATURES]
disk_create() { on stor "rbd import --no-progress --image-feature ${2:-layering,exclusive-lock} /mnt/share/empty.raw vms/$1"; }
disk_xml() { rbd_disk_xml "$1"; }
disk_copy() { on stor "rbd export --no-progress vms/$1 /mnt/share/found.raw"; }

# "leasehold check" must name an image without the exclusive lock, and a client that may not blocklist another one.
scene_unsafe_images() {
  local secret=5ec4e700-0000-4000-8000-000000000002
  disk_create unlocked layering
  define_guest $other first 3 "$(rbd_disk_xml unlocked)"
  disk_create locked layering,exclusive-lock
  on stor "ceph auth get-or-create client.weak mon 'allow r' osd 'profile rbd pool=vms' >/mnt/share/ceph.client.weak.keyring"
  ceph_define_secret $other weak $secret
  define_guest $other second 4 "$(rbd_disk_xml locked weak $secret)"
  on $other 'cp /mnt/share/ceph.* /etc/ceph/; virsh start first; virsh start second'

  expect_words $other 'leasehold check' 'vms/unlocked.*exclusive-lock'
  expect_words $other 'leasehold check' 'weak.*blocklist'
  on $other 'for guest in first second; do virsh destroy $guest; virsh undefine $guest; done'
}

# The ghost is a network namespace on stor, and counts as kvm3. It leaves a write pending on two images. The write must land on the
# image without the exclusive lock, which proves that the lab sees late writes, and must not land on the other image.
scene_cut_cable_with_ghost() {
  local image
  start_ghost
  pull_cable kvm3 st
  on stor 'for image in fenced unfenced; do echo "write -P 0xa3 0 64k" >/tmp/$image; done'
  succeeds_within "$patience" ghost_has_pending_writes 2 || broken 'the ghost leaves no writes pending'
  # They are frozen and not killed, because an OSD may discard a write if the end of its connection follows at once.
  on stor 'systemctl kill --signal STOP ghost-fenced ghost-unfenced'

  scene_cut_cable

  for image in fenced unfenced; do on stor "$(qemu_io_for $image) -c 'write -P 0xa9 0 64k'"; done
  ghost_has_pending_writes 2 || broken "the kernel has given the ghost's writes up"
  plug_cable kvm3 st
  succeeds_within 240 ghost_has_pending_writes 0 || broken 'the ghost does not send its writes'
  succeeds_within 30 image_has_mark unfenced 0xa3 || broken "the ghost's write has not landed on the image without the exclusive lock"
  note "without Leasehold and without the exclusive lock, a frozen QEMU's write has landed after the takeover"
  sleep 5 # for the other write, which was sent at the same time
  image_has_mark fenced 0xa9 >/dev/null || fail "a frozen QEMU's write has landed in spite of the exclusive lock"
  note 'with the exclusive lock, the kernel has sent that write too, and Ceph has refused it'
}

# Starts a qemu-io for each of the two images, which reads its commands from /tmp/IMAGE and has written once.
start_ghost() {
  local image
  disk_create fenced
  disk_create unfenced layering
  on stor "ip netns add ghost; ip link add st3 up master st type veth peer name st netns ghost
    ip netns exec ghost sh -ec 'ip addr add 10.7.0.3/24 dev st; ip link set st up; $never_give_up'"
  for image in fenced unfenced; do
    on stor "mkfifo /tmp/$image; systemd-run -u ghost-$image sh -c 'exec nsenter --net=/run/netns/ghost $(qemu_io_for $image) <>/tmp/$image'
      echo 'write -P 0xa0 0 64k' >/tmp/$image"
    succeeds_within "$patience" image_has_mark $image 0xa0 || broken 'the ghost cannot write'
  done
}

qemu_io_for() { echo "qemu-io -f raw -t none rbd:vms/$1:id=libvirt:keyring=/mnt/share/ceph.client.libvirt.keyring"; } # IMAGE
image_has_mark() { try_on stor "$(qemu_io_for "$1") -r -c 'read -P $2 0 64k'"; }                                           # IMAGE MARK

# ghost_has_pending_writes COUNT: so many of the ghost's connections have a block in their queue.
ghost_has_pending_writes() { [ "$(try_on stor 'ip netns exec ghost ss -Htn' | awk '$3 > 30000' | wc -l)" = "$1" ]; }
