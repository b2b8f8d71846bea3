# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of fencing.sh share their variables
# The faults that must get no host fenced. Each takes one host as its argument, and ends with that host repaired.
# A host that does not renew for 45 s may be fenced as it always could, so the faults that stop only its renewals are shorter.

harmless=(crash network upgrade firewall frozen-daemon load restart storage network slow-nas crash nas-reboot network switch)

set_all_storage() { local host; for host in "${hosts[@]}"; do set_storage $host "$1"; done; }

fault_crash() { on $1 'systemctl kill -s KILL --kill-whom=main leasehold'; }
fault_restart() { on $1 'systemctl restart leasehold'; }
fault_upgrade() { on $1 'dpkg -i /mnt/share/leasehold_*.deb'; }
fault_frozen_daemon() { on $1 'systemctl kill -s STOP --kill-whom=main leasehold; sleep 15; systemctl kill -s CONT --kill-whom=main leasehold'; }
fault_network() { pull_cable $1 lan; sleep 25; plug_cable $1 lan; }
fault_storage() { set_storage $1 hang; sleep 15; set_storage $1 ok; }
fault_slow_nas() { set_all_storage 'delay 1500'; sleep 40; set_all_storage ok; }
fault_nas_reboot() { set_all_storage hang; sleep 50; set_all_storage ok; }

# The host also loses its network for a while, and so must show on the storage that it lives.
fault_load() {
  on $1 'systemd-run --collect --unit overload -p RuntimeMaxSec=40 sh -c "for i in \$(seq 100); do yes >/dev/null & done; wait"'
  sleep 10
  fault_network $1
}

# The host gets neither pings nor questions, but still gets the answers to its own questions.
fault_firewall() {
  on $1 "nft 'add table inet lab; add chain inet lab in { type filter hook input priority 0; }'
    nft 'add rule inet lab in icmp type echo-request drop; add rule inet lab in udp dport 7655 @th,96,16 3 drop'
    sleep 20; nft delete table inet lab"
}

# The one switch leads to the storage, too. The port of the named host comes back last.
fault_switch() {
  local host
  for host in "${hosts[@]}"; do pull_cable $host lan; done
  set_all_storage hang
  for host in $(printf '%s\n' "${hosts[@]}" | grep -vx $1) $1; do
    sleep 10
    plug_cable $host lan
    set_storage $host ok
  done
}

fence_attempts() { save_journals; cat "$records"/journal.kvm? | grep 'fencing it with fence_command'; }

scene_harmless() {
  local host end count=0 fault
  for host in "${hosts[@]}"; do
    add_guest $host on-$host
    for _ in $(seq "${LOAD:-2}"); do on $host "systemd-run --slice=machine.slice sh -c 'while :; do :; done'"; done
  done
  await_health
  await_calm
  end=$((SECONDS + 60 * ${MINUTES:-60}))
  while [ $SECONDS -lt $end ]; do
    fault=${harmless[count % ${#harmless[@]}]} host=${hosts[count % 3]} count=$((count + 1))
    note "fault $count: $fault, $host"
    "fault_${fault//-/_}" $host
    case $fault in network | firewall) sleep 5 ;; *) await_calm ;; esac
    await_writes "${guests[@]}"
    ! fence_attempts || fail "that fault has got a host fenced"
  done
  for host in "${hosts[@]}"; do
    [ "$(last_write on-$host | cut -d ' ' -f 2,3)" = "$host 1" ] || fail "the guest of $host has booted anew"
  done
  # Hosts that would not fence anybody at once would have proven nothing.
  await_calm
  time_failover on-kvm1
  fence_attempts | grep -q 'on the network and on the storage' || fail 'the control was not fenced at once'
  note "none of $count faults has got a host fenced, and the power cut has"
}
