# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of month.sh share their variables
# The hosts and the NAS of month.sh and fencing.sh. Each host mounts the NAS through a faultfs of its own, which logs the guests' writes.
#
# The directory $records has what judge.py reads, and what explains a failure:
#   diary          TIME SCENE begin, TIME SCENE fault SUBJECT, and TIME SCENE repair
#   messages       TIME|HOST|LEVEL|ABOUT|TEXT for each run of a notify_command
#   writes.HOST    TIME IMAGE BOOTS WRITES ERRORS for each write of a guest on that host
#   typed, journal.HOST, and the page's JSON and the output of "status" in the middle of each fault

# shellcheck source=testing/lab/containers/hosts.sh
. "$here/containers/hosts.sh"

io_timeout=3 fire_timeout=10 suite=trixie-month
hosts=(kvm1 kvm2 kvm3)
guests=()
setup='leasehold setup --yes --local /var/lib/libvirt/images /srv/shared/leases'

prepare_lab() {
  fill_share "$here/month/host"
  mkdir -p "$share/nas/images"
  install -m 666 /dev/null "$records/messages"
  # shellcheck disable=SC2046 # pkg-config prints several options
  gcc -O1 -static -o "$share/lab/faultfs" "$here/faultfs/faultfs.c" $(pkg-config --cflags --static --libs fuse3) 2>"$records/gcc" ||
    { cat "$records/gcc"; exit 2; }
  as --32 --defsym pause=4 "$here/stock/guest.s" -o "$share/lab/guest.o" &&
    ld -m elf_i386 -Ttext 0x7c00 -e 0x7c00 --oformat binary "$share/lab/guest.o" -o "$share/lab/guest.raw" &&
    truncate -s 8M "$share/lab/guest.raw" &&
    "$debian" tree $suite >/dev/null &&
    touch "$LAB/switch" && unshare --net="$LAB/switch" ip link add lan up type bridge || exit 2
}

# Installs a host with the packages. Leasehold is not set up yet.
install_host() {
  boot_new_host $1
  on $1 "/mnt/share/lab/prepare-host ${1#kvm} $fire_timeout $io_timeout"
}

join() { # HOST
  quietly_on kvm1 leasehold key export | "$debian" in $1 leasehold key import >/dev/null || broken "$1 gets no key"
  on $1 "$setup"
}

form_cluster() {
  on kvm1 "$setup"
  join kvm2
  join kvm3
}

shut_down() { # HOST reboot|poweroff; the host stays off in both cases
  note "$1# systemctl $2"
  quietly_on $1 systemctl $2 >/dev/null
  await 200 is_off $1
}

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

snapshot() { # NAME
  local host
  for host in "${hosts[@]}"; do
    is_up $host || continue
    page $host >"$records/$1.$host.page.json"
    quietly_on $host 'timeout 20 leasehold status' >"$records/$1.$host.status"
  done
}
