# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of storage.sh share their variables
# The leases and the disks are files on GlusterFS: one brick, with the options that Gluster's manual gives for virtual machines.

store=/srv/shared/leases

storage_start() {
  must stor 'systemctl start glusterd; until gluster pool list; do sleep 1; done
    gluster volume create shared 10.7.0.9:/mnt/share/brick force; gluster volume set shared group virt; gluster volume start shared'
}

storage_attach() {
  must "$1" 'mkdir -p /srv/shared; systemd-run -u gluster glusterfs --no-daemon -s 10.7.0.9 --volfile-id shared /srv/shared
    until mountpoint -q /srv/shared; do sleep 0.5; done'
}

disk_create() { must kvm1 "cp /mnt/share/empty.raw /srv/shared/$1.raw; sync /srv/shared/$1.raw"; }
disk_xml() { file_disk_xml "/srv/shared/$1.raw"; }
disk_copy() { must stor "cp /mnt/share/brick/$1.raw /mnt/share/found.raw"; }
