#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# device.sh: leases on a logical volume. Two booted hosts with systemd, libvirt and a watchdog share a disk, and no file system.
. "$(dirname "$0")/scene.sh"
dev=/dev/vg/leases

joins() { must "$1" "until virsh start $2 2>&1 | grep 'in use by guest $2.*$3'; do sleep 2; done"; } # as refused, but waits
setup='leasehold setup --yes --accept watchdog --no-ha --sanlock-format --no-watchdog'

volumes() {
  hosts leases data web db && must kvm1 'mke2fs -q /dev/vg/data' &&
    define kvm1 web 1 /dev/vg/web && define kvm2 web 1 /dev/vg/web && define kvm1 db 2 /dev/vg/db && define kvm2 db 2 /dev/vg/db
}
mistakes() {
  must kvm1 "md5sum /dev/vg/data $dev > /tmp/sums" &&
    says kvm1 "$setup /dev/vg/data" 'holds data' && says kvm1 "$setup /dev/vg/laeses" 'there is no block device' &&
    says kvm1 "$setup /dev/vg" 'there is no block device' &&
    must kvm1 "echo 'disk_lease_dir = \"$dev\"' >> /etc/leasehold/leasehold.conf; systemctl restart leasehold" &&
    says kvm1 'sleep 3; leasehold status' 'is not a lease device' && must kvm1 'systemctl stop leasehold; md5sum -c /tmp/sums'
}
starts() { must kvm1 'virsh start web' & must kvm2 'virsh start db' && wait $! && refused kvm2 web kvm1 && refused kvm1 db kvm2; }
looks() {
  says kvm2 'leasehold status' '^exclusive .* guest web' && says kvm2 'leasehold who /dev/vg/web' kvm1 && says kvm2 'leasehold why web' kvm1 &&
    says kvm2 'leasehold hosts' kvm1 && says kvm2 'leasehold check --accept watchdog' '2 leases, all of them sound' &&
    page kvm2 /metrics 'leasehold_.*__LIBVIRT__DISKS__' && page kvm2 / kvm1 && sleep 5 && page kvm2 / /dev/vg/web
}
original() {
  says kvm2 "n=\$(printf /dev/vg/web | md5sum | cut -c -32); c=/usr/sbin/sanlock; \$c version | grep -qiv leasehold || exit
    at=\$(\$c direct lookup -x __LIBVIRT__DISKS__:$dev:1048576 -e \$n | sed -n 's/.*offset //p')
    \$c direct read_leader -r __LIBVIRT__DISKS__:\$n:$dev:\$at" '^timestamp [1-9]'
}
restarts() {
  must kvm1 'systemctl restart leasehold && sleep 3 && systemctl kill -s KILL --kill-whom=main leasehold' && sleep $((dead + 2 * io)) &&
    refused kvm2 web kvm1 && says kvm1 'virsh domstate web' running
}
cleanup() {
  must kvm2 'virsh destroy db' && says kvm2 'sleep 5; leasehold cleanup --older-than 0' 'Removed 1 lease, 1 MiB, 1 in use' &&
    must kvm2 'virsh start db' && refused kvm1 db kvm2
}
fails() {
  local since=$SECONDS
  must kvm1 'dmsetup table vg-leases > /tmp/table && dmsetup wipe_table --force vg-leases' && takes kvm2 web $since &&
    must kvm1 '! pgrep -f guest=we[b]' && not_reset kvm1
}
returns() { must kvm1 'dmsetup load vg-leases /tmp/table && dmsetup resume vg-leases' && joins kvm1 web kvm2; }
dies() { local since=$SECONDS; must kvm2 sync && "$L" stop kvm2 && takes kvm1 db $since; }
boots() { boot kvm2 && must kvm2 'systemctl is-system-running --wait; vgchange -ay vg' && joins kvm2 db kvm1 && not_reset kvm1; }

up; boot kvm1; boot kvm2
step "two hosts see one volume group" volumes
step "setup refuses a file system and wrong names; the daemon formats nothing" mistakes
step "both run setup on the new volume at once" both "$setup $dev"
step "each starts a guest, and is refused the other's" starts
step "status, who, why, hosts, check, metrics and page" looks
step "sanlock finds a lease by its name, and reads that it is held" original
step "kvm1: the daemon is restarted, and killed; its guest keeps its lease" restarts
step "cleanup removes the free lease, and it is made anew" cleanup
step "the volume fails on kvm1: its guest is ended, it is not reset, and kvm2 starts the guest" fails
step "the volume is back, and kvm1 joins again" returns
step "kvm2 loses its power, and kvm1 starts its guest" dies
step "kvm2 boots, knows the volume again, and joins" boots
