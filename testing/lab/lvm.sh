#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# lvm.sh [DAEMON:DAEMON...]: the life of a shared volume group on two hosts with Debian's lvmlockd, once for each pair of
# daemons; without words leasehold:sanlock and sanlock:leasehold. The first host makes the volumes, has them, and dies.
# Exit code 0: each step went as it must; 1: one did not; 2: the scene could not be played.
# VOLUMES=20 makes fewer than 1000. LAB and PACKAGE as for run.sh. Needs root, 4 GB of memory, and 1 MB more for each volume.
n=${VOLUMES:-1000}
io=5 fire=60 names='a b' patience=$((200 + n / 5))
. "$(dirname "$0")/scene.sh"

has() { must "$1" "n=\$(dmsetup ls | grep -c ^vg-v); echo \$n are active; [ \$n = $2 ]"; } # HOST NUMBER
activate() { must "$1" "vgchange -a$2 vg" && has "$1" "$3"; }                            # HOST MODE NUMBER
locked() { # HOST NUMBER COMMAND: it fails for so many volumes, and for no other reason than a lease
  must "$1" "! $3 2> /tmp/said && cat /tmp/said && [ \$(grep -c 'LV locked by other host' /tmp/said) = $2 ]"
}
kept_out() { # lvmlockd asks for 5 s before it gives up a shared lease: so not for each
  locked b "$n" 'vgchange -aey vg' && locked b 2 "lvchange -asy vg/v1 vg/v$n" && has b 0
}
make_volumes() {
  must a "seq -f 'lvcreate -qq -an -Zn -Wn -l 1 -n v%g vg' $n | lvm" $((200 + 2 * n)) && must b "[ \$(lvs --noheadings vg | wc -l) = $n ]"
}
extend() {
  locked b 1 'lvextend -l +1 vg/v1' && must a 'lvextend -l +1 vg/v1 && echo written | dd of=/dev/vg/v1 bs=4M seek=1 conv=nocreat,fsync'
}
restarts() { # HOST
  must "$1" 'up() { until systemctl -q is-active leasehold; do sleep 1; done; }
    systemctl restart sanlock && up && for i in 1 2; do systemctl kill -s KILL --kill-whom=main leasehold; sleep 3; up; done' &&
    must "$1" "until [ \$(sanlock client status | grep -c '^r lvm_vg:') = $n ]; do sleep 1; done
      ! journalctl -u leasehold | grep -e reset_coming -e 'took its place'"
}
outlasts() { # TIME: a host that had not renewed since then would have lost its leases, or be reset
  while [ $SECONDS -lt $(($1 + dead + 2 * io)) ]; do locked b 1 'lvchange -aey vg/v1' || return; sleep 5; done
}
neither() { locked a "$n" 'vgchange -aey vg' && locked b "$n" 'vgchange -aey vg'; }
upgrade() { activate b n 0 && must a "lvchange -aey vg/v{1..$((n / 2))}" && locked b 1 'lvchange -asy vg/v1'; }
dies() {
  not_reset a || return
  local cut=$SECONDS v got=(); "$L" stop a
  until [ -n "${got[1]-}" ] && [ -n "${got[n]-}" ]; do
    [ $((SECONDS - cut)) -lt $((2 * dead)) ] || { echo "b does not get them"; return 1; }
    for v in 1 "$n"; do [ -z "${got[v]-}" ] && on b "lvchange -aey vg/v$v" >/dev/null && got[v]=$((SECONDS - cut)); done; sleep 1
  done
  echo ": b gets an exclusive volume after ${got[1]} s, a shared one after ${got[n]} s (allowed from $((dead - 2 * io)) s)"
  [ "${got[1]}" -ge $((dead - 2 * io)) ] && [ "${got[n]}" -ge $((dead - 2 * io)) ]
}
inherits() { activate b ey "$n" && must b 'dd if=/dev/vg/v1 bs=4M skip=1 | grep -aq ^written'; }
ends() {
  activate b n 0 && must b 'lvremove -y vg/v1 && vgchange --lockstop vg && ! sanlock client gets | grep lvm_vg' && not_reset b
}

play() { # DAEMON-OF-A DAEMON-OF-B
  local h; echo "host a with $1, host b with $2, $n volumes"
  up $((1024 + 6 * n))M
  "$L" start a 11 1G ubd1c=/lab/shared.img; "$L" start b 12 1G ubd1c=/lab/shared.img
  must a "/lab/lvm-host.sh $1 1 $io" &
  must b "/lab/lvm-host.sh $2 2 $io" && wait $! || fail "the hosts did not come up"
  step "a: vgcreate --shared" must a 'vgcreate --shared vg /dev/ubdb'
  step "b: vgchange --lockstart" must b 'vgchange --lockstart vg'
  for h in a b; do # udev starts some programs for each volume, which takes too long on these kernels; lvm does without it
    must $h 'systemctl -q stop systemd-udevd{-control.socket,-kernel.socket,}
      sed -i "s/^activation {/& udev_sync = 0 udev_rules = 0/" /etc/lvm/lvmlocal.conf' || fail "udev goes on"
  done
  step "a makes the volumes, b sees them" make_volumes
  step "a activates all, exclusive" activate a ey "$n"
  [ "$1" != leasehold ] || step "a: the daemon is restarted, and killed twice; it has all leases" restarts a
  local restarted=$SECONDS
  step "b is refused each exclusive, the first and the last shared" kept_out
  step "lvextend: b is refused, a does it and writes to the new part" extend
  [ "$1" != leasehold ] || step "b is still refused when the timeout has passed since the restarts" outlasts $restarted
  step "a deactivates all" activate a n 0
  step "a activates all, shared" activate a sy "$n"
  step "b activates all, shared" activate b sy "$n"
  [ "$2" != leasehold ] || step "b: the daemon is restarted, and killed twice; it has all leases" restarts b
  step "both are refused each exclusive" neither
  step "b deactivates all, a makes half of them exclusive" upgrade
  step "a loses its power" dies
  step "b activates all, exclusive, and reads what a wrote" inherits
  step "b deactivates all, removes one, vgchange --lockstop; no watchdog has fired" ends
}

pairs=${*:-leasehold:sanlock sanlock:leasehold}
for pair in $pairs; do [[ $pair =~ ^(leasehold|sanlock):(leasehold|sanlock)$ ]] || fail "no such pair: $pair"; done
[ "$n" -ge 2 ] || fail "it takes two volumes at least"
for pair in $pairs; do play "${pair%:*}" "${pair#*:}"; done
