# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of storage.sh share their variables
# A SAN: tgt serves one LUN at two portals, and the hosts have multipath and LVM on it. The leases are on a logical volume.
# The volume of a guest is active only where that guest runs, so Leasehold must activate it for a failover and for a drain.

# shellcheck source=testing/lab/storage/uml.sh
. "$here/storage/uml.sh"

store=/dev/vg/leases
scenes='refused-start-with-volume snapshot drain power-cut cut-cable' # the drains migrate there and back
target=iqn.2026-12.lab:san
lun=/dev/mapper/360000000000000000e00000000010001

storage_start() {
  on stor "ip addr add 10.7.0.10/24 dev st; truncate -s 256M /mnt/share/lun
    systemd-run -q -u tgtd tgtd -f; until tgtadm -L iscsi -o new -m target -t 1 -T $target; do sleep 0.5; done
    tgtadm -L iscsi -o new -m logicalunit -t 1 -l 1 -b /mnt/share/lun; tgtadm -L iscsi -o bind -m target -t 1 -I ALL"
}

# With "no_path_retry queue", a write waits for as long as no path works. That is the usual setting, and the dangerous one.
storage_attach() {
  on "$1" "printf '%s\n' 'defaults {' 'no_path_retry queue' 'find_multipaths no' '}' 'blacklist {' 'devnode ^ubd' '}' >/etc/multipath.conf
    modprobe -a iscsi_tcp sd_mod dm-multipath dm-service-time; multipathd; systemctl start iscsid
    for portal in 10.7.0.9 10.7.0.10; do iscsiadm -m node -o new -T $target -p \$portal; done; iscsiadm -m node --login"
  succeeds_within "$patience" has_two_paths "$1" || broken "$1 lacks a path to the LUN: $(try_on "$1" 'multipath -ll')"
  on "$1" 'if lvs vg/leases; then lvchange -ay vg/leases; fi'
}
has_two_paths() { [ "$(try_on "$1" "test -b $lun && dmsetup deps $lun" | cut -c1)" = 2 ]; }

storage_prepare() { create_volumes $lun; }
disk_copy() { copy_web_from "$share/lun"; }

is_active() { try_on "$1" "test -b /dev/vg/$2"; } # HOST GUEST

# A migration by hand, in which the administrator takes care of the volume.
migrate() {
  local output
  on "$3" "lvchange -ay vg/$1"
  output=$(try_on "$2" "virsh migrate --live --p2p --persistent $1 qemu+tcp://$3/system") || fail "$1 was not migrated to $3: $output"
  on "$2" "lvchange -an vg/$1"
}

# Without the volume, libvirt would refuse the start before it asks for a lease.
scene_refused_start_with_volume() {
  on $other 'lvchange -ay vg/web'
  scene_refused_start
  on $other 'lvchange -an vg/web'
}

# Two hosts that have a snapshot active destroy it, so Leasehold must not activate its origin.
scene_snapshot() {
  on $holder 'modprobe dm-snapshot; lvcreate --snapshot -L 4M -n backup --monitor n vg/web'
  succeeds_within "$patience" check_says 'it has snapshots' || fail "check promises a failover of web: $(try_on $holder 'leasehold check')"
  note "$holder: $(try_on $holder 'leasehold check' | grep 'it has snapshots')"
  on $holder 'lvremove -y vg/backup'
  succeeds_within "$patience" is_covered || fail "the obstacle outlasts the snapshot: $(try_on $holder 'leasehold check')"
  ! is_active $other web || fail "the failover check has activated the volume of web on $other"
}
check_says() { sleep 5; try_on $holder 'leasehold check' | grep -q "$1"; }
is_covered() { ! check_says 'it has snapshots'; }

# The first drain leaves the volume active on its source. That mapping is outdated when the second drain brings web back.
scene_drain() {
  drain
  on $holder 'lvextend -L +4M vg/web'
  drain
  [ "$(try_on $holder 'blockdev --getsize64 /dev/vg/web')" = $((20 << 20)) ] || fail "$holder has not refreshed the extended volume"
  on $other 'lvchange -an vg/web vg/bystander'
}

drain() {
  local output
  output=$(try_on $holder 'leasehold drain && leasehold drain --end </dev/null') || fail "the drain of $holder has failed: $output"
  swap_roles
  write_next_block $holder
  note "a drain has moved web to $holder"
}
