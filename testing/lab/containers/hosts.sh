# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash disable=SC2154,SC2034 # the files of a lab share their variables
# The labs whose hosts are containers of debian.sh: month.sh, fencing.sh and storage.sh.
#
# The switch is the network namespace $LAB/switch, with a bridge for each network:
#   lan   between the hosts. kvmN is 10.8.0.N; its card is hb, and its port is kvmN
#   st    to the storage, in storage.sh. kvmN is 10.7.0.N; its card is st, and its port is stN
# All hosts see $share as /mnt/share. After the end of the lab only $records is left of it, with the files "typed" and journal.HOST.
#
# A lab sets $suite and the array $hosts, defines set_up and its scenes, and calls run_lab.

# shellcheck source=testing/lab/runner.sh
. "$here/runner.sh"

PACKAGES=${PACKAGES:-$here/../../packaging/target/quick}
debian=$here/debian.sh
share=$LAB/share
records=$share/records
networks=(lan)
patience=300 # seconds for one command, and for whatever needs no timeout to run out

# --- Messages and commands

note() { printf '%(%T)T %4d s  %s\n' -1 $SECONDS "$*" | tee -a "$records/typed"; }
announce() { note "$@"; }
fail() { note "FAILED: $*"; exit 1; }
broken() { note "The lab cannot go on: $*" >&2; exit 2; }

is_up() { "$debian" up $1 2>/dev/null; }
is_off() { ! is_up $1; }
container_init() { pgrep -o -P "$(cat "$LAB/$1/pid")"; }

# A server that the command starts must not inherit descriptor 8, which is the lock of the lab.
in_container() { is_up $1 && timeout -k 2 $patience "$debian" in $1 bash -c "${*:2}" 2>&1 </dev/null 8>&-; }

# quietly_on HOST COMMAND: runs a command of bash as root, and passes its output and its exit code on.
quietly_on() { in_container "$@"; }

# try_on HOST COMMAND: the same, and lists the command and its output in the file "typed".
try_on() {
  local output status
  printf '%(%T)T %s# %s\n' -1 $1 "${*:2}" >>"$records/typed"
  output=$(quietly_on "$@" 2>&1)
  status=$?
  [ -z "$output" ] || { echo "$output" >>"$records/typed"; echo "$output"; }
  return $status
}

# on HOST COMMAND: types commands that must succeed.
on() {
  local output
  output=$(try_on $1 "set -e; ${*:2}") || broken "$1# ${*:2}"$'\n'"$(tail -n 20 <<<"$output")"
}

succeeds_within() { eventually "$@" >/dev/null 2>&1; } # SECONDS COMMAND...
await() { succeeds_within "$@" || broken "it has waited $1 s for: ${*:2}"; } # SECONDS COMMAND...

# at_once FUNCTION HOST...: calls the function for all these hosts at the same time.
at_once() {
  local host job jobs=() status=0
  for host in "${@:2}"; do "$1" $host & jobs+=($!); done
  for job in "${jobs[@]}"; do wait $job || status=2; done
  [ $status = 0 ] || broken "$*"
}

# --- Cables

