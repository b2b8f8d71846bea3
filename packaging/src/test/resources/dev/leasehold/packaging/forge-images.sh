# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh
# Installs Leasehold, and creates images on the share that lead to root's files.
set -e; install-packages /mnt/share/leasehold*.deb; install -d -m 777 /mnt/share/images
printf '%s\n' 'io_timeout = 3' 'watchdog_fire_timeout = 10' 'outage_tolerance = 1' \
  'host_id = 1' >>/etc/leasehold/leasehold.conf
(umask 077; truncate -s 1M /etc/secret)
qemu-img create -q -f qcow2 -b /etc/secret -F raw /root/forged.qcow2
cd /mnt/share/images; qemu-img create -q -f qcow2 base.qcow2 1M; cp base.qcow2 linked.qcow2; install -m 600 base.qcow2 /etc/secret.qcow2
qemu-img create -q -f qcow2 -b base.qcow2 -F qcow2 stopped.qcow2
qemu-img create -q -f qcow2 -o data_file="$PWD"/split.raw split.qcow2 1M
cp /root/forged.qcow2 booted.qcow2
# XML does not allow this character, so libvirt writes a status file that cannot be parsed.
spoiler=$(printf '\357\277\277'); mkdir "$spoiler"
qemu-img create -q -f qcow2 -b "$PWD"/"$spoiler"/../../../../etc/secret -F raw spoilt.qcow2
