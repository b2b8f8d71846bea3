#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Plays power fencing on the three hosts of month.sh, with the default timeouts, Debian's fence_ipmilan, and a simulated BMC for each host.
#   fencing.sh harmless             plays faults that must get no host fenced, under load, for MINUTES=60; then a power cut as the control
#   fencing.sh pacemaker            times ROUNDS=5 failovers after a power cut with Leasehold, and as many with Pacemaker
#   fencing.sh in HOST COMMAND      runs a command on a host of a lab that was kept
#   fencing.sh end                  ends a lab that was kept
#   PACKAGES=DIRECTORY              has the Debian packages to test; the default is packaging/target/quick
#   LAB=DIRECTORY                   keeps the hosts and the records; the default is testing/lab/target/fencing
#   LOAD=NUMBER                     of busy processes on each host during the harmless faults; the default is 2
#   KEEP=1                          keeps the lab at the end
# Exit code 0: it holds; 1: it does not; 2: it could not be played. Needs root, gcc, libfuse3-dev and python3-pyghmi.
# shellcheck disable=SC2034,SC2317 # The sourced files use the variables, and call the functions.
set -u
here=$(cd "$(dirname "$0")" && pwd)
LAB=$(realpath -m "${LAB:-$here/target/fencing}")
export LAB

# shellcheck source=testing/lab/month/site.sh
. "$here/month/site.sh"
io_timeout=10 fire_timeout=60 suite=trixie-fencing
agent='fence_ipmilan --ip=$LEASEHOLD_HOST-ipmi --lanplus --cipher=3 --username=leasehold --password-script=/etc/leasehold/private/ipmi-password --action=off'

# --- The site

start_bmcs() {
  local host address
  switch ip link set lo up
  switch ip link set lan address 02:00:00:00:01:00 # A bridge would take the address of whichever host is plugged in.
  for host in "${hosts[@]}"; do
    address=10.8.0.10${host#kvm}
    switch ip address add $address/24 dev lan
    nsenter --net="$LAB/switch" setsid "$here/bmc.py" $address "'$debian' up $host" "'$debian' cut $host" >>"$records/bmc" 2>&1 </dev/null 8>&- &
    disown
  done
}

install_fencing_host() { # HOST
  install_host $1
  on $1 "for n in 1 2 3; do echo 10.8.0.10\$n kvm\$n-ipmi; done >>/etc/hosts; cd /etc/leasehold/private
    printf '%s\n' '#!/bin/sh' 'echo secret' >ipmi-password; chmod 700 ipmi-password
    echo 'fence_command = \"$agent\"' >>leasehold.conf.private"
}

set_up() {
  need_bmc
  prepare_lab
  start_bmcs
  at_once install_fencing_host "${hosts[@]}"
  form_cluster
}

after_breakdown() { snapshot broken; }

add_guest() { on $1 "new-guest $2; virsh start $2"; guests+=("$2"); } # HOST GUEST

# A host is fenced at once only after a minute of prompt renewals.
await_calm() { sleep 65; }

# --- Timing a failover

# Prints the host on which a guest's QEMU runs. This looks from outside, so that it costs the hosts nothing.
qemu_host() { # GUEST
  local pid host
  for pid in $(pgrep -f "^/usr/bin/qemu-system.* guest=$1,"); do
    for host in "${hosts[@]}"; do
      ! grep -qs "/$(stat -c lab-%i "$LAB/$host")/" "/proc/$pid/cgroup" || { echo $host; return; }
    done
  done
  return 1
}

# Cuts the power of a guest's host at a random moment. Sets "victim", and "taken" to the seconds until the guest's QEMU runs elsewhere.
time_failover() { # GUEST
  local begun other
  victim=$(qemu_host $1) || broken "$1 does not run"
  sleep $((RANDOM % 5)).$((RANDOM % 10))
  begun=$EPOCHREALTIME
  pull_cable $victim lan # The kernel of a dying container would answer for a moment.
  cut_power $victim
  until other=$(qemu_host $1) && [ $other != $victim ]; do
    [ $((EPOCHSECONDS - ${begun%.*})) -lt 300 ] || broken "$1 has not failed over"
    sleep 0.1
  done
  taken=$(awk -v from=$begun -v to=$EPOCHREALTIME 'BEGIN { printf "%.1f", to - from }')
  await_writes $1
  note "$1 ran on $other $taken s after $victim had lost its power"
}

# shellcheck source=testing/lab/fencing/harmless.sh
. "$here/fencing/harmless.sh"
# shellcheck source=testing/lab/fencing/pacemaker.sh
. "$here/fencing/pacemaker.sh"

run_lab "$@"
