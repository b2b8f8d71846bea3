# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of month.sh share their variables
# The hosts, the switch and the NAS of month.sh. Each host mounts the NAS through a faultfs of its own, which logs the guests' writes.
#
# The directory $records has what judge.py reads, and what explains a failure:
#   diary          TIME PHASE begin, TIME PHASE fault SUBJECT, and TIME PHASE repair
#   messages       TIME|HOST|LEVEL|ABOUT|TEXT for each run of a notify_command
#   writes.HOST    TIME IMAGE BOOTS WRITES ERRORS for each write of a guest on that host
#   typed, journal.HOST, and the page's JSON and the output of "status" in the middle of each fault

debian=$here/debian.sh
share=$LAB/share
records=$share/records
io_timeout=3 fire_timeout=10 suite=trixie-month
hosts=(kvm1 kvm2 kvm3)

note() { printf '%(%T)T %4d s  %s\n' -1 $SECONDS "$*" | tee -a "$records/typed"; }
record() { echo "$EPOCHREALTIME $phase $*" >>"$records/diary"; }

broken() {
  note "The phase ${phase-} cannot be played: $*" >&2
  [ $BASHPID != $$ ] || { snapshot broken; judge; echo "The records are in $records."; }
  exit 2
}

is_up() { "$debian" up $1 2>/dev/null; }
is_off() { ! is_up $1; }
quietly_on() { is_up $1 && timeout -k 2 300 "$debian" in $1 bash -c "${*:2}" 2>&1 </dev/null 8>&-; }

# on HOST COMMAND: types commands that must succeed.
on() {
  local output status
  printf '%(%T)T %s# %s\n' -1 $1 "${*:2}" >>"$records/typed"
  output=$(quietly_on $1 "set -e; ${*:2}")
  status=$?
  [ -z "$output" ] || echo "$output" >>"$records/typed"
  [ $status = 0 ] || broken "$1# ${*:2}"$'\n'"$(tail -n 20 <<<"$output")"
}

# await SECONDS COMMAND...: repeats a command of this script until it succeeds.
await() {
  local end=$((SECONDS + $1))
  until "${@:2}" >/dev/null 2>&1; do
    [ $SECONDS -lt $end ] || broken "it has waited $1 s for: ${*:2}"
    sleep 1
  done
}

# at_once FUNCTION HOST...: calls the function for all these hosts at the same time.
at_once() {
  local host job jobs=() status=0
  for host in "${@:2}"; do "$1" $host & jobs+=($!); done
  for job in "${jobs[@]}"; do wait $job || status=2; done
  [ $status = 0 ] || broken "$*"
}

switch() { nsenter --net="$LAB/switch" "$@"; }

prepare_lab() {
  rm -rf --one-file-system "$share"
  mkdir -p "$records" "$share"/{lab,nas/images}
  install -m 666 /dev/null "$records/messages"
  cp "$here"/month/host/* "$here"/storage/host/configure-{container,host} "$here/pair/fakewdmd.py" "$share/lab"
  cp "$PACKAGES"/leasehold*.deb "$share" || exit 2
  # shellcheck disable=SC2046 # pkg-config prints several options
  gcc -O1 -static -o "$share/lab/faultfs" "$here/faultfs/faultfs.c" $(pkg-config --cflags --static --libs fuse3) 2>"$records/gcc" ||
    { cat "$records/gcc"; exit 2; }
  as --32 --defsym pause=4 "$here/stock/guest.s" -o "$share/lab/guest.o" &&
    ld -m elf_i386 -Ttext 0x7c00 -e 0x7c00 --oformat binary "$share/lab/guest.o" -o "$share/lab/guest.raw" &&
    truncate -s 8M "$share/lab/guest.raw" &&
    "$debian" tree $suite >/dev/null &&
    touch "$LAB/switch" && unshare --net="$LAB/switch" ip link add lan up type bridge || exit 2
}

end_lab() {
  local host
  for host in kvm{1..4}; do "$debian" end $host 2>/dev/null; done
  umount "$LAB/switch" 2>/dev/null
}

save_journals() {
  local host
  for host in kvm{1..4}; do
    [ ! -e "$LAB/$host/tree" ] || journalctl -D "$LAB/$host/changes/var/log/journal" -o short-precise >"$records/journal.$host" 2>&1
  done
}

plug() {
  switch ip link del $1 2>/dev/null
  switch ip link add $1 up master lan type veth peer name hb netns "$(cat "$LAB/$1/pid")"
}

# Installs a host with the packages. Leasehold is not set up yet.
install_host() {
  "$debian" boot $1 $suite || exit 2
  plug $1
  on $1 "/mnt/share/lab/prepare-host ${1#kvm} $fire_timeout $io_timeout"
}

power_on() {
  local boot
  note "$1 boots"
  "$debian" cut $1 2>/dev/null
  "$debian" boot $1 &
  boot=$!
  await 60 quietly_on $1 true
  plug $1
  wait $boot || broken "$1 does not boot"
}

shut_down() { # HOST reboot|poweroff; the host stays off in both cases
  note "$1# systemctl $2"
  quietly_on $1 systemctl $2 >/dev/null
  await 200 is_off $1
}

cut_power() { note "$1 loses its power"; "$debian" cut $1 2>/dev/null; }
set_storage() { on $1 "for kind in read write open stat; do echo \$kind $2 >/srv/shared/.fault; done"; } # HOST hang|ok

# Prints TIME HOST BOOTS of a guest's last write.
last_write() { awk -v image="/$1.qcow2" 'index($2, image) { host = FILENAME; sub(/.*[.]/, "", host); print $1, host, $3 }' "$records"/writes.* | sort -n | tail -n 1; }
host_of() { last_write $1 | cut -d ' ' -f 2; }

have_written_since() { # TIME GUEST...
  local guest time
  for guest in "${@:2}"; do
    time=$(last_write $guest)
    [ -n "$time" ] && [ "${time%%.*}" -gt $1 ] || return 1
  done
}

await_writes() { await 180 have_written_since $EPOCHSECONDS "$@"; }
page() { quietly_on $1 'echo page | timeout 10 nc -U /run/sanlock/status.sock'; }
is_covered() { page $1 | grep -q 'any one host may fail'; }

# Like a careful administrator, the run takes its next step only when all guests write and any one host may fail.
await_health() {
  local host
  await_writes "${guests[@]}"
  [ ${#guests[@]} = 0 ] || for host in "${hosts[@]}"; do await 180 is_covered $host; done
}

# A problem has a grace of 10 s, and the next host repeats a message after 20 s.
await_late_messages() { sleep 30; }

snapshot() { # NAME
  local host
  for host in "${hosts[@]}"; do
    is_up $host || continue
    page $host >"$records/$1.$host.page.json"
    quietly_on $host 'timeout 20 leasehold status' >"$records/$1.$host.status"
  done
}

# The fault has its full effect now.
in_the_middle() {
  local host=${hosts[2]}
  snapshot $phase
  [ -n "${HOLD-}" ] || return 0
  KEEP=1
  on $host 'useradd -m -G sudo admin; echo admin:admin | chpasswd'
  setsid "$debian" forward $host 9090 127.0.0.1:9090 >"$records/forward" 2>&1 </dev/null 8>&- 3>&- &
  note "The lab stays in this fault. Cockpit of $host is at http://127.0.0.1:9090/leasehold, for admin with the password admin."
  echo "The page's JSON: $0 in $host 'echo page | nc -U /run/sanlock/status.sock'; the end of the lab: $0 end"
  exit 0
}
