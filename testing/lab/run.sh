#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# run.sh [SCENE...]: plays scenes with real kernels and says what happened; without words each of them:
#   late     what the hosts send is lost while their guests write; it comes back when another host has the disks
#   frozen   the kernels of the hosts stand still until another host has the disks
#   power    the hosts lose their power: how long until another host has the disks?
#   fence    the same with fence_command and the usual io timeout; first the storage is slow, and nobody may be switched off
#   restart  the NFS service is restarted: no host may lose its leases
#   san      lease areas on a SCSI disk with COMPARE AND WRITE, shared with sanlock 5
#   killed   the daemon is killed again and again: no host may lose its leases, or be reset by its watchdog
# Exit code 0: no late write and no lease lost without need; 1: there was; 2: the scene could not be played.
# ROUNDS=3 plays each so often. HOSTS="run4 dev3" takes only these: what ends the guests, and the version of NFS.
# LAB is a folder for 4 GB (default testing/lab/target), PACKAGE another .deb than that of packaging/target, with its leasehold-runtime beside it.
# Needs root, an amd64 Debian or Ubuntu, 9 GB of memory.
set -u
here=$(cd "$(dirname "$0")" && pwd)
export LAB=${LAB:-$here/target}
L=$here/lab.sh
read -ra hosts <<< "${HOSTS:-run4 run3 wdmd4 wdmd3 device4 device3}"
disks=(a b c d e=cached f=cached g=cached h=cached)
bad=0

fail() { echo "$*" >&2; exit 2; }
number() { case $1 in next) echo 9 ;; run4) echo 11 ;; run3) echo 12 ;; wdmd4) echo 13 ;; wdmd3) echo 14 ;; device4) echo 15 ;; device3) echo 16 ;; *) fail "no such host: $1" ;; esac; }
how() { echo "${1%[34]}"; }
version() { case $1 in *3) echo 3 ;; *) echo 4.2 ;; esac; }
each() { local h p=(); for h in "${hosts[@]}"; do "$@" "$h" & p+=($!); done; for h in "${p[@]}"; do wait "$h" || return 1; done; }
images() { local d; for d in "${disks[@]}"; do printf '/exp/%s/%s%s.img ' "$scene" "$1" "${d%=*}"; done; }
start() { # HOST HOW DISKS-OF
  local d list=; for d in "${disks[@]}"; do list+=" $3$d"; done
  "$L" sh "$1" "N=${N-5} setsid /lab/start.sh $2 $scene$list >/dev/null 2>&1 </dev/null &"
}
writes() { # HOST DISKS-OF SECONDS: waits until it writes to all of them
  "$L" sh srv "for i in \$(seq $3); do n=\$(/lab/order.pl $(images "$2") 2>/dev/null | grep -c ' $1:'); [ \$n = ${#disks[@]} ] && exit 0; sleep 3; done; exit 1" $(($3 + 60))
}

boot() { # HOST: with a new disk
  "$L" stop "$1" 2>/dev/null
  "$L" in rm -f "$LAB/run/$1.cow" "$LAB/run/ctl/$1/boots"
  "$L" start "$1" "$(number "$1")"
}
prepare() { # HOST: with a guest that writes
  "$L" sh "$1" "N=${N-5} /lab/host.sh $(version "$1") $scene $(how "$1")" 600 || return 1
  start "$1" "$(how "$1")" "$1"; writes "$1" "$1" 600
}
boots() { "$L" boots "$1" | wc -l; }
muted() { "$L" mute "$1" on; }
heard() { "$L" mute "$1" off; return 0; }
stands_still() { "$L" freeze "$1"; }
thawed() { "$L" thaw "$1"; }
dead() { "$L" stop "$1"; }
take() { # HOST: the host "next" takes its disks
  start next run "$1"; writes next "$1" 600
}

report() { # HOST CUT-TIME: what happened to its disks
  local line late=0 from=0 to=0 s
  while read -r line; do
    [[ $line = *" LATE "* ]] && { late=$((late + 1)); echo "    $line"; }
    s=$(sed -nE 's/.* next:([0-9]+).*/\1/p' <<< "$line"); s=$((${s:-0} - $2))
    [ $from = 0 ] || [ $s -lt $from ] && from=$s; [ $s -gt $to ] && to=$s
  done < <("$L" sh srv "/lab/order.pl $(images "$1")")
  echo "$scene $1: ${#disks[@]} disks, $late late writes, taken over after $from to $to s, boots $(boots "$1")"
  [ $late = 0 ] || bad=1
}

