#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# device.sh: leases on a logical volume. Two booted hosts with systemd, libvirt and a watchdog share a disk, and no file system.
. "$(dirname "$0")/scene.sh"
dev=/dev/vg/leases

joins() { must "$1" "until virsh start $2 2>&1 | grep 'in use by guest $2.*$3'; do sleep 2; done"; } # as refused, but waits
setup='leasehold setup --yes --accept watchdog'

volumes() {
  hosts leases data web db && must kvm1 'mke2fs -q /dev/vg/data' &&
    define kvm1 web 1 /dev/vg/web && define kvm2 web 1 /dev/vg/web && define kvm1 db 2 /dev/vg/db && define kvm2 db 2 /dev/vg/db
}
misfails() {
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
