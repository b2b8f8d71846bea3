# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# How a scene waits and judges. The file "disks" has each state of the guests' counters that the NAS has seen (watch-disks).

guests=(web1 vault db2)
declare -A column=([owner]=2 [boots]=3 [writes]=4 [errors]=5 [uefi_boots]=6 [tpm_resets]=7)

say() { echo "$(date +%T) $*"; }
announce() { say "$@"; }
note() { say "$*"; echo "$*" >>notes; } # also for the table of results
fail() { note "$*"; exit 1; }
is_plain() { [ "$site" = plain ]; }

within() { eventually "$1" "${@:3}" || fail "waited $1 s in vain for $2"; } # SECONDS WHAT COMMAND...

prints() { # HOST COMMAND PATTERN: whether the command's output has the pattern, wherever its lines are wrapped
  on "$1" "$2" >printed 2>&1 || true
  tr -s ' \n' ' ' <printed | grep -qE -- "$3" && cat printed
}
# Each command takes a host some seconds, so it is not repeated often.
await_output() { poll=20 within "${4:-300}" "\"$3\" from \"$2\" on $1" prints "$1" "$2" "$3"; } # HOST COMMAND PATTERN [SECONDS]

count() { # GUEST COLUMN: the last value that the NAS has seen
  awk -v guest="$1" -v column="${column[$2]}" 'BEGIN { last = 0 } $1 == guest && NF >= 7 { last = $column } END { print last }' disks
}
exceeds() { [ "$(count "$1" "$2")" -gt "$3" ]; } # GUEST COLUMN NUMBER

# Waits until each guest has written twice more. A single write could be the last one of a QEMU that has ended.
all_write() {
  local guest
  local -A had
  for guest in "${guests[@]}"; do had[$guest]=$(count "$guest" writes); done
  for guest in "${guests[@]}"; do within 600 "writes of $guest" exceeds "$guest" writes $((had[$guest] + 1)); done
}

await_restart() { # GUEST [SECOND-OF-THE-FAULT]
  local from=${2:-$SECONDS}
  within 600 "a restart of $1" has_booted "$1"
  note "$1 restarted after $((SECONDS - from)) s"
}

await_recovery() {
  local from=$SECONDS
  all_write
  note "all wrote $((SECONDS - from)) s after the fault"
}

await_protection() {
  is_plain && return
  await_output kvm1 'leasehold status --all' 'because kvm2 promise' 600
  await_output kvm2 'leasehold status --all' 'because kvm1 promise'
}

# A host that has just joined doubts the other host, and would take its leases only after the long time. The doubt ends when one
# daemon has seen two renewals (docs/internals/outage-design.md). The scenes measure the usual failover, so they wait for that.
await_end_of_doubts() {
  local host
  for host in kvm1 kvm2; do
    poll=5 within 180 "the end of the doubts of $host" on $host '! grep -rs ^doubted /var/lib/leasehold/witnesses'
  done
}

# Waits until each host has published what it offers to the guests of the other.
await_offers() { await_output kvm1 'leasehold check' '3 of 3 HA guests would fail over'; }

declare -A boots_before=([kvm1]=0 [kvm2]=0 [web1]=0 [vault]=0 [db2]=0) # the boots of each host and guest before the present scene

begin_counting() {
  local name
  for name in kvm1 kvm2; do boots_before[$name]=$(kernel_starts $name); done
  for name in "${guests[@]}"; do boots_before[$name]=$(count $name boots); done
}

boots() { # HOST-OR-GUEST: prints how often it has booted during the scene
  case $1 in
    kvm?) echo $(($(kernel_starts "$1") - boots_before[$1])) ;;
    *) echo $(($(count "$1" boots) - boots_before[$1])) ;;
  esac
}
has_booted() { [ "$(boots "$1")" -gt 0 ]; } # HOST-OR-GUEST
runs() { on "$1" "pgrep -f 'name gues[t]=$2,'" >/dev/null; } # HOST GUEST
defined() { on "$1" virsh list --all --persistent --name "${@:2}" | sort | xargs; } # HOST [OPTION]: prints the names of its guests

undisturbed() { # HOST-OR-GUEST...: fails if one of them has booted during the scene
  local name
  for name; do ! has_booted "$name" || fail "$name has booted anew"; done
}

none_has_booted_twice() {
  local name
  for name in kvm1 kvm2 "${guests[@]}"; do [ "$(boots $name)" -le 1 ] || fail "$name has booted $(boots $name) times"; done
}

# A guest's counters only rise, unless its disk is restored. If they fall, a write of an earlier QEMU has landed on top of a later one.
late_writes() {
  awk -v restored_at="${restored_at:-0}" 'NR > restored_at && NF >= 7 { if ($3 < boots[$1] || $4 < writes[$1]) print $1; boots[$1] = $3; writes[$1] = $4 }' disks | sort -u | xargs
}

judge_disks() {
  local guest
  [ "$(late_writes)" = "${expected_late_writes-}" ] || fail "a late write has landed on $(late_writes)"
  for guest in "${guests[@]}"; do
    [ "$(count "$guest" owner)" = libvirt-qemu ] || fail "the image of $guest belongs to $(count "$guest" owner)"
  done
}

# What must be true at the end of every scene that has guests.
judge() {
  local guest host processes=
  judge_disks
  all_write
  judge_disks
  for host in kvm1 kvm2; do
    is_off $host || processes+=$(on $host 'ps -eo args')
  done
  for guest in "${guests[@]}"; do
    ! exceeds "$guest" errors 0 || fail "$guest has had $(count "$guest" errors) I/O errors"
    [ "$(grep -c -- "-name guest=$guest," <<<"$processes")" = 1 ] || fail "$guest does not have exactly one QEMU"
  done
  none_has_booted_twice
  for host in kvm1 kvm2; do ! has_booted $host || note "$host has booted"; done
}
