#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# device.sh: leases on a logical volume. Two booted hosts with systemd, libvirt and a watchdog share a disk, and no file system.
# Exit code 0: each step went as it must; 1: one did not; 2: the scene could not be played.
# LAB and PACKAGE as for run.sh. Needs root and 4 GB of memory.
set -u
here=$(cd "$(dirname "$0")" && pwd)
export LAB=${LAB:-$here/target}
L=$here/lab.sh dev=/dev/vg/leases
io=5 fire=30
dead=$((8 * io + fire)) # so long after its last renewal a host counts as dead; it renews every 2 * io seconds

fail() { echo "$*" >&2; exit 2; }
on() { "$L" sh "$1" "$2" "${3:-600}"; }
must() { local said; said=$(on "$@" 2>&1) || { echo "$1: $2"; tail -n 20 <<< "$said"; return 1; }; }
says() { must "$1" "{ $2; } > /tmp/said 2>&1; cat /tmp/said; grep -q -- '$3' /tmp/said"; } # HOST COMMAND WORDS
both() { must kvm1 "$1" & must kvm2 "$1" && wait $!; }
step() { # TEXT COMMAND...
  local from=$SECONDS said h
  said=$("${@:2}") && { printf '%5d s  %s%s\n' $((SECONDS - from)) "$1" "$said"; return; }
  printf '%5d s  FAILED: %s\n%s\nThe journals are in %s.\n' $((SECONDS - from)) "$1" "$said" "$LAB"
  for h in kvm1 kvm2; do "$L" sh $h 'journalctl -m --no-pager' 20 > "$LAB/$h.log"; done
  exit 1
}
boot() { "$L" start "$1" "1${1#kvm}" 1500M ubd1c=/lab/shared.img; }
not_reset() { [ "$("$L" boots "$1" | wc -l)" = 1 ] || ! echo "$1 was reset"; }
joins() { must "$1" "until virsh start $2 2>&1 | grep 'in use by guest $2.*$3'; do sleep 2; done"; } # as refused, but waits
refused() { says "$1" "virsh start $2" "in use by guest $2.*$3"; } # HOST GUEST HOLDER
setup='leasehold setup --yes --accept watchdog'

hosts() {
  both "modprobe dm_mod; echo dm_mod > /etc/modules-load.d/dm.conf
    echo 'devices { use_devicesfile = 0 } activation { monitoring = 0 }' > /etc/lvm/lvmlocal.conf
    printf '%s\n' 'security_driver = \"none\"' 'namespaces = [ ]' 'cgroup_controllers = [ ]' >> /etc/libvirt/qemu.conf
    printf '%s\n' 'io_timeout = $io' 'watchdog_fire_timeout = $fire' 'grace_period = 5' 'watchdog = \"device\"' \
      'metrics_listen = \"127.0.0.1:9640\"' >> /etc/leasehold/leasehold.conf
    systemctl mask -q wdmd; systemctl unmask -q leasehold-sanlock.socket libvirtd; systemctl enable -q --now libvirtd" &&
    must kvm1 'vgcreate vg /dev/ubdb && for v in leases data web db; do lvcreate -L 32M -n $v vg || exit; done; mke2fs -q /dev/vg/data' &&
    must kvm2 'vgchange -ay vg' &&
    both "n=0; for g in web db; do n=\$((n + 1)); virsh define /dev/stdin <<X || exit
<domain type='qemu'><name>\$g</name><uuid>00000000-0000-4000-8000-00000000000\$n</uuid><memory unit='MiB'>32</memory>
<os><type arch='x86_64' machine='pc'>hvm</type></os><devices><controller type='usb' model='none'/><memballoon model='none'/>
<disk type='block'><driver type='raw' cache='none'/><source dev='/dev/vg/\$g'/><target dev='vda'/></disk></devices></domain>
X
      printf '\\372\\364' | dd of=/dev/vg/\$g; printf '\\125\\252' | dd of=/dev/vg/\$g bs=1 seek=510 conv=fsync; done"
}
mistakes() {
  must kvm1 "md5sum /dev/vg/data $dev > /tmp/sums" &&
    says kvm1 "$setup /dev/vg/data" 'holds data' && says kvm1 "$setup /dev/vg/laeses" 'there is no block device' &&
    says kvm1 "$setup /dev/vg" 'there is no block device' &&
    must kvm1 "echo 'disk_lease_dir = \"$dev\"' >> /etc/leasehold/leasehold.conf; systemctl restart leasehold" &&
    says kvm1 'sleep 3; leasehold status' 'is no lease device' && must kvm1 'systemctl stop leasehold; md5sum -c /tmp/sums'
}
starts() { must kvm1 'virsh start web' & must kvm2 'virsh start db' && wait $! && refused kvm2 web kvm1 && refused kvm1 db kvm2; }
page() { says "$1" "exec 3<> /dev/tcp/127.0.0.1/9640; printf 'GET $2 HTTP/1.0\r\nHost: localhost\r\n\r\n' >&3; cat <&3" "$3"; } # HOST PATH WORDS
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
takes() { # HOST GUEST SINCE: not before the other host is surely gone
  must "$1" "until virsh start $2; do sleep 1; done" && echo ": after $((SECONDS - $3)) s (allowed from $((dead - 2 * io)) s)" &&
    [ $((SECONDS - $3)) -ge $((dead - 2 * io)) ]
}
fails() {
  local since=$SECONDS
  must kvm1 'dmsetup table vg-leases > /tmp/table && dmsetup wipe_table --force vg-leases' && takes kvm2 web $since &&
    must kvm1 '! pgrep -f guest=we[b]' && not_reset kvm1
}
returns() { must kvm1 'dmsetup load vg-leases /tmp/table && dmsetup resume vg-leases' && joins kvm1 web kvm2; }
dies() { local since=$SECONDS; must kvm2 sync && "$L" stop kvm2 && takes kvm1 db $since; }
boots() { boot kvm2 && must kvm2 'systemctl is-system-running --wait; vgchange -ay vg' && joins kvm2 db kvm1 && not_reset kvm1; }

[ "$(id -u)" = 0 ] || fail "the lab needs root"
"$here/build.sh" ${PACKAGE:+"$PACKAGE"} >&2 || fail "the lab cannot be built"
trap '"$L" down' EXIT
"$L" down; "$L" up; "$L" in truncate -s 256M "$LAB/run/shared.img"; boot kvm1; boot kvm2
step "two hosts see one volume group" hosts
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
