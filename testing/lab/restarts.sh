#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# restarts.sh: restart_guests on two booted hosts with systemd, libvirt, a watchdog, and an NFS server (4.2 and 3) that squashes root.
. "$(dirname "$0")/scene.sh"

running() { on "$1" '{ virsh list --name --state-running || echo unknown; } | sort | xargs'; }
runs() { # HOST GUESTS: waits until just these run there
  local end=$((SECONDS + 900))
  until [ "$(running "$1")" = "$2" ]; do
    [ $SECONDS -lt $end ] || { echo "$1 runs $(running "$1"), not $2"; return 1; }
    sleep 3
  done
}
told() { must "$1" "until leasehold events | grep -q '$2'; do sleep 5; done"; } # HOST WORDS
guest() { define "$1" "$2" "$3" "/mnt/share/$2.raw"; } # HOST GUEST NUMBER
down() { on "$1" "leasehold events | grep -o 'guest $2 was restarted.*' | tail -n 1 | sed 's/^/: /'"; } # HOST GUEST

begin() {
  guest kvm1 web 1 && guest kvm2 web 1 && guest kvm1 db 2 && guest kvm2 db 2 && guest kvm1 off 3 &&
    must kvm2 'virsh start db && virsh managedsave db && sleep 2 && sync' &&
    must kvm1 'for g in web db off; do virsh start $g && virsh autostart $g || exit; done
      virsh destroy off && virsh autostart --disable off &&
      virsh snapshot-create-as web --disk-only --no-metadata --diskspec vda,file=/mnt/share/web.qcow2 &&
      until leasehold guests web --xml | grep -q web.qcow2; do sleep 1; done; sleep 2; sync
      leasehold check --accept watchdog | tee /dev/stderr | grep -q "2 of 2 HA guests would fail over"' &&
    sleep 60 # for so long kvm2 leaves others' guests alone
}
dies() {
  "$L" stop kvm1 && runs kvm2 'db web' && must kvm2 'virsh domblklist web | grep web.qcow2 && virsh domstate db --reason | grep booted && sync' &&
    told kvm2 'guest web was restarted' && down kvm2 web
}
comes_back() {
  must kvm2 'virsh destroy db && sync' && boot kvm1 && must kvm1 'systemctl is-system-running --wait; virsh list' &&
    told kvm1 'guest web has autostart enabled, but' && told kvm1 'guest db has autostart enabled, but' &&
    runs kvm1 '' && runs kvm2 web
}
all_off() {
  must kvm1 'virsh start db && sync' && "$L" stop kvm1 && "$L" stop kvm2 && boot kvm1 && boot kvm2 && runs kvm1 db && runs kvm2 web
}
cut_off() {
  sleep 60
  "$L" mute kvm1 on && runs kvm2 'db web' && must kvm1 '! pgrep -f guest=d[b]' && told kvm2 'guest db was restarted' && down kvm2 db
}


up; "$L" start srv 1; boot kvm1; boot kvm2
must srv /lab/srv.sh || fail "the file server did not come up"
step "kvm1 is set up, with NFS 4.2" must kvm1 '/lab/kvm-host.sh 4.2 --sanlock-format'
step "kvm2 is set up, with NFS 3" must kvm2 '/lab/kvm-host.sh 3'
step "kvm1 runs web, with a snapshot, and db; kvm2 has older definitions, and a managed save of db" begin
step "kvm1 loses its power; kvm2 boots both, with the newer image" dies
step "db is ended; kvm1 boots and starts neither" comes_back
step "both lose their power, and each starts its own guest" all_off
step "kvm1 loses the storage; db ends there, and runs on kvm2" cut_off
