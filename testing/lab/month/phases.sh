# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of month.sh share their variables
# The phases of month.sh. Each begins and ends with a healthy site, so they can be played in any order.
# The guests web, db and shop have HA. wiki has none, and door is a local guest of kvm1; both have autostart.

guests=()
setup='leasehold setup --yes --local /var/lib/libvirt/images /srv/shared/leases'

# --- The month

join() { # HOST
  quietly_on kvm1 leasehold key export | "$debian" in $1 leasehold key import >/dev/null || broken "$1 gets no key"
  on $1 "$setup"
}

# Silence proves something only if a message of that host would arrive.
test_notify() {
  on $1 'leasehold test-notify'
  grep -q "^[0-9.]*|$1|" "$records/test-messages" || broken "the test message of $1 has not arrived"
}

phase_set_up() {
  install -m 666 /dev/null "$records/test-messages"
  at_once install_host "${hosts[@]}"
  on kvm1 "$setup"
  join kvm2
  join kvm3
  at_once test_notify "${hosts[@]}"
}

phase_new_guests() {
  on kvm1 'new-guest door /var/lib/libvirt/images; virsh autostart door; systemctl enable --now watch-door; virsh start door'
  on kvm1 'new-guest wiki; virsh autostart wiki; virsh start wiki'
  on kvm2 'new-guest web; virsh start web; new-guest db; virsh start db'
  on kvm3 'new-guest shop; virsh start shop'
  guests=(web db shop wiki door)
  await_writes "${guests[@]}"
  await 60 quietly_on kvm1 'leasehold ha wiki off'
}

# The second host stays away for longer than its leases would last, as a real server does.
phase_reboots() {
  shut_down kvm1 reboot
  power_on kvm1
  await_health
  shut_down kvm2 reboot
  sleep $((8 * io_timeout + fire_timeout + 10))
  power_on kvm2
}

# A drain leaves the local guest running, and then exits with 1 because the host is not empty.
drain() { on $1 "leasehold drain --yes || [ \"\$(virsh list --name | xargs)\" = door ]"; }

phase_patch_day() {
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

phase_new_host() {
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
phase_site_off() {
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

# The run goes on if a message is missing, and leaves the verdict to the judge.
await_message() { # PATTERN, for LEVEL|ABOUT|TEXT
  local end=$((SECONDS + 50)) since
  since=$(awk '$3 == "fault" { time = $1 } END { print time }' "$records/diary")
  until awk -F '|' -v since=$since '$1 > since' "$records/messages" | cut -d '|' -f 3- | grep -Eq "$1" || [ $SECONDS -ge $end ]; do sleep 1; done
}

end_fault() { # ABOUT
  await_health
  await_message "^ok[|]$1[|]"
}

phase_power_cut() {
  place web kvm2
  place db kvm2
  begin_fault kvm2
  cut_power kvm2
  await_message '[|]host kvm2[|]'
  in_the_middle
  await_writes web db
  sleep 20 # The message of the failover must not wait for the host.
  snapshot $phase-over
  record repair
  power_on kvm2
  end_fault 'host kvm2'
}

phase_crash() {
  begin_fault shop
  on "$(host_of shop)" 'kill -SEGV $(cat /run/libvirt/qemu/shop.pid)'
  await_writes shop
  record repair
  in_the_middle
  end_fault 'guest shop'
}

# The watchdog resets the host if a write of its guest still hangs.
phase_storage_cable() {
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
phase_nas_reboot() {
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
phase_no_ha() {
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
  snapshot $phase-over
  on kvm1 'virsh autostart wiki; leasehold start wiki'
  end_fault 'host kvm1'
}