switch() { nsenter --net="$LAB/switch" "$@"; }
switch_port() { if [ $2 = lan ]; then echo $1; else echo $2${1#kvm}; fi; } # HOST NETWORK

# The link stays up and packets vanish, as with a fault behind the first switch.
pull_cable() { switch ip link set "$(switch_port $1 $2)" nomaster || broken "$1 has no cable $2"; }  # HOST NETWORK
plug_cable() { switch ip link set "$(switch_port $1 $2)" master $2 || broken "$1 has no cable $2"; } # HOST NETWORK

# Gives a container that boots, or has booted, its cards and addresses.
plug() { # HOST
  local network port card subnet pid
  pid=$(cat "$LAB/$1/pid")
  for network in "${networks[@]}"; do
    port=$(switch_port $1 $network)
    if [ $network = lan ]; then card=hb subnet=8; else card=st subnet=7; fi
    switch ip link del $port 2>/dev/null
    switch ip link add $port up master $network type veth peer name $card address "52:54:00:00:0$subnet:0${1#kvm}" netns $pid &&
      nsenter --net --target $pid sh -c "ip link set $card up && ip address add 10.$subnet.0.${1#kvm}/24 dev $card" || broken "$1 gets no cable"
  done
}

# --- Power

boot_new_host() { # HOST
  "$debian" boot $1 $suite || broken "$1 does not boot"
  plug $1
}

power_on() { # HOST
  local boot
  note "$1 boots"
  "$debian" cut $1 2>/dev/null
  rm -f "$share/reset.$1"
  "$debian" boot $1 &
  boot=$!
  await $patience quietly_on $1 true
  plug $1
  wait $boot || broken "$1 does not boot"
}

cut_power() { note "$1 loses its power"; kill_container $1; } # HOST
was_reset() { [ -e "$share/reset.$1" ]; }                     # HOST: by its watchdog, since it was powered on

kill_container() {
  local init connections connection
  if is_up $1; then
    init=$(container_init $1)
    # A process that waits for a FUSE server which was killed with it would wait for ever, so those mounts are aborted.
    connections=$(awk '/ - fuse/ { sub(/.*:/, "", $3); print $3 }' "/proc/$init/mountinfo")
    kill -9 "$(cat "$LAB/$1/pid")"
    for connection in $connections; do
      unshare --mount sh -c "mount -t fusectl none /sys/fs/fuse/connections; echo 1 >/sys/fs/fuse/connections/$connection/abort" 2>/dev/null
    done
    timeout 30 tail --pid "$init" --sleep-interval 0.1 -f /dev/null
  fi
  "$debian" cut $1 2>/dev/null
}

# --- The beginning and the end

# Puts the packages, and in /mnt/share/lab the scripts that prepare a host, where the hosts see them.
fill_share() { # DIRECTORY-OF-MORE-SCRIPTS
  rm -rf --one-file-system "$share"
  mkdir -p "$records" "$share/lab"
  cp "$1"/* "$here"/containers/configure-* "$here/pair/fakewdmd.py" "$share/lab"
  cp "$PACKAGES"/leasehold{-runtime,}_*.deb "$share" || broken "no packages in $PACKAGES. Build them: ./mvnw -Dquick -pl packaging -am package"
}

# A container's journal is read from its disk, because the host may be off.
save_journals() {
  local host
  for host in kvm{1..4}; do
    [ -d "$LAB/$host" ] || is_among $host "${hosts[@]}" || continue
    { journalctl -D "$LAB/$host/changes/var/log/journal" -o short-precise ||
      patience=20 quietly_on $host 'journalctl --no-pager -o short-precise'; } >"$records/journal.$host" 2>&1
  done
}

end_lab() {
  local host pid
  for pid in $(pgrep -f bmc.py); do [ ! "/proc/$pid/ns/net" -ef "$LAB/switch" ] || kill $pid; done # the BMCs at this switch
  for host in kvm{1..4} stor; do
    [ ! -d "$LAB/$host" ] || { kill_container $host; "$debian" end $host; }
  done
  umount "$LAB/switch" 2>/dev/null
  [ ! -d "$share" ] || find "$share" -mindepth 1 -maxdepth 1 ! -name records -exec rm -rf --one-file-system {} +
}

# A lab replaces these two: to judge the whole run, and to collect evidence when it cannot go on.
after_last_scene() { :; }
after_breakdown() { :; }

finish() {
  local status=$?
  [ $status != 2 ] || after_breakdown
  save_journals
  [ -n "${KEEP-}" ] || end_lab
  conclude $status "$records"
}

# run_lab SCENE... | in HOST COMMAND | end: the main function of a lab.
run_lab() {
  case ${1-} in
  in) exec "$debian" in "$2" bash -c "${*:3}" ;;
  '' | -*) print_help; exit 64 ;;
  end) ;;
  *) check_scenes "$@" ;;
  esac
  need_root
  mkdir -p "$records"
  exec 8>"$LAB/lock"
  flock --nonblock 8 || refuse 2 "another lab runs in $LAB. Name another directory with LAB=DIRECTORY"
  end_lab
  [ "$1" != end ] || exit 0
  trap finish EXIT
  trap 'exit 130' INT TERM
  set_up
  play "$@"
  after_last_scene
  exit 0
}
