# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of storage.sh share their variables
# The machines and cables of storage.sh.
#
# The host "stor" serves the storage at 10.7.0.9, and has the two switches of the lab, which are bridges:
#   st   the storage network, in which kvmN is 10.7.0.N; its port is stN
#   hb   the network between the hosts, in which kvmN is 10.8.0.N; its port is hbN
# All hosts see $share as /mnt/share. No cable leads there, so it holds only files of the lab itself.

share=$LAB/share
debian=$here/debian.sh
suite=trixie-storage
watchdog=stand-in # or "none"

# --- Messages and commands

note() { printf '%4d s  %s\n' "$SECONDS" "$*" | tee -a "$LAB/typed"; }
broken() { echo "The lab cannot be set up: $*" >&2; exit 2; }
fail() { note "FAILED: $*"; echo "The commands and the hosts' journals are in $LAB."; exit 1; }

# on HOST COMMAND: runs a command of bash as root, for at most $patience seconds. $LAB/typed lists it with its output.
on() {
  local host=$1 output status
  shift
  if [ "$host" = stor ]; then output=$(container_run stor "$*" 2>&1); else output=$(host_run "$host" "$*" 2>&1); fi
  status=$?
  printf '%(%T)T %s# %s\n%s' -1 "$host" "$*" "${output:+$output$'\n'}" >>"$LAB/typed"
  [ -z "$output" ] || echo "$output"
  return $status
}

# must HOST COMMAND: runs commands that prepare a scene, and gives up at the first one that fails.
must() {
  local output
  output=$(on "$1" "set -e; $2") || broken "$1# $2"$'\n'"$(tail -n 20 <<<"$output")"
}

# await SECONDS COMMAND...: repeats a command of this script until it succeeds, and fails if the time runs out.
await() {
  local end=$((SECONDS + $1))
  shift
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $end ] || return 1
    sleep 2
  done
}

# on_both FUNCTION: calls the function for kvm1 and for kvm2 at the same time.
on_both() {
  local first status
  "$1" kvm1 &
  first=$!
  ("$1" kvm2)
  status=$?
  wait $first && [ $status = 0 ] || exit 2
}

# --- The storage host and its switches

# A server that the command starts must not inherit descriptor 8, which is the lock of the lab.
container_run() { timeout "$patience" "$debian" in "$1" bash -c "$2" </dev/null 8>&-; }
container_init() { pgrep -o -P "$(cat "$LAB/$1/pid")"; }

start_storage_host() {
  mkdir -p "$share/lab"
  cp "$packages"/leasehold{-runtime,}_*.deb "$share/lab" || broken "no packages in $packages. Build them: ./mvnw -Dquick -pl packaging -am package"
  cp "$here"/storage/host/* "$here/pair/fakewdmd.py" "$share/lab"
  "$debian" boot stor "$suite" || broken 'stor does not boot'
  must stor 'systemctl -q stop libvirtd{,.socket,-ro.socket,-admin.socket}; mknod /dev/fuse c 10 229; echo 10.7.0.9 stor >>/etc/hosts
    ip link add st address 52:54:00:00:07:09 type bridge; ip link add hb type bridge
    ip link set st up; ip link set hb up; ip addr add 10.7.0.9/24 dev st'
}

# pull_cable HOST st|hb: the link stays up and packets vanish, as with a fault behind the first switch.
pull_cable() { must stor "ip link set $2${1#kvm} nomaster"; }
plug_cable() { must stor "ip link set $2${1#kvm} master $2"; }

# --- The KVM hosts
#
# These are containers of debian.sh. A storage that needs hosts with a kernel of their own replaces all functions named host_*.

# host_run HOST COMMAND: runs a command of bash as root, and returns its exit code.
host_run() { container_run "$@"; }

# host_create HOST: boots a new host with its cables, libvirt, a watchdog and the packages. Leasehold is not set up yet.
host_create() {
  "$debian" boot "$1" "$suite" || broken "$1 does not boot"
  connect_container "$1"
  must "$1" "install-packages /mnt/share/lab/*.deb; /mnt/share/lab/configure-host ${1#kvm} $fire_timeout $io_timeout
    /mnt/share/lab/configure-container $fire_timeout $watchdog"
}

# host_boot HOST: boots a host that is off, and plugs its cables in.
host_boot() {
  rm -f "$share/reset.$1"
  "$debian" boot "$1" || broken "$1 does not boot"
  connect_container "$1"
}

# host_was_reset HOST: succeeds if the watchdog has reset the host since host_create or host_boot.
host_was_reset() { [ -e "$share/reset.$1" ]; }

# host_power_off HOST: ends the host at once. Its cables are pulled already, so the storage learns nothing of it.
host_power_off() {
  local init connections connection
  if "$debian" up "$1" 2>/dev/null; then
    init=$(container_init "$1")
    # A process that waits for a FUSE server which was killed with it would wait for ever, so those mounts are aborted.
    connections=$(awk '/ - fuse/ { sub(/.*:/, "", $3); print $3 }' "/proc/$init/mountinfo")
    kill -9 "$(cat "$LAB/$1/pid")"
    for connection in $connections; do
      unshare --mount sh -c "mount -t fusectl none /sys/fs/fuse/connections; echo 1 >/sys/fs/fuse/connections/$connection/abort" 2>/dev/null
    done
    timeout 30 tail --pid "$init" --sleep-interval 0.1 -f /dev/null
  fi
  "$debian" cut "$1"
}

# host_end HOST: ends the host, if there is one, and forgets its disk.
host_end() { host_power_off "$1"; "$debian" end "$1"; }

connect_container() {
  local number=${1#kvm} switch subnet=7 in_stor
  in_stor=(nsenter --net --target "$(container_init stor)")
  for switch in st hb; do
    "${in_stor[@]}" ip link del "$switch$number" 2>/dev/null
    "${in_stor[@]}" ip link add "$switch$number" up master $switch type veth \
      peer name $switch address "52:54:00:00:0$subnet:0$number" netns "$(container_init "$1")" || broken "$1 gets no cable"
    must "$1" "ip addr add 10.$subnet.0.$number/24 dev $switch; ip link set $switch up"
    subnet=8
  done
}

# --- The end

save_journals() {
  local host
  for host in kvm1 kvm2; do patience=20 host_run $host 'journalctl --no-pager -o short-precise' >"$LAB/$host.log" 2>&1; done
}

end_lab() {
  host_end kvm1
  host_end kvm2
  "$debian" end stor
  rm -rf --one-file-system "$share"
}
