#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# outage.sh [SCENE...]: guests that write all the time, on two booted hosts with a watchdog, while their storage is away (docs/guide/outages.md).
# kvm1 has NFS 4.2, and kvm2 has NFS 3 with locks. The default is "off off off cable killed reset fast volume":
#   off     the NFS server loses its power for OUTAGE seconds (300). A third guest is on a soft mount, so an I/O error pauses it
#   cable   the same, but the server's cable is pulled
#   killed  like off, with a guest that has cached writes, and both daemons are killed in the middle
#   volume  a volume is added as a second store, and holds all I/O for 120 s, as multipath does, and both daemons are told to restart in the middle of that
#   reset   kvm2, which is a virtual machine, is reset, and the time until its guest runs again is measured
#   fast    with fast_failover, kvm2 loses its power, and the time until its guest runs on kvm1 is measured
. "$(dirname "$0")/scene.sh"
outage=${OUTAGE:-300}

# With each tick of the clock the boot sector writes itself to the next sector, and so that sector's number:
#   xor ax,ax; mov ds,ax; L: sti; hlt; inc word [0x7c88]; mov si,0x7c80; mov ax,0x4300; mov dx,0x80; int 0x13; jmp L
writer() { # HOST GUEST NUMBER [DIRECTORY]
  local disk=${4:-/mnt/share}/$2.raw
  define "$1" "$2" "$3" "$disk" "error_policy='stop'" && must "$1" "truncate -s 32M $disk
    perl -e 'print pack q(H256 H16), qw(31c08ed8fbf4ff06887cbe807cb80043ba8000cd13ebed 10000100007c0000)' | dd of=$disk conv=notrunc,fsync
    virsh start $2 && virsh autostart $2 && sync"
}
# Prints how many sectors a guest has written, and fails if one is missing before the last.
written() { # GUEST
  on srv "perl -e 'open F, q(/exp/$1.raw); \$/ = \\512; <F>; while (<F>) { \$n++; next if unpack(q(x136 v), \$_) != \$n; \$last = \$n; \$count++ }
    print 0 + \$count; exit(\$count != \$last)'"
}
writes_on() { # GUEST
  local before now end=$((SECONDS + 400))
  before=$(written "$1")
  until now=$(written "$1") && [ "$now" -gt "$before" ]; do
    [ $SECONDS -lt $end ] || { echo "$1 has lost a write, or writes no more: $now sectors"; return 1; }
    sleep 2
  done
}
processes() { on kvm1 'pgrep -f "name gues[t]="'; on kvm2 'pgrep -f "name gues[t]="'; }
survivable() { both 'until leasehold check | tr -s " \n" " " | grep -o "is survived for" | wc -l | grep -x '"${1:-1}"'; do sleep 3; done'; }

