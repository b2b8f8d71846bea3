# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of storage.sh share their variables
# The leases and the disks are files on GlusterFS. The volume has three replicas, and the options that Gluster's manual gives
# for virtual machines. With VOLUME=plain it has one brick and Gluster's defaults, with which clients cache much more.

store=/srv/shared/leases
io_timeout=5 # with replicas, the death of a host can stall the other one for 21 s

storage_start() {
  on stor 'systemctl start glusterd; until gluster pool list; do sleep 1; done'
  if [ "${VOLUME-}" = plain ]; then
    on stor 'gluster volume create shared 10.7.0.9:/mnt/share/brick1 force'
  else
    on stor 'gluster volume create shared replica 3 10.7.0.9:/mnt/share/brick{1,2,3} force; gluster volume set shared group virt'
  fi
  on stor 'gluster volume start shared'
}

storage_attach() {
  on "$1" 'mkdir -p /srv/shared; systemd-run -u gluster glusterfs --no-daemon -s 10.7.0.9 --volfile-id shared /srv/shared
    until mountpoint -q /srv/shared; do sleep 0.5; done
    mount -i -o remount,bind,nosuid,nodev,nosymfollow none /srv/shared'
}

disk_create() { on kvm1 "cp /mnt/share/empty.raw /srv/shared/$1.raw; sync /srv/shared/$1.raw"; }
disk_xml() { file_disk_xml "/srv/shared/$1.raw"; }
# With sharding, the file on the brick ends with its last written block.
disk_copy() { on stor "cp /mnt/share/brick1/$1.raw /mnt/share/found.raw; truncate -s '>16M' /mnt/share/found.raw"; }
