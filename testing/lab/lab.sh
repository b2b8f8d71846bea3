#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# The machines of the lab, one by one; run.sh plays the scenes. Commands:
set -u
here=$(cd "$(dirname "$0")" && pwd)
LAB=${LAB:-$here/target} run=$LAB/run root=$LAB/root
holder() { cat "$LAB/holder.pid" 2>/dev/null; }
inside() { nsenter -t "$(holder)" -m -n -p "$@"; }
pid() { inside cat "$run/uml/$1/pid"; }
plug() { # NAME
  inside sh -c "mkdir -p $run/ctl/$1 $run/uml/$1; rm -f $run/uml/$1/pid
    ip link show t$1 >/dev/null 2>&1 || { ip tuntap add dev t$1 mode tap; ip link set t$1 master br0 up; }"
}

cmd=${1:-help}; [ $# -gt 0 ] && shift
case $cmd in
up) # up: the network that the machines share
  # In a network, mount and process namespace of its own: "down" ends all that is in it, and nothing else.
  mkdir -p "$run"
  setsid unshare --net --mount --pid --fork --mount-proc \
    sh -c 'trap "exit 0" TERM; while :; do sleep 1000000 & wait $!; done' </dev/null >/dev/null 2>&1 &
  until pgrep -P "$!" > "$LAB/holder.pid"; do sleep 0.1; done
  sleep 1
  inside sh -c "mount --make-rprivate /; mount -t tmpfs -o size=8g tmpfs $run; mkdir -p $run/ctl $run/uml
    cp --sparse=always $LAB/base.img $run/; install -m 755 $here/guest/again $run/again
    mkdir -p $root/dev $root/proc; mount --rbind /dev $root/dev; mount -t tmpfs -o size=14g,mode=1777 tmpfs $root/dev/shm
    mount -t proc proc $root/proc; mount --bind $run $root/lab
    ip link set lo up; ip link add br0 type bridge; ip link set br0 up" ;;
down) # down: ends all of it
  [ -z "$(holder)" ] || kill -9 "$(holder)"; rm -f "$LAB/holder.pid" ;;
start) # start NAME NUMBER [MEMORY] [WORD...]: a machine with the address 10.9.0.NUMBER; keeps the disk that it has
  n=$1 number=$2 mem=${3:-768M}; shift 2; [ $# -gt 0 ] && shift
  plug "$n"
  inside sh -c "setsid chroot $root env -i PATH=/usr/bin:/bin TMPDIR=/dev/shm HOME=/ /lab/again mem=$mem root=/dev/ubda rw \
      ubd0=/lab/$n.cow,/lab/base.img con0=null,fd:1 con=null ssl=null loglevel=4 umid=$n uml_dir=/lab/uml/ \
      vec0:transport=tap,ifname=t$n,depth=128,gro=1,mac=52:54:00:00:07:$(printf %02x "$number") \
      lab.host=$n lab.ip=10.9.0.$number $* </dev/null >>$run/$n.console 2>&1 &" ;;
emulate) # emulate NAME NUMBER MEMORY DISK: the same in QEMU, with a second disk and Debian's ordinary kernel, which can cut a file server off
  plug "$1"
  inside sh -c "setsid qemu-system-x86_64 -machine q35 -accel tcg -cpu max -m $3 -nodefaults -display none -serial file:$run/$1.console \
    -pidfile $run/uml/$1/pid -kernel $root/vmlinuz -initrd $root/initrd.img \
    -append 'root=/dev/vda rw console=ttyS0 loglevel=4 mitigations=off net.ifnames=0 systemd.default_timeout_start_sec=900 lab.host=$1 lab.ip=10.9.0.$2' \
    -drive file=$run/base.img,format=raw,if=virtio,snapshot=on,file.locking=off -drive file=$4,format=raw,if=virtio,file.locking=off \
    -virtfs local,path=$run/ctl/$1,mount_tag=ctl,security_model=none \
    -nic tap,ifname=t$1,script=no,model=virtio-net-pci,mac=52:54:00:00:07:$(printf %02x "$2") </dev/null >$run/$1.qemu 2>&1 &" ;;
stop) # stop NAME: pulls the power cord
  inside kill -9 -- "-$(pid "$1")" ;;
freeze) # freeze NAME: the kernel stands still, its clock goes on
  inside kill -STOP "$(pid "$1")" ;;
thaw) # thaw NAME
  inside kill -CONT "$(pid "$1")" ;;
mute) # mute NAME on|off: what it sends is lost, what it is sent arrives: a write on its way is surely not there yet
  if [ "$2" = on ]; then "$0" sh "$1" 'tc qdisc add dev vec0 root netem loss 100%'
  else "$0" sh "$1" 'tc qdisc del dev vec0 root 2>/dev/null'; fi ;;
sh) # sh NAME COMMAND [SECONDS]: runs it there (no network needed), prints what it says, returns its exit code
  n=$1 c=$2 end=$(($(date +%s) + ${3:-60})) id=$(date +%s%N)
  d=/proc/$(holder)/root$run/ctl/$n
  printf '%s\n' "$c" > "$d/$id.new"; mv "$d/$id.new" "$d/$id.cmd"
  until [ -s "$d/$id.rc" ]; do
    [ "$(date +%s)" -ge "$end" ] && { cat "$d/$id.out" 2>/dev/null; echo "($n: no end in time)"; exit 124; }
    sleep 0.2
  done
  cat "$d/$id.out"; exit "$(cat "$d/$id.rc")" ;;
boots) # boots NAME: when it was ready after each boot; more than one line is a reset
  inside cat "$run/ctl/$1/boots" ;;
console) # console NAME: what its kernel said
  inside cat "$run/$1.console" ;;
in) # in COMMAND...: runs it in the lab's network, tcpdump for example
  inside "$@" ;;
*) sed -nE '3s/^# //p; s/^[a-z]+\) # /  /p' "$0" ;;
esac