prepare() {
  must kvm1 'mkdir /mnt/soft && mount -o vers=3,nolock,soft,timeo=50,nosharecache srv:/exp /mnt/soft' && writer kvm1 soft 3 /mnt/soft &&
    both 'echo 1 > /sys/module/nfs/parameters/recover_lost_locks' &&
    writer kvm1 web 1 && writer kvm2 db 2 && writes_on web && writes_on db
}
outlives() { # BEGIN END [MIDDLE]: the commands that take the server away, that bring it back, and that are run in between
  local before from
  survivable && before=$(processes) && $1 && sleep $((outage / 2)) &&
    ${3:-true} && sleep $((outage / 2)) && both 'until leasehold status --monitor | grep "STORAGE OUTAGE"; do sleep 3; done' && $2 || return
  from=$SECONDS
  writes_on web && writes_on db && echo -n ": both write again after $((SECONDS - from)) s" &&
    writes_on soft && says kvm1 'leasehold events' 'guest soft, which was halted, runs again' && unharmed "$before"
}
unharmed() { # PROCESSES
  [ "$(processes)" = "$1" ] && not_reset kvm1 && not_reset kvm2 && both '! leasehold events | grep lease_lost'
}
add_volume() { # without HA, so that a stopped guest is started by its own host
  both "modprobe dm_mod; echo 'devices { use_devicesfile = 0 } activation { monitoring = 0 }' > /etc/lvm/lvmlocal.conf
    sed -i /^restart_guests/d /etc/leasehold/leasehold.conf" && must kvm1 'leasehold settings restart_guests none' && both 'systemctl restart leasehold' &&
    must kvm1 'vgcreate vg /dev/ubdb && lvcreate -L 32M -n leases vg && lvcreate -L 32M -n mail vg' && must kvm2 'vgchange -ay vg' &&
    must kvm1 'leasehold stores add /dev/vg/leases' && define kvm1 mail 4 /dev/vg/mail && must kvm1 'virsh start mail'
}
volume() {
  local before
  add_volume && survivable 2 && before=$(processes) && both 'dmsetup suspend vg-leases' && sleep 60 && both 'systemctl restart --no-block leasehold' && sleep 60 &&
    says kvm1 'leasehold status --no-wait' 'STORAGE OUTAGE.*/dev/vg/leases' &&
    define kvm1 new 5 /mnt/share/new.raw && must kvm1 'virsh start new && virsh destroy new' && both 'dmsetup resume vg-leases' &&
    both 'until systemctl is-active leasehold; do sleep 1; done' && survivable 2 && unharmed "$before"
}
reset() {
  local from=$SECONDS
  survivable && "$L" stop kvm2 && boot kvm2 &&
    must kvm2 'until leasehold status --no-wait | grep "^exclusive.*guest db"; do sleep 3; done' && echo ": after $((SECONDS - from)) s"
}
power_off() { "$L" stop srv; }
power_on() { "$L" start srv 1 && must srv /lab/srv.sh; }
kill_daemons() { must kvm1 'grep storage_outage /run/told' && both 'systemctl kill -s KILL --kill-whom=main leasehold'; }
killed() { # While a guest has cached writes, every close of its disk waits for the server, also that in a new or a dying process.
  must kvm1 "echo 'notify_command = \"env >> /run/told\"' >> /etc/leasehold/leasehold.conf; systemctl restart leasehold" &&
    cache=writeback writer kvm1 cached 6 && sleep 20 && outlives power_off power_on kill_daemons && must kvm1 'virsh destroy cached'
}
pull() { "$L" mute srv on; }
plug() { "$L" mute srv off; }
fast() {
  local from
  both 'virsh list --name | xargs -rn 1 virsh destroy' && must kvm2 'sed -i s/3,lock/3,nolock/ /etc/fstab' &&
    must kvm1 'leasehold settings fast_failover 1 && leasehold settings io_timeout 10' &&
    both 'systemctl stop leasehold && umount /mnt/share && mount /mnt/share && systemctl start leasehold' &&
    must kvm2 'virsh start db && sync' && writes_on db &&
    both 'until leasehold status --no-wait | grep "without a promise for 16 s"; do sleep 3; done' && sleep 60 || return
  from=$SECONDS
  "$L" stop kvm2 && must kvm1 'until leasehold events | grep "guest db was restarted"; do sleep 1; done' && echo ": after $((SECONDS - from)) s" &&
    boot kvm2 && survivable
}

up; "$L" start srv 1; boot kvm1; boot kvm2
must srv /lab/srv.sh || fail "the file server did not come up"
step "kvm1 is set up to survive outages, with NFS 4.2" must kvm1 '/lab/kvm-host.sh 4.2'
step "kvm2 is set up, with NFS 3 and locks" must kvm2 '/lab/kvm-host.sh 3,lock'
step "guests write on each host" prepare
[ $# -gt 0 ] || set -- off off off cable killed reset fast volume
for scene; do
  case $scene in
    off) step "the server is off for $outage s; no write and no process is lost" outlives power_off power_on ;;
    killed) step "the server is off for $outage s; notify_command runs, both daemons are killed, and nothing is lost" killed ;;
    cable) step "the server's cable is pulled for $outage s; no write and no process is lost" outlives pull plug ;;
    volume) step "the volume holds its I/O for 120 s; no process is lost, and a guest on NFS can be started" volume ;;
    reset) step "kvm2 is reset; its guest runs again" reset ;;
    fast) step "with fast_failover kvm2 loses its power; its guest runs on kvm1" fast ;;
    *) fail "there is no scene $scene" ;;
  esac
done
