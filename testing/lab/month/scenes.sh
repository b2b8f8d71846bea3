# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of month.sh share their variables
# The scenes of month.sh. Each begins and ends with a healthy site, so they can be played in any order.
# The guests web, db and shop have HA. wiki has none, and door is a local guest of kvm1; both have autostart.

record() { echo "$EPOCHREALTIME $scene $*" >>"$records/diary"; }
judge() { python3 "$here/month/judge.py" "$records" $io_timeout; }

set_up() {
  prepare_lab
  play set-up new-guests
}

before_scene() { record begin; }

# A problem has a grace of 10 s, and the next host repeats a message after 20 s.
after_scene() {
  await_health
  [ $scene = set-up ] || sleep 30
}

after_last_scene() { scene=messages began=$SECONDS; judge || exit 1; end_scene holds; scene=''; }
after_breakdown() { snapshot broken; [ ! -e "$records/diary" ] || judge; }

# --- The month

# Silence proves something only if a message of that host would arrive.
test_notify() {
  on $1 'leasehold test-notify'
  grep -q "^[0-9.]*|$1|" "$records/test-messages" || broken "the test message of $1 has not arrived"
}

scene_set_up() {
  install -m 666 /dev/null "$records/test-messages"
  at_once install_host "${hosts[@]}"
  form_cluster
  at_once test_notify "${hosts[@]}"
}

scene_new_guests() {
  on kvm1 'new-guest door /var/lib/libvirt/images; virsh autostart door; systemctl enable --now watch-door; virsh start door'
  on kvm1 'new-guest wiki; virsh autostart wiki; virsh start wiki'
  on kvm2 'new-guest web; virsh start web; new-guest db; virsh start db'
  on kvm3 'new-guest shop; virsh start shop'
  guests=(web db shop wiki door)
  await_writes "${guests[@]}"
  await 60 quietly_on kvm1 'leasehold ha wiki off'
}

# The second host stays away for longer than its leases would last, as a real server does.
scene_reboots() {
  shut_down kvm1 reboot
  power_on kvm1
  await_health
  shut_down kvm2 reboot
  sleep $((8 * io_timeout + fire_timeout + 10))
  power_on kvm2
}

# A drain leaves the local guest running, and then exits with 1 because the host is not empty.
drain() { on $1 "leasehold drain --yes || [ \"\$(virsh list --name | xargs)\" = door ]"; }

scene_patch_day() {
  local host
  for host in "${hosts[@]}"; do
    drain $host
    on $host 'dpkg -i /mnt/share/leasehold_*.deb; systemctl restart libvirtd'
    shut_down $host reboot
    power_on $host
    await 120 quietly_on $host 'leasehold status'
    on $host 'leasehold drain --end --bring-back'
    await_health
  done
}

scene_new_host() {
  install_host kvm4
  join kvm4
  test_notify kvm4
  hosts+=(kvm4)
  await_health
  on kvm1 'leasehold migrate shop kvm4'
  drain kvm3
  shut_down kvm3 poweroff
  sleep 20
  on kvm1 'leasehold retire kvm3'
  hosts=(kvm1 kvm2 kvm4)
}

# The hosts go off one after the other, and come back in the same order. So the first one is alone for a while.
scene_site_off() {
  local host
  for host in "${hosts[@]}"; do shut_down $host poweroff; done
  sleep 10
  for host in "${hosts[@]}"; do power_on $host; sleep 10; done
}

# --- The faults

place() { [ "$(host_of $1)" = $2 ] || { on kvm1 "leasehold migrate $1 $2"; await_writes $1; }; } # GUEST HOST
uptime_exceeds() { [ $((EPOCHSECONDS - $(stat -c %Y "$LAB/$2/pid"))) -gt $1 ]; }             # SECONDS HOST

# A failover is slow if no survivor has been up for a minute (docs/guide/what-happens-if.md).
begin_fault() { # SUBJECT...
  await_health
  await 90 uptime_exceeds 80 ${hosts[2]}
  record fault "$@"
}

# The fault has its full effect now.
in_the_middle() {
  local host=${hosts[2]}
  snapshot $scene
  [ -n "${HOLD-}" ] || return 0
  KEEP=1
  on $host 'useradd -m -G sudo admin; echo admin:admin | chpasswd'
  setsid "$debian" forward $host 9090 127.0.0.1:9090 >"$records/forward" 2>&1 </dev/null 8>&- 3>&- &
  note "The lab stays in this fault. Cockpit of $host is at http://127.0.0.1:9090/leasehold, for admin with the password admin."
  echo "The page's JSON: $0 in $host 'echo page | nc -U /run/sanlock/status.sock'; the end of the lab: $0 end"
  exit 0
}

has_message() { # PATTERN, for LEVEL|ABOUT|TEXT: since the last fault
  local since
  since=$(awk '$3 == "fault" { time = $1 } END { print time }' "$records/diary")
  awk -F '|' -v since=$since '$1 > since' "$records/messages" | cut -d '|' -f 3- | grep -Eq "$1"
}

# The run goes on if a message is missing, and leaves the verdict to the judge.
await_message() { eventually 50 has_message "$1" || true; } # PATTERN

end_fault() { # ABOUT
  await_health
  await_message "^ok[|]$1[|]"
}

scene_power_cut() {
  place web kvm2
  place db kvm2
  begin_fault kvm2
  cut_power kvm2
  await_message '[|]host kvm2[|]'
  in_the_middle
  await_writes web db
  sleep 20 # The message of the failover must not wait for the host.
  snapshot $scene-over
  record repair
  power_on kvm2
  end_fault 'host kvm2'
}

scene_crash() {
  begin_fault shop
  on "$(host_of shop)" 'kill -SEGV $(cat /run/libvirt/qemu/shop.pid)'
  await_writes shop
  record repair
  in_the_middle
  end_fault 'guest shop'
}

# The watchdog resets the host if a write of its guest still hangs.
scene_storage_cable() {
  place web kvm2
  place db ${hosts[2]}
  begin_fault kvm2
  set_storage kvm2 hang
  await_message '[|]host kvm2[|]'
  in_the_middle
  await_writes web
  sleep 20
  record repair
  if is_up kvm2; then set_storage kvm2 ok; else power_on kvm2; fi
  end_fault 'host kvm2'
}

# The NAS is away for longer than the leases would last without promises.
scene_nas_reboot() {
  local host
  begin_fault "${hosts[@]}"
  for host in "${hosts[@]}"; do set_storage $host hang; done
  sleep $((8 * io_timeout + fire_timeout))
  in_the_middle
  record repair
  for host in "${hosts[@]}"; do set_storage $host ok; done
  end_fault storage
}

# door starts with its host. wiki stays down until the administrator starts it.
scene_no_ha() {
  local guest
  for guest in web db shop; do [ "$(host_of $guest)" != kvm1 ] || place $guest kvm2; done
  place wiki kvm1
  on kvm1 'virsh autostart --disable wiki'
  begin_fault kvm1
  cut_power kvm1
  sleep $((8 * io_timeout + fire_timeout + 15))
  in_the_middle
  record repair
  power_on kvm1
  await_writes door
  await_message '^ok[|]host kvm1[|]'
  snapshot $scene-over
  on kvm1 'virsh autostart wiki; leasehold start wiki'
  end_fault 'host kvm1'
}
