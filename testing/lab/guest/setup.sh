#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# First thing on every machine of the lab: takes name and address from the kernel's command line.
for w in $(</proc/cmdline); do case $w in lab.*=*) eval "${w#lab.}" ;; esac; done
echo "$host" > /etc/hostname; hostname "$host"
printf '127.0.0.1 localhost\n10.9.0.1 srv\n%s %s\n' "$ip" "$host" > /etc/hosts
mkdir -p /ctl
if [ -e /dev/vda ]; then
  modprobe -a virtio_net 9pnet_virtio 9p; ip link set eth0 name vec0; mount -t 9p -o trans=virtio ctl /ctl
else
  mount -t hostfs none /ctl -o "hostfs=/lab/ctl/$host"
fi
ip link set lo up; ip addr add "$ip/24" dev vec0; ip link set vec0 up
# The UML kernel's own watchdog driver has /dev/watchdog; the one that resets a machine is softdog. Debian's
# kernel for real machines lets a watchdog be stopped, UML's does not: nowayout=0 makes it alike.
if [ "${wd-}" != none ]; then
  modprobe softdog soft_margin=60 nowayout="${nowayout:-0}"
  rm -f /dev/watchdog; mknod /dev/watchdog c $(cat /sys/class/watchdog/watchdog*/dev | tail -n 1 | tr : ' ')
fi
echo "$(date +%s.%N) BOOTED $host $(uname -r)" >> /ctl/boots