taken_over() { # HARM HEAL: what befalls the hosts, and what ends it
  each prepare || fail "$scene: the hosts did not come up"
  local cut h; cut=$(date +%s); each "$1"
  each take || fail "$scene: the disks were not taken over"
  each "$2"
  sleep 90 # TCP asks ever more rarely whether the other side is back
  for h in "${hosts[@]}"; do report "$h" "$cut"; done
}
late() { taken_over muted heard; }
frozen() { taken_over stands_still thawed; }
power() { taken_over dead true; }

# Pulls the power cords that fence_command asks for.
fences() {
  local ctl file host; ctl=/proc/$(cat "$LAB/holder.pid")/root$LAB/run/ctl/next
  while sleep 0.2; do
    for file in "$ctl"/off.*; do
      [ -e "$file" ] || continue
      host=${file##*/off.}; "$L" stop "$host" 2>/dev/null; echo "$host" >> "$LAB/fenced"; mv "$file" "$ctl/is-off.$host"
    done
  done
}
fence() {
  local h cut; rm -f "$LAB/fenced"; : > "$LAB/fenced"; read -ra hosts <<< "${HOSTS:-wdmd4}"
  each boot; export N=10
  "$L" sh next "N=10 FENCE=1 /lab/host.sh 4.2 $scene wdmd" 600 || fail "$scene: no host to take over"
  each prepare || fail "$scene: the hosts did not come up"
  fences & local cords=$!
  for h in "${hosts[@]}"; do start next wdmd "$h"; "$L" sh "$h" 'tc qdisc add dev vec0 root netem delay 1500ms'; done
  sleep 120
  for h in "${hosts[@]}"; do "$L" sh "$h" 'tc qdisc del dev vec0 root'; done
  if [ -s "$LAB/fenced" ]; then bad=1; echo "$scene: SWITCHED OFF although it was only slow: $(cat "$LAB/fenced")"
  else echo "$scene: slow storage for 120 s, nobody was switched off"; fi
  cut=$(date +%s); each dead
  for h in "${hosts[@]}"; do writes next "$h" 300 || fail "$scene: the disks were not taken over"; done
  kill $cords; "$L" sh next 'journalctl -u leasehold -o short-precise --no-pager' > "$LAB/next.log"
  for h in "${hosts[@]}"; do report "$h" "$cut"; done
}
san() {
  "$L" start san 20 1G lab.wd=none; "$L" in cp -a "$("$here/packages.sh" sid)" "$LAB/run/ctl/san/five"
  "$L" sh san /lab/san.sh 300 || bad=1; "$L" stop san
}
restart() {
  local h lost; each prepare || fail "$scene: the hosts did not come up"
  "$L" sh srv 'systemctl restart nfs-server' 120 || fail "$scene: the server did not come back"
  sleep 120 # its grace period is 90 s
  for h in "${hosts[@]}"; do
    lost=$("$L" sh "$h" "pgrep -x guest >/dev/null || echo 'lost its leases'"); [ -z "$lost" ] || bad=1
    echo "$scene $h: ${lost:-kept its leases}, boots $(boots "$h")"
  done
}

killed() {
  local h i lost; read -ra hosts <<< "${HOSTS:-wdmd4 device4}"
  each boot; each prepare || fail "$scene: the hosts did not come up"
  for i in 1 2 3 4 5 6; do
    for h in "${hosts[@]}"; do "$L" sh "$h" 'systemctl kill -s KILL leasehold'; done
    sleep $((i * 5))
  done
  sleep 110 # a test that nobody renews has expired by now, and the host was reset
  for h in "${hosts[@]}"; do
    lost=$("$L" sh "$h" "pgrep -x guest >/dev/null || echo 'lost its leases'"); [ -z "$lost" ] || bad=1
    [ "$(boots "$h")" = 1 ] || bad=1
    echo "$scene $h: ${lost:-kept its leases}, boots $(boots "$h")"
  done
}

[ "$(id -u)" = 0 ] || fail "the lab needs root"
"$here/build.sh" ${PACKAGE:+"$PACKAGE"} >&2 || fail "the lab cannot be built"
trap '"$L" down' EXIT
"$L" down; "$L" up; "$L" start srv 1 512M lab.wd=none; "$L" start next 9 2G; each boot
"$L" sh srv /lab/srv.sh 600 || fail "no NFS server"
for ((round = 1; round <= ${ROUNDS:-1}; round++)); do
  for play in ${*:-late frozen power fence restart san killed}; do
    [ -z "${scene-}" ] || each boot
    scene=$play$round
    "$L" sh next "/lab/host.sh 4.2 $scene run" 600 || fail "no host to take over"
    $play
    "$L" sh next 'pkill -f "/lab/[s]tart.sh"; pkill -x guest; rm -f /var/log/guest*' # else it starts them again
  done
done
exit $bad
